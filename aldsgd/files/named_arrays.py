"""Choose the mixing matrices among the named arrays of a JSON, .npz or .pt file.

Such a file often stores the adjacency matrix beside the weights. Taking both as steps would report edges that the
weights never use, so arrays form a sequence only if their names say so.
"""

import re
from collections.abc import Mapping
from contextlib import suppress
from typing import Any

import numpy as np

from aldsgd.support.errors import ConfigError, join_first, plain

#: The word before the number in the name of a step, as in "W0", "step_12" or NumPy's "arr_0".
_STEP_WORDS = frozenset(
    "arr epoch i it iter iteration k mat matrix mix mixing p phase round step t time w weight weights".split()
)
_NUMBER_WORDS = {"even": "0", "odd": "1", "first": "0", "second": "1", "third": "2", "fourth": "3"}
#: The sums of a mixing matrix may be off by this much, because its weights may be rounded.
_SUM_TOLERANCE = 0.05


def choose_matrices(arrays: Mapping[Any, Any], shown: str | None, key: str | None = None) -> Any:
    """Return the matrix or the sequence that a file holds.

    Args:
        arrays: The contents of the file, by name.
        shown: The file's name, for messages. None stands for a dictionary that was passed in Python.
        key: The name of the array that the user has chosen.

    Raises:
        ConfigError: ``key`` is not in the file, or several arrays could be the mixing matrix.
    """
    by_name = {str(name): value for name, value in arrays.items()}
    if key is not None:
        if key not in by_name:
            raise ConfigError(f"{shown} has no array {plain(key)}; it has {_listed(list(by_name))}")
        return by_name[key]
    matrices = {name: array for name, value in by_name.items() if (array := _as_matrices(value)) is not None}
    place, how = shown or "the dictionary", f" as {shown}:NAME" if shown else ""
    # The rows and columns of a DataFrame have labels, and may be in different orders.
    if not matrices or by_name.keys() >= {"columns", "data"}:
        raise ConfigError(f"{place} has no square matrix of numbers: save a list of rows, or CSV")
    steps = {name: _step_number(name) for name in by_name}
    series = {steps[name][0] for name in matrices}
    if len(series) > 1:
        raise ConfigError(
            f"{place} holds the arrays {_listed(list(matrices))}, and their names do not say that they are steps: "
            f"give one of them{how}, or list several to use them in turn"
        )
    # numpy.savez(file, adjacency, weights) numbers its arrays too.
    if len(by_name) > 1 and (graphs := [name for name, array in matrices.items() if _is_graph(array)]):
        raise ConfigError(f"in {place}, {_listed(graphs)} looks like an adjacency matrix: give only the weights{how}")
    if len(matrices) == 1:
        return matrices.popitem()[1]
    # A step that is not a valid matrix must cause an error, instead of being left out.
    names = sorted((name for name in by_name if steps[name][0] in series), key=lambda name: (steps[name], name))
    return [matrices.get(name, by_name[name]) for name in names]


def _listed(names: list[str]) -> str:
    return join_first([plain(repr(name)) for name in names], 8)


def _as_matrices(value: Any) -> np.ndarray | None:
    """Return a square matrix or a stack of them as an array, and None for any other value."""
    with suppress(ValueError, TypeError):
        array = np.asarray(value)
        if array.dtype.kind in "biuf" and array.ndim in (2, 3) and array.shape[-1] == array.shape[-2] > 1:
            return array
    return None


def _step_number(name: str) -> tuple[str, int]:
    """Split a name such as "W_3" into its series, "w #", and its step. Any other name is a series of its own."""
    words = [_NUMBER_WORDS.get(word, word) for word in re.findall(r"[^\W\d_]+|[0-9]+", name.lower())]
    if words and words[-1].isdecimal() and len(words[-1]) < 10 and (len(words) == 1 or words[-2] in _STEP_WORDS):
        return " ".join([*words[:-1], "#"]), int(words[-1])
    return name, 0


def _is_graph(array: np.ndarray) -> bool:
    """Return whether this is an adjacency matrix or a Laplacian, and not a mixing matrix with wrong weights."""
    is_whole = array.dtype.kind != "f" or np.array_equal(array, array.round())
    is_mixing = any(np.allclose(array.sum(axis), 1, rtol=0, atol=_SUM_TOLERANCE) for axis in (-1, -2))
    return bool(array.any()) and not is_mixing and (is_whole or np.allclose(array.sum(axis=-1), 0))
