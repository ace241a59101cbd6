"""Build the method that is checked, in the way that training builds it. This module does not import torch."""

import math
import warnings
from collections.abc import Mapping, Sequence
from dataclasses import replace
from functools import cache
from typing import Any

from aldsgd.baselines import discovery
from aldsgd.baselines.dpsgd import DPSGD
from aldsgd.graphs import Topology
from aldsgd.graphs.links import Arcs, Pairs
from aldsgd.graphs.schedules import in_turn
from aldsgd.method import catalogue
from aldsgd.method.algorithm import Algorithm
from aldsgd.method.step import Exchange, Given, Gossip, Step
from aldsgd.support.errors import ConfigError
from aldsgd.theory.mixing import STEPS_PER_EPOCH, GossipStep
from aldsgd.tracking.users_modules import of_the_user


def entry_of(method: str | type) -> catalogue.Method:
    return discovery.entry_of_class(method) if isinstance(method, type) else discovery.method(method)


def options_of(method: str | type, options: Mapping[str, Any]) -> set[str]:
    """Return the names of the options of a method, and of the methods inside it."""
    return {name for entry, _ in discovery.nested_methods(entry_of(method), options, None) for name in entry.defaults}


def build_method(
    method: str | type,
    options: Mapping[str, Any],
    *,
    workers: int,
    steps: int,
    graphs: tuple[Topology, ...] = (),
    schedule: str | None = None,
    rotation: str = "uniform",
    core: Algorithm | None = None,
) -> Algorithm:
    """Build a method from its name or its class, on graphs, on a named schedule or on a ``core``.

    Its run has so many ``steps``, in epochs as long as the paper's, and a constant learning rate.
    """
    name, known = getattr(method, "__name__", method), options_of(method, options)
    if unknown := sorted(set(options) - known):
        raise ConfigError(f"{unknown[0]} is not an option of {name}; it has: {', '.join(sorted(known)) or 'none'}")
    setting = catalogue.Setting(
        workers=workers,
        seed=0,
        steps_per_epoch=STEPS_PER_EPOCH,
        epochs=math.ceil(steps / STEPS_PER_EPOCH),
        graph=schedule,  # type: ignore[arg-type]
        loaded=graphs,
        graph_order=rotation,
        disconnected=True,
        core=lambda: core,
        rate=lambda: lambda t: 1.0,
    )
    parts = discovery.nested_methods(entry_of(method), options, schedule)
    with of_the_user(f"{name} cannot be built"), warnings.catch_warnings():
        warnings.filterwarnings("ignore", ".* is more than 1")  # the checks say what follows from that
        entry, chosen = parts[0]
        built: Algorithm = discovery.build_nested(parts, setting) if core is None else entry.build(chosen, setting)
    return built


class WithEdgeWeight(Algorithm):
    """The edges of a base algorithm, with W = I - alpha * Laplacian."""

    def __init__(self, base: Algorithm, alpha: float) -> None:
        self.n, self.core, self.rule = base.n, base, Gossip(float(alpha))

    def step(self, t: int) -> Step:
        step = self.core.step(t)
        return replace(step, after=tuple(replace(exchange, rule=self.rule) for exchange in step.after))


def dpsgd_with(schedule: Sequence[GossipStep]) -> DPSGD:
    """Return D-PSGD with the given matrices of a period."""
    return DPSGD(in_turn("given by W", schedule[0].n, list(map(cache(_as_exchange), schedule))))


def _as_exchange(step: GossipStep) -> Exchange:
    """A worker's leaders are among those whose models it receives, so a one-way edge must stay one."""
    weights: Any = step.matrix
    n, receives = step.n, weights != 0
    rounds = (tuple(((i + hop) % n, i) for i in range(n) if receives[i, (i + hop) % n]) for hop in range(1, n))
    links = Pairs(step.graph.matchings) if (receives == receives.T).all() else Arcs(tuple(filter(None, rounds)))
    return Exchange(links, Given(weights), stochastic=False)
