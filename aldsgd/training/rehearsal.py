"""Describe a method and a model by numbers: what the first steps do, and how the model begins."""

import math
import warnings
from collections.abc import Iterable
from contextlib import suppress
from copy import deepcopy
from typing import Any

import torch
from torch import Tensor, nn

from aldsgd.method.algorithm import Algorithm
from aldsgd.method.checks import check_step
from aldsgd.method.defaults import set_run_seed
from aldsgd.method.iteration import State, advance, started
from aldsgd.network.one_process import LocalNetwork
from aldsgd.support.as_python import digest, plain
from aldsgd.tracking import module_state
from aldsgd.training.settings import Settings
from aldsgd.workers.flat_models import lent, trainable
from aldsgd.workers.optimizer import LocalRule
from aldsgd.workers.virtual_workers import Workers, drawing

#: Steps that tell what a method does.
FIRST = 8


def first_steps(algorithm: Algorithm, settings: Settings, steps: int) -> list[float]:
    """Check the first steps of a method, and ``rehearse`` them."""
    times = range(min(FIRST, settings.epochs * steps))
    with module_state.preserved(algorithm):
        for t in times:
            check_step(algorithm, algorithm.step(t))
        return rehearse(algorithm, settings, steps, times)


def rehearse(
    algorithm: Algorithm, settings: Settings, steps: int, times: Iterable[int], seed: int | None = None
) -> list[float]:
    """Let a copy of a method take some steps on a small quadratic problem, and return a number for each.

    The list ends at a step that fails, since a method may be written for the tensors of one model alone. ``seed``
    replaces that which the method has taken from its run.
    """
    found: list[float] = []
    n, shapes = algorithm.n, [torch.Size((2, 2)), torch.Size((3,))]
    x = torch.arange(7.0 * (n + algorithm.centres), dtype=torch.float64).view(-1, 7).sin()
    slope, weights = x[:n].cos() + 1.1, x.square() + 0.1

    def gradients() -> Tensor:
        return slope * x[:n] - 0.3

    def losses(models: Tensor, who: Any = slice(None)) -> Tensor:
        return (slope[who] * models.square()).sum(dim=1) + 1

    with warnings.catch_warnings(action="ignore"), drawing("method", 0), suppress(Exception):
        algorithm, network = deepcopy(algorithm), LocalNetwork(n, centres=algorithm.centres)
        if seed is not None:
            set_run_seed(algorithm, seed)
        state = started(algorithm, x, shapes, State(x=x, second=losses(x[:n]), receiver=lambda who, x: losses(x, who)))
        local = LocalRule(x[:n], range(n), settings, steps, shapes, again=gradients)
        for t in times:
            step, network.step = algorithm.step(t), t
            local.acting = None if step.acting is None else [*step.acting]
            advance(algorithm, step, network, state, gradients(), local, losses(x[:n]))
            local.next()
            found.append(plain((weights * x[:n]).sum()))
    return found


def beginning(workers: Workers, inputs: Tensor, targets: Tensor) -> dict[str, Any]:
    """How the first hosted model starts: its shapes, how large its numbers are, and its loss and gradient on a batch,
    with random layers switched off."""
    model, first = workers.modules[0], list[float]()
    others = [value for value in (*model.parameters(), *model.buffers()) if not value.requires_grad]
    sizes = [value.detach().float().norm().item() for value in others if value.is_floating_point()]
    drawn = [part.p for part in model.modules() if isinstance(part, nn.modules.dropout._DropoutNd)]
    row = workers.parameters[0].clone()
    with (
        warnings.catch_warnings(), drawing("test", workers.seed), workers.losses.tested(), workers.arithmetic.flags(),
        lent(model, row), suppress(Exception),  # a model may be unable to answer now, of which the first test tells
    ):  # fmt: skip
        warnings.simplefilter("ignore")
        model.eval()
        loss = workers.losses(0, model(inputs.clone(memory_format=workers.layout)).to(workers.dtype), targets)
        first.append(loss.item())
        moved = torch.autograd.grad(loss, trainable(model), allow_unused=True)
        first.append(math.hypot(*(gradient.norm().item() for gradient in moved if gradient is not None)))
    return {
        "shapes": digest(str([tuple(value.shape) for value in (*trainable(model), *others)])),
        "drop-out": drawn,
        "model": plain([row.norm().item(), math.hypot(*sizes)]),
        "first loss": plain(first),
    }
