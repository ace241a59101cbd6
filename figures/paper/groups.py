"""The connected groups of each method in one comparison, above every worker's final accuracy."""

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
    write_above,
)
from figures.paper.graph import MARKED, OTHERS, POSITIONS, UNUSED_EDGE, USED_EDGE, draw_schedule, outside_largest_group
from figures.style import ends, within_percent

_MOST_METHODS = 4
_SUBJECT = (
    "Top: the edges that each method uses, on all of its graphs together. A worker learns only from the data of its "
    "connected group. Bottom: each worker's test accuracy after the last epoch, sorted by the size of that group. "
    "The bold numbers are gains over the base algorithm, in percentage points."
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


def _plot_workers(axes: Axes, position: int, row: Row) -> dict[float, str]:
    """Draw a row's workers from the smallest groups to the largest, and return the centre of each size -> that size."""
    groups = sorted(schedule_of(row.config).groups.members, key=len)
    marked, order = outside_largest_group(groups), [worker for group in groups for worker in group]
    places, sizes = dict(zip(order, position + np.linspace(-0.39, 0.39, len(order)), strict=True)), {}
    for size, alike in groupby(groups, key=len):
        workers = [worker for group in alike for worker in group]
        means, errors = ends([row.interval(one_worker(worker)) for worker in workers])
        look = (MARKED if workers[0] in marked else OTHERS) | {"markersize": 4.5 if style.narrow() else 10}
        x = [places[worker] for worker in workers]
        axes.errorbar(x, means, errors, marker="o", linestyle="none", elinewidth=0.6, **look)
        sizes[float(np.mean(x))] = str(size)
        for worker, mean in zip(workers, means, strict=True):
            record_accuracy(axes, row, one_worker(worker), worker=worker, group_size=size)
            if not style.narrow():
                ink = "white" if worker in marked else "0.1"
                where = {"ha": "center", "va": "center_baseline"}
                axes.text(places[worker], mean, str(worker), color=ink, size=style.small(), **where)
    if position:
        axes.axvline(position - 0.5, color="0.8", linewidth=0.5, zorder=0)
    return sizes


def _describe_gains(axes: Axes, results: Results, row: Row) -> str:
    lines = []
    for name in ("mean", "worst"):
        if (baseline := results.baseline_of(row)) and (gain := results.gain(row, name)):
            lines.append(f"{name}{'' if style.narrow() else ' worker'} {100 * gain.mean:+z.1f}")
            record_gain(axes, row, baseline, name, worker=name)
    return "\n".join(lines)


def _name_column(row: Row) -> str:
    name = fill(wording.name_of(row), 10 if style.narrow() else 26, break_on_hyphens=False)
    graphs = "on" if style.narrow() else f"graph{'s' * (row.config.graphs > 1)}"
    return f"{style.verbatim(name)}\n{graphs} {wording.graphs_of(row.config)}"


def plot_workers_by_group(results: Results) -> Figure:
    """Draw one column per method. ``can_show_groups`` says whether the results fit."""
    (rows,) = recorded_groups(results)
    figure = style.empty(3.9 if style.narrow() else 4.4)
    grid = figure.add_gridspec(2, len(rows), height_ratios=[1, 3 if style.narrow() else 2])
    accuracies = figure.add_subplot(grid[1, :])  # the first is the source data's panel a
    sizes: dict[float, str] = {}
    for position, row in enumerate(rows):
        draw_schedule(edges := figure.add_subplot(grid[0, position]), schedule_of(row.config))
        edges.set_title(_name_column(row), loc="center")
        sizes |= _plot_workers(accuracies, position, row)
    for text in write_above(accuracies, [_describe_gains(accuracies, results, row) for row in rows]):
        text.set_fontweight("bold")
    accuracies.set_xticks(list(sizes), sizes.values())
    accuracies.set(xlim=(-0.5, len(rows) - 0.5), xlabel="size of the worker's connected group", ylabel=ACCURACY)
    accuracies.xaxis.grid(False)
    accuracies.margins(y=0.08)
    dots = {"cut off from the largest group": MARKED, "in the largest group": OTHERS}
    handles = [Line2D([], [], label=label, marker="o", linestyle="none", **look) for label, look in dots.items()]
    handles += [Line2D([], [], label="edge in use", **USED_EDGE), Line2D([], [], label="unused edge", **UNUSED_EDGE)]
    style.key(figure, handles)
    add_caption(figure, results, _SUBJECT, explain_comparisons(results))
    within_percent(accuracies)
    return figure
