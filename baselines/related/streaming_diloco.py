"""Streaming DiLoCo (Douillard et al. 2025, arXiv 2501.18512): a variant of DiLoCo that sends one fragment of the model
at a time, while training continues.

Each of F fragments is sent every tau steps, in turn. The mean A of what was sent arrives d steps later, and of what a
worker's has become meanwhile it keeps the share alpha:

    U <- mu U + (Z - A),   Z <- Z - nu (Z - A + mu U),   X <- alpha X + (1 - alpha) Z        (of that fragment)

F = 1, d = 0, alpha = 0 is DiLoCo. A fragment is 1/F of the numbers; there it is some of the layers, in 4 bits a number.
"""

from dataclasses import dataclass, fields
from fractions import Fraction
from typing import Annotated, Any

from aldsgd.graphs.links import AllReduce
from aldsgd.method.catalogue import Inside, Method, Option, Setting, option
from aldsgd.method.step import Exchange, Step
from aldsgd.support.errors import ConfigError, whole

from ..arguments import Period, share
from .outer_step import OuterStep, nesterov

Fragments = Annotated[int, Option("number of fragments of the model, which are sent in turn")]
Delay = Annotated[
    int, Option("number of steps that a fragment is in transit; the modelled time counts this as waiting")
]
Keep = Annotated[float, Option("weight of a worker's own values when a fragment arrives", share)]


@dataclass(frozen=True)
class Turn(Step):
    sent: int | None = None  # the fragment that leaves after this step
    merged: int | None = None  # the one that has arrived


class StreamingDiLoCo(OuterStep):
    """Streaming DiLoCo: the model is synchronised one fragment at a time.

    ``fragments``, ``delay`` and ``keep`` are F, d and alpha in the module docstring. The other arguments, including
    ``nu`` and ``mu``, are those of ``OuterStep``.
    """

    fixed_arguments = (*OuterStep.fixed_arguments, "tau", "delay", "form")

    def __init__(
        self, core: Any, tau: Period = 100, fragments: Fragments = 4, delay: Delay = 1, keep: Keep = 0.5, **outer: Any
    ):
        if not (1 <= whole(fragments, "fragments") <= tau and 0 <= whole(delay, "delay") < tau // fragments):
            raise ConfigError(
                f"fragments = {fragments}, delay = {delay}: each fragment must arrive before the next is sent"
            )
        self.delay, self.keep, self.interval = delay, keep, tau // fragments
        self.turns = {(k + 1) * tau // fragments % tau: k for k in range(fragments)}
        self.sending, self.common = (Exchange(AllReduce(core.n), payload=(name,)) for name in ("sent", "z"))
        super().__init__(core, "diloco", tau, **{"nu": 0.4} | outer)
        self.state, self.lasting = {**self.state, "sent": Fraction(1, fragments)}, (*self.lasting, "sent")

    def step(self, t: int) -> Step:
        merged = self.turns.get((t + 1 - self.delay) % self.tau) if t >= self.delay else None
        step = super().step(t)
        plain = {entry.name: getattr(step, entry.name) for entry in fields(Step)}
        return Turn(**plain, sent=self.turns.get((t + 1) % self.tau), merged=merged)

    def outer(self, t: int) -> tuple[Exchange, ...]:
        leaves = (t + 1) % self.tau in self.turns
        return (self.sending,) * leaves + (self.common,) * (t + 1 == self.interval and not self.same_start)

    def update(self, step: Any, state: Any, gradients: Any, local: Any) -> Any:
        inner, outer = self._split(step)
        yield from self.core.update(inner, state, gradients, local)
        if step.sent is not None:
            x, _, _ = self.part(step.sent, state)
            state.sent[:, : x.shape[1]] = x
        yield from outer
        if step.merged is not None:
            x, z, u = self.part(step.merged, state)
            nesterov(z, u, z - state.sent[:, : x.shape[1]], self.nu, self.mu)
            x.lerp_(z, 1 - self.keep)

    def part(self, k: int, state: Any) -> list:
        """The k-th fragment of X, Z and U."""
        size = state.sent.shape[1]
        return [rows[:, k * size : (k + 1) * size] for rows in (state.x, state.z, state.u)]


@dataclass(frozen=True)
class Outer(Inside):
    """Options of the outer step."""

    nu: float = option(0.4, "outer learning rate")
    mu: float = option(0.9, "outer momentum")

    def further(self, setting: Setting) -> dict[str, Any]:
        return {"nu": self.nu, "mu": self.mu}


METHOD = Method.of("streaming_diloco", "Streaming DiLoCo", StreamingDiLoCo, Outer, place=161)
