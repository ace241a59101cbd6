"""The connected groups of each method in one comparison, above every worker's final accuracy."""

from textwrap import fill

import numpy as np
import pandas as pd
import seaborn as sns
from matplotlib.axes import Axes
from matplotlib.figure import Figure
from matplotlib.lines import Line2D

from aldsgd.logs import last_epoch
from aldsgd.plots import palette, panels, seeds, style, values
from aldsgd.plots.graphs import MARKED, OTHERS, UNUSED_EDGE, USED_EDGE, draw_graph
from aldsgd.plots.sheets import narrow, small

SUBJECT = (
    "Top: the edges that each method uses, on all of its graphs together. A worker learns only from the data of its "
    "connected group. Bottom: each worker's test accuracy after the last epoch, sorted by the size of that group. "
    "The bold numbers are gains over the base algorithm, in percentage points."
)


def _plot_workers(axes: Axes, position: int, workers: pd.DataFrame, marked: list[int], color: str) -> pd.Series:
    """Draw a method's workers from the smallest groups to the largest, and return the centre of each size."""
    means = workers.groupby(["group_size", "worker"])["value"].mean().reset_index()
    means["place"] = position + np.linspace(-0.39, 0.39, len(means))
    places = workers["worker"].map(means.set_index("worker")["place"])
    bars = {"errorbar": seeds.interval, "err_style": "bars", "err_kws": {"elinewidth": 0.6}}
    dots = {"marker": "o", "markersize": 4.5 if narrow() else 10, "linestyle": "none", "zorder": 2.5}
    for is_marked, data in workers.assign(place=places).groupby(workers["worker"].isin(marked)):
        look = MARKED if is_marked else OTHERS | {"color": color, "markeredgecolor": color}
        sns.lineplot(data, x="place", y="value", **look, **dots, **bars, ax=axes)
    for dot in () if narrow() else means.dropna().itertuples():
        ink = "white" if dot.worker in marked else "0.1"
        axes.text(dot.place, dot.value, str(dot.worker), color=ink, size=small(), ha="center", va="center_baseline")
    panels.mark_diverged(axes, [position] * int(workers["diverged"].any()))
    if position:
        axes.axvline(position - 0.5, color="0.8", linewidth=0.5, zorder=0)
    return means.groupby("group_size")["place"].mean()


def _name_column(method: str, graphs: int) -> str:
    name = style.verbatim(fill(method, 10 if narrow() else 26, break_on_hyphens=False))
    return f"{name}\n{'on' if narrow() else 'graphs' if graphs > 1 else 'graph'} {', '.join('ABC'[:graphs])}"


def plot_by_group(log: pd.DataFrame) -> Figure:
    """Draw one column per method, from a log of ``values.drawable`` with one block whose edges are known."""
    workers, gains = values.of_workers(last_epoch(log)), [values.gains(log, name) for name in ("mean", "worst")]
    runs = log[log["used_edges"] != ""].drop_duplicates("method")
    sizes = {run.method: values.group_sizes(run.used_edges, run.workers) for run in runs.itertuples()}
    workers["group_size"] = [sizes[row.method][row.worker] for row in workers.itertuples()]
    figure = style.empty(3.9 if narrow() else 4.4)
    grid = figure.add_gridspec(2, len(runs), height_ratios=[1, 3 if narrow() else 2])
    accuracies, centres = figure.add_subplot(grid[1, :]), []  # the first is the source data's panel a
    for position, run in enumerate(runs.itertuples()):
        own = workers[workers["method"] == run.method]
        marked = list(own.loc[own["group_size"] < own["group_size"].max(), "worker"])
        color = palette.color(list(palette.looks(log)).index(run.method), OTHERS["color"])
        centres.append(_plot_workers(accuracies, position, own, marked, color))
        graph, used = figure.add_subplot(grid[0, position], aspect="equal"), values.parse_edges(run.used_edges)
        draw_graph(graph, used, [edge for edge in values.parse_edges(run.unused_edges) if edge not in used], marked)
        graph.set_title(_name_column(run.method, run.graphs), loc="center")

    lines: dict[str, list[str]] = {method: [] for method in runs["method"]}
    for name, gain in zip(("mean", "worst"), gains, strict=True):
        for (_, method), text in values.gain_texts(gain)["mean"].items():
            lines[method].append(f"{name}{'' if narrow() else ' worker'} {text}")
    panels.write_above(accuracies, ["\n".join(own) for own in lines.values()], [True] * len(lines))
    accuracies.set_xticks(ticks := pd.concat(centres), ticks.index)
    accuracies.set(xlim=(-0.5, len(runs) - 0.5), xlabel="size of the worker's connected group", ylabel=values.ACCURACY)
    accuracies.xaxis.grid(False)
    accuracies.margins(y=0.08)
    dots = {"cut off from the largest group": MARKED, "in the largest group": OTHERS}
    handles = [Line2D([], [], label=label, marker="o", linestyle="none", **look) for label, look in dots.items()]
    handles += [Line2D([], [], label="edge in use", **USED_EDGE), Line2D([], [], label="unused edge", **UNUSED_EDGE)]
    style.key(figure, handles)
    panels.finish(figure, log, pd.concat([workers, *gains]).assign(panel="a"), SUBJECT, panels.explain_methods(log))
    for axes in figure.axes:  # the caption names the panels by their places
        axes.set_title("", loc="left")
    return figure
