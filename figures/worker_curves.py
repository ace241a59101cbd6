"""Every worker's training loss, test curve and final result. ``figures.all``, the page and ``compare`` draw it."""

from collections.abc import Iterable
from functools import partial
from pathlib import Path
from typing import Any

import pandas as pd
from matplotlib.axes import Axes
from matplotlib.figure import Figure
from matplotlib.lines import Line2D
from matplotlib.ticker import MaxNLocator

from aldsgd.plots import style
from aldsgd.plots.palette import MARKERS, SPARE
from aldsgd.tables.curves import Quantity, one_row_per_run
from experiments.report.comparison import marked_names
from experiments.report.conditions import describe_each_setting

#: With more workers than this, all are drawn alike and there is no legend.
MOST_LOOKS = 16


def _look(worker: int, workers: int) -> dict[str, Any]:
    if workers > MOST_LOOKS:
        return {"color": "0.4", "marker": ".", "markersize": 3}
    return {"color": SPARE[worker % len(SPARE)], "marker": MARKERS[worker % len(MARKERS)], "markersize": 4.5}


def _draw_panel(axes: Axes, rows: pd.DataFrame, quantity: Quantity, x: str, workers: int) -> pd.DataFrame:
    """Draw each worker's mean over the seeds against the column ``x``, and return the source data."""
    values = rows[["method", "dataset", "graphs", "seed", "epoch", "worker"]].assign(
        quantity=quantity.label, value=quantity.scale * rows[quantity.of_workers].mask(rows["diverged"])
    )
    for worker, own in values.groupby("worker"):
        mean = own.groupby(x)["value"].mean(skipna=False)
        spacing = max(1, len(mean) // 3)
        axes.plot(mean, linewidth=0.6, markevery=(worker % 8 * spacing // 8, spacing), **_look(worker, workers))
    if values["value"].isna().all():
        text = "diverged" if rows["diverged"].any() else "no values"
        axes.text(0.5, 0.5, text, transform=axes.transAxes, ha="center", color="0.35")
    axes.set(xlabel=x, ylabel=style.verbatim(quantity.label))
    ticks = MaxNLocator(4 if x == "epoch" else 8, integer=True, min_n_ticks=1, steps=[1, 2, 5, 10])
    axes.xaxis.set_major_locator(ticks)
    return values.dropna(subset="value").assign(panel=style.panel_letter(axes))


def plot_workers(log: pd.DataFrame, metric: str | None = None) -> Figure:
    """Draw one column of panels for each method of a full log, or one row for a single method."""
    log = log.assign(method=marked_names(log))
    runs, methods = one_row_per_run(log), log.groupby("method", sort=False)
    quantity, loss = (Quantity.of(runs["run"], name) for name in (metric, "train_loss"))
    count, workers = 2 if quantity == loss else 3, 1 + int(log["worker"].max())
    if len(methods) == 1:
        figure, columns = style.grid(1, count, 2.8, 1.7)
    else:
        figure, panels = style.grid(count, len(methods), 2.0 * count, 1.8, across=len(methods), sharey="row")
        columns = panels.T
    drawn = []
    for column, (method, own) in zip(columns, methods, strict=True):
        drawn.append(_draw_panel(column[0], own, loss, "epoch", workers))
        if quantity != loss:
            column[0].sharex(column[1])
            drawn.append(_draw_panel(column[1], own[own["on_curve"]], quantity, "epoch", workers))
        last = own["epoch"].max()
        drawn.append(_draw_panel(column[-1], own[own["epoch"] == last], quantity, "worker", workers))
        column[0].set_title(style.verbatim(str(method)))
        column[-1].set(title=f"Epoch {last}", xlim=(-0.6, workers - 0.4))
    if workers <= MOST_LOOKS:
        handles = [Line2D([], [], linewidth=0.6, label=f"worker {i}", **_look(i, workers)) for i in range(workers)]
        style.key(figure, handles, columns=8)
    style.letter_panels(figure)
    shown = "training loss and " * (quantity != loss) + quantity.label
    subject = f"Each worker's {shown} against epochs, and its result at the last epoch."
    averaged = "Values are means over the seeds." * (len(runs) > len(methods))
    return style.describe(figure, pd.concat(drawn), subject, averaged, describe_each_setting(runs))


def draw_workers(logs: Iterable[pd.DataFrame], stem: Path, width: float, metric: str | None = None) -> list[Path]:
    """Draw the logs and return the files written. Methods that do not fit continue in STEM_2, STEM_3 and so on."""
    with style.sheet(width):
        size = 2 if style.narrow() else 4
    pages = [page for log in logs for _, page in log.groupby(pd.factorize(log["method"])[0] // size)]
    stems = [stem, *(Path(f"{stem}_{number}") for number in range(2, len(pages) + 1))]
    plot = partial(plot_workers, metric=metric)
    return [path for page, name in zip(pages, stems, strict=False) for path in style.draw(plot, page, name, width)]
