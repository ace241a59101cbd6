"""Turn the rates with random and with worst-case leaders into a verdict on consensus.

The rate with random leaders is that of the method only if the scores that choose them are independent between steps.
If they have a memory, consensus follows only from the worst case over all sequences of leaders.
"""

import math
from collections.abc import Callable, Sequence

import numpy as np

from aldsgd.graphs.written_weights import SUM_TOLERANCE
from aldsgd.theory.contraction import AT_MOST_ONE, BELOW_ONE
from aldsgd.theory.verdicts import Result, format_number, undefined

RANGE_ROWS = ("alpha_range", "weight_range")
LEADER_ROWS = ("mixing_rows", "mixing_columns", "random_rate", "worst_rate", *RANGE_ROWS)
_DEPENDENT = "its leaders depend on earlier steps or on other inputs than the losses"
REMEMBERED = undefined(f"{_DEPENDENT}, so only the worst case applies")


def judge_consensus(random_rate: Result, worst_rate: Result, *, remembers: bool, is_split: bool) -> Result:
    """Decide on consensus in one phase from its two rates."""
    if not remembers:
        # Real losses are not independent between steps, so training may follow the sequences that diverge.
        if random_rate.holds and worst_rate.low > AT_MOST_ONE:
            return undefined(f"it depends on the losses: random ones give {random_rate.value}, but others diverge")
        return random_rate
    if is_split:
        return Result("r ≥ 1", False, 1.0, math.inf, "bounds")
    if worst_rate.holds:
        return as_upper_bound(worst_rate)
    if worst_rate.method == "none":
        return undefined(f"{_DEPENDENT}, and {worst_rate.value.removeprefix('none: ')}")
    doubt = "some sequences of leaders keep" if worst_rate.holds is False else "no bound rules out leaders that keep"
    return undefined(f"{_DEPENDENT}, and {doubt} the workers apart")


def as_upper_bound(rate: Result) -> Result:
    text = "r < 1" if rate.largest >= BELOW_ONE else f"r ≤ {round_bound(rate.largest, math.ceil)}"
    return Result(text, True, 0.0, rate.largest, "estimate" if rate.method == "estimate" else "bounds")


def as_worst_case(low: float, high: float, method: str = "bounds") -> Result:
    if low >= BELOW_ONE or math.isinf(high):
        return Result(f"r ≥ {round_bound(low, math.floor)}", False if low >= BELOW_ONE else None, low, high, method)
    text = f"{round_bound(low, math.floor)} ≤ r ≤ {round_bound(high, math.ceil)}"
    return Result(text, True if high < BELOW_ONE else None, low, high, method)


def round_bound(value: float, direction: Callable[[float], int]) -> str:
    """Round a bound outward to two decimals, or to more where it would otherwise read as 1."""
    for decimals in range(2, 10):
        rounded = direction(round(value * 10**decimals, 6)) / 10**decimals
        if rounded != 1 or value >= BELOW_ONE:
            break
    return f"{rounded:.9g}"


def as_column_error(variances: Sequence[float], is_exact: bool) -> Result:
    error = math.sqrt(np.mean(variances))
    return Result(
        f"RMS error {format_number(error)}", error <= SUM_TOLERANCE, error, None, "exact" if is_exact else "estimate"
    )
