"""A training step with one worker in each process, in the library and with DistributedDataParallel."""

import warnings
from collections.abc import Callable, Sequence
from functools import partial

import torch
from torch import nn
from torch.nn.functional import cross_entropy

from aldsgd.method.algorithm import Algorithm
from aldsgd.network.processes import ProcessNetwork
from aldsgd.network.world import World
from aldsgd.own_loop import DecentralizedOptimizer
from aldsgd.support.errors import ConfigError
from aldsgd.training.settings import Settings
from aldsgd.workers.virtual_workers import initial_model
from baselines.allreduce import AllReduce
from experiments.tools.bench.common import Steps, batches, medians, model_of

LR, DECAY = 0.01, 5e-4
DDP = "DDP"


def ours(model: str, algorithm: Algorithm, world: World) -> Steps:
    """Return the steps that a ``Trainer`` takes."""
    network = ProcessNetwork(algorithm.n, world)
    images, labels = (part[list(network.workers)] for part in batches(algorithm.n))
    settings = Settings(lr=LR, weight_decay=DECAY)
    return Steps(partial(model_of, model), algorithm, images, labels, settings, network, start="same", engine="loop")


def own_loop(model: str, algorithm: Algorithm | None, world: World) -> Callable[[], float]:
    """Return a step of a plain training loop with ``DecentralizedOptimizer``, or without an algorithm, with DDP."""
    module = initial_model(partial(model_of, model), 0, 0)
    optimizer: torch.optim.Optimizer = torch.optim.SGD(module.parameters(), lr=LR, weight_decay=DECAY)
    images, labels = (part[world.rank] for part in batches(world.size))
    if algorithm is not None:
        optimizer = DecentralizedOptimizer(optimizer, module, algorithm)
    else:
        with warnings.catch_warnings(action="ignore", category=FutureWarning):  # newer versions rename the argument
            # The library does not send running statistics either.
            module = nn.parallel.DistributedDataParallel(module, broadcast_buffers=False)

    def step() -> float:
        optimizer.zero_grad()
        loss = cross_entropy(module(images), labels)
        loss.backward()
        optimizer.step()
        return loss.item()

    return step


def time_steps(world: World, interfaces: Sequence[str], models: Sequence[str], repeats: int) -> list[dict[str, float]]:
    """Return, for each model, the median seconds of an all-reduce step with each interface and with DDP."""
    makers: dict[str, Callable[..., Callable[[], float]]] = {"Trainer": ours, "own loop": own_loop}
    found = []
    for model in models:
        steps = {name: makers[name](model, AllReduce(world.size), world) for name in interfaces}
        steps[DDP] = own_loop(model, None, world)
        # Rounding grows fiftyfold a step in the paper's network, so the losses are compared early.
        losses = {name: [step() for _ in range(2)][-1] for name, step in steps.items()}
        if any(abs(loss - losses[DDP]) > 1e-3 * losses[DDP] for loss in losses.values()):
            raise ConfigError(f"the losses of {model} differ ({losses}), so the times cannot be compared")
        found.append(medians(steps, repeats, torch.distributed.barrier, calls=2))
    return found
