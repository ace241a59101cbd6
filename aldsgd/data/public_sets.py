"""Load a public image data set: find a copy or download one, and check it."""

import os
import warnings
from contextlib import suppress
from dataclasses import dataclass, replace
from pathlib import Path

import numpy as np

from aldsgd.data import formats, hub
from aldsgd.data.catalogue import DatasetInfo
from aldsgd.data.copies import Copy, find_copies
from aldsgd.data.downloads import downloading
from aldsgd.data.formats import ADVICE, Samples
from aldsgd.data.sample_order import SPLITS, Split, reference_of, standard_labels
from aldsgd.data.torchvision_sets import fetch
from aldsgd.support.errors import ConfigError


@dataclass(frozen=True)
class CheckedCopy:
    """A complete copy of a data set.

    Attributes:
        path: its folder or archive.
        splits: the training and the test set, in the order of the files.
        class_names: the names that the files give the classes.
        labels: the standard label of each of its labels; None unless its images are known to be the original ones.
        orders: the indices that put each split into the order of the recorded runs.
    """

    path: Path
    splits: list[Split]
    class_names: tuple[str, ...] | None
    labels: np.ndarray | None
    orders: tuple[np.ndarray, ...] | None = None

    def as_recorded(self, name: str) -> "CheckedCopy":
        """Return the copy with the classes and the ``orders`` of the recorded runs, unless its images are others."""
        reference = reference_of(name)
        if reference is None or self.labels is None:
            return self
        splits = [replace(split, labels=self.labels[split.labels]) for split in self.splits]
        orders = tuple(split.content_order()[p] for split, p in zip(splits, reference.permutations, strict=True))
        return replace(self, splits=splits, class_names=reference.class_names, orders=orders)


def obtain(name: str, source: DatasetInfo, root: Path, download: bool) -> CheckedCopy:
    """Return a complete copy of a data set from the folder ``root``. Raises ConfigError if there is none."""
    try:
        return find(name, source, root)
    except ConfigError:
        if not download or not (source.torchvision_class or source.repository):
            raise
    with downloading(source.torchvision_class or name, root):
        with suppress(ConfigError):
            return find(name, source, root)  # another process may have downloaded it while this one waited
        if hub.offers(name):
            try:
                hub.download(name, root, lambda folder: _verify_download(name, source, folder))
                return find(name, source, root)
            except ConfigError as error:
                if not source.torchvision_class:
                    raise
                warnings.warn(f"{error}; trying torchvision's source instead", stacklevel=2)
        if source.torchvision_class:
            fetch(source, root)
    return find(name, source, root)


def _verify_download(name: str, source: DatasetInfo, folder: Path) -> None:
    samples = formats.read_tables(name, source, folder, [[folder / file] for file in hub.FILES])
    if check(name, source, folder, samples).labels is None and reference_of(name):
        raise ConfigError(f"its images are not those of {name}")


def find(name: str, source: DatasetInfo, root: Path) -> CheckedCopy:
    """Return the first copy below ``root`` with the original images, or else a complete one that bears the name."""
    known = reference_of(name) is not None
    failures: list[tuple[Copy, ConfigError]] = []
    unreadable: list[Path] = []
    chosen = None
    for copy in find_copies(name, source, root, unreadable):
        if not (copy.named or known):
            continue
        try:
            checked = check(name, source, copy.path, copy.read())
        except ConfigError as error:
            failures.append((copy, error))
            continue
        if checked.labels is not None or copy.usual or not known:
            chosen = checked
            break
        if copy.named:
            chosen = chosen or checked
        else:
            failures.append((copy, ConfigError(f"{copy.path} contains other images")))

    damaged = next((error for copy, error in failures if copy.named), None)
    if chosen is None:
        raise damaged or _not_found(name, source, root, [error for _, error in failures], unreadable)
    if damaged:
        warnings.warn(f"{name} is read from {chosen.path}, because {damaged}", stacklevel=2)
    if known and chosen.labels is None:
        warnings.warn(
            f"the images in {chosen.path} are not the original images of {name} (JPEG compression, for example, "
            "changes them), so runs on them cannot be combined with the recorded runs",
            stacklevel=2,
        )
    return chosen


def _not_found(
    name: str, source: DatasetInfo, root: Path, others: list[ConfigError], unreadable: list[Path]
) -> ConfigError:
    advice = "name another folder with --data or $ALDSGD_DATA"
    if source.torchvision_class or source.repository:
        advice = f"download it with --download, or {advice}"
    if not unreadable and not os.path.exists(root):
        return ConfigError(f"no {name} data in {root}: the folder does not exist; {advice}")
    if unreadable:
        details = f" ({unreadable[0]} cannot be read: Permission denied)"
    else:
        details = f" (not usable: {others[0]})" if others else ""
    layout = f"{source.torchvision_folder} (torchvision's layout), " if source.torchvision_folder else ""
    return ConfigError(
        f"no {name} data in {root}{details}: looked in all subfolders for {layout}the original archives, Parquet "
        f"files, and image folders such as {name}/train/<class>; {advice}"
    )


def check(name: str, source: DatasetInfo, path: Path, samples: Samples) -> CheckedCopy:
    """Check that the samples read from ``path`` are the whole data set. Raises ConfigError with the counts."""
    arrays, class_names = samples
    reference = reference_of(name)
    source.check_sizes(path, len(arrays[0]), len(arrays[2]))
    for split, images, labels in zip(SPLITS, arrays[::2], arrays[1::2], strict=True):
        present, counts = np.unique(labels, return_counts=True)
        fits = images.shape[1:] == source.shape and labels.shape == images.shape[:1]
        if not fits or present.tolist() != [*range(source.classes)]:
            raise ConfigError(
                f"the {split} set in {path} has {len(present)} classes of images {images.shape[1:]} with labels "
                f"{present[0]} to {present[-1]}, but {name} has {source.classes} classes of {source.shape}: {ADVICE}"
            )
        if reference and counts.min() != counts.max():  # the data sets with a reference are all balanced
            raise ConfigError(
                f"the {split} set in {path} has {counts.min():,} to {counts.max():,} images per class, but {name} "
                f"has {len(labels) // source.classes:,} in every class: {ADVICE}"
            )
    splits = [Split.of(*arrays[:2]), Split.of(*arrays[2:])]
    if name == "mnist" and (fashion := reference_of("fashionmnist")):  # their files have the same names and sizes
        if splits[0].class_checksums(source.classes) == fashion.class_checksums[0]:
            raise ConfigError(f"{path} contains Fashion-MNIST, not MNIST: {ADVICE}")
    try:
        standard = standard_labels(reference, splits, class_names) if reference else None
    except ConfigError as error:
        raise ConfigError(f"{path} is not the original {name}: {error}; {ADVICE}") from None
    return CheckedCopy(path, splits, class_names, standard)
