"""Final accuracy against the total degree of the communication graph."""

import numpy as np
from matplotlib.axes import Axes
from matplotlib.figure import Figure

from experiments.report.paper import wording
from experiments.report.paper.sparsity import DEGREE_NOTE, num_edges, series, total_degree
from experiments.study.results import MEASURES, Measure, Results, Row
from figures import style
from figures.paper.common import PaperFigure, add_caption, add_legend, legend_name, line_style, means_and_errors


def degree_label(row: Row) -> str:
    degree, edges = total_degree(row.config), num_edges(row.config)
    return str(degree) if edges == degree else f"{degree}\n({edges} edges)"


def missing_note(methods: dict[str, list[Row]]) -> str:
    """Return the text that names the points which a panel lacks."""
    lines = []
    for rows in methods.values():
        if degrees := [str(total_degree(row.config)) for row in rows if not row.runs]:
            where = "" if len(degrees) == len(rows) else f" at {', '.join(degrees)}"
            lines.append(style.verbatim(f"{legend_name(rows[0])}{where}"))
    return f"(not recorded: {'; '.join(lines)})" if lines else ""


def plot_methods(axes: Axes, methods: dict[str, list[Row]], measure: Measure) -> None:
    for index, rows in enumerate(methods.values()):
        degrees = np.array([total_degree(row.config) for row in rows])
        mean, error = means_and_errors([row.interval(measure) for row in rows])
        offset = 0.4 * ((index + 0.5) / len(methods) - 0.5)  # keeps the bars of the methods apart
        axes.errorbar(degrees - offset, mean, error, **line_style(rows[0]), elinewidth=0.8)
        axes.set_xticks(degrees, [degree_label(row) for row in rows])
    axes.set_xlim(13.7, 4.3)  # from dense to sparse, as in the table
    axes.set_xlabel(f"total degree {missing_note(methods)}".strip())  # below the panel, where no curve can cross it


def plot(results: Results) -> Figure:
    comparisons = series(results)
    figure, panels = style.grid(2, len(comparisons), 4.2, 1.5, sharex="all", sharey="all")
    for column, (comparison, methods) in zip(panels.T, comparisons.items(), strict=True):
        for axes, name in zip(column, ("worst", "mean"), strict=True):
            plot_methods(axes, methods, MEASURES[name])
            axes.set(title=f"{wording.capitalized(comparison)}: {name} worker", ylabel="test accuracy (%)")
    add_legend(figure, results.rows)
    subject = "Test accuracy after the last epoch against the total degree of the graphs."
    add_caption(figure, results, subject, "Bars are 95 % intervals.", DEGREE_NOTE)
    return figure


FIGURE = PaperFigure("sparsity", plot)
draw = FIGURE.draw

if __name__ == "__main__":
    raise SystemExit(FIGURE.main())
