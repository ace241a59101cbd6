"""Speed and bytes of the runs with the paper's network (claims C6 and C7). No pre-registered rule judges them."""

import math
from dataclasses import replace
from pathlib import Path
from typing import NamedTuple

from aldsgd.records.listings import MissingRuns
from aldsgd.records.runs import Run
from experiments.report.captions import listed
from experiments.report.cells import Cell, Table
from experiments.report.paper import wording
from experiments.report.paper.base_gains import ON_DPSGD, ON_MATCHA
from experiments.report.paper.communication import bytes_to_reach, target_accuracy
from experiments.report.paper.explanation import SETTING
from experiments.report.paper.full_size import MATCHA, SPARSE_BASELINE, select_rows
from experiments.report.paper.main_result import AL_DSGD, BASELINE, CONTROL, EVERY_EDGE
from experiments.report.paper.sparsity import TWO_GRAPHS
from experiments.study.catalogue import load_study
from experiments.study.results import Results, Row

DENSE, MEDIUM, SPARSE, SPARSEST = "100 %", "69.2 %", "53.8 %", "38.5 %"
#: Level of the graphs -> the script that trains its runs, and their labels there.
_Sources = dict[str, tuple[str, tuple[str, ...]]]
#: The runs in the table and the figure of the curves.
SOURCES: _Sources = {
    DENSE: ("main_result", (BASELINE, AL_DSGD, CONTROL, EVERY_EDGE)),
    SPARSE: ("final_accuracy", (SPARSE_BASELINE, ON_DPSGD, MATCHA, ON_MATCHA)),
}
#: The runs that the verdicts on the claims use.
ALL_SOURCES: _Sources = SOURCES | {
    MEDIUM: ("sparsity", (SPARSE_BASELINE, TWO_GRAPHS)),
    SPARSEST: ("sparsity", (MATCHA, ON_MATCHA)),
}
#: The scripts have different labels for the same two methods.
COMMON_LABELS = {SPARSE_BASELINE: BASELINE, ON_DPSGD: AL_DSGD, TWO_GRAPHS: AL_DSGD}
ACCURACIES = {"mean worker": "mean_accuracy", "worst worker": "worst_accuracy", "averaged model": "averaged_accuracy"}

#: Level of the graphs -> its recorded rows.
Levels = dict[str, list[Row]]


class Progress(NamedTuple):
    """How fast the mean worker of a run learns. The bytes are NaN if it misses the target accuracy."""

    average_accuracy: float
    bytes_to_reach: float
    bytes_to_stay: float


def select_level(results: Results, level: str, *labels: str) -> list[Row]:
    """Return the rows with these labels at one level of the graphs."""
    at_level = [row for row in results.rows if wording.level_of(row.config) == level]
    return select_rows(replace(results, rows=at_level), *labels)


def load_levels(root: Path, sources: _Sources = SOURCES) -> Levels:
    """Return the recorded ones among the pre-registered runs, as rows that hold only seed 0."""
    levels: Levels = {}
    for level, (script, labels) in sources.items():
        for row in select_level(load_study(script).load(root, "paper"), level, *labels):
            if 0 in row.runs:
                trial = replace(row.trial, label=COMMON_LABELS.get(row.label, row.label))
                levels.setdefault(level, []).append(Row(trial, [0], {0: row.runs[0]}))
    return levels


def require_levels(root: Path) -> Levels:
    if not (levels := load_levels(root)):
        raise MissingRuns("the full-size curves need seed 0 of main_result or final_accuracy at preset paper")
    return levels


def average_accuracy(run: Run, column: str) -> float:
    """Return an accuracy in percent, averaged over the evaluations."""
    return 100 * float(run.curve[column].mean(skipna=False))


def bytes_to_stay(run: Run, target: float) -> float:
    """Return the bytes sent until the mean worker reaches an accuracy and never falls below it again."""
    sent = math.nan
    for evaluation in run.curve.iloc[::-1].itertuples():
        if not evaluation.mean_accuracy >= target:  # NaN also misses the target
            break
        sent = float(evaluation.logical_bytes)
    return sent


def measure_progress(levels: Levels) -> dict[tuple[str, str], Progress]:
    """Return (level, label) -> the progress of that run. The first row of each level sets its target."""
    progress = {}
    for level, rows in levels.items():
        target = target_accuracy(rows[0])
        for row in rows:
            run = row.runs[0]
            average = average_accuracy(run, "mean_accuracy")
            progress[level, row.label] = Progress(average, bytes_to_reach(run, target), bytes_to_stay(run, target))
    return progress


def describe_targets(levels: Levels) -> str:
    references = listed(dict.fromkeys(wording.name_of(rows[0]) for rows in levels.values()))
    targets = listed(f"{100 * target_accuracy(rows[0]):.1f} % on the {level} graphs" for level, rows in levels.items())
    return f"The target is {targets}, which is 95 % of the final accuracy of {references}."


def gigabytes_cell(sent: float) -> Cell | str:
    return "never" if math.isnan(sent) else Cell(sent / 1e9, "{:.0f}".format)


def curves_table(root: Path) -> Table:
    levels, lines = require_levels(root), []
    progress = measure_progress(levels)
    for level, rows in levels.items():
        for row in rows:
            run = row.runs[0]
            line: dict[str, Cell | str] = {"graphs": level, "method": wording.method_label(row.label, row.config)}
            for title, column in ACCURACIES.items():
                line[title] = Cell(average_accuracy(run, column), "{:.1f}".format)
            line["training loss"] = Cell(float(run.workers["train_loss"].mean(skipna=False)), "{:.3f}".format)
            line["GB to reach"] = gigabytes_cell(progress[level, row.label].bytes_to_reach)
            line["GB to stay"] = gigabytes_cell(progress[level, row.label].bytes_to_stay)
            lines.append(line)
    subject = (
        "Test accuracy (%) and the workers' mean training loss, averaged over the evaluations at every fifth epoch. "
        "The bytes of all workers are counted until the mean worker first reaches a target, and until it stays "
        "above it."
    )
    return Table.of(f"{subject} {describe_targets(levels)} {SETTING}", lines)
