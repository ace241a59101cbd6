"""Search the lengths tau for which every block of tau steps of a run contracts, as the second bound needs."""

import math
from collections.abc import Callable, Iterator, Sequence
from functools import cached_property

import numpy as np

from aldsgd.theory.bounds import window_sums
from aldsgd.theory.consensus import block_factors
from aldsgd.theory.mixing import distinct
from aldsgd.theory.recordings import MixingSequence
from aldsgd.theory.samples import by_position
from aldsgd.theory.sequence import MOST_ENTRIES
from aldsgd.theory.setting import Setting
from aldsgd.theory.verdicts import TOO_FEW_STEPS, TOO_LARGE

#: In a run with several phases, tau goes up to this length, or to four of the longest period.
LONGEST_ACROSS_PHASES = 128


def format_factor(q: float) -> str:
    """Round q to three digits beyond its leading nines."""
    return f"{round(q, 12):.{3 - min(int(math.log10(1 - q)), 0)}g}"


def reason_against_moments(phase: MixingSequence) -> str:
    """Return why the expected distance after several steps of a phase does not follow from those of single steps."""
    if not phase.is_sample or phase.is_independent:
        return ""
    if phase.drifts:
        return "the weights keep changing, and only a sample of the steps was read"
    return TOO_FEW_STEPS if phase.is_short else "the steps neither repeat nor are independent of each other"


def moments_of(setting: Setting, phase: MixingSequence) -> tuple[np.ndarray, Sequence[np.ndarray]]:
    """Return the means and the deviations of one period of fixed or independent steps, for ``block_factors``."""
    if setting.is_random:
        moments = {step: step.mean_and_deviations() for step in distinct(setting.schedule)}
        means, deviations = zip(*(moments[step] for step in setting.schedule), strict=True)
        return np.array(means), deviations
    if not phase.is_sample:
        return phase.matrices, ()
    draws = by_position(phase.matrices, phase.rhythm)
    sample_means = np.array([each.mean(axis=0) for each in draws])
    return sample_means, [(each - mean) / math.sqrt(len(each)) for each, mean in zip(draws, sample_means, strict=True)]


class WindowSearch:
    """The factors q of a setting for tau = 1, 2, ..., which are computed only as far as they are asked for.

    Attributes:
        tried: The largest tau so far.
    """

    def __init__(self, setting: Setting) -> None:
        self.setting, self.tried = setting, 0

    @cached_property
    def obstacle(self) -> str:
        """Why no q can be computed; empty if it can."""
        phases = self.setting.phases
        reason = next(filter(None, map(reason_against_moments, phases)), "")
        if reason or len(phases) == 1:
            return reason
        if any(phase.is_sample for phase in phases):
            return "q is not computed for a run with several phases if one of them is random"
        is_too_large = len(phases) * _longest_block(phases) * phases[0].matrices[0].size > MOST_ENTRIES
        return TOO_LARGE if is_too_large else ""

    @cached_property
    def _factors(self) -> Iterator[tuple[int, float]]:
        phases = self.setting.phases
        if len(phases) == 1:
            return enumerate(block_factors(*moments_of(self.setting, phases[0])), start=1)
        matrices, starts = _condense(phases)
        return enumerate(block_factors(matrices, starts=starts), start=1)

    @cached_property
    def first(self) -> tuple[int, float] | None:
        """The smallest tau that contracts, and its q."""
        for self.tried, q in self._factors:  # noqa: B020
            if q < math.inf:
                return self.tried, q
        return None

    def useful(self, rate: float) -> tuple[list[tuple[int, float]], bool]:
        """Return the contracting windows up to the last that can give the best bound, and whether it was reached.

        The bound and its limit on the learning rate get worse as A and B of ``window_sums`` grow. Since q is at least
        ``rate``^tau, both have a lower bound that grows with tau.
        """
        found = [] if self.first is None else [self.first]
        while found:
            least = window_sums(self.tried + 1, rate ** (self.tried + 1))
            best = min(window_sums(*window) for window in found)
            if least[0] >= best[0] and least[1] >= best[1]:
                return found, True
            if (window := next(self._factors, None)) is None:
                break
            self.tried = window[0]
            if window[1] < math.inf and any(np.less(window_sums(*window), best)):
                found.append(window)
        return found, False


def _longest_block(phases: Sequence[MixingSequence]) -> int:
    return max(LONGEST_ACROSS_PHASES, *(4 * len(phase.matrices) for phase in phases))


def _condense(phases: Sequence[MixingSequence]) -> tuple[np.ndarray, Callable[[int], np.ndarray]]:
    """Cut whole periods out of long phases, and return the remaining matrices with ``starts`` for ``block_factors``.

    A block that starts in the part that was cut equals one that starts some periods later.
    """
    runs = [(phase.steps, phase.matrices) for phase in phases if phase.steps is not None]
    longest, total = _longest_block(phases), runs[-1][0].stop
    lengths = [min(len(steps), longest + len(period) + (len(steps) - longest) % len(period)) for steps, period in runs]
    ends = np.cumsum(lengths)

    def starts(tau: int) -> np.ndarray:
        places: list[int] = []
        for (steps, period), kept, end in zip(runs, lengths, ends, strict=True) if tau <= longest else ():
            times = range(steps.start + -steps.start % tau, min(steps.stop, total - tau + 1), tau)
            # The first starts have every position in the period, and the last ones reach into the next phase.
            left = steps.stop - np.array([*times[: len(period)], *times[-2:]], dtype=int)
            places.extend(end - np.where(left > kept, kept - (kept - left) % len(period), left))
        return np.unique(np.array(places, dtype=int))

    parts = [period[np.arange(kept) % len(period)] for (_, period), kept in zip(runs, lengths, strict=True)]
    return np.concatenate(parts), starts
