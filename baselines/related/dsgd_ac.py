"""DSGD-AC, adaptive consensus (arXiv 2602.02899 and its authors' code): gossip that weakens as the learning rate falls.

    X <- (1 - gamma) X + gamma W X - eta D,   gamma = 1 up to start_epoch, then (eta_t / eta_start)^power

eta_start is the largest rate since start_epoch: where there is a warm-up, that at its end. The exchange is that of
D-PSGD, combine while adapting, which it is at power = 0 or a constant rate; the mean moves by -eta mean D whatever
gamma is. With a rate that drops by ten, power = 3 makes gamma 0.001 at the first drop. Under AL-DSGD W is its matrix C,
so that leaders fade as well.
"""

from dataclasses import dataclass, field
from typing import Annotated

from aldsgd.method.algorithm import Wrapper
from aldsgd.method.catalogue import Method, Option, Variant, option
from aldsgd.method.step import Step
from aldsgd.support.errors import ConfigError, checked_numbers

from ..dpsgd import PositiveWeights

Power = Annotated[
    float,
    Option(
        "DSGD-AC's gossip strength gamma is proportional to the learning rate raised to this power", checked_numbers
    ),
]


@dataclass(frozen=True)
class Fading(Step):
    """A step whose gossip follows the rate, from the start on."""

    fades: bool = field(default=True, repr=False)


class AdaptiveConsensus(Wrapper):
    """DSGD-AC: the gossip of the method ``core``, weakened as the learning rate falls.

    ``start`` is the first step at which the gossip strength gamma may fall below 1.
    """

    own, moves, positive = {"y": "row", "start": "number"}, True, True
    leads_first = True
    fixed_arguments = (*Wrapper.fixed_arguments, "start")

    def __init__(self, core, power: Power = 3.0, start=0):
        checked_numbers(dict(start=start))
        self.power, self.start, self.tells_time = power, start, start > 0
        super().__init__(core)

    def step(self, t):
        return Fading(before=self.mixing(self.core.step(t)), fades=t >= self.start)

    def _fades(self, step):
        """Whether gamma follows the rate in a step, which a subclass or a wrapper may have rebuilt as a plain one."""
        if isinstance(step, Fading):
            return step.fades
        if step.before and self.start > 0:
            raise ConfigError("DSGD-AC with a start needs its own steps; change them with dataclasses.replace")
        return bool(step.before)

    def update(self, step, state, gradients, local):
        state.y.copy_(state.x)
        yield from step.before
        if self._fades(step):
            # Of several groups of parameters the first one's, as all follow one schedule.
            lr = local.lr if isinstance(local.lr, float) else local.lr.view(len(state.x), -1)[:, :1]
            state.start.clamp_(min=lr)
            gamma = (lr / state.start).nan_to_num(1.0).pow(self.power)  # as long as the rate is zero, 1
            state.x.copy_((state.x - state.y).mul_(gamma).add_(state.y))
        local(gradients)
        yield from step.after


@dataclass(frozen=True)
class Started(PositiveWeights):
    """Options of DSGD-AC beside its power."""

    start_epoch: int = option(0, "epoch from which DSGD-AC's gossip strength gamma falls with the learning rate")

    def further(self, setting):
        return {"start": self.start_epoch * setting.steps_per_epoch}


METHOD = Method.of(
    "dsgd_ac",
    "DSGD-AC",
    AdaptiveConsensus,
    Started,
    core=True,
    place=140,
    variants={
        "DSGD-AC": Variant({"method": "dsgd_ac", "weights": "equal"}, None),
        "DSGD-AC, Metropolis": Variant({"method": "dsgd_ac", "weights": "metropolis"}, None),
    },
)
