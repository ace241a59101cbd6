"""DFedSAM (Shi et al. 2023, arXiv 2302.04083): local steps toward flat minima, then gossip, once or several times.

Each local step takes the gradient where the loss of the same mini-batch grows fastest, at a distance rho,

    X <- X - eta G(X + rho G(X) / ||G(X)||),

and every tau steps X <- W^Q X; with Q above 1 it is DFedSAM-MGS. At rho = 0 it is local steps of D-PSGD. The norm is
that of all tensors together, without weight decay. A step computes twice as much. BatchNorm takes both passes in.
"""

from typing import Annotated, Any, ClassVar

from aldsgd.method.algorithm import Algorithm
from aldsgd.method.catalogue import Method, Option
from aldsgd.method.step import Step
from aldsgd.support.errors import checked_counts, checked_numbers

from ..arguments import Period
from ..dpsgd import Weights
from .local_sgd import LocalSteps

Distance = Annotated[
    float, Option("radius of the sharpness-aware perturbation at which the gradient is taken", checked_numbers)
]
Gossips = Annotated[int, Option("number of mixing rounds per exchange", checked_counts)]


class Twice(Step):
    """A step with two gradients."""

    gradients: ClassVar[int] = 2


class DFedSAM(LocalSteps):
    """DFedSAM: ``tau`` sharpness-aware local steps, then ``gossips`` (Q) rounds of the gossip method ``core``."""

    def __init__(self, core: Algorithm, rho: Distance = 0.01, tau: Period = 20, gossips: Gossips = 1):
        self.rho, self.gossips = rho, gossips
        super().__init__(core, tau)

    def step(self, t: int) -> Step:
        step = super().step(t)
        return Twice(step.before * self.gossips, step.after * self.gossips, step.losses, step.judge, step.acting)

    def update(self, step: Step, state: Any, gradients: Any, local: Any) -> Any:
        here = state.x.clone()
        slope = gradients - local.decay * here
        state.x.add_(slope * (self.rho / (slope.norm(dim=1, keepdim=True) + 1e-12)))
        gradients = local.again() + local.decay * here
        state.x.copy_(here)
        yield from super().update(step, state, gradients, local)


METHOD = Method.of("dfedsam", "DFedSAM", DFedSAM, Weights, place=152)
