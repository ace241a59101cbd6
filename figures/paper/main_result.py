"""Graph A with its two disconnected workers, beside every worker's accuracy in the three runs of the main result."""

import math
from collections.abc import Collection
from typing import Any

from matplotlib.axes import Axes
from matplotlib.collections import LineCollection
from matplotlib.figure import Figure
from matplotlib.lines import Line2D

from aldsgd.graphs import parse
from aldsgd.records.runs import Run
from experiments.report.captions import listed
from experiments.report.paper import wording
from experiments.report.paper.convergence import Curve, common_epochs, curve_note, worst_accuracy
from experiments.report.paper.main_result import DISCONNECTED, preregistered_rows
from experiments.shared.setups.paper import islands
from experiments.shared.trials import AUTHORS
from experiments.study.overrides import method_name
from experiments.study.results import MEASURES, Results, Row
from figures import style
from figures.paper.common import PaperFigure, add_caption, mean_curve

PAPER_GRAPH = "paper:100"
#: Worker -> its position in a drawing of graph A without crossing edges.
POSITIONS = {
    4: (0.0, 3.0), 0: (0.0, 2.1), 1: (-1.0, 1.3), 7: (1.0, 1.3),
    3: (0.35, 0.35), 2: (-0.45, -0.1), 5: (-1.0, -0.85), 6: (1.0, -0.85),
}  # fmt: skip
#: The positions for any other graph.
ELLIPSE = {worker: (math.sin(worker * math.pi / 4), 1.1 + 1.9 * math.cos(worker * math.pi / 4)) for worker in POSITIONS}
#: The authors' schedule uses this many matchings of a graph.
USED_MATCHINGS = 2
MARKED: dict[str, Any] = {"color": style.ALERT, "linewidth": 1.2, "linestyle": "--"}
OTHERS: dict[str, Any] = {"color": "0.5", "linewidth": 0.7, "linestyle": "-"}
USED_EDGE: dict[str, Any] = {"color": "0.1", "linewidth": 1.8, "linestyle": "-"}
UNUSED_EDGE: dict[str, Any] = {"color": "0.55", "linewidth": 0.9, "linestyle": ":"}


def disconnected_workers(graph: str) -> list[int]:
    """Return the workers that the authors' schedule disconnects from the largest group on a graph."""
    groups = islands({"method": "dpsgd_released", "graph": graph, "graphs": 1, "workers": len(POSITIONS)})
    largest = max(groups, key=len)
    return sorted(set(POSITIONS) - set(largest))


def plot_graph(axes: Axes, graph: str = PAPER_GRAPH) -> None:
    positions, marked = POSITIONS if graph == PAPER_GRAPH else ELLIPSE, disconnected_workers(graph)
    for index, matching in enumerate(parse(graph, len(POSITIONS)).matchings):
        segments = [[positions[worker] for worker in edge] for edge in matching]
        axes.add_collection(
            LineCollection(segments, zorder=1, **(USED_EDGE if index < USED_MATCHINGS else UNUSED_EDGE))
        )
    for worker, position in positions.items():
        fill, outline, ink = (style.ALERT, style.ALERT, "white") if worker in marked else ("white", "0.1", "0.1")
        axes.plot(*position, "o", markersize=13, color=fill, markeredgecolor=outline, markeredgewidth=0.9)
        axes.text(*position, str(worker), color=ink, ha="center", va="center_baseline")
    axes.set(title="Graph A", xlim=(-1.4, 1.4), ylim=(-1.3, 3.45), xticks=[], yticks=[])
    axes.set_axis_off()


def worker_curve(worker: int) -> Curve:
    def accuracies(run: Run) -> dict[int, float]:
        rows = run.workers[run.workers["worker"] == worker]
        return dict(zip(rows["epoch"].tolist(), rows["test_accuracy"].tolist(), strict=True))

    return accuracies


def plot_workers(axes: Axes, row: Row, marked: Collection[int] = DISCONNECTED) -> None:
    graphs = "graph A" if row.config.graphs == 1 else f"graphs {wording.graphs_of(row.config)}"
    # The final accuracies go into the title, because the curves can reach any part of the panel.
    final = [f"final {name}: {wording.estimate(row.interval(measure))} %" for name, measure in MEASURES.items()]
    title = [style.verbatim(row.label), graphs, *(final if row.runs else ["not recorded yet"])]
    axes.set(title="\n".join(title), ylabel="test accuracy (%)")
    style.epoch_axis(axes)
    epochs = common_epochs(list(row.runs.values()), worst_accuracy)
    for worker in sorted(range(row.config.workers), key=lambda worker: worker in marked):
        mean, _ = mean_curve(row, worker_curve(worker), epochs, scale=100)
        axes.plot(epochs, mean, marker="o" * (len(epochs) == 1), **(MARKED if worker in marked else OTHERS))


def rows_to_draw(results: Results) -> list[Row]:
    """Return the pre-registered rows or, if ``--methods`` has added a method, the block in which it is compared."""
    for rows in results.groups:
        if any(method_name(row.config) not in ("dpsgd", "aldsgd") for row in rows):
            return rows
    return list(preregistered_rows(results).values()) or list(results.rows)


def plot_block(results: Results, rows: list[Row]) -> Figure:
    """Draw the workers of rows that do not follow the authors' schedule, so that there is no graph to explain."""
    figure, (panels,) = style.grid(1, len(rows), 3.0, 2.1, sharex="all", sharey="all")
    for axes, row in zip(panels, rows, strict=True):
        plot_workers(axes, row, marked=())
    add_caption(figure, results, "Each worker's test accuracy.", curve_note(results), rows=rows)
    return figure


def plot(results: Results) -> Figure:
    rows = rows_to_draw(results)
    if rows[0].trial.comparison != AUTHORS:
        return plot_block(results, rows)
    graph_name = rows[0].config.graph
    marked = disconnected_workers(graph_name)
    named = f"worker{'s' if marked[1:] else ''} {listed(marked)}" if marked else "no worker"
    figure, ((graph, *panels),) = style.grid(
        1, 1 + len(rows), 3.0, 2.1, across=2, width_ratios=[0.75] + [1] * len(rows)
    )
    plot_graph(graph, graph_name)
    for axes, row in zip(panels, rows, strict=True):
        if axes is not panels[0]:
            axes.sharex(panels[0])
            axes.sharey(panels[0])
        plot_workers(axes, row, marked)
    handles = [
        Line2D([], [], label="edge used by the baseline", **USED_EDGE),
        Line2D([], [], label="unused edge", **UNUSED_EDGE),
    ]
    others = "the other six workers" if len(marked) == 2 else "the other workers"
    if marked:
        handles += [Line2D([], [], label=named, **MARKED), Line2D([], [], label=others, **OTHERS)]
    style.key(figure, handles)
    remedy = " from the other six; alternating with graph B reconnects them" if graph_name == PAPER_GRAPH else ""
    subject = (
        f"On graph A, the D-PSGD schedule of the authors' code disconnects {named}{remedy}. The curves show each "
        "worker's test accuracy. The control is AL-DSGD without its leaders."
    )
    add_caption(figure, results, subject, curve_note(results), rows=rows)
    return figure


FIGURE = PaperFigure("main_result", plot)
draw = FIGURE.draw

if __name__ == "__main__":
    raise SystemExit(FIGURE.main())
