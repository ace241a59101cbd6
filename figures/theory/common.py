"""What the figures of the theory share: reading their tables, and legends of plain lines."""

from collections.abc import Iterable
from pathlib import Path

from matplotlib.artist import Artist
from matplotlib.axes import Axes
from matplotlib.figure import Figure
from matplotlib.ticker import LogLocator

from aldsgd.method.catalogue import Look
from aldsgd.plots import palette
from aldsgd.theory import records
from baselines import discovery
from experiments.shared.theory_common import Frame, Frames, Series

# For what is no method: levels, workers, graphs; none is a method's colour. Told apart by marker as well.
COLORS = ("#440154", "#31688E", "#35B779", "#B8A800", "#B5396B", "#5D6D7E", "#80C000", "#6E2C00")
MARKERS = ("o", "s", "^", "v", "P", "X", "h", "*")
LEADERS = {"dpsgd": "AL-DSGD on D-PSGD", "matcha": "AL-DSGD on MATCHA"}
#: The look of a line that marks a level, such as r = 1.
GUIDE = {"color": "0.4", "linewidth": 0.8, "linestyle": ":"}


def frames(results: Path, script: str) -> Frames:
    """The tables of a script. Raises ConfigError, naming the command, where one is missing."""
    return records.read(results, script)[1]


def plain(number: int) -> dict:
    """Colour and marker of the line with this number."""
    color = palette.color(number, COLORS[number % len(COLORS)])
    return {"color": color, "marker": MARKERS[number % len(MARKERS)], "markersize": 4}


def method_look(method: str) -> Look:
    """Return the look of a method. The paper's four get the first colours of a user's style, and others the fifth."""
    look, order = discovery.look(method), ["D-PSGD", LEADERS["dpsgd"], "MATCHA", LEADERS["matcha"], method]
    return look._replace(color=palette.color(order.index(method), look.color))


def rotating(rows: Frame) -> Series:
    """Return the suffix that marks rotating graphs in a name, such as " ×3", or none for a single graph."""
    return (" ×" + rows["graphs"].astype(str)).where(rows["graphs"] > 1, "")


def legend_handles(fig: Figure) -> list[Artist]:
    """Return everything in the panels that has a label."""
    return [handle for axes in fig.axes for handle in axes.get_legend_handles_labels()[0]]


def plain_log(axes: Axes) -> None:
    """A logarithmic vertical axis with plain numbers, few and short enough to be read: 500, 1k, 20k."""
    axes.set_yscale("log")
    axes.yaxis.set_major_locator(LogLocator(10, subs=(1, 2, 5), numticks=4))
    axes.yaxis.set_minor_formatter("")
    axes.yaxis.set_major_formatter(lambda y, _: f"{y / 1000:g}k" if y >= 1000 else f"{y:g}")


def ticks_at(axes: Axes, values: Iterable[float]) -> None:
    """Plain numbers on a logarithmic horizontal axis, at the values that were measured alone."""
    axes.set_xticks(sorted(set(values)))
    axes.xaxis.set_major_formatter("{x:g}")
    axes.xaxis.minorticks_off()
