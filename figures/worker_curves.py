"""Every worker's training loss, test curve and final result, for any logs. ``figures.all`` and ``compare`` draw it."""

from collections.abc import Collection, Sequence
from itertools import product
from pathlib import Path

import pandas as pd
from matplotlib.axes import Axes
from matplotlib.figure import Figure
from matplotlib.lines import Line2D
from matplotlib.ticker import MaxNLocator

from aldsgd.plots import palette, style
from aldsgd.plots.curves import plot_curves
from aldsgd.plots.palette import MARKERS, SPARE
from aldsgd.plots.widths import PAGE_WIDTH
from experiments.report.external_logs import external_logs
from experiments.report.selections import baseline_first, distinct, rows_of
from experiments.report.worker_logs import (
    WorkerLog,
    describe_logs,
    log_of_runs,
    unfinished_logs,
    unlisted_runs,
    with_changed_options,
)

#: With more workers than this, all are drawn alike and there is no legend.
MOST_LOOKS = 16


def look_of_worker(worker: int, workers: int) -> dict:
    if workers > MOST_LOOKS:
        return {"color": "0.4", "marker": ".", "markersize": 3}
    return {"color": SPARE[worker % len(SPARE)], "marker": MARKERS[worker % len(MARKERS)], "markersize": 4.5}


def plot_rows(axes: Axes, log: WorkerLog, rows: pd.DataFrame, *, x: str, quantity: str, workers: int) -> pd.DataFrame:
    """Draw each worker's mean over the seeds against the column ``x``, and return the source data."""
    for worker, own in rows.groupby("worker"):
        mean = own.groupby(x)["value"].agg(lambda values: values.mean(skipna=False))
        spacing = max(1, len(mean) // 3)
        first = worker % 8 * spacing // 8
        axes.plot(mean.index, mean, linewidth=0.6, markevery=(first, spacing), **look_of_worker(worker, workers))
    if rows["value"].isna().all():
        axes.text(
            0.5,
            0.5,
            "diverged" if log.mark == "diverged" else "no values",
            transform=axes.transAxes,
            ha="center",
            color="0.35",
        )
    axes.set(xlabel=x, ylabel=style.verbatim(quantity))
    axes.xaxis.set_major_locator(
        MaxNLocator(4 if x == "epoch" else 8, integer=True, min_n_ticks=1, steps=[1, 2, 5, 10])
    )
    described = rows[["seed", "epoch", "worker", "value"]].dropna(subset="value")
    names = {"quantity": quantity, "method": log.label, "dataset": log.dataset, "graphs": log.graphs}
    return described.assign(panel=style.panel_letter(axes), **names)


def plot_logs(logs: Sequence[WorkerLog]) -> Figure:
    """Draw one column of panels per log, or one row for a single log."""
    count = 2 if logs[0].quantity == "training loss" else 3
    if len(logs) == 1:
        figure, by_log = style.grid(1, count, 2.8, 1.7)
    else:
        figure, panels = style.grid(count, len(logs), 2.0 * count, 1.8, across=len(logs), sharey="row")
        by_log = panels.T
    workers = 1 + max(int(log.rows["worker"].max()) for log in logs)
    drawn = []
    for column, log in zip(by_log, logs, strict=True):
        loss, curve, final = column[[0, -2, -1]]
        losses, curves = log.rows.assign(value=log.rows["train_loss"]), log.rows[log.rows["epoch"] <= log.curve_end]
        if loss is not curve:
            loss.sharex(curve)
            drawn.append(plot_rows(loss, log, losses, x="epoch", quantity="training loss", workers=workers))
        drawn.append(plot_rows(curve, log, curves, x="epoch", quantity=log.quantity, workers=workers))
        drawn.append(plot_rows(final, log, log.final, x="worker", quantity=log.quantity, workers=workers))
        loss.set_title(style.verbatim(log.label))
        final.set(title=f"Epoch {log.last_epoch}", xlim=(-0.6, workers - 0.4))
    if workers <= MOST_LOOKS:
        handles = [
            Line2D([], [], linewidth=0.6, label=f"worker {i}", **look_of_worker(i, workers)) for i in range(workers)
        ]
        style.key(figure, handles, columns=8)
    style.letter_panels(figure)
    averaged = " Values are means over the seeds." if any(log.rows["seed"].nunique() > 1 for log in logs) else ""
    shown = "training loss and " * (count == 3) + logs[0].quantity
    subject = f"Each worker's {shown} against epochs, and its result at the last epoch."
    return style.describe(figure, pd.concat(drawn), subject + averaged, describe_logs(logs))


def draw_logs(logs: Sequence[WorkerLog], stem: Path, width: float = PAGE_WIDTH) -> list[Path]:
    """Draw the logs and return the files written. Those that do not fit continue in STEM_2, STEM_3 and so on."""
    by_quantity: dict[str, list[WorkerLog]] = {}
    for log in logs:
        if len(log.rows):
            by_quantity.setdefault(log.quantity, []).append(log)
    written = []
    with style.sheet(width):
        size = 2 if style.narrow() else 4
        pages = [alike[start : start + size] for alike in by_quantity.values() for start in range(0, len(alike), size)]
        for number, page in enumerate(pages, start=1):
            written += style.save(plot_logs(page), stem if number == 1 else Path(f"{stem}_{number}"))
    return written


def draw_overlay(logs: Sequence[WorkerLog], stem: Path, width: float = PAGE_WIDTH) -> list[Path]:
    """Draw the worst and the mean worker of all logs on the same axes, and return the files written."""
    parts = []
    for worker, log in product(("worst", "mean"), logs):
        rows = log.until(min(log.last_epoch, log.curve_end)).rows.fillna({"seed": 0})
        reduction = "mean" if worker == "mean" else "min" if log.metric.higher_is_better else "max"
        own = rows.groupby(["seed", "epoch"], as_index=False)["value"].agg(reduction, skipna=False)
        parts.append(own.assign(title=f"{worker} worker", worker=worker, method=log.label, x=own["epoch"]))
    values = pd.concat(parts).assign(quantity=logs[0].quantity, diverged=False)  # a label says that already
    with style.sheet(width):
        subject = f"The {logs[0].quantity} against epochs."
        figure = plot_curves(values, palette.looks(values), subject, describe_logs(logs), is_shared=True)
        for axes in figure.axes:
            style.epoch_axis(axes)
        return style.save(figure, stem)


def logs_outside_experiments(folder: Path, shown: Collection[str] = ()) -> list[WorkerLog]:
    """Return what a folder holds beside the complete runs of its experiments and those with the keys ``shown``."""
    runs = [run for run in unlisted_runs(folder) if run.key not in shown]
    rows = distinct([*map(with_changed_options, baseline_first(rows_of(runs)))])
    return [*map(log_of_runs, rows), *unfinished_logs(folder), *external_logs(folder)]
