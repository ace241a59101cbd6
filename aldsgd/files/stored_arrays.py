"""Load the arrays in a binary file of NumPy, SciPy or torch. No code in such a file is executed."""

import io
import math
import zipfile
from pathlib import Path
from typing import Any

import numpy as np

from aldsgd.files.encodings import reading
from aldsgd.graphs.matchings import MOST_WORKERS
from aldsgd.support.errors import ConfigError
from aldsgd.support.paths import user_path

NPY = b"\x93NUMPY"


def to_numpy(value: Any) -> Any:
    """Replace tensors, sparse matrices and solved cvxpy variables, also inside lists, by NumPy arrays."""
    if isinstance(value, list | tuple):
        return [to_numpy(item) for item in value]
    if type(value).__module__.startswith("cvxpy"):
        return value.value
    if not (hasattr(value, "detach") or hasattr(value, "toarray")):
        return value
    if math.prod(value.shape) > MOST_WORKERS**2:
        raise ConfigError(f"an array of shape {tuple(value.shape)} is too large")
    if hasattr(value, "toarray"):
        return value.toarray()
    dense = value.detach().cpu().to_dense()
    return (dense.double() if dense.is_floating_point() else dense).numpy()


def load_npy(content: bytes, path: Path) -> np.ndarray:
    with reading(path):
        return np.load(io.BytesIO(content), allow_pickle=False)


def load_archive(path: Path, most_bytes: int) -> np.ndarray | None:
    """Return the array of an .npz or .pt file, or its arrays stacked in their stored order. None for other files."""
    path = user_path(path)
    with reading(path):
        if not (path.is_file() and zipfile.is_zipfile(path)):
            return None
        with zipfile.ZipFile(path) as archive:
            names, size = archive.namelist(), sum(member.file_size for member in archive.infolist())
        of_torch = any(name.endswith("/data.pkl") for name in names)
        if not (of_torch or names and all(name.endswith(".npy") for name in names)):
            return None
        if size > most_bytes:
            raise ConfigError(f"{path} is too large: up to {most_bytes // 2**20} MB are supported")
        if of_torch:
            import torch

            value = torch.load(path, map_location="cpu", weights_only=True)
        elif "format.npy" in names:
            from scipy.sparse import load_npz

            value = load_npz(path)
        else:
            with np.load(path, allow_pickle=False) as arrays:
                value = dict(arrays)
        value = to_numpy(list(value.values()) if isinstance(value, dict) else value)
        if isinstance(value, list) and len({np.shape(item) for item in value}) > 1:
            raise ConfigError(f"{path} holds arrays of different shapes: save only the matrices")
        array = np.asarray(value)
        return array[0] if array.ndim > 2 and len(array) == 1 else array
