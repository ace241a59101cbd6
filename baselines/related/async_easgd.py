"""Asynchronous EASGD and EAMSGD (Zhang, Choromanska, LeCun 2015, arXiv 1412.6651; update order of sixin-zh/mpiT).

When its own clock is divisible by tau, a worker asks for the centre c, sends s = alpha (x - c), which the centre adds
when it arrives, takes its local step from the unpulled x, and then subtracts s:

    EASGD:   x <- x - eta g(x) - s
    EAMSGD:  v <- delta v - eta g(x + delta v),  x <- x + v - s

alpha = beta / n. The sum of all x and c changes by the local moves alone, once what is under way has arrived. Messages
that are lost are sent again; the centre is the model to be tested.
"""

from aldsgd.asynchronous import Asynchronous
from aldsgd.method.catalogue import Method

from ..arguments import Period
from .easgd import Delta, Force


class AsynchronousEASGD(Asynchronous):
    """Asynchronous EASGD: n workers and a central model pull on each other. The first exchange is at step 0."""

    centres, state, place = 1, {"pull": "row"}, "x"
    described: tuple[str, ...] = ("tau", "alpha")

    def __init__(self, n: int, beta: Force = 0.43, tau: Period = 16):
        self.n, self.alpha, self.tau = n, beta / n, tau

    def start(self, i, net):
        if net.count[i] % self.tau:
            net.compute(i)
        else:  # asks for the centre
            net.post(i, None, (self.n,), models=0, again=True)

    def finished(self, i, gradient, net):
        self.move(i, gradient, net)
        net.state.pull[i].zero_()
        self.start(i, net)

    def move(self, i, gradient, net):
        """The local step, then the pull."""
        net.move(i, gradient)
        net.x[i].sub_(net.state.pull[i])

    def received(self, i, message, net):
        if i < self.n:
            net.state.pull[i].copy_(self.alpha * (getattr(net.state, self.place)[i] - net.carried(message)))
            net.post(i, net.state.pull[i], (self.n,), again=True)
            net.compute(i)
        elif message.row is None:
            net.post(i, net.x[i], (message.source,), again=True)
        else:
            net.x[i].add_(net.carried(message))

    def helpers(self, i):
        return (self.n,)


class AsynchronousEAMSGD(AsynchronousEASGD):
    """Asynchronous EAMSGD: asynchronous EASGD with momentum ``delta``. With delta = 0 it is asynchronous EASGD.

    X holds x + delta v, the point at which the gradient is taken. x itself is stored in ``place``.
    """

    state, place = {"pull": "row", "place": "row", "velocity": "row"}, "place"
    own_momentum = "delta"
    described = ("tau", "alpha", "delta")

    def __init__(self, n: int, beta: Force = 0.43, tau: Period = 16, delta: Delta = 0.9):
        super().__init__(n, beta, tau)
        self.delta = delta

    def begin(self, state):
        state.place.copy_(state.x)

    def move(self, i, gradient, net):
        before, state = net.x[i].clone(), net.state
        net.move(i, gradient)
        state.velocity[i].mul_(self.delta).add_(net.x[i] - before)
        state.place[i].add_(state.velocity[i] - state.pull[i])
        net.x[i].copy_(state.place[i]).add_(state.velocity[i], alpha=self.delta)


METHOD = Method.of("async_easgd", "asynchronous EASGD", AsynchronousEASGD, place=226)
MOMENTUM = Method.of("async_eamsgd", "asynchronous EAMSGD", AsynchronousEAMSGD, place=227)
