"""Curves of any logged column against epochs, bytes or modelled time; drawn by ``compare``."""

from collections.abc import Sequence
from pathlib import Path

import numpy as np
from matplotlib.axes import Axes
from matplotlib.figure import Figure
from matplotlib.ticker import EngFormatter

from aldsgd.plots import source_data
from aldsgd.plots.curves import MOST_LOOKS, aligned_curves, curve_looks, diverged, record_source, tested_on
from aldsgd.support.statistics import mean_interval
from aldsgd.tables.curves import EVALUATED, UNITS, Quantity
from aldsgd.tables.headings import MODELS
from experiments.report.comparison import runs_of, setting
from experiments.report.conditions import describe_conditions
from experiments.report.selections import distinct
from experiments.study.results import Row
from figures import style
from figures.style import ends

#: Values that span more than this factor get a logarithmic axis, unless they are accuracies.
LOGARITHMIC_FROM = 20
SOURCE_COLUMNS = {"epochs": "epoch", "bytes": "bytes_sent", "time": "modelled_seconds"}


def draw_comparison(
    rows: Sequence[Row],
    out: Path,
    axis: str = "epochs",
    metric: str | None = None,
    width: float = style.PAGE_WIDTH,
    target: float | None = None,
) -> list[Path]:
    """Draw ``compare.pdf`` and ``compare.png`` into ``out``, and return the files written."""
    with style.sheet(width):
        figure = plot_comparison(rows, axis, metric, target)
        style.caption(figure, style.verbatim(describe_conditions(row.record for row in rows)))
        return style.save(figure, out / "compare")


def plot_comparison(
    rows: Sequence[Row],
    axis: str = "epochs",
    metric: str | None = None,
    target: float | None = None,
    *,
    most_looks: int = MOST_LOOKS,
) -> Figure:
    """Return a figure with one curve per row. A metric of the task gets a panel for each of ``MODELS``."""
    rows, runs = distinct(rows), runs_of(rows)
    quantity, is_crowded = Quantity.of(runs, metric), len(rows) > most_looks
    looks, legend = curve_looks([row.label for row in rows], {row.label: row.record for row in rows}, most_looks)
    # Short curves are shifted apart, which beside a long one would look like a lead.
    shifted = len(rows) if all(len(run.network) <= style.FEW for run in runs) else 1
    last_values, means = [], []
    fig, (panels,) = style.grid(1, len(quantity.columns), 3.0, 1.3, sharex="all", sharey="all")
    for axes, (title, column) in zip(panels, quantity.columns.items(), strict=True):
        for place, row in enumerate(rows):
            x, by_seed = aligned_curves(row.runs, column, axis)
            record_source(axes, row.label, row.runs, quantity, title, {SOURCE_COLUMNS[axis]: x}, by_seed)
            mean, half = ends([mean_interval(values) for values in by_seed.T], quantity.unit.scale)
            if is_crowded:
                axes.plot(x, mean, **looks[row.label]._asdict(), linewidth=0.6, zorder=2 + (row.label in legend))
            else:
                # An interval over two seeds may be far wider than what an accuracy can be.
                limits = (0, 100) if quantity.unit.scale == 100 else (-np.inf, np.inf)
                low, high = np.clip([mean - half, mean + half], *limits)
                style.curve(axes, place, row.label, x, mean, low, high, shifted, **looks[row.label]._asdict())
            last_values.append((row.label, mean[-1]))
            means.append(mean)
        if target is not None:
            axes.axhline(target, color=style.INK, linewidth=0.6, linestyle=":")
        axes.set(title=MODELS.get(title, ""), xlabel=UNITS[axis], ylabel=style.verbatim(quantity.label))
        if axis == "epochs":
            style.epoch_axis(axes)
        elif axis == "bytes":
            axes.xaxis.set_major_formatter(EngFormatter(unit="B"))
            axes.locator_params(axis="x", nbins=3 if len(panels) > 1 else 6)
    if quantity.unit.scale != 100:
        _choose_scale(panels[0], np.concatenate(means))

    drawn = "one run each, no interval"
    if any(len(row.runs) > 1 for row in rows):
        drawn = "mean over the seeds" if is_crowded else "mean and 95\xa0% interval"
    notes = [
        tested_on(runs) if any(map(EVALUATED.fullmatch, quantity.columns.values())) else "",
        diverged(last_values),
        "points are shifted sideways so that they do not overlap" * (shifted > 1 and not is_crowded),
        "the dotted line is the target" * (target is not None),
    ]
    style.heading(fig, f"{style.verbatim(setting(rows))}: {drawn}")
    style.legend(fig, list(legend), note="; ".join(filter(None, notes)), shown=legend.__getitem__)
    source_data.letter_panels(fig)
    return fig


def _choose_scale(axes: Axes, values: np.ndarray) -> None:
    values = values[np.isfinite(values)]
    if len(values) and values.min() > 0 and values.max() > LOGARITHMIC_FROM * values.min():
        axes.set(yscale="log", ylim=(values.min() / 1.5, values.max() * 1.5))
