"""Check the assumptions of the convergence theory for one configuration of AL-DSGD.

``python -m experiments.check_assumptions`` prints these checks as a table, and THEORY.md explains them.
"""

import math
from collections.abc import Callable, Sequence
from typing import Any, NamedTuple

import numpy as np

from aldsgd.theory import worst_case
from aldsgd.theory.bounds import largest_step, rate_bound
from aldsgd.theory.contraction import BELOW_ONE, Contraction, Range
from aldsgd.theory.mixing import can_list_outcomes, distinct
from aldsgd.theory.orders import CORE
from aldsgd.theory.rounding import in_full, round_inward, round_up
from aldsgd.theory.setting import Setting
from aldsgd.theory.spectra import union_components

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
    "bound": ("The bound applies to the base algorithm",
              "The theory gives no guarantee even without leaders."),
}
# fmt: on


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
            (proved lower and upper bounds), "estimate" (from a seeded simulation) or "none".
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


def check_assumptions(setting: Setting | None = None, **options: Any) -> dict[str, Check]:
    """Check every assumption of the theory for one configuration.

    Args:
        setting: the configuration. Alternatively, pass the arguments of ``Setting`` as keywords, for example
            ``check_assumptions(graph="ring", workers=12, alpha=0.3, w_n=0.1)``. The default is the paper's setting.

    Returns:
        The checks by key, in the order of ``ASSUMPTIONS``.

    Raises:
        ConfigError: the configuration is impossible. An assumption that does not hold is a result, not an error.
    """
    if setting is not None and options:
        raise TypeError("pass either a Setting or keyword arguments, not both")
    setting = setting or Setting(**options)
    results = _check_gossip(setting) | {"connected": _check_connectivity(setting)} | _check_sums(setting)
    if results["w_rows"].holds:
        results |= _check_consensus(setting)
    results |= _check_bound(setting, results)
    checks = {}
    for key, (assumption, consequence) in ASSUMPTIONS.items():
        value, holds, low, high, method = results.get(key, _undefined("the rows of W do not sum to 1", None))
        value += " (estimate)" if method == "estimate" else ""
        checks[key] = Check(assumption, value, holds, consequence, low, low if high is None else high, method)
    return checks


def _undefined(reason: str, holds: bool | None) -> _Result:
    return _Result(f"none: {reason}", holds, method="none")


def _number(value: float) -> str:
    """Round to three digits, or to as many as it takes to show on which side of 1 the value lies."""
    digits = 3
    value = 0.0 if abs(value) < 1e-12 else value
    while digits < 9 and float(f"{value:.{digits}g}") == 1 and abs(value - 1) > 1 - BELOW_ONE:
        digits += 1
    return f"{value:.{digits}g}"


def _largest_error(differences: Sequence[np.ndarray]) -> _Result:
    error = max(float(np.abs(difference).max()) for difference in differences)
    return _Result(f"largest error {_number(error)}", error <= TOLERANCE, error)


def _check_gossip(setting: Setting) -> dict[str, _Result]:
    steps = distinct(setting.schedule)
    # MATCHA's W has its smallest entry when every matching is active, and the same sums for all active sets.
    matrices = [step.gossip for step in steps]
    smallest = min(float(step.gossip.min(initial=0 if step.is_random else math.inf)) for step in steps)
    rho = max(step.rho for step in steps)
    return {
        "w_symmetric": _largest_error([w - w.T for w in matrices]),
        "w_rows": _largest_error([w.sum(axis=1) - 1 for w in matrices]),
        "w_columns": _largest_error([w.sum(axis=0) - 1 for w in matrices]),
        "w_nonnegative": _Result(f"smallest entry {_number(smallest)}", smallest > -1e-12, smallest),
        "rho": _Result(f"ρ = {_number(rho)}", rho < BELOW_ONE, rho),
    }


def _check_connectivity(setting: Setting) -> _Result:
    graph = setting.topologies[0]
    groups = union_components(graph.n, [step.graph.edges for step in distinct(setting.schedule)])
    if len(groups) == 1:
        return _Result(f"one group of {graph.n} workers", True, 1)
    largest = max(groups, key=len)
    names = [name for i, name in enumerate(setting.worker_names) if i not in largest]
    if len(names) == 1:
        subject = f"worker {names[0]} is"
    else:
        subject = f"workers {', '.join(names[:-1])} and {names[-1]} are"
    count = f" ({len(groups)} groups)" if len(groups) > 2 else ""
    return _Result(f"{subject} disconnected from the other {len(largest)}{count}", False, len(groups))


def _check_sums(setting: Setting) -> dict[str, _Result]:
    """The row and column sums of the whole mixing matrix, including the pull of the printed order."""
    schedule, rng = setting.schedule, np.random.default_rng(0)
    listed, steps = can_list_outcomes(schedule), distinct(schedule)
    count = min(max(2**20 // (schedule[0].graph.n ** 2 * len(steps)), 4), 1024)
    row_errors, column_variance = [], {}
    for step in steps:
        outcomes = step.all_outcomes() if listed else step.sample(count, rng)
        matrices = step.mixing_matrices(outcomes, setting.leading)
        row_errors.append(matrices.sum(axis=2) - 1)
        column_variance[step] = outcomes.probability @ np.square(matrices.sum(axis=1) - 1).mean(axis=1)
    error = math.sqrt(np.mean([column_variance[step] for step in schedule]))
    method = "exact" if listed or setting.leading == CORE else "estimate"
    return {
        "mixing_rows": _largest_error(row_errors),
        "mixing_columns": _Result(f"RMS error {_number(error)}", error <= TOLERANCE, error, method=method),
    }


def _check_consensus(setting: Setting) -> dict[str, _Result]:
    schedule, weights = setting.schedule, setting.leading.weights
    with_leaders = Contraction(schedule, setting.leading.force)
    base = Contraction(schedule) if any(setting.leading.force) else with_leaders
    base_rate, rate = _check_rate(base, CORE.weights), _check_rate(with_leaders, weights)
    alpha, omega = schedule[0].alpha, weights[1] + weights[2]
    weight_method = "exact" if with_leaders.is_exact((0.0, 0.5, 0.5)) else "estimate"
    return {
        "base_rate": base_rate,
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
    if not (results["rho"].holds and results["connected"].holds):
        return dict.fromkeys(("step_size", "bound"), _undefined("it needs ρ < 1", False))
    rho, workers = results["rho"].low, setting.topologies[0].n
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
    comparison = f"η = {in_full(setting.lr)}; the bound needs η ≤ {in_full(printed_limit)}"
    return {"step_size": _Result(comparison, allowed, limit), "bound": _Result(text, allowed, bound)}
