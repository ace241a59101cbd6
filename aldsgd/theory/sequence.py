"""Convert arrays, lists, files and functions of the step into one period of mixing matrices.

W[i, j] is the weight that worker i gives to the model of worker j, so a step is X <- W X.
"""

import os
from collections.abc import Callable, Iterator, Mapping
from contextlib import suppress
from itertools import chain, count, islice
from typing import Any, NamedTuple

import numpy as np

from aldsgd.files.stored_arrays import to_numpy
from aldsgd.graphs.weights import square
from aldsgd.support.errors import ConfigError, plain
from aldsgd.theory.spectra import groups_of_matrices

MOST_WORKERS = 256
#: This limit on a weight keeps every product within the range of floats.
LARGEST_WEIGHT = 1e3
#: The limits on the length of a sequence, and on the entries of all its matrices.
MOST_STEPS, MOST_ENTRIES = 8192, 2**23
#: This many steps of a function or a method are read to find its period.
SAMPLED_STEPS = 1024


class MixingSequence(NamedTuple):
    """Mixing matrices that are repeated for ever.

    Attributes:
        matrices: one period, (T, n, n).
        names: the workers' labels, if they have any.
        notes: a sentence for each assumption that was made.
        is_sample: whether the matrices are only a sample of a schedule that does not repeat.
        drifts: whether that sample changes over time, so that it says nothing about the long run.
    """

    matrices: np.ndarray
    names: tuple[str, ...] = ()
    notes: tuple[str, ...] = ()
    is_sample: bool = False
    drifts: bool = False

    @property
    def looks_independent(self) -> bool:
        """Whether a sample may count as independent draws. Steps without an exchange suggest a fixed rhythm."""
        return self.is_sample and not self.drifts and bool(_movement(self.matrices).all())


def _movement(matrices: np.ndarray) -> np.ndarray:
    return np.abs(matrices - np.eye(matrices.shape[1])).sum(axis=(1, 2))


def check_worker_count(workers: int) -> None:
    if not 2 <= workers <= MOST_WORKERS:
        raise ConfigError(f"the check needs 2 to {MOST_WORKERS} workers, not {workers}")


def most_steps(workers: int) -> int:
    return min(MOST_STEPS, MOST_ENTRIES // workers**2)


def _check_length(steps: int, workers: int) -> None:
    check_worker_count(workers)
    if steps > most_steps(workers):
        raise ConfigError(f"the check takes up to {most_steps(workers)} matrices of {workers} workers, not {steps}")


def as_sequence(source: Any, period: int | None = None) -> MixingSequence:
    """Convert a matrix, a three-dimensional array, a file, a list of these, an iterator, or a function of the step."""
    if callable(source):
        return sample_steps(_call_for_each_step(source), period)
    if isinstance(source, Iterator):
        return sample_steps(source, period)
    if period is not None:
        raise ConfigError("the given matrices are one period already: leave out --period")
    if isinstance(source, str | os.PathLike):
        return _read_file(os.fspath(source))
    if isinstance(source, list | tuple) and any(isinstance(item, str | os.PathLike) for item in source):
        return _concatenate([as_sequence(item) for item in source])
    if isinstance(source, Mapping):  # by step
        source = [source[step] for step in sorted(source)]
    return MixingSequence(_stack(source, "W"))


def _call_for_each_step(function: Callable[[int], Any]) -> Iterator[Any]:
    yield function(0)
    with suppress(IndexError):  # the function looks its steps up in a list
        yield from map(function, count(1))


def _stack(values: Any, name: str) -> np.ndarray:
    """Validate one matrix or several, and return them as (T, n, n)."""
    values = first = to_numpy(values)
    depth = 0
    while isinstance(first, list) and first:
        first, depth = first[0], depth + 1
    if depth + np.ndim(first) != 3 or not len(values):
        matrices = [square(values, f"the matrix {name}")]
    else:
        if isinstance(values, np.ndarray) and values.shape[0] == values.shape[1] != values.shape[2]:
            raise ConfigError(f"{name} has the shape {values.shape}: put the steps first, as in (steps, n, n)")
        _check_length(len(values), len(values[0]))
        matrices = [square(matrix, f"step {t} of {name}") for t, matrix in enumerate(values)]
    check_worker_count(len(matrices[0]))
    for t, matrix in enumerate(matrices):
        if len(matrix) != len(matrices[0]):
            raise ConfigError(f"step {t} of {name} has {len(matrix)} workers, but step 0 has {len(matrices[0])}")
        if not (np.abs(matrix) <= LARGEST_WEIGHT).all():
            raise ConfigError(f"every entry of {name} must be a number from -{LARGEST_WEIGHT:g} to {LARGEST_WEIGHT:g}")
    return np.array(matrices)


def _read_file(path: str) -> MixingSequence:
    from aldsgd.files.graph_file import read_weights  # which imports networkx and pandas

    values, names = read_weights(path)
    with suppress(ValueError, TypeError):  # _stack names what is wrong with the numbers
        values = np.asarray(values)
    if isinstance(values, np.ndarray) and values.ndim == 2 and values.dtype.kind in "fiu":
        rows, columns = values.shape
        if columns in (2, 3) and rows > columns and values.max() >= 2:
            raise ConfigError(f"{plain(path)} looks like a list of edges, not like a matrix: pass it as --graph")
        if rows > columns > 1 and rows % columns == 0:  # several matrices, one below the other
            values = values.reshape(-1, columns, columns)
    return MixingSequence(_stack(values, plain(path)), names)


def _concatenate(parts: list[MixingSequence]) -> MixingSequence:
    """Join sequences. Labelled workers are put into the order of the first labelled part."""
    names = next((part.names for part in parts if part.names), ())
    matrices: list[np.ndarray] = []
    for part in parts:
        if part.names and set(part.names) != set(names):
            raise ConfigError("the matrices label their workers differently: use the same labels in all files")
        order = [part.names.index(name) for name in names] if part.names else slice(None)
        matrices.extend(part.matrices[:, order][:, :, order])
    return MixingSequence(_stack(matrices, "the sequence"), names)


def sample_steps(steps: Iterator[Any], period: int | None = None) -> MixingSequence:
    """Read the first steps of an endless schedule and find its period, unless that is given."""
    # Each matrix is copied, because a function may return the same array with new entries.
    copies = (square(to_numpy(matrix), f"the matrix of step {t}").copy() for t, matrix in enumerate(steps))
    first = next(copies, None)
    if first is None:
        raise ConfigError("the sequence holds no matrix")
    _check_length(period or 1, len(first))
    length = period or min(SAMPLED_STEPS, most_steps(len(first)))
    matrices = _stack(list(islice(chain([first], copies), length)), "the sequence")
    if period is not None or len(matrices) < length:
        return MixingSequence(matrices)
    return _find_period(matrices)


def _find_period(matrices: np.ndarray) -> MixingSequence:
    """Return the period of the second half of the steps, because a warm-up would hide a later disconnection."""
    known: dict[bytes, int] = {}
    ids = np.array([known.setdefault((matrix.round(12) + 0.0).tobytes(), len(known)) for matrix in matrices])
    length, half = len(ids), len(ids) // 2
    for start in (0, half):
        for period in range(1, (length - start) // 2 + 1):
            if np.array_equal(ids[start + period :], ids[start:-period]):
                note = f"The period of {period} that was found in steps {start} to {length - 1} continues."
                note += " Earlier steps differ and are left out." if start else ""
                if groups_of_matrices(matrices).connected and not groups_of_matrices(matrices[start:]).connected:
                    note += " They do connect all workers, which suffices if they recur with a longer period."
                first = start + -start % period
                return MixingSequence(matrices[first : first + period], notes=(f"{note} --period sets another.",))
    return _as_sample(matrices[half:], first=half)


def _as_sample(matrices: np.ndarray, first: int) -> MixingSequence:
    """Take steps without a period as a sample of a random schedule, unless its quarters differ."""
    notes = [f"No period was found, so the results describe steps {first} to {first + len(matrices) - 1}."]
    quarters = np.array_split(np.arange(len(matrices)), 4)
    early, *_, late = (_movement(matrices[steps]).sum() for steps in quarters)
    if max(early, late) > 1.5 * min(early, late):
        notes.append(f"The weights {'shrink' if late < early else 'grow'} over these steps.")
    if groups_of_matrices(matrices).connected:
        for steps in reversed(quarters):
            if not (groups := groups_of_matrices(matrices[steps])).connected:
                notes.append(f"Steps {first + steps[0]} to {first + steps[-1]} leave {groups.describe(most=16)}.")
                break
    sample = MixingSequence(matrices, is_sample=True, drifts=len(notes) > 1)
    if sample.looks_independent:
        notes.append("They count as independent random draws.")
    return sample._replace(notes=(" ".join([*notes, "--period sets a period."]),))
