"""Leaders' mixing matrices: what decides agreement, what leaders cost, and what happened in real runs.

README coefficients. (a) One-step norm and rate under random loss ranks, and the interval that encloses the worst
leaders, D-PSGD core; (b) how many workers' noise the consensus averages; (c) the rate of
real runs against that of runs in which the order of losses is random.
"""

from typing import Any

import numpy as np
from matplotlib.axes import Axes
from matplotlib.figure import Figure
from matplotlib.lines import Line2D

from aldsgd.plots import style
from aldsgd.support.statistics import mean_interval
from experiments.report.statements import graph_name
from figures.common import figure
from figures.theory.common import LEADERS, Frames, frames, method_look


def cases(rows) -> list[tuple[str, int]]:
    """Levels on one graph, then on three, in the order of the table."""
    found = dict.fromkeys((str(level), int(count)) for level, count in zip(rows["level"], rows["graphs"], strict=True))
    return sorted(found, key=lambda case: case[1])


def title(case: tuple[str, int]) -> str:
    level, count = case
    return f"{graph_name(level)} ×{count}" if count > 1 else graph_name(level)


def rows_of(axes: Axes, shown) -> None:
    axes.set_yticks(range(len(shown)), [title(case) for case in shown])
    axes.set_ylim(len(shown) - 0.5, -0.5)


def values(rows, shown, column: str) -> np.ndarray:
    table = rows.set_index(["level", "graphs"])[column]
    return np.array([table.get(case, np.nan) for case in shown], dtype=float)


def decides(axes: Axes, rows, shown) -> None:
    axes.set_title("(a) contraction rate on D-PSGD")
    own = rows[(rows["core"] == "dpsgd") & (rows["leaders"] == "random ranks")]
    readme, alone = own[own["coefficients"] == "README"], own[own["coefficients"] == "core alone"]
    worst = rows[rows["leaders"] == "adversarial"]
    y = np.arange(len(shown))
    low, high = values(worst, shown, "low"), values(worst, shown, "high")
    known, color = np.isfinite(high), method_look(LEADERS["dpsgd"]).color
    axes.hlines(y[known], low[known], high[known], color=color, linewidth=4, alpha=0.35)
    axes.plot(low[~known], y[~known], "|", color=color, markersize=7, markeredgecolor=color)
    axes.plot(values(readme, shown, "one_step"), y, "x", color="0.3", markersize=4, markeredgecolor="0.3")
    for method, own in (("D-PSGD", alone), (LEADERS["dpsgd"], readme)):
        look = method_look(method)
        axes.plot(values(own, shown, "low"), y, look.marker, color=look.color, markersize=4)
    axes.axvline(1, color="0.4", linewidth=0.8, linestyle=":")
    axes.set_xlabel("contraction rate r")
    rows_of(axes, shown)


def averaged(axes: Axes, rows, shown) -> None:
    axes.set_title("(b) effective number of workers")
    own = rows[(rows["leaders"] == "random ranks") & (rows["coefficients"] == "README")]
    for (core, method), up in zip(LEADERS.items(), (-0.15, 0.15), strict=True):
        look = method_look(method)
        axes.plot(values(own[own["core"] == core], shown, "averaged"), np.arange(len(shown)) + up, linestyle="none",
                  marker=look.marker, color=look.color, markersize=4)  # fmt: skip
    axes.axvline(8, color="0.4", linewidth=0.8, linestyle=":")
    axes.set(xlabel="workers (of 8)", xlim=(0, 8.6), ylabel="graph (×3: three rotating graphs)")
    rows_of(axes, shown)


def observed(axes: Axes, rows, runs) -> None:
    axes.set_title("(c) real runs and random leaders")
    readme = rows[(rows["leaders"] == "random ranks") & (rows["coefficients"] == "README")]
    for core, method in LEADERS.items():
        own = runs[runs["core"] == core]
        look = method_look(method)
        for (level, count), group in own.groupby(["level", "graphs"], sort=False):
            if "random_rate" in group:
                model = group["random_rate"].mean()
            else:  # earlier tables have the rate in mean square alone, which a single run seldom reaches
                model = values(readme[readme["core"] == core], [(level, count)], "low")[0]
            rate = mean_interval(group["rate"])
            axes.errorbar(model, rate.mean, np.nan_to_num(rate.half_width), color=look.color, marker=look.marker,
                          markersize=look.markersize, linewidth=0.8, capsize=2)  # fmt: skip
            axes.annotate(title((level, count)), (model, rate.mean), (4, -8), textcoords="offset points",
                          fontsize=style.small(), color="0.3")  # fmt: skip
    ends = (0.3, 1.0)
    axes.plot(ends, ends, color="0.4", linewidth=0.8, linestyle=":", zorder=0)
    axes.set(xlabel="r with random leaders", ylabel="r in real training")


@figure("theory_leader_mixing", frames)
def draw(tables: Frames) -> Figure:
    rows = tables["leader_mixing"]
    shown = cases(rows[rows["core"] == "dpsgd"])
    fig, ((left, middle, right),) = style.grid(1, 3, 3.1, 2.0)
    decides(left, rows, shown)
    averaged(middle, rows, [case for case in shown if case[0][0].isdigit()])
    observed(right, rows, tables["leader_runs"])
    looks = {method: method_look(method) for method in ("D-PSGD", *LEADERS.values())}
    shared: dict[str, Any] = {"linestyle": "none", "markersize": 4.5}
    worst = looks[LEADERS["dpsgd"]].color
    handles = [
        Line2D([], [], color=worst, linewidth=4, alpha=0.35, label="worst case, both bounds (a)"),
        Line2D([], [], color=worst, marker="|", markeredgecolor=worst, label="worst case, lower bound (a)", **shared),
        Line2D([], [], color="0.3", marker="x", markeredgecolor="0.3", label="one-step norm (a)", **shared),
    ]
    names = ("D-PSGD without leaders (a)", "random leaders on D-PSGD", "random leaders on MATCHA (b, c)")
    handles += [Line2D([], [], color=look.color, marker=look.marker, label=name, **shared)
                for look, name in zip(looks.values(), names, strict=True)]  # fmt: skip
    style.key(fig, handles, 3)
    return fig
