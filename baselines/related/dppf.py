"""Distributed pull-push force, DPPF (Dimlioglu, Choromanska 2025, arXiv 2507.20424): workers are pulled toward their
mean, while a second force pushes them away from it. The rule was written from memory.

Every tau steps, with a = mean of x:

    x_i <- x_i + alpha (a - x_i) + lambda (x_i - a) / ||x_i - a||

so that workers keep apart: without gradients every gap ||x_i - a|| tends to lambda / alpha. lambda = 0 is elastic
averaging, alpha = 1 with lambda = 0 local SGD. At consensus there is no direction to push along: 0/0 = 0, so that
workers must differ, by data or by start. A gap no larger than the rounding of the mean is such a case.

Traffic: one all-reduce, 2 (n - 1) P.
"""

from typing import Annotated

from aldsgd.graphs.links import AllReduce
from aldsgd.method.algorithm import Algorithm
from aldsgd.method.catalogue import Method, Option
from aldsgd.method.step import Exchange, Step
from aldsgd.support.errors import checked_numbers

from ..arguments import Period, Pull

Push = Annotated[
    float,
    Option(
        "DPPF's push away from the mean (lambda); a worker's distance from the mean approaches the ratio push/pull",
        checked_numbers,
    ),
]


class DPPF(Algorithm):
    """DPPF: n workers are pulled toward their mean and also pushed away by ``push``, a distance in parameter space.

    We do not know the values that its paper uses, so the defaults are ours.
    """

    state = {"mean": "row"}
    described = ("alpha", "push", "tau")

    def __init__(self, n: int, alpha: Pull = 0.1, push: Push = 0.1, tau: Period = 4):
        self.n, self.alpha, self.push, self.tau = n, alpha, push, tau
        self.exchange = Step(after=Exchange(AllReduce(n), payload=("mean",)))

    def step(self, t):
        return self.exchange if (t + 1) % self.tau == 0 else Step()

    def update(self, step, state, gradients, local):
        yield from step.before
        local(gradients)
        if step.after:
            state.mean.copy_(state.x)
            yield from step.after
            gap = state.x - state.mean
            size = gap.norm(dim=1, keepdim=True)
            rounding = self.n * 2.0 ** (-52 if gap.element_size() == 8 else -23)
            nowhere = size <= rounding * state.mean.norm(dim=1, keepdim=True)
            push = (self.push / size).masked_fill(nowhere, 0.0)
            state.x.add_(gap * (push - self.alpha))


METHOD = Method.of("dppf", "DPPF", DPPF)
