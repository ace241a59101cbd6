"""DOWNPOUR (Dean et al. 2012, NIPS; update order of sixin-zh/mpiT): each worker takes tau local steps and sends the
summed updates to a server.

A worker moves by itself and adds up its moves; after tau of them it sends the sum to the server, c <- c + sum / n, and
goes on from the c that comes back. Released: without 1/n, which is here so that n workers go as far as a synchronous
step; at tau = 1 and plain SGD it is then the asynchronous server. There exchanges follow gradients 1, tau + 1, ...;
here tau, 2 tau, ... Messages that are lost are sent again.
"""

from aldsgd.asynchronous import Asynchronous
from aldsgd.method.catalogue import Method

from ..arguments import Period


class Downpour(Asynchronous):
    """DOWNPOUR: each of n workers takes ``tau`` local steps and sends the summed updates to a server."""

    centres, state = 1, {"moved": "row"}
    described = ("tau",)

    def __init__(self, n: int, tau: Period = 4):
        self.n, self.tau = n, tau

    def start(self, i, net):
        net.x[i].copy_(net.x[self.n])
        net.state.moved[i].zero_()
        net.compute(i)

    def finished(self, i, gradient, net):
        before = net.x[i].clone()
        net.move(i, gradient)
        net.state.moved[i].add_(net.x[i] - before)
        if net.count[i] % self.tau:
            net.compute(i)
        else:
            net.post(i, net.state.moved[i], (self.n,), again=True)

    def received(self, i, message, net):
        if i == self.n:
            net.x[i].add_(net.carried(message), alpha=1 / self.n)
            net.post(i, net.x[i], (message.source,), again=True)
        else:
            net.x[i].copy_(net.carried(message))
            net.state.moved[i].zero_()
            net.compute(i)

    def helpers(self, i):
        return (self.n,)


METHOD = Method.of("downpour", "DOWNPOUR", Downpour, place=225)
