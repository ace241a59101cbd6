"""The table of the main result, and its short form for the README."""

import csv
from collections.abc import Sequence
from functools import partial
from pathlib import Path

from aldsgd.tables.cells import Cell, Label, Table
from experiments.report.paper import wording
from experiments.report.paper.main_seeds import split_by_device
from experiments.report.paper.workers import SUBJECT, gain_cells, worker_line
from experiments.shared.trials import AUTHORS
from experiments.study.results import Results, Row

BASELINE, AL_DSGD, CONTROL = "D-PSGD (baseline)", "AL-DSGD", "D-PSGD (control)"
EVERY_EDGE = "D-PSGD, every edge"
#: The workers that the authors' schedule disconnects from the others on graph A of the 100 % level.
DISCONNECTED = (0, 4)
THIRD_PARTY_LOG = Path(__file__).resolve().parents[3] / "results" / "reported" / "released_code.csv"
#: The gains that the first author's CV gives, in percentage points.
ANNOUNCED = {"mean": 2.1, "worst": 5.8}
_PAIRED = "A gain uses the seeds that both of its rows have."
_APART = "GPU runs that differ from seed 0"


def preregistered_rows(results: Results) -> dict[str, Row]:
    """Return the baseline, AL-DSGD and the control, as far as the results have these rows."""
    rows = {label: results.find(label, AUTHORS) for label in (BASELINE, AL_DSGD, CONTROL)}
    return {label: row for label, row in rows.items() if row is not None}


def headline_rows(results: Results) -> list[Row]:
    """Return the baseline, AL-DSGD and the control, followed by the corrected baseline if it is recorded."""
    rows, corrected = list(preregistered_rows(results).values()), results.find(EVERY_EDGE, AUTHORS)
    return [*rows, corrected] if corrected and corrected.runs else rows


def third_party_line() -> wording.Line:
    """Return the final accuracies (%) in the third party's log, which is stored as the means of two groups."""
    with THIRD_PARTY_LOG.open(encoding="utf-8", newline="") as file:
        *_, last = csv.DictReader(line for line in file if not line.startswith("#"))
    accuracies = [float(last["workers_0_and_4" if worker in DISCONNECTED else "other_six"]) for worker in range(8)]
    columns = [*enumerate(accuracies), ("mean", sum(accuracies) / len(accuracies))]
    cells = {str(title): Cell(accuracy, "{:.1f}".format) for title, accuracy in columns}
    return {"method": "AL-DSGD, their code", "graphs": "A", **cells}


def has_papers_task(results: Results) -> bool:
    """Return whether the runs have the setting to which the announced gains and the outside check refer."""
    configs = [row.config for row in results.rows]
    settings = {(each.dataset, each.split, each.graph, each.model, each.epochs) for each in configs}
    return settings == {("cifar10", "iid", "paper:100", "resnet50_narrow", 200)}


def announced_line() -> wording.Line:
    cells = {f"gain, {name}": Cell(points, "{:+.1f}".format) for name, points in ANNOUNCED.items()}
    return {"method": "announced gain", **cells}


def _has_unequal_seeds(rows: Sequence[Row]) -> bool:
    return len({frozenset(row.runs) for row in rows if row.runs}) > 1


def _line(results: Results, row: Row, *, with_seeds: bool) -> dict[str, Cell | str]:
    seeds = {"seeds": Cell(len(row.runs))} if with_seeds else {}
    return {**wording.row_head(row), **seeds, **worker_line(results, row)}


def _apart_lines(apart: Results) -> list[wording.Line]:
    """Return a block for the runs that may not be pooled with seed 0, if there are any."""
    lines = [_line(apart, row, with_seeds=True) for row in apart.recorded_rows]
    for line, row in zip(lines, apart.recorded_rows, strict=True):  # the name of a row must be unique
        line["method"] = Label(f"{row.label}, further seeds", f"{wording.name_of(row)}, further seeds")
    return [wording.heading(_APART), *lines] if lines else []


def _authors_block(results: Results, rows: Sequence[Row], *, with_seeds: bool) -> list[wording.Line]:
    """Return the authors' pair and the announced gains, and then our own runs under a heading of their own."""
    ours, named = [row for row in rows if row.label in (CONTROL, EVERY_EDGE)], preregistered_rows(results)
    line_of = partial(_line, results, with_seeds=with_seeds)
    pair = wording.with_pairs(results, [row for row in rows if row not in ours], line_of)
    lines = wording.block(results, rows, [*pair, announced_line()] if has_papers_task(results) else pair)
    if ours:  # for programs, these rows remain in the same block
        lines.append({"method": Label(str(lines[0]["method"]), "**Our controls**")})
    lines += map(line_of, ours)
    if AL_DSGD in named and CONTROL in named:
        pairs = {"seeds": Cell(len(named[AL_DSGD].runs.keys() & named[CONTROL].runs.keys()))} if with_seeds else {}
        lines.append({"method": "AL-DSGD minus control", **pairs, **gain_cells(named[AL_DSGD], named[CONTROL])})
    return lines


def main_result_table(results: Results) -> Table:
    results, apart = split_by_device(results)
    results = results.without_missing_rows()
    with_seeds = apart.has_runs or _has_unequal_seeds(results.rows)
    lines: list[wording.Line] = []
    for rows in results.groups:
        if rows[0].trial.comparison == AUTHORS:
            lines += _authors_block(results, rows, with_seeds=with_seeds)
        else:
            own = wording.with_pairs(results, rows, partial(_line, results, with_seeds=with_seeds))
            lines += wording.block(results, rows, own)
    lines += _apart_lines(apart)
    on_equal_terms = ", or on equal terms over D-PSGD" if len(results.groups) > 1 else ""
    notes = [f"Gains are in points over the baseline{on_equal_terms}.", _PAIRED if with_seeds else ""]
    if apart.has_runs:
        notes.append("The block of GPU runs has means over its seeds, and is kept apart by a pre-registered rule.")
    if results.find(CONTROL, AUTHORS):
        notes.append("The control is AL-DSGD without its leaders.")
    if results.find(EVERY_EDGE, AUTHORS):
        notes.append("The row with every edge is our correction of the baseline.")
    if has_papers_task(results) and THIRD_PARTY_LOG.exists():
        notes.append("The outside check ran the authors' AL-DSGD on graph A alone, so two workers stay disconnected.")
        lines += [
            wording.heading("Outside check: a third party's full-size run, as two group means (1 seed)"),
            third_party_line(),
        ]
    return wording.study_table("Main result", results, lines, SUBJECT, *notes)


def headline_table(results: Results) -> Table:
    """Return the pre-registered rows without the columns of single workers, for the README and quickstart."""
    results, apart = split_by_device(results)
    rows = headline_rows(results)
    with_seeds = apart.has_runs or any(len(row.runs) > 1 for row in rows)
    lines = [*(_line(results, row, with_seeds=with_seeds) for row in rows), announced_line(), *_apart_lines(apart)]
    config = rows[0].config
    caption = (
        f"Test accuracy (%) with the {wording.model_of(config)} on {wording.dataset_of(config)} after {config.epochs} "
        "epochs: the mean over workers, the worst worker, and their gains over the baseline in percentage points. The "
        "control is AL-DSGD without its leaders, so it keeps the rotation."
    )
    if with_seeds:
        caption += f" Values are means over seeds, and ± gives the 95 % interval. {_PAIRED}"
    return wording.make_table(caption, [{name: line[name] for name in line if not name.isdecimal()} for line in lines])
