"""The question of each of the paper's experiments, and its answer in one sentence from the recorded runs.

An answer is empty if the results folder lacks its runs. The verdicts are those of CLAIMS.md.
"""

from collections.abc import Callable
from pathlib import Path
from typing import NamedTuple

from experiments.report.full_size_claims import recorded_gain, summarize_bytes, summarize_speed
from experiments.report.paper import main_result
from experiments.report.paper.base_gains import ON_MATCHA
from experiments.report.paper.full_size import MATCHA, matcha_threshold, sparse_outcome
from experiments.report.paper.full_size_curves import DENSE, SPARSE, load_levels, measure_progress
from experiments.report.paper.main_result import AL_DSGD, BASELINE, CONTROL, Gains
from experiments.shared.trials import AUTHORS
from experiments.study.catalogue import load_study
from experiments.study.results import worst_worker

_REPRODUCES = {"yes": "reproduces", "partly": "partly reproduces", "no": "does not reproduce"}
_SOURCES = {
    "from reconnecting the workers": ", but it comes from a baseline that disconnects two of the eight workers",
    "from the leaders": ", and it comes from the leaders",
}


class Question(NamedTuple):
    """A question, and the function that answers it from a results folder."""

    text: str
    answer: Callable[[Path], str]


def main_gains(root: Path) -> Gains | None:
    """Return the gains of the pre-registered runs, or None if one of the three is missing."""
    gains = main_result.preregistered_gains(
        main_result.preregistered_rows(load_study("main_result").load(root, "paper"))
    )
    return gains if gains and gains.control_worst is not None else None


def finding(gains: Gains) -> str:
    """Return the two pre-registered verdicts as one sentence."""
    source = _SOURCES.get(main_result.source_verdict(gains) or "", "")
    return f"The announced gain of AL-DSGD {_REPRODUCES[main_result.reproduction_verdict(gains)]}{source}."


def _answer_main_result(root: Path) -> str:
    if (gains := main_gains(root)) is None:
        return ""
    return (
        f"{main_result.reproduction_verdict(gains).capitalize()}: the worst worker gains {gains.worst:+z.2f} points "
        f"(announced: +{main_result.ANNOUNCED['worst']}), and it gains {gains.control_worst:+z.2f} in the control, "
        "which reconnects the workers by rotation and has no leaders."
    )


def _answer_final_accuracy(root: Path) -> str:
    levels = load_levels(root)
    over_dpsgd = recorded_gain(levels, SPARSE, AL_DSGD, BASELINE)
    over_matcha = recorded_gain(levels, SPARSE, ON_MATCHA, MATCHA)
    if over_dpsgd is None or over_matcha is None:
        return ""
    return (
        f"On a sparse graph, the mean worker gains {over_dpsgd:+z.2f} points over the authors' D-PSGD, which "
        f"disconnects workers, and its gain of {over_matcha:+z.2f} over MATCHA {matcha_threshold(over_matcha)}."
    )


def _answer_convergence(root: Path) -> str:
    levels = load_levels(root)
    if (summary := summarize_speed(levels)) is None:
        return ""
    progress = measure_progress(levels)
    lead = progress[DENSE, AL_DSGD].average_accuracy - progress[DENSE, CONTROL].average_accuracy
    return (
        f"{summary.verdict}: averaged over training, AL-DSGD's mean worker is {abs(lead):.1f} points "
        f"{'ahead of' if lead > 0 else 'behind'} the control of experiment 1, and the gains below include rotation."
    )


def _answer_sparsity(root: Path) -> str:
    levels = load_levels(root)
    dense, sparse = (recorded_gain(levels, level, AL_DSGD, BASELINE) for level in (DENSE, SPARSE))
    if dense is None or sparse is None:
        return ""
    return (
        f"{sparse_outcome(sparse)}: over the authors' D-PSGD, the mean worker gains {sparse:+z.2f} points with 7 "
        f"edges, where that baseline disconnects more workers, and {dense:+z.2f} with 12."
    )


def _answer_communication(root: Path) -> str:
    if (summary := summarize_bytes(load_levels(root))) is None:
        return ""
    return f"{summary.verdict.partition(':')[0]}: compared with its base algorithm, AL-DSGD sends {summary.number}."


def _answer_ablation(root: Path) -> str:
    results = load_study("ablation").load(root, "mid")
    rows = [results.find(label, AUTHORS) for label in ("rotation only", "leaders only")]
    rotation, leaders = (results.gain(row, worst_worker) if row else None for row in rows)
    if rotation is None or leaders is None:
        return ""
    return (
        f"Added to the authors' D-PSGD with the small ResNet, rotation alone gives the worst worker "
        f"{100 * rotation.mean:+z.2f} points, and the leaders alone give it {100 * leaders.mean:+z.2f}."
    )


#: Name of a script -> its question.
QUESTIONS = {
    "main_result": Question("Does the announced gain reproduce?", _answer_main_result),
    "final_accuracy": Question("Is AL-DSGD more accurate than D-PSGD and MATCHA?", _answer_final_accuracy),
    "convergence": Question("Does AL-DSGD converge faster?", _answer_convergence),
    "sparsity": Question("Is the gain larger on sparse graphs?", _answer_sparsity),
    "communication": Question("Does AL-DSGD need less communication?", _answer_communication),
    "ablation": Question("Which part of AL-DSGD matters?", _answer_ablation),
}
