"""The result of checking one assumption, and how numbers become a verdict and its text."""

import math
from collections.abc import Iterable
from typing import NamedTuple

import numpy as np

from aldsgd.graphs.written_weights import SUM_TOLERANCE
from aldsgd.theory.contraction import BELOW_ONE

TOO_LARGE = "the sequence is too large for this check"
TOO_FEW_STEPS = "too few steps were read"


class Check(NamedTuple):
    """The result for one assumption.

    Attributes:
        assumption: what is assumed.
        value: the computed value, as the table prints it.
        holds: True or False, or None if the computation cannot decide.
        consequence: what follows if the assumption does not hold.
        low, high: the value as numbers. They are equal for a single number, the two ends for a range or for bounds, and
            NaN if there is no value. An estimated rate of a method has the ends of its 99 % interval. Of several
            ranges, they give the one nearest to the current setting.
        method: "exact", "search" (a range from exact rates on a grid, with its ends refined by bisection), "bounds"
            (proved lower and upper bounds), "estimate" (from a simulation or a sample) or "none".
    """

    assumption: str
    value: str
    holds: bool | None
    consequence: str
    low: float
    high: float
    method: str


class Result(NamedTuple):
    """The fields of a ``Check`` that are computed. ``high`` is None for a single number."""

    value: str
    holds: bool | None
    low: float = math.nan
    high: float | None = None
    method: str = "exact"

    @property
    def largest(self) -> float:
        return self.low if self.high is None else self.high


def undefined(reason: str, holds: bool | None = None) -> Result:
    return Result(f"none: {reason}", holds, method="none")


def format_number(value: float) -> str:
    """Round to three digits, or to as many as it takes to show on which side of 1 the value lies."""
    digits = 3
    value = 0.0 if abs(value) < 1e-12 else value
    while digits < 9 and float(f"{value:.{digits}g}") == 1 and abs(value - 1) > 1 - BELOW_ONE:
        digits += 1
    return f"{value:.{digits}g}"


def as_rate(low: float, high: float, method: str) -> Result:
    """Judge a rate, or an interval for it. The verdict is unknown if 1 lies inside."""
    if math.isnan(low) or math.isinf(high):
        return undefined("the computation of r did not converge")
    holds = True if high < BELOW_ONE else False if low >= BELOW_ONE else None
    if format_number(low) == format_number(high):
        return Result(f"r = {format_number(low)}", holds, low, high, method)
    return Result(f"{format_number(low)} ≤ r ≤ {format_number(high)}", holds, low, high, method)


def largest_error(differences: Iterable[np.ndarray], *, is_sample: bool = False) -> Result:
    """Judge differences that should be zero. A sample can show that one is not, but not that all are."""
    error = max(float(np.abs(difference).max()) for difference in differences)
    method = "estimate" if is_sample and error <= SUM_TOLERANCE else "exact"
    return Result(f"largest error {format_number(error)}", error <= SUM_TOLERANCE, error, method=method)
