"""The worst worker's training loss and test accuracy, and the averaged model's accuracy, against epochs."""

import sys
from bisect import bisect_left
from functools import partial

import pandas as pd
from matplotlib.figure import Figure

if not __package__:  # started by its path instead of with python -m
    sys.path.insert(0, "")

from aldsgd.records.runs import Run
from aldsgd.tables.words import listed
from experiments.report.paper.convergence import Curve, curve_note, network_curve, worst_accuracy, worst_loss
from experiments.study.results import Results
from figures import style
from figures.paper.common import (
    ACCURACY,
    REFERENCE,
    PaperFigure,
    add_caption,
    add_legend,
    column_title,
    disconnection_note,
    explain_comparisons,
    finish_panels,
    lag_note,
    make_columns,
    plot_curves,
    recorded_groups,
)

#: The accuracies of single runs with at least so many evaluations are running means over so many of them.
_MANY_EVALUATIONS, _WINDOW = 30, 5
_SUBJECT = (
    "The highest loss of any worker on its own training data, the lowest test accuracy of any worker, and the test "
    "accuracy of the averaged model, which has the mean of the workers' parameters."
)
_SMOOTHED = f"The accuracies are running means over up to {_WINDOW} evaluations with the same learning rate."


def running_mean(curve: Curve, run: Run) -> dict[int, float]:
    """Smooth a curve, but not across a drop of the learning rate, where it jumps."""
    drops = sorted(epoch for epoch, _ in run.config["lr_drops"])
    stages = pd.Series(curve(run)).groupby(partial(bisect_left, drops))
    windows = stages.rolling(_WINDOW, center=True, min_periods=1)
    return windows.mean().droplevel(0).where(stages.obj.notna()).to_dict()


def plot(results: Results) -> Figure:
    """Draw three panels for each comparison."""
    groups = recorded_groups(results)
    config, accuracy = groups[0][0].config, ACCURACY
    curves: dict[str, Curve] = {"worst": worst_accuracy, "all": partial(network_curve, column="averaged_accuracy")}
    has_single_runs = any(len(row.runs) == 1 for rows in groups for row in rows)
    if is_smoothed := has_single_runs and config.epochs >= _MANY_EVALUATIONS * config.eval_every:
        curves = {worker: partial(running_mean, curve) for worker, curve in curves.items()}
        accuracy = f"running mean of {ACCURACY}"
    drops = [epoch for epoch, _ in config.lr_drops]
    figure, columns = make_columns(3, len(groups))
    for (loss, worst, averaged), rows in zip(columns, groups, strict=True):
        plot_curves(loss, rows, worst_loss, scale=1, quantity="training loss", worker="worst")
        plot_curves(worst, rows, curves["worst"], quantity=accuracy, worker="worst")
        plot_curves(averaged, rows, curves["all"], quantity=accuracy, worker="all")
        loss.set(ylabel="worst worker's training loss", title=column_title(results, rows[0]) * (len(groups) > 1))
        worst.set_ylabel(f"worst worker's {ACCURACY}")
        averaged.set_ylabel(f"averaged model's {ACCURACY}")
        for axes in (loss, worst, averaged):
            style.epoch_axis(axes)
            lines = [axes.axvline(epoch, linestyle=":", **REFERENCE) for epoch in drops]
    low, high = zip(*(axes.get_ylim() for axes in columns[0, 1:]), strict=True)
    for axes in columns[0, 1:]:  # not a shared axis, which would lose its label
        axes.set_ylim(min(low), max(high))
    if drops:
        lines[0].set_label(f"learning rate drops\n(epoch{'s' * (len(drops) > 1)} {listed(drops)})")
    add_legend(figure, results.rows, *lines[:1])
    notes = _SMOOTHED * is_smoothed, lag_note(config), explain_comparisons(results)
    split = "Its averaged model therefore mixes separately trained models." if disconnection_note(results.rows) else ""
    add_caption(figure, results, _SUBJECT, *notes, split, curve_note(results), intervals="bands")
    return finish_panels(figure)


FIGURE = PaperFigure("convergence", plot)
draw = FIGURE.draw

if __name__ == "__main__":
    raise SystemExit(FIGURE.main())
