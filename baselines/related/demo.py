"""DeMo (Peng et al. 2024, arXiv 2411.19870; follows its authors' code): each worker keeps its own momentum and sends
only its largest DCT components.

At every step, with the cosine transform of each 64 x 64 block of each tensor, and the k largest numbers of a block,

    M <- beta M + DCT(eta G),   Q = top_k(M),   M <- M - Q,   X <- X - eta sign(IDCT(Q_bar))

Q_bar is the mean of each number over the workers that sent it; every worker sends to every other. The released code
transforms M there and back at each step, which gives the same. DeMo is the optimizer: of the local rule it takes the
rate alone. All move alike, so the models are averaged once, at the first step. Weight decay is part of G here; the
released code shrinks X by it, and has none by default.
"""

from collections.abc import Iterator
from dataclasses import replace
from fractions import Fraction
from typing import Annotated, Any

from aldsgd.graphs import complete
from aldsgd.graphs.links import AllReduce, Pairs
from aldsgd.method.algorithm import Algorithm
from aldsgd.method.catalogue import Look, Method, Option
from aldsgd.method.step import Exchange, Step, Uniform
from aldsgd.support.errors import checked_counts

from ..arguments import MethodMomentum

TopK = Annotated[
    int, Option("number of DCT components that DeMo sends for each 64 x 64 block of a tensor", checked_counts)
]


class DeMo(Algorithm):
    """DeMo: each of n workers keeps its own momentum and sends only its largest DCT components."""

    # Q beside the marks of what was sent, whose mean says by how many.
    state, lasting = {"m": "row", "q": Fraction(2)}, ("m",)

    def __init__(self, n: int, top_k: TopK = 32, beta: MethodMomentum = 0.999):
        from aldsgd.method.codecs import Cosines, Sparse

        self.n, self.beta, self.codec = n, beta, Cosines(Sparse(top_k))
        self.everyone = Pairs(complete(n).matchings if n > 1 else ())

    def step(self, t: int) -> Step:
        sparse = Exchange(self.everyone, Uniform(), ("q",), self.codec)
        return Step(after=(sparse, Exchange(AllReduce(self.n))) if t == 0 else (sparse,))

    def begin(self, state: Any) -> None:
        self.codec = replace(self.codec, shapes=state.shapes)

    def update(self, step: Step, state: Any, gradients: Any, local: Any) -> Iterator[Exchange]:
        yield from step.before
        eta = local.lr[:, None] if getattr(local.lr, "ndim", 0) == 1 else local.lr
        q, sent = state.q.chunk(2, dim=1)
        state.m.mul_(self.beta).add_(self.codec.dct(eta * gradients))
        q.copy_(self.codec.top_k(state.m))
        sent.copy_(q != 0)
        state.m.sub_(q)
        yield from step.after
        state.x.sub_(eta * self.codec.idct(q / sent.clamp(min=1 / self.n)).sign_())


METHOD = Method.of("demo", "DeMo", DeMo, look=Look("#C51B8A", (7, 1, 0), "-.", 6), place=169)
