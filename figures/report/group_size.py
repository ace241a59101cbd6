"""Accuracy against the size of a worker's connected group."""

from collections.abc import Mapping, Sequence
from functools import partial
from pathlib import Path

import numpy as np
from matplotlib.artist import Artist
from matplotlib.axes import Axes
from matplotlib.figure import Figure

from aldsgd.records.listings import MissingRuns
from aldsgd.records.runs import Run
from experiments.report.paper import wording
from experiments.report.paper.full_size import accuracy_by_group_size, fitted_accuracy
from experiments.report.paper.main_seeds import pooled
from experiments.report.paper.rules import PREDICTED
from experiments.shared.comparisons import on_graphs
from experiments.shared.scales import CIFAR10, MID_SEEDS
from experiments.shared.setups.paper import islands
from experiments.shared.trials import AUTHORS, Trial
from experiments.study.lookup import load_rows
from experiments.study.results import Results, Row
from figures import style
from figures.common import figure
from figures.paper.common import ACCURACY, finish_panels, record_accuracy
from figures.style import ends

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


def load_baselines(folder: Path) -> dict[str, list[Row]]:
    """Return preset -> the recorded rows of the authors' D-PSGD, at each level and with each number of graphs."""
    by_preset = {}
    for preset in ("paper", "mid"):
        configs = [
            on_graphs(CIFAR10[preset].but(method="dpsgd_released", graph=f"paper:{level.removesuffix(' %')}"), graphs)
            for level in LOOKS
            for graphs in (1, 2, 3)
        ]
        rows = load_rows([(Trial("D-PSGD", config, AUTHORS), MID_SEEDS[preset]) for config in configs], [folder])
        if recorded := pooled(Results(preset, rows, folder=folder)).recorded_rows:
            by_preset[preset] = recorded
    return by_preset


def measure_group(run: Run, *, size: int) -> float:
    return accuracy_by_group_size(run)[size]


def plot_groups(axes: Axes, row: Row) -> None:
    level = wording.level_of(row.config)
    marker, colour, shift = LOOKS[level]
    for size in sorted(set(map(len, islands(row.config.record())))):
        measure = partial(measure_group, size=size)
        mean, half_width = ends([row.interval(measure)])
        axes.errorbar([size + shift], mean, half_width, fmt="none", color=colour, elinewidth=0.9)
        axes.plot([size + shift], mean, marker, color=colour, markersize=5, label=f"{level} graph")
        record_accuracy(axes, row, measure, worker="mean of group", level=level, group_size=size)


def plot_prediction(axes: Axes) -> None:
    sizes = np.linspace(1, WORKERS)
    axes.plot(sizes, [*map(fitted_accuracy, sizes)], "--", color="0.4", linewidth=0.9, label="fit, made afterwards")
    centres, tolerances = np.array(list(PREDICTED.values())).T
    axes.bar(
        list(PREDICTED),
        2 * tolerances,
        width=0.6,
        bottom=centres - tolerances,
        color=LOOKS["53.8 %"][1],
        alpha=0.25,
        label="prediction, made beforehand",
    )
    axes.use_sticky_edges = False  # otherwise the lowest box would rest on the axis, like a bar


@figure("group_size", lambda results, _: load_baselines(results))
def draw(by_preset: Mapping[str, Sequence[Row]]) -> Figure:
    if not by_preset:
        raise MissingRuns("no run of the authors' D-PSGD is recorded at preset paper or mid")
    drawing, grid = style.grid(1, len(by_preset), 3.0, 2.2, sharex="all")
    handles: dict[str, Artist] = {}
    for axes, (preset, rows) in zip(grid.flat, by_preset.items(), strict=True):
        if preset == "paper":
            plot_prediction(axes)
        for row in rows:
            plot_groups(axes, row)
        config = rows[0].config
        axes.set_title(f"{wording.capitalized(wording.model_of(config))}, {config.epochs} epochs", loc="left")
        axes.set(xlabel="workers in the connected group", ylabel=ACCURACY, xticks=range(1, WORKERS + 1))
        handles |= {handle.get_label(): handle for handle in axes.get_legend_handles_labels()[0]}
    levels = [handles.pop(f"{level} graph") for level in LOOKS if f"{level} graph" in handles]
    style.key(drawing, [*levels, *handles.values()], columns=4)
    style.caption(drawing, f"{CAPTION} {PREDICTION}" if "paper" in by_preset else CAPTION)
    return finish_panels(drawing)
