"""The question of each of the paper's experiments, and its answer on the page. The verdicts are those of CLAIMS.md."""

from collections.abc import Callable
from pathlib import Path
from typing import NamedTuple

from aldsgd.records.listings import MissingRuns
from experiments.report.claim_verdicts import judge_sparsity
from experiments.report.paper import rules, wording
from experiments.report.paper.full_size import FullSizeRuns
from experiments.report.paper.full_size_curves import judge_bytes, judge_speed
from experiments.shared.trials import AUTHORS, EQUAL_TERMS
from experiments.study.catalogue import load_study

_REPRODUCES = {"Yes": "reproduces", "Partly": "partly reproduces", "No": "does not reproduce"}
_SOURCES = {
    rules.RECONNECTING: ", but only because that baseline disconnects two of the eight workers",
    rules.LEADERS: ", and it comes from the leaders",
}


class Question(NamedTuple):
    """A question, and the function that answers it from a results folder or raises ``MissingRuns``.

    If the experiment's own table lacks the deciding numbers, ``evidence`` names their columns in the table
    `full_size_curves`, and ``note`` explains them.
    """

    text: str
    answer: Callable[[Path], object]
    evidence: tuple[str, ...] = ()
    note: str = ""


def finding(runs: FullSizeRuns) -> str:
    """Return the two pre-registered verdicts on the main result as one sentence."""
    outcome, source = rules.judge_reproduction(runs).outcome, rules.judge_source(runs).outcome
    baseline = "against the baseline that we infer from its code"
    return f"AL-DSGD's announced gain {_REPRODUCES[outcome]} {baseline}{_SOURCES.get(source, '')}."


def _answer_main_result(root: Path) -> str:
    runs = FullSizeRuns.load(root)
    control = runs.gain("control", "worst")
    return f"{rules.judge_reproduction(runs)} Without leaders, the control's worst worker gains {control:+z.2f}."


def _answer_final_accuracy(root: Path) -> str:
    runs = FullSizeRuns.load(root)
    return (
        f"On graphs of 7 edges, the mean worker gains {runs.gain('sparse_al_dsgd'):+z.2f} points over the authors' "
        f"D-PSGD, which disconnects workers, and {runs.gain('sparse_on_matcha'):+z.2f} over MATCHA, which does not. "
        "Both gains include rotation."
    )


def _answer_ablation(root: Path) -> str:
    results = load_study("ablation").load(root, "mid")
    rows = [results.find("rotation only", AUTHORS), results.find("AL-DSGD", EQUAL_TERMS)]
    rotation, leaders = (results.gain(row, "worst") if row else None for row in rows)
    if rotation is None or leaders is None:
        raise MissingRuns("the ablation is not recorded at preset mid")
    return (
        f"With the small ResNet, adding rotation to the authors' D-PSGD changes the worst worker's accuracy by "
        f"{wording.difference(rotation)} points, and adding the leaders to a D-PSGD that connects all workers changes "
        f"it by {wording.difference(leaders)}."
    )


#: Name of a script -> its question.
QUESTIONS = {
    "main_result": Question("Does the announced gain reproduce?", _answer_main_result),
    "final_accuracy": Question("Is AL-DSGD more accurate than D-PSGD and MATCHA?", _answer_final_accuracy),
    "convergence": Question(
        "Does AL-DSGD converge faster?",
        lambda root: judge_speed(FullSizeRuns.load(root)),
        evidence=("mean worker", "worst worker", "training loss"),
        note="Test accuracy (%) and training loss of single full-size runs, averaged over all evaluations. AL-DSGD "
        "differs from the control only in its leaders, whereas its gains in the next table also include rotation.",
    ),
    "sparsity": Question("Is the gain larger on sparse graphs?", judge_sparsity),
    "communication": Question(
        "Does AL-DSGD need less communication?",
        lambda root: judge_bytes(FullSizeRuns.load(root)),
        evidence=("GB to reach", "GB to stay"),
        note="Bytes that all workers of a full-size run send until the mean worker first reaches 95 % of the "
        "baseline's final accuracy, and until it stays above that. A saving must show in both columns.",
    ),
    "ablation": Question("Which part of AL-DSGD matters?", _answer_ablation),
}
