"""Test accuracy against the bytes that all workers have sent."""

import sys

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
from experiments.report.paper.convergence import mean_accuracy, network_curve
from experiments.study.results import Results
from figures import style
from figures.paper.common import (
    ACCURACY,
    REFERENCE,
    PaperFigure,
    add_caption,
    add_legend,
    column_title,
    explain_comparisons,
    finish_panels,
    lag_note,
    plot_curves,
    recorded_groups,
)

_SCHEDULE = (
    "The curves jump where the learning rate drops. All methods drop it at the same epochs, so one that sends less "
    "per step gets there after fewer bytes."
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
        plot_curves(axes, rows, mean_accuracy, against=sent, quantity=ACCURACY, worker="mean")
        line = axes.axhline(100 * target, label=f"target, {100 * target:.1f} %", **REFERENCE)
        source_data.record(axes, [{"quantity": "target accuracy (%)", "value": 100 * target}])
        axes.set(xlabel=f"sent ({unit})", ylabel=f"mean worker's {ACCURACY}")
        if len(groups) > 1:
            axes.set_title(column_title(results, rows[0]))
    add_legend(figure, results.rows, line)
    subject = (
        "The mean of the workers' test accuracies against the bytes that all workers have sent"
        + ", with one panel per comparison" * (len(groups) > 1)
        + "."
    )
    steps = _SCHEDULE if reference.config.lr_drops else ""
    note = target_note(reference) + lost_target_note(results, target)
    notes = steps, lag_note(reference.config), note, explain_comparisons(results)
    add_caption(figure, results, subject, *notes, intervals="bands")
    return finish_panels(figure)


FIGURE = PaperFigure("communication", plot)
draw = FIGURE.draw

if __name__ == "__main__":
    raise SystemExit(FIGURE.main())
