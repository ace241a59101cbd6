"""The first lines of ``experiments.check_assumptions``: the answers about the method, and the verdict on the paper."""

from collections.abc import Mapping

import numpy as np

from aldsgd.support.errors import amount, plain
from aldsgd.theory.assumptions import Check, check_assumptions
from aldsgd.theory.description import describe, method_title
from aldsgd.theory.sequence import ProbeResult
from aldsgd.theory.setting import Setting
from aldsgd.theory.timeline import name_steps
from aldsgd.tracking.certified import edits


def paper_verdict(checks: Mapping[str, Check]) -> dict[str, str]:
    """Return a reviewer's four questions about the paper, with the answers from the checks of its setting."""
    baseline = check_assumptions(Setting(graph="paper:100:A", base="authors"), leaders=False)["connected"]
    schedule, bound = checks["connected"], checks["method_bound"]
    connection = "connects all workers" if schedule.holds else f"leaves groups: {schedule.value}"
    mean = {True: "preserves", False: "does not preserve", None: "may or may not preserve"}
    applies = {True: "applies", False: "does not apply", None: "is not shown to apply"}
    return {
        "Baseline": f"In the authors' D-PSGD on graph A, which we infer to be the paper's baseline, {baseline.value}.",
        "AL-DSGD": f"Its schedule rotates graphs A and B, and {connection}.",
        "Its mixing": f"With leaders, it {mean[checks['mean_preserved'].holds]} the mean model.",
        "Convergence": f"The standard bound {applies[bound.holds]}.",
    }


def summarise(setting: Setting, checks: Mapping[str, Check]) -> dict[str, str]:
    """Answer the main questions about the method that was named."""
    answer = {"Method": _name_method(setting)}
    answer |= (_summarise_led_method if setting.is_judged_by_c else _summarise_matrices)(setting, checks)
    if checks["steady"].holds is not None:
        answer["Run"] = checks["steady"].value
    if (setting.matrix is None or setting.has_leaders) and edits():
        answer["Edited code"] = ", ".join(edit.partition(":")[0] for edit in edits())
    return answer


def _name_method(setting: Setting) -> str:
    """A graph alone stands for its base algorithm, whose verdicts could be mistaken for those of AL-DSGD."""
    if setting.method is None and setting.matrix is None and not setting.has_leaders:
        return f"{method_title(setting)}, without leaders; add --method aldsgd to check AL-DSGD on this graph"
    return method_title(setting)


def summarise_base(setting: Setting, checks: Mapping[str, Check]) -> dict[str, str]:
    """Answer the same questions about the base algorithm of a method with leaders; empty for any other method."""
    if not setting.has_leaders or setting.base_reading is None:
        return {}
    if setting.obstacle:
        return {"Base algorithm": f"unknown, because {setting.obstacle}"}
    mean = "keeps the mean model" if checks["w_columns"].holds else f"moves the mean: {_worst_sum(setting, 'column')}"
    answer = {
        "Base algorithm": f"Without leaders, it {mean}.",
        "Its consensus": _consensus(setting, checks, "base_rate"),
    }
    if speed := _speed(checks):
        answer["Its speed"] = "; ".join(f"{label.lower()}: {text}" for label, text in speed.items())
    return answer


def _summarise_led_method(setting: Setting, checks: Mapping[str, Check]) -> dict[str, str]:
    connected, mean, worst = (checks[key] for key in ("connected", "mean_preserved", "worst_rate"))
    answer = {"Connected": _yes_or_no(connected, connected.value)}
    if checks["edges_used"].holds is not None:
        answer["Edges"] = checks["edges_used"].value
    is_square = not (setting.algorithm.centres or setting.reading.behaviour.copies)
    reason = "the columns of C do not sum to 1" if is_square else "the workers are pulled toward other models"
    answer["Mean preserved"] = _yes_or_no(mean, f"{reason} ({mean.value})")
    answer["Consensus"] = _consensus_with_leaders(setting, checks)
    if worst.method != "none" and setting.has_leaders:
        chosen = "leaders" if setting.reading.behaviour.has_any_leaders else "losses"
        answer["Worst case"] = f"{worst.value}, if an adversary chooses the {chosen}"
    return answer


def _yes_or_no(check: Check, reason: str) -> str:
    return _unknown(check) if check.holds is None else "yes" if check.holds else f"NO, {reason}"


def _consensus_with_leaders(setting: Setting, checks: Mapping[str, Check]) -> str:
    rate = checks["consensus"]
    if not rate.holds:
        return _unknown(rate) if rate.holds is None else _no_consensus(rate)
    losses = " for any leaders" if setting.reading.behaviour.remembers_scores else " for random losses"
    return f"yes, with the contraction rate {rate.value}{losses * setting.has_leaders}"


def _no_consensus(rate: Check) -> str:
    return f"NO, the differences {'grow' if rate.low > 1 + 1e-9 else 'oscillate or persist'} ({rate.value})"


def _summarise_matrices(setting: Setting, checks: Mapping[str, Check]) -> dict[str, str]:
    answer = {} if setting.probed is None else {"Probe": _probe(setting.probed)}
    if setting.obstacle:
        connected = _yes_or_no(checks["connected"], checks["connected"].value)
        return answer | {"Connected": connected, "Consensus": _unknown(checks["consensus"])}
    parts = [summarise(part, check_assumptions(part, leaders=False)) for part in setting.parts]
    for number, (part, found) in enumerate(zip(setting.parts, parts, strict=True), start=1):
        verdicts = (f"{line.lower()}: {found[line]}" for line in ("Connected", "Mean preserved", "Consensus"))
        answer[f"Part {number}"] = "; ".join([part.matrix.name, *verdicts])
    edges = checks["edges_used"]
    answer |= {
        "Connected": _connected(setting, checks),
        "Edges": "add --graph to find unused edges" if edges.holds is None else edges.value,
        **_direction(setting),
        "Mean preserved": _mean_preserved(setting, checks),
        "Consensus": _consensus(setting, checks, "consensus"),
        **_speed(checks),
    }
    for number, found in enumerate(parts, start=1):
        if not found["Mean preserved"].startswith("yes"):
            answer["Mean preserved"] = f"{found['Mean preserved']} (part {number})"
    if edges.holds is None and setting.graph is not None:  # a schedule has no other edges than its own
        del answer["Edges"]
    return answer


def _speed(checks: Mapping[str, Check]) -> dict[str, str]:
    """The lines on how fast W brings the workers together."""
    gap, tau, answer = checks["spectral_gap"], checks["tau"], {}
    if gap.holds:
        answer["Spectral gap"] = gap.value
    if tau.holds:
        answer["Contraction"] = f"{checks['tau_factor'].value} over each block of τ = {amount(int(tau.low), 'step')}"
    elif tau.holds is None and checks["base_rate"].holds:
        answer["Contraction"] = _unknown(tau)
    return answer


def describe_input(setting: Setting) -> str:
    """Say in a few words what was checked."""
    if setting.alphas:
        graph, base = (line.split(maxsplit=1)[1] for line in describe(setting)[:2])
        return f"{base}, on {graph}"
    if len(setting.phases) > 1:
        return f"{len(setting.phases)} phases on {setting.worker_count} workers"
    steps = amount(len(setting.matrices), "step")
    is_period = setting.is_one_period and not setting.sequence.is_after_split
    return f"{'a period of ' if is_period else ''}{steps} on {setting.worker_count} workers"


def _unknown(check: Check) -> str:
    if check.method == "estimate":
        return f"unknown, because the interval includes 1: {check.value}"
    return f"unknown, because {check.value.removeprefix('none: ')}"


def _probe(result: ProbeResult) -> str:
    if result.fault:
        return result.fault
    steps, workers, _ = result.matrices.shape
    if result.parts:
        worst = [part.name for part in result.parts].index(result.name) + 1
        return (
            f"the averaging is linear and has no memory, over {amount(steps, 'step')} on {workers} ranks, but "
            f"{len(result.parts)} parts of the model have different matrices; the verdict is that of the worst, part "
            f"{worst}"
        )
    if np.allclose(result.matrices, np.eye(workers), rtol=0, atol=1e-7):
        return (
            f"the averaging changes nothing in {amount(steps, 'step')}; check that it writes its result back to the "
            "model, and that it starts within so many steps"
        )
    return f"the averaging is linear and has no memory, over {amount(steps, 'step')} on {workers} ranks"


def _connected(setting: Setting, checks: Mapping[str, Check]) -> str:
    groups, sequence = setting.groups, setting.sequence
    if checks["connected"].holds is None:
        if not sequence.is_inconclusive:
            return _unknown(checks["connected"])
        seen = "connect all workers" if groups.connected else f"leave {groups.describe(setting.worker_names, most=16)}"
        return f"{_unknown(checks['connected'])}; they {seen}"
    if groups.connected:
        return f"yes{_in_long_run(setting)}"
    text = f"NO, there are {groups.describe(setting.worker_names)}{_in_long_run(setting)}"
    if sequence.is_after_split:
        first = "step connects" if sequence.first_step == 1 else f"{sequence.first_step} steps connect"
        text += f"; only the first {first} more workers"
    return text


def _in_long_run(setting: Setting) -> str:
    steps = setting.sequence.steps
    return f" in {name_steps(steps)}" if steps is not None and len(setting.phases) > 1 else ""


def _direction(setting: Setting) -> dict[str, str]:
    """A graph is undirected, so an edge that carries models one way counts as used, although that may be a mistake."""
    if setting.matrix is None or not setting.intended_graphs:
        return {}
    receives = np.count_nonzero(setting.matrices, axis=0) > 0
    one_way = int((receives & ~receives.T).sum())
    return {"Direction": f"models pass in one direction only on {amount(one_way, 'edge')}"} if one_way else {}


def _mean_preserved(setting: Setting, checks: Mapping[str, Check]) -> str:
    if checks["w_columns"].holds:
        return _yes_or_no(checks["mean_preserved"], checks["mean_preserved"].value.removeprefix("none: "))
    is_push_sum = setting.probed is not None and setting.probed.is_push_sum
    if is_push_sum:
        return "yes in the limit, as in push-sum: single steps move the mean, but the workers converge to the first one"
    if is_push_sum is None:
        return f"unknown: {_worst_sum(setting, 'column')}, which is no fault in push-sum; more --steps would decide"
    return f"NO, {_worst_sum(setting, 'column')}"


def _worst_sum(setting: Setting, line: str) -> str:
    """Name the row or the column whose sum is furthest from 1."""
    axis = 1 if line == "column" else 2
    phase = max(setting.phases, key=lambda each: np.abs(each.seen.sum(axis=axis) - 1).max())
    sums = phase.seen.sum(axis=axis)
    place, worker = map(int, np.unravel_index(np.abs(sums - 1).argmax(), sums.shape))
    if phase.steps is not None and (phase.is_sample or phase.is_abridged):
        when = f" within {name_steps(phase.steps)}"
    elif phase.steps is not None:
        when = f" at step {phase.steps[place]}" if len(sums) > 1 or len(setting.phases) > 1 else ""
    else:
        first = phase.first_step if phase.is_sample or phase.is_after_split else 0
        when = f" at step {first + place}" if len(sums) > 1 else ""
    return f"{line} {plain(setting.worker_names[worker])} of W sums to {sums[place, worker]:.7g}{when}"


def _consensus(setting: Setting, checks: Mapping[str, Check], key: str) -> str:
    rate, exact, groups = checks[key], checks["exact_consensus"], setting.groups
    if rate.holds is None and (checks["w_rows"].holds or checks["connected"].holds is None):
        return _unknown(rate)
    if len(groups.sources) > 1:
        return "NO, because the groups keep separate models"
    if rate.holds is None:
        is_push_sum = setting.matrix is None and setting.reading.behaviour.weight
        return _unknown(rate) if is_push_sum else _consensus_with_wrong_rows(setting, checks)
    if not rate.holds:
        return _no_consensus(rate)
    speed = f"{exact.value}{_in_long_run(setting)}" if exact.holds else f"with the contraction rate {rate.value}"
    speed = speed if checks["w_rows"].holds else f"by push-sum, {speed}"
    return f"yes, {speed}" + ("" if groups.connected else ", but only on the model of the group that receives nothing")


def _consensus_with_wrong_rows(setting: Setting, checks: Mapping[str, Check]) -> str:
    if checks["spectral_gap"].holds:
        return "only with push-sum, because the columns of W sum to 1 and its rows do not; for X W, transpose W"
    if checks["w_columns"].holds and not setting.groups.connected:
        return "NO: the rows of W do not sum to 1, and push-sum needs connected workers"
    is_adjacency = setting.probed is None and np.isin(setting.matrices, (0, 1)).all()
    hint = "; pass an adjacency matrix as --graph" if is_adjacency else ""
    return f"not computed, because {_worst_sum(setting, 'row')}{hint}"
