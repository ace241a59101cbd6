"""Momentum tracking (Takezawa et al. 2022, arXiv 2209.15505): gradient tracking of each worker's momentum.

    M <- beta M + G,   X <- W X - eta (M - C),   C <- W (C - M) + M,   C_0 = M_0 = (G_0 - mean G_0) / (1 - beta)

sum C = 0 at every step. With Y = M - C it is X <- W X - eta Y, Y <- W Y + M_new - M_old, which is kept here; Y_0 is the
mean of the first gradients, one all-reduce. At beta = 0 it is gradient tracking from that start.
"""

from aldsgd.graphs.links import AllReduce
from aldsgd.method.catalogue import Method
from aldsgd.method.step import Exchange, Step

from ..arguments import MethodMomentum
from ..dpsgd import PositiveWeights
from .gradient_tracking import GradientTracking


class MomentumTracking(GradientTracking):
    """Momentum tracking: gradient tracking of each worker's momentum, on top of the gossip method ``core``.

    ``state.g`` holds the momentum M.
    """

    own_momentum = "beta"

    def __init__(self, core, beta: MethodMomentum = 0.9):
        self.beta = beta
        self.mean = Exchange(AllReduce(core.n), payload=("y",))
        super().__init__(core)

    def step(self, t):
        return Step(self.mixing(self.core.step(0)), self.mean) if t == 0 else super().step(t)

    def update(self, step, state, gradients, local):
        if not step.after:
            yield from super().update(step, state, gradients + self.beta * state.g, local)
            return
        yield from step.before
        state.y.copy_(gradients)
        state.g.copy_(gradients)
        yield from step.after  # Y_0 is the mean of the first gradients
        state.g.add_(state.g - state.y, alpha=self.beta / (1 - self.beta))
        local(state.y)


METHOD = Method.of("mt", "momentum tracking", MomentumTracking, PositiveWeights, place=135)
