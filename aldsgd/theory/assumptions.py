"""Check the assumptions of the convergence theory for one method on one schedule.

``python -m experiments.check_assumptions`` prints these checks as a table, and docs/theory_checks.md explains them.
"""

import math
import warnings
from collections.abc import Callable, Iterable, Sequence
from typing import Any, NamedTuple

import numpy as np

from aldsgd.graphs.groups import Groups, join_first
from aldsgd.graphs.weights import matcha_rho
from aldsgd.method.contact import LEAST_AHEAD, groups_of
from aldsgd.support.errors import amount, plain
from aldsgd.theory import worst_case
from aldsgd.theory.adversary import greedy_rate
from aldsgd.theory.applicable_bounds import applicable_bounds, contracting_window
from aldsgd.theory.consensus import contraction_rate, sampled_rate, steps_to_exact_consensus
from aldsgd.theory.contraction import AT_MOST_ONE, BELOW_ONE, Contraction, Range
from aldsgd.theory.intervals import BATCHES, interval_from_batches, rate_interval, rate_of_choices
from aldsgd.theory.mixing import can_list_outcomes, distinct
from aldsgd.theory.orders import CORE
from aldsgd.theory.rounding import in_full, round_down, round_inward, round_up
from aldsgd.theory.setting import CONSTANTS, MOST_LED_WORKERS, Setting
from aldsgd.theory.spectra import groups_of_matrices

#: Sums and mirrored entries may differ by this much, so that a W written with seven digits passes.
TOLERANCE = 1e-6
#: Key of each check -> the assumption, and what follows if it does not hold.
# fmt: off
ASSUMPTIONS = {
    "w_symmetric": ("W is symmetric", "Only the bound for blocks of τ steps can apply."),
    "w_rows": ("Rows of W sum to 1", "Averaging changes the models even when they are all equal."),
    "w_columns": ("Columns of W sum to 1", "Averaging moves the mean model, so the bound does not apply."),
    "w_nonnegative": ("W has no negative entry",
                      "W is not strictly doubly stochastic, but the bound can still apply."),
    "rho": ("ρ < 1 at every step",
            "A single step need not bring the workers closer, so only the bound for blocks of τ steps can apply."),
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
    "bound": ("The bound applies to the base algorithm", "Our bounds give no guarantee here."),
    "edges_used": ("Every edge of the graph is used", "The workers communicate on a sparser graph than intended."),
    "spectral_gap": ("The spectral gap is positive", "Some difference between the workers never decays."),
    "exact_consensus": ("Consensus is exact after finitely many steps", "The models at best approach each other."),
    "tau": ("Every block of τ steps contracts", "Analyses of time-varying graphs do not apply either."),
    "tau_factor": ("The factor q over τ steps is below 1", "Analyses of time-varying graphs do not apply either."),
    "mean_preserved": ("The method preserves the mean model", "Mixing moves the mean model."),
    "consensus": ("The method reaches consensus", "The expected consensus distance does not go to zero."),
    "method_bound": ("The bound applies to the method", "Our bounds give no guarantee here."),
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
        The checks by key, in the order of ``ASSUMPTIONS``. "connected", "mean_preserved", "consensus" and
        "method_bound" are about the method itself. The rows on W are about its base algorithm.

    Raises:
        ConfigError: the configuration is impossible. An assumption that does not hold is a result, not an error.
    """
    if setting is not None and options:
        raise TypeError("pass either a Setting or keyword arguments, not both")
    if not isinstance(setting, Setting | None):
        raise TypeError("pass matrices as matrix=..., a graph as graph=..., and a method as method=...")
    if setting is None:
        setting = Setting(**options).as_trained
        for note in setting.notes:  # the caller has no Setting from which to read them
            warnings.warn(f"assumed: {note}", stacklevel=2)
    setting = setting.as_trained
    results, checks = _check_all(setting, leaders=leaders), {}
    for number, part in enumerate(setting.parts, start=1):  # the worst part need not be the worst in every respect
        for key, result in _check_gossip(part).items():
            if results[key].holds and result.holds is False:
                results[key] = result._replace(value=f"{result.value} in part {number}")
                results |= _check_bound(setting, results)
    results |= _judge_method(setting, results)
    for key, (assumption, consequence) in ASSUMPTIONS.items():
        value, holds, low, high, method = results[key]
        value += " (estimate)" if method == "estimate" else ""
        checks[key] = Check(assumption, value, holds, consequence, low, low if high is None else high, method)
    return checks


def _check_all(setting: Setting, *, leaders: bool) -> dict[str, _Result]:
    results = dict.fromkeys(ASSUMPTIONS, _undefined(setting.obstacle or "the rows of W do not sum to 1", None))
    if setting.has_matrices:
        results |= {"connected": _check_connectivity(setting, setting.groups), "edges_used": _check_edges(setting)}
    elif setting.matrix is None and not (method := setting.algorithm).asynchronous:
        results["connected"] = _check_connectivity(setting, groups_of(method.n, map(method.step, range(LEAST_AHEAD))))
    if not setting.obstacle:
        results |= _check_gossip(setting)
        results |= _check_rates(setting, results)
        results |= _check_bound(setting, results)
    if not leaders:
        return results | dict.fromkeys(SLOW_ROWS, _undefined("the leaders were left out", None))
    return results | _check_leaders(setting, results)


def _check_leaders(setting: Setting, results: dict[str, _Result]) -> dict[str, _Result]:
    """The rows on the method with leaders: from the closed form if that equals the code, and else from the code."""
    reason = setting.obstacle or _reason_to_skip_closed_form(setting)
    if reason and not setting.has_leaders:
        return dict.fromkeys(SLOW_ROWS, _undefined(reason, None))
    given = setting.sequence if setting.matrix is not None else None
    if setting.has_leaders and given is not None and (given.drifts or given.is_inconclusive or given.is_abridged):
        return dict.fromkeys(SLOW_ROWS, _undefined("the matrices that were read are not a whole period", None))
    if reason or not setting.has_closed_form:
        return _check_led_matrices(setting)
    return _check_sums(setting) | (_check_consensus(setting, results["base_rate"]) if results["w_rows"].holds else {})


def _judge_method(setting: Setting, results: dict[str, _Result]) -> dict[str, _Result]:
    """The rows on the method that was named, which repeat those on C if it has leaders, and else those on W."""
    if not setting.has_leaders:
        is_push_sum = setting.may_be_push_sum and results["w_rows"].holds is False
        consensus = results["spectral_gap" if is_push_sum else "base_rate"]
        return {"mean_preserved": results["w_columns"], "consensus": consensus, "method_bound": results["bound"]}
    columns, rate = results["mixing_columns"], results["random_rate"]
    bound = _undefined("it is not proved for weights that the losses choose", False if columns.holds is False else None)
    if columns.holds and setting.leading == CORE and setting.has_closed_form:
        bound = results["bound"]
    # Real losses are not independent between steps, so training may follow the sequences under which workers diverge.
    if rate.holds and results["worst_rate"].low > AT_MOST_ONE:
        rate = rate._replace(holds=None)
    return {"mean_preserved": columns, "consensus": rate, "method_bound": bound}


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


def _as_rate(low: float, high: float, method: str) -> _Result:
    """Judge a rate, or an interval for it. The verdict is unknown if 1 lies inside."""
    holds = True if high < BELOW_ONE else False if low >= BELOW_ONE else None
    if _number(low) == _number(high):
        return _Result(f"r = {_number(low)}", holds, low, high, method)
    return _Result(f"{_number(low)} ≤ r ≤ {_number(high)}", holds, low, high, method)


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


def _check_connectivity(setting: Setting, found: Groups) -> _Result:
    if _is_inconclusive(setting):
        return _undefined(_TOO_FEW_STEPS, None)
    groups = found.members
    if len(groups) == 1:
        return _Result(f"one group of {setting.worker_count} workers", True, 1)
    if found.has_one_way_edges:
        return _Result(found.describe(setting.worker_names), False, len(groups))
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
        low = high = value
        if _method_of(setting) == "estimate" and value < BELOW_ONE:
            low = high = sampled_rate(matrices)
            steps = None
            if setting.matrix is None and len(matrices) >= BATCHES**2:
                with np.errstate(all="ignore"):  # a part of the sample may diverge
                    batches = list(map(sampled_rate, np.array_split(matrices, BATCHES)))
                low, high = interval_from_batches(low, batches)
        rate = _as_rate(low, high, _method_of(setting))
    assert rate.high is not None
    gaps = 1 - math.sqrt(rate.high), 1 - math.sqrt(rate.low)
    gap = sum(gaps) / 2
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
    spectral_gap = rate._replace(value=text, low=gaps[0], high=gaps[1])
    return {"base_rate": rate, "spectral_gap": spectral_gap, "exact_consensus": exact}


def _check_window(setting: Setting, base_rate: _Result) -> dict[str, _Result]:
    """The assumption for time-varying graphs: contraction over tau steps instead of one."""
    if not base_rate.holds:
        reason = "r may be 1 or more" if base_rate.holds is None else "the workers do not reach consensus"
        return dict.fromkeys(("tau", "tau_factor"), _undefined(reason, base_rate.holds))
    if setting.sequence is not None and setting.sequence.is_short:
        return dict.fromkeys(("tau", "tau_factor"), _undefined(_TOO_FEW_STEPS, None))
    tau, factor = contracting_window(setting)
    if math.isinf(factor):
        return dict.fromkeys(("tau", "tau_factor"), _undefined(f"the search ended at τ = {tau}", None))
    return {
        "tau": _Result(f"τ = {tau}", True, tau, method=_method_of(setting)),
        "tau_factor": _Result(f"factor {_number(factor)}", True, factor, method=_method_of(setting)),
    }


def _reason_to_skip_closed_form(setting: Setting) -> str | None:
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


def _check_led_matrices(setting: Setting) -> dict[str, _Result]:
    """The rows on leaders, from the matrices that the method's own step gives."""
    found = setting.led_matrices
    if found.obstacle:
        return dict.fromkeys(SLOW_ROWS, _undefined(found.obstacle, None))
    method, groups = "exact" if found.is_exact else "estimate", groups_of_matrices([found.mean_weights])
    results = dict.fromkeys(SLOW_ROWS, _undefined("it needs the closed form of unedited AL-DSGD", None))
    if setting.has_leaders:
        results["connected"] = _check_connectivity(setting, groups)

    results["mixing_rows"] = _largest_error(each.sum(axis=2) - 1 for each in (*found.choices, found.earlier))
    variances = [np.square(each.sum(axis=1) - 1).mean() for each in (*found.choices, found.earlier)]
    error, earlier = math.sqrt(np.mean([variances[k] for k in found.period])), math.sqrt(variances[-1])
    results["mixing_columns"] = _Result(f"RMS error {_number(error)}", error <= TOLERANCE, error, method=method)
    if error <= TOLERANCE < earlier:
        results["mixing_columns"] = _Result(f"RMS error {_number(earlier)} at first", False, earlier, method="estimate")
    if not results["mixing_rows"].holds:
        return results | dict.fromkeys(("random_rate", "worst_rate"), _undefined("the rows of C do not sum to 1", None))

    if found.is_exact:
        low = high = rate_of_choices(found.choices, found.period)
    else:
        low, high = rate_interval(found.choices, found.period)
    if math.isnan(low):
        return results | {"random_rate": _undefined("the computation of r did not converge", None)}
    if len(groups.sources) > 1:  # such groups keep their difference, whatever rounding or sampling suggests
        low, high = max(low, 1.0), max(high, 1.0)
    results["random_rate"] = _as_rate(low, high, method)
    if all(len(matrices) == 1 for matrices in found.choices):
        results["worst_rate"] = results["random_rate"]
    elif not found.has_random_edges and len(found.period) <= LONGEST_PERIOD:
        # Scaling keeps the products of a diverging schedule within the range of floats.
        scale = max(1.0, *(float(np.abs(matrices).max()) for matrices in found.choices))
        played = max(scale**2 * greedy_rate([found.choices[k][:1024] / scale for k in found.period], starts=2), low)
        holds = False if played >= BELOW_ONE else None
        results["worst_rate"] = _Result(f"r ≥ {_round_bound(played, math.floor)}", holds, played, math.inf, "bounds")
    return results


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
    return _as_rate(*contraction.interval(weights), "exact" if contraction.is_exact(weights) else "estimate")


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
    """The rows on the convergence bound of the base algorithm. Of the bounds that apply, they take the better one."""
    if obstacle := _obstacle_to_bounds(setting, results):
        return dict.fromkeys(("step_size", "bound"), obstacle)
    window = (int(results["tau"].low), results["tau_factor"].low) if results["tau"].holds else None
    bounds = applicable_bounds(setting, results["rho"].low, window, is_symmetric=bool(results["w_symmetric"].holds))
    if not bounds:
        if results["rho"].low > AT_MOST_ONE:
            holds = False if results["rho"].method == "exact" else None
            return dict.fromkeys(("step_size", "bound"), _undefined("it needs ρ ≤ 1", holds))
        reason = _undefined("it needs contraction over τ steps", False if results["tau"].holds is False else None)
        return dict.fromkeys(("step_size", "bound"), reason)
    method = results["rho"].method
    missing = ", ".join(f"--{name}" for name in CONSTANTS if getattr(setting, name) is None)
    no_value = _undefined(f"its value needs the constants of your problem ({missing})", None)
    if setting.smoothness is None:
        limit = round_down(max(bound.largest_step(1.0) for bound in bounds))
        return {"step_size": _Result(f"it needs ηL ≤ {in_full(limit)}", None, method="none"), "bound": no_value}

    limit = max(bound.largest_step(setting.smoothness) for bound in bounds)
    _, printed_limit = round_inward(0.0, limit, setting.lr, 3)
    allowed = bool(setting.lr <= limit)
    comparison = f"η = {in_full(setting.lr)}; the bound needs η ≤ {in_full(printed_limit)}"
    step_size = _Result(comparison, allowed, limit, method=method)
    if setting.gap is None or setting.sigma is None or setting.zeta is None:
        return {"step_size": step_size, "bound": no_value._replace(holds=allowed)}

    lr = setting.lr if allowed else printed_limit
    constants = setting.smoothness, setting.sigma**2, setting.zeta**2, setting.worker_count
    value, name = min(
        (bound.value(setting.gap, lr, setting.steps, *constants), bound.name)
        for bound in bounds
        if lr <= bound.largest_step(setting.smoothness)
    )
    text = f"mean ‖∇F‖² ≤ {round_up(value):g}" + ("" if allowed else f" if η is lowered to {in_full(lr)}")
    return {"step_size": step_size, "bound": _Result(f"{text}; {name}", allowed, value, method=method)}


def _obstacle_to_bounds(setting: Setting, results: dict[str, _Result]) -> _Result | None:
    """Return the result that rules out both bounds, if there is one."""
    if not (results["w_rows"].holds and results["w_columns"].holds):
        return _undefined("it needs a W whose rows and columns sum to 1", False)
    if results["rho"].holds is None:
        return results["rho"]
    if not setting.groups.connected:
        return _undefined("it needs connected workers", False)
    if (sequence := setting.sequence) is not None and sequence.first_step:
        return _undefined("the first steps differ from the later ones", None)
    if setting.parts:
        return _undefined("it needs one W for the whole model", None)
    if sequence is not None and setting.matrix is None and setting.base_algorithm is not None:
        from aldsgd.theory.running_step import steps_then_mixes  # which imports torch

        if not steps_then_mixes(setting.base_algorithm, setting.lr, range(max(2 * len(sequence.matrices), 16))):
            return _undefined("it needs the update W (X - ηG)", False)
    return None
