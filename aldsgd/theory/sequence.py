"""Convert arrays, lists, files, functions of the step and a probe's results into one period of mixing matrices.

W[i, j] is the weight that worker i gives to the model of worker j, so a step is X <- W X.
"""

import os
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from itertools import count, islice
from typing import Any, NamedTuple

import numpy as np

from aldsgd.files.stored_arrays import MOST_ENTRIES as MOST_ENTRIES
from aldsgd.files.stored_arrays import to_numpy
from aldsgd.graphs.weights import square
from aldsgd.support.errors import ConfigError, amount, plain
from aldsgd.support.paths import user_path
from aldsgd.theory.recordings import MixingSequence, Recording, judge_list, judge_long_read, judge_short_read

MOST_WORKERS = 1024
#: This limit on a weight keeps every product within the range of floats.
LARGEST_WEIGHT = 1e3
#: The limit on the length of a sequence. ``MOST_ENTRIES`` limits the entries of all its matrices.
MOST_STEPS = 8192
#: This many steps of a function or a method are read to find its period.
SAMPLED_STEPS = 1024
#: A probe computes in float32, so steps that agree in this many decimals are the same.
_PROBED_DECIMALS = 5


class ProbeResult(NamedTuple):
    """What ``aldsgd.theory.probe.probe`` observed. Pass it to ``check_assumptions`` as ``matrix``.

    Attributes:
        matrices: W for each step, (steps, n, n).
        fault: Why no matrices describe the code, such as "the averaging has a memory: ...". It is empty if they do.
        is_push_sum: Whether the steps move the mean model, but the workers still converge to it, as in push-sum after
            the division by its weights. None if more steps are needed to see that.
        parts: One result for each part of the model, if the parts are mixed by different matrices. The other attributes
            are then those of the worst part.
        name: Which coordinates of the model this is about; empty for all of them.
    """

    matrices: np.ndarray
    fault: str = ""
    is_push_sum: bool | None = False
    parts: tuple["ProbeResult", ...] = ()
    name: str = ""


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
    sequence = _convert_list(source.matrices if isinstance(source, ProbeResult) else source)
    if period is not None:
        return _first_period(sequence, period)
    if isinstance(source, ProbeResult):
        recording = Recording(sequence.matrices, decimals=_PROBED_DECIMALS)
        judge = judge_long_read if len(recording) >= SAMPLED_STEPS else judge_short_read
        return _with_advice(judge(recording), "--steps probes more of them.")
    return sequence._replace(may_be_recording=True)


def without_warm_up(sequence: MixingSequence) -> MixingSequence:
    """Leave out the first steps of a list if only they connect the workers, and note what is assumed of the rest."""
    if not sequence.may_be_recording or len(sequence.matrices) == 1:
        return sequence
    excerpt = judge_list(Recording(sequence.matrices))
    matrices = sequence.matrices[excerpt.first_step :]  # the recording has merged those that are nearly equal
    return excerpt._replace(matrices=matrices, names=sequence.names, notes=(*sequence.notes, *excerpt.notes))


def _convert_list(source: Any) -> MixingSequence:
    if isinstance(source, str | os.PathLike):
        return _read_file(os.fspath(source))
    if isinstance(source, list | tuple) and any(isinstance(item, str | os.PathLike) for item in source):
        return _concatenate(source)
    if isinstance(source, Mapping):
        return _choose_from_mapping(source)
    return MixingSequence(_stack(source, "W"))


def _choose_from_mapping(arrays: Mapping[Any, Any]) -> MixingSequence:
    from aldsgd.files.named_arrays import choose_matrices

    converted = dict(zip(arrays, to_numpy(list(arrays.values())), strict=True))
    values, notes = choose_matrices(converted, None)
    return MixingSequence(_stack(values, "W"), notes=notes)


def _first_period(sequence: MixingSequence, period: int) -> MixingSequence:
    matrices = sequence.matrices
    if period > len(matrices):
        raise ConfigError(f"the sequence has only {amount(len(matrices), 'step')}: leave out --period, or correct it")
    for step in range(period, len(matrices)):
        if not np.allclose(matrices[step], matrices[step % period], rtol=10.0**-_PROBED_DECIMALS, atol=0):
            raise ConfigError(f"step {step} differs from step {step % period}, so the period is not {period}")
    return sequence._replace(matrices=matrices[:period])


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
        values = [square(values, f"the matrix {name}")]
    elif isinstance(values, np.ndarray) and values.shape[0] == values.shape[1] != values.shape[2]:
        raise ConfigError(f"{name} has the shape {values.shape}: put the steps first, as in (steps, n, n)")
    _check_length(len(values), len(values[0]))
    return np.array(list(_validated(values, name)))


def _validated(steps: Iterable[Any], name: str) -> Iterator[np.ndarray]:
    workers = 0
    for t, values in enumerate(steps):
        matrix = square(values, f"step {t} of {name}")
        workers = workers or len(matrix)
        check_worker_count(workers)
        if len(matrix) != workers:
            raise ConfigError(f"step {t} of {name} has {len(matrix)} workers, but step 0 has {workers}")
        if not -LARGEST_WEIGHT <= matrix.min() <= matrix.max() <= LARGEST_WEIGHT:
            raise ConfigError(f"every entry of {name} must be a number from -{LARGEST_WEIGHT:g} to {LARGEST_WEIGHT:g}")
        yield matrix


def split_array_name(text: str) -> tuple[str, str | None]:
    """Split "FILE:NAME" into an existing file and the name of an array in it. Any other text has no such name."""
    path, colon, key = text.rpartition(":")
    names_array = colon and not os.path.exists(user_path(text)) and os.path.isfile(user_path(path))
    return (path, key) if names_array and not path.endswith(".py") else (text, None)


def _read_file(text: str) -> MixingSequence:
    from aldsgd.files.graph_file import read_weights  # which imports networkx and pandas

    path, key = split_array_name(text)
    notes: list[str] = []
    values, names = read_weights(path, key, notes.append)
    values = to_numpy(values)
    with suppress(ValueError, TypeError):  # _stack names what is wrong with the numbers
        values = np.asarray(values)
    if isinstance(values, np.ndarray) and values.ndim == 2 and values.dtype.kind in "fiu":
        rows, columns = values.shape
        if columns in (2, 3) and rows > columns and values.max() >= 2:
            raise ConfigError(f"{plain(path)} looks like a list of edges, not like a matrix: pass it as --graph")
        if rows > columns > 1 and rows % columns == 0:  # several matrices, one below the other
            values = values.reshape(-1, columns, columns)
    matrices = _stack(values, plain(text))
    if names and not len(names) == len(set(names)) == matrices.shape[1]:
        workers = matrices.shape[1]
        raise ConfigError(f"{plain(path)} has {workers} workers, but {amount(len(set(names)), 'different label')}")
    return MixingSequence(matrices, names, tuple(notes))


def order_by_name(names: Sequence[str], wanted: Sequence[str]) -> list[int] | None:
    """Return the place in ``names`` of each wanted worker, or None if they differ by more than letter case."""
    for key in (str, str.casefold):
        places = {key(name): place for place, name in enumerate(names)}
        if len(places) == len(names) == len(wanted) and places.keys() == set(map(key, wanted)):
            return [places[key(name)] for name in wanted]
    return None


def _concatenate(sources: Sequence[Any]) -> MixingSequence:
    """Join sequences. Labelled workers are put into the order of the first labelled part."""
    names: tuple[str, ...] = ()
    matrices: list[np.ndarray] = []
    notes: list[str] = []
    for part in map(as_sequence, sources):
        _check_length(len(matrices) + len(part.matrices), part.matrices.shape[1])
        names = names or part.names
        order = order_by_name(part.names, names) if part.names else slice(None)
        if order is None:
            raise ConfigError("the matrices label their workers differently: use the same labels in all files")
        matrices.extend(part.matrices[:, order][:, :, order])
        notes += part.notes
    return MixingSequence(_stack(matrices, "the sequence"), names, tuple(notes))


def sample_steps(steps: Iterator[Any], period: int | None = None) -> MixingSequence:
    """Read the first steps of an endless schedule and find its period, unless that is given."""
    matrices = _validated(map(to_numpy, steps), "the sequence")
    first = next(matrices, None)
    if first is None:
        raise ConfigError("the sequence holds no matrix")
    _check_length(period or 1, len(first))
    recording = Recording([first], capacity=most_steps(len(first)))

    def read_until(length: int) -> bool:
        """Return False if the different matrices reach the limit on memory before that."""
        for matrix in islice(matrices, length - len(recording)):
            recording.append(matrix)
            if len(recording.distinct) == recording.capacity and len(recording) < length:
                return False
        return True

    advice = "--period sets a period."
    if not read_until(period or SAMPLED_STEPS):
        return _with_advice(judge_short_read(recording, is_cut_short=True), advice)
    if period is not None or len(recording) < SAMPLED_STEPS:  # a list that has ended
        whole = recording.excerpt(range(len(recording)))
        return whole._replace(may_be_recording=period is None and not whole.is_abridged)
    if suspected := recording.suspected_period():
        read_until(2 * suspected)
    return _with_advice(judge_long_read(recording), advice)


def _with_advice(sequence: MixingSequence, advice: str) -> MixingSequence:
    """Complete the note on which steps were chosen. ``advice`` ends the note on a sample."""
    sentences = list(sequence.notes)
    if sequence.looks_independent and not sequence.is_abridged:
        sentences.append("They count as independent random draws.")
    sentences.append(advice if sequence.is_sample else "--period sets another.")
    return sequence._replace(notes=(" ".join(sentences),))
