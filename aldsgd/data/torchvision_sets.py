"""The data sets that torchvision can fetch, as it lays out their files."""

import os
from collections.abc import Iterator
from contextlib import contextmanager, nullcontext
from dataclasses import dataclass
from functools import partial
from pathlib import Path

import numpy as np

from aldsgd.support.errors import ConfigError, one_line
from aldsgd.support.paths import permitted


@dataclass(frozen=True)
class Source:
    """One downloadable set: torchvision's class and folder, what it must contain, and the usual constants."""

    torchvision_class: str
    torchvision_folder: str
    shape: tuple[int, int, int]
    classes: int
    mean: tuple[float, ...]
    std: tuple[float, ...]
    #: The numbers of training and test images; None accepts any.
    sizes: tuple[int, int] | None = None

    def counted(self, train: int, test: int) -> str:
        """Describe the sizes of a copy next to the right ones."""
        expected = f" instead of {self.sizes[0]:,} and {self.sizes[1]:,}" if self.sizes else ""
        return f"{train:,} training and {test:,} test images{expected}"

    def check_sizes(self, path: Path, train: int, test: int) -> None:
        """Raise ConfigError unless the copy at ``path`` has all training and test images."""
        if self.sizes == (test, train) and train != test:
            raise ConfigError(f"{path} has {self.counted(train, test)}: its training and test sets are swapped")
        if self.sizes not in (None, (train, test)) or not train or not test:
            raise ConfigError(
                f"{path} has {self.counted(train, test)}: replace it, or download the data set with --download "
                "(to train on other images, use --data folder:PATH)"
            )


@contextmanager
def fetching(name: str, root: Path) -> Iterator[None]:
    """Inside, torchvision fetches a data set into the folder ``root``. Raises ConfigError where it cannot."""
    try:
        from filelock import FileLock  # which torch needs too

        root.mkdir(parents=True, exist_ok=True)
        # One process fetches, the others find it there. A folder that nobody can write to holds it already.
        with FileLock(_lock_file(name, root)) if permitted(root, os.W_OK) else nullcontext():
            yield
    except (PermissionError, FileExistsError, NotADirectoryError) as error:
        raise ConfigError(
            f"{name} cannot be downloaded into {root} ({one_line(error)}): name another folder with --data"
        ) from error
    except (OSError, RuntimeError) as error:
        raise ConfigError(
            f"torchvision could not fetch {name} into {root} ({one_line(error)}): "
            f"check the connection, or bring the data by hand"
        ) from error


def _lock_file(name: str, root: Path) -> Path:
    """Return the lock of a download. In a shared folder, the usual one may belong to another user."""
    path = root / f".{name}.lock"
    if path.exists() and not permitted(path, os.R_OK | os.W_OK):
        return root / f".{name}.{os.getuid() if hasattr(os, 'getuid') else 0}.lock"
    return path


def from_torchvision(source: Source, root: Path, download: bool) -> tuple[list[np.ndarray], tuple[str, ...] | None]:
    """Train images, train labels, test images, test labels from torchvision's own layout, and the names of classes."""
    from torchvision import datasets
    from torchvision.datasets.utils import check_integrity

    from aldsgd.files.idx import from_idx

    dataset = getattr(datasets, source.torchvision_class)
    folder, svhn = root / source.torchvision_folder, source.torchvision_class == "SVHN"
    if svhn:  # whose two files go by name, into the very folder that it is given
        parts = [partial(dataset, folder, split=name) for name in ("train", "test")]
    else:
        parts = [partial(dataset, root, train=train) for train in (True, False)]
    if download:
        with fetching(source.torchvision_class, root):
            for make in parts if svhn else parts[:1]:  # the files of other sets come all at once
                make(download=True)
    again = "remove it and fetch it again with --download"
    if svhn:
        files = [dataset.split_list[name][1:] for name in ("train", "test")]
    elif hasattr(dataset, "train_list"):
        files = [*dataset.train_list, *dataset.test_list, (dataset.meta["filename"], dataset.meta["md5"])]
    else:
        return from_idx(folder, again), tuple(name.partition(" - ")[0] for name in dataset.classes)
    for file, md5 in files:
        if not check_integrity(str(folder / file), md5):
            raise ConfigError(f"{folder / file} is missing or damaged (MD5 sum is not {md5}): {again}")
    arrays = []
    for make in parts:
        try:
            part = make()
        except Exception as error:
            raise ConfigError(f"torchvision cannot read {folder} ({one_line(error)}): {again}") from error
        pixels, labels = (part.data, part.labels) if svhn else (part.data.transpose(0, 3, 1, 2), part.targets)
        arrays += [np.ascontiguousarray(pixels), np.asarray(labels, dtype=np.int64)]
    names = getattr(part, "classes", None)
    return arrays, names and tuple(names)
