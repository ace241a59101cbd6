"""DecentLaM (Yuan et al. 2021, arXiv 2104.11981): heavy-ball momentum on D-PSGD's whole update, including the gossip.

    G~ = (X - W (X - eta G)) / eta,   M <- beta M + G~,   X <- X - eta M

This removes the bias that a local momentum adds to D-PSGD. At beta = 0 it is D-PSGD.
"""

from aldsgd.method.algorithm import Wrapper, by_row
from aldsgd.method.catalogue import Method

from ..arguments import MethodMomentum
from ..dpsgd import Weights


class DecentLaM(Wrapper):
    """DecentLaM: momentum on the whole update of the gossip method ``core``. The local optimizer is plain SGD."""

    own, lasting, moves = {"m": "row", "old": "row"}, ("m",), True
    follows_gradients = True
    own_momentum = "beta"

    def __init__(self, core, beta: MethodMomentum = 0.9):
        self.beta = beta
        super().__init__(core)

    def around(self, step):
        self.mixing(step)
        return step

    def update(self, step, state, gradients, local):
        yield from step.before
        state.old.copy_(state.x)
        local(gradients)
        yield from step.after
        lr = by_row(local.lr, "DecentLaM")
        state.m.mul_(self.beta).add_((state.old - state.x).div_(lr))
        state.x.copy_(state.old).sub_(state.m * lr)


METHOD = Method.of("decentlam", "DecentLaM", DecentLaM, Weights, core=True, place=115)
