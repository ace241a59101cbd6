"""What the paper's figures share: panels per comparison, curves with intervals, the legend and the caption."""

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from contextvars import ContextVar
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path
from textwrap import fill
from typing import Any

import numpy as np
from matplotlib.axes import Axes
from matplotlib.figure import Figure
from matplotlib.lines import Line2D
from matplotlib.text import Text

from aldsgd.plots import sheets, source_data
from aldsgd.support.statistics import Interval, mean_interval
from aldsgd.tables.words import listed, span
from baselines.discovery import variant_of
from experiments.report.paper import wording
from experiments.report.paper.convergence import Curve, common_epochs
from experiments.report.paper.main_result import CONTROL
from experiments.report.paper.sparsity import TWO_GRAPHS, num_edges
from experiments.report.paper.workers import one_worker
from experiments.running.configuration import RunConfig
from experiments.shared.setups.paper import islands
from experiments.shared.trials import AUTHORS, EQUAL_TERMS, EQUAL_TERMS_ONE_GRAPH
from experiments.study.results import Measure, Results, Row, describe_missing
from figures import style
from figures.style import ends, within_percent

MARKERS_PER_CURVE = 5
ACCURACY, GAIN = "test accuracy (%)", "gain (percentage points)"
SHORT_TITLES = {
    AUTHORS: "Authors'\ncomparison",
    EQUAL_TERMS: "Equal\nterms",
    EQUAL_TERMS_ONE_GRAPH: "Equal,\nno rotation",
}
METHOD = "AL-DSGD adds to its base algorithm a pull toward two neighbours, the leaders."
_LAG = (
    "Before each drop of the learning rate, single workers of every method that connects them fall behind the model "
    "with their averaged parameters, in part because a worker is evaluated with its own lagging BatchNorm statistics "
    "while that model gets new ones."
)
#: A line that marks a value. The legend gives that value, so that no curve can cross it.
REFERENCE: dict[str, Any] = {"color": "0.2", "linewidth": 0.7, "zorder": 1}
#: The control has a colour of its own, because it is drawn beside two other rows of D-PSGD, which are blue.
CONTROL_COLOR = "#DDAA33"
#: Rows that differ from another row only in their graphs.
_OTHER_GRAPHS: dict[str, dict[str, Any]] = {
    CONTROL: {"color": CONTROL_COLOR, "marker": "s", "linestyle": "-"},
    TWO_GRAPHS: {"marker": "o", "linestyle": "-."},
}
#: The look of each method in the figure that is being drawn.
_LOOKS: ContextVar[Mapping[str, style.Look] | None] = ContextVar("looks", default=None)


def _method_record(row: Row) -> dict[str, Any]:
    return row.config.but(graphs=1).record()


@contextmanager
def paper_sheet(results: Results, width: float) -> Iterator[None]:
    """Apply the style sheet, and give each added method a colour that is far from those beside it."""
    records = {variant_of(record): record for record in map(_method_record, results.rows)}
    token = _LOOKS.set(style.looks(records, records))
    try:
        with style.sheet(width):
            yield
    finally:
        _LOOKS.reset(token)


@dataclass(frozen=True)
class PaperFigure:
    """The figure of one script. ``plot`` makes it from the script's results."""

    study: str
    plot: Callable[[Results], Figure]

    def _captioned(self, results: Results) -> Figure:
        """Plot the results, and count in the caption the missing runs, whose curves and panels are left out."""
        figure = self.plot(results)
        style.caption(figure, describe_missing(results.rows))
        return figure

    def make(self, results: Results, width: float = style.PAGE_WIDTH) -> Figure:
        """Return the matplotlib figure, for example to change it in a notebook."""
        with paper_sheet(results, width):
            figure = self._captioned(results)
            style.tidy(figure)
            figure.draw_without_rendering()  # creates the ticks while the style sheet applies
            return figure

    def save(self, results: Results, stem: Path, width: float = style.PAGE_WIDTH) -> list[Path]:
        with paper_sheet(results, width):
            return style.save(self._captioned(results), stem)


def look_of(row: Row) -> style.Look:
    """Return the look of a row's method, which only the rows of ``_OTHER_GRAPHS`` change."""
    variant = variant_of(_method_record(row))
    look = (_LOOKS.get() or {}).get(variant) or style.look(variant)
    return look._replace(**_OTHER_GRAPHS.get(row.label, {}))


def line_style(row: Row, **changes: Any) -> dict[str, Any]:
    """Return the keyword arguments with which matplotlib draws a row."""
    return look_of(row)._asdict() | {"markersize": 4.5} | changes


def recorded_groups(results: Results) -> list[list[Row]]:
    """Return the rows that have runs, by group. Groups without any run get no panel."""
    return results.without_missing_rows().groups if results.has_runs else []


def mean_curve(row: Row, curve: Curve, epochs: Sequence[int], scale: float) -> tuple[np.ndarray, np.ndarray]:
    """Return a curve's mean over the seeds at these epochs, and the half-width of its interval."""
    curves = [curve(run) for run in row.runs.values()]
    return ends([mean_interval([values[epoch] for values in curves]) for epoch in epochs], scale=scale)


def source_rows(row: Row, values: Mapping[int, float], *, scale: float, **columns: Any) -> list[dict[str, Any]]:
    """Return the source data for a row's values by seed. They are from the last epoch unless ``columns`` name one."""
    described = {
        "dataset": wording.dataset_of(row.config),
        "comparison": row.trial.comparison,
        "method": row.label,
        "graphs": wording.graphs_of(row.config),
        "epoch": row.config.epochs,
    }
    columns["shown_name"] = wording.name_of(row)
    return [described | columns | {"seed": seed, "value": scale * value} for seed, value in values.items()]


def record_accuracy(axes: Axes, row: Row, measure: Measure | str, **columns: Any) -> None:
    source_data.record(axes, source_rows(row, row.values(measure), scale=100, quantity=ACCURACY, **columns))


def record_gain(axes: Axes, row: Row, baseline: Row, measure: Measure | str, **columns: Any) -> None:
    theirs = baseline.values(measure)
    gains = {seed: value - theirs[seed] for seed, value in row.values(measure).items() if seed in theirs}
    names = {"baseline": baseline.label, "shown_baseline": wording.name_of(baseline)}
    source_data.record(axes, source_rows(row, gains, scale=100, quantity=GAIN, **names, **columns))


def record_curve(axes: Axes, row: Row, curve: Curve, epochs: Sequence[int], *, scale: float, **columns: Any) -> None:
    for seed, run in row.runs.items():
        values, sent = (
            curve(run),
            dict(zip(run.series("epoch").tolist(), run.series("logical_bytes").tolist(), strict=True)),
        )
        (shared,) = source_rows(row, {seed: 0.0}, scale=scale, gigabytes_sent=0.0, **columns)
        points = (
            {"epoch": epoch, "gigabytes_sent": sent[epoch] / 1e9, "value": scale * values[epoch]} for epoch in epochs
        )
        source_data.record(axes, (shared | point for point in points))


def plot_curves(
    axes: Axes,
    rows: Sequence[Row],
    curve: Curve,
    *,
    scale: float = 100,
    against: Curve | None = None,
    **columns: Any,
) -> None:
    """Draw one line with its interval per row, against epochs or another curve. ``columns`` go to the source data."""
    for index, row in enumerate(rows):
        epochs = common_epochs(list(row.runs.values()), curve)
        x = epochs if against is None else mean_curve(row, against, epochs, scale=1)[0]
        mean, error = mean_curve(row, curve, epochs, scale)
        spacing = max(1, len(epochs) // MARKERS_PER_CURVE)
        axes.fill_between(x, mean - error, mean + error, color=look_of(row).color, alpha=0.13, linewidth=0)
        axes.plot(
            x, mean, **line_style(row, markersize=3.2 if style.narrow() else 4.5), markevery=(index % spacing, spacing)
        )
        record_curve(axes, row, curve, epochs, scale=scale, **columns)


def plot_final_workers(axes: Axes, position: int, row: Row, workers: Sequence[int], *, bars: bool, **look: Any) -> None:
    """Draw some of a row's workers, each at its own place around a position."""
    mean, error = ends([row.interval(one_worker(worker)) for worker in workers])
    offsets = 0.84 * ((np.array(workers) + 0.5) / row.config.workers - 0.5)
    axes.errorbar(position + offsets, mean, bars * error, marker="o", linestyle="none", elinewidth=0.5, **look)
    for worker in workers:
        record_accuracy(axes, row, one_worker(worker), worker=worker)


def make_columns(quantities: int, comparisons: int) -> tuple[Figure, np.ndarray]:
    """Return a figure, and the panels of each comparison: a column for each, or one row if there is only one."""
    if comparisons == 1:
        return style.grid(1, quantities, 3.1, 1.35, sharex="all")
    figure, panels = style.grid(quantities, comparisons, 5.8, 1.35, across=comparisons, sharex="all", sharey="row")
    sheets.lower_to_style(figure, least=0.55)
    return figure, panels.T


def column_title(results: Results, row: Row) -> str:
    """Return the name of a row's group, which must be short where three panels share one column of a page."""
    name = wording.group_name(results, row)
    return style.verbatim(SHORT_TITLES.get(name.lower(), name) if style.narrow() else name)


def name_methods(axes: Axes, names: Sequence[str], *, letters: int) -> None:
    """Label the positions 0, 1, ... of the horizontal axis, each of which has room for lines of so many letters."""
    upright = len(names) > 4 or any(len(word) > letters for name in names for word in name.split())
    wrap = partial(fill, width=20 if upright else letters, break_long_words=False, break_on_hyphens=False)
    labels = [style.verbatim("\n".join(map(wrap, name.split("\n")))) for name in names]
    axes.set_xticks(range(len(names)), labels, fontsize=style.small(), rotation=90 * upright)
    axes.set_xlim(-0.5, len(names) - 0.5)
    axes.tick_params(axis="x", length=0)
    axes.xaxis.grid(False)


def gain_lines(gain: Interval | None) -> list[str]:
    """Return a gain in percentage points and the half-width of its interval. What does not exist is blank."""
    if gain is None:
        return ["", ""]
    return [f"{100 * gain.mean:+z.1f}", f"± {100 * gain.half_width:.1f}" if gain.n > 1 else ""]


def write_above(axes: Axes, texts: Sequence[str], *, upright: bool = False) -> list[Text]:
    """Write texts above the positions 0, 1, ... of a panel. As tick labels they are outside it, and get their room."""
    top = axes.secondary_xaxis("top")
    top.set_xticks(range(len(texts)), texts, fontsize=style.small(7), rotation=90 * upright)
    top.tick_params(length=0)
    top.spines["top"].set_visible(False)
    return top.get_xticklabels()


def make_room_for_labels(figure: Figure, panels: Sequence[Axes]) -> None:
    """Heighten a figure by the labels below and above a row of its panels, which would otherwise flatten them."""
    for side in (panels, [top for axes in panels for top in axes.child_axes]):
        heights = [text.get_window_extent().height for axes in side for text in axes.get_xticklabels()]
        figure.set_figheight(figure.get_figheight() + max(heights, default=0) / figure.dpi)


def has_known_edges(config: RunConfig) -> bool:
    """Return whether a run's graph can be built. Of a graph from a file, a record has only the file's name."""
    return not (config.is_recorded and config.graph.startswith("file:"))


def is_split(config: RunConfig) -> bool:
    """Return whether a run is known to leave its workers in groups that never communicate."""
    return has_known_edges(config) and len(islands(config.record() | {"graph": config.graph})) > 1


def disconnection_note(rows: Iterable[Row]) -> str:
    """Return the sentence that says so if a baseline's schedule splits its workers."""
    baselines = (row for row in rows if row.runs and row.config.method == "dpsgd_released" and row.config.graphs == 1)
    if any(is_split(row.config) for row in baselines):
        return "On graph A alone, the authors' D-PSGD splits the workers into groups that never communicate."
    return ""


def lag_note(config: RunConfig) -> str:
    """Return the sentence on why the workers' curves dip, for the two networks with which that was seen."""
    return _LAG if config.lr_drops and config.model in ("resnet_small", "resnet50_narrow") else ""


def add_legend(figure: Figure, rows: Iterable[Row], *references: Line2D) -> None:
    """Add one legend entry per method that has runs, and then those of the reference lines."""
    handles = {}
    for row in rows:
        if row.runs:
            label = style.verbatim(wording.name_of(row))
            handles[label] = Line2D([], [], **line_style(row), label=label)
    # Each base algorithm above AL-DSGD on it: the legend fills its columns first.
    order = [name for base in wording.BASE_NAMES.values() for name in (base, f"AL-DSGD on {base}")]
    labels = sorted(handles, key=lambda label: order.index(label) if label in order else len(order))
    entries = [*(handles[label] for label in labels), *references]
    style.key(figure, entries, columns=4, handlelength=3)


def add_caption(
    figure: Figure, results: Results, subject: str, *notes: str, rows: Sequence[Row] = (), intervals: str = "bars"
) -> None:
    """Set the caption that is written beside the figure.

    ``rows`` are those that it draws, if not all, and ``intervals`` says what shows their intervals.
    """
    drawn = replace(results, rows=rows or results.rows).without_missing_rows()
    counts = [len(row.runs) for row in drawn.rows]
    seeds = "Each method was run once."
    if max(counts) > 1:
        seeds = f"Values are means over {span(counts)} seeds, and {intervals} give 95 % intervals."
    setting, config = wording.setting(drawn), drawn.rows[0].config
    if config.graph.startswith("paper:"):  # the authors' percentages mean nothing outside their paper
        level = wording.level_name(config)
        setting = setting.replace(
            level, f'graphs of {num_edges(config)} edges that the authors call "{wording.level_of(config)}"'
        )
    begun = {row.trial.group for row in drawn.rows}
    planned = dict.fromkeys(wording.name_of(row) for row in results.rows if row.trial.group in begun)
    absent = [name for name in planned if name not in map(wording.name_of, results.recorded_rows)]
    parts = (subject, *notes, setting, seeds, f"Runs of {listed(absent)} are missing." if absent else "")
    style.caption(figure, " ".join(filter(None, parts)))


def explain_comparisons(results: Results) -> str:
    """Return the sentences that define the method and the comparisons in the panels' titles."""
    drawn = results.without_missing_rows()
    method = METHOD if any(row.config.method == "aldsgd" for row in drawn.rows) else ""
    if any(row.config.method == "matcha" for row in drawn.rows):
        method += " MATCHA draws a random subset of the edges at each step."
    return " ".join(filter(None, (method.strip(), *wording.comparison_notes(drawn), disconnection_note(drawn.rows))))


def finish_panels(figure: Figure) -> Figure:
    """Give the panels their letters, and cut axes of accuracy where a wide interval passes 0 or 100 %.

    In one column, the panels also give way to a long legend, so that the figure stays within half a page.
    """
    if style.narrow():
        figure.set_figheight(min(figure.get_figheight(), style.COLUMN_HEIGHT * max(1, style.magnification())))
    source_data.letter_panels(figure)
    for axes in figure.axes:
        for which, label in (("x", axes.get_xlabel()), ("y", axes.get_ylabel())):
            if label.endswith("(%)"):
                within_percent(axes, which)
    return figure
