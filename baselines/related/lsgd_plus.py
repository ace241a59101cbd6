"""LSGD+ (yunfei-teng/SDTL, DistOptmizers.py): workers shift in the leader's direction and contract toward their mean.

Every tau steps, with m = mean of x, b the leader and d = lead (x_b - m):

    x_i <- (1 - c) (x_i + d) + c (m + d)

so that the mean moves by exactly d and disagreement shrinks by 1 - c, each by a strength of its own. The released code
knows one strength, lead = c, and then the rule is x_i <- (1 - c) x_i + c x_b: that of LSGD, at three times its traffic.
Between exchanges x_i <- (1 - p/tau) x_i + (p/tau) (m + d) with the last m + d. Its leader is the worker with the
smallest running average (0.9 of the old) of <x_old - x_new, g>, the drop of the loss that a local step promises,
eta ||g||^2 or so for SGD: the flattest worker, not the best. (Here g is with weight decay, there without.)
"""

from typing import Annotated

from aldsgd.graphs.links import AllReduce, Broadcast
from aldsgd.method.algorithm import Algorithm
from aldsgd.method.catalogue import Method, Option
from aldsgd.method.step import Exchange, Gossip, Step

from ..arguments import Period, Prox, Pull, share

MEMORY = 0.9
Lead = Annotated[float | None, Option("step size from the mean toward the leader; none uses --pull", share)]
Score = Annotated[
    str,
    Option(
        "LSGD+ chooses the worker with the lowest running average of this score; drop is the predicted "
        "decrease of the loss",
        choices=("drop", "loss"),
    ),
]


class LSGDPlus(Algorithm):
    """LSGD+: n workers all move in the direction from their mean to the leader, and contract toward the mean by ``c``.

    ``score`` selects the leader by a running average over mini-batches: of the predicted drop in the loss ("drop", as
    in its authors' code) or of the loss itself ("loss").
    """

    described = ("tau", "c", "lead", "p", "score")
    fixed_arguments = (*Algorithm.fixed_arguments, "c")

    def __init__(
        self, n: int, tau: Period = 16, c: Pull = 0.1, lead: Lead = None, p: Prox = 0.1, score: Score = "drop"
    ):
        self.n, self.tau, self.c, self.lead, self.p, self.score = n, tau, c, c if lead is None else lead, p, score
        self.state = {"centre": "row", "leader": "row", "running": "number"}
        mean, best = AllReduce(n), Broadcast((tuple(range(n)),))
        exchanges = Exchange(mean, payload=("centre",)), Exchange(best, Gossip(1.0), ("leader",))
        self.exchange = Step(after=exchanges, losses="all", judge="running")

    def step(self, t):
        return self.exchange if (t + 1) % self.tau == 0 else Step()

    def begin(self, state):
        state.centre.copy_(state.x)

    def update(self, step, state, gradients, local):
        yield from step.before
        old = state.x.clone()
        local(gradients)
        state.x.lerp_(state.centre, self.p / self.tau)
        now = ((old - state.x) * gradients).sum(dim=1) if self.score == "drop" else state.losses
        state.running.mul_(MEMORY).add_(now[:, None], alpha=1 - MEMORY)
        if step.after:
            state.centre.copy_(state.x)
            state.leader.copy_(state.x)
            yield from step.after
            d = self.lead * (state.leader - state.centre)
            state.centre.add_(d)
            state.x.add_(d).lerp_(state.centre, self.c)


METHOD = Method.of("lsgd_plus", "LSGD+", LSGDPlus)
