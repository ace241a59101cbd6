"""Draw who leads: on the graph, and over the epochs."""

import textwrap
from collections.abc import Sequence
from pathlib import Path
from typing import Any

import networkx as nx
import numpy as np
from matplotlib.axes import Axes
from matplotlib.colors import Normalize, PowerNorm
from matplotlib.figure import Figure

from aldsgd.plots import sheets
from aldsgd.plots.widths import PAGE_WIDTH
from aldsgd.records.frames import labelled_runs
from aldsgd.records.runs import Run
from aldsgd.support.errors import ConfigError
from aldsgd.support.inline_figure import InlineFigure

LEADERS = {"loss_leader_weight": "loss leader", "degree_leader_weight": "degree leader"}
#: More configurations do not fit into a figure, or a column. With more workers, the nodes are too small for numbers.
MOST_ROWS, MOST_IN_COLUMN, MOST_NUMBERED = 24, 6, 8


def plot_leaders(folder: str | Path, experiment: str | None = None, **fields: Any) -> Figure:
    """Draw who leads in stored runs, like ``Result.plot_leaders``, for each configuration.

    The arguments are those of ``read_results``. Runs without a log of leaders are left out. Seeds are averaged, unless
    each has its own Dirichlet split or noisy workers. Then only the first is drawn, and its title names it.
    """
    return draw_leaders(labelled_runs(folder, experiment, fields))


def draw_leaders(entries: Sequence[tuple[str, Run]], width: float = PAGE_WIDTH) -> Figure:
    """Return the figure of some (label, run), with four panels per label. Raises ConfigError if none has leaders."""
    groups: dict[str, list[Run]] = {}
    for label, run in entries:
        if all(column in run.workers and run.workers[column].notna().any() for column in LEADERS):
            groups.setdefault(label, []).append(run)
    if not groups:
        raise ConfigError("no run has a log of its leaders; AL-DSGD and its variants keep one since version 0.12")
    groups = dict(_with_same_workers(label, runs) for label, runs in groups.items())
    # All panels share one scale. On a linear one, the hub of a star would leave every other worker pale.
    scale = PowerNorm(0.5, 0, max(_followers(runs, each).max() for runs in groups.values() for each in LEADERS) or 1)
    with sheets.sheet(width):
        if len(groups) > (MOST_IN_COLUMN if sheets.narrow() else MOST_ROWS):
            raise ConfigError(f"{len(groups)} configurations do not fit into one figure; select a method or a graph")
        across = 1 if sheets.narrow() or len(groups) < 4 else 2
        rows, height = -(-len(groups) // across), 0.9 if sheets.narrow() else 1.15 if across > 1 else 1.5
        figure = InlineFigure(figsize=sheets.figure_size(0.8 + rows * height))
        figure.set_layout_engine("constrained", h_pad=0.015, hspace=0, w_pad=0.02)
        whole = figure.add_gridspec(2, height_ratios=[10 * rows, 1])
        cells = whole[0].subgridspec(rows, 5 * across - 1, width_ratios=([5, 4, 5, 4, 1] * across)[:-1])
        for index, (label, runs) in enumerate(groups.items()):
            panels = [figure.add_subplot(cells[index // across, 5 * (index % across) + place]) for place in range(4)]
            title = textwrap.fill(label, int(14 * width / across / sheets.magnification()))
            panels[0].set_title(title, loc="center", x=0, ha="left", pad=3, parse_math=False)
            for on_graph, in_time, column in zip(panels[::2], panels[1::2], LEADERS, strict=True):
                _draw_leader(on_graph, in_time, runs, column, scale)
                in_time.sharex(figure.axes[1])
                in_time.tick_params(labelbottom=index >= len(groups) - across)
                if index >= len(groups) - across:
                    in_time.set_xlabel("epoch")
        bar = figure.add_subplot(whole[1])
        figure.colorbar(in_time.collections[0], bar, orientation="horizontal", label="neighbours following, per step")
        figure.draw_without_rendering()  # ticks take their style when they are first drawn
    return figure


def _with_same_workers(label: str, runs: list[Run]) -> tuple[str, list[Run]]:
    """Return the runs that can be averaged by worker number, and a label that names the seed if that is only one.

    The seed draws the workers with wrong labels, and a Dirichlet split unless that has a seed of its own.
    """
    first = runs[0].config
    split_seeds = {run.config["seed" if run.config.get("split_seed") is None else "split_seed"] for run in runs}
    has_own_splits = first.get("dirichlet_alpha") is not None and len(split_seeds) > 1
    if has_own_splits or (len(runs) > 1 and first.get("label_noise") and first.get("noisy_workers")):
        return f"{label}, seed {first['seed']}", runs[:1]
    return label, runs


def _followers(runs: Sequence[Run], column: str) -> np.ndarray:
    """Return the followers per step between the evaluations (workers, evaluations), as a mean over the runs."""
    each = [np.diff(run.by_worker(column), prepend=0) / np.diff(run.series("step"), prepend=0).clip(1) for run in runs]
    return np.ma.masked_invalid(np.mean(each, axis=0))


def _draw_leader(on_graph: Axes, in_time: Axes, runs: Sequence[Run], column: str, scale: Normalize) -> None:
    """Draw one leader's followers per step: over the whole run on the graph, and between the evaluations."""
    followers, epochs = _followers(runs, column), np.append(0, runs[0].series("epoch"))
    graph = nx.empty_graph(n := len(followers))
    graph.add_edges_from(edge for run in runs for edge in run.meta["extra"].get("edges", ()))
    mesh = in_time.pcolormesh(epochs, np.arange(n + 1) - 0.5, followers, cmap="Blues", norm=scale, rasterized=True)
    in_time.set_yticks(range(0, n, -(-n // MOST_NUMBERED)))
    in_time.set_ylabel(LEADERS[column], labelpad=2, fontsize=sheets.small())
    in_time.tick_params("y", length=1.5, pad=1)
    in_time.locator_params("x", nbins=3, integer=True)
    shares, places = scale(np.ma.average(followers, axis=1, weights=np.diff(epochs))), nx.circular_layout(graph)
    size = (sheets.small(9.5) * min(1, MOST_NUMBERED / n)) ** 2  # on a circle, nodes of this size do not touch
    nx.draw_networkx_edges(graph, places, ax=on_graph, width=0.6, edge_color="0.5")
    nx.draw_networkx_nodes(graph, places, None, size, mesh.cmap(shares), ax=on_graph, linewidths=0.4, edgecolors="0.3")
    if n <= MOST_NUMBERED:
        colours = {worker: "white" if shares[worker] > 0.6 else "black" for worker in graph}
        nx.draw_networkx_labels(graph, places, ax=on_graph, font_size=sheets.small(), font_color=colours)
    on_graph.set(xlim=(-1.35, 1.35), ylim=(-1.35, 1.35), xticks=[], yticks=[], frame_on=False)
