"""The worst worker's training loss and test accuracy against epochs."""

from matplotlib.figure import Figure

from experiments.report.paper import wording
from experiments.report.paper.convergence import curve_note, worst_accuracy, worst_loss
from experiments.study.results import Results
from figures import style
from figures.paper.common import PaperFigure, add_caption, add_legend, plot_curves, recorded_groups


def plot(results: Results) -> Figure:
    groups = recorded_groups(results)
    figure, panels = style.grid(2, len(groups), 4.0, 1.5, turned=True, sharex="all", sharey="row")
    for (loss_axes, accuracy_axes), rows in zip(panels.T, groups, strict=True):
        plot_curves(loss_axes, rows, worst_loss, scale=1)
        plot_curves(accuracy_axes, rows, worst_accuracy)
        loss_axes.set(title=wording.group_name(results, rows[0]), ylabel="worst worker's training loss")
        accuracy_axes.set(ylabel="worst worker's test accuracy (%)")
        for axes in (loss_axes, accuracy_axes):
            style.epoch_axis(axes)
            for epoch, _ in rows[0].config.lr_drops:
                axes.axvline(epoch, color="0.3", linewidth=0.8, linestyle=":", zorder=1)
    add_legend(figure, results.rows)
    subject = "The highest training loss and the lowest test accuracy of any worker at each epoch."
    drops = "The learning rate drops at the dotted lines." if results.rows[0].config.lr_drops else ""
    add_caption(figure, results, subject, "Bands are 95 % intervals.", drops, curve_note(results))
    return figure


FIGURE = PaperFigure("convergence", plot)
draw = FIGURE.draw

if __name__ == "__main__":
    raise SystemExit(FIGURE.main())
