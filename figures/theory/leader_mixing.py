"""Leaders' mixing matrices: what decides agreement, what leaders cost, and what happened in real runs.

README coefficients. (a) One-step norm and rate under random loss ranks, and the interval that encloses the worst
leaders, D-PSGD core; (b) how many workers' noise the consensus averages; (c) the rate of
real runs against that of runs in which the order of losses is random.
"""

import numpy as np
import pandas as pd
from matplotlib.axes import Axes
from matplotlib.figure import Figure

from aldsgd.plots import style
from aldsgd.support.statistics import mean_interval
from experiments.report.statements import graph_name
from figures.common import figure
from figures.theory.common import GUIDE, LEADERS, Frames, frames, legend_handles, method_look, rotating


def with_names(rows: pd.DataFrame) -> pd.DataFrame:
    """Name the graphs of each row, and put single graphs before rotating ones."""
    return rows.assign(name=rows["level"].map(graph_name) + rotating(rows)).sort_values("graphs", kind="stable")


def place_graphs(axes: Axes, rows: pd.DataFrame) -> pd.DataFrame:
    """Give each graph a line of the panel, and return the rows with its height ``y``."""
    y, names = rows["name"].factorize()
    axes.set(yticks=range(len(names)), yticklabels=names, ylim=(len(names) - 0.5, -0.5))
    return rows.assign(y=y)


def dots(method: str) -> dict:
    look = method_look(method)
    return {"color": look.color, "marker": look.marker, "markersize": 4, "linestyle": "none"}


def decides(axes: Axes, rows: pd.DataFrame) -> None:
    axes.set(title="(a) contraction rate on D-PSGD", xlabel="contraction rate r")
    rows, color = place_graphs(axes, rows[rows["core"] == "dpsgd"]), method_look(LEADERS["dpsgd"]).color
    worst, random = (rows[rows["leaders"] == kind] for kind in ("adversarial", "random ranks"))
    led, alone = (random[random["coefficients"] == name] for name in ("README", "core alone"))
    both, lower = worst[worst["high"].notna()], worst[worst["high"].isna()]
    axes.hlines(both["y"], both["low"], both["high"], color, lw=4, alpha=0.35, label="worst case, both bounds (a)")
    axes.plot(lower["low"], lower["y"], "|", color=color, mec=color, markersize=7, label="worst case, lower bound (a)")
    axes.plot(led["one_step"], led["y"], "x", color="0.3", mec="0.3", markersize=4, label="one-step norm (a)")
    axes.plot(alone["low"], alone["y"], **dots("D-PSGD"), label="D-PSGD without leaders (a)")
    axes.plot(led["low"], led["y"], **dots(LEADERS["dpsgd"]), label="random leaders on D-PSGD")
    axes.axvline(1, **GUIDE)


def averaged(axes: Axes, led: pd.DataFrame) -> None:
    axes.set(title="(b) effective number of workers", xlabel="workers (of 8)", xlim=(0, 8.6))
    axes.set_ylabel("graph (×3: three rotating graphs)")
    led = place_graphs(axes, led[led["level"].str[0].str.isdigit()])
    for core, offset, label in (("dpsgd", -0.15, None), ("matcha", 0.15, "random leaders on MATCHA (b, c)")):
        own = led[led["core"] == core]
        axes.plot(own["averaged"], own["y"] + offset, **dots(LEADERS[core]), label=label)
    axes.axvline(8, **GUIDE)


def observed(axes: Axes, led: pd.DataFrame, runs: pd.DataFrame) -> None:
    axes.set(title="(c) real runs and random leaders", xlabel="r with random leaders", ylabel="r in real training")
    if "random_rate" not in runs:  # earlier tables have the rate in mean square alone, which one run seldom reaches
        runs = runs.merge(led[["core", "name"]].assign(random_rate=led["low"]))
    for (core, name), own in runs.groupby(["core", "name"], sort=False):
        model, rate, look = own["random_rate"].mean(), mean_interval(own["rate"]), method_look(LEADERS[core])
        axes.errorbar(model, rate.mean, np.nan_to_num(rate.half_width), **look._asdict(), linewidth=0.8, capsize=2)
        axes.annotate(name, (model, rate.mean), (4, -8), textcoords="offset points", size=style.small(), color="0.3")
    axes.plot((0.3, 1.0), (0.3, 1.0), **GUIDE, zorder=0)


@figure("theory_leader_mixing", frames)
def draw(tables: Frames) -> Figure:
    rows = with_names(tables["leader_mixing"])
    led = rows[(rows["leaders"] == "random ranks") & (rows["coefficients"] == "README")]
    fig, ((left, middle, right),) = style.grid(1, 3, 3.1, 2.0)
    decides(left, rows)
    averaged(middle, led)
    observed(right, led, with_names(tables["leader_runs"]))
    style.key(fig, legend_handles(fig), 3)
    return fig
