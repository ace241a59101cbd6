"""The worst worker's training loss and test accuracy against epochs."""

import math
import sys
from collections.abc import Sequence
from textwrap import fill

from matplotlib.axes import Axes
from matplotlib.figure import Figure

if not __package__:  # started by its path instead of with python -m
    sys.path.insert(0, "")

from aldsgd.plots import sheets
from experiments.report.paper import wording
from experiments.report.paper.convergence import common_epochs, curve_note, worst_accuracy, worst_loss
from experiments.study.results import Results, Row
from figures import style
from figures.paper.common import (
    ACCURACY,
    PaperFigure,
    add_caption,
    add_legend,
    column_title,
    explain_comparisons,
    finish_panels,
    look_of,
    mean_curve,
    plot_curves,
    recorded_groups,
)

#: A curve is left out of the enlargement if its distance from the others is so many times their range.
_OUTLIER_RATIO = 5


def _last_stage(row: Row) -> int:
    """Return the epoch after which the curves are enlarged: the last quarter, but at least three evaluations."""
    epochs = common_epochs(list(row.runs.values()), worst_accuracy)
    return min(3 * row.config.epochs // 4, [0, *epochs][-4:][0])


def _last_value(row: Row) -> float:
    last_epoch = common_epochs(list(row.runs.values()), worst_accuracy)[-1:]
    return next(iter(mean_curve(row, worst_accuracy, last_epoch, 100)[0]), math.nan)


def _far_below(rows: Sequence[Row]) -> Row | None:
    """Return the one row, if any, that ends so far below the others that an axis for all would not separate those."""
    ordered = sorted(rows, key=_last_value)
    values = [*map(_last_value, ordered)]
    is_apart = len(rows) > 2 and values[1] - values[0] > _OUTLIER_RATIO * (values[-1] - values[1])
    return ordered[0] if is_apart else None


def _plot_comparison(panels: Sequence[Axes], rows: Sequence[Row], left_out: Row | None) -> None:
    loss, accuracy, enlarged = panels
    start, config = _last_stage(rows[0]), rows[0].config
    accuracy.sharex(loss)
    plot_curves(loss, rows, worst_loss, scale=1, quantity="training loss", worker="worst")
    plot_curves(accuracy, rows, worst_accuracy, quantity=ACCURACY, worker="worst")
    close_rows = [row for row in rows if row is not left_out]
    plot_curves(enlarged, close_rows, worst_accuracy, after=start, quantity=ACCURACY, worker="worst")
    epochs = common_epochs(list(rows[0].runs.values()), worst_accuracy)
    shaded = [epoch for epoch in epochs if epoch > start] or [start]
    accuracy.axvspan(shaded[0], shaded[-1], color="0.93", linewidth=0, zorder=0)
    enlarged.set_facecolor("0.96")
    for axes, quantity in zip(panels, ("training loss", ACCURACY, ACCURACY), strict=True):
        axes.set_ylabel(f"worst worker's {quantity}")
        style.epoch_axis(axes)
    for axes in (loss, accuracy):
        for epoch, _ in config.lr_drops:
            axes.axvline(epoch, color="0.3", linewidth=0.8, linestyle=":", zorder=1)


def _write_last_values(axes: Axes, rows: Sequence[Row], left_out: Row | None) -> None:
    if left_out is not None:
        low, high = axes.get_ylim()
        axes.set_ylim(low - 0.35 * (high - low), high)
        name = style.verbatim(fill(wording.name_of(left_out), 18, break_on_hyphens=False))
        where = {"transform": axes.transAxes, "ha": "center", "va": "bottom"}
        axes.text(0.5, 0.02, f"far below: {_last_value(left_out):.1f}\n({name})", **where, size=style.small(7))
    low, high = axes.get_ylim()
    ends = ((_last_value(row), look_of(row).color) for row in rows if row is not left_out)
    # The panel is not laid out yet, and may lose a tenth of its height.
    gap = 1.4 * style.small() * axes.figure.dpi / 72 * (high - low) / axes.bbox.height
    height = high + gap
    for value, color in sorted((end for end in ends if math.isfinite(end[0])), reverse=True):
        height = min(value, height - gap)  # below the previous number
        where = {"xycoords": axes.get_yaxis_transform(), "textcoords": "offset points", "annotation_clip": False}
        axes.annotate(f"{value:.1f}", (1, height), (4, 0), color=color, va="center", fontsize=style.small(), **where)


def plot(results: Results) -> Figure:
    """Draw three panels for each comparison: in a row if there is one comparison, and otherwise in a column."""
    groups = recorded_groups(results)
    left_out = _far_below(groups[0]) if len(groups) == 1 else None
    if len(groups) == 1:
        figure, by_group = style.grid(1, 3, 2.9, 1.35, width_ratios=[1, 1.25, 0.8])
        titles = zip(by_group[0], ("Training loss", "Test accuracy", "Last epochs, enlarged"), strict=True)
        places = "(a)", "(b)", "(c)"
    else:
        figure, panels = style.grid(3, len(groups), 5.8, 1.35, across=len(groups), sharey="row")
        sheets.lower_to_style(figure, least=0.55)
        by_group = panels.T
        titles = zip(panels[0], (column_title(results, rows[0]) for rows in groups), strict=True)
        places = "(top)", "(middle)", "(bottom), with one column per comparison"
    for panels, rows in zip(by_group, groups, strict=True):
        _plot_comparison(panels, rows, left_out)
    for axes, title in titles:
        axes.set_title(title)
    add_legend(figure, results.rows)
    subject = (
        f"Convergence of the worst worker: the highest loss of any worker on its own training data {places[0]}, "
        f"the lowest test accuracy {places[1]}, and the shaded last epochs of that accuracy enlarged "
        f"{places[2]}."
    )
    drops = "The learning rate drops at the dotted lines." if results.rows[0].config.lr_drops else ""
    add_caption(figure, results, subject, drops, explain_comparisons(results), curve_note(results), intervals="bands")
    finish_panels(figure)
    if len(groups) == 1:
        _write_last_values(by_group[0, 2], groups[0], left_out)
    return figure


FIGURE = PaperFigure("convergence", plot)
draw = FIGURE.draw

if __name__ == "__main__":
    raise SystemExit(FIGURE.main())
