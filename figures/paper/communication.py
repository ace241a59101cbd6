"""Test accuracy against the bytes that all workers have sent."""

import math
from collections.abc import Sequence
from functools import partial

from matplotlib.axes import Axes
from matplotlib.figure import Figure

from aldsgd.records.runs import Run
from experiments.report.paper.communication import (
    byte_unit,
    bytes_to_reach,
    lost_target_note,
    reference_row,
    target_accuracy,
    target_note,
)
from experiments.report.paper.convergence import mean_accuracy, network_curve, worst_accuracy
from experiments.study.results import Results, Row
from figures import source_data, style
from figures.paper.common import (
    ACCURACY,
    PaperFigure,
    add_caption,
    add_legend,
    column_title,
    explain_comparisons,
    finish_panels,
    plot_curves,
    plot_values,
    recorded_groups,
)

CURVES = {"mean": mean_accuracy, "worst": worst_accuracy}


def plot_cost(axes: Axes, rows: Sequence[Row], target: float, *, unit: str, unit_size: float) -> None:
    """Draw the bytes that each method needs to reach the target, or say how many of its seeds miss it."""
    cost, quantity = partial(bytes_to_reach, target=target), f"sent to reach the target ({unit})"
    plot_values(axes, rows, cost, scale=1 / unit_size, quantity=quantity, worker="all", epoch=None)
    for position, row in enumerate(rows):
        if missed := sum(map(math.isnan, row.values(cost).values())):
            text = "not reached" if missed == len(row.runs) else f"{missed} of {len(row.runs)} seeds miss it"
            where = axes.get_xaxis_transform()
            axes.text(
                position, 0.04, text, transform=where, rotation=90, ha="center", color="0.35", size=style.SMALLEST
            )
    axes.set_ylabel(quantity)


def plot(results: Results) -> Figure:
    unit, unit_size = byte_unit(results)

    def sent(run: Run) -> dict[int, float]:
        return {epoch: total / unit_size for epoch, total in network_curve(run, "logical_bytes").items()}

    groups = recorded_groups(results)
    reference = reference_row(results) or groups[0][0]
    target = target_accuracy(reference)
    figure, panels = style.grid(2, len(groups), 4.8, 2.4, across=len(groups), sharey="row")
    for (curves, cost), rows in zip(panels.T, groups, strict=True):
        curves.sharex(panels[0, 0])
        plot_curves(curves, rows, CURVES["mean"], against=sent, quantity=ACCURACY, worker="mean")
        curves.axhline(100 * target, color="0.1", linewidth=0.7, zorder=1.9)
        source_data.record(curves, [{"quantity": "target accuracy (%)", "value": 100 * target}])
        title = column_title(results, rows[0])
        curves.set(title=title, xlabel=f"sent ({unit})", ylabel=f"mean {ACCURACY}")
        plot_cost(cost, rows, target, unit=unit, unit_size=unit_size)
    where = panels[0, 0].get_yaxis_transform()
    panels[0, 0].annotate(
        "target", (1, 100 * target), (0, 2), xycoords=where, textcoords="offset points", ha="right", va="bottom", size=7
    )
    panels[1, 0].set_ylim(0, 1.08 * panels[1, 0].get_ylim()[1])
    add_legend(figure, results.rows)
    subject = (
        "The workers' mean test accuracy against the bytes that they have sent in total (top), and the bytes sent "
        "until it reaches the target (bottom; lower is better), with one column per comparison."
    )
    schedule = (
        "Where a curve levels off near the target, small differences decide whether it is reached. A method that "
        "sends less per step also reaches the drops of the learning rate after fewer bytes."
    )
    note = target_note(reference) + lost_target_note(results, target_accuracy(reference))
    add_caption(figure, results, subject, note, schedule, explain_comparisons(results))
    return finish_panels(figure)


FIGURE = PaperFigure("communication", plot)
draw = FIGURE.draw

if __name__ == "__main__":
    raise SystemExit(FIGURE.main())
