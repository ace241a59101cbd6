"""Student-t intervals over seeds, and when a difference may be called one.

The unit of observation is a run: the workers of one run exchange models, so they are never counted as
independent. Methods are compared by the differences of runs that share a seed (the paired t interval).
"""

import math
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass

import numpy as np

from aldsgd.support.errors import ConfigError

MIN_PAIRS = 5
#: Below which a corrected p tells a difference from chance.
LEVEL = 0.05
#: When ``verdict`` has a word for a difference, as captions say it.
WHEN = f"better and worse need at least {MIN_PAIRS} seeds and an interval that excludes zero"


@dataclass(frozen=True)
class Interval:
    """The 95 % interval ``mean`` plus or minus ``half_width`` (NaN if unknown), from ``n`` values."""

    mean: float
    half_width: float
    n: int

    @property
    def low(self) -> float:
        return self.mean - self.half_width

    @property
    def high(self) -> float:
        return self.mean + self.half_width


def mean_interval(values: Iterable[float]) -> Interval:
    """Return the ``aldsgd.logs.t_interval`` of some values. Raises ValueError for none."""
    from aldsgd.logs import t_interval  # it loads pandas, which printing a table does not need

    sample = np.asarray(values, dtype=np.float64)
    if sample.ndim != 1 or sample.size == 0:
        raise ValueError("an interval needs a list of at least one value")
    return Interval(*t_interval(sample), sample.size)


def paired_interval(a: Sequence[float], b: Sequence[float]) -> Interval:
    """Interval of the mean of ``a[i] - b[i]``, entry i of both being the same seed; ValueError if unequal."""
    if len(a) != len(b):
        raise ValueError(f"paired values must be as many as each other, not {len(a)} and {len(b)}")
    one, two = np.asarray(a, dtype=np.float64), np.asarray(b, dtype=np.float64)
    # Equal accuracies that were averaged in another order differ by rounding; t would call that significant.
    equal = np.abs(one - two) <= 8 * np.finfo(np.float64).eps * np.maximum(np.abs(one), np.abs(two))
    return mean_interval(np.where(equal, 0.0, one - two))


def paired_by_seed(a: Mapping[int, float], b: Mapping[int, float]) -> Interval | None:
    """Return the confidence interval of the mean of a minus b, over the seeds that both have.

    ``a`` and ``b`` map seeds to values. Returns None if they have no seed in common. Raises ConfigError if either is
    not a mapping.
    """
    if not (isinstance(a, Mapping) and isinstance(b, Mapping)):
        raise ConfigError("paired_by_seed takes {seed: value, ...}; for lists in the same order take paired_interval")
    seeds = sorted(set(a) & set(b))
    return paired_interval([a[s] for s in seeds], [b[s] for s in seeds]) if seeds else None


def position(found: Interval | None, limit: float = 0.0, pairs: int = MIN_PAIRS) -> str:
    """Return whether an interval lies "above" or "below" a limit, or else "open". With fewer pairs, return "few"."""
    if found is None or found.n < pairs or math.isnan(found.low):
        return "few"
    return "above" if found.low > limit else "below" if found.high < limit else "open"


def verdict(difference: Interval | None, higher_is_better: bool = True) -> str:
    """Return "better" or "worse" if the interval of a paired difference excludes zero, and "" otherwise."""
    words = ("better", "worse") if higher_is_better else ("worse", "better")
    return dict(zip(("above", "below"), words, strict=True)).get(position(difference), "")


def p_value(difference: Interval) -> float:
    """Two-sided p of the t test that the mean is zero, from an interval of ``n`` values; NaN where it has no width.

    Equal values leave no doubt: 1 where they are all zero, else 0.
    """
    from scipy.special import stdtr, stdtrit

    if difference.half_width == 0:
        return 1.0 if difference.mean == 0 else 0.0
    freedom = difference.n - 1
    return float(2 * stdtr(freedom, -abs(difference.mean / difference.half_width * stdtrit(freedom, 0.975))))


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
