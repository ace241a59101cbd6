"""Final accuracy against the number of edges of the communication graph."""

import sys

import numpy as np
from matplotlib.axes import Axes
from matplotlib.figure import Figure

if not __package__:  # started by its path instead of with python -m
    sys.path.insert(0, "")

from aldsgd.tables.words import listed
from experiments.report.paper import wording
from experiments.report.paper.main_seeds import pooled
from experiments.report.paper.sparsity import num_edges, series
from experiments.study.results import Results, Row
from figures import style
from figures.paper.common import (
    ACCURACY,
    PaperFigure,
    add_caption,
    add_legend,
    explain_comparisons,
    finish_panels,
    is_split,
    line_style,
    record_accuracy,
)
from figures.paper.gain_range import has_predictions, plot_gain_range
from figures.style import ends


def missing_note(methods: dict[str, list[Row]]) -> str:
    """Return the text that names the points which a panel lacks."""
    lines = []
    for rows in methods.values():
        if edges := [str(num_edges(row.config)) for row in rows if not row.runs]:
            where = "" if len(edges) == len(rows) else f" at {', '.join(edges)} edges"
            lines.append(style.verbatim(f"{wording.name_of(rows[0])}{where}"))
    return f"(not recorded: {'; '.join(lines)})" if lines else ""


def plot_methods(axes: Axes, methods: dict[str, list[Row]], worker: str) -> None:
    for index, rows in enumerate(methods.values()):
        edges = np.array([num_edges(row.config) for row in rows])
        mean, error = ends([row.interval(worker) for row in rows])
        offset = 0.4 * ((index + 0.5) / len(methods) - 0.5)  # keeps the bars of the methods apart
        axes.errorbar(edges - offset, mean, error, **line_style(rows[0]), elinewidth=0.8)
        axes.set_xticks(edges)
        for row in rows:
            record_accuracy(axes, row, worker, worker=worker, edges=num_edges(row.config))
    axes.xaxis.set_inverted(True)  # from dense to sparse, as in the table
    axes.set_xlabel(f"edges per graph {missing_note(methods)}".strip())  # below the panel, where no curve can cross it


def split_note(results: Results) -> str:
    """Return the sentence on the levels at which even rotating graphs leave the authors' schedule disconnected."""
    rows = [row for row in results.rows if row.runs and row.config.record()["core"] == "dpsgd_released"]
    edges = [num_edges(row.config) for row in rows if is_split(row.config)]
    return f"With {listed(edges)} edges, it does so on AL-DSGD's rotating graphs too." if edges else ""


def _plot_accuracies(results: Results) -> Figure:
    shown = series(results.without_missing_rows())
    comparisons = {name: methods for name, methods in series(results).items() if name in shown}
    figure, panels = style.grid(2, len(comparisons), 4.2, 1.8, across=len(comparisons), sharex="all", sharey="all")
    for column, (comparison, methods) in zip(panels.T, comparisons.items(), strict=True):
        for axes, name in zip(column, ("worst", "mean"), strict=True):
            plot_methods(axes, methods, name)
            axes.set(ylabel=f"{name} worker's {ACCURACY}")
        column[0].set_title(wording.capitalized(comparison))
    add_legend(figure, results.rows)
    subject = (
        "Final test accuracy of the worst worker (top) and of the mean worker (bottom), from dense graphs on the left "
        "of each panel to sparse ones on the right. On equal terms, all methods rotate between graphs."
    )
    add_caption(figure, results, subject, explain_comparisons(results), split_note(results))
    return finish_panels(figure)


def plot(results: Results) -> Figure:
    results = pooled(results)
    return plot_gain_range(results) if has_predictions(results) else _plot_accuracies(results)


FIGURE = PaperFigure("sparsity", plot)
draw = FIGURE.draw

if __name__ == "__main__":
    raise SystemExit(FIGURE.main())
