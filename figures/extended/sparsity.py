"""The worst worker with many links and with few, and what leaders add on the same graphs.

python -m figures.extended.sparsity
"""

from aldsgd.graphs import parse
from experiments.report.runs import Experiment
from figures import style
from figures.common import Figure, categories, figure, finish, script, within_percent


@figure("sparsity")
def draw(runs: Experiment) -> Figure:
    places = [(graph, graphs) for graph in runs.field("graph") for graphs in sorted(runs.field("graphs"))]
    links = {graph: len(parse(graph, runs[0].run.config["workers"]).edges) for graph, _ in places}
    names = [f"{links[g]} edges, {'one graph' if k == 1 else f'{k} rotating graphs'}" for g, k in places]
    cells = {family: [runs.select(family=family, graph=g, graphs=k) for g, k in places] for family in runs.families}
    worst = {family: [cell.interval("worst") for cell in own] for family, own in cells.items()}
    gains = {
        ours: [a.less(b, "worst") for a, b in zip(cells[ours], cells[core], strict=True)]
        for ours, core in runs.cores.items()
        if core in cells
    }
    high = 0.3 * len(names)
    fig, ((left, right),) = style.grid(1, 2, 1.2 + high, 0.7 + high, sharey="all")
    categories(left, names, worst, "test accuracy (%)", flat=True)
    within_percent(left, "x")
    categories(right, names, gains, "points", flat=True)
    right.axvline(0, color="0.4", linewidth=0.6)
    left.set_title("the worst worker")
    right.set_title("gain from leaders")
    return finish(fig, runs, runs.families)


if __name__ == "__main__":
    raise SystemExit(script("sparsity", draw))
