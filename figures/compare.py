"""Curves of any logged column against epochs, bytes or modelled time, for ``compare`` and the quickstart."""

import pandas as pd
from matplotlib.figure import Figure
from matplotlib.ticker import EngFormatter

from aldsgd.plots import style
from aldsgd.plots.curves import looks_of, plot_curves
from aldsgd.tables.curves import EVALUATED, UNITS, Quantity, curves_by_seed, one_row_per_run
from aldsgd.tables.headings import MODELS, shown_label
from aldsgd.tables.setting import describe_test_images
from experiments.report.conditions import describe_conditions

#: Values that span more than this factor get a logarithmic axis, unless they are accuracies.
LOGARITHMIC_FROM = 20
SOURCE_COLUMNS = {"epochs": "epoch", "bytes": "bytes_sent", "time": "modelled_seconds"}


def plot(log: pd.DataFrame, axis: str = "epochs", metric: str | None = None, target: float | None = None) -> Figure:
    """Return a curve for each method of a full log. A metric of the task gets a panel for each of ``MODELS``."""
    runs = one_row_per_run(log)
    runs["method"] = runs["method"].map(shown_label)
    quantity = Quantity.of(runs["run"], metric)
    values = pd.concat(
        curves_by_seed(runs, column, axis).assign(title=MODELS.get(name, ""), worker=name if name in MODELS else "all")
        for name, column in quantity.columns.items()
    )
    values = values.assign(quantity=quantity.label, value=quantity.scale * values["value"])
    figure = plot_curves(
        values.assign(**{SOURCE_COLUMNS[axis]: values["x"]}),
        looks_of(runs),
        f"The {quantity.label} against {UNITS[axis]}.",
        describe_conditions(log),
        describe_test_images(log) if any(map(EVALUATED.fullmatch, quantity.columns.values())) else "",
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
