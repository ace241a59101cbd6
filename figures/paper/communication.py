"""Test accuracy against the bytes that all workers have sent."""

from matplotlib.figure import Figure

from aldsgd.records.runs import Run
from experiments.report.paper import wording
from experiments.report.paper.communication import byte_unit
from experiments.report.paper.convergence import curve_note, mean_accuracy, network_curve, worst_accuracy
from experiments.study.results import Results
from figures import style
from figures.paper.common import PaperFigure, add_caption, add_legend, plot_curves, recorded_groups

CURVES = {"mean": mean_accuracy, "worst": worst_accuracy}


def plot(results: Results) -> Figure:
    unit, unit_size = byte_unit(results)

    def sent(run: Run) -> dict[int, float]:
        return {epoch: total / unit_size for epoch, total in network_curve(run, "logical_bytes").items()}

    groups = recorded_groups(results)
    figure, panels = style.grid(len(CURVES), len(groups), 4.0, 1.5, turned=True, sharex="all", sharey="row")
    for column, rows in zip(panels.T, groups, strict=True):
        column[0].set_title(wording.group_name(results, rows[0]))
        for axes, (name, curve) in zip(column, CURVES.items(), strict=True):
            plot_curves(axes, rows, curve, against=sent)
            axes.set(xlabel=f"sent by all workers ({unit})", ylabel=f"{name} worker's test accuracy (%)")
    add_legend(figure, results.rows)
    subject = "Test accuracy against the bytes sent so far."
    schedule = (
        "Bands are 95 % intervals. All runs have the same number of epochs, so a method that sends less per step "
        "also reaches the drops of the learning rate after fewer bytes."
    )
    add_caption(figure, results, subject, schedule, curve_note(results))
    return figure


FIGURE = PaperFigure("communication", plot)
draw = FIGURE.draw

if __name__ == "__main__":
    raise SystemExit(FIGURE.main())
