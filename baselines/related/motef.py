"""MoTEF (Islamov et al. 2024, arXiv 2405.20114; follows mlolab/MoTEF's synthetic/ folder): BEER with momentum tracking.

    M <- beta M + (1 - beta) G,   M_0 = G_0,   Y <- Y + gamma (W - I) Y^ + M_new - M_old

Everything else is as in BEER, and beta = 0 gives BEER itself. In the paper's notation, beta is 1 - lambda; its
experiments use lambda from 0.001 to 0.1.
"""

from types import SimpleNamespace
from typing import TYPE_CHECKING

from aldsgd.method.algorithm import Algorithm
from aldsgd.method.catalogue import Method
from aldsgd.method.step import Codec

from ..arguments import MethodMomentum
from .beer import BEER
from .choco import Compressed, Consensus

if TYPE_CHECKING:
    from torch import Tensor


class MoTEF(BEER):
    """MoTEF: BEER with momentum ``beta``, on the graph and weights of D-PSGD.

    The other arguments are as for ``CHOCO``. ``state.g`` holds the momentum M.
    """

    def __init__(
        self,
        core: Algorithm,
        codec: Codec | None,
        gamma: Consensus = 0.1,
        seed: int | None = None,
        beta: MethodMomentum = 0.9,
    ):
        self.beta = beta
        super().__init__(core, codec, gamma, seed)

    def news(self, state: SimpleNamespace, gradients: "Tensor") -> "Tensor":
        return super().news(state, gradients) * (1 - self.beta * state.taken.clamp(max=1))


METHOD = Method.of("motef", "MoTEF", MoTEF, Compressed, place=174)
