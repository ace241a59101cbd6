"""The worst worker's training loss and test accuracy against epochs."""

from matplotlib.figure import Figure

from experiments.report.paper.convergence import curve_note, worst_accuracy, worst_loss
from experiments.study.results import Results, worst_worker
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
    plot_values,
    recorded_groups,
)


def plot(results: Results) -> Figure:
    groups = recorded_groups(results)
    figure, panels = style.grid(3, len(groups), 5.8, 1.9, across=len(groups), sharey="row")
    for (loss, accuracy, final), rows in zip(panels.T, groups, strict=True):
        accuracy.sharex(loss)
        plot_curves(loss, rows, worst_loss, scale=1, quantity="training loss", worker="worst")
        plot_curves(accuracy, rows, worst_accuracy, quantity=ACCURACY, worker="worst")
        plot_values(final, rows, worst_worker, scale=100, quantity=ACCURACY, worker="worst")
        loss.set(title=column_title(results, rows[0]), ylabel="training loss")
        accuracy.set(ylabel=ACCURACY)
        final.set(ylabel=f"final {ACCURACY}")
        for axes in (loss, accuracy):
            style.epoch_axis(axes)
            for epoch, _ in rows[0].config.lr_drops:
                axes.axvline(epoch, color="0.3", linewidth=0.8, linestyle=":", zorder=1)
    add_legend(figure, results.rows)
    subject = (
        "Convergence of the worst worker, with one column per comparison: the highest training loss (top), the lowest "
        "test accuracy (middle), and that accuracy after the last epoch (bottom)."
    )
    drops = "The learning rate drops at the dotted lines." if results.rows[0].config.lr_drops else ""
    add_caption(figure, results, subject, drops, explain_comparisons(results), curve_note(results))
    return finish_panels(figure)


FIGURE = PaperFigure("convergence", plot)
draw = FIGURE.draw

if __name__ == "__main__":
    raise SystemExit(FIGURE.main())
