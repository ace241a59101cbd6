"""K-GT (Liu et al. 2023, arXiv 2301.01313; follows team-decent/decent-bench): gradient tracking with local steps.

Between exchanges K = tau local steps, each along the gradient and the correction C, which starts at zero:

    X_K = X - eta sum_k (G_k + C),   Z = (X - X_K) / (K eta)
    X <- W (X - nu K eta Z),         C <- C - Z + W Z

Z is kept as the mean of G_k + C, which it is for plain SGD at a constant rate, so that another rate or a momentum does
not enter C. sum C = 0. Two rows are sent in one message. With K = 1 and nu = 1 it is gradient tracking, adapt then
combine, where Y = G + C.
"""

from dataclasses import replace
from types import SimpleNamespace
from typing import TYPE_CHECKING, Any

from aldsgd.method.algorithm import Algorithm, Wrapper
from aldsgd.method.catalogue import Method
from aldsgd.method.step import ALONE, Step

from ..arguments import OuterRate, Period
from ..dpsgd import PositiveWeights

if TYPE_CHECKING:
    from torch import Tensor


class KGT(Wrapper):
    """K-GT: gradient tracking with ``tau`` local steps, on top of the gossip method ``core``.

    ``tau`` and ``nu`` are K and eta_s in its paper. The schedule of ``core`` advances once per exchange.
    """

    own, moves, positive = {"start": "row", "c": "row", "z": "row"}, True, True
    remembers_place = True

    def __init__(self, core: Algorithm, tau: Period = 8, nu: OuterRate = 1.0):
        self.tau, self.nu = tau, nu
        super().__init__(core)

    def step(self, t: int) -> Step:
        exchange = super().step(t // self.tau)
        return ALONE if (t + 1) % self.tau else exchange

    def around(self, step: Step) -> Step:
        return Step(after=(replace(self.mixing(step), payload=("x", "z")),))

    def begin(self, state: SimpleNamespace) -> None:
        state.start.copy_(state.x)

    def update(self, step: Step, state: SimpleNamespace, gradients: "Tensor", local: Any) -> Any:
        yield from step.before
        direction = gradients + state.c
        state.z.add_(direction, alpha=1 / self.tau)
        local(direction)
        if step.after:
            state.c.sub_(state.z)
            state.x.copy_(state.start.lerp_(state.x, self.nu))
            yield from step.after
            state.c.add_(state.z)
            state.z.zero_()
            state.start.copy_(state.x)


METHOD = Method.of("kgt", "K-GT", KGT, PositiveWeights, place=125)
