"""Accuracy against the size of a worker's connected group."""

from itertools import product
from pathlib import Path

import numpy as np
import pandas as pd
import seaborn as sns
from matplotlib.artist import Artist
from matplotlib.axes import Axes
from matplotlib.figure import Figure
from matplotlib.lines import Line2D

from aldsgd.logs import describe_diverged, last_epoch, pooled
from aldsgd.plots import palette, seeds, style
from aldsgd.records.listings import MissingRuns
from aldsgd.tables.setting import level_name
from experiments.report.paper.full_size import fitted_accuracy
from experiments.report.paper.rules import PREDICTED
from experiments.settings import CIFAR10, LEVELS, MID_SEEDS
from experiments.shared.comparisons import on_graphs
from experiments.shared.setups.paper import islands
from experiments.shared.trials import AUTHORS, Trial
from experiments.study.log import keys_apart, planned_log
from figures.common import figure

WORKERS = 8
#: Level of the graphs -> its marker, its colour, and the horizontal shift that keeps the levels apart.
LOOKS = {
    "100 %": ("o", "0.1", 0.0),
    "84.6 %": ("s", "#0072B2", -0.15),
    "69.2 %": ("^", "#009E73", -0.3),
    "53.8 %": ("D", "#D55E00", 0.15),
    "38.5 %": ("v", "#CC79A7", 0.3),
}
CAPTION = (
    "Final CIFAR-10 test accuracy against the size of a worker's connected group, for 8 workers that follow the "
    "D-PSGD schedule of the authors' code, without leaders. A marker is the mean over the workers in groups of that "
    "size in one setting; a lower percentage means fewer edges. Groups of 8 rotate two or three graphs. Bars are "
    "95 % intervals over seeds, and a marker without a bar is a single run. Markers are shifted sideways to keep "
    "them apart, and each network has its own vertical scale."
)
PREDICTION = (
    "The curve was fitted afterwards to the groups of 2 and 6 on the 100 % graph, with the group of 8 known. The boxes "
    "are its predictions for the 53.8 % graph, which were registered before that run."
)
POINT = ["model", "epochs", "level", "graphs", "group_size"]


def load_baselines(folder: Path) -> pd.DataFrame:
    """Return the last epoch of the authors' D-PSGD, at each level and number of graphs, with each ``group_size``."""
    plan = []
    for preset, level, graphs in product(("paper", "mid"), LEVELS, (1, 2, 3)):
        config = on_graphs(CIFAR10[preset].but(method="dpsgd_released", graph=f"paper:{level}"), graphs)
        plan.append((Trial(f"D-PSGD on {'ABC'[:graphs]}", config, AUTHORS), MID_SEEDS[preset]))
    ends = last_epoch(pooled(planned_log(plan, [folder], full=True, apart=keys_apart([folder]))))
    if ends.empty:
        raise MissingRuns("no run of the authors' D-PSGD is recorded at preset paper or mid")
    groups = {run.key: islands(run.config) for run in ends.drop_duplicates("key")["run"]}
    sizes = {(key, worker): len(group) for key in groups for group in groups[key] for worker in group}
    return ends.assign(
        group_size=ends.set_index(["key", "worker"]).index.map(sizes), level=ends["graph"].map(level_name)
    )


def plot_prediction(axes: Axes) -> list[Artist]:
    sizes = np.linspace(1, WORKERS)
    fit = axes.plot(sizes, fitted_accuracy(sizes), "--", color="0.4", linewidth=0.9, label="fit, made afterwards")
    centres, tolerances = np.array(list(PREDICTED.values())).T
    boxes = axes.bar(list(PREDICTED), 2 * tolerances, 0.6, centres - tolerances, color=LOOKS["53.8 %"][1], alpha=0.25)
    boxes[0].set_label("prediction, made beforehand")
    axes.use_sticky_edges = False  # otherwise the lowest box would rest on the axis, like a bar
    return [*fit, boxes[0]]


@figure("group_size", lambda results, _: load_baselines(results))
def draw(ends: pd.DataFrame) -> Figure:
    frame = (100 * ends.groupby([*POINT, "seed"], sort=False)["test_accuracy"].mean()).reset_index(name="value")
    networks = seeds.complete(frame, POINT).groupby(["model", "epochs"], sort=False)
    drawing, grid = style.grid(1, max(1, len(networks)), 3.0, 1.9, sharex="all")
    handles, prediction = {}, []
    for axes, ((model, epochs), points) in zip(grid.flat, networks, strict=False):
        prediction += plot_prediction(axes) if epochs == CIFAR10["paper"].epochs else []
        for (level, _), own in points.groupby(["level", "graphs"], sort=False):
            marker, color, shift = LOOKS[level]
            look = {
                "marker": marker,
                "color": palette.color([*LOOKS].index(level), color),
                "ms": 5,
                "linestyle": "none",
            }
            bars = {"errorbar": seeds.interval, "err_style": "bars", "err_kws": {"elinewidth": 0.9}}
            sns.lineplot(x=own["group_size"] + shift, y=own["value"], **look, **bars, legend=False, ax=axes)
            handles[level] = Line2D([], [], label=f"{level} graph", **look)
        axes.set_title(f"{model[0].upper()}{model[1:]}, {epochs} epochs", loc="left")
        axes.set(xlabel="workers in the connected group", ylabel="test accuracy (%)", xticks=range(1, WORKERS + 1))
    style.key(drawing, [*(handles[level] for level in LOOKS if level in handles), *prediction])
    style.letter_panels(drawing)
    return style.describe(drawing, frame, CAPTION, PREDICTION if prediction else "", describe_diverged(ends))
