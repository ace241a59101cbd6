"""The data sets that torchvision can fetch, as it lays out their files."""

import gzip
import os
import struct
import zlib
from collections.abc import Iterator
from contextlib import contextmanager, nullcontext
from dataclasses import dataclass
from functools import partial
from pathlib import Path

import numpy as np

from aldsgd.support.errors import ConfigError, one_line


@dataclass(frozen=True)
class Source:
    """One downloadable set: torchvision's class and folder, what it must contain, and the usual constants."""

    torchvision_class: str
    torchvision_folder: str
    shape: tuple[int, int, int]
    classes: int
    mean: tuple[float, ...]
    std: tuple[float, ...]


@contextmanager
def fetching(name: str, root: Path) -> Iterator[None]:
    """Inside, torchvision fetches a data set into the folder ``root``. Raises ConfigError where it cannot."""
    try:
        from filelock import FileLock  # which torch needs too

        root.mkdir(parents=True, exist_ok=True)
        # One process fetches, the others find it there. A folder that nobody can write to holds it already.
        with FileLock(root / f".{name}.lock") if os.access(root, os.W_OK) else nullcontext():
            yield
    except (OSError, RuntimeError) as error:
        raise ConfigError(
            f"torchvision could not fetch {name} into {root} ({one_line(error)}): "
            f"check the connection, or bring the data by hand"
        ) from error


def from_torchvision(source: Source, root: Path, download: bool) -> tuple[list[np.ndarray], tuple[str, ...] | None]:
    """Train images, train labels, test images, test labels from torchvision's own layout, and the names of classes."""
    from torchvision import datasets
    from torchvision.datasets.utils import check_integrity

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


def from_idx(folder: Path, again: str = "bring them whole") -> list[np.ndarray]:
    """Images (N, 1, H, W) and labels of each part, as MNIST's files hold them, packed or not. Raises ConfigError."""
    arrays = []
    for part in ("train", "t10k"):
        images, labels = (_idx(folder, f"{part}-{what}-ubyte", again) for what in ("images-idx3", "labels-idx1"))
        if len(images) != len(labels):
            raise ConfigError(f"{folder} has {len(images)} {part} images but {len(labels)} {part} labels: {again}")
        arrays += [images[:, None], labels.astype(np.int64)]
    return arrays


def idx_files(folder: Path) -> bool:
    """Whether a folder holds MNIST's files, or some of them."""
    return any(folder.glob("train-images*idx3-ubyte*"))


def _idx(folder: Path, name: str, again: str) -> np.ndarray:
    """What an idx file of bytes holds, whose length must be what its header says."""
    dotted = name.replace("-idx", ".idx")  # as some programs unpack them
    found = [folder / each for each in (name, f"{name}.gz", dotted, f"{dotted}.gz") if (folder / each).is_file()]
    if not found:
        raise ConfigError(f"{folder / name} is missing: {again}")
    try:
        with (gzip.open if found[0].suffix == ".gz" else open)(found[0], "rb") as file:
            content = file.read()
        start = 4 + 4 * content[3]
        sizes = struct.unpack(f">{content[3]}I", content[4:start])
        whole = content[:3] == b"\0\0\x08" and len(content) - start == np.prod(sizes, dtype=np.int64) > 0
    except (OSError, EOFError, zlib.error, IndexError, struct.error):
        whole = False
    if not whole:
        raise ConfigError(f"{found[0]} is damaged (not the idx file of bytes its header promises): {again}")
    return np.frombuffer(content, np.uint8, offset=start).reshape(sizes)
