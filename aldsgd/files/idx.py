"""The idx files in which MNIST and Fashion-MNIST are distributed."""

import gzip
import struct
import zlib
from collections.abc import Mapping
from pathlib import Path

import numpy as np

from aldsgd.files.encodings import reading
from aldsgd.support.errors import ConfigError

#: The four files of MNIST and Fashion-MNIST.
IDX_FILES = [f"{part}-{what}-ubyte" for part in ("train", "t10k") for what in ("images-idx3", "labels-idx1")]
IDX_NAMES = {name + suffix for name in IDX_FILES for suffix in ("", ".gz")}


def from_idx(folder: Path, again: str = "bring them whole") -> list[np.ndarray]:
    """Return the images (N, 1, H, W) and labels of each part, from MNIST's files in a folder. Raises ConfigError."""
    # Some programs unpack them with a point before "idx".
    paths = {path.name.replace(".idx", "-idx"): path for path in folder.glob("*-ubyte*") if path.is_file()}
    with reading(folder, again):
        return parse_idx({name: path.read_bytes() for name, path in paths.items() if name in IDX_NAMES}, folder, again)


def idx_files(folder: Path) -> bool:
    """Whether a folder holds MNIST's files, or some of them."""
    return any(folder.glob("train-images*idx3-ubyte*"))


def parse_idx(files: Mapping[str, bytes], place: Path, again: str) -> list[np.ndarray]:
    """Return the arrays of ``from_idx``, given the content of each file. ``again`` says how to replace one."""
    arrays = []
    for name in IDX_FILES:
        if (content := files.get(name, files.get(f"{name}.gz"))) is None:
            raise ConfigError(f"{place / name} is missing: {again}")
        try:
            content = gzip.decompress(content) if content.startswith(b"\x1f\x8b") else content
            start, dimensions = 4 + 4 * content[3], 3 if "images" in name else 1
            magic, *sizes = struct.unpack(f">{dimensions + 1}I", content[:start])
            array = np.frombuffer(content, {0x800: np.uint8}[magic - dimensions], offset=start).reshape(sizes)
        except (OSError, EOFError, zlib.error, LookupError, ValueError, struct.error):
            raise ConfigError(f"{place / name} is damaged (not the idx file its header promises): {again}") from None
        arrays.append(array[:, None] if dimensions == 3 else array.astype(np.int64))
        if dimensions == 1 and len(array) != len(arrays[-2]):
            raise ConfigError(f"{place / name} has {len(array)} labels for {len(arrays[-2])} images: {again}")
    return arrays
