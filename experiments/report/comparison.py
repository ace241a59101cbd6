"""The table of ``compare``: any recorded runs side by side, with differences to the first row, paired by seed."""

import warnings
from collections.abc import Sequence
from dataclasses import replace
from functools import partial

import numpy as np

from aldsgd.records.labels import varying_fields
from aldsgd.records.runs import Run
from aldsgd.records.same_data import check_same_data
from aldsgd.support.errors import ConfigError
from aldsgd.support.statistics import WHEN
from aldsgd.tables import curves
from aldsgd.tables.cells import Table
from aldsgd.tables.curves import EVALUATED, UNITS, Quantity, Summary, curve, spent
from aldsgd.tables.headings import MODELS
from aldsgd.tables.means import Column
from aldsgd.tables.paired import Measure, form_of, paired_table
from aldsgd.tables.setting import listed
from experiments.report.conditions import describe_conditions, paired_runs, rounding_note
from experiments.report.selections import Selection, distinct, log_of, other_differences
from experiments.report.study_table import of_run
from experiments.running.outdated import check_current, outdated

LONGEST_IN_HEADING = 30
_COST = Column(digits=None, interval=True, is_cost=True)


def compared(
    rows: Sequence[Selection],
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
    rows, summary = distinct(rows), summary or Summary()
    frame = curves.one_row_per_run(log := log_of(rows))
    runs, names = frame["run"].tolist(), frame["method"].unique()
    check_same_data(runs, "use one copy of the data, and --file-order to match runs of earlier versions")
    check_current(runs)
    quantity = Quantity.of(runs, metric)
    if summary.target is None:
        levels, subject = _values(runs, quantity, summary, axis, until)
        form = form_of(quantity, is_difference=True)
    else:
        levels, subject = _costs(quantity, summary, axis, until)
        form = replace(_COST, better="lower")
    if not summary.is_endpoint and not all(run.on_curve.all() for run in runs):
        subject += " A last evaluation on more test samples than the earlier ones is left out."

    frame["baseline"] = names[0]
    rounding = rounding_note(paired_runs(frame))
    is_other = frame["run"].map(lambda run: run.config.get("validation") != runs[0].config.get("validation"))
    if is_other.any() and any(map(EVALUATED.fullmatch, quantity.columns.values())):
        frame.loc[is_other, "baseline"] = ""
        subject += " Rows that are evaluated on different validation or test samples are not subtracted."
    is_paired = (
        (frame["seed"].isin(rows[0].runs) | (frame["baseline"] == "")).groupby(frame["method"], sort=False).any()
    )
    if not is_paired.all():
        warnings.warn(
            f"no difference is shown for {listed(is_paired.index[~is_paired])}, for lack of a seed in common with "
            f"{names[0]}: train them with the same --seeds",
            stacklevel=2,
        )
    shown = {}
    for name, row, differences in zip(names, rows, other_differences(rows), strict=True):
        if any(map(outdated, row.runs.values())):  # check_current has said what that version did
            differences = "; ".join(filter(None, [differences, "outdated: an earlier version's numbers"]))
        shown[name] = name + f" ({differences})" * bool(differences)
    reference = names[0] if len(names[0]) <= LONGEST_IN_HEADING else "the first row"
    gains = [Measure(f"{level.heading}, minus {reference}", level.value, "baseline", form) for level in levels]
    caption = (
        f"{subject} Mean ± half-width of the 95 % Student-t interval over seeds. {describe_conditions(log)} "
        f"Differences are paired by seed; {WHEN}. {rounding}"
    )
    frame = frame.assign(runs=frame["method"].map(shown))
    return paired_table(frame, [*levels, *gains], caption.strip(), ["runs"], with_seeds=True, concise=False)


def _values(
    runs: Sequence[Run], quantity: Quantity, summary: Summary, axis: str, until: float | None
) -> tuple[list[Measure], str]:
    """Return the columns that show a quantity at an equal budget, and the first sentences of their caption."""
    budget = _budget(runs, axis, until)
    at_own_ends = until is None and axis == "epochs" and varying_fields(run.config for run in runs) == {"epochs"}

    def measure(column: str, run: Run) -> float:
        end = spent(run, axis)[-1] if at_own_ends else budget
        if summary.is_endpoint:
            return curves.value_at(run, column, axis, end)
        costs, values = curve(run, column, axis)
        return summary.of(values[costs <= end], quantity)

    columns = [
        Measure(MODELS.get(title, quantity.name) + summary.mark, of_run(partial(measure, name)), form=form_of(quantity))
        for title, name in quantity.columns.items()
    ]
    unit = " in percent, differences in percentage points," if quantity.scale == 100 else ""
    chosen = "the furthest point that every run has reached" if until is None else "as asked"
    place = f"{budget:{',.0f' if axis == 'bytes' else 'g'}} {UNITS[axis]}, {chosen}"
    if at_own_ends:
        place = f"{'at' if summary.is_endpoint else 'up to'} each run's last epoch. {summary.description}".strip()
    elif summary.is_endpoint:
        place = f"at {place} (interpolated between evaluations where necessary)."
    else:
        place = f"up to {place}. {summary.description}"
    return columns, f"{quantity.name[:1].upper()}{quantity.name[1:]}{unit} {place}"


def _costs(quantity: Quantity, summary: Summary, axis: str, until: float | None) -> tuple[list[Measure], str]:
    """Return the columns that show the cost of reaching a target, and the first sentence of their caption."""
    column = quantity.columns.get("mean") or next(iter(quantity.columns.values()))

    def measure(cost: str, scale: float, run: Run) -> float:
        costs, values = curve(run, column, axis)
        values = quantity.scale * (values if until is None else values[costs <= until])
        index = summary.first_reached(values, quantity)
        return np.nan if index is None else spent(run, cost)[index] / scale

    costs = {"epochs": ("epochs", 1.0), "MB": ("bytes", 1e6)} | ({"seconds": ("time", 1.0)} if axis == "time" else {})
    columns = [
        Measure(f"{name} to target", of_run(partial(measure, *cost)), form=_COST) for name, cost in costs.items()
    ]
    subject = f"the mean worker's {quantity.label}" if "mean" in quantity.columns else quantity.label
    limit = "" if until is None else f", within {until:g} {UNITS[axis]}"
    return columns, f"The cost of the first evaluation at which {subject} reaches {summary.target:g}{limit}."


def _budget(runs: Sequence[Run], axis: str, until: float | None) -> float:
    """Return the budget at which the runs are compared. Raises ConfigError unless all were evaluated by then."""
    start, end = curves.common_start(runs, axis), curves.common_end(runs, axis)
    if end < start:
        advice = "take --at epochs" if axis != "epochs" else "train them for as long"
        raise ConfigError(f"at {end:g} {UNITS[axis]} not every run had been evaluated yet, only at {start:g}: {advice}")
    if until is not None and not start <= until <= end:
        raise ConfigError(
            f"--until {until:g} must be from {start:g} to {end:g} {UNITS[axis]}, where every run was evaluated"
        )
    return end if until is None else until
