"""A program of 3b9a5476 that changes every method of that release in each way that its hooks and steps allowed.

``python derived.py``, with the release and ``tests/released`` on PYTHONPATH, wrote ``derived.json``: the trajectory of
each change and method, for those combinations that the release accepted.
"""

import json
import math
import warnings
from dataclasses import replace
from pathlib import Path

from aldsgd.algorithm import Wrapper
from methods import builders, trajectory

from aldsgd import ALDSGD, Exchange, Gossip, Pairs, Step
from baselines.local_sgd import LocalSteps


class ExtendsMove:
    def move(self, step, state, gradients, local):
        super().move(step, state, gradients.clamp(-0.5, 0.5), local)
        state.x.mul_(0.97)


class ReplacesMove:
    def move(self, step, state, gradients, local):
        local(gradients.sign())


class ExtendsTheOtherHooks:
    def observe(self, step, state):
        state.x.add_(0.01)
        super().observe(step, state)

    def before_sending(self, step, exchange, state, local):
        state.x.mul_(0.99)
        super().before_sending(step, exchange, state, local)
        state.x.add_(0.02)

    def settle(self, step, state, local):
        state.x.mul_(0.98)
        super().settle(step, state, local)
        state.x.sub_(0.03)


class ReplacesSettle:
    def settle(self, step, state, local):
        state.x.mul_(0.98)


class RebuildsStep:
    def step(self, t):
        step = super().step(t)
        return Step(step.before, step.after, step.losses, step.judge, step.acting)


class MovesThroughHelper(Wrapper):
    def move(self, step, state, gradients, local):
        self.clipped(step, state, gradients, local)

    def clipped(self, step, state, gradients, local):
        self.core.move(step, state, gradients.clamp(-0.5, 0.5), local)


class ExchangesTwice(Wrapper):
    def around(self, step):
        return replace(step, after=step.after * 2)


class ExchangesFirst(Wrapper):
    def around(self, step):
        return replace(step, before=(Exchange(Pairs((((0, 1), (2, 3)),)), Gossip(0.2)), *step.before))


def mixed_in(mixin):
    def derive(method):
        method.__class__ = type(mixin.__name__, (mixin, type(method)), {})
        return method

    return derive


def set_on_instance(method):
    move = method.move
    method.move = lambda step, state, gradients, local: move(step, state, gradients.tanh(), local)
    return method


def set_on_class_later(method):
    base = type(method)
    method.__class__ = type("Later", (base,), {})
    type(method).settle = lambda self, step, state, local: (base.settle(self, step, state, local), state.x.mul_(0.9))
    return method


CHANGES = {
    "extends move": mixed_in(ExtendsMove),
    "replaces move": mixed_in(ReplacesMove),
    "extends the other hooks": mixed_in(ExtendsTheOtherHooks),
    "replaces settle": mixed_in(ReplacesSettle),
    "rebuilds the step": mixed_in(RebuildsStep),
    "set on the instance": set_on_instance,
    "set on the class later": set_on_class_later,
    "wrapper with a helper": MovesThroughHelper,
    "exchanges twice": ExchangesTwice,
    "exchanges first": ExchangesFirst,
    "inside local steps": lambda method: LocalSteps(mixed_in(ExtendsMove)(method), tau=2),
    "inside AL-DSGD": lambda method: ALDSGD(mixed_in(ExtendsTheOtherHooks)(method), judge="average"),
    "inside AL-DSGD, printed order": lambda method: ALDSGD(method, order="printed"),
}

if __name__ == "__main__":
    warnings.simplefilter("ignore")
    results = {change: {} for change in CHANGES}
    for name, build in builders().items():
        for change, apply in {} if build().asynchronous else CHANGES.items():
            try:
                value = trajectory(apply(build()))
            except Exception:
                continue
            if math.isfinite(value):
                results[change][name] = float(f"{value:.10g}")
    Path(__file__).with_suffix(".json").write_text(json.dumps(results, indent=0) + "\n")
