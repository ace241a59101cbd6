"""A worker's accuracy against its number of neighbours. python -m figures.studies.degree_effect"""

import pandas as pd
from matplotlib.ticker import MaxNLocator

from experiments.report.runs import Experiment
from experiments.report.tables.degree_effect import by_degree
from figures import style
from figures.common import Figure, band, figure, finish, script


@figure("degree_effect")
def draw(runs: Experiment) -> Figure:
    """One panel for each graph, with a curve for each method."""
    graphs = runs.field("graph")
    fig, (panels,) = style.grid(1, len(graphs), 2.7, 1.8, sharex="all", sharey="all")
    for axes, graph in zip(panels, graphs, strict=True):
        on_graph = runs.select(graph=graph)
        for place, variant in enumerate(on_graph.variants):
            by_seed = [
                by_degree(entry.run).groupby("degree")["accuracy"].mean() for entry in on_graph.select(variant=variant)
            ]
            accuracies = 100 * pd.concat(by_seed, axis=1)
            style.curve(axes, place, variant, accuracies.index, *band(accuracies), of=len(on_graph.variants))
        axes.xaxis.set_major_locator(MaxNLocator(integer=True))
        level = style.verbatim(graph.removeprefix("paper:"))
        axes.set(title=f"{level} % graph", xlabel="worker's degree in graph A", ylabel="test accuracy (%)")
    return finish(fig, runs, runs.variants, note="each point is the mean over the workers of that degree")


if __name__ == "__main__":
    raise SystemExit(script("degree_effect", draw))
