"""Sixteen workers on MATCHA's four graphs. python -m figures.studies.sixteen_workers"""

from aldsgd.graphs import parse
from experiments.report.runs import Experiment
from figures import style
from figures.common import Figure, figure, finish, script, under_conditions


@figure("sixteen_workers")
def draw(runs: Experiment) -> Figure:
    graphs = [config["graph"] for config in runs.conditions.values()]
    names = [f"graph {g.removeprefix('matcha:')}\n{len(parse(g, 16).edges)} edges" for g in graphs]
    fig, panels = style.grid(1, 2, 2.9, 1.8, sharex="all", sharey="all")
    under_conditions(panels[0], runs, names)
    return finish(fig, runs, runs.variants)


if __name__ == "__main__":
    raise SystemExit(script("sixteen_workers", draw))
