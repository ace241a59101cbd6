"""The idx files in which MNIST and Fashion-MNIST are distributed."""

import gzip
import struct
import zlib
from pathlib import Path

import numpy as np

from aldsgd.support.errors import ConfigError

#: The four files of MNIST and Fashion-MNIST.
IDX_FILES = [f"{part}-{what}-ubyte" for part in ("train", "t10k") for what in ("images-idx3", "labels-idx1")]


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
        array = idx_array(found[0].read_bytes())
    except OSError as error:
        raise ConfigError(f"{found[0]} cannot be read ({error.strerror}): {again}") from None
    if array is None:
        raise ConfigError(f"{found[0]} is damaged (not the idx file of bytes its header promises): {again}")
    return array


def idx_array(content: bytes) -> np.ndarray | None:
    """Parse an idx file of bytes, which may be compressed with gzip. Returns None if it is damaged."""
    try:
        content = gzip.decompress(content) if content.startswith(b"\x1f\x8b") else content
        start = 4 + 4 * content[3]
        sizes = struct.unpack(f">{content[3]}I", content[4:start])
    except (OSError, EOFError, zlib.error, IndexError, struct.error):
        return None
    whole = content[:3] == b"\0\0\x08" and len(content) - start == np.prod(sizes, dtype=np.int64) > 0
    return np.frombuffer(content, np.uint8, offset=start).reshape(sizes) if whole else None
