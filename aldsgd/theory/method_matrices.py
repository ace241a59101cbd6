"""Derive the mixing matrices of a synchronous method from its exchanges."""

from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass, replace
from functools import partial
from itertools import count
from typing import Any

import numpy as np
import torch

from aldsgd.baselines.discovery import method as entry_of
from aldsgd.baselines.discovery import nested_methods
from aldsgd.graphs import Topology
from aldsgd.method import catalogue
from aldsgd.method.algorithm import Algorithm, check_step, checked, is_plain, names_of
from aldsgd.method.contact import LEAST_AHEAD, groups_of
from aldsgd.method.neighbourhood import Neighbourhood
from aldsgd.method.step import Exchange, Step
from aldsgd.support.errors import ConfigError
from aldsgd.support.users_modules import of_the_user
from aldsgd.theory.gossip import BareStepper
from aldsgd.theory.recordings import MixingSequence
from aldsgd.theory.sequence import check_worker_count, sample_steps
from aldsgd.training.settings import Settings

#: Methods whose schedule depends on the length of the run are built for the paper's.
EPOCHS, STEPS_PER_EPOCH = 200, 391


@dataclass(frozen=True)
class _GivenGraphs(catalogue.Setting):
    """A method's setting whose graphs are loaded already."""

    loaded: tuple[Topology, ...] = ()

    @property
    def topologies(self) -> tuple[Topology, ...]:  # type: ignore[override]
        return self.loaded or super().topologies


def build_method(
    name: str,
    options: Mapping[str, Any],
    *,
    workers: int,
    graphs: tuple[Topology, ...],
    schedule: str | None,
    rotation: str,
) -> Algorithm:
    """Build a method by its name, or as module:Class, on graphs or on a named schedule."""
    parts = nested_methods(entry_of(name), options, schedule)
    known = sorted({option for entry, _ in parts for option in entry.defaults})
    if unknown := sorted(set(options) - set(known)):
        raise ConfigError(f"{unknown[0]} is not an option of {name}; it has: {', '.join(known) or 'none'}")
    setting = _GivenGraphs(
        workers=workers,
        seed=0,
        steps_per_epoch=STEPS_PER_EPOCH,
        epochs=EPOCHS,
        graph=schedule,
        loaded=graphs,
        graph_order=rotation,
        disconnected=True,
        rate=lambda: lambda t: 1.0,
    )
    method: Any = None
    with of_the_user(f"{name} cannot be built"):
        for entry, chosen in reversed(parts):
            method = entry.build(chosen, replace(setting, core=partial(lambda core: core, method)))
    return method


def sequence_of_method(method: Algorithm, *, lr: float, period: int | None = None) -> MixingSequence:
    """Return the matrices that average the method's models. Raises ConfigError if no such matrices exist."""
    name = type(method).__name__
    if getattr(method, "asynchronous", False):
        raise ConfigError(f"the averaging of {name} is not a sequence of mixing matrices, because it is asynchronous")
    with of_the_user(f"a step of {name} fails"):
        method = checked(method)
        check_worker_count(method.n)
        if method.centres:
            raise _rejection(method, "it goes through a central model")
        steps = (_step_matrix(method, method.step(t), lr) for t in count())
        sequence = sample_steps(steps if is_plain(method) else _observed(method, steps, lr), period)
    return sequence._replace(names=names_of(method))


def _rejection(method: Algorithm, reason: str) -> ConfigError:
    """Say why there are no matrices, and answer the one question that needs none."""
    groups = groups_of(method.n, map(method.step, range(LEAST_AHEAD)))
    contact = "connect all workers" if groups.connected else f"leave {groups.describe(most=16)}"
    return ConfigError(
        f"the averaging of {type(method).__name__} is not a sequence of mixing matrices, because {reason}; "
        f"its exchanges {contact}"
    )


def _step_matrix(method: Algorithm, step: Step, lr: float) -> np.ndarray:
    check_step(method, step)
    if step.losses is not None:
        raise _rejection(method, "its weights depend on the workers' losses or scores")
    if any(exchange.codec is not None for exchange in step.exchanges):
        raise _rejection(method, "it compresses its messages")
    of_models = [exchange for exchange in step.exchanges if "x" in exchange.payload]
    if step.exchanges and not of_models:  # their weights may depend on the gradients, which the trial run lacks
        raise _rejection(method, "it exchanges other tensors than the models")
    matrix = np.eye(method.n)
    for exchange in of_models:
        matrix = _exchange_matrix(exchange, method.n, lr) @ matrix
    return matrix


def _exchange_matrix(exchange: Exchange, n: int, lr: float) -> np.ndarray:
    if exchange.rule is None:
        return np.full((n, n), 1 / n)
    hood, matrix = Neighbourhood(n, exchange.links, range(n)), np.zeros((n, n))
    weights = exchange.rule.rows(hood, None, float(lr))
    hood.check(weights, stochastic=False)
    np.add.at(matrix, (hood.row.numpy(), hood.col.numpy()), weights.numpy())
    return matrix


def _without_gradients(method: Algorithm, models: np.ndarray, lr: float) -> Callable[[int], None]:
    """Return a function that applies step t of the method to ``models`` in place, with zero gradients."""
    rows = torch.from_numpy(models)
    stepper = BareStepper(method, rows, Settings(lr=lr, weight_decay=0.0))
    stepper.local.again = partial(torch.zeros_like, rows)

    def take_step(t: int) -> None:
        stepper(t, rows.new_zeros(method.n), torch.zeros_like(rows))
        stepper.local.next()

    return take_step


def _observed(method: Algorithm, exchanged: Iterator[np.ndarray], lr: float) -> Iterator[np.ndarray]:
    """Yield the matrices of a method with its own update rule, after checking that they explain a run of it.

    A step's matrix is that of its exchanges, perhaps with push-sum, or else what the step makes of the identity.
    """
    models, probe = np.random.default_rng(0).standard_normal((method.n, 4)), np.eye(method.n)
    step_models, step_probe = _without_gradients(method, models, lr), _without_gradients(method, probe, lr)
    push_sum_weights, follows_exchanges = np.ones((method.n, 1)), True
    for t, matrix in enumerate(exchanged):
        before, probe[:] = models * push_sum_weights, np.eye(method.n)
        step_models(t)
        step_probe(t)
        follows_exchanges &= np.allclose(models * (matrix @ push_sum_weights), matrix @ before)
        if follows_exchanges:
            push_sum_weights = matrix @ push_sum_weights
        elif not np.allclose(models, probe @ before):
            raise _rejection(method, "its update rule is not linear, or depends on earlier steps as a momentum does")
        yield matrix if follows_exchanges else probe.copy()
