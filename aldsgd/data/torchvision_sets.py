"""The data sets that torchvision can fetch, as it lays out their files."""

from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import numpy as np

from aldsgd.data.catalogue import DatasetInfo
from aldsgd.support.errors import ConfigError, one_line


@contextmanager
def fetching(name: str, root: Path) -> Iterator[None]:
    """Inside, torchvision fetches a data set into the folder ``root``. Raises ConfigError where it cannot."""
    from aldsgd.records.sharing import locked  # training does not need it

    try:
        root.mkdir(parents=True, exist_ok=True)
        with locked(root / f".{name}.downloading"):  # one process downloads, and the others find the files there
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


def fetch(source: DatasetInfo, root: Path) -> None:
    """Download a data set with torchvision, which checks the files. Call it inside ``fetching``."""
    from torchvision import datasets

    if source.torchvision_class == "SVHN":
        for split in ("train", "test"):
            datasets.SVHN(root / source.torchvision_folder, split, download=True)
    else:
        getattr(datasets, source.torchvision_class)(root, download=True)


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
