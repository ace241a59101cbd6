"""GASLoC (Cagnasso et al. 2026, arXiv 2606.11081): DiLoCo's outer step with gossip instead of all-reduce.

Every tau steps, with Z what each worker last started from,

    Y = Z + nu (X - Z),   X <- W Y + mu (Y - Y_old),   Z <- X

On a complete graph the mean model is DiLoCo's. The rule is as a public summary relays it (github.com/junaidaliop/zij,
commit 74a271e): neither the paper nor code of its authors was read, and the defaults are NoLoCo's. There each worker
may take a number of steps of its own; here all take tau. One random neighbour at a time is ``--graph matching``.
"""

from collections.abc import Iterator
from typing import Any

from aldsgd.method.algorithm import Algorithm, Wrapper
from aldsgd.method.catalogue import Method
from aldsgd.method.step import ALONE, Exchange, Step

from ..arguments import OuterMomentum, OuterRate, Period
from ..dpsgd import PositiveWeights


class GASLoC(Wrapper):
    """GASLoC: DiLoCo's outer step with the gossip method ``core`` instead of all-reduce.

    The schedule of ``core`` advances once per exchange, not once per step.
    """

    own, lasting = {"z": "row", "y_old": "row"}, ("z", "y_old")
    moves = positive = remembers_place = True

    def __init__(self, core: Algorithm, tau: Period = 50, nu: OuterRate = 0.7, mu: OuterMomentum = 0.5):
        self.tau, self.nu, self.mu = tau, nu, mu
        super().__init__(core)
        self.mixing(core.step(0))

    def step(self, t: int) -> Step:
        return ALONE if (t + 1) % self.tau else self.core.step(t // self.tau)

    def begin(self, state: Any) -> None:
        state.z.copy_(state.x)
        state.y_old.copy_(state.x)

    def update(self, step: Step, state: Any, gradients: Any, local: Any) -> Iterator[Exchange]:
        yield from step.before
        local(gradients)
        if step.after:
            y = state.z.lerp(state.x, self.nu)
            state.x.copy_(y)
            yield from step.after
            state.x.add_(y - state.y_old, alpha=self.mu)
            state.y_old.copy_(y)
            state.z.copy_(state.x)


METHOD = Method.of("gasloc", "GASLoC", GASLoC, PositiveWeights, place=166)
