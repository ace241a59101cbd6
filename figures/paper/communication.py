"""Test accuracy against the bytes that all workers have sent."""

import math
import sys
from collections.abc import Sequence
from statistics import fmean

from matplotlib.axes import Axes
from matplotlib.figure import Figure

if not __package__:  # started by its path instead of with python -m
    sys.path.insert(0, "")

from aldsgd.plots import source_data
from aldsgd.records.runs import Run
from experiments.report.paper.communication import (
    byte_unit,
    lost_target_note,
    reference_row,
    target_accuracy,
    target_note,
)
from experiments.report.paper.convergence import mean_accuracy, network_curve, worst_accuracy
from experiments.study.measures import bytes_sent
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
    plot_curves,
    recorded_groups,
)

CURVES = {"mean": mean_accuracy, "worst": worst_accuracy}
_SCHEDULE = (
    "The curves jump where the learning rate drops. All methods drop it at the same epochs, so one that sends less "
    "per step gets there after fewer bytes."
)
#: More totals than these would have overlapping labels.
_MOST_TOTALS = 2


def _mark_totals(axes: Axes, results: Results, rows: Sequence[Row], *, unit: str, unit_size: float) -> None:
    """Draw a line where each curve ends, with the bytes of the whole run. Methods with the same total share one."""
    by_total: dict[float, list[Row]] = {}
    for row in rows:
        total = fmean(row.values(bytes_sent).values()) / unit_size
        by_total.setdefault(
            next((other for other in by_total if math.isclose(other, total, rel_tol=1e-3)), total), []
        ).append(row)
    if len(by_total) > _MOST_TOTALS:
        return
    for total, alike in by_total.items():
        is_pair = any(row.config.method == "aldsgd" and results.baseline_of(row) in alike for row in alike)
        text = f"{total:,.{0 if total >= 100 else 1}f} {unit}"
        text += "" if style.narrow() else " in total" + ",\nwith or without\nAL-DSGD" * is_pair
        is_last = total == max(by_total)
        axes.axvline(total, color="0.3", linewidth=0.8, linestyle=":", zorder=1)
        axes.annotate(
            text,
            (total, 0.02),
            (-3 if is_last else 3, 0),
            xycoords=axes.get_xaxis_transform(),
            textcoords="offset points",
            ha="right" if is_last else "left",
            va="bottom",
            size=style.small(7),
        )


def plot(results: Results) -> Figure:
    """Draw one panel per comparison."""
    unit, unit_size = byte_unit(results)

    def sent(run: Run) -> dict[int, float]:
        return {epoch: total / unit_size for epoch, total in network_curve(run, "logical_bytes").items()}

    groups = recorded_groups(results)
    reference = reference_row(results) or groups[0][0]
    target = target_accuracy(reference)
    figure, (panels,) = style.grid(1, len(groups), 3.0, 2.3, across=len(groups), sharex="all", sharey="all")
    for axes, rows in zip(panels, groups, strict=True):
        plot_curves(axes, rows, CURVES["mean"], against=sent, quantity=ACCURACY, worker="mean")
        axes.axhline(100 * target, color="0.1", linewidth=0.7, zorder=1.9)
        source_data.record(axes, [{"quantity": "target accuracy (%)", "value": 100 * target}])
        axes.set(xlabel=f"sent ({unit})", ylabel=f"mean worker's {ACCURACY}")
        if len(groups) > 1:
            axes.set_title(column_title(results, rows[0]))
        else:
            _mark_totals(axes, results, rows, unit=unit, unit_size=unit_size)
    side = {"xy": (1, 100 * target), "ha": "right"} if len(groups) > 1 else {"xy": (0.01, 100 * target), "ha": "left"}
    where = {"xycoords": panels[0].get_yaxis_transform(), "xytext": (0, 2), "textcoords": "offset points"}
    panels[0].annotate("target", **side, **where, va="bottom", size=style.small(7))
    add_legend(figure, results.rows)
    subject = (
        "The mean of the workers' test accuracies against the bytes that all workers have sent"
        + ", with one panel per comparison" * (len(groups) > 1)
        + "."
    )
    steps = _SCHEDULE if reference.config.lr_drops else ""
    note = target_note(reference) + lost_target_note(results, target)
    add_caption(figure, results, subject, steps, note, explain_comparisons(results), intervals="bands")
    return finish_panels(figure)


FIGURE = PaperFigure("communication", plot)
draw = FIGURE.draw

if __name__ == "__main__":
    raise SystemExit(FIGURE.main())
