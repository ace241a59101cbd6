"""Check the assumptions of the convergence theory for one configuration of AL-DSGD.

``python -m experiments.check_assumptions`` prints these checks as a table, and docs/theory_checks.md explains them.
"""

import math
import warnings
from collections.abc import Callable, Iterable, Sequence
from typing import Any, NamedTuple

import numpy as np

from aldsgd.graphs.groups import join_first
from aldsgd.graphs.weights import matcha_rho
from aldsgd.support.errors import amount, plain
from aldsgd.theory import worst_case
from aldsgd.theory.bounds import largest_step, rate_bound
from aldsgd.theory.consensus import (
    contraction_rate,
    sampled_rate,
    shortest_contracting_window,
    steps_to_exact_consensus,
)
from aldsgd.theory.contraction import BELOW_ONE, Contraction, Range
from aldsgd.theory.mixing import can_list_outcomes, distinct
from aldsgd.theory.orders import CORE
from aldsgd.theory.rounding import in_full, round_inward, round_up
from aldsgd.theory.setting import MOST_LED_WORKERS, Setting

#: Sums and mirrored entries may differ by this much, so that a W written with seven digits passes.
TOLERANCE = 1e-6
#: Key of each check -> the assumption, and what follows if it does not hold.
# fmt: off
ASSUMPTIONS = {
    "w_symmetric": ("W is symmetric", "The convergence bound does not apply."),
    "w_rows": ("Rows of W sum to 1", "Averaging changes the models even when they are all equal."),
    "w_columns": ("Columns of W sum to 1", "Averaging moves the mean model, so the bound does not apply."),
    "w_nonnegative": ("W has no negative entry",
                      "W is not strictly doubly stochastic, but the bound can still apply."),
    "rho": ("ρ < 1 at every step", "A single step need not bring the workers closer, so the bound does not apply."),
    "connected": ("The edges in use connect all workers", "The separate groups train separate models."),
    "base_rate": ("r < 1 without leaders", "The base algorithm alone does not reach consensus."),
    "mixing_rows": ("Rows of C sum to 1", "Mixing changes the models even when they are all equal."),
    "mixing_columns": ("Columns of C sum to 1", "Mixing moves the mean model, so the bound does not apply."),
    "random_rate": ("r < 1 with random leaders", "The expected consensus distance does not go to zero."),
    "worst_rate": ("r < 1 with worst-case leaders", "Some sequence of losses keeps the workers apart."),
    "base_alpha_range": ("α gives consensus without leaders", "The base algorithm needs a different α or graph."),
    "alpha_range": ("α gives consensus with random leaders", "These coefficients need a different α or graph."),
    "weight_range": ("ω gives consensus with random leaders", "This α and graph need different coefficients."),
    "step_size": ("η is small enough for the bound", "The bound does not apply, although training may still converge."),
    "bound": ("The bound applies to the base algorithm", "The one bound that we implement gives no guarantee here."),
    "edges_used": ("Every edge of the graph is used", "The workers communicate on a sparser graph than intended."),
    "spectral_gap": ("The spectral gap is positive", "Some difference between the workers never decays."),
    "exact_consensus": ("Consensus is exact after finitely many steps", "The models at best approach each other."),
    "tau": ("Every block of τ steps contracts", "Analyses of time-varying graphs do not apply either."),
    "tau_factor": ("The factor over τ steps is below 1", "Analyses of time-varying graphs do not apply either."),
}
# fmt: on
SPEED_ROWS = ("rho", "base_rate", "spectral_gap", "exact_consensus", "tau", "tau_factor")
#: The rows that are skipped if a sequence's period times its workers, or its period alone, exceeds these limits.
SLOW_ROWS = (
    "mixing_rows",
    "mixing_columns",
    "random_rate",
    "worst_rate",
    "base_alpha_range",
    "alpha_range",
    "weight_range",
)
MOST_WORKER_STEPS, LONGEST_PERIOD = 512, 32
#: The rates are left out if the period times the cube of the number of workers exceeds this limit.
MOST_RATE_WORK = 2**32
_TOO_LARGE = "the sequence is too large for this check"
_TOO_FEW_STEPS = "too few steps were read"


class Check(NamedTuple):
    """The result for one assumption.

    Attributes:
        assumption: what is assumed.
        value: the computed value, as the table prints it.
        holds: True or False, or None if the computation cannot decide.
        consequence: what follows if the assumption does not hold.
        low, high: the value as numbers. They are equal for a single number, the two ends for a range or for bounds, and
            NaN if there is no value. Of several ranges, they give the one nearest to the current setting.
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


class _Result(NamedTuple):
    value: str
    holds: bool | None
    low: float = math.nan
    high: float | None = None
    method: str = "exact"


def check_assumptions(setting: Setting | None = None, *, leaders: bool = True, **options: Any) -> dict[str, Check]:
    """Check every assumption of the theory for one configuration.

    Args:
        setting: the configuration. Alternatively, pass the arguments of ``Setting`` as keywords, for example
            ``check_assumptions(graph="ring", workers=12, alpha=0.3, w_n=0.1)``. The default is the paper's setting.
        leaders: whether to compute the rows on AL-DSGD's leaders and on the range of alpha, which take the longest.

    Returns:
        The checks by key, in the order of ``ASSUMPTIONS``.

    Raises:
        ConfigError: the configuration is impossible. An assumption that does not hold is a result, not an error.
    """
    if setting is not None and options:
        raise TypeError("pass either a Setting or keyword arguments, not both")
    if not isinstance(setting, Setting | None):
        raise TypeError("pass matrices as matrix=..., a graph as graph=..., and a method as method=...")
    if setting is None:
        setting = Setting(**options)
        for note in setting.notes:  # the caller has no Setting from which to read them
            warnings.warn(f"assumed: {note}", stacklevel=2)
    results, checks = _check_all(setting, leaders=leaders), {}
    for number, part in enumerate(setting.parts, start=1):  # the worst part need not be the worst in every respect
        for key, result in _check_gossip(part).items():
            if results[key].holds and result.holds is False:
                results[key] = result._replace(value=f"{result.value} in part {number}")
                results |= _check_bound(setting, results)
    for key, (assumption, consequence) in ASSUMPTIONS.items():
        value, holds, low, high, method = results.get(key, _undefined("the rows of W do not sum to 1", None))
        value += " (estimate)" if method == "estimate" else ""
        checks[key] = Check(assumption, value, holds, consequence, low, low if high is None else high, method)
    return checks


def _check_all(setting: Setting, *, leaders: bool) -> dict[str, _Result]:
    if setting.probed is not None and setting.probed.fault:
        return dict.fromkeys(ASSUMPTIONS, _undefined("no mixing matrix describes the code", None))
    results = _check_gossip(setting) | {"connected": _check_connectivity(setting), "edges_used": _check_edges(setting)}
    results |= _check_rates(setting, results)
    if reason := _reason_to_skip_leaders(setting) if leaders else "the leaders were left out":
        results |= dict.fromkeys(SLOW_ROWS, _undefined(reason, None))
    else:
        results |= _check_sums(setting)
        if results["w_rows"].holds:
            results |= _check_consensus(setting, results["base_rate"])
    return results | _check_bound(setting, results)


def _check_rates(setting: Setting, results: dict[str, _Result]) -> dict[str, _Result]:
    """The rows on the speed of consensus without leaders, as far as the sums of W give them a meaning."""
    sequence = setting.sequence
    if _is_inconclusive(setting):
        return dict.fromkeys(SPEED_ROWS, _undefined(_TOO_FEW_STEPS, None))
    if sequence is not None and sequence.drifts and len(setting.groups.sources) == 1:
        return dict.fromkeys(SPEED_ROWS, _undefined("the schedule changes over time", None))
    if _rates_are_too_expensive(setting):
        return _check_consensus_without_rates(setting, results) if results["w_rows"].holds else {}
    if results["w_rows"].holds:
        speed = _check_speed(setting, setting.matrices)
        return speed | _check_window(setting, speed["base_rate"])
    if results["w_columns"].holds and setting.groups.connected:
        # Push-sum converges as fast as the transposed product does.
        gap = _check_speed(setting, setting.matrices[::-1].transpose(0, 2, 1))["spectral_gap"]
        return {"spectral_gap": gap._replace(value=f"{gap.value}, with push-sum")}
    return {}


def _is_inconclusive(setting: Setting) -> bool:
    return setting.sequence is not None and setting.sequence.is_inconclusive


def _rates_are_too_expensive(setting: Setting) -> bool:
    if setting.sequence is not None and setting.sequence.is_abridged:
        return True
    is_beyond_limit = len(setting.matrices) * setting.worker_count**3 > MOST_RATE_WORK
    return is_beyond_limit and setting.worker_count > MOST_LED_WORKERS


def _check_consensus_without_rates(setting: Setting, results: dict[str, _Result]) -> dict[str, _Result]:
    """Decide on consensus from the groups, where that is possible.

    If every worker keeps a share of its own model and no weight is negative, one group that reaches all others is
    enough (Moreau, 2005). Without the first condition, the models may oscillate.
    """
    rows = dict.fromkeys(SPEED_ROWS, _undefined(_TOO_LARGE, None))
    if len(setting.groups.sources) > 1:
        rows |= dict.fromkeys(SPEED_ROWS, _undefined("the workers do not reach consensus", False))
    elif results["w_nonnegative"].holds and (setting.matrices.diagonal(axis1=1, axis2=2) > 0).all():
        rows["base_rate"] = _Result("r < 1", True, 0.0, 1.0, "bounds")
    return rows


def _undefined(reason: str, holds: bool | None) -> _Result:
    return _Result(f"none: {reason}", holds, method="none")


def _number(value: float) -> str:
    """Round to three digits, or to as many as it takes to show on which side of 1 the value lies."""
    digits = 3
    value = 0.0 if abs(value) < 1e-12 else value
    while digits < 9 and float(f"{value:.{digits}g}") == 1 and abs(value - 1) > 1 - BELOW_ONE:
        digits += 1
    return f"{value:.{digits}g}"


def _largest_error(differences: Iterable[np.ndarray]) -> _Result:
    error = max(float(np.abs(difference).max()) for difference in differences)
    return _Result(f"largest error {_number(error)}", error <= TOLERANCE, error)


def _check_gossip(setting: Setting) -> dict[str, _Result]:
    # MATCHA's W has its smallest entry when every matching is active, and the same sums for all active sets.
    matrices = setting.matrices
    smallest = float(matrices.min(initial=0 if setting.is_random else math.inf))
    return {
        "w_symmetric": _largest_error(w - w.T for w in matrices),
        "w_rows": _largest_error([matrices.sum(axis=2) - 1]),
        "w_columns": _largest_error([matrices.sum(axis=1) - 1]),
        "w_nonnegative": _Result(f"smallest entry {_number(smallest)}", smallest > -1e-12, smallest),
        "rho": _undefined(_TOO_LARGE, None) if _rates_are_too_expensive(setting) else _check_rho(setting),
    }


def _check_rho(setting: Setting) -> _Result:
    matrices = setting.matrices
    if setting.is_random:
        rho = max(matcha_rho(step.graph, step.probabilities, step.alpha) for step in distinct(setting.schedule))
    elif _looks_independent(setting):
        rho = float(np.linalg.norm((matrices.transpose(0, 2, 1) @ matrices).mean(axis=0) - 1 / matrices.shape[1], 2))
    else:
        rho = max(float(np.abs(np.linalg.eigvalsh(w.T @ w - 1 / len(w))).max()) for w in matrices)
    if len(setting.groups.sources) > 1 and rho > BELOW_ONE:
        rho = max(rho, 1.0)
    return _Result(f"ρ = {_number(rho)}", rho < BELOW_ONE, rho, method=_method_of(setting))


def _check_connectivity(setting: Setting) -> _Result:
    if _is_inconclusive(setting):
        return _undefined(_TOO_FEW_STEPS, None)
    groups = setting.groups.members
    if len(groups) == 1:
        return _Result(f"one group of {setting.worker_count} workers", True, 1)
    if setting.groups.has_one_way_edges:
        return _Result(setting.groups.describe(setting.worker_names), False, len(groups))
    largest = max(groups, key=len)
    names = [name for i, name in enumerate(setting.worker_names) if i not in largest]
    if len(names) == 1:
        subject = f"worker {names[0]} is"
    else:
        subject = f"workers {', '.join(names[:-1])} and {names[-1]} are"
    count = f" ({len(groups)} groups)" if len(groups) > 2 else ""
    return _Result(f"{subject} disconnected from the other {len(largest)}{count}", False, len(groups))


def _check_edges(setting: Setting) -> _Result:
    if not setting.intended_graphs:
        return _undefined("no graph was given", None)
    total = len({edge for graph in setting.intended_graphs for edge in graph.edges})
    unused, outside = setting.unused_edges, setting.outside_edges
    text = f"{len(unused)} of {total} unused" + (f": {_name_edges(setting, unused)}" if unused else "")
    if outside:
        text += f"; {len(outside)} used but NOT in the graph: {_name_edges(setting, outside)}"
    return _Result(text, not (unused or outside), len(unused))


def _name_edges(setting: Setting, edges: list[tuple[int, int]]) -> str:
    names = [plain(name) for name in setting.worker_names]
    return join_first([f"{names[i]}-{names[j]}" for i, j in edges], 64)


def _looks_independent(setting: Setting) -> bool:
    return setting.sequence is not None and setting.sequence.looks_independent


def _method_of(setting: Setting) -> str:
    return "estimate" if setting.sequence is not None and setting.sequence.is_sample else "exact"


def _check_speed(setting: Setting, matrices: np.ndarray) -> dict[str, _Result]:
    """The rate without leaders, the spectral gap, and whether consensus is exact."""
    if setting.is_random:
        rate, steps = _check_rate(Contraction(setting.schedule), CORE.weights), None
    else:
        value = contraction_rate(matrices)
        steps = None if value else steps_to_exact_consensus(matrices)
        if _method_of(setting) == "estimate" and value < BELOW_ONE:
            value, steps = sampled_rate(matrices), None
        rate = _Result(f"r = {_number(value)}", value < BELOW_ONE, value, method=_method_of(setting))
    gap = 1 - math.sqrt(rate.low)
    text = _number(gap)
    if len(matrices) > 1 and rate.holds and steps is None:
        text += " per step"
        if rate.method == "exact":
            text += f", {1 - (1 - gap) ** len(matrices):.3g} per period of {len(matrices)} steps"
    exact = _Result("not exact", False, method="none")
    if steps is not None:
        duration = amount(steps, "step")
        duration = f"one period ({duration})" if steps == len(matrices) > 1 else duration
        exact = _Result(f"exact after {duration}", True, steps)
    return {"base_rate": rate, "spectral_gap": rate._replace(value=text, low=gap), "exact_consensus": exact}


def _check_window(setting: Setting, base_rate: _Result) -> dict[str, _Result]:
    """The assumption for time-varying graphs: contraction over tau steps instead of one."""
    if not base_rate.holds:
        return dict.fromkeys(("tau", "tau_factor"), _undefined("the workers do not reach consensus", False))
    if setting.sequence is not None and setting.sequence.is_short:
        return dict.fromkeys(("tau", "tau_factor"), _undefined(_TOO_FEW_STEPS, None))
    if setting.is_random:
        means, deviations = zip(*(step.mean_and_deviations() for step in setting.schedule), strict=True)
        tau, factor = shortest_contracting_window(np.array(means), deviations)
    else:
        tau, factor = shortest_contracting_window(setting.matrices, is_sample=_looks_independent(setting))
    if math.isinf(factor):
        return dict.fromkeys(("tau", "tau_factor"), _undefined(f"the search ended at τ = {tau}", None))
    return {
        "tau": _Result(f"τ = {tau}", True, tau, method=_method_of(setting)),
        "tau_factor": _Result(f"factor {_number(factor)}", True, factor, method=_method_of(setting)),
    }


def _reason_to_skip_leaders(setting: Setting) -> str | None:
    if setting.worker_count > MOST_LED_WORKERS:
        return f"this check takes up to {MOST_LED_WORKERS} workers"
    if setting.sequence is None:
        return None
    if setting.sequence.is_inconclusive:
        return _TOO_FEW_STEPS
    period, workers = setting.matrices.shape[:2]
    if len(setting.groups.sources) == workers and not setting.intended_graphs:
        return "there are no edges"
    if period > LONGEST_PERIOD or period * workers > MOST_WORKER_STEPS or setting.sequence.is_abridged:
        return _TOO_LARGE
    return None


def _check_sums(setting: Setting) -> dict[str, _Result]:
    """The row and column sums of the whole mixing matrix, including the pull of the printed order."""
    schedule, rng = setting.schedule, np.random.default_rng(0)
    listed, steps = can_list_outcomes(schedule), distinct(schedule)
    count = min(max(2**20 // (schedule[0].n ** 2 * len(steps)), 4), 1024)
    row_errors, column_variance = [], {}
    for step in steps:
        outcomes = step.all_outcomes() if listed else step.sample(count, rng)
        matrices = setting.leading.mixing_matrices(step, outcomes)
        row_errors.append(matrices.sum(axis=2) - 1)
        column_variance[step] = outcomes.probability @ np.square(matrices.sum(axis=1) - 1).mean(axis=1)
    error = math.sqrt(np.mean([column_variance[step] for step in schedule]))
    method = "exact" if listed or setting.leading == CORE else "estimate"
    return {
        "mixing_rows": _largest_error(row_errors),
        "mixing_columns": _Result(f"RMS error {_number(error)}", error <= TOLERANCE, error, method=method),
    }


def _check_consensus(setting: Setting, base_rate: _Result) -> dict[str, _Result]:
    schedule, weights = setting.schedule, setting.leading.weights
    with_leaders = Contraction(schedule, setting.leading.force)
    base = Contraction(schedule) if any(setting.leading.force) else with_leaders
    rate = base_rate if setting.leading == CORE else _check_rate(with_leaders, weights)
    alpha, omega = schedule[0].alpha, weights[1] + weights[2]
    weight_method = "exact" if with_leaders.is_exact((0.0, 0.5, 0.5)) else "estimate"
    return {
        "random_rate": rate,
        "worst_rate": base_rate if setting.leading == CORE else _check_worst_case(setting, rate),
        "base_alpha_range": _describe_ranges("α", base.alpha_ranges(), alpha, base_rate),
        "alpha_range": _describe_ranges("α", with_leaders.alpha_ranges(weights), alpha, rate),
        "weight_range": _describe_ranges(
            "ω", with_leaders.weight_ranges(weights), omega, rate._replace(method=weight_method), max(omega, 1.0)
        ),
    }


def _check_rate(contraction: Contraction, weights: Sequence[float]) -> _Result:
    rate = contraction.rate(weights)
    method = "exact" if contraction.is_exact(weights) else "estimate"
    return _Result(f"r = {_number(rate)}", rate < BELOW_ONE, rate, method=method)


def _check_worst_case(setting: Setting, random_rate: _Result) -> _Result:
    schedule, leading = setting.schedule, setting.leading
    played = worst_case.lower_bound(schedule, leading)
    # Ordering the losses at random is one of the adversary's strategies.
    low = max(played, random_rate.low)
    high = max(worst_case.upper_bound(schedule, leading), low)
    method = "estimate" if random_rate.method == "estimate" and played < low else "bounds"
    if high >= BELOW_ONE and worst_case.always_contracts(schedule, leading):
        return _Result(f"{_round_bound(low, math.floor)} ≤ r < 1", True, low, 1.0, method)
    if low >= BELOW_ONE or math.isinf(high):
        return _Result(f"r ≥ {_round_bound(low, math.floor)}", False if low >= BELOW_ONE else None, low, high, method)
    text = f"{_round_bound(low, math.floor)} ≤ r ≤ {_round_bound(high, math.ceil)}"
    return _Result(text, True if high < BELOW_ONE else None, low, high, method)


def _round_bound(value: float, direction: Callable[[float], int]) -> str:
    """Round a bound outward to two decimals, or to more where it would otherwise read as 1."""
    for decimals in range(2, 9):
        rounded = direction(round(value * 10**decimals, 6)) / 10**decimals
        if rounded != 1 or value >= BELOW_ONE:
            break
    return f"{rounded:.8g}"


def _describe_ranges(
    symbol: str, ranges: list[Range], current: float, rate: _Result, largest_tested: float = math.inf
) -> _Result:
    """Describe where r < 1. The setting lies in that region exactly if its own rate is below 1."""
    method, digits = ("search", 4) if rate.method == "exact" else (rate.method, 2)
    if not ranges:
        return _Result(f"no {symbol} gives consensus", rate.holds, method=method)
    text = " or ".join(_as_inequality(symbol, interval, current, digits) for interval in ranges)
    if ranges[-1].high == largest_tested < math.inf:
        text += ", the whole range tested" if ranges == [Range(0.0, largest_tested)] else ", the largest value tested"
    nearest = min(ranges, key=lambda interval: max(interval.low - current, current - interval.high))
    return _Result(text, rate.holds, nearest.low, nearest.high, method)


def _as_inequality(symbol: str, interval: Range, current: float, digits: int) -> str:
    low, high = round_inward(interval.low, interval.high, current, digits)
    start = f"{in_full(low)} {'≤' if interval.includes_low else '<'} {symbol}"
    return start if math.isinf(high) else f"{start} ≤ {in_full(high)}"


def _check_bound(setting: Setting, results: dict[str, _Result]) -> dict[str, _Result]:
    if not all(results[key].holds for key in ("w_symmetric", "w_rows", "w_columns")):
        return dict.fromkeys(("step_size", "bound"), _undefined("it needs a symmetric W with sums of 1", False))
    if results["rho"].holds is None and (_is_inconclusive(setting) or _rates_are_too_expensive(setting)):
        return dict.fromkeys(("step_size", "bound"), results["rho"])
    if not (results["rho"].holds and results["connected"].holds):
        return dict.fromkeys(("step_size", "bound"), _undefined("it needs ρ < 1", False))
    rho, workers = results["rho"].low, setting.worker_count
    limit = largest_step(setting.smoothness, rho)
    _, printed_limit = round_inward(0.0, limit, setting.lr, 3)
    allowed = bool(setting.lr <= limit)
    lr = setting.lr if allowed else printed_limit
    bound = rate_bound(
        setting.gap, lr, setting.steps, setting.smoothness, setting.sigma**2, setting.zeta**2, workers, rho
    )
    text = f"mean ‖∇F‖² ≤ {round_up(bound):g}" + ("" if allowed else f" if η is lowered to {in_full(lr)}")
    if setting.leading != CORE:
        text += "; not proved with leaders"
    method = results["rho"].method
    comparison = f"η = {in_full(setting.lr)}; the bound needs η ≤ {in_full(printed_limit)}"
    return {
        "step_size": _Result(comparison, allowed, limit, method=method),
        "bound": _Result(text, allowed, bound, method=method),
    }
