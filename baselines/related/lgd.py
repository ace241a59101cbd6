"""Leader gradient descent, LGD (Teng et al. 2019, arXiv 1905.10395): the pull to the leader is part of the gradient.

    x_i <- x_i - eta (grad f(x_i) + lambda (x_i - x_b)),    b = argmin f(x_j) of the models before the step

With the loss and the gradient of all data (a batch as large as the shard, equal shards) this is the paper's analysed
method; with mini-batches it is LSGD at tau = 1 as an objective would have it, with a pull that is scaled by the
learning rate. With momentum the force stays out of its buffer. The released code has neither. That the leader is chosen
by the loss before the step: from memory.
"""

from dataclasses import dataclass
from typing import Annotated

from aldsgd.graphs.links import Broadcast
from aldsgd.method.algorithm import Algorithm
from aldsgd.method.catalogue import Method, Option
from aldsgd.method.step import Exchange, Step, by_entry
from aldsgd.support.errors import checked_numbers

from ..arguments import Period

Strength = Annotated[
    float, Option("lambda of LGD, the pull toward the leader that is added to the gradient", checked_numbers)
]


@dataclass(frozen=True)
class Follow:
    """Rows of I - eta lambda (I - 1 e_b^T) along a broadcast."""

    strength: float

    def rows(self, hood, losses, lr):
        return hood.gossip(self.strength * by_entry(lr, hood))


class LGD(Algorithm):
    """Leader gradient descent on n workers: every ``tau`` steps, a pull toward the leader is added to the gradient."""

    described = ("tau",)

    def __init__(self, n: int, strength: Strength = 1.0, tau: Period = 1):
        self.n, self.tau = n, tau
        self.led = Step(before=Exchange(Broadcast((tuple(range(n)),)), Follow(float(strength))), losses="all")

    def step(self, t):
        return self.led if t % self.tau == 0 else Step()


METHOD = Method.of("lgd", "LGD", LGD)
