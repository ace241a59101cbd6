"""Read the matrices of one step off the code that trains, and find out whether matrices describe that code at all.

A linear step is X <- M X - eta N G. Running it on X = [I, 0] and G = [0, diag(g)] gives both M and N. For AL-DSGD,
M = C B and N = C. The workers' losses are independent and uniform on [0, 1], and so is any other score for the leaders.
"""

from collections.abc import Iterable
from functools import partial
from typing import NamedTuple

import numpy as np
import torch

from aldsgd.method.algorithm import Algorithm
from aldsgd.method.checks import check_step
from aldsgd.method.step import Step
from aldsgd.theory.gossip import BareStepper
from aldsgd.tracking.users_modules import of_the_user
from aldsgd.training.settings import Settings


class Draw(NamedTuple):
    """All that is random in a step: the losses (n,), and a seed for the gradients and for torch's generator."""

    losses: np.ndarray
    seed: int

    @classmethod
    def random(cls, n: int, rng: np.random.Generator) -> "Draw":
        return cls(rng.random(n), int(rng.integers(2**62)))


class Response(NamedTuple):
    """What a step makes of the models, M X (n, n), and the matrix N (n, n) that it applies to the gradients."""

    of_models: np.ndarray
    of_gradients: np.ndarray


class RunningStep:
    """The step of a method, as training takes it. The method's state is kept from one call to the next."""

    def __init__(self, method: Algorithm, lr: float) -> None:
        self.method, self.n, self.lr = method, method.n, lr
        self._rows = np.eye(self.n, 2 * self.n)
        self._stepper = BareStepper(method, torch.from_numpy(self._rows), Settings(lr=float(lr), weight_decay=0.0))
        self._stepper.local.again = partial(torch.zeros, self._rows.shape, dtype=torch.float64)

    def __call__(self, t: int, draw: Draw, models: np.ndarray | None = None) -> Response:
        """Take step t from these models (n, n), by default from the identity."""
        n, rng, state = self.n, np.random.default_rng(draw.seed), self._stepper.state
        # Gradients of very different sizes expose clipping, and give a random order where their norms choose leaders.
        sizes, losses = 10 ** rng.uniform(-2, 2, n), torch.tensor(draw.losses)
        self._rows[:] = np.eye(n, 2 * n) if models is None else np.pad(models, ((0, 0), (0, n)))
        state.second, state.receiver = losses, lambda workers, _: torch.from_numpy(rng.random(len(workers)))
        with of_the_user(f"step {t} of {type(self.method).__name__} fails"), torch.random.fork_rng(devices=[]):
            torch.default_generator.manual_seed(draw.seed)
            self._stepper(t, losses, torch.from_numpy(sizes[:, None] * np.eye(n, 2 * n, n)))
        return Response(self._rows[:, :n].copy(), self._rows[:, n:] / (-self.lr * sizes))


def read_steps(method: Algorithm, times: Iterable[int]) -> list[Step]:
    """Return the exchanges of these steps. Raises ConfigError if training would reject one."""
    with of_the_user(f"a step of {type(method).__name__} fails"):
        steps = [method.step(t) for t in times]
        for step in dict.fromkeys(steps):
            check_step(method, step)
    return steps


def are_equal(one: np.ndarray, other: np.ndarray) -> bool:
    """Compare two results of a step, up to rounding."""
    return bool(np.allclose(one, other, rtol=0, atol=1e-9 * max(1.0, np.abs(other).max())))


def declared_obstacle(method: Algorithm, steps: Iterable[Step]) -> str:
    """Return why the exchanges of these steps are no products of the models with a matrix, or "" if they may be."""
    if method.centres:
        return "its averaging goes through a central model"
    for step in steps:
        if any(exchange.codec is not None for exchange in step.exchanges):
            return "it compresses its messages, which is not linear"
        if step.exchanges and not any("x" in exchange.payload for exchange in step.exchanges):
            return "it exchanges other tensors than the models"
    return ""


def observed_obstacle(method: Algorithm, lr: float, times: Iterable[int]) -> str:
    """Return why X <- M X - eta N G does not describe these consecutive steps, or "" if it does."""
    rng, continued = np.random.default_rng(0), RunningStep(method, lr)
    for t in times:
        draw = Draw.random(method.n, rng)
        models = 10 ** rng.uniform(-2, 2) * rng.standard_normal((method.n, method.n))
        first = RunningStep(method, lr)(t, draw).of_models
        if not are_equal(RunningStep(method, lr)(t, draw).of_models, first):
            return "it has a memory, or its own random numbers: the same step gives different results"
        if not are_equal(RunningStep(method, lr)(t, draw, models).of_models, first @ models):
            return "its step is not linear in the models"
        if not are_equal(continued(t, draw, models).of_models, first @ models):
            return "it has a memory: its weights depend on earlier steps"
    return ""


def reacts_to_losses(method: Algorithm, lr: float, times: Iterable[int]) -> bool:
    """Return whether two runs that differ only in their losses give different models."""
    rng, one, other = np.random.default_rng(0), RunningStep(method, lr), RunningStep(method, lr)
    for t in times:
        draw = Draw.random(method.n, rng)
        models = one(t, draw).of_models, other(t, draw._replace(losses=rng.random(method.n))).of_models
        if not np.allclose(*models, equal_nan=True):
            return True
    return False


def steps_then_mixes(method: Algorithm, lr: float, times: Iterable[int]) -> bool:
    """Return whether these consecutive steps are X <- M (X - eta G), which the convergence bounds assume."""
    rng, step = np.random.default_rng(0), RunningStep(method, lr)
    responses = (step(t, Draw.random(method.n, rng)) for t in times)
    return all(are_equal(response.of_gradients, response.of_models) for response in responses)
