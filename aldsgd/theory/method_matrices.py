"""Derive the mixing matrices of a synchronous method whose weights do not depend on the losses."""

from collections.abc import Callable, Iterator
from functools import partial
from itertools import count

import numpy as np
import torch

from aldsgd.method.algorithm import Algorithm, is_plain, names_of
from aldsgd.method.checks import check_step, checked
from aldsgd.method.neighbourhood import Neighbourhood
from aldsgd.method.step import Exchange, Step
from aldsgd.support.errors import ConfigError
from aldsgd.theory.gossip import BareStepper
from aldsgd.theory.recordings import MixingSequence
from aldsgd.theory.running_step import declared_obstacle
from aldsgd.theory.sequence import sample_steps
from aldsgd.tracking.users_modules import of_the_user
from aldsgd.training.settings import Settings


class _NoMatrices(ConfigError):
    """A step of a method is no product with a matrix. The message says why."""


def sequence_of_method(method: Algorithm, *, lr: float, period: int | None = None) -> MixingSequence | str:
    """Return the matrices that average the method's models, or the reason why no such matrices exist."""
    if method.asynchronous:
        return "it is asynchronous"
    try:
        with of_the_user(f"a step of {type(method).__name__} fails"):
            method = checked(method)
            steps = (_step_matrix(method, method.step(t), lr) for t in count())
            sequence = sample_steps(steps if is_plain(method) else _observed(method, steps, lr), period)
    except _NoMatrices as reason:
        return str(reason)
    return sequence._replace(names=names_of(method))


def _step_matrix(method: Algorithm, step: Step, lr: float) -> np.ndarray:
    check_step(method, step)
    if obstacle := declared_obstacle(method, [step]):
        raise _NoMatrices(obstacle)
    matrix = np.eye(method.n)
    for exchange in step.exchanges:
        if "x" in exchange.payload:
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
            raise _NoMatrices("its update rule is not linear, or has a memory as a momentum does")
        yield matrix if follows_exchanges else probe.copy()
