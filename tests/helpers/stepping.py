"""One step of a method on plain tensors, for tests: the skeleton without data, models or a trainer."""

from types import SimpleNamespace

import numpy as np
import torch

from aldsgd.method.checks import checked
from aldsgd.method.iteration import advance, started
from aldsgd.network.one_process import LocalNetwork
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
    n, found = algorithm.n, []
    x, network = torch.eye(n + algorithm.centres, n, dtype=torch.float64), LocalNetwork(n, centres=algorithm.centres)
    x[n:] = 1 / n
    state, local = state_of(algorithm, x), rule(x, network, 1.0, weight_decay=0.0)
    for t in range(steps):
        state.x[:n] = torch.eye(n)
        take(algorithm, t, network, x, x.new_zeros(n, n), 1.0, x.new_zeros(n), state, local)
        local.next()
        found.append(state.x[:n].numpy().copy())
    return found
