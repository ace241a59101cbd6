"""Curves of any logged column against epochs, bytes or modelled time; drawn by ``compare``."""

from collections.abc import Iterable, Mapping, Sequence
from pathlib import Path

import numpy as np
from matplotlib.axes import Axes
from matplotlib.figure import Figure
from matplotlib.ticker import EngFormatter

from aldsgd.records.keys import without_folders
from aldsgd.records.runs import Run
from aldsgd.support.errors import amount
from aldsgd.support.statistics import mean_interval
from experiments.report.comparison import graph_letters, runs_of, setting
from experiments.report.conditions import describe_conditions
from experiments.report.curves import EVALUATED, UNITS, Quantity, curve
from experiments.report.headings import MODELS
from experiments.report.selections import distinct
from experiments.study.results import Row
from figures import source_data, style
from figures.looks import SPARE
from figures.style import ends

#: Of more curves than this, only so many have a colour and a name. The others are grey, and none has an interval.
MOST_LOOKS = len(SPARE)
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
            x, by_seed = aligned_curves(row, column, axis)
            record_source(axes, row, quantity, title, {SOURCE_COLUMNS[axis]: x}, by_seed)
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


def curve_looks(
    labels: Sequence[str], configs: Mapping[str, Mapping] | None = None, most_looks: int = MOST_LOOKS
) -> tuple[dict[str, style.Look], dict[str, style.Look]]:
    """Return the look of each curve, and that of each entry of the legend."""
    named = [labels[i] for i in np.linspace(0, len(labels) - 1, min(len(labels), most_looks)).round().astype(int)]
    looks, grey = style.looks(named, configs), style.Look(style.ASIDE, ".", "-", 2)
    if len({look.color for look in looks.values()}) < len(looks) <= len(SPARE):  # related methods share a colour
        looks = {label: looks[label]._replace(color=color) for label, color in zip(named, SPARE, strict=False)}
    others = {amount(len(labels) - len(named), "other run"): grey} if len(named) < len(labels) else {}
    return dict.fromkeys(labels, grey) | looks, looks | others


def aligned_curves(row: Row, column: str, axis: str) -> tuple[np.ndarray, np.ndarray]:
    """Return the points at which some seed was evaluated, as far as all seeds go, and each seed's values there."""
    curves = [curve(run, column, axis) for run in row.runs.values()]
    x = np.unique(np.concatenate([costs for costs, _ in curves]))
    start, end = max(costs[0] for costs, _ in curves), min(costs[-1] for costs, _ in curves)
    x = x[(start <= x) & (x <= end)] if start <= end else x[:1]
    return x, np.array([np.interp(x, costs, values, left=np.nan) for costs, values in curves])


def record_source(
    axes: Axes, row: Row, quantity: Quantity, title: str, position: dict[str, np.ndarray], by_seed: np.ndarray
) -> None:
    ((along, x),) = position.items()
    described = {
        "quantity": quantity.label,
        "dataset": without_folders(row.record).get("dataset"),
        "method": row.label,
        "graphs": graph_letters(row.record),
        "worker": title if title in MODELS else "all",
    }
    source_data.record(
        axes,
        (
            described | {"seed": seed, along: at, "value": quantity.unit.scale * value}
            for seed, values in zip(row.runs, by_seed, strict=True)
            for at, value in zip(x, values, strict=True)
        ),
    )


def _choose_scale(axes: Axes, values: np.ndarray) -> None:
    values = values[np.isfinite(values)]
    if len(values) and values.min() > 0 and values.max() > LOGARITHMIC_FROM * values.min():
        axes.set(yscale="log", ylim=(values.min() / 1.5, values.max() * 1.5))


def tested_on(runs: Iterable[Run]) -> str:
    """What the tests of the curves took, where the end was tested on more; nothing where all took the same."""
    told = dict.fromkeys(f"{run.config['interim_images']:,}" for run in runs if len(run.curve) < len(run.network))
    counts = " and ".join(told)
    return (
        f"curves are evaluated on {counts} test images; the final evaluation on all images is not drawn"
        if counts
        else ""
    )


def diverged(ends: Iterable[tuple[str, float]]) -> str:
    """Which curves no axis shows to their end, since that is no number; nothing where there is none."""
    names = dict.fromkeys(style.verbatim(name) for name, end in ends if not np.isfinite(end))
    return f"diverged, and not drawn from there: {', '.join(names)}" if names else ""
