"""The values that a figure shows, as one tidy table that is written beside it."""

from collections.abc import Iterable
from string import ascii_lowercase
from typing import Any
from weakref import WeakKeyDictionary

import pandas as pd
from matplotlib.axes import Axes
from matplotlib.figure import Figure

SUFFIX = ".source.csv"
#: Every table has these columns. A figure may add others, such as the number of edges.
COLUMNS = ("panel", "quantity", "dataset", "comparison", "method", "graphs", "seed", "epoch", "worker", "value")
#: The names that a reader sees come last, in this order.
_LAST = {"shown_name": 1, "shown_baseline": 2}
_VALUES: WeakKeyDictionary[Axes, list[dict[str, Any]]] = WeakKeyDictionary()


def record(axes: Axes, rows: Iterable[dict[str, Any]]) -> None:
    """Remember the values of single seeds whose means a panel shows."""
    _VALUES.setdefault(axes, []).extend(rows)


def panel_letter(index: int) -> str:
    return ascii_lowercase[index % 26] * (1 + index // 26)


def letter_panels(figure: Figure) -> None:
    """Begin the title of each of several panels with the letter by which the caption and the source data name it."""
    for index, axes in enumerate(figure.axes if len(figure.axes) > 1 else ()):
        axes.set_title(f"({panel_letter(index)}) {axes.get_title(loc='left')}".strip(), loc="left")


def source_table(figure: Figure) -> pd.DataFrame:
    """Return one row per recorded value. The table is empty if the figure records none."""
    rows = [
        {"panel": panel_letter(index), **row} for index, axes in enumerate(figure.axes) for row in _VALUES.get(axes, ())
    ]
    columns = dict.fromkeys([*COLUMNS, *(name for row in rows for name in row)])
    # Programs may read the other columns by their position.
    return pd.DataFrame(rows, columns=sorted(columns, key=lambda name: _LAST.get(name, 0)))
