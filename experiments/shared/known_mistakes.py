"""What codes of others got wrong in methods of this kind, or do in another form, as runs of the reference that do the
same."""

from collections.abc import Iterator
from dataclasses import replace
from itertools import permutations
from typing import Any

import torch

from aldsgd.method.catalogue import choices_of
from aldsgd.method.step import ALONE, Exchange, Step
from baselines.discovery import METHODS, module_of
from experiments.running.configuration import RunConfig
from experiments.shared.reference import EPOCH, Problem, Run, Watched, gossip_of

#: Options that say which form of a method it is.
FORMS = ("form", "weights", "order", "candidates", "norms", "score")


class WithStart(Run):
    def models(self) -> Iterator[tuple[list, dict[str, list]]]:
        yield self.problem.start.repeat(self.algorithm.n + self.algorithm.centres, 1).tolist(), {}
        yield from super().models()


class Opposite(Run):
    """Moves up."""

    def gradients(self, x: torch.Tensor, t: int) -> torch.Tensor:
        return -super().gradients(x, t)


class OppositeOuter(Run):
    """Takes its outer step the wrong way."""

    def __init__(self, config: RunConfig, problem: Problem):
        super().__init__(config, problem)
        self.algorithm.nu = -self.algorithm.nu  # type: ignore[attr-defined]


class HeavyBall(Run):
    """Takes DiLoCo's outer step along the momentum alone, as heavy ball does, not Nesterov's."""

    def __init__(self, config: RunConfig, problem: Problem):
        super().__init__(config, problem)
        method: Any = self.algorithm
        nesterov = method.update

        def update(step: Step, state: Any, *others: Any) -> Iterator[Exchange]:
            old = state.u.clone()
            yield from nesterov(step, state, *others)
            if step.after:
                state.z.add_(method.nu * method.mu * (state.u - old))
                state.x.copy_(state.z)

        method.update = update


def early(steps: int) -> type[Run]:
    """A run whose exchanges come so many steps too soon, or, below zero, too late."""
    return type("Early", (Run,), {"step": lambda self, t: self.algorithm.step(t + steps) if t >= -steps else ALONE})


class LateRate(Run):
    late = 1


class OtherOrder(Run):
    """Mixes before the local step what should be mixed after it, or the other way round."""

    def step(self, t: int) -> Step:
        step = super().step(t)
        return replace(step, before=step.after, after=step.before)


class MixedMomentum(Run):
    """Mixes the momentum as it does the models."""

    def step(self, t: int) -> Step:
        step, own = super().step(t), [name for name in ("m", "u") if name in self.algorithm.state]
        return replace(step, after=tuple(replace(e, payload=(*e.payload, *own)) for e in step.after))

    def mixed(self, step: Step, buffer: torch.Tensor) -> None:
        for matrix in gossip_of(self.algorithm, 0):
            buffer.copy_(buffer.new_tensor(matrix) @ buffer)


def without(lost: set[tuple[int, int]], kept: bool) -> type[Run]:
    """A run in which the first of each pair does not hear the second; what that would count goes to itself, if kept."""

    class Deaf(Watched):
        def mix(self, models: torch.Tensor, rows: torch.Tensor, hood: Any, codec: Any = None) -> None:
            ends = zip(hood.row.tolist(), hood.col.tolist(), strict=True)
            left_out = torch.tensor([end in lost for end in ends])
            own = torch.zeros(len(models)).to(rows).index_add(0, hood.row, rows * left_out)[hood.row]
            rows = rows.masked_fill(left_out, 0.0) + own * hood.itself * kept
            super().mix(models, rows, hood, codec)

        def average(self, models: torch.Tensor) -> None:
            heard = [i for i in range(len(models)) if (i, i) not in lost]
            models.copy_(models[heard].mean(dim=0))

    return type("Without", (Run,), {"network": Deaf})


def explanations(config: RunConfig) -> Iterator[tuple[str, type[Run], RunConfig]]:
    """What a code may do in place of a method: its name, and the kind of run and the configuration that do it."""
    yield from ((name, Run, other) for name, other in forms(config))
    yield from ((f"known mistake: {name}", kind, config) for name, kind in mistakes(config))


def forms(config: RunConfig) -> Iterator[tuple[str, RunConfig]]:
    """What is right in itself, by name: other methods of the same file, and other forms."""
    used = {name: value for _, chosen in config.parts for name, value in chosen.used().items()}
    for name, entry in METHODS.items():
        if name != config.method and not entry.asynchronous and module_of(name) == module_of(config.method):
            shared = {key: value for key, value in used.items() if key in entry.defaults}
            yield f"it is {name}, {entry.label}", replace(config, method=name, options=shared)
    for entry, chosen in config.parts:
        for name in FORMS:
            known = entry.options.__dataclass_fields__.get(name)
            for other in choices_of(known.metadata) or () if known else ():
                if other != getattr(chosen, name):
                    yield f"it is the form with {name} = {other}", config.but(**{name: other})


def mistakes(config: RunConfig) -> Iterator[tuple[str, type[Run]]]:
    """The run that makes a mistake, by name; it fails where the method cannot make that one."""
    algorithm = config.algorithm(EPOCH)
    yield "the start is listed as the first step", WithStart
    yield "the sign of the gradient", Opposite
    yield "the sign of the outer gradient", OppositeOuter
    yield "the outer momentum is heavy ball, not Nesterov's", HeavyBall
    yield "the schedule is one step late", early(-1)
    yield from ((f"the schedule is {k} step{'s' * (k > 1)} early", early(k)) for k in (1, 2, 3))
    yield "the learning rate is one step late", LateRate
    first = any(algorithm.step(t).before for t in range(2))
    yield f"models are mixed {'after' if first else 'before'} the local step", OtherOrder
    yield "the momentum is mixed with the models", MixedMomentum
    for a, b in permutations(range(algorithm.n), 2):
        for kept in (True, False):
            yield f"worker {a} does not hear worker {b}", without({(a, b)}, kept)
            if a < b:
                yield f"workers {a} and {b} do not exchange", without({(a, b), (b, a)}, kept)
    for a in range(algorithm.n):
        yield f"worker {a} is missing from the mean", without({(a, a)}, False)
