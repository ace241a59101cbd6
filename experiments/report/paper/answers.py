"""What the scripts print below their tables: one answer to each question, and on request the verdicts by seed.

An answer applies a pre-registered rule to all recorded seeds. The pre-registration promises separate verdicts on seed 0
and on the further seeds, which its page and ``--details`` show.
"""

from collections.abc import Mapping
from functools import partial
from pathlib import Path

import pandas as pd

from aldsgd.logs import final_values, paired_gains
from aldsgd.records.listings import MissingRuns
from aldsgd.support.commands import call
from aldsgd.tables.cells import Table
from aldsgd.tables.means import GAIN
from experiments.report.paper import rules
from experiments.report.paper.full_size import FURTHER_SEEDS, FullSizeRuns
from experiments.report.paper.full_size_curves import judge_bytes, judge_speed
from experiments.report.paper.rules import Rules, Verdict
from experiments.shared.trials import AUTHORS, EQUAL_TERMS

SPEED_QUESTION, BYTES_QUESTION = "Does AL-DSGD converge faster?", "Does AL-DSGD need less communication?"
ABLATION_QUESTION = "Which part of AL-DSGD matters?"
_RUNS = (
    "These answers use the paper's network with 200 epochs, and every recorded seed. ± gives the 95 % interval, and "
    "a gain without it comes from one seed."
)
_CONJECTURE = "The paper's actual baseline is unknown, so this pairing of runs is our conjecture."


def _paragraphs(questions: Rules, runs: FullSizeRuns) -> list[str]:
    return [f"{question} {verdict}" for question, verdict in rules.apply(questions, runs).items()]


def answers(questions: Rules, log: pd.DataFrame) -> list[str]:
    """Return each question with its answer, from a script's log at preset paper."""
    return [*_paragraphs(questions, FullSizeRuns.among(log)), _RUNS]


def verdicts_of_seed_0(questions: Rules, log: pd.DataFrame) -> list[str]:
    """Return the pre-registered verdicts under a heading, or nothing if there is no other seed."""
    if log["seed"].eq(0).all():
        return []
    return ["Pre-registered verdicts on seed 0 alone:", *_paragraphs(questions, FullSizeRuns.among(log).only([0]))]


def dissent(runs: FullSizeRuns) -> str:
    """Return a sentence if some seeds of the main experiment are left out of its answers, or contradict them."""
    if runs.devices_disagree:
        return "The further seeds differ from seed 0 by more than a pre-registered tolerance, and are left out."
    parts = runs, runs.only([0]), runs.only(FURTHER_SEEDS)
    try:
        outcomes = {(rules.judge_reproduction(part).outcome, rules.judge_source(part).outcome) for part in parts}
    except MissingRuns:
        return ""
    return "The pre-registered verdicts on seed 0 and on the further seeds do not all agree." * (len(outcomes) > 1)


def main_answers(log: pd.DataFrame) -> list[str]:
    runs = FullSizeRuns.among(log)
    paragraphs = _paragraphs(rules.DENSE_GRAPH, runs)
    if len(runs.seeds("al_dsgd", "control")) > 1:
        paragraphs[2:2] = _paragraphs({rules.LEADERS_QUESTION: rules.judge_leaders}, runs)
    by_seed = "--details adds the verdicts by seed." if runs.has_further_seeds else ""
    return [*paragraphs, " ".join(filter(None, (_RUNS, dissent(runs), by_seed, _CONJECTURE)))]


def main_verdicts_by_seed(log: pd.DataFrame) -> list[str]:
    runs = FullSizeRuns.among(log)
    further = ["Pre-registered verdicts on the further seeds:", *_paragraphs(rules.FURTHER, runs)]
    return [*verdicts_of_seed_0(rules.DENSE_GRAPH, log), *(further if runs.has_further_seeds else [])]


def verdicts_by_seed_table(root: Path) -> Table:
    runs = FullSizeRuns.load(root)
    parts: dict[str, Mapping[str, Verdict]] = {
        "seed 0": rules.apply(rules.DENSE_GRAPH, runs.only([0])),
        "further seeds": rules.apply(rules.FURTHER, runs),
    }
    lines = [
        {"rule for": seeds, "question": question, "verdict": f"**{outcome}.** {evidence}".rstrip()}
        for seeds, verdicts in parts.items()
        for question, (outcome, evidence) in verdicts.items()
    ]
    caption = "The separate verdicts on the main experiment. Differences are in percentage points."
    return Table.of(caption, lines, is_markdown=True)


def _answer_from_curves(question: Rules, log: pd.DataFrame) -> list[str]:
    """These questions also need the runs of ``main_result``, which the script's own log lacks."""
    folders = log.attrs["folders"]
    command = call("tables", "--table", "full_size_curves", results=folders[0])
    note = "This answer has no pre-registered rule, and also uses the runs of main_result. Its numbers are printed by:"
    return [*_paragraphs(question, FullSizeRuns.load(*folders)), f"{note} {command}"]


speed_answer = partial(_answer_from_curves, {SPEED_QUESTION: judge_speed})
bytes_answer = partial(_answer_from_curves, {BYTES_QUESTION: judge_bytes})


def describe_parts(log: pd.DataFrame) -> str:
    """Return what rotation and the leaders change in the ablation at preset mid, or "" if either is not recorded."""
    gains = paired_gains(final_values(log), ["worst"])
    rotation, leaders = (
        gains["worst"][gains["method"].eq(method) & gains["comparison"].eq(comparison)]
        for method, comparison in (("rotation only", AUTHORS), ("AL-DSGD on D-PSGD", EQUAL_TERMS))
    )
    if rotation.empty or leaders.empty:
        return ""
    if rotation.hasnans or leaders.hasnans:
        return "There is no answer, because a run that it needs diverged."
    return (
        f"With the small ResNet, adding rotation to the authors' D-PSGD changes the worst worker's accuracy by "
        f"{GAIN.of(rotation)} points, and adding the leaders to a D-PSGD that connects all workers changes it by "
        f"{GAIN.of(leaders)}."
    )


def ablation_answer(log: pd.DataFrame) -> list[str]:
    return [f"{ABLATION_QUESTION} {parts}"] if (parts := describe_parts(log)) else []
