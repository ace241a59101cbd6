"""LSGD with two defects of its authors' code (yunfei-teng/LSGD), to measure their effect.

The running loss is a mean over a window of tau_local batches that is filled with zeros at first and never emptied, so
that whoever has seen fewer batches looks better, until all have seen as many. And after a test the snapshot of the
leader of all is overwritten by what was tested, the mean of the group: s_all <- mean of x_i in the group.
"""

from dataclasses import replace
from inspect import signature

from aldsgd.graphs.links import Broadcast, Reduce
from aldsgd.method.catalogue import Method, Options, Setting, built
from aldsgd.method.step import Exchange, Gossip, Uniform
from aldsgd.support.errors import checked_counts

from . import lsgd
from .lsgd import LSGD


class ReleasedLSGD(LSGD):
    """LSGD with two defects of its authors' code, to measure their effect.

    ``tested_every`` is the number of exchanges between evaluations, each of which follows an exchange. The other
    arguments are as for ``LSGD``. An evaluation averages the models within a group, which counts as traffic.
    """

    described = (*LSGD.described, "tested_every")

    def __init__(self, *arguments, tested_every=1, **named):
        super().__init__(*arguments, **named)
        checked_counts(dict(tested_every=tested_every))
        self.tested_every, self.state = tested_every, self.state | {"mean": "row"}
        first = tuple(part[0] for part in self.parts)
        down = Exchange(Broadcast(self.parts, first), Gossip(1.0), ("mean",))
        self.test = (Exchange(Reduce(self.parts, first), Uniform(), ("mean",)), down)

    def step(self, t):
        step = super().step(t)
        tested = step.after and self.exchanges(t + 1) % self.tested_every == 0
        return replace(step, after=step.after + self.test) if tested else step

    def batches(self, seen):
        return self.period

    def follow(self, exchanges, state):
        led = tuple(exchange for exchange in exchanges if exchange not in self.test)
        super().follow(led, state)
        if led != exchanges:
            for exchange in led:  # a pull is linear: the mean of the pulled is the pulled mean
                (name,) = exchange.payload
                state.mean.lerp_(getattr(state, name), self.pulls[name][0])
            state.leader.copy_(state.mean)


def _build(o: Options, s: Setting) -> ReleasedLSGD:
    def by_place(n: int, **others: object) -> ReleasedLSGD:  # as checkpoints know them
        return ReleasedLSGD(n, *others.values())

    made = built(by_place, o, s, tuple(signature(LSGD).parameters.values()))
    made.tested_every = max(1, s.steps_per_epoch // made.period)
    return made


METHOD = Method("lsgd_released", "LSGD (released code)", _build, lsgd.METHOD.options, graph=False)
