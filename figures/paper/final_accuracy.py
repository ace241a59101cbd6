"""Every worker's final accuracy under each method, for ``final_accuracy`` and ``baseline_audit``."""

import sys
from collections.abc import Sequence

from matplotlib.axes import Axes
from matplotlib.figure import Figure
from matplotlib.lines import Line2D

if not __package__:  # started by its path instead of with python -m
    sys.path.insert(0, "")

from experiments.report.paper import wording
from experiments.study.results import Results, Row
from figures import style
from figures.paper.common import (
    ACCURACY,
    SHORT_TITLES,
    PaperFigure,
    add_caption,
    explain_comparisons,
    finish_panels,
    gain_lines,
    look_of,
    make_room_for_labels,
    name_methods,
    plot_final_workers,
    record_gain,
    recorded_groups,
    write_above,
)
from figures.paper.groups import can_show_groups, plot_workers_by_group


def plot_group(axes: Axes, rows: Sequence[Row]) -> None:
    for position, row in enumerate(rows):
        look = {"color": look_of(row).color, "markersize": 3, "markeredgewidth": 0}
        plot_final_workers(axes, position, row, range(row.config.workers), bars=True, **look)
        if position and not style.narrow():  # in one column, a gain is wider than its method's place
            axes.axvline(position - 0.5, color="0.9", linewidth=0.5, zorder=0)
    name_methods(axes, [*map(wording.name_of, rows)], letters=8)
    if style.narrow():  # the legend has the names
        axes.set(xticks=[], xlabel="method")


def add_colour_legend(figure: Figure, rows: Sequence[Row]) -> None:
    colours = {style.verbatim(wording.name_of(row)): look_of(row).color for row in rows}
    handles = [Line2D([], [], label=name, color=color, marker="o", linestyle="none") for name, color in colours.items()]
    style.key(figure, handles)


def write_gains(axes: Axes, results: Results, rows: Sequence[Row]) -> None:
    """Write the worst worker's gain above the panel, in bold if its interval excludes zero."""
    gains, upright = [results.gain(row, "worst") for row in rows], style.narrow() or len(rows) > 4
    separator, count = " " if upright else "\n", 1 if style.narrow() else 2  # one column has no room for intervals
    texts = write_above(axes, [separator.join(gain_lines(gain)[:count]).strip() for gain in gains], upright=upright)
    for row, gain, text in zip(rows, gains, texts, strict=True):
        if gain is not None and (baseline := results.baseline_of(row)):
            text.set_fontweight("bold" if abs(gain.mean) > gain.half_width else "normal")
            record_gain(axes, row, baseline, "worst", worker="worst")


def explain_gains(results: Results) -> str:
    """Return the sentence that explains what ``write_gains`` writes. A gain from a single seed has no interval."""
    meaning = (
        "The number above a method is its worst worker's gain over its baseline in the same panel, in percentage points"
    )
    gains = (results.gain(row, "worst") for row in results.rows)
    if any(gain is not None and gain.n > 1 for gain in gains):
        return f"{meaning} and paired by seed; it is bold if its interval excludes zero."
    return f"{meaning}."


def make_panels(counts: Sequence[int]) -> tuple[Figure, list[list[Axes]]]:
    """Return rows with these numbers of panels. Each row fills the width and has one vertical scale."""
    figure = style.empty((1.6 if style.narrow() else 2.0) * len(counts))
    lines = figure.add_gridspec(len(counts), 1)
    grids = [lines[line].subgridspec(1, count) for line, count in enumerate(counts)]
    places = [[grid[k] for k in range(grid.ncols)] for grid in grids]
    panels = [[figure.add_subplot(place) for place in line] for line in places]
    for first, *others in panels:
        for axes in others:
            axes.sharey(first)
    return figure, panels


def plot_workers(results: Results) -> Figure:
    """Draw one row of panels per dataset, and one panel per comparison."""
    by_data: dict[tuple[str, str], list[list[Row]]] = {}
    for rows in recorded_groups(results):
        by_data.setdefault((wording.dataset_of(rows[0].config), wording.model_of(rows[0].config)), []).append(rows)
    figure, panels = make_panels([len(groups) for groups in by_data.values()])
    same_model = len({row.config.model for row in results.rows}) == 1
    for panel_row, ((dataset, model), groups) in zip(panels, by_data.items(), strict=True):
        name = style.verbatim(dataset if same_model else f"{dataset}, {model}")
        for axes, rows in zip(panel_row, groups, strict=True):
            plot_group(axes, rows)
            write_gains(axes, results, rows)
            title = wording.capitalized(comparison := rows[0].trial.comparison)
            title = SHORT_TITLES.get(comparison, title) if style.narrow() else title
            axes.set(title=style.verbatim(title), ylabel=f"{name}\n{ACCURACY}")
        make_room_for_labels(figure, panel_row)
    if style.narrow():
        add_colour_legend(figure, [row for rows in recorded_groups(results) for row in rows])
    subject = (
        "Test accuracy after the last epoch, with one dot per worker, from worker 0 on the left, and one colour per "
        "method."
    )
    add_caption(figure, results, subject, explain_gains(results), explain_comparisons(results))
    return finish_panels(figure)


def plot(results: Results) -> Figure:
    return plot_workers_by_group(results) if can_show_groups(results) else plot_workers(results)


FIGURE = PaperFigure("final_accuracy", plot)
draw = FIGURE.draw

if __name__ == "__main__":
    raise SystemExit(FIGURE.main())
