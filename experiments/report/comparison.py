"""The table of ``compare``: any recorded runs side by side, with differences to the first row, paired by seed."""

import warnings
from collections.abc import Sequence
from dataclasses import replace
from functools import partial
from typing import NamedTuple

import numpy as np

from aldsgd.records.labels import varying_fields
from aldsgd.records.runs import Run
from aldsgd.records.same_data import check_same_data
from aldsgd.support.errors import ConfigError
from aldsgd.support.statistics import WHEN, Interval
from aldsgd.tables.cells import Cell, Estimate, Table, Unit
from aldsgd.tables.curves import EVALUATED, UNITS, Quantity, Summary, common_end, common_start, curve, spent, value_at
from aldsgd.tables.headings import MODELS
from experiments.report.captions import brief
from experiments.report.conditions import describe_conditions, rounding_note
from experiments.report.selections import distinct, other_differences
from experiments.running.outdated import check_current, outdated
from experiments.study.measures import Measure
from experiments.study.results import Results, Row

LONGEST_IN_HEADING = 30


class Column(NamedTuple):
    heading: str
    measure: Measure
    unit: Unit


def runs_of(rows: Sequence[Row]) -> list[Run]:
    return [run for row in rows for run in row.runs.values()]


def setting(rows: Sequence[Row]) -> str:
    """Return on what the runs were trained, such as "digits, MLP, 8 workers, 20 epochs, 5 seeds"."""
    return brief([Results("", rows)])


def compared(
    rows: Sequence[Row],
    axis: str = "epochs",
    metric: str | None = None,
    until: float | None = None,
    summary: Summary | None = None,
) -> Table:
    """Return the table of some rows, the first of which is the baseline.

    Args:
        rows: The runs of each configuration.
        axis: The budget that is made equal: "epochs", "bytes" or "time".
        metric: A metric of the task or a column of the log; by default the first metric.
        until: The size of the budget; by default the largest that every run has reached. Runs that differ only in
            their epochs are each taken at their end, since an extended run equals its original until then.
        summary: How a curve is reduced to a number; by default to its value at the budget.
    """
    rows, runs, summary = distinct(rows), runs_of(rows), summary or Summary()
    check_same_data(runs, "use one copy of the data, and --file-order to match runs of earlier versions")
    check_current(runs)
    quantity = Quantity.of(runs, metric)
    if summary.target is None:
        columns, subject = _values(runs, quantity, summary, axis, until)
    else:
        columns, subject = _costs(quantity, summary, axis, until)
    if not summary.is_endpoint and not all(run.on_curve.all() for run in runs):
        subject += " A last evaluation on more test samples than the earlier ones is left out."

    baseline, seeds = rows[0], max(len(row.runs) for row in rows)
    reference = baseline.label if len(baseline.label) <= LONGEST_IN_HEADING else "the first row"
    lines, headings = [], dict[str, str]()

    def has_same_samples(row: Row) -> bool:
        is_evaluated = any(map(EVALUATED.fullmatch, quantity.columns.values()))
        return not is_evaluated or row.record.get("validation") == baseline.record.get("validation")

    if not all(map(has_same_samples, rows)):
        subject += " Rows that are evaluated on different validation or test samples are not subtracted."
    for row, differences in zip(rows, other_differences(rows), strict=True):
        if not row.runs.keys() & baseline.runs.keys():
            warnings.warn(
                f"{row.label} has no seed in common with {baseline.label}, so no difference is shown: train both with "
                "the same --seeds",
                stacklevel=2,
            )
        if any(map(outdated, row.runs.values())):  # check_current has said what that version did
            differences = "; ".join(filter(None, [differences, "outdated: an earlier version's numbers"]))
        line: dict[str, Cell | str] = {"runs": row.label + f" ({differences})" * bool(differences)}
        line["seeds"] = Cell(len(row.runs))
        gains: dict[str, Cell | str] = {}
        for title, (heading, measure, unit) in columns.items():
            gain_title = f"{title}, less {baseline.label}'s"
            headings |= {title: heading, gain_title: f"{heading}, minus {reference}"}
            values = np.array([*row.values(measure).values()])
            if summary.target is not None and np.isnan(values).any():
                line[title] = Estimate(None, missing=f"not reached by {np.isnan(values).sum()} of {len(values)}")
            elif len(values) > 1 and (values == values[0]).all():  # else rounding gives a width such as 1e-14
                line[title] = unit.show(Interval(values[0], 0.0, len(values)))
            else:
                line[title] = unit.show(row.interval(measure))
            gain = None if row is baseline or not has_same_samples(row) else row.minus(baseline, measure)
            if summary.target is not None and gain and np.isnan(gain.mean):
                gain = None
            gains[gain_title] = replace(unit, seeds=seeds).gain(gain)
        lines.append(line | gains if len(rows) > 1 else line)
    conditions = describe_conditions(row.record for row in rows)
    caption = (
        f"{subject} Mean ± half-width of the 95 % Student-t interval over seeds. {setting(rows)}, {conditions}. "
        f"Differences are paired by seed; {WHEN}."
    )
    paired = ((run, baseline.runs[seed]) for row in rows for seed, run in row.runs.items() if seed in baseline.runs)
    return Table.of(f"{caption} {rounding_note(paired)}".strip(), lines, shown=headings)


def _values(
    runs: Sequence[Run], quantity: Quantity, summary: Summary, axis: str, until: float | None
) -> tuple[dict[str, Column], str]:
    """Return the columns that show a quantity at an equal budget, and the first sentences of their caption."""
    budget = _budget(runs, axis, until)
    at_own_ends = until is None and axis == "epochs" and varying_fields(run.config for run in runs) == {"epochs"}

    def measure(column: str, run: Run) -> float:
        end = spent(run, axis)[-1] if at_own_ends else budget
        if summary.is_endpoint:
            return value_at(run, column, axis, end)
        costs, values = curve(run, column, axis)
        return summary.of(values[costs <= end], quantity.unit)

    columns = {
        title: Column(MODELS.get(title, quantity.name) + summary.mark, partial(measure, column), quantity.unit)
        for title, column in quantity.columns.items()
    }
    unit = " in percent, differences in percentage points," if quantity.unit.scale == 100 else ""
    chosen = "the furthest point that every run has reached" if until is None else "as asked"
    place = f"{budget:{',.0f' if axis == 'bytes' else 'g'}} {UNITS[axis]}, {chosen}"
    if at_own_ends:
        place = f"{'at' if summary.is_endpoint else 'up to'} each run's last epoch. {summary.description}".strip()
    elif summary.is_endpoint:
        place = f"at {place} (interpolated between evaluations where necessary)."
    else:
        place = f"up to {place}. {summary.description}"
    return columns, f"{quantity.name[:1].upper()}{quantity.name[1:]}{unit} {place}"


def _costs(quantity: Quantity, summary: Summary, axis: str, until: float | None) -> tuple[dict[str, Column], str]:
    """Return the columns that show the cost of reaching a target, and the first sentence of their caption."""
    column = quantity.columns.get("mean") or next(iter(quantity.columns.values()))

    def measure(cost: str, scale: float, run: Run) -> float:
        costs, values = curve(run, column, axis)
        values = quantity.unit.scale * (values if until is None else values[costs <= until])
        index = summary.first_reached(values, quantity.unit)
        return np.nan if index is None else spent(run, cost)[index] / scale

    costs = {"epochs": ("epochs", 1.0), "MB": ("bytes", 1e6)} | ({"seconds": ("time", 1.0)} if axis == "time" else {})
    columns = {
        f"{name} to target": Column(f"{name} to target", partial(measure, *cost), Unit(name, higher_is_better=False))
        for name, cost in costs.items()
    }
    subject = f"the mean worker's {quantity.label}" if "mean" in quantity.columns else quantity.label
    limit = "" if until is None else f", within {until:g} {UNITS[axis]}"
    return columns, f"The cost of the first evaluation at which {subject} reaches {summary.target:g}{limit}."


def _budget(runs: Sequence[Run], axis: str, until: float | None) -> float:
    """Return the budget at which the runs are compared. Raises ConfigError unless all were evaluated by then."""
    start, end = common_start(runs, axis), common_end(runs, axis)
    if end < start:
        advice = "take --at epochs" if axis != "epochs" else "train them for as long"
        raise ConfigError(f"at {end:g} {UNITS[axis]} not every run had been evaluated yet, only at {start:g}: {advice}")
    if until is not None and not start <= until <= end:
        raise ConfigError(
            f"--until {until:g} must be from {start:g} to {end:g} {UNITS[axis]}, where every run was evaluated"
        )
    return end if until is None else until
