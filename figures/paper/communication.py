"""Test accuracy against the bytes that all workers have sent.

python -m figures.paper.communication results/communication.mid.csv --out my_figures
"""

import sys

import numpy as np
import pandas as pd
import seaborn as sns
from matplotlib.figure import Figure
from matplotlib.lines import Line2D

if not __package__:  # started by its path instead of with python -m
    sys.path.insert(0, "")

from aldsgd.logs import METHOD, curves, drop_epochs, over_seeds, over_workers, target_accuracy
from aldsgd.plots import palette, panels, seeds, style, values
from aldsgd.plots.command import main
from aldsgd.tables.targets import describe_lost_target, describe_target

SUBJECT = "The mean of the workers' test accuracies against the bytes that all workers have sent."
DROPS = (
    "The curves jump where the learning rate drops. All methods drop it at the same epochs, so one that sends less "
    "per step gets there after fewer bytes."
)
DROP = {"linestyle": ":", "linewidth": 0.8, "zorder": 1}


def plot(log: pd.DataFrame) -> Figure:
    log = values.drawable(log)
    points = over_workers(curves(log))
    points["gigabytes_sent"] = points["logical_bytes"].astype(float) / 1e9
    frame = values.of_runs(points, "mean", keep=("gigabytes_sent",))
    unit, factor = ("GB", 1) if log["logical_bytes"].max() >= 5e9 else ("MB", 1000)
    # MATCHA's bytes differ from seed to seed.
    frame["sent"] = factor * frame.groupby([*METHOD, "epoch"])["gigabytes_sent"].transform("mean")
    all_points = over_workers(curves(values.drawable(values.whole(log))))
    target, looks, drops = 100 * target_accuracy(all_points), palette.looks(log), drop_epochs(log)

    figure, facets = panels.facets(frame)
    references = []
    for axes, data in facets.items():
        means = over_seeds(data, "value", ["method", "epoch", "sent"])
        sns.lineplot(means, x="sent", y="mean", estimator=None, **palette.semantics(looks), ax=axes)
        panels.draw_bands(axes, means, "sent", looks)
        panels.thin_markers(axes)
        for method, curve in means.groupby("method"):
            for sent in np.interp(drops, curve["epoch"], curve["sent"]):
                axes.axvline(sent, color=looks[method].color, **DROP)
        if np.isfinite(target):
            references = [axes.axhline(target, label=f"target, {target:.1f} %", **panels.REFERENCE)]
        axes.set_xlabel(f"sent ({unit})")
    references += [Line2D([], [], color="0.2", label="learning rate drops", **DROP)] if drops else []
    style.key(figure, [*seeds.handles(looks, log), *references], handlelength=3)

    about_target = describe_target(all_points), describe_lost_target(points, target / 100)
    notes = DROPS * bool(drops), panels.explain_lag(log), *about_target, panels.explain_methods(log)
    return panels.finish(figure, log, frame, SUBJECT, *notes, intervals="bands")


if __name__ == "__main__":
    sys.exit(main(plot, "paper_communication", find_log="figures.catalogue:recorded_log"))
