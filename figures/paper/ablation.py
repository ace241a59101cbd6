"""The worst worker's accuracy and its gain over the first row of a block, with one line per row."""

import sys
from collections.abc import Sequence
from typing import Any

from matplotlib.axes import Axes
from matplotlib.figure import Figure
from matplotlib.lines import Line2D

if not __package__:  # started by its path instead of with python -m
    sys.path.insert(0, "")

from aldsgd.support.statistics import Interval
from experiments.report.paper import wording
from experiments.report.paper.ablation import name_block
from experiments.shared.trials import AUTHORS, Trial
from experiments.study.lookup import load_rows
from experiments.study.results import Results, Row
from figures import style
from figures.paper.common import (
    ACCURACY,
    PaperFigure,
    add_caption,
    explain_comparisons,
    finish_panels,
    record_accuracy,
    record_gain,
    recorded_groups,
)
from figures.style import ends

LINE_HEIGHT = 0.22
SECOND_SET = (
    "Grey crosses compare with D-PSGD retrained with the same seeds but other rounding, which is enough to change the "
    "course of a run. A difference is established only if both of its intervals exclude zero."
)
PARTS = (
    "The leaders are the neighbours with the lowest loss and the highest degree. They act through averaging weights "
    "and through a pull after the averaging."
)
_FIRST_BLOCK = "The authors' D-PSGD uses only some of the edges; rotation gives it three graphs instead of one, A."
OPEN: dict[str, Any] = {"color": "0.1", "marker": "o", "markerfacecolor": "white", "markeredgecolor": "0.1"}
FILLED: dict[str, Any] = OPEN | {"markerfacecolor": "0.1"}
REPEATED: dict[str, Any] = {"color": "0.55", "marker": "x", "markeredgecolor": "0.55"}
MARKER: dict[str, Any] = {"linestyle": "none", "markersize": 4, "markeredgewidth": 0.8}


def plot_interval(
    axes: Axes, position: float, row: Row, interval: Interval | None, look: dict[str, Any] = FILLED
) -> None:
    mean, error = ends([interval])
    axes.errorbar(mean, [position], xerr=error, elinewidth=0.9, label=row.label, **look, **MARKER)


def look_of_interval(interval: Interval) -> dict[str, Any]:
    """Return a filled marker if the interval excludes zero, and otherwise an open one."""
    return FILLED if interval.low > 0 or interval.high < 0 else OPEN


def retrained(results: Results, row: Row) -> Row:
    """Return the second set of a row's runs, which a results folder may hold in ``retrained``."""
    trial = Trial(f"{row.label}, retrained", row.config, row.comparison)
    return load_rows([(trial, row.seeds)], [results.folder / "retrained"], [])[0]


def plot_gain(axes: Axes, position: int, results: Results, row: Row) -> bool:
    """Draw a row's gain over each set of its baseline's runs, and return whether there is a second set."""
    baseline, gain = results.baseline_of(row), results.gain(row, "worst")
    if baseline is None or gain is None:
        return False
    second = retrained(results, baseline)
    repeated = row.minus(second, "worst")
    plot_interval(axes, position - (0 if repeated is None else 0.13), row, gain, look_of_interval(gain))
    record_gain(axes, row, baseline, "worst", worker="worst")
    if repeated is not None:
        plot_interval(axes, position + 0.22, row, repeated, REPEATED)
        record_gain(axes, row, second, "worst", worker="worst")
    return repeated is not None


def _wrap_names(lines: Sequence[tuple[str, Row | None]]) -> list[str]:
    return [style.wrapped(style.verbatim(name), 7, 1.5 if style.narrow() else 2.1) for name, _ in lines]


def name_lines(axes: Axes, lines: Sequence[tuple[str, Row | None]]) -> None:
    axes.set_yticks(range(len(lines)), _wrap_names(lines))
    axes.set_ylim(len(lines) - 0.4, -0.6)
    axes.yaxis.grid(False)
    axes.tick_params(axis="y", length=0)
    for position, (label, (_, row)) in enumerate(zip(axes.get_yticklabels(), lines, strict=True)):
        if row is None:
            label.set_fontweight("bold")
            axes.axhline(position, color="0.8", linewidth=0.6)


def plot_gains(results: Results, *, notes: str = "") -> Figure:
    """Draw the rows of an experiment. ``notes`` replaces the caption's general definitions of the methods."""
    # None stands for the heading of the group that follows it.
    lines: list[tuple[str, Row | None]] = []
    for rows in recorded_groups(results):
        lines += [
            (name_block(wording.group_name(results, rows[0])), None),
            *((wording.name_of(row), row) for row in rows),
        ]
    # LINE_HEIGHT has room for a name that is wrapped once.
    text_lines = max([2, *(len(name.splitlines()) for name in _wrap_names(lines))])
    height = 0.6 + LINE_HEIGHT * text_lines / 2 * len(lines)
    figure, ((accuracies, gains),) = style.grid(
        1, 2, height + 0.4, min(height, style.COLUMN_HEIGHT - 0.4), across=2, sharey="all", width_ratios=[1, 1.7]
    )
    has_second_set = False
    for position, (_, row) in enumerate(lines):
        if row is not None:
            plot_interval(accuracies, position, row, row.interval("worst"), FILLED | {"marker": "|"})
            record_accuracy(accuracies, row, "worst", worker="worst")
            has_second_set |= plot_gain(gains, position, results, row)
    gains.axvline(0, color="0.3", linewidth=0.7, zorder=1)
    accuracies.set(title="Worst worker", xlabel=ACCURACY)
    gains.set(title="Gain over the first row of the block", xlabel="percentage points")
    if style.narrow():
        accuracies.set(title="Worst", xlabel="accuracy (%)")
        gains.set(title="Gain", xlabel="points")
    for axes in (accuracies, gains):
        name_lines(axes, lines)
    or_single = ", or a single run" * any(len(row.runs) == 1 for row in results.rows)
    looks = {"interval excludes zero": FILLED, f"interval includes zero{or_single}": OPEN}
    looks |= {"against retrained D-PSGD": REPEATED} if has_second_set else {}
    style.key(figure, [Line2D([], [], label=label, **look, **MARKER) for label, look in looks.items()])
    subject = (
        "(a) The worst worker's test accuracy after the last epoch. (b) Its gain over the first row of its block, "
        "paired by seed and not corrected for multiple comparisons."
    )
    second = SECOND_SET if has_second_set else ""
    parts = PARTS if any(name == "weights only" for name, _ in lines) else ""
    comparisons = notes or explain_comparisons(results).replace(wording.COMPARISONS[AUTHORS], _FIRST_BLOCK)
    add_caption(figure, results, subject, second, comparisons, parts)
    return finish_panels(figure)


FIGURE = PaperFigure("ablation", plot_gains)
draw = FIGURE.draw

if __name__ == "__main__":
    raise SystemExit(FIGURE.main())
