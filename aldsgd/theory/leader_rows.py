"""The checks on the matrices C of a method with leaders, central models or stored copies of models.

The rate with random leaders is that of the method only if the scores that choose them are independent between steps.
If they have a memory, consensus follows only from the worst case over all sequences of leaders.
"""

import math
from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING

import numpy as np

from aldsgd.theory import worst_case
from aldsgd.theory.base_rows import check_closed_rate
from aldsgd.theory.check_options import MOST_LED_WORKERS
from aldsgd.theory.contraction import AT_MOST_ONE, BELOW_ONE, Contraction, Range
from aldsgd.theory.intervals import BATCHES, rate_interval, rate_of_choices
from aldsgd.theory.mixing import can_list_outcomes, distinct
from aldsgd.theory.orders import CORE
from aldsgd.theory.phase_rows import PhaseResult, check_connectivity, check_sampled_rate, join_phases, worst_phase
from aldsgd.theory.rounding import in_full, round_inward
from aldsgd.theory.setting import Setting
from aldsgd.theory.verdicts import (
    TOLERANCE,
    TOO_FEW_STEPS,
    TOO_LARGE,
    Result,
    as_rate,
    format_number,
    largest_error,
    undefined,
)

if TYPE_CHECKING:
    from aldsgd.theory.led_matrices import LedPhase

RANGE_ROWS = ("base_alpha_range", "alpha_range", "weight_range")
LEADER_ROWS = ("mixing_rows", "mixing_columns", "random_rate", "worst_rate", *RANGE_ROWS)
#: The closed form is not used for a sequence whose period times its workers, or whose period alone, exceeds these.
MOST_WORKER_STEPS, LONGEST_PERIOD = 512, 32
#: A sample counts as complete if each of its values came up this many times.
FEWEST_REPEATS = 4
_REMEMBERED = undefined("its leaders depend on earlier steps, so they are not independent random draws")


def check_leaders(setting: Setting, results: dict[str, Result]) -> dict[str, Result]:
    """The rows on C, from the closed form if that equals the code, and else from the code.

    The keys "connected", "steady" and "consensus" are about the method with leaders.
    """
    reason = setting.obstacle or _reason_to_skip_closed_form(setting)
    if reason and not setting.is_judged_by_c:
        return dict.fromkeys(LEADER_ROWS, undefined(reason))
    if setting.matrix is not None and _is_no_period(setting):
        return dict.fromkeys((*LEADER_ROWS, "consensus"), undefined("the matrices that were read are not one period"))
    if reason or not setting.has_closed_form:
        return _check_code(setting)
    if not results["w_rows"].holds:
        return _check_sums(setting)
    found = _check_sums(setting) | _check_closed_form(setting, results["base_rate"])
    # The code's own matrices allow another bound on the worst case.
    if _remembers(setting) and found["consensus"].holds is None and (from_code := _check_code(setting)):
        return from_code if from_code["consensus"].holds else found
    return found


def _remembers(setting: Setting) -> bool:
    return setting.is_judged_by_c and setting.led_reading.behaviour.remembers_scores


def _is_no_period(setting: Setting) -> bool:
    return len(setting.phases) > 1 or setting.sequence.is_sample or setting.sequence.is_abridged


def _reason_to_skip_closed_form(setting: Setting) -> str | None:
    if setting.worker_count > MOST_LED_WORKERS:
        return f"this check takes up to {MOST_LED_WORKERS} workers"
    if setting.closed_base is not None:
        return None
    if setting.sequence.is_inconclusive:
        return TOO_FEW_STEPS
    if _is_no_period(setting):
        return "the matrices that were read are not one period"
    period, workers = setting.matrices.shape[:2]
    if len(setting.groups.sources) == workers and not setting.intended_graphs:
        return "there are no edges"
    return TOO_LARGE if period > LONGEST_PERIOD or period * workers > MOST_WORKER_STEPS else None


def _judge_consensus(random_rate: Result, worst_rate: Result, *, remembers: bool, is_split: bool) -> Result:
    """Decide on consensus in one phase from its two rates."""
    if not remembers:
        # Real losses are not independent between steps, so training may follow the sequences that diverge.
        if random_rate.holds and worst_rate.low > AT_MOST_ONE:
            return undefined(f"it depends on the losses: random ones give {random_rate.value}, but others diverge")
        return random_rate
    if is_split:
        return Result("r ≥ 1", False, 1.0, math.inf, "bounds")
    if worst_rate.holds:
        return _as_upper_bound(worst_rate)
    if worst_rate.method == "none":
        return undefined(f"its leaders depend on earlier steps, and {worst_rate.value.removeprefix('none: ')}")
    doubt = "some sequences of leaders keep" if worst_rate.holds is False else "no bound rules out leaders that keep"
    return undefined(f"its leaders depend on earlier steps, and {doubt} the workers apart")


def _as_upper_bound(rate: Result) -> Result:
    text = "r < 1" if rate.largest >= BELOW_ONE else f"r ≤ {_round_bound(rate.largest, math.ceil)}"
    return Result(text, True, 0.0, rate.largest, "estimate" if rate.method == "estimate" else "bounds")


def _as_worst_case(low: float, high: float, method: str = "bounds") -> Result:
    if low >= BELOW_ONE or math.isinf(high):
        return Result(f"r ≥ {_round_bound(low, math.floor)}", False if low >= BELOW_ONE else None, low, high, method)
    text = f"{_round_bound(low, math.floor)} ≤ r ≤ {_round_bound(high, math.ceil)}"
    return Result(text, True if high < BELOW_ONE else None, low, high, method)


def _round_bound(value: float, direction: Callable[[float], int]) -> str:
    """Round a bound outward to two decimals, or to more where it would otherwise read as 1."""
    for decimals in range(2, 10):
        rounded = direction(round(value * 10**decimals, 6)) / 10**decimals
        if rounded != 1 or value >= BELOW_ONE:
            break
    return f"{rounded:.9g}"


def _check_sums(setting: Setting) -> dict[str, Result]:
    """The row and column sums of the closed form, including the pull of the printed order."""
    schedule, rng = setting.schedule, np.random.default_rng(0)
    listed, steps = can_list_outcomes(schedule), distinct(schedule)
    count = min(max(2**20 // (schedule[0].n ** 2 * len(steps)), 4), 1024)
    row_errors, column_variance = [], {}
    for step in steps:
        outcomes = step.all_outcomes() if listed else step.sample(count, rng)
        matrices = setting.leading.mixing_matrices(step, outcomes)
        row_errors.append(matrices.sum(axis=2) - 1)
        column_variance[step] = outcomes.probability @ np.square(matrices.sum(axis=1) - 1).mean(axis=1)
    columns = _as_column_error([column_variance[step] for step in schedule], listed or setting.leading == CORE)
    return {"mixing_rows": largest_error(row_errors), "mixing_columns": columns}


def _as_column_error(variances: Sequence[float], is_exact: bool) -> Result:
    error = math.sqrt(np.mean(variances))
    return Result(
        f"RMS error {format_number(error)}", error <= TOLERANCE, error, None, "exact" if is_exact else "estimate"
    )


def _check_closed_form(setting: Setting, base_rate: Result) -> dict[str, Result]:
    schedule, weights, remembers = setting.schedule, setting.leading.weights, _remembers(setting)
    with_leaders = Contraction(schedule, setting.leading.force)
    base = Contraction(schedule) if any(setting.leading.force) else with_leaders
    rate = base_rate if setting.leading == CORE else check_closed_rate(with_leaders, weights)
    worst = base_rate if setting.leading == CORE else _check_closed_worst_case(setting, rate)
    alpha, omega = schedule[0].alpha, weights[1] + weights[2]
    rows = {
        "consensus": _judge_consensus(rate, worst, remembers=remembers, is_split=not with_leaders.is_connected),
        "worst_rate": worst,
        "base_alpha_range": _describe_ranges("α", base.alpha_ranges(), alpha, base_rate),
    }
    if remembers:
        return rows | dict.fromkeys(("random_rate", "alpha_range", "weight_range"), _REMEMBERED)
    at_any_weight = rate._replace(method="exact" if with_leaders.is_exact((0.0, 0.5, 0.5)) else "estimate")
    return rows | {
        "random_rate": rate,
        "alpha_range": _describe_ranges("α", with_leaders.alpha_ranges(weights), alpha, rate),
        "weight_range": _describe_ranges("ω", with_leaders.weight_ranges(weights), omega, at_any_weight, max(omega, 1)),
    }


def _check_closed_worst_case(setting: Setting, random_rate: Result) -> Result:
    schedule, leading = setting.schedule, setting.leading
    played = worst_case.lower_bound(schedule, leading)
    # Ordering the losses at random is one of the adversary's strategies.
    low = max(played, random_rate.low)
    high = max(worst_case.upper_bound(schedule, leading), low)
    method = "estimate" if random_rate.method == "estimate" and played < low else "bounds"
    if high >= BELOW_ONE and worst_case.always_contracts(schedule, leading):
        return Result(f"{_round_bound(low, math.floor)} ≤ r < 1", True, low, 1.0, method)
    return _as_worst_case(low, high, method)


def _describe_ranges(
    symbol: str, ranges: list[Range], current: float, rate: Result, largest_tested: float = math.inf
) -> Result:
    """Describe where r < 1. The setting lies in that region exactly if its own rate is below 1."""
    method, digits = ("search", 4) if rate.method == "exact" else (rate.method, 2)
    if not ranges:
        return Result(f"no {symbol} gives consensus", rate.holds, method=method)
    text = " or ".join(_as_inequality(symbol, interval, current, digits) for interval in ranges)
    if ranges[-1].high == largest_tested < math.inf:
        text += ", the whole range tested" if ranges == [Range(0.0, largest_tested)] else ", the largest value tested"
    nearest = min(ranges, key=lambda interval: max(interval.low - current, current - interval.high))
    return Result(text, rate.holds, nearest.low, nearest.high, method)


def _as_inequality(symbol: str, interval: Range, current: float, digits: int) -> str:
    low, high = round_inward(interval.low, interval.high, current, digits)
    start = f"{in_full(low)} {'≤' if interval.includes_low else '<'} {symbol}"
    return start if math.isinf(high) else f"{start} ≤ {in_full(high)}"


def _check_code(setting: Setting) -> dict[str, Result]:
    """The rows on C, from the matrices that the method's own step gives in each phase."""
    phases = setting.led_reading.led_phases
    if isinstance(phases, str):
        return dict.fromkeys((*LEADER_ROWS, "consensus"), undefined(phases))
    found, steps = [_check_phase(setting, phase) for phase in phases], [phase.steps for phase in phases]
    rows = dict.fromkeys(RANGE_ROWS, undefined("it needs the closed form of unedited AL-DSGD"))
    for key in ("mixing_rows", "mixing_columns", "worst_rate"):
        rows[key] = worst_phase([each[key] for each in found], steps)
    if rows["worst_rate"].holds:  # the phase with the largest lower bound need not have the largest upper bound
        worst, high = rows["worst_rate"], max(each["worst_rate"].largest for each in found)
        rows["worst_rate"] = worst if high == worst.largest else _as_worst_case(worst.low, high)
    for key in ("random_rate", "consensus"):
        judged = [PhaseResult(span, each["connected"], each[key]) for span, each in zip(steps, found, strict=True)]
        rows["connected"], rows[key], rows["steady"] = join_phases(judged)
    return rows


def _check_phase(setting: Setting, phase: "LedPhase") -> dict[str, Result]:
    n, behaviour = setting.worker_count, setting.led_reading.behaviour
    groups = phase.groups(n)
    is_split = len(groups.sources) > 1
    # The workers' mean stays if their rows give each worker the total weight 1, and centres and copies none.
    kept = np.arange(phase.choices[0].shape[1]) < n
    variances = [np.square(each[:, :n].sum(axis=1) - kept).sum(axis=1).mean() / n for each in phase.choices]
    rows = {
        "connected": check_connectivity(groups, setting.worker_names, phase.sample),
        "mixing_rows": largest_error((each.sum(axis=2) - 1 for each in phase.choices), is_sample=not phase.is_exact),
        "mixing_columns": _as_column_error([variances[k] for k in phase.period], phase.is_exact),
    }
    if not rows["mixing_rows"].holds:
        return rows | dict.fromkeys(
            ("random_rate", "worst_rate", "consensus"), undefined("the rows of C do not sum to 1")
        )

    is_fixed = all(len(matrices) == 1 for matrices in phase.choices)
    remembers = behaviour.remembers_scores and not is_fixed
    rate = _REMEMBERED if remembers else _check_random_rate(phase, is_split)
    worst = rate if is_fixed else _check_worst_case(phase, rate, needs_upper_bound=remembers)
    consensus = _judge_consensus(rate, worst, remembers=remembers, is_split=is_split)
    if (
        consensus.holds
        and phase.sample is not None
        and phase.sample.drifts
        and _some_losses_diverge(phase.sample.matrices)
    ):
        consensus = undefined(f"it depends on the losses: random ones give {rate.value}, but others may diverge")
    if behaviour.copies and not is_split:
        # These rates hold for any values of the copies, whereas a run starts with particular ones.
        doubt = undefined("its stored copies do not contract from every state, but a run may not reach such a state")
        worst = worst if worst.holds is not False else doubt
        consensus = _as_upper_bound(consensus) if consensus.holds else doubt if consensus.holds is False else consensus
    return rows | {"random_rate": rate, "worst_rate": worst, "consensus": consensus}


def _check_random_rate(phase: "LedPhase", is_split: bool) -> Result:
    if phase.sample is not None:
        return check_sampled_rate(phase.sample)
    if phase.is_exact:
        low = high = rate_of_choices(phase.choices, phase.period)
    else:
        low, high = rate_interval(phase.choices, phase.period)
    if is_split:  # such groups keep their difference, whatever rounding or sampling suggests
        low, high = max(low, 1.0), max(high, 1.0)
    return as_rate(low, high, "exact" if phase.is_exact else "estimate")


def _check_worst_case(phase: "LedPhase", random_rate: Result, *, needs_upper_bound: bool) -> Result:
    if phase.sample is not None:
        return undefined("the worst case is computed only for steps that repeat")
    choices, counts = zip(*map(_distinct_matrices, phase.choices), strict=True)
    low = 0.0 if random_rate.method == "none" else random_rate.low
    if len(phase.period) <= LONGEST_PERIOD:
        low = max(low, worst_case.played_rate([choices[k][:1024] for k in phase.period]))
    high = math.inf
    if low < BELOW_ONE and (phase.is_exact or needs_upper_bound):
        is_complete = phase.is_exact or all(len(each) == 1 or each.min() >= FEWEST_REPEATS for each in counts)
        if is_complete or all(map(_has_every_pair_of_rows, phase.choices)):
            high = worst_case.pairwise_bound(choices, phase.period)
        if is_complete:
            high = min(high, worst_case.listed_upper_bound(choices, phase.period))
    is_estimate = not phase.is_exact and high < math.inf
    return _as_worst_case(low, max(low, high), "estimate" if is_estimate else "bounds")


def _distinct_matrices(matrices: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
    """Return the different matrices of a sample, and how often each came up."""
    _, first, counts = np.unique(_fingerprints(matrices.reshape(len(matrices), -1)), True, return_counts=True)
    return matrices[first], counts


def _fingerprints(rows: np.ndarray) -> np.ndarray:
    """Return one number for each row (..., m), which is the same for rows that differ only by rounding."""
    return (rows @ np.random.default_rng(0).random(rows.shape[-1])).round(9)


def _has_every_pair_of_rows(matrices: np.ndarray) -> bool:
    """Return whether the pairs of rows in a sample came up so often that no other is to be expected."""
    rows = _fingerprints(matrices)
    pairs = (rows[:, i] + 1j * rows[:, j] for i in range(rows.shape[1]) for j in range(i))
    return len(matrices) == 1 or all(np.unique(each, return_counts=True)[1].min() >= FEWEST_REPEATS for each in pairs)


def _some_losses_diverge(sample: np.ndarray) -> bool:
    """Return whether an adversary who picks among the matrices of one window of a sample drives the workers apart."""
    windows = (window for window in np.array_split(sample, BATCHES) if window.min() < 0)
    return any(worst_case.played_rate([window]) > AT_MOST_ONE for window in windows)
