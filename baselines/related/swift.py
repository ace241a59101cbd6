"""SWIFT (Bornstein et al. 2022, arXiv 2210.14026; update order of its authors' code): each worker mixes the latest
models that it has received, without waiting.

When a gradient of worker i is done, it sends its model, mixes what it last received, and only then takes the step:
x_i <- sum_j W_ij x_j - eta g_i. So a neighbour gets each model one gradient later than from ADSGD. The weights are
those of the core, by default Metropolis weights, where the paper has some of its own, by degree as well.
"""

from aldsgd.method.catalogue import Look, Method

from .adsgd import ADSGD, OnPositive


class SWIFT(ADSGD):
    """SWIFT: each worker sends its model, mixes the latest ones that it has received, and steps without waiting.

    It uses the graph and weights of the gossip method ``core``.
    """

    def start(self, i, net):
        net.compute(i)

    def finished(self, i, gradient, net):
        self.send(i, net)
        net.mix(i, *self.entries(i, net))
        net.move(i, gradient)
        net.compute(i)


METHOD = Method.of("swift", "SWIFT", SWIFT, OnPositive, look=Look("#66A61E", "v", ":"), place=205)
