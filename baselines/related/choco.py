"""CHOCO-SGD (Koloskova et al. 2019, arXiv 1902.00340; update order of its authors' code): gossip with compressed model
differences.

Around a gossip method whose W stays the same, with X+ what its local move makes of X:

    X <- X+ + gamma (S - X^),   Q = Q(X - X^),   X^ <- X^ + Q,   S <- S + W Q

X^ are the estimates that all who hear a worker have of it, S = W X^; only Q is sent. Both start at zero, so that the
first step does not mix. Without compression and with gamma = 1 it is D-PSGD, combine while adapting, from then on. The
mean moves as without gossip, whatever Q loses.

The more Q loses, the smaller gamma must be: above some value the workers run apart, at any learning rate. On rings the
authors take 0.45 for signs, 0.34 for QSGD of 4 bits, 0.04 for the largest 1 % of the entries and 0.01 for a random 1 %.
The default of 0.1 suits signs, QSGD, and a tenth of the entries, which is what is sent by default; give a smaller one
where less is sent.
"""

from dataclasses import dataclass, replace
from typing import Annotated

from aldsgd.method.algorithm import Algorithm, Wrapper
from aldsgd.method.catalogue import Method, OnCore, Option, option
from aldsgd.method.defaults import keep_seed
from aldsgd.method.step import Codec, Step
from aldsgd.support.errors import ConfigError

from ..arguments import above_zero
from ..dpsgd import PositiveWeights

COMPRESSORS = ("topk", "randomk", "sign", "qsgd")
Consensus = Annotated[float, Option("consensus step size of compressed gossip", above_zero)]


class CHOCO(Wrapper):
    """CHOCO-SGD: gossip with compressed model differences.

    Args:
        core: An adapt-then-combine gossip method that uses the same edges and weights at every step.
        codec: A codec from ``aldsgd.method.codecs``, or None for no compression.
        seed: The seed for random codecs. The default is the seed of the run.
    """

    own = {"estimate": "row", "heard": "row", "q": "row", "taken": "number"}
    positive = True
    private = ("seed",)  # who hears a message need not know how it was drawn

    def __init__(self, core: Algorithm, codec: Codec | None, gamma: Consensus = 0.1, seed=None):
        self.codec, self.gamma = codec, gamma
        keep_seed(self, seed, is_random=getattr(codec, "random", False))
        self.coefficients = {"gamma": gamma}
        super().__init__(core)

    def around(self, step):
        if self.changed.cache_info().currsize:  # a second step
            raise ConfigError(
                f"the edges or weights of the base algorithm change from step to step, but {type(self).__name__} needs "
                "fixed ones; use one graph, without a schedule or random matchings"
            )
        return Step(after=replace(self.mixing(step), payload=("q",), codec=self.codec))

    def update(self, step, state, gradients, local):
        sent = False
        for exchange in self.core.update(step, state, gradients, local):
            if "q" in exchange.payload and not sent:  # in the place of what the core would mix
                state.x.add_(state.heard - state.estimate, alpha=self.gamma)
                state.q.copy_(state.x - state.estimate)
                self.compress(state.q, local.workers, state.taken.long())
                state.estimate.add_(state.q)
                sent = True
            yield exchange
        if sent:
            state.heard.add_(state.q)
        state.taken.add_(1)

    def compress(self, rows, workers, taken):
        """Every row becomes what its codec makes of it."""
        from aldsgd.method.codecs import uniform

        if self.codec is None:
            return
        for i, row in enumerate(rows):
            drawn = uniform(self.seed, workers[i : i + 1], taken[i], len(row)) if self.codec.random else None
            self.codec.compress_(row, drawn)


@dataclass(frozen=True)
class Compressed(OnCore, PositiveWeights):
    """Options of gossip of compressed messages; those of its core join them."""

    compressor: str = option("topk", "how model differences are compressed", COMPRESSORS)
    share: float = option(
        0.1,
        "with --compressor topk or randomk, the fraction of the entries that are sent",
        when=lambda o: o.compressor in ("topk", "randomk"),
    )
    bits: int = option(
        4, "with --compressor qsgd, the bits per level, not counting the sign", when=lambda o: o.compressor == "qsgd"
    )

    def inside(self):
        return {"weights": self.weights}

    def used(self):
        return {name: value for name, value in super().used().items() if name != "weights"}

    def further(self, setting):
        from aldsgd.method.codecs import QSGD, RandomSparse, Sign, Sparse

        if not (0 < self.share < 1 and 1 <= self.bits <= 8):
            raise ConfigError(f"share = {self.share} must be above 0 and below 1, and bits = {self.bits} from 1 to 8")
        made = {
            "topk": Sparse(self.share),
            "randomk": RandomSparse(self.share),
            "sign": Sign(),
            "qsgd": QSGD(self.bits),
        }
        return {"codec": made[self.compressor]}


METHOD = Method.of("choco", "CHOCO-SGD", CHOCO, Compressed, place=170)
