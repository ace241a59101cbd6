"""The figure of any side study: the columns of its table as markers with their intervals, a line for each row.

If the study repeats its methods under several conditions, each condition gets a panel of the most important column.
Otherwise each column gets a panel.
"""

import math
import re
from collections.abc import Mapping, Sequence
from typing import NamedTuple

import numpy as np
import pandas as pd
from matplotlib.axes import Axes
from matplotlib.figure import Figure
from matplotlib.ticker import FixedLocator, LogLocator, ScalarFormatter

from aldsgd.plots import palette, style
from aldsgd.plots.curves import looks_of, marker_size
from aldsgd.plots.sheets import SMALLEST, figure_size
from aldsgd.support.statistics import Interval
from aldsgd.tables.cells import Cell, Estimate, Table, is_heading
from aldsgd.tables.headings import shown_label
from aldsgd.tables.setting import describe_setting
from aldsgd.tables.words import CONDITIONS, SPOKEN, without_folder
from experiments.report.study_table import ENDS, by_label, methods, study_runs
from experiments.report.tables.searches import chosen
from experiments.study.definition import Study

MOST_ACROSS = 4
#: Inches for a line of text, and for the ticks and the space around a panel.
LINE_HEIGHT, PANEL_MARGIN = 0.115, 0.4
#: Positive values that span more than this factor get a logarithmic axis.
LOG_SPAN = 30
NO_METHOD = palette.Look(style.INK, "o", "-")


class Panel(NamedTuple):
    """``axis`` says what the values are. ``points`` has each row, value and text by the name beside its line."""

    title: str
    axis: str
    points: Mapping[str, tuple[str, Interval, str]]
    is_difference: bool


def spoken(name: str) -> str:
    """Return what a reader calls a condition or a label, of which each part is known by itself."""

    def part(text: str) -> str:
        number = re.search(r"[\d.]+$", text)
        known = CONDITIONS.get(re.sub(r"[\d.]+$", "N", text))
        return known.replace("N", number[0] if number else "") if known else SPOKEN.get(text, without_folder(text))

    return ", ".join(map(part, name.split(", ")))


def _interval(cell: Cell | str) -> Interval | None:
    value = cell.value if isinstance(cell, Cell) else None
    if value is None and "diverged" in str(cell):
        value = math.nan
    return value if value is None or isinstance(value, Interval) else Interval(value, math.nan, 1)


def _row_names(table: Table) -> list[str]:
    """Return the first cell of each row. If that is not enough, its block or its second cell follows."""
    first, block = [], ""
    for line in table.text[1:]:
        block = line[0].strip("*") if is_heading(line) else block
        first.append((line[0], block or f"{table.text[0][1]}: {line[1]}"))
    is_enough = len({name for name, _ in first}) == len(first)
    return [name if is_enough else f"{name}, {more}" for name, more in first]


def _by_column(table: Table) -> list[Panel]:
    """Return a panel for each plotted column. If a column has both levels and differences, it shows the differences."""
    panels, names = [], _row_names(table)
    for heading in table.plotted:
        cells = {name: cell for name, cell in zip(names, table.rows[heading], strict=True) if _interval(cell)}
        differences = {name: cell for name, cell in cells.items() if isinstance(cell, Estimate) and cell.is_difference}
        unit = getattr(next(iter((differences or cells).values())), "unit", "")
        points = {
            name: (name, value, str(cell))
            for name, cell in (differences or cells).items()
            if (value := _interval(cell))
        }
        panels.append(Panel(heading if unit else "", unit or heading, points, bool(differences)))
    return panels


def _by_condition(column: Panel, rows: pd.DataFrame) -> list[Panel]:
    """Split a column's panel by the conditions of its rows. Return nothing if most lines would then be empty."""
    panels, axis = [], ": ".join(filter(None, (column.title, column.axis)))
    for _, part in rows.groupby("condition"):
        pieces = {label: label.split(", ") for label in part["method"]}
        shared = [piece for piece in next(iter(pieces.values()))[1:] if all(piece in own for own in pieces.values())]
        points = {
            ", ".join(piece for piece in own if piece not in shared): column.points[label]
            for label, own in pieces.items()
            if label in column.points
        }
        title = spoken(max(", ".join(shared), part["comparison"].iloc[0], key=len)).replace(" = ", "\xa0=\xa0")
        panels.append(Panel(title if len(part) > 1 else "", axis, points, column.is_difference))
    names = {name for panel in panels for name in panel.points}
    is_whole = sum(len(panel.points) for panel in panels) == len(column.points)
    is_dense = len(names) > 1 and len(column.points) >= 0.45 * len(names) * len(panels)
    return panels if len(panels) > 1 and is_whole and is_dense and all(panel.title for panel in panels) else []


def _scale_axis(axes: Axes, column: Panel) -> None:
    """Choose a scale on which a few large values do not squeeze the others."""
    means = np.array([interval.mean for _, interval, _ in column.points.values()])
    sizes = np.abs(means[np.isfinite(means) & (means != 0)])
    if column.axis == "points" and len(sizes) and sizes.max() > 10 * max(1, np.median(sizes)):
        axes.set_xscale("asinh", linear_width=2)
        axes.xaxis.set(major_locator=FixedLocator([-30, -5, 0, 5, 30]), major_formatter=ScalarFormatter())
    elif not column.title and len(sizes) and not (means < 0).any() and sizes.max() > LOG_SPAN * sizes.min():
        axes.set_xscale("log")
        axes.xaxis.set_major_locator(LogLocator(10, numticks=4))
        axes.xaxis.set_major_formatter(lambda x, _: f"{x / 1000:g}k" if x >= 1000 else f"{x:g}")
    else:
        axes.locator_params(axis="x", nbins=3)
    axes.minorticks_off()


def _plot_panel(axes: Axes, panel: Panel, names: Sequence[str], looks: Mapping[str, palette.Look]) -> None:
    if panel.is_difference:
        axes.axvline(0, color="0.4", linewidth=0.6)
    for name, (label, interval, text) in panel.points.items():
        place, (color, marker, _) = names.index(name), looks.get(label, NO_METHOD)
        if not math.isfinite(interval.mean) or (interval.mean == 0 and axes.get_xscale() == "log"):
            where = {"transform": axes.get_yaxis_transform(), "va": "center", "fontsize": style.small()}
            axes.text(0.03, place, text, color=color, **where)
        else:
            error = interval.half_width if math.isfinite(interval.half_width) else None
            look = {"color": color, "marker": marker, "markersize": marker_size(marker)}
            axes.errorbar(interval.mean, place, xerr=error, elinewidth=1.1, **look)


def _height(texts: Sequence[str]) -> float:
    """Return the inches that the highest of these texts needs."""
    return 0.04 + LINE_HEIGHT * max(text.count("\n") + 1 for text in texts)


def plot(table: Table, log: pd.DataFrame) -> Figure:
    """Return the figure of a table that has at least one column to plot, given its log."""
    columns = _by_column(table)
    # Only a full log has conditions and variants.
    rows = (study_runs(log) if "run" in log else log.assign(condition=0, variant=log["method"])).drop_duplicates(
        "method"
    )
    rows["variant"] = rows["variant"].map(shown_label)
    conditions = _by_condition(columns[0], rows)
    panels = conditions or columns
    names = list(dict.fromkeys(name for panel in panels for name in panel.points))
    if not conditions:  # keep the order of the table, also of rows that the first panel lacks
        names = list(dict.fromkeys([*(name for name in _row_names(table) if name in names), *names]))
    labels = [style.wrapped(spoken(name), SMALLEST, 1.5 if style.narrow() else 2.8) for name in names]
    looks = dict(
        zip(
            rows["method"],
            rows["variant"].map((looks_of if "run" in log else palette.looks)(rows, "variant")),
            strict=True,
        )
    )

    down = math.ceil(len(panels) / ((2 if conditions else 1) if style.narrow() else MOST_ACROSS))
    across = math.ceil(len(panels) / down)
    letters = max(len(line) for label in labels for line in label.split("\n"))
    width = (figure_size(1)[0] - letters * 0.62 * style.small() / 72) / across - 0.1
    titles = [style.wrapped(style.verbatim(panel.title), style.small(8), width) for panel in panels]
    axis_labels = [style.wrapped(style.verbatim(panel.axis), style.small(8), width) for panel in panels]
    height = PANEL_MARGIN + (len(names) + 1) * _height(labels) + _height(titles) + _height(axis_labels)
    fig, grid = style.grid(down, across, down * height, height, across=across, sharey="all")

    first_with_axis: dict[str, tuple[Axes, Panel]] = {}
    for axes, panel, title, axis_label in zip(grid.flat, panels, titles, axis_labels, strict=False):
        first, column = first_with_axis.setdefault(panel.axis, (axes, columns[0] if conditions else panel))
        _scale_axis(axes, column)  # sharing an axis does not pass its scale on
        if axes is not first:
            axes.sharex(first)
        _plot_panel(axes, panel, names, looks)
        axes.set(title=title, xlabel=axis_label)
        axes.set_yticks(range(len(names)), labels, parse_math=False)
        axes.set_ylim(len(names) - 0.4, -0.6)
    for axes in grid.flat[len(panels) :]:
        axes.remove()
    is_warped = any(axes.get_xscale() == "asinh" for axes in fig.axes)
    drawn = [(panel.title, panel.axis, row, value) for panel in panels for row, value, _ in panel.points.values()]
    source = [{"panel": title, "quantity": axis, "method": row, **vars(value)} for title, axis, row, value in drawn]
    subject = f"The means of the table {table.title or 'of this study'}, with their 95 % intervals."
    warped = "Large differences are on a logarithmic scale." * is_warped
    return style.describe(fig, pd.DataFrame(source), subject, describe_setting(log), warped)


def plot_study(study: Study, log: pd.DataFrame) -> Figure:
    """Return the figure of a study's table. If that has nothing to plot, show the final accuracies instead."""
    if study.table is not methods and (table := study.table(log)).plotted:
        return plot(table, log)
    if "validation" in log and log["validation"].notna().any():  # of a search's many rows, its choices are of interest
        log = log[log["label"].isin(chosen(log).values())]
    return plot(by_label(ENDS)(log), log)
