"""Draw the connected groups and the edges of a schedule that the checker has read."""

import math
from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING, Any

import numpy as np
from matplotlib.axes import Axes
from matplotlib.figure import Figure
from matplotlib.lines import Line2D
from matplotlib.patches import Wedge

from aldsgd.plots.graphs import MARKED, UNUSED_EDGE, USED_EDGE, Positions, draw_edges, draw_graph, draw_workers
from aldsgd.plots.sheets import sheet
from aldsgd.support.errors import amount, plain

if TYPE_CHECKING:
    from aldsgd.theory.setting import Setting

_OUTSIDE_EDGE: dict[str, Any] = {"color": "#0072B2", "linewidth": 1.6, "linestyle": "--"}
#: With more edges than these, there is no room for arrowheads.
_MOST_ARROWS = 64


def outside_largest_group(groups: Sequence[Sequence[int]]) -> set[int]:
    """Return the workers of all groups that are smaller than the largest one."""
    return {worker for group in groups if len(group) < max(map(len, groups)) for worker in group}


def draw_schedule(axes: Axes, setting: "Setting") -> None:
    """Draw the used and the unused edges between eight workers, who are placed and marked as in the main figure."""
    draw_graph(axes, setting.used_edges, setting.unused_edges, outside_largest_group(setting.groups.members))
    axes.set_aspect("equal")


def _angles(groups: Sequence[Sequence[int]]) -> dict[int, float]:
    """Return each worker's angle, clockwise from the top. Groups are side by side, with a gap between them."""
    workers = sum(map(len, groups))
    gap = 0.0 if len(groups) == 1 else max(0.6, workers / (12 * len(groups)))
    angles: dict[int, float] = {}
    for number, group in enumerate(groups):
        for worker in group:
            angles[worker] = 2 * math.pi * (len(angles) + number * gap) / (workers + len(groups) * gap)
    return angles


def _shade_groups(axes: Axes, groups: Sequence[Sequence[int]], angles: Mapping[int, float]) -> None:
    margin = min(6.0, 90 / len(angles))
    for group in groups:
        first, last = (90 - math.degrees(angles[worker]) for worker in (group[0], group[-1]))
        axes.add_patch(Wedge((0, 0), 1.1, last - margin, first + margin, width=0.2, color="0.9", linewidth=0, zorder=0))


def _draw_arrowheads(axes: Axes, positions: Positions, setting: "Setting") -> None:
    """Point from the sender to the receiver on the edges that are used in one direction only."""
    receives = np.count_nonzero(setting.matrices, axis=0) > 0
    one_way = [(j, i) if receives[i, j] else (i, j) for i, j in setting.used_edges if receives[i, j] != receives[j, i]]
    for sender, receiver in one_way if len(one_way) <= _MOST_ARROWS else ():
        arrow = {"arrowstyle": "-|>", "linewidth": 0, "color": "0.1", "shrinkB": 6, "mutation_scale": 14}
        axes.annotate("", positions[receiver], positions[sender], arrowprops=arrow, zorder=1.5)


def plot_groups(setting: "Setting") -> Figure:
    """Draw the workers of a schedule by group. As in the main figure, those in smaller groups are marked."""
    groups = setting.groups.members
    angles = _angles(groups)
    positions = {worker: (math.sin(angle), math.cos(angle)) for worker, angle in angles.items()}
    marked = outside_largest_group(groups)
    kinds = {
        "used": (sorted(set(setting.used_edges) - set(setting.outside_edges)), USED_EDGE),
        "unused": (setting.unused_edges, UNUSED_EDGE),
        "used, but not in the graph": (setting.outside_edges, _OUTSIDE_EDGE),
    }
    with sheet():
        figure = Figure(figsize=(5, 4.4), layout="constrained")
        axes, handles = figure.subplots(subplot_kw={"aspect": "equal"}), []
        for label, (edges, look) in kinds.items():
            if edges:
                draw_edges(axes, positions, edges, look)
                handles.append(Line2D([], [], label=f"{amount(len(edges), 'edge')} {label}", **look))
        if len(groups) > 1:
            _shade_groups(axes, groups, angles)
        if marked:
            handles.append(Line2D([], [], label="in a smaller group", marker="o", linestyle="none", **MARKED))
        _draw_arrowheads(axes, positions, setting)
        draw_workers(axes, positions, marked, [*map(plain, setting.worker_names)])
        is_inconclusive = setting.sequence.is_inconclusive
        title = f"{len(positions)} workers in {amount(len(groups), 'connected group')}"
        figure.suptitle(title + ", in the few steps that were read" * is_inconclusive, fontsize=9)
        figure.legend(handles=handles, loc="outside lower center", ncols=2)
    return figure
