"""Gradient-based weighted averaging, MGRAWA and LGRAWA (Dimlioglu, Choromanska 2024, arXiv 2403.04206).

Every tau steps, with A_j a running average of worker j's gradient norm (the sum over the model's tensors of the norm of
each), flat workers count more:

    c = sum_j w_j x_j,    w_j = A_j^-1 / sum_k A_k^-1,    x_i <- (1 - c2) x_i + c2 c

and after each local step x_i <- (1 - p2/tau) x_i + (p2/tau) c with the last c, at first one's own initial model.
LGRAWA does the same with weights of its own for each tensor. Rules and defaults: released code (tolgadimli/GRAWA).

Which gradients: "training", those of the local steps (running average with 0.85 of the old, begun anew at every
exchange: the code's experimental variant, which costs nothing; of LGRAWA it never begins anew there), or "batch", one
more batch before each exchange (0.9^8 of the old; the code's main variant). There the batch comes from the whole
training set; here it is the worker's next one, of its own shard, and no step is taken on it. Norms are without weight
decay. That the code corrects its averages for their start from zero is left out: the factor is the same for all
workers, and cancels.

Traffic: one all-reduce of the weighted models and of the weights, 2 (n - 1) (P + 1).
"""

from functools import partial
from typing import Annotated

from aldsgd.graphs.links import AllReduce
from aldsgd.method.algorithm import Algorithm
from aldsgd.method.catalogue import Method, Option
from aldsgd.method.step import Exchange, Step

from ..arguments import Period, Prox, Pull

#: Share of the old in the running average of the norms.
MEMORY = {"training": 0.85, "batch": 0.9**8}
Norms = Annotated[
    str,
    Option(
        "gradients whose norms determine GRAWA's weights: those of the training steps, or of one extra batch "
        "before each exchange",
        choices=tuple(MEMORY),
    ),
]


class GRAWA(Algorithm):
    """MGRAWA: n workers are pulled toward an average in which workers with smaller gradient norms count more.

    ``layers=True`` gives LGRAWA, which has separate weights for each tensor. The module docstring explains ``norms``.
    """

    described = ("tau", "c2", "p2", "layers", "norms")
    fixed_arguments = (*Algorithm.fixed_arguments, "layers")

    def __init__(
        self, n: int, tau: Period = 32, c2: Pull = 0.5, p2: Prox = 0.01, layers=False, norms: Norms = "training"
    ):
        self.n, self.tau, self.c2, self.p2, self.layers, self.norms = n, tau, c2, p2, layers, norms
        each = "tensors" if layers else "number"
        self.state = {"centre": "row", "weight": each, "norm": each}
        self.exchange = Step(after=Exchange(AllReduce(n), payload=("centre", "weight")))

    def step(self, t):
        period = self.tau + (self.norms == "batch")
        return self.exchange if (t + 1) % period == 0 else Step()

    def begin(self, state):
        state.centre.copy_(state.x)

    def update(self, step, state, gradients, local):
        yield from step.before
        if self.norms == "training" or step.after:
            self.measure(state, gradients - local.decay * state.x)
        if self.norms == "training" or not step.after:
            local(gradients)
            state.x.lerp_(state.centre, self.p2 / self.tau)
        if step.after:  # a weighted mean is the ratio of two means
            state.weight.copy_(1 / state.norm.clamp_min(1e-30))
            state.centre.copy_(state.x)
            for part, weight in self.parts(state):
                part.mul_(weight)
            yield from step.after
            for part, weight in self.parts(state):
                part.div_(weight)
            state.x.lerp_(state.centre, self.c2)
            if self.norms == "training":
                state.norm.zero_()

    def measure(self, state, gradients):
        """Take the norms of ``gradients`` (w, P) into the running average."""
        state.norm.mul_(MEMORY[self.norms])
        for k, part in enumerate(gradients.split(state.sizes, dim=1)):
            place = k if self.layers else 0
            state.norm[:, place].add_(part.norm(dim=1), alpha=1 - MEMORY[self.norms])

    def parts(self, state):
        """Pairs of a part of ``centre`` (w, s), and the weights (w, 1) that belong to it."""
        sizes = state.sizes if self.layers else state.x.shape[1]
        return zip(state.centre.split(sizes, dim=1), state.weight.split(1, dim=1), strict=True)


MODEL = Method.of("mgrawa", "MGRAWA", GRAWA)
LAYERS = Method.of("lgrawa", "LGRAWA", partial(GRAWA, layers=True))
