"""One step of a method on plain tensors, for tests: the skeleton without data, models or a trainer."""

from itertools import islice
from types import SimpleNamespace

import numpy as np

from aldsgd.method.checks import checked
from aldsgd.method.iteration import advance, started
from aldsgd.theory.gossip import states
from aldsgd.training.settings import Settings
from aldsgd.workers.optimizer import LocalRule


def state_of(algorithm, models, sizes=None) -> SimpleNamespace:
    """``models`` (w + c, P), of one tensor or of tensors of these sizes, with what the method declares beside them."""
    return started(checked(algorithm), models, sizes or (models.shape[1],))


def rule(models, network, lr, shapes=None, **settings) -> LocalRule:
    """Plain SGD, or what ``settings`` say, on the rows of workers with data, of one tensor or of these shapes."""
    lr = tuple(float(rate) for rate in lr) if hasattr(lr, "__len__") else float(lr)
    return LocalRule(
        models[: len(network.workers)], network.workers, Settings(lr=lr, **settings), steps=1, shapes=shapes
    )


def take(algorithm, t, network, models, gradients, lr, losses, state=None, local=None) -> None:
    """Step ``t`` in place."""
    state = state or state_of(algorithm, models)
    local = local or rule(models, network, lr)
    network.step = t
    advance(algorithm, algorithm.step(t), network, state, gradients, local, losses)


def matrices(algorithm, steps: int) -> list[np.ndarray]:
    """W_t (n, n) for t = 0, ..., steps - 1, of a method without leaders: what each step makes of the identity."""

    def anew(x):
        x[:] = np.eye(len(x))
        return np.zeros(len(x)), np.zeros_like(x)

    return list(islice(states(algorithm, np.eye(algorithm.n), 1.0, anew), steps))
