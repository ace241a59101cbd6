"""Curves of any logged column against epochs, bytes or modelled time, for ``compare`` and the quickstart."""

import numpy as np
import pandas as pd
from matplotlib.figure import Figure
from matplotlib.ticker import EngFormatter

from aldsgd.plots import style
from aldsgd.plots.curves import looks_of, plot_curves
from aldsgd.tables.curves import UNITS, Quantity, curves_of, one_row_per_run
from aldsgd.tables.headings import MODELS, shown_label
from aldsgd.tables.setting import describe_test_images
from experiments.report.conditions import describe_conditions, describe_each_setting

#: Values that span more than this factor get a logarithmic axis, unless they are accuracies.
LOGARITHMIC_FROM = 20
SOURCE_COLUMNS = {"epochs": "epoch", "bytes": "bytes_sent", "time": "modelled_seconds"}


def _at_common_points(points: pd.DataFrame) -> pd.DataFrame:
    """The seeds of a method may have sent different bytes. Interpolate them to the same points, as far as all go."""
    curves = []
    for _, own in points.groupby(["worker", "method"], sort=False):
        x, seeds = np.unique(own["x"]), own.groupby("seed", sort=False)
        start, end = seeds["x"].min().max(), seeds["x"].max().min()
        x = x[(start <= x) & (x <= end)] if start <= end else x[:1]
        for _, curve in seeds:
            values = np.interp(x, curve["x"], curve["value"], left=np.nan)
            curves.append(curve.iloc[[0] * len(x)].assign(x=x, value=values))
    return pd.concat(curves, ignore_index=True)


def plot(
    log: pd.DataFrame,
    axis: str = "epochs",
    metric: str | None = None,
    target: float | None = None,
    *,
    of_workers: bool = False,
) -> Figure:
    """Return a curve for each method of a full log. A metric of the task gets a panel for each of ``MODELS``.

    With ``of_workers``, the worst and the mean worker are computed from the single ones, which is all that foreign
    runs have.
    """
    log = log.assign(method=log["method"].map(shown_label))
    runs = one_row_per_run(log)
    quantity = Quantity.of(runs["run"], metric)
    points = curves_of(log, quantity, axis, of_workers=of_workers)
    points = points[points["on_curve"] & ~points["worker"].str.isdecimal()]
    points = points if axis == "epochs" else _at_common_points(points)
    titles = points["worker"].map(MODELS)
    values = points[["method", "seed", "x", "value", "dataset", "graphs", "diverged"]].assign(
        title=titles.fillna(""), worker=points["worker"].where(titles.notna(), "all"), quantity=quantity.label
    )
    figure = plot_curves(
        values.assign(**{SOURCE_COLUMNS[axis]: values["x"]}),
        looks_of(runs),
        f"The {quantity.label} against {UNITS[axis]}.",
        describe_each_setting(runs) if of_workers else describe_conditions(log),
        describe_test_images(log) if quantity.is_evaluated and not of_workers else "",
        "The dotted line is the target." * (target is not None),
        is_shared=True,
    )
    for axes in figure.axes:
        axes.set_xlabel(UNITS[axis])
        if target is not None:
            axes.axhline(target, color=style.INK, linewidth=0.6, linestyle=":")
        if axis == "epochs":
            style.epoch_axis(axes)
        elif axis == "bytes":
            axes.xaxis.set_major_formatter(EngFormatter(unit="B"))
            axes.locator_params(axis="x", nbins=3 if len(figure.axes) > 1 else 6)
    low, high = values.groupby(["title", "method", "x"])["value"].mean().agg(["min", "max"])
    if quantity.scale != 100 and 0 < LOGARITHMIC_FROM * low < high < float("inf"):
        axes.set(yscale="log", ylim=(low / 1.5, high * 1.5))
    return figure
