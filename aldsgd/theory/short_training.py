"""Train a method briefly on the digits, and compare two quantities with what its mixing matrices predict.

With the step X <- M X - eta N G and P = I - J, the prediction follows Q = P X X^T P from its measured start:

    Q <- E[P M Q M^T P] + eta^2 E[P N G G^T N^T P].

The consensus distance is trace(Q) / n. The drift is the move of the mean model beyond its SGD step -eta mean(G):

    E||drift||^2 = E[v^T Q v] + eta^2 E[u^T G G^T u],   where v = (M^T 1 - 1) / n and u = (N^T 1 - 1) / n.

The expectations are over random losses, and G G^T is measured. Like the contraction rate, the prediction treats the
losses and the gradients as independent of each other and of the models, which they are not in training.
"""

import math
import warnings
from contextlib import suppress
from functools import partial
from typing import NamedTuple

import numpy as np
from torch import Tensor

from aldsgd.data.datasets import load
from aldsgd.method.algorithm import Algorithm
from aldsgd.theory.running_step import Draw, RunningStep
from aldsgd.training.settings import Settings
from aldsgd.training.trainer import Trainer
from aldsgd.workers import models

STEPS, BATCH, MOST_WORKERS = 200, 16, 64
#: The number of draws of the losses for each step of the prediction.
DRAWS = 16
#: Training ends when the consensus distance exceeds this value.
DIVERGED = 1e12


class Curves(NamedTuple):
    """Two quantities over T steps.

    Attributes:
        distance: The consensus distance before the first step and after each one, (T + 1,).
        drift: The norm of the drift of the mean model in each step, (T,).
    """

    distance: np.ndarray
    drift: np.ndarray


class Training(NamedTuple):
    """A short training.

    Attributes:
        measured: Its curves, which have fewer than ``STEPS`` steps if it diverged.
        start: P X X^T P (n, n) before the first step.
        gradients: G G^T (T, n, n) of each step.
    """

    measured: Curves
    start: np.ndarray
    gradients: np.ndarray


class _Ended(Exception):
    """Training has taken enough steps, or has diverged."""


def train_briefly(method: Algorithm, lr: float) -> Training:
    """Train an MLP with plain SGD in float64, from a different initial model at each worker."""
    data, n = load("digits"), method.n
    epochs = math.ceil(STEPS / (len(data.train_targets) // (n * BATCH)))
    settings = Settings(
        epochs=epochs, batch=BATCH, lr=float(lr), weight_decay=0.0, schedule="constant", precision="float64"
    )
    trainer = Trainer(method, partial(models.build, "mlp", data.outputs, data.shape), data, settings)
    x = trainer.state.x[:n]
    mean = x.mean(dim=0)
    start = ((x - mean) @ (x - mean).T).numpy()
    distances, drifts, products = [np.trace(start) / n], [], []

    def record(step: int, losses: Tensor | None) -> None:
        gradients, new_mean = trainer.workers.gradients, x.mean(dim=0)
        distance = float((x - new_mean).square().sum()) / n
        if not distance < DIVERGED:
            raise _Ended
        distances.append(distance)
        drifts.append(float((new_mean - mean + lr * gradients.mean(dim=0)).norm()))
        products.append((gradients @ gradients.T).numpy())
        mean.copy_(new_mean)
        if len(drifts) == STEPS:
            raise _Ended

    # The checks have already said whether the workers are connected, and whether they diverge.
    with suppress(_Ended), warnings.catch_warnings(action="ignore"):
        for epoch in range(epochs):
            trainer.train_epoch(epoch, record)
    return Training(Curves(np.array(distances), np.array(drifts)), start, np.array(products))


def predict(method: Algorithm, lr: float, training: Training) -> Curves:
    """Return the curves that the matrices of a linear method without a memory predict."""
    n, run, rng = method.n, RunningStep(method, lr), np.random.default_rng(0)
    centre, moment = np.eye(n) - 1 / n, training.start
    distances, drifts = [np.trace(moment) / n], []
    for t, gradients in enumerate(training.gradients):
        draws = [run(t, Draw.random(n, rng)) for _ in range(DRAWS if method.step(t).losses else 1)]
        M, N = np.array(draws).transpose(1, 0, 2, 3)
        v, u = (M.sum(axis=1) - 1) / n, (N.sum(axis=1) - 1) / n
        square = np.mean(((v @ moment) * v).sum(axis=1) + lr**2 * ((u @ gradients) * u).sum(axis=1))
        drifts.append(math.sqrt(max(square, 0.0)))
        moment = centre @ np.mean(M @ moment @ M.mT + lr**2 * N @ gradients @ N.mT, axis=0) @ centre
        distances.append(np.trace(moment) / n)
    return Curves(np.array(distances), np.array(drifts))
