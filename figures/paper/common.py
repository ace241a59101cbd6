"""What the paper's figures share: panels per comparison, curves with intervals, the legend and the caption."""

from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

import numpy as np
from matplotlib.axes import Axes
from matplotlib.figure import Figure
from matplotlib.lines import Line2D

from aldsgd.records.listings import MissingRuns
from aldsgd.support.commands import call
from aldsgd.support.errors import amount
from aldsgd.support.statistics import Interval, mean_interval
from experiments.report.captions import span
from experiments.report.paper import wording
from experiments.report.paper.convergence import Curve, common_epochs
from experiments.study.catalogue import load_study
from experiments.study.results import Results, Row
from figures import style
from figures.common import ends, script

MARKERS_PER_CURVE = 5
#: Legend entries of the methods that the rest of the project calls "released schedule".
LEGEND_NAMES = {
    ("dpsgd_released", None): "D-PSGD, authors' schedule",
    ("aldsgd", "dpsgd_released"): "AL-DSGD, authors' schedule",
}


@dataclass(frozen=True)
class PaperFigure:
    """The figure of one script. ``plot`` makes it from the script's results."""

    study: str
    plot: Callable[[Results], Figure]

    def save(self, results: Results, stem: Path, width: float = style.PAGE_WIDTH) -> list[Path]:
        with style.sheet(width):
            return style.save(self.plot(results), stem)

    def draw(self, results: Path, out: Path, width: float = style.PAGE_WIDTH, preset: str = "") -> list[Path]:
        """Draw from a results folder, and return the files written. Raises MissingRuns if it has no run."""
        study = load_study(self.study)
        recorded = study.load(results, preset or None)
        if not recorded.recorded_share:
            command = call(self.study, "--data", "DIR", results=results)
            raise MissingRuns(f"no run of {study.output} is recorded in {results}: train them with {command}")
        return self.save(recorded, Path(out) / ".".join(filter(None, (study.output, preset))), width)

    def main(self) -> int:
        return script(f"paper.{self.study}", self.draw)


def look_of(row: Row) -> style.Look:
    """Return the look of a row's method. The number of graphs does not change it, since the panel's title gives it."""
    return style.look_of(row.config.but(graphs=1).record())


def line_style(row: Row, **changes: Any) -> dict[str, Any]:
    """Return the keyword arguments with which matplotlib draws a row."""
    return look_of(row)._asdict() | {"markersize": 4.5} | changes


def recorded_groups(results: Results) -> list[list[Row]]:
    """Return the rows that have runs, by group. Groups without any run get no panel."""
    groups = [[row for row in rows if row.runs] for rows in results.groups]
    return [rows for rows in groups if rows]


def means_and_errors(intervals: Sequence[Interval | None]) -> tuple[np.ndarray, np.ndarray]:
    """Return the means and the half-widths of accuracies in percent. A missing interval gives NaN."""
    return ends(intervals, scale=100)


def mean_curve(row: Row, curve: Curve, epochs: Sequence[int], scale: float) -> tuple[np.ndarray, np.ndarray]:
    """Return a curve's mean over the seeds at these epochs, and the half-width of its interval."""
    curves = [curve(run) for run in row.runs.values()]
    return ends([mean_interval([values[epoch] for values in curves]) for epoch in epochs], scale=scale)


def plot_curves(
    axes: Axes, rows: Sequence[Row], curve: Curve, *, scale: float = 100, against: Curve | None = None
) -> None:
    """Draw one line with its interval per row, against epochs or against another curve."""
    for index, row in enumerate(rows):
        epochs = common_epochs(list(row.runs.values()), curve)
        x = epochs if against is None else mean_curve(row, against, epochs, scale=1)[0]
        mean, error = mean_curve(row, curve, epochs, scale)
        spacing = max(1, len(epochs) // MARKERS_PER_CURVE)
        axes.fill_between(x, mean - error, mean + error, color=look_of(row).color, alpha=0.13, linewidth=0)
        axes.plot(x, mean, **line_style(row), markevery=(index % spacing, spacing))


def legend_name(row: Row) -> str:
    method = row.config.method, row.config.core if row.config.method == "aldsgd" else None
    return LEGEND_NAMES.get(method, row.label)


def add_legend(figure: Figure, rows: Iterable[Row]) -> None:
    """Add one legend entry per method that has runs."""
    handles = {}
    for row in rows:
        if row.runs:
            label = style.verbatim(legend_name(row))
            handles[label] = Line2D([], [], **line_style(row), label=label)
    # Each base algorithm above AL-DSGD on it: the legend fills its columns first.
    order = [*LEGEND_NAMES.values(), "D-PSGD", "AL-DSGD on D-PSGD", "MATCHA", "AL-DSGD on MATCHA"]
    labels = sorted(handles, key=lambda label: order.index(label) if label in order else len(order))
    style.key(figure, [handles[label] for label in labels], columns=5 if len(labels) < 6 else 3, handlelength=3)


def add_caption(figure: Figure, results: Results, subject: str, *notes: str, rows: Sequence[Row] = ()) -> None:
    """Set the caption that is written beside the figure. ``rows`` are those that it draws, if not all."""
    drawn = replace(results, rows=rows or results.rows)
    counts = [len(row.runs) for row in drawn.rows if row.runs]
    seeds = "Each method was run once." if max(counts, default=1) == 1 else f"Means over {span(counts)} seeds."
    missing = len(drawn.missing())
    absent = ""
    if missing:
        absent = f"The script can train {amount(missing, 'more run')} for this figure."
    recorded = replace(results, rows=[row for row in drawn.rows if row.runs] or drawn.rows)
    parts = (subject, wording.setting(recorded), seeds, *notes, *wording.comparison_notes(drawn), absent)
    style.caption(figure, " ".join(filter(None, parts)).replace("`", ""))
