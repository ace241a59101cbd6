"""Elastic averaging SGD (Zhang, Choromanska, LeCun 2015, arXiv 1412.6651), synchronous: the workers and a central model
pull on each other.

Every tau steps, both with the old values, and with the gradient at the model before the pull:

    EASGD:   x_i <- x_i - eta g_i(x_i) - alpha (x_i - c),    c <- c + alpha sum_i (x_i - c)
    EAMSGD:  v_i <- delta v_i - eta g_i(x_i + delta v_i),    x_i <- x_i + v_i - alpha (x_i - c),    c likewise

with alpha = beta / n; beta = 0.43 in LSGD's script, 0.9 in the paper [memory]. The centre, first worker 0's model, is
the model to be tested. sum_i x_i + c changes by the local moves alone. On F = h x^2 / 2 EASGD at tau = 1 is stable
exactly below alpha = 2 (2 - eta h) / (2 + n (2 - eta h)).

Traffic: every worker sends its model to the centre and hears it, 2 n P, one worker after another over the link of the
centre; as a reduction and a broadcast among the workers (LSGD's code) it would be 2 (n - 1) P.
"""

from typing import Annotated

from aldsgd.graphs.links import Pairs
from aldsgd.method.algorithm import Algorithm
from aldsgd.method.catalogue import Method, Option
from aldsgd.method.step import Exchange, Gossip, Step
from aldsgd.support.errors import checked_numbers

from ..arguments import Period, share

Force = Annotated[
    float, Option("in EASGD and EAMSGD, the pull toward the centre times the number of workers", checked_numbers)
]
Delta = Annotated[float, Option("momentum of EAMSGD, which the exchange does not affect", share)]


class EASGD(Algorithm):
    """EASGD: n workers and a central model pull on each other every ``tau`` steps, starting at step 0.

    The local step may be that of any optimizer instead of -eta g_i.
    """

    centres, payload = 1, "x"
    described = ("tau",)

    def __init__(self, n: int, beta: Force = 0.43, tau: Period = 16):
        self.n, self.tau = n, tau
        star = Pairs(tuple(((i, n),) for i in range(n)))
        self.elastic = Step(before=Exchange(star, Gossip(beta / n), (self.payload,)))

    def step(self, t):
        return self.elastic if t % self.tau == 0 else Step()


class EAMSGD(EASGD):
    """EAMSGD: EASGD with momentum ``delta``, for n workers and a central model. With delta = 0 it is EASGD.

    X holds x_i + delta v_i, the point at which the gradient is taken and the worker is evaluated. x_i itself is stored
    in ``place``. The velocity is updated as v_i <- delta v_i + the local step, which is -eta g_i for plain SGD.
    """

    state, payload = {"place": "row", "velocity": "row"}, "place"
    remembers_place = True
    own_momentum = "delta"
    described = ("tau", "delta")

    def __init__(self, n: int, beta: Force = 0.43, tau: Period = 16, delta: Delta = 0.9):
        super().__init__(n, beta, tau)
        self.delta = delta

    def begin(self, state):
        state.place.copy_(state.x)

    def update(self, step, state, gradients, local):
        yield from step.before
        before = state.x.clone()
        local(gradients)
        state.velocity.mul_(self.delta).add_(state.x - before)
        state.place.add_(state.velocity)
        state.x.copy_(state.place).add_(state.velocity, alpha=self.delta)
        yield from step.after


METHOD = Method.of("easgd", "EASGD", EASGD)
MOMENTUM = Method.of("eamsgd", "EAMSGD", EAMSGD)
