"""ADSGD (2025, arXiv 2505.10322): asynchronous gossip in which each worker mixes the latest models that it has
received, x_i <- sum_j W_ij x_j - eta g_i.

When a gradient g_i(x_i) of worker i is done, x_j is the latest copy that has arrived from worker j, and the new x_i
goes to all neighbours. W and the links are those of a gossip method, D-PSGD or MATCHA, at the worker's own step. With
equal constant times it is D-PSGD that combines while it adapts. Rule: abstract and summary; the paper's text was not
seen.

Where a worker has less than nothing of its own model, as equal weights often leave it, workers run apart. So Metropolis
weights are the default.

On a link that is slower than its worker, models queue up and arrive ever later. Without a queue a worker sends none
while its link is busy, and neighbours get fewer models, but recent ones.
"""

from dataclasses import dataclass
from typing import Annotated

from aldsgd.asynchronous import AsynchronousGossip
from aldsgd.method.catalogue import Look, Method, OnCore, Option
from aldsgd.method.cautions import warn_of_negative
from aldsgd.method.defaults import set_core, with_default_weights

from ..dpsgd import DPSGD

Queue = Annotated[bool, Option("queue models while a link is busy; with --no-queue they are not sent")]


class ADSGD(AsynchronousGossip):
    """ADSGD: each worker mixes the latest models that it has received, on the graph and weights of ``core``.

    ``core`` must be a gossip method.
    """

    #: Whether weights below zero can make it diverge, as for ``Wrapper``.
    positive = True

    def __init__(self, core, queue: Queue = True):
        self.queue = queue
        super().__init__(core)
        if self.positive and isinstance(core, DPSGD):  # of links that are drawn, as MATCHA's, one step says little
            set_core(self, core, with_default_weights(core, "metropolis"))
            warn_of_negative(type(self).__name__, self.exchange(self.core.step(0)))

    def start(self, i, net):
        self.send(i, net)
        net.compute(i)

    def finished(self, i, gradient, net):
        net.mix(i, *self.entries(i, net))
        net.move(i, gradient)
        self.send(i, net)
        net.compute(i)

    def entries(self, i, net):
        """Whom worker i mixes, itself first, and with which weights."""
        heard, weights, _ = self.table(net.count[i] - 1)
        return heard[i], weights[i]

    def send(self, i, net, **told):
        """The model to whoever hears worker i at its next step, and to its own mailbox."""
        _, _, hearers = self.table(net.count[i])
        free = self.queue or net.busy[i] <= net.now
        net.post(i, net.x[i], hearers[i] if free else (), keep=True, count=net.count[i], **told)


@dataclass(frozen=True)
class OnPositive(OnCore):
    """Options of a method that mixes what it last received on the weights of a gossip method."""

    def inside(self):
        return {"weights": "metropolis"}


METHOD = Method.of("adsgd", "ADSGD", ADSGD, OnPositive, look=Look("#009E73", "o", ":"), place=200)
