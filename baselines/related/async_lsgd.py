"""Asynchronous LSGD (Teng et al. 2019, arXiv 1905.10395; follows yunfei-teng/LSGD): workers take different numbers of
steps between exchanges.

Each worker steps at its own pace, x_i <- (1 - p/tau) x_i + (p/tau) s_i after each step, s_i the leader as it was last
sent. When all together have taken n tau steps, whoever ends a step waits; when all wait, b is the one with the smallest
mean loss since the last exchange, its model goes to the others, x_i <- (1 - c) x_i + c x_b, s_i <- x_b, and all go on.
One group. So nothing is ever old but s, and the slowest still decides when an exchange ends. The released mean counts
batches that were not seen as zeros; here it does not.
"""

from aldsgd.asynchronous import Asynchronous
from aldsgd.method.catalogue import Method

from ..arguments import Period, Prox, Pull


class AsynchronousLSGD(Asynchronous):
    """LSGD in which workers take different numbers of steps between exchanges, ``tau`` each on average."""

    state = {"leader": "row", "total": "number", "seen": "number", "waits": "number"}
    described = ("tau", "c", "p")

    def __init__(self, n: int, tau: Period = 16, c: Pull = 0.1, p: Prox = 0.1):
        self.n, self.tau, self.c, self.p = n, tau, c, p

    def begin(self, state):
        state.leader.copy_(state.x)

    def finished(self, i, gradient, net):
        state = net.state
        net.move(i, gradient)
        net.x[i].lerp_(state.leader[i], self.p / self.tau)
        state.total[i] += net.loss[i]
        state.seen[i] += 1
        if state.seen.sum() < self.n * self.tau:
            net.compute(i)
            return
        state.waits[i] = 1
        if state.waits.sum() == self.n:
            self.exchange(net)

    def exchange(self, net):
        """The leader's model to all others; it goes on at once."""
        best = int((net.state.total / net.state.seen).nan_to_num(float("inf")).argmin())
        for name in ("total", "seen", "waits"):
            getattr(net.state, name).zero_()
        net.post(best, net.x[best], [i for i in range(self.n) if i != best], again=True)
        net.state.leader[best].copy_(net.x[best])
        net.compute(best)

    def received(self, i, message, net):
        net.state.leader[i].copy_(net.carried(message))
        net.x[i].lerp_(net.state.leader[i], self.c)
        net.compute(i)


METHOD = Method.of("async_lsgd", "LSGD, unequal steps", AsynchronousLSGD, place=228)
