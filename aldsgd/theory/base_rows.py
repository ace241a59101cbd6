"""The checks on the matrices W of a method without leaders, or of the base algorithm of one with leaders."""

import math
from collections.abc import Callable

import numpy as np

from aldsgd.graphs.groups import join_first
from aldsgd.support.errors import amount, plain
from aldsgd.theory.check_options import MOST_LED_WORKERS
from aldsgd.theory.consensus import contraction_rate, one_step_factor, steps_to_exact_consensus
from aldsgd.theory.contraction import BELOW_ONE, Contraction
from aldsgd.theory.orders import CORE
from aldsgd.theory.phase_rows import (
    PhaseResult,
    check_connectivity,
    check_sampled_rate,
    join_phases,
    only_averages,
    worst_phase,
)
from aldsgd.theory.recordings import MixingSequence
from aldsgd.theory.setting import Setting
from aldsgd.theory.spectra import groups_of_matrices
from aldsgd.theory.verdicts import TOO_FEW_STEPS, TOO_LARGE, Result, as_rate, format_number, largest_error, undefined
from aldsgd.theory.windows import WindowSearch, format_factor, moments_of, reason_against_moments

#: The rates are left out if the period times the cube of the number of workers exceeds this limit.
MOST_RATE_WORK = 2**32
WRONG_ROWS = undefined("the rows of W do not sum to 1")


def check_edges(setting: Setting) -> Result:
    if not setting.intended_graphs:
        return undefined("no graph was given")
    total = len({edge for graph in setting.intended_graphs for edge in graph.edges})
    unused, outside = setting.unused_edges, setting.outside_edges
    text = f"{len(unused)} of {total} unused" + (f": {_name_edges(setting, unused)}" if unused else "")
    if outside:
        text += f"; {len(outside)} used but NOT in the graph: {_name_edges(setting, outside)}"
    return Result(text, not (unused or outside), len(unused))


def _name_edges(setting: Setting, edges: list[tuple[int, int]]) -> str:
    names = [plain(name) for name in setting.worker_names]
    return join_first([f"{names[i]}-{names[j]}" for i, j in edges], 64)


def check_every_step(setting: Setting) -> dict[str, Result]:
    """The assumptions that each step of the run has to meet."""

    def over_the_run(check: Callable[[MixingSequence], Result], *, smallest: bool = False) -> Result:
        phases = setting.phases
        return worst_phase(list(map(check, phases)), [phase.steps for phase in phases], smallest=smallest)

    def zero(difference: Callable[[np.ndarray], np.ndarray]) -> Result:
        return over_the_run(lambda phase: largest_error(map(difference, phase.seen), is_sample=phase.is_sample))

    def check_signs(phase: MixingSequence) -> Result:
        # MATCHA's W has its smallest entry when every matching is active, and the same sums for all active sets.
        entry = float(phase.seen.min(initial=0 if setting.is_random else math.inf))
        method = "estimate" if phase.is_sample and entry > -1e-12 else "exact"
        return Result(f"smallest entry {format_number(entry)}", entry > -1e-12, entry, method=method)

    rows = zero(lambda w: w.sum(axis=1) - 1)
    return {
        "w_symmetric": zero(lambda w: w - w.T),
        "w_rows": rows,
        "w_columns": zero(lambda w: w.sum(axis=0) - 1),
        "w_nonnegative": over_the_run(check_signs, smallest=True),
        "rho": over_the_run(lambda phase: _check_rho(setting, phase)) if rows.holds else WRONG_ROWS,
    }


def _is_too_large(phase: MixingSequence) -> bool:
    steps, workers, _ = phase.matrices.shape
    return phase.is_abridged or steps * workers**3 > MOST_RATE_WORK and workers > MOST_LED_WORKERS


def _check_rho(setting: Setting, phase: MixingSequence) -> Result:
    if _is_too_large(phase):
        return undefined(TOO_LARGE)
    if reason := reason_against_moments(phase):
        # Whatever the steps depend on, none does worse than the worst matrix.
        rho = one_step_factor(phase.seen)
        if rho >= BELOW_ONE or phase.drifts or phase.is_inconclusive:
            return undefined(reason)
    else:
        rho = one_step_factor(*moments_of(setting, phase))
    if rho > BELOW_ONE and len(groups_of_matrices(phase.matrices).sources) > 1:
        rho = max(rho, 1.0)
    return Result(f"ρ = {format_number(rho)}", rho < BELOW_ONE, rho, method="estimate" if phase.is_sample else "exact")


def check_long_run(setting: Setting, results: dict[str, Result]) -> dict[str, Result]:
    """The rows on the groups and on the speed of consensus, as far as the sums of W give them a meaning.

    The key "push_sum_rate" is there if only the columns of W sum to 1.
    """
    is_push_sum = bool(not results["w_rows"].holds and results["w_columns"].holds and setting.groups.connected)
    phases = []
    for phase in setting.phases:
        groups = groups_of_matrices(phase.matrices)
        connected = check_connectivity(groups, setting.worker_names, phase)
        rate = _check_push_sum(phase) if is_push_sum else _check_rate(setting, phase, results["w_rows"])
        are_steps = not (setting.is_random or phase.is_abridged) and (
            len(setting.phases) > 1 or len(phase.matrices) > 1
        )
        phases.append(PhaseResult(phase.steps, groups, connected, rate, [*phase.matrices[:, None]] * are_steps))
    connected, rate, steady = join_phases(phases)
    rows = {"connected": connected, "steady": steady}
    if is_push_sum:
        gap = _check_gap(setting, rate, None)
        gap = gap._replace(value=f"{gap.value}, with push-sum") if gap.holds else gap
        return rows | {"spectral_gap": gap, "push_sum_rate": rate}
    if rate.method in ("none", "bounds"):
        rest = rate if rate.method == "none" else undefined(TOO_LARGE)
        return rows | {"base_rate": rate, "spectral_gap": rest, "exact_consensus": rest}
    steps = steps_to_exact_consensus(setting.matrices) if rate.low == 0 and rate.method == "exact" else None
    exact = Result("not exact", False, method="none")
    if steps is not None and not setting.is_random:
        duration = amount(steps, "step")
        duration = f"one period ({duration})" if steps == len(setting.matrices) > 1 else duration
        exact = Result(f"exact after {duration}", True, steps)
    return rows | {"base_rate": rate, "spectral_gap": _check_gap(setting, rate, steps), "exact_consensus": exact}


def _check_rate(setting: Setting, phase: MixingSequence, rows: Result) -> Result:
    matrices = phase.matrices
    if not rows.holds:
        return WRONG_ROWS
    if setting.is_random:
        return check_closed_rate(setting.contraction, CORE.weights)
    if not _is_too_large(phase):
        return check_sampled_rate(phase) if phase.is_sample else _exact_rate(matrices)
    if phase.is_inconclusive or phase.drifts or phase.misses_growth:
        return undefined(TOO_FEW_STEPS)
    if len(groups_of_matrices(matrices).sources) > 1:
        return undefined("the workers do not reach consensus", False)
    return Result("r < 1", True, 0.0, 1.0, "bounds") if only_averages(matrices) else undefined(TOO_LARGE)


def _exact_rate(matrices: np.ndarray) -> Result:
    return as_rate(rate := contraction_rate(matrices), rate, "exact")


def check_closed_rate(contraction: Contraction, weights: tuple[float, float, float]) -> Result:
    return as_rate(*contraction.interval(weights), "exact" if contraction.is_exact(weights) else "estimate")


def _check_push_sum(phase: MixingSequence) -> Result:
    """Push-sum converges as fast as the transposed product does, if its weights stay away from zero."""
    if phase.is_sample or _is_too_large(phase):
        return undefined("the rate of push-sum is computed only for a period that is short enough")
    return _exact_rate(phase.matrices[::-1].mT)


def _check_gap(setting: Setting, rate: Result, steps_to_consensus: int | None) -> Result:
    if rate.method == "none":
        return rate
    gaps, period = (1 - math.sqrt(rate.largest), 1 - math.sqrt(rate.low)), len(setting.matrices)
    text = " to ".join(dict.fromkeys(map(format_number, gaps)))
    if period > 1 and rate.holds and steps_to_consensus is None:
        text += " per step"
        if rate.method == "exact":
            text += f", {1 - (1 - gaps[0]) ** period:.3g} per period of {period} steps"
    return rate._replace(value=text, low=gaps[0], high=gaps[1])


def check_window(setting: Setting, search: WindowSearch, results: dict[str, Result]) -> dict[str, Result]:
    """The assumption for time-varying graphs: contraction over tau steps instead of one."""
    rate = results["base_rate"]
    if not results["w_rows"].holds:
        missing = WRONG_ROWS
    elif rate.holds is False and len(setting.phases) == 1:
        missing = undefined("the workers do not reach consensus", False)
    elif any(map(_is_too_large, setting.phases)):
        missing = undefined(TOO_LARGE)
    elif search.obstacle:
        missing = undefined(search.obstacle)
    elif rate.holds is None and len(setting.phases) == 1:
        missing = undefined("r may be 1 or more")
    elif search.first is None:
        missing = undefined(f"no block of up to {amount(search.tried, 'step')} contracts throughout the run")
    else:
        (tau, q), method = search.first, "estimate" if setting.sequence.is_sample else "exact"
        return {
            "tau": Result(f"τ = {tau}", True, tau, method=method),
            "tau_factor": Result(f"factor {format_factor(q)}", True, q, method=method),
        }
    return dict.fromkeys(("tau", "tau_factor"), missing)
