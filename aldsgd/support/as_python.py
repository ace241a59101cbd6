"""Values that other libraries hand over, as Python's own. Nothing here imports torch."""

import hashlib
import math
from collections import deque
from collections.abc import Callable, Mapping, Set
from functools import wraps
from typing import Any

import numpy as np

#: Decimals on which all processors agree.
DIGITS = 10


def python(value: Any) -> Any:
    """Numbers and arrays of NumPy, torch and pandas as Python's numbers and tuples, also inside lists and tuples.

    A narrow number is the shortest one that it can stand for: 0.1 in float32 is 0.1. Anything else stays as it is.
    """
    if type(value) in (list, tuple, deque):
        return (list if type(value) is list else tuple)(map(python, value))
    if not (hasattr(value, "dtype") and hasattr(value, "tolist")):
        return value
    if hasattr(value, "detach"):
        value = value.detach().cpu()
        value = value.float() if "bfloat16" in str(value.dtype) else value
    array = np.asarray(value)
    if array.dtype.kind == "f" and array.dtype.itemsize < 8:
        array = array.astype(str).astype(np.float64)
    return tuples(array.tolist())


def tuples(value: Any) -> Any:
    """Lists as tuples, also inside each other."""
    return tuple(map(tuples, value)) if isinstance(value, list) else value


def scalar(value: Any) -> Any:
    """A single number of another library as Python's own; arrays too stay as they are."""
    return python(value) if getattr(value, "ndim", None) == 0 else value


def plain(value: Any) -> Any:
    """A number, a word, an array, or a list of them, as JSON holds it; ``...`` for anything else."""
    if getattr(value, "ndim", 0):
        if hasattr(value, "detach"):  # numpy has neither sparse tensors nor all of torch's numbers
            value = value.detach().cpu().to_dense()
            value = value.double() if value.is_floating_point() else value
        if (array := np.asarray(value)).dtype.hasobject:  # whose bytes are addresses
            return plain(array.tolist())
        array = array.astype(float).round(DIGITS) + 0.0 if array.dtype.kind == "f" else array
        return digest(f"{array.shape} {hashlib.sha256(array.tobytes()).hexdigest()}")
    value = python(value)
    if value is None or isinstance(value, bool | int | str):
        return value
    if isinstance(value, float):
        return round(value, DIGITS) + 0.0 if math.isfinite(value) else str(value)
    if isinstance(value, Mapping):
        value = list(value.items())
    if isinstance(value, Set):
        value = sorted(value, key=repr)
    if not isinstance(value, list | tuple | deque | range):
        return ...
    parts = [plain(part) for part in value]
    return ... if any(part is ... for part in parts) else parts


def digest(content: str | bytes) -> str:
    """A hash as messages know it."""
    return hashlib.sha256(content.encode() if isinstance(content, str) else content).hexdigest()[:16]


def ours(kind: type) -> bool:
    """Whether a class is of this package, and not the user's or another library's."""
    return kind.__module__.partition(".")[0] == "aldsgd"


def takes_scalars(function: Callable) -> Callable:
    """``function``, whose arguments may be single numbers of any library."""

    @wraps(function)
    def called(*arguments: Any, **named: Any) -> Any:
        return function(*map(scalar, arguments), **{name: scalar(value) for name, value in named.items()})

    return called
