"""What the figures of the theory share: reading their tables, and legends of plain lines."""

from collections.abc import Iterable
from pathlib import Path

from matplotlib.axes import Axes

from aldsgd.theory import records
from experiments.shared.theory_common import Frames

# For what is no method: levels, workers, graphs; none is a method's colour. Told apart by marker as well.
COLORS = ("#440154", "#31688E", "#35B779", "#B8A800", "#B5396B", "#5D6D7E", "#80C000", "#6E2C00")
MARKERS = ("o", "s", "^", "v", "P", "X", "h", "*")
LEADERS = {"dpsgd": "AL-DSGD on D-PSGD", "matcha": "AL-DSGD on MATCHA"}


def frames(results: Path, script: str) -> Frames:
    """The tables of a script. Raises ConfigError, naming the command, where one is missing."""
    return records.read(results, script)[1]


def plain(number: int) -> dict:
    """Colour and marker of the line with this number."""
    return {"color": COLORS[number % len(COLORS)], "marker": MARKERS[number % len(MARKERS)], "markersize": 4}


def ticks_at(axes: Axes, values: Iterable[float]) -> None:
    """Plain numbers on a logarithmic horizontal axis, at the values that were measured alone."""
    axes.set_xticks(sorted(set(values)))
    axes.xaxis.set_major_formatter("{x:g}")
    axes.xaxis.minorticks_off()
