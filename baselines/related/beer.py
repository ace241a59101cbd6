"""BEER (Zhao et al. 2022, arXiv 2201.13320; update order of liboyue/beer): gradient tracking with compressed messages.

    X <- X + gamma (W - I) X^ - eta Y,              X^ <- X^ + Q(X - X^)
    Y <- Y + gamma (W - I) Y^ + G_new - G_old,      Y^ <- Y^ + Q(Y - Y^)

X^ and Y^ start at zero, Y at G_0, of which the first message tells nothing. X moves as in CHOCO-SGD, but along Y.
mean Y = mean G at every step, whatever Q loses. Without compression and with gamma = 1 it is gradient tracking, combine
while adapting, after a first step of each worker alone.
"""

from dataclasses import replace
from types import SimpleNamespace
from typing import TYPE_CHECKING, Any

from aldsgd.method.catalogue import Method
from aldsgd.method.step import Step

from .choco import CHOCO, Compressed

if TYPE_CHECKING:
    from torch import Tensor


class BEER(CHOCO):
    """BEER: gradient tracking with compressed messages, on the graph and weights of D-PSGD.

    The arguments are as for ``CHOCO``.
    """

    own = {**CHOCO.own, "y": "row", "g": "row", "y_estimate": "row", "y_heard": "row", "y_q": "row"}
    moves = True

    def around(self, step: Step) -> Step:
        (exchange,) = super().around(step).after
        return Step(after=(replace(exchange, payload=("q", "y_q")),))

    def news(self, state: SimpleNamespace, gradients: "Tensor") -> "Tensor":
        """What Y gains, and ``state.g``, whose mean it follows."""
        return gradients - state.g

    def update(self, step: Step, state: SimpleNamespace, gradients: "Tensor", local: Any) -> Any:
        gained = self.news(state, gradients)
        state.g.add_(gained)
        if step.after:
            state.y.add_(state.y_heard - state.y_estimate, alpha=self.gamma)
        state.y.add_(gained)
        if step.after:
            state.y_q.copy_(state.y - state.y_estimate).mul_(state.taken > 0)
            self.compress(state.y_q, local.workers, ~state.taken.long())  # other draws than those for X
            state.y_estimate.add_(state.y_q)
        yield from super().update(step, state, state.y, local)
        if step.after:
            state.y_heard.add_(state.y_q)


METHOD = Method.of("beer", "BEER", BEER, Compressed, place=172)
