"""What tells one run from another, so that none goes on from another's checkpoint.

A run is known by what determines its numbers: its settings, its data and who gets which of it, the options of its
method and what this does in its first steps, how its model starts, and its first loss. How any of it is written says
nothing. What is worked out is kept in numbers, which count up to rounding.
"""

import json
import re
from collections.abc import Collection, Iterator
from dataclasses import MISSING, fields, is_dataclass
from inspect import signature
from typing import Any, NamedTuple

import numpy as np
import torch

import aldsgd
from aldsgd.data.datasets import content_hash
from aldsgd.method.algorithm import Algorithm
from aldsgd.method.changes import ASSIGNED
from aldsgd.network.cluster import independence_hint
from aldsgd.network.one_process import LocalNetwork
from aldsgd.support.as_python import digest, ours, plain
from aldsgd.tracking import module_state
from aldsgd.tracking.source_digests import source_digests
from aldsgd.training.rehearsal import FIRST, first_steps
from aldsgd.training.samples import Samples
from aldsgd.training.settings import Settings
from aldsgd.workers.optimizer import LocalRule
from aldsgd.workers.virtual_workers import Workers

#: Longer texts are kept as a hash.
LONGEST = 60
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


def identity_of(
    algorithm: Algorithm, settings: Settings, samples: Samples, local: LocalRule, beginning: dict[str, Any]
) -> dict[str, Any]:
    """Return what distinguishes a run from others, for its checkpoints. JSON can hold it."""
    data, options = samples.data, list(options_of("method", algorithm))
    for entry in fields(settings):
        if entry.name not in ELSEWHERE:
            options += options_of(entry.name, getattr(settings, entry.name), entry.default)
    found = {
        "workers": algorithm.n,
        "parameters": local.parameters.shape[1],
        "exchanges": first_steps(algorithm, settings, samples.steps),
        "data": content_hash(data),
        "normalisation": [plain(value if value is None else value.tolist()) for value in (data.mean, data.std)],
        "shards": digest(repr(samples.recorded_shards())),
        **{each.name: each.value for each in options},
        **beginning,
        "defaults": [each.name for each in options if each.usual],
    }
    if callable(settings.schedule):
        rates = local.rehearse(settings.epochs * samples.steps)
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


def common_of(algorithm: Algorithm, settings: Settings, samples: Samples, local: LocalRule) -> dict[str, Any]:
    """Return what every process of a run must have in common, by the names that an error message uses."""
    # Each process knows only how its own models begin. An option inside another may be the user's.
    data, known = samples.data, identity_of(algorithm, settings, samples, local, {})
    del known["defaults"]
    return {
        "version of aldsgd": aldsgd.__version__,
        **{f"version of {module.__name__}": release(module.__version__) for module in (torch, np)},
        "training samples": len(data.train_inputs),
        "test samples": len(data.test_inputs),
        **common_options(algorithm),
        **{name: value for name, value in known.items() if name.partition(".")[0] in (name, "link", "clock")},
    }


def release(version: str) -> str:
    """ "2.14" of "2.14.1+cu130": what draws and rounds alike."""
    return ".".join(version.split(".")[:2])


def check_processes_agree(
    network: LocalNetwork, algorithm: Algorithm, settings: Settings, workers: Workers, common: dict[str, Any]
) -> None:
    """Raise ConfigError unless all processes have the same source, the same initial model and the same ``common``."""
    methods = [algorithm, *vars(algorithm).get("made_with", {}).values()]
    users_code = [*methods, workers.build, *workers.modules[0].modules(), workers.loss, settings.schedule]
    network.compare_source(lambda: source_digests(users_code))
    network.compare(
        lambda: common,
        "this process does not hold what the first does: {}; give all the same files, settings and seeds"
        + independence_hint(),
    )
    network.compare(
        lambda: workers.fingerprint,
        "build gives another model in this process than in the first; fix what else it draws from or reads",
    )
