"""Student-t intervals over seeds, and when a difference may be called one.

The unit of observation is a run: the workers of one run exchange models, so they are never counted as
independent. Methods are compared by the differences of runs that share a seed (the paired t interval).
"""

import math
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from functools import lru_cache
from types import ModuleType

import numpy as np

from aldsgd.support.errors import ConfigError, package

MIN_PAIRS = 5
#: Below which a corrected p tells a difference from chance.
LEVEL = 0.05
#: When ``verdict`` has a word for a difference, as captions say it.
WHEN = f"better and worse need at least {MIN_PAIRS} seeds and an interval that excludes zero"


@dataclass(frozen=True)
class Interval:
    """``mean`` plus or minus ``half_width`` (NaN if unknown) from ``n`` values at confidence ``level``."""

    mean: float
    half_width: float
    n: int
    level: float = 0.95

    @property
    def low(self) -> float:
        return self.mean - self.half_width

    @property
    def high(self) -> float:
        return self.mean + self.half_width


def _student() -> ModuleType:
    """Student's t distribution and its inverse."""
    return package("scipy.special", "an interval over seeds")


def mean_interval(values: Sequence[float] | np.ndarray, level: float = 0.95) -> Interval:
    """Two-sided Student-t interval of the mean, mean +- t_{n-1}((1 + level)/2) s / sqrt(n).

    ``s`` is the sample standard deviation (divisor n - 1); the half width of a single value is NaN. Values
    that are not finite make the mean so as well: a diverged run is never left out. Raises ValueError when
    there is no value or the level lies outside (0, 1).
    """
    sample = np.asarray(values, dtype=np.float64)
    if sample.ndim != 1 or sample.size == 0:
        raise ValueError("an interval needs a list of at least one value")
    if not 0 < level < 1:
        raise ValueError(f"the level of an interval lies strictly between 0 and 1, not at {level}")
    n = sample.size
    if n == 1 or not np.isfinite(sample).all():
        return Interval(float(sample.sum()), math.nan, n, level)
    deviation = float(sample.std(ddof=1)) if np.ptp(sample) else 0.0  # the mean of equal values may be rounded
    return Interval(float(sample.mean()), _quantile(n - 1, level) * deviation / math.sqrt(n), n, level)


@lru_cache(maxsize=256)
def _quantile(freedom: int, level: float) -> float:
    # scipy.stats.t.interval gives the same numbers, but takes longer to import than all tables to be made.
    return float(_student().stdtrit(freedom, (1 + level) / 2))


def paired_interval(a: Sequence[float], b: Sequence[float], level: float = 0.95) -> Interval:
    """Interval of the mean of ``a[i] - b[i]``, entry i of both being the same seed; ValueError if unequal."""
    if len(a) != len(b):
        raise ValueError(f"paired values must be as many as each other, not {len(a)} and {len(b)}")
    one, two = np.asarray(a, dtype=np.float64), np.asarray(b, dtype=np.float64)
    # Equal accuracies that were averaged in another order differ by rounding; t would call that significant.
    equal = np.abs(one - two) <= 8 * np.finfo(np.float64).eps * np.maximum(np.abs(one), np.abs(two))
    return mean_interval(np.where(equal, 0.0, one - two), level)


def by_seed[T](pairs: Iterable[tuple[int, T]]) -> dict[int, T]:
    """seed -> value. Raises ConfigError where a seed comes twice: one run counted twice would look like certainty."""
    found: dict[int, T] = {}
    for seed, value in pairs:
        if seed in found:
            raise ConfigError(f"seed {seed} is counted twice: give every run a seed of its own")
        found[seed] = value
    return found


def paired_by_seed(a: Mapping[int, float], b: Mapping[int, float], level: float = 0.95) -> Interval | None:
    """Return the confidence interval of the mean of a minus b, over the seeds that both have.

    ``a`` and ``b`` map seeds to values. Returns None if they have no seed in common. Raises ConfigError if either is
    not a mapping.
    """
    if not (isinstance(a, Mapping) and isinstance(b, Mapping)):
        raise ConfigError("paired_by_seed takes {seed: value, ...}; for lists in the same order take paired_interval")
    seeds = sorted(set(a) & set(b))
    return paired_interval([a[s] for s in seeds], [b[s] for s in seeds], level) if seeds else None


def over_seeds(values: Mapping[int, float], level: float = 0.95) -> Interval | None:
    """``mean_interval`` over seeds (seed to value), such as of differences; None without any."""
    return mean_interval([values[s] for s in sorted(values)], level) if values else None


def mean_by_seed(parts: Sequence[Mapping[int, float]]) -> dict[int, float]:
    """Return seed -> the mean over several parts, such as conditions, for the seeds that all of them have."""
    seeds = set.intersection(*map(set, parts)) if parts else set()
    return {seed: float(np.mean([part[seed] for part in parts])) for seed in sorted(seeds)}


def position(
    found: Interval | None, limit: float = 0.0, near: float = 0.0, pairs: int = MIN_PAIRS, p: float | None = None
) -> str:
    """Where a mean lies, by its interval: "above" or "below" the limit, so "near" it on both sides, or "open"; "few"
    with fewer pairs than that, or no interval of 95 %. Every study decides by this, and has its own words.

    p: one that is corrected, which then decides; the mean must be as far from the limit as ``near``, too.
    """
    if found is None or found.n < pairs or found.level < 0.95 or math.isnan(found.low):
        return "few"
    if p is not None:
        return "open" if not p < LEVEL or abs(found.mean - limit) < near else "above" if found.mean > limit else "below"
    if found.low > limit or found.high < limit:
        return "above" if found.low > limit else "below"
    return "near" if max(limit - found.low, found.high - limit) < near else "open"


def verdict(difference: Interval | None, higher_is_better: bool = True) -> str:
    """Return "better" or "worse" if the interval of a paired difference excludes zero, and "" otherwise."""
    words = ("better", "worse") if higher_is_better else ("worse", "better")
    return dict(zip(("above", "below"), words, strict=True)).get(position(difference), "")


def p_value(difference: Interval) -> float:
    """Two-sided p of the t test that the mean is zero, from an interval of ``n`` values; NaN where it has no width.

    Equal values leave no doubt: 1 where they are all zero, else 0.
    """
    if difference.half_width == 0:
        return 1.0 if difference.mean == 0 else 0.0
    freedom = difference.n - 1
    t = difference.mean / difference.half_width * _student().stdtrit(freedom, (1 + difference.level) / 2)
    return float(2 * _student().stdtr(freedom, -abs(t)))


def holm(p: Mapping[str, float], tests: int | None = None) -> dict[str, float]:
    """Holm's step-down correction (Holm 1979): name -> corrected p, for ``tests`` hypotheses of which these are known.

    Those that are not known count as if they had the largest p, so that a correction never becomes stricter later. A
    NaN counts so as well, and stays one.
    """
    known = {name: value for name, value in p.items() if not math.isnan(value)}
    found, least = dict.fromkeys(p, math.nan), 0.0
    total = len(p) if tests is None else tests
    for place, name in enumerate(sorted(known, key=known.__getitem__)):
        least = max(least, min(1.0, (total - place) * known[name]))
        found[name] = least
    return found


def corrected(differences: Mapping[str, Interval | None], tests: int | None = None) -> dict[str, float]:
    """Holm's corrected p of every paired difference with enough seeds for a word.

    The others count in the number of hypotheses, ``tests``, which is that of all differences where none is given.
    """
    measured = {name: p_value(one) for name, one in differences.items() if one is not None and one.n >= MIN_PAIRS}
    return holm(measured, len(differences) if tests is None else tests)
