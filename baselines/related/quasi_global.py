"""Quasi-global momentum, QG-DSGDm (Lin et al. 2021, arXiv 2102.04761): the momentum follows the change of the model
after mixing, instead of the local gradient.

    X' = W (X - eta D),   D = beta M + G            (heavy ball)
                          D = G + beta (beta M + G)  (Nesterov, as its authors run it)
    M <- beta M + (1 - beta) (X - X') / eta

One row is sent, as by D-PSGD, which it is at beta = 0. With one worker it is neither plain SGD nor heavy ball. The
authors' code keeps 0.9 of M whatever beta is.
"""

from typing import Annotated

from aldsgd.method.algorithm import Wrapper, by_row
from aldsgd.method.catalogue import Method, Option

from ..arguments import MethodMomentum
from ..dpsgd import Weights

Form = Annotated[
    str,
    Option(
        "in quasi-global momentum, the form of the momentum: heavy_ball or nesterov", choices=("heavy_ball", "nesterov")
    ),
]


class QuasiGlobal(Wrapper):
    """Quasi-global momentum (QG-DSGDm) on top of the gossip method ``core``. The local optimizer is plain SGD."""

    own, lasting, moves = {"m": "row", "old": "row"}, ("m",), True
    follows_gradients = True
    own_momentum = "beta"

    def __init__(self, core, beta: MethodMomentum = 0.9, form: Form = "heavy_ball"):
        self.beta, self.nesterov = beta, form == "nesterov"
        super().__init__(core)

    def around(self, step):
        self.mixing(step)
        return step

    def update(self, step, state, gradients, local):
        yield from step.before
        state.old.copy_(state.x)
        direction = gradients + self.beta * state.m
        local(gradients + self.beta * direction if self.nesterov else direction)
        yield from step.after
        state.old.sub_(state.x).div_(by_row(local.lr, "quasi-global momentum"))
        state.m.lerp_(state.old, 1 - self.beta)


METHOD = Method.of("qg", "QG-DSGDm", QuasiGlobal, Weights, core=True, place=110)
