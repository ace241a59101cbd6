"""Load the arrays in a binary file of NumPy, SciPy or torch. No code in such a file is executed."""

import math
import zipfile
from pathlib import Path
from typing import Any

import numpy as np

from aldsgd.files.encodings import reading
from aldsgd.support.errors import ConfigError
from aldsgd.support.graph_limits import MOST_WORKERS
from aldsgd.support.paths import user_path

NPY = b"\x93NUMPY"
#: The limit on the entries of all arrays in a file or a list.
MOST_ENTRIES = MOST_WORKERS**2
_ENTRIES = f"{MOST_ENTRIES:,} entries"
_DEEPEST_NESTING = 16


def to_numpy(value: Any) -> Any:
    """Replace tensors, sparse matrices and solved cvxpy variables, also inside lists, by NumPy arrays.

    Raises ConfigError, before any conversion, if they have too many entries in total.
    """
    _count_entries(value, depth=0)
    return _converted(value)


def _is_row_of_numbers(items: list | tuple) -> bool:
    return {float, int}.issuperset(map(type, items))


def _count_entries(value: Any, depth: int) -> int:
    """Count up to the limit. A small file may describe a huge sparse matrix, or refer to one array many times."""
    if not isinstance(value, list | tuple):
        count = math.prod(getattr(value, "shape", ()))
        if count > MOST_ENTRIES:
            raise ConfigError(f"an array of shape {tuple(value.shape)} is too large: the limit is {_ENTRIES}")
        return max(count, 1)
    if depth > _DEEPEST_NESTING:
        raise ConfigError("the lists are nested too deeply: a matrix is a list of rows of numbers")
    count = 0
    for part in [len(value)] if _is_row_of_numbers(value) else (_count_entries(item, depth + 1) for item in value):
        count += max(part, 1)
        if count > MOST_ENTRIES:
            raise ConfigError(f"the matrices are too large: the limit is {_ENTRIES} in total")
    return count


def _converted(value: Any) -> Any:
    if isinstance(value, list | tuple):
        return list(value) if _is_row_of_numbers(value) else [_converted(item) for item in value]
    if type(value).__module__.startswith("cvxpy"):
        return value.value
    if hasattr(value, "toarray"):
        return value.toarray()
    if not hasattr(value, "detach"):
        return value
    dense = value.detach().cpu().to_dense()
    return (dense.double() if dense.is_floating_point() else dense).numpy()


def load_archive(path: Path, most_bytes: int) -> Any:
    """Return the array, the list of arrays or the named arrays of an .npz or .pt file, and None for other files."""
    path = user_path(path)
    with reading(path):
        value = _load_zipped(path, most_bytes)
        if isinstance(value, dict):
            return dict(zip(value, to_numpy([*value.values()]), strict=True))
        return to_numpy(value)


def _load_zipped(path: Path, most_bytes: int) -> Any:
    if not (path.is_file() and zipfile.is_zipfile(path)):
        return None
    with zipfile.ZipFile(path) as archive:
        names = archive.namelist()
        of_torch = any(name.endswith("/data.pkl") for name in names)
        if not (of_torch or names and all(name.endswith(".npy") for name in names)):
            return None
        if sum(member.file_size for member in archive.infolist()) > most_bytes:
            raise ConfigError(f"{path} is too large: up to {most_bytes // 2**20} MB are supported")
    if of_torch:
        import torch

        return torch.load(path, map_location="cpu", weights_only=True)
    if "format.npy" in names:
        from scipy.sparse import load_npz

        return load_npz(path)
    with np.load(path, allow_pickle=False) as arrays:
        return dict(arrays)
