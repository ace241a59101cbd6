"""The hooks that the methods of 3b9a5476 had, for classes of that time that call them through ``super()``.

Where one hook ended and the next began cannot be read from today's ``update``, so the code is kept as it was released.
It runs only for methods that have hooks of the user's (``aldsgd.compat.hooks``). One correction is included: a method
inside an outer step or a merge ends its own step first. Each class here lends its functions to the method of the same
name, and a test checks that they compute the same as that method's ``update``.
"""

import math
import sys
from collections.abc import Callable
from typing import Any

from aldsgd.method.step import Exchange, Step


def released_hooks(kind: type) -> dict[str, Callable[..., Any]] | None:
    """Return the hooks that a class of this package had in its own body, or None if it was no such method."""
    source = globals().get(kind.__name__)
    if not (isinstance(source, type) and source.__module__ == __name__):
        return None
    if kind.__name__ == "ALDSGD" and not hasattr(kind, "_note_losses"):  # the paper's method has no judge
        return None
    return {name: hook for name, hook in vars(source).items() if not name.startswith("_")}


def library_class(method: Any, name: str) -> Any:
    """Return the base class of a method that this package defines under a name."""
    return next(kind for kind in type(method).__mro__ if kind.__name__ == name and kind.__module__[:7] == "aldsgd.")


def above(method: Any, name: str) -> Any:
    """Return what ``super()`` is inside the method class of that name."""
    return super(library_class(method, name), method)


def module(method: Any, name: str) -> Any:
    """Return the module of the method class of that name. It imports this one, so it cannot be imported here."""
    return sys.modules[library_class(method, name).__module__]


def ended_cores(state: Any) -> set[int]:
    """Return the ``id`` of each wrapper whose core has ended the current step."""
    return vars(state).setdefault("ended cores", set())  # type: ignore[no-any-return]


def end_core(wrapper: Any, step: Step, state: Any, local: Any) -> None:
    """Call ``settle`` of a wrapper's core, once in a step."""
    if id(wrapper) not in ended_cores(state):
        ended_cores(state).add(id(wrapper))
        wrapper.core.settle(wrapper._split(step)[0], state, local)


class Algorithm:
    def observe(self: Any, step: Step, state: Any) -> None:
        pass

    def move(self: Any, step: Step, state: Any, gradients: Any, local: Any) -> None:
        local(gradients)

    def before_sending(self: Any, step: Step, exchange: Exchange, state: Any, local: Any) -> None:
        pass

    def settle(self: Any, step: Step, state: Any, local: Any) -> None:
        pass


class Wrapper:
    def observe(self: Any, step: Step, state: Any) -> None:
        self.core.observe(step, state)

    def move(self: Any, step: Step, state: Any, gradients: Any, local: Any) -> None:
        self.core.move(step, state, gradients, local)

    def before_sending(self: Any, step: Step, exchange: Exchange, state: Any, local: Any) -> None:
        self.core.before_sending(step, exchange, state, local)

    def settle(self: Any, step: Step, state: Any, local: Any) -> None:
        self.core.settle(step, state, local)


class ALDSGD:
    def observe(self: Any, step: Step, state: Any) -> None:
        above(self, "ALDSGD").observe(step, state)
        self._note_losses(state)

    def move(self: Any, step: Step, state: Any, gradients: Any, local: Any) -> None:
        self._note_gradients(state, gradients)
        above(self, "ALDSGD").move(step, state, gradients, local)


class LocalSteps:
    def observe(self: Any, step: Step, state: Any) -> None:
        self.core.observe(self._split(step)[0], state)

    def move(self: Any, step: Step, state: Any, gradients: Any, local: Any) -> None:
        self.core.move(self._split(step)[0], state, gradients, local)

    def before_sending(self: Any, step: Step, exchange: Exchange, state: Any, local: Any) -> None:
        inner, added = self._split(step)
        if any(exchange is each for each in added):
            end_core(self, step, state, local)
        self.core.before_sending(inner, exchange, state, local)

    def settle(self: Any, step: Step, state: Any, local: Any) -> None:
        end_core(self, step, state, local)


class OuterStep:
    observe, move, before_sending = LocalSteps.observe, LocalSteps.move, LocalSteps.before_sending

    def settle(self: Any, step: Step, state: Any, local: Any) -> None:
        end_core(self, step, state, local)
        if self._split(step)[1]:
            self._outer_step(state, local)


class SparseLoCo:
    def before_sending(self: Any, step: Step, exchange: Exchange, state: Any, local: Any) -> None:
        above(self, "SparseLoCo").before_sending(step, exchange, state, local)
        if exchange == self.sparse:
            self._compress(state)


class StreamingDiLoCo:
    def before_sending(self: Any, step: Any, exchange: Exchange, state: Any, local: Any) -> None:
        above(self, "StreamingDiLoCo").before_sending(step, exchange, state, local)
        if exchange == self.sending:
            x, _, _ = self.part(step.sent, state)
            state.sent[:, : x.shape[1]] = x

    def settle(self: Any, step: Any, state: Any, local: Any) -> None:
        end_core(self, step, state, local)
        if step.merged is not None:
            x, z, u = self.part(step.merged, state)
            module(self, "OuterStep").nesterov(z, u, z - state.sent[:, : x.shape[1]], self.nu, self.mu)
            x.lerp_(z, 1 - self.keep)


class DFedSAM:
    def move(self: Any, step: Step, state: Any, gradients: Any, local: Any) -> None:
        here = state.x.clone()
        slope = gradients - local.decay * here
        state.x.add_(slope * (self.rho / (slope.norm(dim=1, keepdim=True) + 1e-12)))
        gradients = local.again() + local.decay * here
        state.x.copy_(here)
        above(self, "DFedSAM").move(step, state, gradients, local)


def sends(step: Step) -> bool:
    """Return whether CHOCO-SGD sends its compressed difference in a step."""
    return any("q" in exchange.payload for exchange in step.after)


class CHOCO:
    def move(self: Any, step: Step, state: Any, gradients: Any, local: Any) -> None:
        above(self, "CHOCO").move(step, state, gradients, local)
        if sends(step):
            state.x.add_(state.heard - state.estimate, alpha=self.gamma)
            state.q.copy_(state.x - state.estimate)
            self.compress(state.q, local.workers, state.taken.long())
            state.estimate.add_(state.q)
        state.taken.add_(1)

    def settle(self: Any, step: Step, state: Any, local: Any) -> None:
        if sends(step):
            state.heard.add_(state.q)
        above(self, "CHOCO").settle(step, state, local)


class BEER:
    def move(self: Any, step: Step, state: Any, gradients: Any, local: Any) -> None:
        gained = self.news(state, gradients)
        state.g.add_(gained)
        if sends(step):
            state.y.add_(state.y_heard - state.y_estimate, alpha=self.gamma)
        state.y.add_(gained)
        if sends(step):
            state.y_q.copy_(state.y - state.y_estimate).mul_(state.taken > 0)
            self.compress(state.y_q, local.workers, ~state.taken.long())
            state.y_estimate.add_(state.y_q)
        above(self, "BEER").move(step, state, state.y, local)

    def settle(self: Any, step: Step, state: Any, local: Any) -> None:
        if sends(step):
            state.y_heard.add_(state.y_q)
        above(self, "BEER").settle(step, state, local)


class D2:
    def move(self: Any, step: Step, state: Any, gradients: Any, local: Any) -> None:
        local(gradients)
        corrected = state.x + state.c
        state.c.copy_(state.x)
        state.x.copy_(corrected)

    def settle(self: Any, step: Step, state: Any, local: Any) -> None:
        state.c.neg_().add_(state.x)


class DecentLaM:
    def move(self: Any, step: Step, state: Any, gradients: Any, local: Any) -> None:
        state.old.copy_(state.x)
        local(gradients)

    def settle(self: Any, step: Step, state: Any, local: Any) -> None:
        lr = module(self, "Algorithm").by_row(local.lr, "DecentLaM")
        state.m.mul_(self.beta).add_((state.old - state.x).div_(lr))
        state.x.copy_(state.old).sub_(state.m * lr)


class QuasiGlobal:
    def move(self: Any, step: Step, state: Any, gradients: Any, local: Any) -> None:
        state.old.copy_(state.x)
        direction = gradients + self.beta * state.m
        local(gradients + self.beta * direction if self.nesterov else direction)

    def settle(self: Any, step: Step, state: Any, local: Any) -> None:
        state.old.sub_(state.x).div_(module(self, "Algorithm").by_row(local.lr, "quasi-global momentum"))
        state.m.lerp_(state.old, 1 - self.beta)


class DeMuon:
    def move(self: Any, step: Step, state: Any, gradients: Any, local: Any) -> None:
        state.v.sub_(state.m)
        state.m.lerp_(gradients, 1 - self.beta)
        state.v.add_(state.m)
        if all(exchange.rule is None for exchange in step.after):
            local(module(self, "DeMuon").orthogonal(state.v, local.shapes))

    def before_sending(self: Any, step: Step, exchange: Exchange, state: Any, local: Any) -> None:
        if exchange.payload == ("x",) and exchange.rule is not None:
            local(module(self, "DeMuon").orthogonal(state.v, local.shapes))


class AdaptiveConsensus:
    def move(self: Any, step: Step, state: Any, gradients: Any, local: Any) -> None:
        if step.before and step.before[-1].payload == ("y",):
            lr = local.lr if isinstance(local.lr, float) else local.lr.view(len(state.x), -1)[:, :1]
            state.start.clamp_(min=lr)
            gamma = (lr / state.start).nan_to_num(1.0).pow(self.power)
            state.x.add_((state.y - state.x).mul_(gamma))
        local(gradients)

    def settle(self: Any, step: Step, state: Any, local: Any) -> None:
        state.y.copy_(state.x)


class ExactDiffusion:
    def move(self: Any, step: Step, state: Any, gradients: Any, local: Any) -> None:
        state.m.lerp_(gradients, 1 - self.beta)
        correction = state.x - state.y
        local(state.m)
        state.y.copy_(state.x)
        state.x.add_(correction)


class GradientTracking:
    def move(self: Any, step: Step, state: Any, gradients: Any, local: Any) -> None:
        state.y.add_(gradients).sub_(state.g)
        state.g.copy_(gradients)
        local(state.y)


class MomentumTracking:
    def move(self: Any, step: Step, state: Any, gradients: Any, local: Any) -> None:
        if step.after:
            state.y.copy_(gradients)
            state.g.copy_(gradients)
        else:
            above(self, "MomentumTracking").move(step, state, gradients + self.beta * state.g, local)

    def settle(self: Any, step: Step, state: Any, local: Any) -> None:
        if step.after:
            state.g.add_(state.g - state.y, alpha=self.beta / (1 - self.beta))
            local(state.y)


class KGT:
    def move(self: Any, step: Step, state: Any, gradients: Any, local: Any) -> None:
        direction = gradients + state.c
        state.z.add_(direction, alpha=1 / self.tau)
        local(direction)
        if step.after:
            state.c.sub_(state.z)
            state.x.copy_(state.start.lerp_(state.x, self.nu))

    def settle(self: Any, step: Step, state: Any, local: Any) -> None:
        if step.after:
            state.c.add_(state.z)
            state.z.zero_()
            state.start.copy_(state.x)


class PushSum:
    def move(self: Any, step: Step, state: Any, gradients: Any, local: Any) -> None:
        rest = state.x * (state.w - 1)
        local(gradients)
        state.x.add_(rest)

    def settle(self: Any, step: Step, state: Any, local: Any) -> None:
        state.x.div_(state.w)


class RelaySGD:
    def move(self: Any, step: Step, state: Any, gradients: Any, local: Any) -> None:
        local(gradients)
        for own, received in zip((state.x, 1), self.received(state), strict=True):
            everything = own + sum(received)
            for box in received:
                box.neg_().add_(everything)

    def settle(self: Any, step: Step, state: Any, local: Any) -> None:
        sums, counts = map(sum, self.received(state))
        state.x.mul_(self.n - counts).add_(sums).div_(self.n)


class NoLoCo:
    def move(self: Any, step: Step, state: Any, gradients: Any, local: Any) -> None:
        local(gradients)
        state.pair.copy_(state.z)

    def settle(self: Any, step: Step, state: Any, local: Any) -> None:
        if step.after:
            state.m.mul_(self.mu).add_(self.nu * ((state.x - state.pair) + (state.pair - state.z)))
            state.z.add_(state.m)
            state.x.copy_(state.z)


class EAMSGD:
    def move(self: Any, step: Step, state: Any, gradients: Any, local: Any) -> None:
        before = state.x.clone()
        local(gradients)
        state.velocity.mul_(self.delta).add_(state.x - before)
        state.place.add_(state.velocity)
        state.x.copy_(state.place).add_(state.velocity, alpha=self.delta)


class DPPF:
    def move(self: Any, step: Step, state: Any, gradients: Any, local: Any) -> None:
        local(gradients)
        if step.after:
            state.mean.copy_(state.x)

    def settle(self: Any, step: Step, state: Any, local: Any) -> None:
        if step.after:
            gap = state.x - state.mean
            size = gap.norm(dim=1, keepdim=True)
            rounding = self.n * 2.0 ** (-52 if gap.element_size() == 8 else -23)
            nowhere = size <= rounding * state.mean.norm(dim=1, keepdim=True)
            push = (self.push / size).masked_fill(nowhere, 0.0)
            state.x.add_(gap * (push - self.alpha))


class GRAWA:
    def move(self: Any, step: Step, state: Any, gradients: Any, local: Any) -> None:
        if self.norms == "training" or step.after:
            self.measure(state, gradients - local.decay * state.x)
        if self.norms == "training" or not step.after:
            local(gradients)
            state.x.lerp_(state.centre, self.p2 / self.tau)
        if step.after:
            state.weight.copy_(1 / state.norm.clamp_min(1e-30))
            state.centre.copy_(state.x)
            for part, weight in self.parts(state):
                part.mul_(weight)

    def settle(self: Any, step: Step, state: Any, local: Any) -> None:
        if step.after:
            for part, weight in self.parts(state):
                part.div_(weight)
            state.x.lerp_(state.centre, self.c2)
            if self.norms == "training":
                state.norm.zero_()


class LSGD:
    def move(self: Any, step: Step, state: Any, gradients: Any, local: Any) -> None:
        local(gradients)
        who = slice(None) if local.acting is None else local.acting
        for name, (_, prox) in self.pulls.items():
            state.x[who] = state.x[who].lerp(getattr(state, name)[who], prox)
        state.window[who] = state.window[who].roll(-1, dims=1)
        state.window[who, -1] = state.losses[who]
        state.seen[who] += 1
        mean = state.window.sum(dim=1, keepdim=True) / self.batches(state.seen)
        state.loss.copy_(mean.masked_fill(state.seen == 0, math.inf))
        for exchange in step.after:
            getattr(state, exchange.payload[0]).copy_(state.x)

    def settle(self: Any, step: Step, state: Any, local: Any) -> None:
        self.follow(step.after, state)


class LSGDPlus:
    def move(self: Any, step: Step, state: Any, gradients: Any, local: Any) -> None:
        old, memory = state.x.clone(), module(self, "LSGDPlus").MEMORY
        local(gradients)
        state.x.lerp_(state.centre, self.p / self.tau)
        now = ((old - state.x) * gradients).sum(dim=1) if self.score == "drop" else state.losses
        state.running.mul_(memory).add_(now[:, None], alpha=1 - memory)
        if step.after:
            state.centre.copy_(state.x)
            state.leader.copy_(state.x)

    def settle(self: Any, step: Step, state: Any, local: Any) -> None:
        if step.after:
            shift = self.lead * (state.leader - state.centre)
            state.centre.add_(shift)
            state.x.add_(shift).lerp_(state.centre, self.c)


class WASGD:
    def move(self: Any, step: Step, state: Any, gradients: Any, local: Any) -> None:
        local(gradients)
        state.loss.add_(state.losses[:, None], alpha=1 / self.tau)
        if step.after:
            state.centre.copy_(state.x)

    def settle(self: Any, step: Step, state: Any, local: Any) -> None:
        if step.after:
            state.x.lerp_(state.centre, self.beta)
            state.loss.zero_()
