"""The graphs of the main result, every worker's final accuracy, and the curves that lead there."""

import sys
from collections.abc import Sequence
from dataclasses import replace
from statistics import fmean

from matplotlib.axes import Axes
from matplotlib.figure import Figure
from matplotlib.lines import Line2D

if not __package__:  # started by its path instead of with python -m
    sys.path.insert(0, "")

from aldsgd.graphs import parse_set
from aldsgd.records.runs import Run
from aldsgd.tables.words import listed
from experiments.report.paper import wording
from experiments.report.paper.convergence import Curve, curve_note, late_epochs, worst_accuracy
from experiments.report.paper.main_result import CONTROL, EVERY_EDGE, headline_rows
from experiments.report.paper.main_seeds import pooled
from experiments.shared.setups.paper import islands
from experiments.shared.trials import AUTHORS
from experiments.study.overrides import method_name
from experiments.study.results import Results, Row
from figures import style
from figures.paper.common import (
    ACCURACY,
    METHOD,
    REFERENCE,
    PaperFigure,
    add_caption,
    explain_comparisons,
    finish_panels,
    gain_lines,
    has_known_edges,
    is_split,
    lag_note,
    line_style,
    make_room_for_labels,
    mean_curve,
    name_methods,
    plot_final_workers,
    record_curve,
    record_gain,
    write_above,
)
from figures.paper.graph import MARKED, OTHERS, POSITIONS, UNUSED_EDGE, USED_EDGE, draw_edges, draw_workers

#: The authors' schedule uses this many matchings of a graph.
USED_MATCHINGS = 2
#: What a gain is measured against -> the style of its line, and the place of its arrows beside a method's centre.
_REFERENCES = {"baseline": ("--", 0.0), "AL-DSGD": (":", 0.21)}
#: Label of a row -> the sentence of the caption that defines it.
DEFINITIONS = {
    CONTROL: "The control is AL-DSGD without its leaders, which is the authors' D-PSGD on both graphs.",
    EVERY_EDGE: "D-PSGD with every edge uses both the solid and the dotted edges of graph A at every step.",
}


def disconnected_workers(graph: str) -> list[int]:
    """Return the workers that the authors' schedule disconnects from the largest group on a graph."""
    groups = islands({"method": "dpsgd_released", "graph": graph, "graphs": 1, "workers": len(POSITIONS)})
    largest = max(groups, key=len)
    return sorted(set(POSITIONS) - set(largest))


def worker_curve(worker: int) -> Curve:
    def accuracies(run: Run) -> dict[int, float]:
        return dict(zip(map(int, run.series("epoch")), run.by_worker("test_accuracy")[worker].tolist(), strict=True))

    return accuracies


def rows_to_draw(results: Results) -> list[Row]:
    """Return the pre-registered rows or, if ``--methods`` has added a method, the block in which it is compared."""
    for rows in results.groups:
        if any(method_name(row.config) not in ("dpsgd", "aldsgd") for row in rows):
            return rows
    return headline_rows(results) or list(results.rows)


def plot_graph(axes: Axes, graph: str, index: int) -> None:
    """Draw graph A (index 0) or graph B, with the workers marked that graph A disconnects."""
    matchings = parse_set(graph, index + 1, len(POSITIONS))[index].matchings
    for number, matching in enumerate(matchings):
        draw_edges(axes, POSITIONS, matching, USED_EDGE if number < USED_MATCHINGS else UNUSED_EDGE)
    draw_workers(axes, POSITIONS, disconnected_workers(graph))
    axes.set_title(f"Graph {'AB'[index]}")


def _has_bars(row: Row) -> bool:
    """With two seeds, an interval is 13 standard errors to each side, and the workers' bars would hide the gains."""
    return len(row.runs) > 2


def plot_gain(axes: Axes, x: float, row: Row, reference: Row) -> None:
    """Draw an arrow from the reference's worst worker to the row's, for the seeds that both have."""
    if seeds := sorted(row.runs.keys() & reference.runs.keys()):
        start, end = (100 * fmean(each.values("worst")[seed] for seed in seeds) for each in (reference, row))
        arrow = {"arrowstyle": "->", "linewidth": 0.9, "shrinkA": 0, "shrinkB": 0}
        axes.annotate("", (x, end), (x, start), arrowprops=arrow)
        record_gain(axes, row, reference, "worst", worker="worst")


def plot_gains(axes: Axes, results: Results, rows: Sequence[Row]) -> list[Line2D]:
    """Draw and write the worst worker's gains over the baseline, and a variant's over AL-DSGD. Return their lines."""
    upright, levels = len(rows) > 4, []
    columns: list[list[str]] = [[] for _ in rows]
    for name, find in zip(_REFERENCES, (results.baseline_of, results.original_of), strict=True):
        linestyle, shift = _REFERENCES[name]
        reference = next(filter(None, map(find, rows)), None)
        if reference is None or (level := reference.interval("worst")) is None:
            continue
        label = f"{name}, {100 * level.mean:.1f} %"
        levels.append(axes.axhline(100 * level.mean, linestyle=linestyle, label=label, **REFERENCE))
        for position, row in enumerate(rows):
            lines = gain_lines(row.minus(find(row), "worst")) if position else ["gain over", name]
            columns[position].append((" " if upright else "\n").join(lines))
            if find(row):
                plot_gain(axes, position + shift, row, reference)
    for text in write_above(axes, ["\n".join(column) for column in columns], upright=upright)[1:]:
        text.set_fontweight("bold")
    return levels


def plot_final(axes: Axes, rows: Sequence[Row], marked: Sequence[int]) -> None:
    """Draw every worker's final accuracy."""
    for position, row in enumerate(rows):
        others = [worker for worker in range(row.config.workers) if worker not in marked]
        for workers, look in ((marked, MARKED), (others, OTHERS)):
            plot_final_workers(axes, position, row, workers, bars=_has_bars(row), markersize=4.5, **look)
    names = [f"{wording.name_of(row)}\non {wording.graphs_of(row.config)}" for row in rows]
    name_methods(axes, names, letters=10)
    axes.set(title="Final accuracy", ylabel=ACCURACY)


def plot_worst_worker(axes: Axes, row: Row) -> None:
    """Draw the lowest accuracy at each late epoch. The source data also has the workers that it is taken from."""
    epochs = late_epochs(row)
    worst, _ = mean_curve(row, worst_accuracy, epochs, scale=100)
    axes.plot(epochs, worst, **line_style(row, markersize=4), markevery=max(1, len(epochs) // 6))
    for worker in range(row.config.workers):
        record_curve(axes, row, worker_curve(worker), epochs, scale=100, quantity=ACCURACY, worker=worker)
    record_curve(axes, row, worst_accuracy, epochs, scale=100, quantity=ACCURACY, worker="worst")
    axes.set(title="Worst worker", ylabel=ACCURACY)
    style.epoch_axis(axes)
    axes.locator_params(axis="x", nbins=6)


def make_panels(*, with_graphs: bool) -> tuple[Figure, list[Axes]]:
    """Return the panels of the two graphs, if wanted, of the final accuracies and of the curves."""
    if not with_graphs:
        figure, _ = style.grid(1, 2, 2.7, 1.6, sharey="all")
        return figure, figure.axes
    if style.narrow():
        figure = style.empty(3.4)
        grid = figure.add_gridspec(3, 2, height_ratios=[1.1, 1.3, 1])
        places = [grid[0, 0], grid[0, 1], grid[1, :], grid[2, :]]
    else:
        figure = style.empty(3.1)
        grid = figure.add_gridspec(2, 3, width_ratios=[1, 3.1, 1.8])
        places = [grid[0, 0], grid[1, 0], grid[:, 1], grid[:, 2]]
    panels = [figure.add_subplot(place) for place in places]
    panels[-1].sharey(panels[-2])
    return figure, panels


def name_workers(workers: Sequence[int]) -> str:
    return f"worker{'s' if workers[1:] else ''} {listed(workers)}" if workers else "no worker"


def describe_graphs(rows: Sequence[Row], marked: Sequence[int]) -> str:
    rotating = [row for row in rows if row.config.graphs > 1]
    reconnects = marked and rotating and not is_split(rotating[0].config)
    return (
        f"The authors' D-PSGD, the schedule of their code, uses only the solid edges. (a) On graph A, it disconnects "
        f"{name_workers(marked)} from the others. (b) "
        + ("Alternating with graph B reconnects them." if reconnects else "Graph B, with which graph A can alternate.")
    )


def plot(results: Results) -> Figure:
    results = pooled(results)
    rows = [row for row in rows_to_draw(results) if row.runs] or [row for row in results.rows if row.runs]
    config = rows[0].config
    with_graphs = rows[0].trial.comparison == AUTHORS and has_known_edges(config) and config.workers == len(POSITIONS)
    marked = disconnected_workers(config.graph) if with_graphs else []
    figure, (*graph_panels, final, curves) = make_panels(with_graphs=with_graphs)
    for index, axes in enumerate(graph_panels):
        plot_graph(axes, config.graph, index)
    plot_final(final, rows, marked)
    levels = plot_gains(final, results, rows)
    make_room_for_labels(figure, [final])
    for row in rows:
        plot_worst_worker(curves, row)

    dots = {name_workers(marked): MARKED, "other workers": OTHERS} if marked else {}
    handles = [Line2D([], [], label=style.verbatim(wording.name_of(row)), **line_style(row)) for row in rows]
    handles += [Line2D([], [], label=label, marker="o", linestyle="none", **look) for label, look in dots.items()]
    style.key(figure, [*handles, *levels], handlelength=2.4)

    left, right = "cd" if with_graphs else "ab"
    accuracies = (
        f"({left}) Each worker's final test accuracy. Arrows and the numbers above give the gain of a run's worst "
        f"worker in percentage points, and a horizontal line the accuracy from which it is measured. ({right}) The "
        f"worst worker's accuracy from epoch {late_epochs(rows[0])[0]} on. {lag_note(config)}"
    ).strip()
    if with_graphs:
        definitions = [DEFINITIONS[row.label] for row in rows if row.label in DEFINITIONS]
        sentences = [describe_graphs(rows, marked), accuracies, METHOD, *definitions, wording.CONJECTURE]
    else:
        sentences = [accuracies, explain_comparisons(replace(results, rows=rows))]
    if len({len(row.runs) for row in rows}) > 1:
        counts = listed(f"{len(row.runs)} for {wording.name_of(row)}" for row in rows)
        sentences.append(f"The numbers of seeds are {counts}. A gain uses the seeds that both runs have.")
    if any(len(row.runs) == 2 for row in rows):
        sentences.append("With two seeds, only the gains have intervals.")
    intervals = "bars and ±" if any(map(_has_bars, rows)) else "the values after ±"
    subject = " ".join(filter(None, sentences))
    add_caption(figure, results, subject, curve_note(results), rows=rows, intervals=intervals)
    return finish_panels(figure)


FIGURE = PaperFigure("main_result", plot)
draw = FIGURE.draw

if __name__ == "__main__":
    raise SystemExit(FIGURE.main())
