"""SparseLoCo (Sarfi et al. 2025, arXiv 2508.15706): DiLoCo with top-k compression and error feedback.

Every tau steps, with Z what all last started from, and Q the largest entries of each 64 x 64 block of each tensor, in a
few levels:

    E <- beta E + (Z - X),   Q = Q(E),   E <- E - Q,   Z <- Z - nu mean Q,   X <- Z

What is not sent yet takes the place of an outer momentum. With nothing left out and nu = 1 it is local SGD. Every
worker sends its Q to every other, and Z once if the workers started from different models. The released code divides
an entry by the number of workers that sent it, not by n as the paper does and this file; nu = 1 is chosen for that. Its
sweep has tau = 15 and a share of 1/32.
"""

from dataclasses import dataclass, replace
from typing import Annotated, Any

from aldsgd.graphs import complete
from aldsgd.graphs.links import AllReduce, Pairs
from aldsgd.method.algorithm import Algorithm
from aldsgd.method.catalogue import Inside, Method, Option, Setting, option
from aldsgd.method.step import Exchange, Step, Uniform
from aldsgd.support.errors import ConfigError

from ..arguments import OuterRate, Period, share
from .outer_step import OuterStep

Kept = Annotated[float, Option("in SparseLoCo, the fraction of the unsent remainder that is kept", share)]


class SparseLoCo(OuterStep):
    """SparseLoCo: DiLoCo with compressed updates. ``core`` is the inner method, as for ``OuterStep``.

    ``codec`` is ``Sparse`` or ``SparseLevels`` (``aldsgd.method.codecs``) and applies to each block. None sends all.
    """

    own, lasting = {"z": "row", "e": "row", "q": "row"}, ("z", "e")

    def __init__(self, core: Algorithm, codec: Any, tau: Period = 30, nu: OuterRate = 1.0, beta: Kept = 0.95):
        self.codec, self.beta = codec, beta
        self.sparse = Exchange(Pairs(complete(core.n).matchings), Uniform(), ("q",), codec)
        self.common = Exchange(AllReduce(core.n), payload=("z",))
        super().__init__(core, "diloco", tau, nu, mu=0.0)

    def outer(self, t: int) -> tuple[Exchange, ...]:
        return (
            () if (t + 1) % self.tau else (self.sparse, *(self.common,) * (t + 1 == self.tau and not self.same_start))
        )

    def begin(self, state: Any) -> None:
        from aldsgd.method.codecs import InBlocks

        super().begin(state)
        if self.codec is not None:
            self.sparse = replace(self.sparse, codec=InBlocks(self.codec, state.shapes))

    def update(self, step: Step, state: Any, gradients: Any, local: Any) -> Any:
        inner, outer = self._split(step)
        yield from self.core.update(inner, state, gradients, local)
        for exchange in outer:
            if exchange != self.common:
                self._compress(state)
            yield exchange
        if outer:
            self._outer_step(state, local)

    def _split(self, step: Step) -> tuple[Step, tuple[Exchange, ...]]:
        return step.split(lambda exchange: exchange in (self.sparse, self.common))

    def _compress(self, state: Any) -> None:
        state.e.mul_(self.beta).add_(state.z - state.x)
        state.q.copy_(state.e)
        codec: Any = self.sparse.codec
        for row in state.q if codec else ():
            codec.compress_(row, None)
        state.e.sub_(state.q)

    def _outer_step(self, state: Any, local: Any) -> None:
        state.z.sub_(self.nu * state.q)
        state.x.copy_(state.z)


@dataclass(frozen=True)
class Sent(Inside):
    """Options of what SparseLoCo sends."""

    share: float = option(1 / 64, "in SparseLoCo, the fraction of each block's entries that are sent")
    bits: int = option(2, "in SparseLoCo, the bits per entry that is sent, or 0 for no quantization")

    def further(self, setting: Setting) -> dict[str, Any]:
        from aldsgd.method.codecs import Sparse, SparseLevels

        if not (0 < self.share < 1 and 0 <= self.bits <= 8):
            raise ConfigError(f"share = {self.share} must be above 0 and below 1, and bits = {self.bits} from 0 to 8")
        return {"codec": SparseLevels(self.share, self.bits) if self.bits else Sparse(self.share)}


METHOD = Method.of("sparseloco", "SparseLoCo", SparseLoCo, Sent, place=168)
