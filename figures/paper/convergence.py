"""The worst worker's training loss and test accuracy, and the averaged model's accuracy, against epochs.

python -m figures.paper.convergence results/convergence.mid.csv --out my_figures
"""

import sys

import pandas as pd
import seaborn as sns
from matplotlib.figure import Figure

if not __package__:  # started by its path instead of with python -m
    sys.path.insert(0, "")

from aldsgd.logs import curves, drop_epochs, over_workers
from aldsgd.plots import palette, panels, seeds, style, values
from aldsgd.plots.command import main
from aldsgd.tables.setting import describe_test_images

SUBJECT = (
    "The highest loss of any worker on its own training data, the lowest test accuracy of any worker, and the test "
    "accuracy of the averaged model, which has the mean of the workers' parameters."
)
SPLIT = "Its averaged model therefore mixes separately trained models."


def plot(log: pd.DataFrame) -> Figure:
    log = values.drawable(log)
    losses = values.of_runs(over_workers(log), "worst_loss")
    frame = pd.concat([losses, values.of_runs(over_workers(curves(log)), "worst", "averaged")], ignore_index=True)
    looks = palette.looks(log)

    figure, facets = panels.facets(frame)
    for axes, data in facets.items():
        bands = {"errorbar": seeds.interval, "err_kws": {"alpha": 0.13, "linewidth": 0}}
        sns.lineplot(data, x="epoch", y="value", **palette.semantics(looks), **bands, ax=axes)
        panels.thin_markers(axes)
        style.epoch_axis(axes)
    drops = panels.mark_drops(facets, drop_epochs(log))

    # Both accuracies have one scale. A shared axis would lose its label.
    accuracies = [axes for axes in facets if values.ACCURACY in axes.get_ylabel()]
    limits = [limit for axes in accuracies for limit in axes.get_ylim()]
    for axes in accuracies:
        axes.set_ylim(min(limits), max(limits))
    style.key(figure, [*seeds.handles(looks, log), *drops], handlelength=3)

    split = SPLIT if (panels.split_runs(log)["graphs"] == 1).any() else ""
    notes = panels.explain_lag(log), panels.explain_methods(log), split, describe_test_images(log)
    return panels.finish(figure, log, frame, SUBJECT, *notes, intervals="bands")


if __name__ == "__main__":
    sys.exit(main(plot, "paper_convergence", find_log="figures.catalogue:recorded_log"))
