"""Check the assumptions of the convergence theory for one method on one schedule.

``python -m experiments.check_assumptions`` prints these checks as a table, and docs/theory_checks.md explains them.
``Setting`` reads the matrices of the whole run. ``base_rows``, ``leader_rows`` and ``bound_rows`` judge them.
"""

import warnings
from contextlib import nullcontext
from typing import Any

from threadpoolctl import threadpool_limits

from aldsgd.support.machine import has_given_threads
from aldsgd.theory.base_rows import WRONG_ROWS, check_edges, check_every_step, check_long_run, check_window
from aldsgd.theory.bound_rows import WRONG_UPDATE, check_bound
from aldsgd.theory.check_options import MOST_LED_WORKERS
from aldsgd.theory.leader_rows import check_alpha_range, check_leaders
from aldsgd.theory.leader_verdicts import LEADER_ROWS
from aldsgd.theory.orders import CORE
from aldsgd.theory.phase_rows import PhaseResult, check_connectivity, join_phases
from aldsgd.theory.setting import Setting
from aldsgd.theory.table import Checks
from aldsgd.theory.timeline import name_steps
from aldsgd.theory.verdicts import Check, Result, undefined
from aldsgd.theory.windows import WindowSearch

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
    "edges_used": ("The edges in use are those of the graph", "The workers communicate on another graph."),
    "spectral_gap": ("The spectral gap is positive", "Some difference between the workers never decays."),
    "exact_consensus": ("Consensus is exact after finitely many steps", "The models at best approach each other."),
    "tau": ("Every block of τ steps contracts", "Analyses of time-varying graphs do not apply either."),
    "tau_factor": ("The factor q over τ steps is below 1", "Analyses of time-varying graphs do not apply either."),
    "mean_preserved": ("The method preserves the mean model", "Mixing moves the mean model."),
    "consensus": ("The method reaches consensus", "The expected consensus distance does not go to zero."),
    "method_bound": ("The bound applies to the method", "Our bounds give no guarantee here."),
    "steady": ("The run has one phase", "The last long phase decides on the groups and the rate."),
}
# fmt: on


def check_assumptions(
    setting: Setting | type | None = None, *, leaders: bool = True, **options: Any
) -> dict[str, Check]:
    """Check every assumption of the theory for one configuration.

    Args:
        setting: the configuration, or the class of a method. The keywords are the arguments of ``Setting``, as in
            ``check_assumptions(graph="ring", workers=12, alpha=0.3, w_n=0.1)`` or
            ``check_assumptions(Mine, graph=graph)``. The default is the paper's setting.
        leaders: whether to compute the rows on the method's leaders and on the range of alpha, which take the longest.

    Returns:
        The checks by key, in the order of ``ASSUMPTIONS``. "connected", "mean_preserved", "consensus", "steady" and
        "method_bound" are about the method itself. The rows on W are about its base algorithm. A notebook displays
        them as the table of the command.

    Raises:
        ConfigError: the configuration is impossible. An assumption that does not hold is a result, not an error.
    """
    if isinstance(setting, type):
        setting, options = None, dict(**options, method=setting)
    if setting is not None and options:
        raise TypeError("pass either a Setting or keyword arguments, not both")
    if not isinstance(setting, Setting | None):
        raise TypeError("pass matrices as matrix=..., a graph as graph=..., and a method as method=...")
    if setting is None:
        setting = Setting(**options)
        for note in setting.notes:  # the caller has no Setting from which to read them
            warnings.warn(f"assumed: {note}", stacklevel=2)
    # On small matrices, further threads only spin, which stalls a machine that has other work.
    is_small = setting.worker_count <= MOST_LED_WORKERS
    with threadpool_limits(1, "blas") if is_small and not has_given_threads() else nullcontext():
        return _check_all(setting, leaders=leaders)


def _check_all(setting: Setting, *, leaders: bool) -> Checks:
    results = _check_base(setting)
    left_out = undefined("the leaders were left out")
    results["base_alpha_range"] = check_alpha_range(setting, results["base_rate"]) if leaders else left_out
    led = dict.fromkeys((*LEADER_ROWS, "consensus"), left_out) | (check_leaders(setting, results) if leaders else {})
    results |= {key: led[key] for key in LEADER_ROWS}
    results |= _judge_by_c(setting, results, led) if setting.is_judged_by_c else _judge_by_w(setting, results)
    if setting.has_matrices:
        results["edges_used"] = check_edges(setting)
    if results["steady"].holds:  # a short run is read beyond its end to find its period
        results["steady"] = results["steady"]._replace(value=f"one phase, {name_steps(range(setting.steps))}")
    checks = {}
    for key, (assumption, consequence) in ASSUMPTIONS.items():
        result = results[key]
        value = result.value + (" (estimate)" if result.method == "estimate" else "")
        checks[key] = Check(assumption, value, result.holds, consequence, result.low, result.largest, result.method)
    return Checks(setting, checks)


def _check_base(setting: Setting) -> dict[str, Result]:
    results = dict.fromkeys(ASSUMPTIONS, undefined(setting.obstacle) if setting.obstacle else WRONG_ROWS)
    if setting.obstacle:
        return results | _check_declared_exchanges(setting)
    results |= check_every_step(setting)
    for number, part in enumerate(setting.parts, start=1):  # the worst part need not be the worst in every respect
        for key, result in check_every_step(part).items():
            if results[key].holds and result.holds is False:
                results[key] = result._replace(value=f"{result.value} in part {number}")
    search = WindowSearch(setting)
    results |= check_long_run(setting, results)
    results |= check_window(setting, search, results)
    return results | check_bound(setting, search, results)


def _check_declared_exchanges(setting: Setting) -> dict[str, Result]:
    """Without matrices, the messages of a synchronous method still show which workers are connected."""
    if setting.matrix is not None or setting.algorithm.asynchronous:
        return {}
    reading, names = setting.reading, setting.worker_names
    phases = []
    for phase in reading.declared.phases:
        groups = reading.declared_groups(phase)
        phases.append(PhaseResult(phase.steps, groups, check_connectivity(groups, names), undefined("")))
    connected, _, steady = join_phases(phases)
    return {"connected": connected, "steady": steady}


def _judge_by_w(setting: Setting, results: dict[str, Result]) -> dict[str, Result]:
    """The rows on a method without leaders, which repeat those on W."""
    mean, consensus = results["w_columns"], results["base_rate"]
    if setting.matrix is None and setting.reading.behaviour.weight and results["w_rows"].holds is False:
        missing = undefined("push-sum needs connected workers and columns that sum to 1")
        consensus = results.get("push_sum_rate", missing)
        if setting.reading.behaviour.moves_mean and mean.holds:
            mean = undefined("push-sum preserves only a weighted mean, so single steps move the mean model", False)
    return {"mean_preserved": mean, "consensus": consensus, "method_bound": results["bound"]}


def _judge_by_c(setting: Setting, results: dict[str, Result], led: dict[str, Result]) -> dict[str, Result]:
    """The rows on a method with leaders, central models or stored copies."""
    rows: dict[str, Result] = {key: led[key] for key in ("connected", "steady", "consensus") if key in led}
    if "connected" not in led and not setting.obstacle and (declared := _check_declared_exchanges(setting)):
        # Without the matrices C, only the base algorithm's W shows that the messages have an effect.
        rows |= declared
        if declared["connected"].holds and not results["connected"].holds:
            rows["connected"] = undefined("messages pass between all workers, but W does not connect them")
    mean = led["mixing_columns"]
    if mean.method == "none":
        return rows | {"mean_preserved": mean, "method_bound": mean}
    behaviour = setting.reading.behaviour
    if mean.holds is False and (behaviour.remembers_scores or behaviour.copies) and not behaviour.moves_mean:
        mean = undefined("some values of its state would move the mean, but a short run did not")
    if behaviour.copies or setting.algorithm.centres:
        bound = WRONG_UPDATE
    elif mean.holds and setting.leading == CORE and setting.has_closed_form:
        bound = results["bound"]
    else:
        chosen = "that the losses choose" if setting.has_leaders else "that the update draws"
        bound = undefined(f"it is not proved for weights {chosen}", False if mean.holds is False else None)
    return rows | {"mean_preserved": mean, "method_bound": bound}
