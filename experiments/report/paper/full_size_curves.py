"""Speed and bytes of the runs with the paper's network (claims C6 and C7). No pre-registered rule judges them."""

import math
from collections.abc import Callable
from functools import partial
from pathlib import Path
from statistics import fmean

from aldsgd.records.listings import MissingRuns
from aldsgd.records.runs import Run
from aldsgd.tables.cells import Cell, Table
from aldsgd.tables.headings import MODELS
from aldsgd.tables.words import listed
from experiments.report.paper import wording
from experiments.report.paper.communication import bytes_to_reach, bytes_to_stay, target_accuracy
from experiments.report.paper.full_size import TRIALS, FullSizeRuns, count_seeds, describe_setting
from experiments.report.paper.rules import Verdict
from experiments.shared.scales import SEEDS
from experiments.study.results import Row, describe_missing

#: Level of the graphs -> the runs whose curves are shown. The first one sets the target accuracy.
_SHOWN = {
    "100 %": ("baseline", "al_dsgd", "control", "every_edge"),
    "53.8 %": ("sparse_baseline", "sparse_al_dsgd", "sparse_matcha", "sparse_on_matcha"),
}
#: The runs of AL-DSGD, of its base algorithm, and of the baseline that sets their target.
_BYTE_COMPARISONS = (
    ("al_dsgd", "baseline", "baseline"),
    ("sparse_al_dsgd", "sparse_baseline", "sparse_baseline"),
    ("sparse_on_matcha", "sparse_matcha", "sparse_baseline"),
)

#: Level of the graphs -> its recorded rows.
Levels = dict[str, list[Row]]


def load_levels(root: Path) -> Levels:
    """Return the recorded rows of each level whose baseline is recorded."""
    runs = FullSizeRuns.load(root)
    levels = {level: names for level, names in _SHOWN.items() if names[0] in runs}
    return {level: [runs.row(name) for name in names if name in runs] for level, names in levels.items()}


def require_levels(root: Path) -> Levels:
    if not (levels := load_levels(root)):
        raise MissingRuns("the full-size curves need the runs of main_result or final_accuracy at preset paper")
    return levels


def average_accuracy(run: Run, column: str = "mean_accuracy") -> float:
    """Return an accuracy in percent, averaged over the evaluations."""
    return 100 * float(run.series(column, on_curve=True).mean())


def _divide_costs(ours: float, other: float) -> float:
    """Return the ratio of two numbers of bytes. NaN stands for a missed target, whose cost is infinite."""
    if math.isnan(ours):
        return math.inf
    return 0.0 if math.isnan(other) else round(ours / other, 2)


def judge_bytes(runs: FullSizeRuns) -> Verdict:
    """Compare AL-DSGD with its base algorithm. The curves are noisy, so a saving must hold for both measures."""
    savings, ratios = 0, set()
    for name, base, reference in _BYTE_COMPARISONS:
        target, both = target_accuracy(runs.row(reference)), runs.paired(name, base)
        reach, stay = (
            _divide_costs(*(both.mean(each, partial(cost, target=target)) for each in (name, base)))
            for cost in (bytes_to_reach, bytes_to_stay)
        )
        savings += max(reach, stay) < 1
        ratios.add(stay)
    ratio = " to ".join(f"{each:.2f}" for each in sorted({min(ratios), max(ratios)}))
    return Verdict(
        f"It saves bytes in {savings} of {len(_BYTE_COMPARISONS)} comparisons" if savings else "No saving",
        f"AL-DSGD sends {ratio} times as many bytes as its base algorithm until its accuracy stays above a target.",
    )


def describe_byte_seeds(runs: FullSizeRuns) -> str:
    return count_seeds([runs.gain(name).n for name, *_ in _BYTE_COMPARISONS])


def judge_speed(runs: FullSizeRuns) -> Verdict:
    """Compare AL-DSGD with the control, which differs from it only in the leaders."""
    both = runs.paired("al_dsgd", "control")
    ours, control = (round(both.mean(name, average_accuracy), 1) for name in ("al_dsgd", "control"))
    return Verdict(
        "The leaders speed up training" if ours > control else "No speed-up from the leaders",
        f"Averaged over training, the mean worker has {ours} % with AL-DSGD, and {control} % in the control, which "
        "rotates without leaders.",
    )


def _describe_targets(levels: Levels) -> str:
    targets = listed(f"{100 * target_accuracy(rows[0]):.1f} % on the {level} graphs" for level, rows in levels.items())
    return f"The target is {targets}, which is 95 % of the baseline's final accuracy."


def describe_missing_curves(levels: Levels) -> str:
    """Return the sentence that counts the missing runs of these levels, or "" if there are none."""
    runs = {row.config.key: row.runs for rows in levels.values() for row in rows}
    trials = [TRIALS[name] for level in levels for name in _SHOWN[level]]
    return describe_missing([Row(trial, SEEDS["paper"], runs.get(trial.config.key, {})) for trial in trials])


def describe_levels(levels: Levels) -> str:
    """Return the sentences on the target and on the runs."""
    setting = describe_setting([row for rows in levels.values() for row in rows])
    return f"{_describe_targets(levels)} {setting} {describe_missing_curves(levels)}".strip()


def _mean_cell(row: Row, measure: Callable[[Run], float], digits: int) -> Cell:
    return Cell(fmean(row.values(measure).values()), f"{{:.{digits}f}}".format)


def _gigabytes_cell(row: Row, cost: Callable[[Run, float], float], target: float) -> Cell | str:
    sent = row.values(lambda run: cost(run, target) / 1e9).values()
    if missed := sum(map(math.isnan, sent)):
        return "never" if missed == len(sent) else f"{missed} of {len(sent)} seeds miss it"
    return Cell(fmean(sent), "{:.0f}".format)


def curves_table(root: Path) -> Table:
    levels, lines = require_levels(root), []
    for level, rows in levels.items():
        target = target_accuracy(rows[0])
        for row in rows:
            line: dict[str, Cell | str] = {"graphs": level, "method": wording.row_label(row)}
            line["seeds"] = Cell(len(row.runs))
            for model in ("mean", "worst", "averaged"):
                line[MODELS[model]] = _mean_cell(row, partial(average_accuracy, column=f"{model}_accuracy"), 1)
            line["training loss"] = _mean_cell(row, lambda run: run.workers["train_loss"].mean(skipna=False), 3)
            line["GB to reach"] = _gigabytes_cell(row, bytes_to_reach, target)
            line["GB to stay"] = _gigabytes_cell(row, bytes_to_stay, target)
            lines.append(line)
    subject = (
        "Test accuracy (%) and the workers' mean training loss, averaged over the evaluations at every fifth epoch "
        "and over the seeds. The bytes of all workers are counted until the mean worker first reaches a target, and "
        "until it stays above it."
    )
    return Table.of(f"{subject} {describe_levels(levels)}", lines)
