"""Choose the mixing matrices among the named arrays of a JSON, .npz or .pt file.

Such a file often stores the adjacency matrix beside the weights. Taking both as steps would report edges that the
weights never use, so arrays form a sequence only if their names say so.
"""

import re
from collections import defaultdict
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


def choose_matrices(
    arrays: Mapping[Any, Any], shown: str | None, key: str | None = None
) -> tuple[Any, tuple[str, ...]]:
    """Return the matrix or the sequence that a file holds, and a sentence if there was a choice.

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
        return by_name[key], ()
    matrices = {name: array for name, value in by_name.items() if (array := _as_matrices(value)) is not None}
    # The rows and columns of a DataFrame have labels, and may be in different orders.
    if not matrices or by_name.keys() >= {"columns", "data"}:
        raise ConfigError(f"{shown or 'the dictionary'} has no square matrix of numbers: save a list of rows, or CSV")
    candidates = _group_steps(matrices)
    chosen = candidates[0] if len(candidates) == 1 else _only_mixing_matrix(candidates, matrices, shown)
    if len(chosen) > 1:  # a step that is not a valid matrix must cause an error, instead of being left out
        chosen = _numbered(by_name)[_step_number(chosen[0])[0]]
    if len(by_name) > len(chosen) and all(_is_graph(matrices[name]) for name in chosen if name in matrices):
        raise ConfigError(
            f"in {shown or 'the dictionary'}, {_listed(chosen)} looks like an adjacency matrix, and no other entry is "
            "a square matrix of numbers: save the weights as one"
        )
    values = [matrices.get(name, by_name[name]) for name in chosen]
    others = [name for name in matrices if name not in chosen]
    note = f"The weights are {_listed(chosen)}, and not {_listed(others)}."
    note += f" {shown}:NAME chooses another array." if shown else ""
    return values[0] if len(values) == 1 else values, (note,) if others else ()


def _listed(names: list[str]) -> str:
    return join_first([plain(repr(name)) for name in names], 8)


def _as_matrices(value: Any) -> np.ndarray | None:
    """Return a square matrix or a stack of them as an array, and None for any other value."""
    with suppress(ValueError, TypeError):
        array = np.asarray(value)
        if array.dtype.kind in "biuf" and array.ndim in (2, 3) and array.shape[-1] == array.shape[-2] > 1:
            return array
    return None


def _step_number(name: str) -> tuple[str, int | None]:
    """Split a name such as "W_3" into the name of its series and its step. The step is None if it names none."""
    words = [_NUMBER_WORDS.get(word, word) for word in re.findall(r"[^\W\d_]+|[0-9]+", name.lower())]
    if words and words[-1].isdecimal() and len(words[-1]) < 10 and (len(words) == 1 or words[-2] in _STEP_WORDS):
        return " ".join(words[:-1]), int(words[-1])
    return name, None


def _numbered(arrays: Mapping[str, Any]) -> dict[str, list[str]]:
    """Return the names of each series in the order of their steps."""
    series = defaultdict(list)
    for name in arrays:
        stem, step = _step_number(name)
        if step is not None:
            series[stem].append((step, name))
    return {stem: [name for _, name in sorted(steps)] for stem, steps in series.items()}


def _group_steps(matrices: Mapping[str, np.ndarray]) -> list[list[str]]:
    """Return the names of each sequence in the file. An array that belongs to none is a sequence by itself."""
    sequences = []
    for names in _numbered(matrices).values():
        # numpy.savez(file, adjacency, weights) numbers its arrays too.
        has_graph = any(_is_graph(matrices[name]) for name in names)
        if not (has_graph and any(_is_mixing(matrices[name]) for name in names)):
            sequences.append(names)
    in_sequence = {name for names in sequences for name in names}
    return sequences + [[name] for name in matrices if name not in in_sequence]


def _is_mixing(array: np.ndarray) -> bool:
    return any(np.allclose(array.sum(axis), 1, rtol=0, atol=_SUM_TOLERANCE) for axis in (-1, -2))


def _is_graph(array: np.ndarray) -> bool:
    """Return whether this is an adjacency matrix or a Laplacian, and not a mixing matrix with wrong weights."""
    is_whole = array.dtype.kind != "f" or np.array_equal(array, array.round())
    return bool(array.any()) and not _is_mixing(array) and (is_whole or np.allclose(array.sum(axis=-1), 0))


def _only_mixing_matrix(
    candidates: list[list[str]], matrices: Mapping[str, np.ndarray], shown: str | None
) -> list[str]:
    weights = [names for names in candidates if not all(_is_graph(matrices[name]) for name in names)]
    if len(weights) == 1 and all(_is_mixing(matrices[name]) for name in weights[0]):
        return weights[0]
    how = f" as {shown}:NAME" if shown else ""
    raise ConfigError(
        f"{shown or 'the dictionary'} holds the arrays {_listed(list(matrices))}, and their names do not say that they "
        f"are steps: give one of them{how}, or list several to use them in turn"
    )
