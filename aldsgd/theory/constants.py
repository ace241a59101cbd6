"""Estimate the constants L, sigma and zeta of the convergence bound at one set of weights.

The theory needs constants that hold for all weights, and those can only be larger than the values at one point.
"""

import math
from collections.abc import Iterator, Sequence
from copy import deepcopy
from functools import partial
from statistics import fmean
from typing import NamedTuple

import numpy as np
import torch
from torch import Tensor, nn
from torch.nn.attention import SDPBackend, sdpa_kernel

from aldsgd.data.tasks import Loss
from aldsgd.support.errors import ConfigError, checked_counts
from aldsgd.theory.trajectories import Objective, dissimilarity, gradient_variance, power_iteration
from aldsgd.training.watching import bar

ALL = slice(None)


class Constants(NamedTuple):
    """Local estimates of the constants.

    Attributes:
        smoothness: L, the largest absolute eigenvalue of a Hessian.
        sigma: the standard deviation of a mini-batch gradient, as the RMS over the workers.
        zeta: the RMS difference between a worker's gradient and the mean of all workers' gradients.
        loss: the mean loss. It bounds Delta, the distance to the minimum, if the loss cannot be negative.
        residual: the relative residual of the power iteration for L. A small one means that it converged.
    """

    smoothness: float
    sigma: float
    zeta: float
    loss: float
    residual: float


class BatchedObjective(Objective):
    """The mean loss over consecutive mini-batches.

    With BatchNorm, this is the function that SGD minimises. It also needs the memory of one mini-batch only.
    """

    def __init__(self, module: nn.Module, inputs: Tensor, targets: Tensor, *, loss: Loss, batch: int, decay: float):
        super().__init__(module, inputs, targets, decay)
        self.criterion, self.batch = loss, batch
        self._latest: tuple[Tensor, float, Tensor] | None = None

    def _terms(self, theta: Tensor) -> Iterator[Tensor]:
        """Yield each mini-batch's part of the mean. Leftover samples are spread, because BatchNorm fails on one."""
        count = len(self.targets)
        for rows in torch.arange(count).tensor_split(max(count // self.batch, 1)):
            yield self.loss(theta, rows) * len(rows) / count

    def value_and_gradient(self, theta: Tensor) -> tuple[float, Tensor]:
        """Return the mean loss and its gradient. The result is cached, because it takes a pass over all samples."""
        if self._latest is None or not torch.equal(self._latest[0], theta):
            point = theta.detach().clone().requires_grad_()
            value, gradient = 0.0, torch.zeros_like(point)
            for term in self._terms(point):
                value += term.item()
                gradient += torch.autograd.grad(term, point)[0]
            self._latest = point, value, gradient
        return self._latest[1:]

    def gradient(self, theta: Tensor, rows: Tensor | slice = ALL) -> Tensor:
        return self.value_and_gradient(theta)[1] if rows == ALL else super().gradient(theta, rows)

    def hessian_product(self, theta: Tensor, vector: Tensor) -> Tensor:
        theta, product = theta.detach().requires_grad_(), torch.zeros_like(vector)
        # Every product must see the same dropout masks, and fused attention has no second derivative.
        with torch.random.fork_rng(devices=[]), sdpa_kernel(SDPBackend.MATH):
            for term in self._terms(theta):
                gradient = torch.autograd.grad(term, theta, create_graph=True)[0]
                product += torch.autograd.grad(gradient, theta, vector)[0]
        return product


def estimate_constants(
    model: nn.Module,
    shards: Sequence[tuple[Tensor, Tensor]],
    *,
    loss: Loss = nn.functional.cross_entropy,
    batch: int = 16,
    weight_decay: float = 0.0,
    curvature_samples: int = 512,
    iterations: int = 20,
    draws: int = 32,
    seed: int = 0,
    progress: bool = False,
) -> Constants:
    """Estimate L, sigma and zeta at the weights of a model on the CPU, in training mode.

    Args:
        model: the network, which is not changed.
        shards: each worker's inputs, as the model takes them, and targets.
        loss: a function (outputs, targets) -> mean loss.
        batch: the size of a mini-batch.
        weight_decay: adds half of this value times the squared norm of the weights to the loss.
        curvature_samples: if no shard is larger than this, L is the largest curvature of any worker's loss. Otherwise
            it is the curvature on this many samples, which are drawn from all shards.
        iterations: the number of steps of the power iteration for L.
        draws: the number of mini-batches per worker for sigma.
        seed: the seed of all random choices.
        progress: whether to show a progress bar.

    Raises:
        ConfigError: a count is below 1, or the loss or its derivatives are not finite.
    """
    checked_counts({"batch": batch, "curvature_samples": curvature_samples, "iterations": iterations, "draws": draws})
    model, rng = deepcopy(model), np.random.default_rng(seed)
    theta = torch.cat([parameter.detach().flatten() for parameter in model.parameters() if parameter.requires_grad])

    def objective_of(inputs: Tensor, targets: Tensor, most: int | None = None) -> BatchedObjective:
        rows = torch.from_numpy(rng.permutation(len(targets))[:most])
        return BatchedObjective(model, inputs[rows], targets[rows], loss=loss, batch=batch, decay=weight_decay)

    workers = for_curvature = [objective_of(*shard) for shard in shards]
    if any(len(targets) > curvature_samples for _, targets in shards):
        inputs, targets = (torch.cat(parts) for parts in zip(*shards, strict=True))
        for_curvature = [objective_of(inputs, targets, curvature_samples)]

    passes = len(workers) + iterations * len(for_curvature)
    with torch.random.fork_rng(devices=[]), bar(passes, "pass", progress) as progress_bar:
        torch.default_generator.manual_seed(seed)

        def multiply(objective: BatchedObjective, vector: Tensor) -> Tensor:
            progress_bar.update()
            return objective.hessian_product(theta, vector)

        variances = []
        for objective in workers:
            variances.append(gradient_variance(objective, theta, batch, draws, rng))
            progress_bar.update()
        smoothness, residual = max(
            power_iteration(partial(multiply, objective), theta, iterations, seed) for objective in for_curvature
        )
    zeta_squared, _ = dissimilarity([*workers], theta)
    mean_loss = fmean(objective.value_and_gradient(theta)[0] for objective in workers)
    constants = Constants(smoothness, math.sqrt(fmean(variances)), math.sqrt(zeta_squared), mean_loss, residual)
    if not all(map(math.isfinite, constants)):
        raise ConfigError("the loss or its derivatives are not finite at these weights, so there is no estimate")
    return constants
