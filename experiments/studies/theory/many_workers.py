"""Problems with thousands of virtual workers: how long methods take there, and what an exchange costs."""

import math
import time
from typing import Any

import numpy as np
import torch
from torch import Tensor

from aldsgd.method.algorithm import Algorithm
from aldsgd.theory.gossip import BareStepper
from aldsgd.training.settings import Settings

DIMENSIONS, ETA = 32, 0.1


class StackedQuadratics:
    """f_i(x) = (1/2) ||H^(1/2) (x - a_i)||^2, eigenvalues of H from 1 to 0.1, E||a_i||^2 = 1, E||noise||^2 = 9.

    The noise of one worker alone keeps its excess loss above the target at this step: the workers must average.
    """

    target, eta = 0.01, ETA

    def __init__(self, n: int, seed: int):
        generator = torch.Generator().manual_seed(seed)
        self.hessian = torch.linspace(1.0, 0.1, DIMENSIONS)
        self.centres = torch.randn(n, DIMENSIONS, generator=generator) / math.sqrt(DIMENSIONS)
        self.best = self.centres.mean(dim=0)
        self.generator = generator
        self.start = torch.full((n, DIMENSIONS), 0.5)

    def draw(self, x: Tensor) -> tuple[Tensor, Tensor]:
        noise = torch.randn(x.shape, generator=self.generator) * (3 / math.sqrt(DIMENSIONS))
        away = x - self.centres
        return ((0.5 * self.hessian * away + noise) * away).sum(dim=1), self.hessian * away + noise

    def excess(self, x: Tensor) -> float:
        """Mean over workers of F(x_i) - F_inf."""
        return float(0.5 * (self.hessian * (x - self.best).square()).sum(dim=1).mean())


class StackedLogistic:
    """Logistic regression with ridge 0.01, 16 samples for each worker around one plane, batches of 4."""

    target, eta = 0.1, ETA

    def __init__(self, n: int, seed: int):
        generator = torch.Generator().manual_seed(seed)
        plane = torch.randn(DIMENSIONS, generator=generator)
        features = torch.randn(n, 16, DIMENSIONS, generator=generator)
        flips = torch.where(torch.rand(n, 16, generator=generator) < 0.1, -1.0, 1.0)
        self.signed = features * ((features @ plane).sign() * flips)[:, :, None]
        self.generator = generator
        self.start = torch.zeros(n, DIMENSIONS)
        # Excess is measured on at most 4096 fixed samples of all workers, at the same cost for every n.
        self.pool = self.signed.reshape(-1, DIMENSIONS)[:: max(1, n * 16 // 4096)]
        self.least = self._minimum()

    def _objective(self, x: Tensor) -> Tensor:
        margins = x @ self.pool.T
        return torch.nn.functional.softplus(-margins).mean(dim=-1) + 0.005 * x.square().sum(dim=-1)

    def _minimum(self) -> float:
        x = torch.zeros(DIMENSIONS, requires_grad=True)
        solver = torch.optim.LBFGS([x], max_iter=200, tolerance_grad=1e-7, line_search_fn="strong_wolfe")

        def closure() -> Tensor:
            solver.zero_grad()
            value = self._objective(x)
            value.backward()
            return value

        solver.step(closure)
        return float(self._objective(x).detach())

    def draw(self, x: Tensor) -> tuple[Tensor, Tensor]:
        pick = torch.randint(16, (len(x), 4), generator=self.generator)
        signed = self.signed[torch.arange(len(x))[:, None], pick]
        margins = torch.einsum("nbd,nd->nb", signed, x)
        losses = torch.nn.functional.softplus(-margins).mean(dim=1) + 0.005 * x.square().sum(dim=1)
        gradients = -torch.einsum("nb,nbd->nd", torch.sigmoid(-margins), signed) / 4 + 0.01 * x
        return losses, gradients

    def excess(self, x: Tensor) -> float:
        return float(self._objective(x[:: max(1, len(x) // 64)]).mean()) - self.least


class Agreement:
    """No objective: exchanges alone, from normal starting points, leaders by random losses. Excess: disagreement."""

    target, eta = 0.01, 0.0

    def __init__(self, n: int, seed: int):
        self.generator = torch.Generator().manual_seed(seed)
        self.start = torch.randn(n, DIMENSIONS, generator=self.generator)
        self.nothing = torch.zeros(n, DIMENSIONS)

    def draw(self, x: Tensor) -> tuple[Tensor, Tensor]:
        return torch.rand(len(x), generator=self.generator), self.nothing

    def excess(self, x: Tensor) -> float:
        return disagreement(x)


PROBLEMS = {"agreement": Agreement, "quadratics": StackedQuadratics, "logistic": StackedLogistic}


def disagreement(x: Tensor) -> float:
    """||(I - J) X||_F^2 / n."""
    return float((x - x.mean(dim=0)).square().sum() / len(x))


def one_run(algorithm: Algorithm, problem: Any, k_max: int) -> dict:
    """Iterations to the target (NaN if censored), consensus distance over the last fifth, final share of the excess."""
    x = problem.start.clone()
    step = BareStepper(algorithm, x, Settings(lr=problem.eta, weight_decay=0.0))
    first = problem.excess(x)
    reached, distances = math.nan, []
    for k in range(k_max):
        step(k, *problem.draw(x))
        if math.isnan(reached) and problem.excess(x) <= problem.target * first:
            reached = k + 1
        if k >= k_max - k_max // 5:
            distances.append(disagreement(x))
        if problem.eta == 0 and not math.isnan(reached):
            break  # nothing happens after agreement but rounding
    consensus = float(np.mean(distances)) if distances else math.nan
    return {"iterations": reached, "consensus": consensus, "excess": problem.excess(x) / first}


def cost(algorithm: Algorithm, repeats: int) -> float:
    """Least seconds of one exchange of 32 parameters a worker, leaders included, without gradients.

    The least of the repeats, because whatever else the machine does only ever adds to it.
    """
    x, gradients = torch.randn(algorithm.n, DIMENSIONS), torch.zeros(algorithm.n, DIMENSIONS)
    losses, seconds, step = torch.rand(algorithm.n), [], BareStepper(algorithm, x, Settings(lr=0.0))
    for k in range(repeats + 3):
        started = time.perf_counter()
        step(k, losses, gradients)
        seconds.append(time.perf_counter() - started)
    return min(seconds[3:])
