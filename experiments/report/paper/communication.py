"""Accuracy against the bytes that the workers send."""

import math
from functools import partial

from aldsgd.records.runs import Run
from aldsgd.tables.cells import Cell, Table
from aldsgd.tables.words import listed
from experiments.report.links import first_reached
from experiments.report.paper import wording
from experiments.report.paper.workers import ACCURACIES, gain_cells
from experiments.shared.trials import AUTHORS, EQUAL_TERMS, is_variant
from experiments.study.measures import bytes_sent
from experiments.study.results import Results, Row

TARGET_SHARE = 0.95


def byte_unit(results: Results) -> tuple[str, float]:
    """Return the name and the size of the unit in which the bytes are easiest to read."""
    most = max((bytes_sent(run) for row in results.rows for run in row.runs.values()), default=0)
    return ("GB", 1e9) if most >= 5e9 else ("MB", 1e6)


def reference_row(results: Results) -> Row | None:
    """Return the row that sets the target: D-PSGD on equal terms, or else the first row with a run."""
    candidates = [results.find("D-PSGD", EQUAL_TERMS), *results.rows]
    return next((row for row in candidates if row is not None and row.runs), None)


def target_accuracy(reference: Row) -> float:
    """Return 95 % of the accuracy at which the curve of the reference's mean worker ends."""
    ends = reference.values("curve_end")
    return TARGET_SHARE * sum(ends.values()) / len(ends)


def target_note(reference: Row) -> str:
    """Return the sentence that defines the target by the curve from which it is taken."""
    target, images = 100 * target_accuracy(reference), reference.config.interim_images
    epoch = int(next(iter(reference.runs.values())).curve["epoch"].iloc[-1])
    subset = f" ({images:,} test images)" if epoch < reference.config.epochs else ""
    comparison = "" if reference.trial.comparison == AUTHORS else f" {reference.trial.comparison}"
    return (
        f"The target is a mean accuracy of {target:.1f} %, which is 95 % of the accuracy of "
        f"{wording.name_of(reference)}{comparison} after epoch {epoch}{subset}."
    )


def bytes_to_reach(run: Run, target: float) -> float:
    """Return the bytes sent until the mean worker first reaches an accuracy; NaN if it never does."""
    index = first_reached(run, target)
    return math.nan if index is None else float(run.series("logical_bytes")[index])


def bytes_to_stay(run: Run, target: float, accuracy: str = "mean_accuracy") -> float:
    """Return the bytes sent until the mean worker reaches an accuracy and never falls below it again, or NaN."""
    accuracies, sent = (run.series(column, on_curve=True) for column in (accuracy, "logical_bytes"))
    return next((float(sent[start]) for start in range(len(sent)) if (accuracies[start:] >= target).all()), math.nan)


def lost_target_note(results: Results, target: float) -> str:
    """Name the single runs that reach the target and then lose it. They have no interval that would show this noise."""
    single = [(row, run) for row in results.rows if len(row.runs) == 1 for run in row.runs.values()]
    reached = [(row, run) for row, run in single if first_reached(run, target) is not None]
    labels = [wording.name_of(row) for row, run in reached if bytes_to_stay(run, target) != bytes_to_reach(run, target)]
    return f" The accuracy of {listed(dict.fromkeys(labels))} falls below it again." if labels else ""


def target_cell(row: Row, target: float, unit_size: float) -> Cell | str:
    measure = partial(bytes_to_reach, target=target)
    if missed := sum(map(math.isnan, row.values(measure).values())):
        return f"{missed} of {len(row.runs)} seeds miss it"
    return wording.estimate(row.interval(measure), scale=1 / unit_size, spread=True)


def communication_table(results: Results) -> Table:
    results = results.without_missing_rows()
    unit, unit_size = byte_unit(results)
    reference = reference_row(results)
    target = math.nan if reference is None else target_accuracy(reference)
    has_variant = any(is_variant(row.config) for row in results.rows)

    def line_of(row: Row) -> wording.Line:
        line = wording.row_head(row)
        line[f"{unit} in total"] = wording.estimate(row.interval(bytes_sent), scale=1 / unit_size)
        line[f"{unit} to target"] = target_cell(row, target, unit_size)
        for name in ACCURACIES:
            line[f"{name} worker"] = wording.estimate(row.interval(name), spread=True)
        return line | gain_cells(row, results.baseline_of(row)) if has_variant else line

    lines = wording.blocks(results, line_of)
    subject = "Bytes sent by all workers together, and test accuracy (%) after the last epoch."
    note = "" if reference is None else target_note(reference) + lost_target_note(results, target)
    shown = {f"{unit} to target": f"{unit} to first reach the target"}
    gains = wording.GAINS if has_variant else ""
    return wording.study_table("Communication", results, lines, subject, note, gains, shown=shown)
