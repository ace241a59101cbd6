"""The option --graph of the theory scripts, and the contraction rates of a graph."""

from aldsgd.graphs import Topology, parse
from aldsgd.graphs.schedules import KINDS
from aldsgd.graphs.weights import MOST_WORKERS
from aldsgd.support.errors import ConfigError
from aldsgd.theory.leaders import (
    README,
    GossipStep,
    agreement_rate,
    dpsgd_schedule,
    pulls,
)
from aldsgd.theory.spectra import period_contraction, union_components
from experiments.running.options import Parser

MOST_NEIGHBOURS = 32  # workers whose effective neighbours, spectra of n^2 x n^2, are worth their time


def add_graph(p: Parser) -> None:
    """The option for graphs of one's own."""
    p.add_argument(
        "--graph",
        action="append",
        default=[],
        metavar="SPEC",
        help="a custom graph, such as file:edges.txt; can be repeated",
    )
    p.add_argument(
        "--workers",
        type=int,
        metavar="N",
        help="number of workers, for a graph such as star whose name does not fix it",
    )


def usable(spec: str, workers: int | None = None, most: int = MOST_WORKERS) -> Topology:
    """The graph of a name. Raises ConfigError for a schedule, and for one without a link or with too many workers."""
    if spec.partition(":")[0] in KINDS:
        raise ConfigError(
            f"--graph {spec} is a schedule, not one graph: docs/theory/results.md gives its contraction rate, and "
            "aldsgd.theory.gossip.products computes it for any number of workers"
        )
    graph = parse(spec, workers)
    if not 2 <= graph.n <= most or not graph.edges:
        raise ConfigError(f"--graph {spec} must have an edge, and at most {most} workers")
    return graph


def cut_off(schedule: list[GossipStep]) -> str:
    """The groups of workers between which no step of a schedule has a link; "" where all are joined."""
    parts = union_components(schedule[0].n, [matching for step in schedule for matching in step.events[0][1]])
    return " | ".join(" ".join(map(str, part)) for part in parts) if len(parts) > 1 else ""


def rates(spec: str, *graphs: Topology) -> str:
    """What a step leaves of the disagreement, with which alpha, in a line; of several graphs in turn."""
    schedule, n = dpsgd_schedule(graphs), graphs[0].n
    if cut := cut_off(schedule):
        return f"{spec}: no consensus, because no edge joins these groups of workers: {cut}"
    core = period_contraction([step.gossip(step.events[0][1]) for step in schedule])["radius"]
    alphas = ", ".join(f"{step.alpha:.3g}" for step in schedule)
    told = (
        f"{spec}, {n} workers: the contraction rate is {core:.3g} for D-PSGD "
        f"(best alpha {alphas}, spectral gap {1 - core**0.5:.3g})"
    )
    if n > MOST_NEIGHBOURS:
        return f"{told}; AL-DSGD's rate is computed for up to {MOST_NEIGHBOURS} workers"
    led = agreement_rate(schedule, pulls(*README))
    return f"{told}, {led:.3g} for AL-DSGD with random leaders; a rate below 1 means consensus"
