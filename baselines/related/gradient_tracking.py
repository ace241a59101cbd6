"""Gradient tracking (Di Lorenzo and Scutari 2016, arXiv 1602.00591; Nedic et al. 2017, arXiv 1607.03218).

Y follows the mean gradient: mean Y = mean G at every step, for every W whose columns sum to one. Y_0 = G_0.

    combine while adapting:  X <- W X - eta Y,    Y <- W Y + G_new - G_old
    adapt, then combine:     X <- W (X - eta Y),  Y <- W Y + G_new - G_old

Two rows are sent in one message, so X and Y meet over the same links where graphs take turns. The form that also mixes
the new difference, Y <- W (Y + G_new - G_old), needs two rounds one after the other at each step, and is not here.
"""

from dataclasses import replace
from typing import Annotated

from aldsgd.method.algorithm import Wrapper
from aldsgd.method.catalogue import Method, Option
from aldsgd.method.gossip_arguments import FORMS
from aldsgd.method.step import Step

from ..dpsgd import PositiveWeights

Form = Annotated[
    str,
    Option("in gradient tracking, the order of the update: adapt_then_combine or combine_while_adapt", choices=FORMS),
]


class GradientTracking(Wrapper):
    """Gradient tracking on top of the gossip method ``core``. ``form`` is as for ``DPSGD``."""

    own, moves, positive = {"y": "row", "g": "row"}, True, True
    follows_gradients = True

    def __init__(self, core, form: Form = "combine_while_adapt"):
        self.form = form
        super().__init__(core)

    def around(self, step):
        both = replace(self.mixing(step), payload=("x", "y"))
        return Step(before=both) if self.form == "combine_while_adapt" else Step(after=both)

    def update(self, step, state, gradients, local):
        yield from step.before
        state.y.add_(gradients).sub_(state.g)
        state.g.copy_(gradients)
        local(state.y)
        yield from step.after


METHOD = Method.of("gt", "gradient tracking", GradientTracking, PositiveWeights, place=120)
