"""The question of each of the paper's experiments, and its answer in one sentence from the recorded runs.

An answer is empty if the results folder lacks its runs. The verdicts are those of CLAIMS.md.
"""

from collections.abc import Callable
from pathlib import Path
from typing import NamedTuple

from experiments.report.captions import listed
from experiments.report.full_size_claims import recorded_gain, summarize_bytes, summarize_speed
from experiments.report.paper import main_result, wording
from experiments.report.paper.base_gains import ON_MATCHA
from experiments.report.paper.full_size import MATCHA, matcha_threshold, sparse_outcome
from experiments.report.paper.full_size_curves import (
    ALL_SOURCES,
    DENSE,
    MEDIUM,
    SPARSE,
    SPARSEST,
    load_levels,
    measure_progress,
)
from experiments.report.paper.main_result import AL_DSGD, BASELINE, CONTROL, EVERY_EDGE, Gains
from experiments.shared.trials import AUTHORS, EQUAL_TERMS
from experiments.study.catalogue import load_study
from experiments.study.results import worst_worker

_REPRODUCES = {"yes": "reproduces", "partly": "partly reproduces", "no": "does not reproduce"}
_SOURCES = {
    "from reconnecting the workers": ", but only because that baseline disconnects two of the eight workers",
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
    outcome = _REPRODUCES[main_result.reproduction_verdict(gains)]
    return f"Against the baseline in its code, AL-DSGD's announced gain {outcome}{source}."


def corrected_gain(root: Path) -> float | None:
    """Return the worst worker's gain, in points, from using every edge, or None if that run is missing."""
    results = load_study("main_result").load(root, "paper")
    corrected = results.find(EVERY_EDGE, AUTHORS)
    gain = results.gain(corrected, worst_worker) if corrected else None
    return None if gain is None else 100 * gain.mean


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
        f"{summary.verdict}: the table's gains compare runs with and without rotation, and against the control of "
        f"experiment 1, which also rotates, AL-DSGD's mean worker is {abs(lead):.1f} points "
        f"{'ahead' if lead > 0 else 'behind'} on average over training."
    )


def _answer_sparsity(root: Path) -> str:
    levels = load_levels(root, ALL_SOURCES)
    dense, sparse = (recorded_gain(levels, level, AL_DSGD, BASELINE) for level in (DENSE, SPARSE))
    if dense is None or sparse is None:
        return ""
    gains = [f"{dense:+z.2f} points on two graphs of 12 edges", f"{sparse:+z.2f} on three graphs of 7 edges"]
    if (medium := recorded_gain(levels, MEDIUM, AL_DSGD, BASELINE)) is not None:
        gains.insert(1, f"{medium:+z.2f} on two graphs of 9 edges")
    answer = (
        f"{sparse_outcome(sparse)}: over the authors' D-PSGD, which disconnects more workers on sparser graphs, the "
        f"mean worker gains {listed(gains)}"
    )
    if (over_matcha := recorded_gain(levels, SPARSEST, ON_MATCHA, MATCHA)) is not None:
        answer += f"; with 5 edges, MATCHA also disconnects workers, and the gain over it is {over_matcha:+z.2f}"
    return f"{answer}."


def _answer_communication(root: Path) -> str:
    if (summary := summarize_bytes(load_levels(root))) is None:
        return ""
    return (
        f"{summary.verdict.partition(':')[0]}: compared with its base algorithm, AL-DSGD sends {summary.number} (the "
        "table counts only until the target is first reached)."
    )


def _answer_ablation(root: Path) -> str:
    results = load_study("ablation").load(root, "mid")
    rows = [results.find("rotation only", AUTHORS), results.find("AL-DSGD", EQUAL_TERMS)]
    rotation, leaders = (results.gain(row, worst_worker) if row else None for row in rows)
    if rotation is None or leaders is None:
        return ""
    return (
        f"With the small ResNet, adding rotation to the authors' D-PSGD changes the worst worker's accuracy by "
        f"{wording.difference(rotation)} points, and adding the leaders to a D-PSGD that connects all workers changes "
        f"it by {wording.difference(leaders)}."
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
