"""NoLoCo (Kolehmainen et al. 2025, arXiv 2506.10911; follows its authors' code): DiLoCo with averaging in random pairs
instead of all-reduce.

Every tau steps, in random pairs, with the means of the pair written with a bar,

    M <- mu M + nu (X_bar - Z_bar) + nu (Z_bar - Z),   Z <- Z + M,   X <- Z

Two rows are sent, as by the released code, although Z_bar drops out while both terms have the same nu. For two workers
it is DiLoCo with heavy ball once their Z agree.
"""

from aldsgd.graphs.links import Pairs
from aldsgd.graphs.schedules import drawn
from aldsgd.method.algorithm import Algorithm
from aldsgd.method.catalogue import Method
from aldsgd.method.defaults import keep_seed
from aldsgd.method.step import ALONE, Exchange, Gossip, Step

from ..arguments import OuterMomentum, OuterRate, Period


class NoLoCo(Algorithm):
    """NoLoCo: DiLoCo with averaging in random pairs instead of all-reduce.

    ``seed``, by default the run's, determines the pairs. If n is odd, one worker has no partner.
    """

    state, lasting = {"z": "row", "m": "row", "pair": "row"}, ("z", "m")
    remembers_place = True

    def __init__(self, n: int, tau: Period = 50, nu: OuterRate = 0.7, mu: OuterMomentum = 0.5, seed=None):
        self.n, self.tau, self.nu, self.mu = n, tau, nu, mu
        keep_seed(self, seed)

    def step(self, t):
        if (t + 1) % self.tau:
            return ALONE
        pairs = Pairs((drawn(self.n, self.seed, t // self.tau),))
        return Step(after=Exchange(pairs, Gossip(0.5), ("x", "pair")))

    def begin(self, state):
        state.z.copy_(state.x)

    def update(self, step, state, gradients, local):
        yield from step.before
        local(gradients)
        if step.after:
            state.pair.copy_(state.z)
            yield from step.after
            state.m.mul_(self.mu).add_(self.nu * ((state.x - state.pair) + (state.pair - state.z)))
            state.z.add_(state.m)
            state.x.copy_(state.z)


METHOD = Method.of("noloco", "NoLoCo", NoLoCo, place=165)
