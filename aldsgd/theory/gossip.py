"""The matrices that a method of the library applies to the models, measured by running it without gradients.

Nothing is modelled: every step is the library's own (``iteration.advance``) in float64, on n workers in one process.
"""

from collections.abc import Iterator
from itertools import count, islice
from typing import Any

import numpy as np
import torch

from aldsgd.method.algorithm import Algorithm
from aldsgd.method.checks import checked
from aldsgd.method.iteration import advance, started
from aldsgd.network.one_process import LocalNetwork
from aldsgd.training.settings import Settings
from aldsgd.workers.optimizer import LocalRule


class BareStepper:
    """Steps of a method in one process on the rows of ``x`` (n + centres, d), in place, with gradients given."""

    def __init__(self, algorithm: Algorithm, x: torch.Tensor, settings: Settings):
        self.algorithm, self.state = algorithm, started(checked(algorithm), x, (x.shape[1],))
        self.network: Any = LocalNetwork(algorithm.n, centres=algorithm.centres)
        self.local = LocalRule(x[: algorithm.n], self.network.workers, settings, steps=1)

    def __call__(self, t: int, losses: torch.Tensor, gradients: torch.Tensor) -> None:
        self.network.step = t
        advance(self.algorithm, self.algorithm.step(t), self.network, self.state, gradients, self.local, losses)


def states(algorithm: Algorithm, start: np.ndarray, eta: float, pull) -> Iterator[np.ndarray]:
    """The models (n, d) after each step from ``start``; ``pull``: models -> (losses (n,), gradients (n, d))."""
    x = torch.tensor(np.concatenate([start, np.repeat(start.mean(axis=0)[None], algorithm.centres, axis=0)]))
    step = BareStepper(algorithm, x, Settings(lr=eta, weight_decay=0.0))
    for t in count():
        step(t, *map(torch.tensor, pull(step.state.x[: algorithm.n].numpy())))
        step.local.next()
        yield step.state.x[: algorithm.n].numpy().copy()


def products(algorithm: Algorithm, steps: int, seed: int = 0) -> list[np.ndarray]:
    """C_t ... C_1 C_0 (n, n) for t = 0, ..., steps - 1: what becomes of the identity where nobody moves.

    Losses, where leaders are judged by them, are drawn uniformly and anew at each step.
    """
    rng = np.random.default_rng([seed, algorithm.n])

    def pull(x):
        return rng.random(len(x)), np.zeros_like(x)

    return list(islice(states(algorithm, np.eye(algorithm.n), 1.0, pull), steps))
