"""What AL-DSGD minimises: where it settles, and whether SGD on the mixture follows the same way.

Logistic regression with a rare class. (a) The plane of two parameters, complete graph: minima of the loss and of the
mixture (crosses), and where the mean of the workers settles, one mark a run; (b) the relative bias from the one
minimum to the other against the learning rate, a line a graph, 95 % intervals over runs; (c) distance of mean
trajectories to AL-DSGD's, rate 0.4, in units of that between the minima, a line a graph.
"""

import numpy as np
import pandas as pd
from matplotlib.axes import Axes
from matplotlib.figure import Figure
from matplotlib.lines import Line2D

from aldsgd.plots import style
from aldsgd.support.statistics import mean_interval
from figures.common import figure
from figures.theory.common import COLORS, GUIDE, Frames, frames, method_look, ticks_at

#: What the tables call a method -> what comparisons call it.
SHOWN = {
    "AL-DSGD": "AL-DSGD on D-PSGD",
    "printed order": "AL-DSGD, printed order",
    "running average": "AL-DSGD, running average",
    "second draw": "AL-DSGD, second mini-batch",
    "D-PSGD": "D-PSGD",
}
ETA = 0.4
#: Target of the tables -> the name of its minimum.
MINIMA = {"F": "minimum of\nthe loss", "AL-DSGD": "minimum of\nthe mixture", "printed order": "in printed order"}


def small(method: str) -> dict:
    """Colour and small marker of a method."""
    look = method_look(SHOWN[method])
    return {"color": look.color, "marker": look.marker, "markersize": 3.5}


def plane(axes: Axes, points: pd.DataFrame, targets: pd.DataFrame) -> None:
    axes.set(title="(a) where training settles", xlabel="weight along the classes", ylabel="intercept")
    own = points[(points["graph"] == "complete") & (points["eta"] == ETA)]
    for method in SHOWN:
        part = own[own["method"] == method]
        axes.plot(part["along"], part["intercept"], linestyle="none", **small(method))
    ends = targets[(targets["method"] == "F") | (targets["graph"] == "complete")]
    for method, name in MINIMA.items():
        x, y = ends[ends["method"] == method][["along", "intercept"]].mean()
        axes.plot(x, y, "+", color="black", markersize=11, markeredgecolor="black", markeredgewidth=1.1,
                  zorder=1)  # fmt: skip
        axes.annotate(name, (x, y), (-9, 0), textcoords="offset points", ha="right", va="center",
                      fontsize=style.small())  # fmt: skip
    axes.margins(0.18, 0.12)
    low, high = axes.get_xlim()
    axes.set_xlim(low - 0.6 * (high - low), high)


def share(axes: Axes, points: pd.DataFrame) -> None:
    axes.set_title("(b) minimum of the loss: 0, of the mixture: 1")
    axes.set(xscale="log", xlabel="learning rate", ylabel="relative bias")
    for level in (0, 1):
        axes.axhline(level, **GUIDE)
    for place, graph in enumerate(dict.fromkeys(points["graph"])):
        for k, method in enumerate(SHOWN):
            own = points[(points["graph"] == graph) & (points["method"] == method)]
            if own.empty:
                continue
            found = [(eta, mean_interval(g["share"].to_numpy())) for eta, g in own.groupby("eta")]
            # A little apart, so that intervals do not hide each other.
            x = [eta * 1.1 ** (place - 1.5 + 0.3 * k / 5) for eta, _ in found]
            mean, half = zip(*[(f.mean, np.nan_to_num(f.half_width)) for _, f in found], strict=True)
            axes.errorbar(x, mean, half, linewidth=0.6, elinewidth=0.7, **small(method))
    ticks_at(axes, points["eta"])


def trajectory(axes: Axes, paths: pd.DataFrame) -> None:
    axes.set_title("(c) AL-DSGD follows SGD on the mixture")
    axes.set(yscale="log", xlabel="step", ylabel="distance to AL-DSGD's mean")
    own = paths[(paths["eta"] == ETA) & (paths["step"] > 0)]
    for color, (name, shown) in zip(COLORS, {"mixture": "mixture", "F": "loss"}.items(), strict=False):
        for _, part in own.groupby("graph", sort=False):
            axes.plot(part["step"], part[f"AL-DSGD to {name}"], color=color)
        last = part[f"AL-DSGD to {name}"].iloc[-1]
        axes.annotate(f"SGD on the {shown}", (1, last), (-2, -12 if name == "F" else 14), ha="right",
                      xycoords=("axes fraction", "data"), textcoords="offset points", color=color,
                      fontsize=style.small())  # fmt: skip


@figure("theory_selection", frames)
def draw(tables: Frames) -> Figure:
    points = tables["selection_points"]
    fig, ((left, middle, right),) = style.grid(1, 3, 3.0, 1.8)
    plane(left, points, tables["selection_targets"])
    share(middle, points)
    trajectory(right, tables["selection_trajectory"])
    handles = [Line2D([], [], linestyle="none", **small(method), label=name) for method, name in SHOWN.items()]
    style.key(fig, handles)
    return fig
