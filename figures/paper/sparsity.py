"""Final accuracy and its gain against the number of edges of the communication graph."""

import sys
from collections.abc import Sequence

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
from figures.paper.common import (
    ACCURACY,
    GAIN,
    REFERENCE,
    PaperFigure,
    add_caption,
    add_legend,
    explain_comparisons,
    finish_panels,
    is_split,
    line_style,
    make_columns,
    record_accuracy,
    record_gain,
)
from figures.style import ends

_SUBJECT = (
    "The worst worker's final test accuracy, the mean over the workers, and the gain in that mean over the base "
    "algorithm, from dense graphs on the left of each panel to sparse ones on the right. AL-DSGD rotates between three "
    "graphs, unless its name says otherwise."
)


def plot_method(panels: Sequence[Axes], results: Results, rows: Sequence[Row], offset: float) -> None:
    """Draw the levels at which a method has runs. ``offset`` keeps its bars apart from those of the others."""
    worst, mean, gain = panels
    edges = np.array([num_edges(row.config) for row in rows])
    look = line_style(rows[0], elinewidth=0.8, zorder=3 if rows[0].trial.baseline else 2)  # AL-DSGD is never hidden
    for axes, worker in ((worst, "worst"), (mean, "mean")):
        axes.errorbar(edges - offset, *ends([row.interval(worker) for row in rows]), **look)
        for row, count in zip(rows, edges, strict=True):
            record_accuracy(axes, row, worker, worker=worker, edges=count)
    gain.errorbar(edges - offset, *ends([results.gain(row, "mean") for row in rows]), **look)
    for row, count in zip(rows, edges, strict=True):
        if baseline := results.baseline_of(row):
            record_gain(gain, row, baseline, "mean", worker="mean", edges=count)


def split_note(results: Results) -> str:
    """Return the sentence on the levels at which even rotating graphs leave the authors' schedule disconnected."""
    rows = [row for row in results.rows if row.runs and row.config.record()["core"] == "dpsgd_released"]
    edges = [num_edges(row.config) for row in rows if is_split(row.config)]
    return f"With {listed(edges)} edges, it does so on AL-DSGD's rotating graphs too." if edges else ""


def plot(results: Results) -> Figure:
    results = pooled(results)
    comparisons = series(results.without_missing_rows())
    levels = sorted({num_edges(row.config) for row in results.rows})
    figure, columns = make_columns(3, len(comparisons))
    labels = f"worst worker's {ACCURACY}", f"mean worker's {ACCURACY}", f"mean worker's {GAIN}"
    for panels, (comparison, methods) in zip(columns, comparisons.items(), strict=True):
        for index, rows in enumerate(methods.values()):
            plot_method(panels, results, rows, offset=0.6 * ((index + 0.5) / len(methods) - 0.5))
        for axes, label in zip(panels, labels, strict=True):
            axes.set(xlabel="edges per graph", ylabel=label, xticks=levels)
            axes.xaxis.set_inverted(True)  # from dense to sparse, as in the table
        panels[0].set_title(wording.capitalized(comparison) * (len(comparisons) > 1))
        panels[-1].axhline(0, **REFERENCE)
    add_legend(figure, results.rows)
    add_caption(figure, results, _SUBJECT, explain_comparisons(results), split_note(results))
    return finish_panels(figure)


FIGURE = PaperFigure("sparsity", plot)
draw = FIGURE.draw

if __name__ == "__main__":
    raise SystemExit(FIGURE.main())
