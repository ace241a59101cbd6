"""The colour, marker and line style of each method, which are the same in every figure.

The ``axes.prop_cycle`` of a user's style replaces the colours, in the order of the legend. Markers and line styles
differ too, so figures can be read in greyscale.
"""

import json
import math
import zlib
from collections.abc import Iterable, Mapping
from typing import Any, NamedTuple

import pandas as pd
from matplotlib.colors import to_rgb
from matplotlib.lines import Line2D

from aldsgd.plots.sheets import USER_STYLE


class Look(NamedTuple):
    color: Any
    marker: Any
    linestyle: str


LOOKS = {
    "authors' D-PSGD": Look("#56B4E9", "v", "--"),
    "AL-DSGD on authors' D-PSGD": Look("#8C564B", "<", "-"),
    "D-PSGD": Look("#0072B2", "o", "--"),
    "AL-DSGD on D-PSGD": Look("#D55E00", "D", "-"),
    "MATCHA": Look("#009E73", "s", "--"),
    "AL-DSGD on MATCHA": Look("#CC79A7", "^", "-"),
    "authors' D-PSGD (control)": Look("#DDAA33", "s", "-"),
    "D-PSGD (control)": Look("#DDAA33", "s", "-"),
    "AL-DSGD on authors' D-PSGD (two graphs)": Look("#332288", "o", "-."),
}
#: For all other methods. Each colour is far from the others, and from those of the paper's methods.
SPARE = ("#C4B000", "#7570B3", "#E7298A", "#66A61E", "#A50F15", "#A020F0", "#54278F", "#00441B")
MARKERS = "o^sDvP*X<>hp"
#: Colours that are closer than this, as RGB values from 0 to 1, may look related, as two greens do.
_PREFERRED_DISTANCE = 0.55
_DASHES = {"--": (3.7, 1.6), "-.": (6.4, 1.6, 1, 1.6), ":": (1, 1.65)}


def _declared(text: str) -> Look | None:
    """Return the look that a log gives a method as JSON, unless matplotlib cannot draw it."""
    try:
        color, marker, linestyle = (tuple(part) if isinstance(part, list) else part for part in json.loads(text)[:3])
        line = Line2D([], [], color=to_rgb(color), marker=marker, linestyle=linestyle)
    except (ValueError, TypeError, KeyError):
        return None
    return Look(color, "X" if marker in ("x", "+") else marker, line.get_linestyle())  # seaborn needs filled ones


def _distinct(method: str, taken: Iterable[Look]) -> Look:
    """Return a look that follows from the name, with another colour or marker if that one is near a taken one."""
    number, taken = zlib.crc32(method.encode(errors="replace")), list(taken)

    def distance(color: str) -> float:
        return min([_PREFERRED_DISTANCE, *(math.dist(to_rgb(color), to_rgb(other.color)) for other in taken)])

    marker = min((MARKERS[number // 8 % len(MARKERS)], *MARKERS), key=[other.marker for other in taken].count)
    return Look(max((SPARE[number % len(SPARE)], *SPARE), key=distance), marker, "-.")


def looks(log: pd.DataFrame, column: str = "method") -> dict[str, Look]:
    """Return a distinct look for each value of a column, in the order of --methods or else of their first rows."""
    first = log.drop_duplicates(column)
    if "legend_place" in first:
        first = first.sort_values("legend_place", kind="stable")
    names = list(first[column])
    declared = dict(zip(names, first.get("look", [""] * len(names)), strict=True))
    chosen: dict[str, Look] = {}
    for name in sorted(names, key=lambda name: name not in LOOKS):  # a role, as in "D-PSGD (baseline)", may follow
        look = LOOKS.get(name) or LOOKS.get(name.rpartition(" (")[0]) or _declared(declared[name])
        if look and look.color not in [other.color for other in chosen.values()]:
            chosen[name] = look
    for name in names:
        chosen[name] = chosen.get(name) or _distinct(name, chosen.values())
    return {name: chosen[name]._replace(color=color(index, chosen[name].color)) for index, name in enumerate(names)}


def color(index: int, default: Any) -> Any:
    """Return the colour at this place of the user's style, or the default if the style has none."""
    cycle = list(USER_STYLE.get().get("axes.prop_cycle", ()))
    return cycle[index % len(cycle)].get("color", default) if cycle else default


def semantics(looks: Mapping[str, Look], column: str = "method") -> dict[str, Any]:
    """Return the arguments with which ``seaborn.lineplot`` gives each method its look."""
    return {
        "hue": column,
        "style": column,
        "palette": {name: look.color for name, look in looks.items()},
        "markers": {name: look.marker for name, look in looks.items()},
        "dashes": {name: _DASHES.get(look.linestyle, "") for name, look in looks.items()},
        "legend": False,
    }
