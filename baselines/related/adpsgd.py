"""Asynchronous D-PSGD, AD-PSGD (Lian et al. 2018, arXiv 1710.06952): pairs of workers average their models while they
compute gradients.

As a gradient at x_i begins, worker i asks a random neighbour j; one message later both have (x_i + x_j) / 2, at once.
When the gradient is done, x_i <- x_i - eta g, by then at another x_i. The sum of all models changes by the local moves
alone. A lost message, or a neighbour that is away, means that this average does not take place.
"""

import warnings

from aldsgd.asynchronous import Asynchronous
from aldsgd.graphs import as_graphs
from aldsgd.method.catalogue import Look, Method
from aldsgd.method.defaults import keep_seed
from aldsgd.support.streams import uniform


class ADPSGD(Asynchronous):
    """AD-PSGD: random pairs of neighbours average their models asynchronously while they compute gradients.

    Args:
        graphs: A ``Topology``, or several, in which case their union is used.
        seed: The seed for the random choice of neighbours. The default is the seed of the run.
    """

    meets, seed = "pairs", 0

    def __init__(self, graphs, seed=None, allow_disconnected=False):
        graphs = as_graphs(graphs, allow_disconnected)
        if len(graphs) > 1:
            warnings.warn(
                "graphs do not rotate in an asynchronous method: each worker uses its neighbours in all graphs",
                stacklevel=2,
            )
        self.n = graphs[0].n
        keep_seed(self, seed)
        edges = {tuple(sorted(edge)) for graph in graphs for edge in graph.edges}
        self.near = [sorted(a + b - i for a, b in edges if i in (a, b)) for i in range(self.n)]

    def __setattr__(self, name, value):
        super().__setattr__(name, value)
        if name == "seed":
            vars(self)["draw"] = uniform("random neighbour", value)

    def start(self, i, net):
        net.compute(i)
        if near := self.near[i]:
            j = near[int(self.draw(i, net.count[i]) * len(near))]
            net.post(i, None, (j,), models=2)

    def finished(self, i, gradient, net):
        net.note(i, net.version[i] - net.read[i])
        net.move(i, gradient)
        self.start(i, net)

    def received(self, i, message, net):
        j = message.source
        if net.here[j]:
            net.x[[i, j]] = net.x[[i, j]].mean(dim=0)
            net.version[i] += 1
            net.version[j] += 1

    def helpers(self, i):
        return (*self.near[i], *(j for j in super().helpers(i) if j not in self.near[i]))

    def description(self):
        return {"neighbours": self.near}


METHOD = Method.of("adpsgd", "AD-PSGD", ADPSGD, look=Look("#332288", "s", ":"), place=210)
