"""The figure of any side study: the columns of its table as markers with their intervals, a line for each row.

If the study repeats its methods under several conditions, each condition gets a panel of the most important column.
Otherwise each column gets a panel.
"""

import math
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import NamedTuple

import numpy as np
from matplotlib.axes import Axes
from matplotlib.figure import Figure
from matplotlib.ticker import FixedLocator, ScalarFormatter

from aldsgd.support.statistics import Interval
from aldsgd.tables.cells import Cell, Estimate, Table
from experiments.report.captions import spoken
from experiments.report.columns import ENDS, filled, methods
from experiments.report.runs import require_runs
from experiments.report.tables.searches import chosen
from experiments.study.definition import Study
from experiments.study.results import Results
from figures import style
from figures.common import beyond, finish

MOST_ACROSS = 4
#: Inches for a line of text, and for the ticks and the space around a panel.
LINE_HEIGHT, PANEL_MARGIN = 0.115, 0.4
#: Positive values that span more than this factor get a logarithmic axis.
LOG_SPAN = 30
NO_METHOD = style.Look(style.INK, "o", "-", 4.5)


class Point(NamedTuple):
    label: str
    interval: Interval


class Panel(NamedTuple):
    """``axis`` says what the values are, and ``points`` has them by the name that stands beside their line."""

    title: str
    axis: str
    points: Mapping[str, Point]
    is_difference: bool


def _interval(cell: Cell | str) -> Interval | None:
    value = cell.value if isinstance(cell, Cell) else None
    return value if value is None or isinstance(value, Interval) else Interval(value, math.nan, 1)


def _by_column(table: Table) -> list[Panel]:
    """Return a panel for each plotted column. If a column has both levels and differences, it shows the differences."""
    names = table.row_names
    if not table.rows.iloc[:, 0].astype(str).is_unique:
        names = [f"{first}, {table.text[0][1]}: {second}" for first, second, *_ in table.text[1:]]
    panels = []
    for title in table.plotted:
        cells = {name: cell for name, cell in zip(names, table.rows[title], strict=True) if _interval(cell)}
        differences = {name: cell for name, cell in cells.items() if isinstance(cell, Estimate) and cell.is_difference}
        unit = getattr(next(iter((differences or cells).values())), "unit", "")
        points = {
            name: Point(name, value) for name, cell in (differences or cells).items() if (value := _interval(cell))
        }
        heading = table.heading(title)
        panels.append(Panel(heading if unit else "", unit or heading, points, bool(differences)))
    return panels


def _by_condition(column: Panel, results: Results) -> list[Panel]:
    """Split a column's panel by the conditions of its rows. Return nothing if most lines would then be empty."""
    panels, axis = [], ": ".join(filter(None, (column.title, column.axis)))
    for part in results.conditions:
        pieces = {label: label.split(", ") for label in part.labels}
        shared = [piece for piece in pieces[part.labels[0]][1:] if all(piece in own for own in pieces.values())]
        points = {
            ", ".join(piece for piece in own if piece not in shared): column.points[label]
            for label, own in pieces.items()
            if label in column.points
        }
        title = spoken(max(", ".join(shared), part.rows[0].comparison, key=len)).replace(" = ", "\xa0=\xa0")
        panels.append(Panel(title, axis, points, column.is_difference))
    names = {name for panel in panels for name in panel.points}
    is_whole = sum(len(panel.points) for panel in panels) == len(column.points)
    is_dense = len(names) > 1 and len(column.points) >= 0.45 * len(names) * len(panels)
    has_titles = all(panel.title for panel in panels) and all(len(part.rows) > 1 for part in results.conditions)
    return panels if len(panels) > 1 and is_whole and is_dense and has_titles else []


def _scale_axis(axes: Axes, column: Panel) -> None:
    """Choose a scale on which a few large values do not squeeze the others."""
    means = np.array([point.interval.mean for point in column.points.values()])
    sizes = np.abs(means[np.isfinite(means) & (means != 0)])
    if column.axis == "points" and len(sizes) and sizes.max() > 10 * max(1, np.median(sizes)):
        axes.set_xscale("asinh", linear_width=2)
        axes.xaxis.set_major_locator(FixedLocator([-30, -5, 0, 5, 30]))
        axes.xaxis.set_major_formatter(ScalarFormatter())
        axes.minorticks_off()
    elif not column.title and len(sizes) and not (means < 0).any() and sizes.max() > LOG_SPAN * sizes.min():
        style.plain_log(axes, subs=(1,))
    else:
        axes.locator_params(axis="x", nbins=3)


def _plot_panel(axes: Axes, panel: Panel, names: Sequence[str], looks: Mapping[str, style.Look]) -> None:
    if panel.is_difference:
        axes.axvline(0, color="0.4", linewidth=0.6)
    for name, (label, interval) in panel.points.items():
        place, (color, marker, _, size) = names.index(name), looks.get(label, NO_METHOD)
        if not math.isfinite(interval.mean) or (interval.mean == 0 and axes.get_xscale() == "log"):
            beyond(axes, place, f"{interval.mean:g}", color)
        else:
            error = interval.half_width if math.isfinite(interval.half_width) else None
            axes.errorbar(interval.mean, place, xerr=error, color=color, marker=marker, markersize=size, elinewidth=1.1)


def _height(texts: Sequence[str]) -> float:
    """Return the inches that the highest of these texts needs."""
    return 0.04 + LINE_HEIGHT * max(text.count("\n") + 1 for text in texts)


def plot(table: Table, results: Results) -> Figure:
    """Return the figure of a table that has at least one column to plot, given its runs."""
    columns = _by_column(table)
    conditions = _by_condition(columns[0], results)
    panels = conditions or columns
    names = list(dict.fromkeys(name for panel in panels for name in panel.points))
    if not conditions:  # keep the order of the table, also of rows that the first panel lacks
        names = list(dict.fromkeys([*(name for name in table.row_names if name in names), *names]))
    labels = [style.wrapped(spoken(name), style.SMALLEST, 1.5 if style.narrow() else 2.8) for name in names]
    looks = {row.label: style.look(row.variant) for row in results.recorded_rows}

    down = math.ceil(len(panels) / ((2 if conditions else 1) if style.narrow() else MOST_ACROSS))
    across = math.ceil(len(panels) / down)
    letters = max(len(line) for label in labels for line in label.split("\n"))
    width = (style.figure_size(1)[0] - letters * 0.62 * style.small() / 72) / across - 0.1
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
    finish(fig, results, note=style.verbatim(f"{table.title}\nthe values are those of the table {results.name}"))
    if any(axes.get_xscale() == "asinh" for axes in fig.axes):
        style.caption(fig, "large differences are on a logarithmic scale")
    return fig


def table_to_plot(study: Study, results: Results) -> tuple[Table, Results]:
    """Return the study's table and its rows. If it has nothing to plot, return the final accuracies instead."""
    if study.table is not methods and (table := study.table(results)).plotted:
        return table, results
    if results.field("validation") != [None]:  # a search has hundreds of rows, and what it chose is of interest
        best = set(chosen(results).values())
        results = results.where(lambda row: row.label in best)
    return filled(results, ENDS, ""), results


def save(study: Study, results: Results, stem: Path, width: float = style.PAGE_WIDTH) -> list[Path]:
    with style.sheet(width):
        return style.save(plot(*table_to_plot(study, results)), stem)


def draw(study: Study, results: Path, out: Path, width: float = style.PAGE_WIDTH, preset: str = "") -> list[Path]:
    """Draw a study from a results folder, and return the files written. Raises MissingRuns if it has no run."""
    recorded = study.load(results, preset or None)
    require_runs(recorded)
    return save(study, recorded, out / (f"{study.output}.{preset}" if preset else study.output), width)
