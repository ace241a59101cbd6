"""What the scripts print below their tables: one answer to each question, and on request the verdicts by seed.

An answer applies a pre-registered rule to all recorded seeds. The pre-registration promises separate verdicts on seed 0
and on the further seeds, which its page and ``--details`` show.
"""

from collections.abc import Mapping
from pathlib import Path

from aldsgd.support.commands import call
from aldsgd.tables.cells import Table
from experiments.report.paper import further_seeds, rules
from experiments.report.paper.full_size import FullSizeRuns
from experiments.report.paper.main_seeds import CONFIGS, FURTHER_SEEDS, MainSeeds
from experiments.report.paper.rules import Rules, Verdict
from experiments.study.catalogue import BUNDLED
from experiments.study.results import Results

SPEED_QUESTION, BYTES_QUESTION = "Does AL-DSGD converge faster?", "Does AL-DSGD need less communication?"
_RUNS = (
    "These answers use the paper's network with 200 epochs, and every recorded seed. ± gives the 95 % interval, and "
    "a gain without it comes from one seed."
)
_CONJECTURE = "The paper's actual baseline is unknown, so this pairing of runs is our conjecture."


def _paragraphs(verdicts: Mapping[str, Verdict]) -> list[str]:
    return [f"{question} {verdict}" for question, verdict in verdicts.items()]


def answers(questions: Rules, results: Results) -> list[str]:
    """Return each question with its answer, from a script's results at preset paper."""
    return [*_paragraphs(rules.apply(questions, FullSizeRuns.among(results.rows))), _RUNS]


def verdicts_of_seed_0(questions: Rules, results: Results) -> list[str]:
    """Return the pre-registered verdicts under a heading, or nothing if there is no other seed."""
    if all(seed == 0 for _, seed, _ in results):
        return []
    verdicts = rules.apply(questions, FullSizeRuns.among(results.rows).only([0]))
    return ["Pre-registered verdicts on seed 0 alone:", *_paragraphs(verdicts)]


def dissent(runs: FullSizeRuns) -> str:
    """Return a sentence if some seeds of the main experiment are left out of its answers, or contradict them."""
    if runs.main.devices_disagree:
        return "The further seeds differ from seed 0 by more than a pre-registered tolerance, and are left out."
    if 0 not in runs.main.complete_seeds or not runs.main.further.complete_seeds:
        return ""
    outcomes = {
        (rules.judge_reproduction(part).outcome, rules.judge_source(part).outcome)
        for part in (runs, runs.only([0]), runs.only(FURTHER_SEEDS))
    }
    return "The pre-registered verdicts on seed 0 and on the further seeds do not all agree." * (len(outcomes) > 1)


def main_answers(results: Results) -> list[str]:
    runs = FullSizeRuns.among(results.rows)
    paragraphs = _paragraphs(rules.apply(rules.DENSE_GRAPH, runs))
    pooled = MainSeeds({name: runs.runs[name] for name in CONFIGS})
    leaders = further_seeds.answer(further_seeds.LEADERS_QUESTION, pooled)
    if leaders.outcome != rules.WAITING:
        paragraphs.insert(2, f"{further_seeds.LEADERS_QUESTION} {leaders}")
    by_seed = "--details adds the verdicts by seed." if runs.main.further.has_runs else ""
    return [*paragraphs, " ".join(filter(None, (_RUNS, dissent(runs), by_seed, _CONJECTURE)))]


def _further_verdicts(runs: FullSizeRuns) -> dict[str, Verdict]:
    return {question: further_seeds.answer(question, runs.main) for question in further_seeds.RULES}


def main_verdicts_by_seed(results: Results) -> list[str]:
    runs = FullSizeRuns.among(results.rows)
    further = ["Pre-registered verdicts on the further seeds:", *_paragraphs(_further_verdicts(runs))]
    return [*verdicts_of_seed_0(rules.DENSE_GRAPH, results), *(further if runs.main.further.has_runs else [])]


def verdicts_by_seed_table(root: Path) -> Table:
    runs = FullSizeRuns.load(root)
    parts = {"seed 0": rules.apply(rules.DENSE_GRAPH, runs.only([0])), "further seeds": _further_verdicts(runs)}
    lines = [
        {"rule for": seeds, "question": question, "verdict": f"**{outcome}.** {evidence}".rstrip()}
        for seeds, verdicts in parts.items()
        for question, (outcome, evidence) in verdicts.items()
    ]
    caption = "The separate verdicts on the main experiment. Differences are in percentage points."
    return Table.of(caption, lines, is_markdown=True)


def _answer_from_curves(question: Rules, results: Results) -> list[str]:
    """These questions also need the runs of ``main_result``, which the script's own results lack."""
    runs = FullSizeRuns.load(results.folder, *[BUNDLED] * any(row.borrowed for row in results.rows))
    command = call("tables", "--table", "full_size_curves", results=results.folder)
    note = "This answer has no pre-registered rule, and also uses the runs of main_result. Its numbers are printed by:"
    return [*_paragraphs(rules.apply(question, runs)), f"{note} {command}"]


def speed_answer(results: Results) -> list[str]:
    from experiments.report.paper.full_size_curves import judge_speed

    return _answer_from_curves({SPEED_QUESTION: judge_speed}, results)


def bytes_answer(results: Results) -> list[str]:
    from experiments.report.paper.full_size_curves import judge_bytes

    return _answer_from_curves({BYTES_QUESTION: judge_bytes}, results)
