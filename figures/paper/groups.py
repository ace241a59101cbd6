"""The connected groups of each method in one comparison, above every worker's final accuracy."""

from collections.abc import Sequence
from itertools import groupby
from textwrap import fill

import numpy as np
from matplotlib.axes import Axes
from matplotlib.figure import Figure
from matplotlib.lines import Line2D

from experiments.report.paper import wording
from experiments.report.paper.connectivity import BASE_ALGORITHMS, schedule_of
from experiments.report.paper.wording import base_algorithm
from experiments.report.paper.workers import one_worker
from experiments.study.results import Results, Row
from figures import style
from figures.paper.common import (
    ACCURACY,
    add_caption,
    explain_comparisons,
    has_known_edges,
    record_accuracy,
    record_gain,
    recorded_groups,
)
from figures.paper.graph import MARKED, OTHERS, POSITIONS, UNUSED_EDGE, USED_EDGE, draw_schedule, outside_largest_group
from figures.style import ends, within_percent

_MOST_METHODS = 4
_SUBJECT = (
    "Top: the edges that each method uses, on all of its graphs together. A worker learns only from the data of its "
    "connected group. Bottom: each worker's test accuracy after the last epoch, sorted by the size of that group. "
    "Gains are over the base algorithm to the left, in percentage points."
)


def can_show_groups(results: Results) -> bool:
    """Return whether the results are one comparison between a few methods whose edges the checker knows."""
    groups = recorded_groups(results)
    if len(groups) != 1 or len(groups[0]) > _MOST_METHODS:
        return False
    configs = [row.config for row in groups[0]]
    return all(
        base_algorithm(config) in BASE_ALGORITHMS and config.workers == len(POSITIONS) and has_known_edges(config)
        for config in configs
    )


def _name_groups(size: int, workers: int) -> str:
    name = "alone" if size == 1 else "all connected" if size == workers else f"group of {size}"
    return name.replace(" ", "\n", 1) if style.narrow() else name


def _plot_workers(axes: Axes, position: int, row: Row) -> None:
    """Draw a row's workers from the smallest groups to the largest, and name each size beside its workers."""
    groups = sorted(schedule_of(row.config).groups.members, key=len)
    marked, order = outside_largest_group(groups), [worker for group in groups for worker in group]
    places = dict(zip(order, position + np.linspace(-0.39, 0.39, len(order)), strict=True))
    for size, alike in groupby(groups, key=len):
        workers = [worker for group in alike for worker in group]
        means, errors = ends([row.interval(one_worker(worker)) for worker in workers])
        look = (MARKED if workers[0] in marked else OTHERS) | {"markersize": 4.5 if style.narrow() else 10}
        x = [places[worker] for worker in workers]
        axes.errorbar(x, means, errors, marker="o", linestyle="none", elinewidth=0.6, **look)
        for worker, mean in zip(workers, means, strict=True):
            record_accuracy(axes, row, one_worker(worker), worker=worker, group_size=size)
            if not style.narrow():
                ink = "white" if worker in marked else "0.1"
                where = {"ha": "center", "va": "center_baseline"}
                axes.text(places[worker], mean, str(worker), color=ink, size=style.small(), **where)
        is_above = size == len(groups[-1]) and bool(marked)  # below, it would touch the next smaller groups
        edge = np.max(means + errors) if is_above else np.min(means - errors)
        axes.annotate(
            _name_groups(size, len(order)),
            (np.mean(x), edge),
            (0, (4 if style.narrow() else 8) * (1 if is_above else -1)),
            textcoords="offset points",
            ha="center",
            va="bottom" if is_above else "top",
            size=style.small(7),
        )


def _write_gains(axes: Axes, position: int, results: Results, row: Row) -> None:
    if (baseline := results.baseline_of(row)) is None:
        return
    lines = []
    for name in ("mean", "worst"):
        if gain := results.gain(row, name):
            lines.append(f"{name}{'' if style.narrow() else ' worker'} {100 * gain.mean:+z.1f}")
            record_gain(axes, row, baseline, name, worker=name)
    where = {"transform": axes.get_xaxis_transform(), "ha": "center", "va": "top"}
    axes.text(position, 0.99, "\n".join(lines), **where, size=style.small(7), weight="bold")


def _name_columns(axes: Axes, rows: Sequence[Row]) -> None:
    names = []
    for row in rows:
        name = fill(wording.name_of(row), 10 if style.narrow() else 30, break_on_hyphens=False)
        graphs = "on" if style.narrow() else f"graph{'s' * (row.config.graphs > 1)}"
        names.append(f"{style.verbatim(name)}\n{graphs} {wording.graphs_of(row.config)}")
    axes.set_xticks(range(len(rows)), names)
    axes.set_xlim(-0.5, len(rows) - 0.5)
    axes.tick_params(axis="x", length=0)
    axes.xaxis.grid(False)
    for position in range(1, len(rows)):
        axes.axvline(position - 0.5, color="0.8", linewidth=0.5, zorder=0)


def plot_workers_by_group(results: Results) -> Figure:
    """Draw one column per method. ``can_show_groups`` says whether the results fit."""
    (rows,) = recorded_groups(results)
    figure = style.empty(3.9 if style.narrow() else 4.4)
    grid = figure.add_gridspec(2, 1, height_ratios=[1, 3 if style.narrow() else 2.1])
    accuracies, edges = (
        figure.add_subplot(grid[1]),
        figure.add_subplot(grid[0]),
    )  # the first is the source data's panel a
    edges.set_axis_off()
    edges.set_title("Edges in use")
    for position, row in enumerate(rows):
        draw_schedule(
            edges.inset_axes(((position + 0.03) / len(rows), 0, 0.94 / len(rows), 1)), schedule_of(row.config)
        )
        _plot_workers(accuracies, position, row)
        _write_gains(accuracies, position, results, row)
    _name_columns(accuracies, rows)
    low, high = accuracies.get_ylim()
    accuracies.set(title="Final accuracy of each worker", ylabel=ACCURACY)
    accuracies.set_ylim(low - 0.12 * (high - low), high + 0.22 * (high - low))  # room for the labels and the gains
    dots = {"cut off from the largest group": MARKED, "in the largest group": OTHERS}
    handles = [Line2D([], [], label=label, marker="o", linestyle="none", **look) for label, look in dots.items()]
    handles += [Line2D([], [], label="edge in use", **USED_EDGE), Line2D([], [], label="unused edge", **UNUSED_EDGE)]
    style.key(figure, handles)
    add_caption(figure, results, _SUBJECT, explain_comparisons(results))
    within_percent(accuracies)
    return figure
