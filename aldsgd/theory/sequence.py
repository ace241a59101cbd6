"""Convert arrays, lists, files, functions of the step and a probe's results into sequences of mixing matrices.

W[i, j] is the weight that worker i gives to the model of worker j, so a step is X <- W X.
"""

import os
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from typing import Any, NamedTuple

import numpy as np

from aldsgd.files.stored_arrays import MOST_ENTRIES as MOST_ENTRIES
from aldsgd.files.stored_arrays import to_numpy
from aldsgd.graphs.weights import square
from aldsgd.support.errors import ConfigError, amount, plain
from aldsgd.support.paths import user_path
from aldsgd.support.progress import with_progress
from aldsgd.theory.recordings import MixingSequence, Recording, digest, judge_list, judge_probe
from aldsgd.theory.samples import by_position, choose_windows, drifts, looks_independent, looks_shuffled
from aldsgd.theory.spectra import groups_of_matrices
from aldsgd.theory.timeline import Phase, Timeline, read_timeline

MOST_WORKERS = 1024
#: This limit on a weight keeps every product within the range of floats.
LARGEST_WEIGHT = 1e3
#: The limit on the length of a sequence. ``MOST_ENTRIES`` limits the entries of all its matrices.
MOST_STEPS = 8192
#: A sample must have this many steps with an exchange to show that workers stay apart, or to be tested.
_FEWEST_EXCHANGES = 128
#: A sample is completed by so many steps of kinds that it lacks, and by as many of the steps that were not read.
_MOST_MISSED = 256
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


def as_phases(source: Any, steps: int, period: int | None = None) -> list[MixingSequence]:
    """Convert what ``as_sequence`` takes, or a function of the step, which is read for a run of so many steps."""
    if callable(source) and period is None:
        with suppress(IndexError):  # the function looks its steps up in a list
            return _read_function(source, steps)
    return [as_sequence(_list_steps(source, period) if callable(source) else source, period)]


def as_sequence(source: Any, period: int | None = None) -> MixingSequence:
    """Convert a matrix, a three-dimensional array, a file, a list of these, or a probe's result."""
    sequence = _convert_list(source.matrices if isinstance(source, ProbeResult) else source)
    if period is not None:
        return _first_period(sequence, period)
    if isinstance(source, ProbeResult):
        sequence = judge_probe(Recording(sequence.matrices, decimals=_PROBED_DECIMALS))
        advice = "--steps probes more of them." if sequence.is_sample else "--period sets another."
        return sequence._replace(notes=(f"{sequence.notes[0]} {advice}",))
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
    return MixingSequence(_stack(choose_matrices(converted, None), "W"))


def _first_period(sequence: MixingSequence, period: int) -> MixingSequence:
    matrices = sequence.matrices
    if period > len(matrices):
        raise ConfigError(f"the sequence has only {amount(len(matrices), 'step')}: leave out --period, or correct it")
    for step in range(period, len(matrices)):
        if not np.allclose(matrices[step], matrices[step % period], rtol=10.0**-_PROBED_DECIMALS, atol=0):
            raise ConfigError(f"step {step} differs from step {step % period}, so the period is not {period}")
    return sequence._replace(matrices=matrices[:period])


def _list_steps(function: Callable[[int], Any], period: int | None) -> list[np.ndarray]:
    matrices = [_valid_step(function(0), 0, "the sequence")]
    with suppress(IndexError):  # the function looks its steps up in a list
        for t in range(1, period or MOST_STEPS + 1):
            _check_length(period or t, len(matrices[0]))
            matrices.append(_valid_step(function(t), t, "the sequence"))
    return matrices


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
    workers = len(_valid_step(values[0], 0, name))
    return np.array([_valid_step(step, t, name, workers) for t, step in enumerate(values)])


def _valid_step(values: Any, t: int, name: str, workers: int = 0) -> np.ndarray:
    """Return a copy of step t, since a function may return the same array with new entries."""
    matrix = square(to_numpy(values), f"step {t} of {name}")
    check_worker_count(workers or len(matrix))
    if workers not in (0, len(matrix)):
        raise ConfigError(f"step {t} of {name} has {len(matrix)} workers, but step 0 has {workers}")
    if not np.abs(matrix).max() <= LARGEST_WEIGHT:
        raise ConfigError(f"every entry of {name} must be a number from -{LARGEST_WEIGHT:g} to {LARGEST_WEIGHT:g}")
    return matrix.copy()


def split_array_name(text: str) -> tuple[str, str | None]:
    """Split "FILE:NAME" into an existing file and the name of an array in it. Any other text has no such name."""
    path, colon, key = text.rpartition(":")
    names_array = colon and not os.path.exists(user_path(text)) and os.path.isfile(user_path(path))
    return (path, key) if names_array and not path.endswith(".py") else (text, None)


def _read_file(text: str) -> MixingSequence:
    from aldsgd.files.graph_file import read_weights  # which imports networkx and pandas

    path, key = split_array_name(text)
    values, names = read_weights(path, key)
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
    return MixingSequence(matrices, names)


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


def _read_function(function: Callable[[int], Any], steps: int) -> list[MixingSequence]:
    workers = len(_valid_step(function(0), 0, "the sequence"))
    last: list[np.ndarray] = []

    def matrix_at(t: int) -> np.ndarray:
        return _valid_step(function(t), t, "the sequence", workers)

    def kind_at(t: int) -> bytes:
        last[:] = [matrix_at(t)]
        return digest(last[0])

    def form_of_last(_kind: bytes) -> bytes:
        """Random edges change where the weights stand, but not which weights there are."""
        return digest(np.unique(last[0].round(12)))

    timeline = read_timeline(kind_at, steps, form_of=form_of_last, size=1024 + workers**2)
    return [sequence_of_phase(timeline, phase, matrix_at) for phase in timeline.phases]


def sequence_of_phase(timeline: Timeline, phase: Phase, matrix_at: Callable[[int], np.ndarray]) -> MixingSequence:
    """Return one period of a phase, or else a sample of it. ``matrix_at`` is called once for each kind of step."""
    known: dict[int, np.ndarray] = {}

    def known_matrix_at(t: int) -> np.ndarray:
        kind = timeline.ids[t] if t < len(timeline.ids) else -t
        return known[kind] if kind in known else known.setdefault(kind, matrix_at(t))

    most, period = most_steps(len(known_matrix_at(phase.steps[0]))), phase.steps[: phase.period]
    is_abridged = len(period) > most
    times = timeline.first_times(period) if is_abridged else period
    if not 0 < len(times) <= most:
        return sample_phase(timeline, phase, known_matrix_at)
    matrices = np.array([known_matrix_at(t) for t in times])
    return MixingSequence(matrices, notes=timeline.notes, is_abridged=is_abridged, steps=phase.steps)


def sample_phase(timeline: Timeline, phase: Phase, matrix_at: Callable[[int], np.ndarray]) -> MixingSequence:
    """Return windows of consecutive steps from all over a phase, with what they show about it."""
    workers = len(matrix_at(phase.steps[0]))
    times, rhythm = choose_windows(phase.steps, phase.rhythm, most_steps(workers))
    matrices = np.array([matrix_at(t) for t in with_progress(times, "Sampling the run")])
    sample = MixingSequence(matrices, notes=timeline.notes, is_sample=True, rhythm=rhythm, steps=phase.steps)
    if missed := timeline.missed_times(phase.steps, times, min(_MOST_MISSED, most_steps(workers) // 2)):
        sample = sample._replace(missed=np.array([matrix_at(t) for t in missed]))
        if groups_of_matrices(sample.seen) != groups_of_matrices(matrices):
            notes = (*sample.notes, "Steps outside the sample connect more workers, but may not recur.")
            return sample._replace(notes=notes, is_short=True, is_inconclusive=True)
    if (matrices != np.eye(workers)).any(axis=(1, 2)).sum() < _FEWEST_EXCHANGES:
        return sample._replace(is_short=True, is_inconclusive=not groups_of_matrices(matrices).connected)
    if drifts(matrices):
        return sample._replace(drifts=True)
    # A period that is too long to keep is not random, whatever its steps look like.
    is_independent = (
        not (phase.period or sample.misses_growth or _misses_every_change(sample))
        and looks_independent(matrices, rhythm)
        and looks_shuffled(timeline.ids[phase.steps.start : phase.steps.stop], rhythm)
    )
    # Weights that never repeat and depend on the last ones are those of a schedule that decays or grows.
    return sample._replace(is_independent=is_independent, drifts=not (is_independent or phase.rhythm))


def _misses_every_change(sample: MixingSequence) -> bool:
    """Return whether the sample repeats exactly, although the run has other matrices too."""
    is_fixed = all(len(draws) == 1 for draws in by_position(sample.matrices, sample.rhythm))
    return is_fixed and set(map(digest, sample.seen)) != set(map(digest, sample.matrices))
