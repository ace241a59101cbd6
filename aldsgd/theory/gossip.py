"""The matrices that a method of the library applies to the models, measured by running it without gradients.

Nothing is modelled: every step is the library's own (``iteration.advance``) in float64, on n workers in one process.
"""

import numpy as np
import torch

from aldsgd.method.algorithm import Algorithm
from aldsgd.method.checks import checked
from aldsgd.method.iteration import advance, started
from aldsgd.network.one_process import LocalNetwork
from aldsgd.training.settings import Settings
from aldsgd.workers.optimizer import LocalRule


def products(algorithm: Algorithm, steps: int, seed: int = 0) -> list[np.ndarray]:
    """C_t ... C_1 C_0 (n, n) for t = 0, ..., steps - 1: what becomes of the identity where nobody moves.

    Losses, where leaders are judged by them, are drawn uniformly and anew at each step.
    """
    n, rng, found = algorithm.n, np.random.default_rng([seed, algorithm.n]), []
    x = torch.tensor(np.vstack([np.eye(n), np.full((algorithm.centres, n), 1 / n)]))
    state, network = started(checked(algorithm), x, (n,)), LocalNetwork(n, centres=algorithm.centres)
    local = LocalRule(x[:n], network.workers, Settings(lr=1.0, weight_decay=0.0), steps=1)
    for t in range(steps):
        network.step = t
        advance(algorithm, algorithm.step(t), network, state, x.new_zeros(n, n), local, torch.tensor(rng.random(n)))
        local.next()
        found.append(state.x[:n].numpy().copy())
    return found
