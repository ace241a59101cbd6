"""Weighted aggregation, WASGD and WASGD+ (arXiv 2004.03749): a weighted average in which workers with a lower loss
count more. The rules were written from memory.

Every tau steps, with h_j the mean of worker j's losses since the last time:

    x_i <- (1 - beta) x_i + beta sum_j theta_j x_j,   WASGD: theta_j ~ 1 / h_j,   WASGD+: theta_j ~ exp(-a h_j / sum h)

At a = 0 it is elastic averaging, as a grows LSGD with c = beta and no snapshots. The paper also orders the samples,
which is left out.

Traffic: there is no server, so the weighted sum goes up a tree of workers and comes down again, 2 (n - 1) P.
"""

from dataclasses import dataclass
from typing import Annotated

from aldsgd.graphs.links import Broadcast, Reduce
from aldsgd.method.algorithm import Algorithm
from aldsgd.method.catalogue import Method, Option
from aldsgd.method.step import Exchange, Gossip, Step
from aldsgd.support.errors import checked_numbers

from ..arguments import Period, share

Beta = Annotated[float, Option("in WASGD, the pull toward the weighted mean", share)]
Sharpness = Annotated[
    float,
    Option(
        "in WASGD+, the parameter a: 0 weights all workers equally, and a large value uses only the best",
        checked_numbers,
    ),
]


@dataclass(frozen=True)
class Weighted:
    """Rows of theta over whoever is heard, 1 / h_j where sharpness is None, else exp(-a h_j / sum h).

    Whoever has no finite loss does not count; where nobody has one, the worker itself does.
    """

    sharpness: float | None

    def rows(self, hood, losses, lr):
        h, barred = losses.double(), ~losses.isfinite()
        if self.sharpness is None:
            theta = (1 / h.clamp_min(1e-300)).masked_fill(barred, 0.0)
        else:
            # From the smallest on: the same weights, which do not all vanish where a is large.
            first = h[hood.first_smallest(h.masked_fill(barred, float("inf")))][hood.row]
            share = (h - first) / hood.sums(h.masked_fill(barred, 0.0)).clamp_min(1e-300)
            theta = (-self.sharpness * share).exp().masked_fill(barred, 0.0)
        total = hood.sums(theta)
        return (theta / total).where(total > 0, hood.itself.double())


class WASGD(Algorithm):
    """WASGD: n workers move toward an average weighted by their inverse losses. A ``sharpness`` selects WASGD+."""

    state = {"centre": "row", "loss": "number"}
    described = ("beta", "tau", "sharpness")
    fixed_arguments = (*Algorithm.fixed_arguments, "sharpness")

    def __init__(self, n: int, beta: Beta = 0.9, tau: Period = 16, sharpness: Sharpness = None):
        self.n, self.beta, self.tau, self.sharpness = n, beta, tau, sharpness
        everyone = (tuple(range(n)),)
        up = Exchange(Reduce(everyone, (0,)), Weighted(sharpness), ("centre",))
        down = Exchange(Broadcast(everyone, (0,)), Gossip(1.0), ("centre",))
        self.exchange = Step(after=(up, down), losses="all", judge="loss")

    def step(self, t):
        return self.exchange if (t + 1) % self.tau == 0 else Step()

    def update(self, step, state, gradients, local):
        yield from step.before
        local(gradients)
        state.loss.add_(state.losses[:, None], alpha=1 / self.tau)
        if step.after:
            state.centre.copy_(state.x)
            yield from step.after
            state.x.lerp_(state.centre, self.beta)
            state.loss.zero_()


METHOD = Method.of("wasgd", "WASGD", WASGD, without=("sharpness",))
PLUS = Method.of("wasgd_plus", "WASGD+", WASGD, defaults={"sharpness": 1.0})
