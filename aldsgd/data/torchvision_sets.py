"""The data sets that torchvision can fetch, as it lays out their files."""

from pathlib import Path

import numpy as np

from aldsgd.data.catalogue import DatasetInfo
from aldsgd.data.downloads import download_file
from aldsgd.support.errors import ConfigError, one_line


def fetch(source: DatasetInfo, root: Path) -> None:
    """Download the files that torchvision lists for a data set, and let it unpack them.

    torchvision's own transfer has no timeout, and leaves a wrong file behind.
    """
    from torchvision import datasets

    kind, folder = getattr(datasets, source.torchvision_class), root / source.torchvision_folder
    if issubclass(kind, datasets.SVHN):
        for url, file, md5 in (kind.split_list[split] for split in ("train", "test")):
            download_file([url], folder / file, "md5", md5)
        return
    if issubclass(kind, datasets.CIFAR10):
        download_file([kind.url], root / kind.filename, "md5", kind.tgz_md5)
    elif issubclass(kind, datasets.MNIST):
        for file, md5 in kind.resources:
            download_file([mirror + file for mirror in kind.mirrors], folder / file, "md5", md5)
    try:
        kind(root, download=True)
    except RuntimeError as error:
        raise ConfigError(f"torchvision could not fetch {source.title} into {root}: {one_line(error)}") from None


def from_torchvision(source: DatasetInfo, root: Path) -> tuple[list[np.ndarray], tuple[str, ...] | None]:
    """Return the four arrays and the class names of SVHN, MNIST or Fashion-MNIST in torchvision's layout."""
    from torchvision import datasets

    from aldsgd.files.idx import from_idx

    folder, again = root / source.torchvision_folder, "remove it and fetch it again with --download"
    if source.torchvision_class != "SVHN":
        names = getattr(datasets, source.torchvision_class).classes
        return from_idx(folder, again), tuple(name.partition(" - ")[0] for name in names)
    try:
        parts = [datasets.SVHN(folder, split) for split in ("train", "test")]
    except (RuntimeError, OSError):
        raise ConfigError(f"a file in {folder} is missing or damaged: {again}") from None
    return [array for part in parts for array in (part.data, part.labels)], None
