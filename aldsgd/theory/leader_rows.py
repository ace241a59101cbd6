"""The checks on the matrices C of a method with leaders, from the closed form wherever that equals the code."""

import math

import numpy as np

from aldsgd.graphs.groups import Groups
from aldsgd.theory import worst_case
from aldsgd.theory.base_rows import check_closed_rate
from aldsgd.theory.check_options import MOST_LED_WORKERS
from aldsgd.theory.contraction import BELOW_ONE, Contraction, Range
from aldsgd.theory.leader_verdicts import (
    LEADER_ROWS,
    REMEMBERED,
    as_column_error,
    as_worst_case,
    judge_consensus,
    round_bound,
)
from aldsgd.theory.led_phase_rows import check_led_phases
from aldsgd.theory.mixing import can_list_outcomes, closed_neighbourhoods, distinct, selection
from aldsgd.theory.orders import CORE
from aldsgd.theory.phase_rows import check_connectivity
from aldsgd.theory.rounding import in_full, round_inward
from aldsgd.theory.setting import Setting
from aldsgd.theory.spectra import groups_of_matrices
from aldsgd.theory.verdicts import TOO_LARGE, Result, largest_error, undefined

#: The closed form is not used for a sequence whose period times its workers, or whose period alone, exceeds these.
MOST_WORKER_STEPS, LONGEST_PERIOD = 512, 32
_NO_PERIOD = "the matrices that were read are not one period"


def check_leaders(setting: Setting, results: dict[str, Result]) -> dict[str, Result]:
    """The rows on C, from the closed form if that equals the code, and else from the code.

    The keys "connected", "steady" and "consensus" are about the method with leaders.
    """
    if not setting.is_judged_by_c:
        return dict.fromkeys(LEADER_ROWS, undefined(setting.obstacle or "the method has no leaders"))
    if setting.matrix is not None and not setting.is_one_period:
        return dict.fromkeys((*LEADER_ROWS, "consensus"), undefined(_NO_PERIOD))
    if _reason_to_skip_closed_form(setting) or not setting.has_closed_form:
        return check_led_phases(setting)
    found = _check_sums(setting)
    if not results["w_rows"].holds:
        return found
    found |= _check_closed_form(setting, results["base_rate"])
    # The code's own matrices allow another bound on the worst case.
    if setting.reading.behaviour.remembers_scores and found["consensus"].holds is None:
        from_code = check_led_phases(setting)
        return from_code if from_code["consensus"].holds else found
    return found


def check_alpha_range(setting: Setting, base_rate: Result) -> Result:
    """The row on the values of alpha with which the base algorithm alone reaches consensus."""
    if reason := _reason_to_skip_closed_form(setting):
        return undefined(reason)
    if base_rate.method == "none":
        return base_rate
    return _describe_ranges("α", setting.contraction.alpha_ranges(), setting.schedule[0].alpha, base_rate)


def _reason_to_skip_closed_form(setting: Setting) -> str | None:
    if setting.obstacle:
        return setting.obstacle
    if setting.worker_count > MOST_LED_WORKERS:
        return f"this check takes up to {MOST_LED_WORKERS} workers"
    if not setting.is_one_period:
        return _NO_PERIOD
    period, workers = setting.matrices.shape[:2]
    if len(setting.groups.sources) == workers and not setting.intended_graphs:
        return "there are no edges"
    is_long = period > LONGEST_PERIOD or period * workers > MOST_WORKER_STEPS
    return TOO_LARGE if is_long and not (setting.has_modelled_base or setting.is_random) else None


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
    columns = as_column_error([column_variance[step] for step in schedule], listed or setting.leading == CORE)
    return {"mixing_rows": largest_error(row_errors), "mixing_columns": columns}


def _check_closed_form(setting: Setting, base_rate: Result) -> dict[str, Result]:
    schedule, weights, force = setting.schedule, setting.leading.weights, setting.leading.force
    remembers = setting.reading.behaviour.remembers_scores
    with_leaders = Contraction(schedule, force) if any(force) else setting.contraction
    rate = base_rate if setting.leading == CORE else check_closed_rate(with_leaders, weights)
    worst = base_rate if setting.leading == CORE else _check_closed_worst_case(setting, rate)
    alpha, omega = schedule[0].alpha, weights[1] + weights[2]
    groups = _closed_groups(setting)
    rows = {
        "connected": check_connectivity(groups, setting.worker_names),
        "consensus": judge_consensus(rate, worst, remembers=remembers, is_split=len(groups.sources) > 1),
        "worst_rate": worst,
    }
    if remembers:
        return rows | dict.fromkeys(("random_rate", "alpha_range", "weight_range"), REMEMBERED)
    at_any_weight = rate._replace(method="exact" if with_leaders.is_exact((0.0, 0.5, 0.5)) else "estimate")
    return rows | {
        "random_rate": rate,
        "alpha_range": _describe_ranges("α", with_leaders.alpha_ranges(weights), alpha, rate),
        "weight_range": _describe_ranges("ω", with_leaders.weight_ranges(weights), omega, at_any_weight, max(omega, 1)),
    }


def _closed_groups(setting: Setting) -> Groups:
    """Return the groups that C connects. They differ from those of W only if the leaders or W have all the weight."""
    (a, b, c), (f, h), patterns = setting.leading.weights, setting.leading.force, []
    for step in distinct(setting.schedule):
        neighbours = closed_neighbourhoods(step.graph)
        by_degree = neighbours if step.is_random else selection(step.degree_leaders)
        patterns.append(np.abs(a * step.gossip) + (b + f) * neighbours + (c + h) * by_degree > 1e-14)
    return groups_of_matrices(patterns)


def _check_closed_worst_case(setting: Setting, random_rate: Result) -> Result:
    schedule, leading = setting.schedule, setting.leading
    played = worst_case.lower_bound(schedule, leading)
    # Ordering the losses at random is one of the adversary's strategies.
    low = max(played, random_rate.low)
    high = max(worst_case.upper_bound(schedule, leading), low)
    is_sampled = random_rate.method == "estimate" if played < low else setting.is_random
    method = "estimate" if is_sampled else "bounds"
    only_attracts = min(*leading.weights, *leading.force) >= 0 and sum(leading.force) < 1
    floors = leading.weights[0] * np.array([step.gossip for step in distinct(schedule)])
    if high >= BELOW_ONE and only_attracts and worst_case.always_contracts(floors):
        return Result(f"{round_bound(low, math.floor)} ≤ r < 1", True, low, 1.0, method)
    return as_worst_case(low, high, method)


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
