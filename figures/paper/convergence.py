"""The worst worker's training loss and test accuracy, and the averaged model's accuracy, against epochs.

python -m figures.paper.convergence results/convergence.mid.csv --out my_figures
"""

import sys

import numpy as np
import pandas as pd
import seaborn as sns
from matplotlib.figure import Figure
from matplotlib.lines import Line2D

if not __package__:  # started by its path instead of with python -m
    sys.path.insert(0, "")

from aldsgd.logs import RUN, curves, drop_epochs, over_seeds, over_workers
from aldsgd.plots import palette, panels, seeds, style, values
from aldsgd.plots.command import main
from aldsgd.tables.setting import describe_test_images

SUBJECT = (
    "The highest loss of any worker on its own training data, the lowest test accuracy of any worker, and the test "
    "accuracy of the averaged model, which has the mean of the workers' parameters."
)
SPLIT = "Its averaged model therefore mixes separately trained models."
#: With so many evaluations, the accuracy of a single run is too noisy to read without a running mean.
MANY_EVALUATIONS, WINDOW = 30, 5
SMOOTHED = f"The running means cover up to {WINDOW} evaluations with the same learning rate."
FAINT = {"linewidth": 0.5, "alpha": 0.3, "zorder": 1.8}


def running_mean(data: pd.DataFrame, drops: list[int]) -> pd.DataFrame:
    """Smooth each run, but not across a drop of the learning rate, where it jumps."""
    stages = data.groupby([*RUN, np.searchsorted(drops, data["epoch"])])["value"]
    smooth = stages.transform(lambda stage: stage.rolling(WINDOW, center=True, min_periods=1).mean())
    return data.assign(value=smooth.where(data["value"].notna()), quantity="running mean of " + data["quantity"])


def plot(log: pd.DataFrame) -> Figure:
    log = values.drawable(log)
    losses = values.of_runs(over_workers(log), "worst_loss")
    frame = pd.concat([losses, values.of_runs(over_workers(curves(log)), "worst", "averaged")], ignore_index=True)
    looks, drops = palette.looks(log), drop_epochs(log)
    is_noisy = log.groupby("method")["seed"].nunique().min() == 1 and log["epoch"].nunique() >= MANY_EVALUATIONS

    figure, facets = panels.facets(frame)
    for axes, data in facets.items():
        is_smoothed = is_noisy and values.ACCURACY in axes.get_ylabel()
        drawn = running_mean(data, drops) if is_smoothed else data
        means = over_seeds(drawn, "value", ["method", "epoch"])
        sns.lineplot(means, x="epoch", y="mean", estimator=None, **palette.semantics(looks), ax=axes)
        panels.draw_bands(axes, means, "epoch", looks)
        panels.thin_markers(axes)
        if is_smoothed:
            colors = {method: look.color for method, look in looks.items()}
            sns.lineplot(
                data, x="epoch", y="value", hue="method", palette=colors, errorbar=None, legend=False, **FAINT, ax=axes
            )
            axes.set_title("Running mean")
            frame = pd.concat([frame, drawn])
        style.epoch_axis(axes)
    references = panels.mark_drops(facets, drops)
    references += [Line2D([], [], color="0.2", label="single evaluations", **FAINT)] * int(is_noisy)

    # Both accuracies have one scale. A shared axis would lose its label.
    accuracies = [axes for axes in facets if values.ACCURACY in axes.get_ylabel()]
    limits = [limit for axes in accuracies for limit in axes.get_ylim()]
    for axes in accuracies:
        axes.set_ylim(min(limits), max(limits))
    style.key(figure, [*seeds.handles(looks, log), *references], handlelength=3)

    split = SPLIT if (panels.split_runs(log)["graphs"] == 1).any() else ""
    notes = panels.explain_lag(log), panels.explain_methods(log), split, describe_test_images(log)
    return panels.finish(figure, log, frame, SUBJECT, SMOOTHED * int(is_noisy), *notes, intervals="bands")


if __name__ == "__main__":
    sys.exit(main(plot, "paper_convergence", find_log="figures.catalogue:recorded_log"))
