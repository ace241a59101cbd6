"""Draw workers on a circle, with the edges that a schedule uses and those that it leaves out."""

import math
from collections.abc import Collection, Mapping, Sequence
from typing import Any

from matplotlib.axes import Axes
from matplotlib.collections import LineCollection

from aldsgd.plots import style
from aldsgd.plots.sheets import small

MARKED: dict[str, Any] = {"color": style.ALERT, "markeredgecolor": style.ALERT, "markeredgewidth": 0.8}
OTHERS: dict[str, Any] = {"color": "0.1", "markerfacecolor": "white", "markeredgecolor": "0.1", "markeredgewidth": 0.8}
USED_EDGE: dict[str, Any] = {"color": "0.1", "linewidth": 1.6, "linestyle": "-"}
UNUSED_EDGE: dict[str, Any] = {"color": "0.6", "linewidth": 0.8, "linestyle": ":"}
#: With more workers than these, there is no room for labels.
_MOST_LABELS = 40
#: Worker -> its position on a circle, in an order that puts the used edges of graph A on the rim.
POSITIONS = {
    worker: (math.sin((place - 0.5) * math.pi / 4), math.cos((place - 0.5) * math.pi / 4))
    for place, worker in enumerate((0, 4, 2, 3, 6, 7, 1, 5))
}

Positions = Mapping[int, tuple[float, float]]
Edges = Collection[Sequence[int]]


def draw_edges(axes: Axes, positions: Positions, edges: Edges, look: Mapping[str, Any]) -> None:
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
        name = names[worker] if names else str(worker)
        name = name if len(name) <= 20 else f"{name[:8]}...{name[-9:]}"
        if is_labelled and is_inside:
            ink = "white" if worker in marked else "0.1"
            axes.text(x, y, name, color=ink, ha="center", va="center_baseline", fontsize=small(7), parse_math=False)
        elif is_labelled:
            side = "center" if abs(x) < 0.05 else "left" if x > 0 else "right"
            axes.text(1.16 * x, 1.16 * y, name, ha=side, va="center", fontsize=small(7), parse_math=False)
    axes.set(xlim=(-1.2, 1.2), ylim=(-1.2, 1.2), xticks=[], yticks=[])
    axes.set_axis_off()


def draw_graph(axes: Axes, used: Edges, unused: Edges, marked: Collection[int]) -> None:
    """Draw the eight workers of the paper's graphs, at the same places in every figure."""
    draw_edges(axes, POSITIONS, unused, UNUSED_EDGE)
    draw_edges(axes, POSITIONS, used, USED_EDGE)
    draw_workers(axes, POSITIONS, marked)
