"""What tells one run from another, so that none goes on from another's checkpoint.

A run is known by what determines its numbers: its settings, its data and who gets which of it, the options of its
method and what this does in its first steps, how its model starts, and its first loss. How any of it is written says
nothing. What is worked out is kept in numbers, which count up to rounding.
"""

import json
import math
import re
import warnings
from collections.abc import Collection, Iterable, Iterator
from contextlib import suppress
from copy import deepcopy
from dataclasses import MISSING, fields, is_dataclass
from inspect import signature
from typing import Any, NamedTuple

import numpy as np
import torch
from torch import Tensor, nn

import aldsgd
from aldsgd.data.datasets import content_hash
from aldsgd.method.algorithm import Algorithm
from aldsgd.method.changes import ASSIGNED
from aldsgd.method.checks import check_step
from aldsgd.method.iteration import State, advance, started
from aldsgd.network.cluster import independence_hint
from aldsgd.network.one_process import LocalNetwork
from aldsgd.support.as_python import digest, ours, plain
from aldsgd.tracking import module_state
from aldsgd.tracking.source_digests import source_digests
from aldsgd.training.settings import Settings
from aldsgd.workers.flat_models import lent, trainable
from aldsgd.workers.optimizer import LocalRule
from aldsgd.workers.virtual_workers import Workers, drawing

#: Longer texts are kept as a hash.
LONGEST = 60
#: Steps that tell what a method does.
FIRST = 8
#: A place in memory, which is another one in each process.
ADDRESS = re.compile(" at 0x[0-9a-fA-F]+")
#: Settings that do not change what a run computes, or are known by something else.
ELSEWHERE = ("device", "engine", "split")


class Option(NamedTuple):
    """One that a run has: its value as JSON holds it, whether a version that lacks it means the same, and whether every
    process must have the same."""

    name: str
    value: Any
    usual: bool
    common: bool


def options_of(name: str, value: Any, usual: Any = ..., own: bool = False, common: bool = True) -> Iterator[Option]:
    """An option, and those that it was made with. Of functions and objects of the user's only what they do counts.

    usual: its default. own: whether it belongs to something of the user's, and so proves nothing alone.
    """
    parts: dict[str, tuple[Any, Any]] = {}
    private: Collection[str] = ()
    known = plain(value)
    if isinstance(value, Algorithm):
        own = not ours(type(value))
        known = next(parent.__name__ for parent in type(value).__mro__ if ours(parent))
        taken, made = signature(type(value).__init__).parameters, vars(value).get("made_with", {})
        parts = {key: (part, taken[key].default if key in taken else part) for key, part in made.items()}
        private = parts if own else value.private
    elif is_dataclass(value) and ours(type(value)):
        known = type(value).__name__
        made = {e.name: e.default if e.default_factory is MISSING else e.default_factory() for e in fields(value)}
        parts = {entry.name: (getattr(value, entry.name), made[entry.name]) for entry in fields(value) if entry.compare}
    elif known is ... and isinstance(value, list | tuple | dict):
        parts = {str(k): (part, ...) for k, part in (value.items() if isinstance(value, dict) else enumerate(value))}
    if known is not ...:
        short = known if len(text := json.dumps(known)) <= LONGEST else digest(text)
        yield Option(name, short, (own or known == plain(usual)) and ASSIGNED not in name, common)
    for key, (part, default) in parts.items():
        yield from options_of(f"{name}.{key}", part, default, own, common and key not in private)


def first_steps(algorithm: Algorithm, settings: Settings, steps: int) -> list[float]:
    """Check the first steps of a method, and ``rehearse`` them."""
    times = range(min(FIRST, settings.epochs * steps))
    with module_state.preserved(algorithm):
        for t in times:
            check_step(algorithm, algorithm.step(t))
        return rehearse(algorithm, settings, steps, times)


def rehearse(algorithm: Algorithm, settings: Settings, steps: int, times: Iterable[int]) -> list[float]:
    """Let a copy of a method take some steps on a small quadratic problem, and return a number for each.

    The list ends at a step that fails, since a method may be written for the tensors of one model alone.
    """
    found: list[float] = []
    n, shapes = algorithm.n, [torch.Size((2, 2)), torch.Size((3,))]
    x = torch.arange(7.0 * (n + algorithm.centres), dtype=torch.float64).view(-1, 7).sin()
    slope, weights = x[:n].cos() + 1.1, x.square() + 0.1

    def gradients() -> Tensor:
        return slope * x[:n] - 0.3

    def losses(models: Tensor, who: Any = slice(None)) -> Tensor:
        return (slope[who] * models.square()).sum(dim=1) + 1

    with warnings.catch_warnings(action="ignore"), drawing("method", 0), suppress(Exception):
        algorithm, network = deepcopy(algorithm), LocalNetwork(n, centres=algorithm.centres)
        state = started(algorithm, x, shapes, State(x=x, second=losses(x[:n]), receiver=lambda who, x: losses(x, who)))
        local = LocalRule(x[:n], range(n), settings, steps, shapes, again=gradients)
        for t in times:
            step, network.step = algorithm.step(t), t
            local.acting = None if step.acting is None else [*step.acting]
            advance(algorithm, step, network, state, gradients(), local, losses(x[:n]))
            local.next()
            found.append(plain((weights * x[:n]).sum()))
    return found


def beginning(workers: Workers, inputs: Tensor, targets: Tensor) -> dict[str, Any]:
    """How the first hosted model starts: its shapes, how large its numbers are, and its loss and gradient on a batch,
    with random layers switched off."""
    model, first = workers.modules[0], list[float]()
    others = [value for value in (*model.parameters(), *model.buffers()) if not value.requires_grad]
    sizes = [value.detach().float().norm().item() for value in others if value.is_floating_point()]
    drawn = [part.p for part in model.modules() if isinstance(part, nn.modules.dropout._DropoutNd)]
    row = workers.parameters[0].clone()
    with (
        warnings.catch_warnings(), drawing("test", workers.seed), workers.losses.tested(), workers.arithmetic.flags(),
        lent(model, row), suppress(Exception),  # a model may be unable to answer now, of which the first test tells
    ):  # fmt: skip
        warnings.simplefilter("ignore")
        model.eval()
        loss = workers.losses(0, model(inputs.clone(memory_format=workers.layout)).to(workers.dtype), targets)
        first.append(loss.item())
        moved = torch.autograd.grad(loss, trainable(model), allow_unused=True)
        first.append(math.hypot(*(gradient.norm().item() for gradient in moved if gradient is not None)))
    return {
        "shapes": digest(str([tuple(value.shape) for value in (*trainable(model), *others)])),
        "drop-out": drawn,
        "model": plain([row.norm().item(), math.hypot(*sizes)]),
        "first loss": plain(first),
    }


def identity_of(trainer: Any) -> dict[str, Any]:
    """What tells this run from others, for its checkpoints (JSON-able)."""
    settings, data, algorithm = trainer.settings, trainer.data, trainer.algorithm
    options = list(options_of("method", algorithm))
    for entry in fields(settings):
        if entry.name not in ELSEWHERE:
            options += options_of(entry.name, getattr(settings, entry.name), entry.default)
    found = {
        "workers": algorithm.n,
        "parameters": trainer.state.x.shape[1],
        "exchanges": first_steps(algorithm, settings, trainer.steps),
        "data": content_hash(data),
        "normalisation": [plain(value if value is None else value.tolist()) for value in (data.mean, data.std)],
        "shards": digest(repr([shard.tolist() for shard in trainer.batches.shards])),
        **{each.name: each.value for each in options},
        **trainer.beginning,
        "defaults": [each.name for each in options if each.usual],
    }
    if callable(settings.schedule):
        rates = trainer.local.rehearse(settings.epochs * trainer.steps)
        found["schedule"] = [sum(rates), rates[-1]]
    return found


def common_options(algorithm: Algorithm) -> dict[str, Any]:
    """What all processes must have made their method with."""
    return {each.name: each.value for each in options_of("method", algorithm) if each.common and "." in each.name}


def method_of(algorithm: Algorithm) -> dict[str, Any]:
    """What every process must hold alike of its method (JSON-able), by the names of a message. How a method of the
    user's weighs what it hears is up to each."""
    with module_state.preserved(algorithm):
        steps = [algorithm.step(t) for t in range(FIRST)]
    sent = [(step.losses, [(each.links, each.payload, each.codec) for each in step.exchanges]) for step in steps]
    exchanges = digest(ADDRESS.sub("", repr(sent)))
    return {"method": type(algorithm).__name__, **common_options(algorithm), "exchanges": exchanges}


def common_of(trainer: Any) -> dict[str, Any]:
    """What every process of a run must hold alike (JSON-able), by the names of a message."""
    data = trainer.data
    # How the model starts is known of each process's first worker; an option inside another may be the user's.
    known = {
        name: value for name, value in identity_of(trainer).items() if name not in ("defaults", *trainer.beginning)
    }
    return {
        "version of aldsgd": aldsgd.__version__,
        **{f"version of {module.__name__}": release(module.__version__) for module in (torch, np)},
        "training samples": len(data.train_inputs),
        "test samples": len(data.test_inputs),
        **common_options(trainer.algorithm),
        **{name: value for name, value in known.items() if name.partition(".")[0] in (name, "link", "clock")},
    }


def release(version: str) -> str:
    """ "2.14" of "2.14.1+cu130": what draws and rounds alike."""
    return ".".join(version.split(".")[:2])


def check_processes_agree(trainer: Any, common: dict[str, Any]) -> None:
    """Raise ConfigError unless all processes have the same source, data, settings, model and ``common``."""
    methods = [trainer.algorithm, *vars(trainer.algorithm).get("made_with", {}).values()]
    model = [trainer.build, *trainer.workers.modules[0].modules()]
    users_code = [*methods, *model, trainer.task.loss, trainer.settings.schedule]
    trainer.network.compare_source(lambda: source_digests(users_code))
    trainer.network.compare(
        lambda: common | common_of(trainer),
        "this process does not hold what the first does: {}; give all the same files, settings and seeds"
        + independence_hint(),
    )
    trainer.network.compare(
        lambda: trainer.workers.fingerprint,
        "build gives another model in this process than in the first; fix what else it draws from or reads",
    )
