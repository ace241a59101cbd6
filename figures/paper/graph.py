"""Draw workers on a circle, with the edges that a schedule uses and those that it leaves out."""

import math
from collections.abc import Collection, Mapping, Sequence
from typing import TYPE_CHECKING, Any

import numpy as np
from matplotlib.axes import Axes
from matplotlib.collections import LineCollection
from matplotlib.figure import Figure
from matplotlib.lines import Line2D
from matplotlib.patches import Wedge

from aldsgd.support.errors import amount, plain
from figures import style

if TYPE_CHECKING:  # the main result's figure does not need the checker
    from aldsgd.theory.setting import Setting

MARKED: dict[str, Any] = {"color": style.ALERT, "markeredgecolor": style.ALERT, "markeredgewidth": 0.8}
OTHERS: dict[str, Any] = {"color": "0.1", "markerfacecolor": "white", "markeredgecolor": "0.1", "markeredgewidth": 0.8}
USED_EDGE: dict[str, Any] = {"color": "0.1", "linewidth": 1.6, "linestyle": "-"}
UNUSED_EDGE: dict[str, Any] = {"color": "0.6", "linewidth": 0.8, "linestyle": ":"}
_OUTSIDE_EDGE: dict[str, Any] = {"color": "#0072B2", "linewidth": 1.6, "linestyle": "--"}
#: With more workers or edges than these, there is no room for labels or for arrowheads.
_MOST_LABELS, _MOST_ARROWS = 40, 64
#: Worker -> its position on a circle, in an order that puts the used edges of graph A on the rim.
POSITIONS = {
    worker: (math.sin((place - 0.5) * math.pi / 4), math.cos((place - 0.5) * math.pi / 4))
    for place, worker in enumerate((0, 4, 2, 3, 6, 7, 1, 5))
}

Positions = Mapping[int, tuple[float, float]]


def draw_edges(axes: Axes, positions: Positions, edges: Collection[tuple[int, int]], look: Mapping[str, Any]) -> None:
    segments = [[positions[worker] for worker in edge] for edge in edges]
    thinner = {"linewidth": look["linewidth"] * min(1.0, math.sqrt(30 / max(len(edges), 1)))}
    axes.add_collection(LineCollection(segments, zorder=1, rasterized=len(edges) > 5000, **{**look, **thinner}))


def draw_workers(axes: Axes, positions: Positions, marked: Collection[int], names: Sequence[str] = ()) -> None:
    """Draw each worker as a dot with its number. A longer name stands beside the dot."""
    is_labelled = len(positions) <= _MOST_LABELS
    size = 11 if is_labelled else max(400 / len(positions), 1.5)
    is_inside = all(len(name) <= 2 for name in names)
    for worker, (x, y) in positions.items():
        axes.plot(x, y, "o", markersize=size, clip_on=False, **(MARKED if worker in marked else OTHERS))
        name = plain(names[worker]) if names else str(worker)
        name = name if len(name) <= 20 else f"{name[:8]}...{name[-9:]}"
        if is_labelled and is_inside:
            ink = "white" if worker in marked else "0.1"
            axes.text(
                x, y, name, color=ink, ha="center", va="center_baseline", fontsize=style.small(7), parse_math=False
            )
        elif is_labelled:
            side = "center" if abs(x) < 0.05 else "left" if x > 0 else "right"
            axes.text(1.16 * x, 1.16 * y, name, ha=side, va="center", fontsize=style.small(7), parse_math=False)
    axes.set(xlim=(-1.2, 1.2), ylim=(-1.2, 1.2), xticks=[], yticks=[])
    axes.set_axis_off()


def outside_largest_group(groups: Sequence[Sequence[int]]) -> set[int]:
    """Return the workers of all groups that are smaller than the largest one."""
    return {worker for group in groups if len(group) < max(map(len, groups)) for worker in group}


def draw_schedule(axes: Axes, setting: "Setting") -> None:
    """Draw the used and the unused edges between eight workers, who are placed and marked as in the main figure."""
    draw_edges(axes, POSITIONS, setting.unused_edges, UNUSED_EDGE)
    draw_edges(axes, POSITIONS, setting.used_edges, USED_EDGE)
    draw_workers(axes, POSITIONS, outside_largest_group(setting.groups.members))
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
    with style.sheet():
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
        draw_workers(axes, positions, marked, setting.worker_names)
        is_inconclusive = setting.sequence.is_inconclusive
        title = f"{len(positions)} workers in {amount(len(groups), 'connected group')}"
        figure.suptitle(title + ", in the few steps that were read" * is_inconclusive, fontsize=9)
        figure.legend(handles=handles, loc="outside lower center", ncols=2)
    return figure
