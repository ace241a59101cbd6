"""Exact diffusion (Yuan et al. 2017, arXiv 1702.05122) and its momentum variant, EDM (arXiv 2501.19082).

    M <- beta M + (1 - beta) G,   Y' = X - eta M,   X <- (I + W)/2 (X + Y' - Y),   Y <- Y',   Y_0 = X_0

At beta = 0, M = G: exact diffusion, which is D2 with (I + W)/2, and reaches the optimum with a constant rate where
D-PSGD does not. Its proofs are for one fixed, symmetric W.
"""

from dataclasses import dataclass, replace

from aldsgd.method.algorithm import Wrapper
from aldsgd.method.catalogue import Method, Variant
from aldsgd.method.step import Rule, Step

from ..arguments import MethodMomentum
from ..dpsgd import Weights


@dataclass(frozen=True)
class Lazy:
    """Rows of (I + W)/2."""

    W: Rule

    def rows(self, hood, losses, lr):
        return (hood.itself + self.W.rows(hood, losses, lr)) / 2


class ExactDiffusion(Wrapper):
    """Exact diffusion on top of the gossip method ``core``. ``beta`` is the momentum, or 0 for none."""

    own, moves, remembers_place = {"y": "row", "m": "row"}, True, True
    follows_gradients = True

    def __init__(self, core, beta: MethodMomentum = 0.0):
        self.beta = beta
        super().__init__(core)

    def around(self, step):
        exchange = self.mixing(step)
        return Step(after=replace(exchange, rule=Lazy(exchange.rule)))

    def begin(self, state):
        state.y.copy_(state.x)

    def update(self, step, state, gradients, local):
        yield from step.before
        state.m.lerp_(gradients, 1 - self.beta)
        correction = state.x - state.y
        local(state.m)
        state.y.copy_(state.x)
        state.x.add_(correction)
        yield from step.after


METHOD = Method.of(
    "edm",
    "exact diffusion with momentum",
    ExactDiffusion,
    Weights,
    {"beta": 0.9},
    place=125,
    variants={
        "exact diffusion": Variant({"method": "edm", "beta": 0.0}, None),
        "exact diffusion with momentum": Variant({"method": "edm"}, None),
    },
)
