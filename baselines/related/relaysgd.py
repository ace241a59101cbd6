"""RelaySGD (Vogels et al. 2021, arXiv 2110.04175): workers relay the models that they receive along a tree.

After a local step worker i sends to each neighbour j its model and what the others sent to it a step ago, with a count:

    m_ij = x_i + sum_{k != j} m_ki,   c_ij = 1 + sum_{k != j} c_ki,   x_i <- ((n - sum_j c_ji) x_i + sum_j m_ji) / n

Soon the counts are complete, and x_i is a mean of all models, each as many steps old as it is far. For two workers it
is an all-reduce. Of a graph with cycles it takes a spanning tree. The released deep-learning code has the initial model
in the place of x_i on the right. A row is kept for each neighbour.
"""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any

from aldsgd.graphs import Topology, as_graphs
from aldsgd.graphs.links import Pairs
from aldsgd.method.algorithm import Algorithm
from aldsgd.method.catalogue import Method
from aldsgd.method.step import Exchange, Step
from aldsgd.support.errors import ConfigError, package


@dataclass(frozen=True)
class InPlace:
    """Each worker gets its neighbour's row in the place of its own, and zeros where it has none."""

    def rows(self, hood: Any, losses: Any, lr: Any) -> Any:
        return (~hood.itself).to(hood.degree)


class RelaySGD(Algorithm):
    """RelaySGD: workers relay models along a spanning tree of one connected graph. Several graphs are rejected."""

    def __init__(self, graphs: Topology | Sequence[Topology]):
        graph, *more = as_graphs(graphs)
        if more:
            raise ConfigError("RelaySGD relays models over a single tree, but several graphs were given; give one")
        tree = spanning_tree(graph)
        #: What comes from the neighbour in each matching: names of the row and of the count.
        self.n, self.boxes = tree.n, [(f"sum{k}", f"count{k}") for k in range(len(tree.matchings))]
        self.state = {name: shape for box in self.boxes for name, shape in zip(box, ("row", "number"), strict=True)}
        ways = zip(tree.matchings, self.boxes, strict=True)
        self.relay = Step(after=tuple(Exchange(Pairs((m,)), InPlace(), box, stochastic=False) for m, box in ways))

    def step(self, t: int) -> Step:
        return self.relay

    def update(self, step: Step, state: Any, gradients: Any, local: Any) -> Any:
        yield from step.before
        local(gradients)
        for own, received in zip((state.x, 1), self.received(state), strict=True):
            everything = own + sum(received)
            for box in received:
                box.neg_().add_(everything)
        yield from step.after
        sums, counts = map(sum, self.received(state))
        state.x.mul_(self.n - counts).add_(sums).div_(self.n)

    def received(self, state: Any) -> tuple[list, list]:
        """What the neighbours sent last: rows (w, P), and counts (w, 1)."""
        return [getattr(state, row) for row, _ in self.boxes], [getattr(state, count) for _, count in self.boxes]


def spanning_tree(graph: Topology) -> Topology:
    """A tree of the graph's edges, grown breadth first from a worker with most neighbours."""
    grown = package("networkx", "RelaySGD").bfs_edges(graph.to_networkx(), int(graph.degrees.argmax()))
    return Topology.from_edges(graph.n, grown, f"a tree of {graph.name}")


METHOD = Method.of("relaysgd", "RelaySGD", RelaySGD, place=146)
