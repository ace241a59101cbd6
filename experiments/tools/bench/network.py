"""A training step with one worker in each process, in the library and with DistributedDataParallel."""

import math
import warnings
from collections.abc import Callable, Sequence
from functools import partial

import torch
from aldsgd.baselines.allreduce import AllReduce
from torch import nn
from torch.nn.functional import cross_entropy

from aldsgd import DPSGD
from aldsgd.al_dsgd import ALDSGD
from aldsgd.engines.choice import choose
from aldsgd.graphs import line
from aldsgd.method.algorithm import Algorithm
from aldsgd.network.processes import ProcessNetwork
from aldsgd.network.world import World
from aldsgd.own_loop import DecentralizedOptimizer
from aldsgd.support.errors import ConfigError
from aldsgd.training.settings import Settings
from aldsgd.workers.engines import situation_of
from aldsgd.workers.virtual_workers import initial_model
from experiments.tools.bench.common import Steps, batches, medians, model_of

LR, DECAY = 0.01, 5e-4
DDP = "DDP"
#: The steps in one timing, for the models whose step is short.
CALLS = {"mlp": 10}


def ours(model: str, algorithm: Algorithm, world: World) -> Steps:
    """Return the steps that a ``Trainer`` takes, with the engine that it chooses for a long run."""
    network = ProcessNetwork(algorithm.n, world)
    images, labels = (part[list(network.workers)] for part in batches(algorithm.n))
    settings = Settings(lr=LR, weight_decay=DECAY)
    steps = Steps(partial(model_of, model), algorithm, images, labels, settings, network, start="same")
    steps.workers.use_engine(*choose(situation_of(steps.workers, images[0], seconds=math.inf)))
    return steps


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
        if isinstance(optimizer, DecentralizedOptimizer):
            optimizer.observe(loss)
        optimizer.step()
        return loss.item()

    return step


INTERFACES: dict[str, Callable[..., Callable[[], float]]] = {"Trainer": ours, "own loop": own_loop}


def time_steps(world: World, models: Sequence[str], repeats: int) -> list[dict[str, float]]:
    """Return, for each model, the median seconds of a step of AL-DSGD with each interface, and of a step of DDP."""
    found = []
    for model in models:
        _check_against_ddp(model, world)
        steps = {name: make(model, ALDSGD(DPSGD(line(world.size))), world) for name, make in INTERFACES.items()}
        steps[DDP] = own_loop(model, None, world)
        # Many short turns, because each step waits for the other process, and so its time scatters widely.
        found.append(medians(steps, 30 * repeats, torch.distributed.barrier, calls=CALLS.get(model, 1)))
    return found


def _check_against_ddp(model: str, world: World) -> None:
    """Raise ConfigError unless each interface, given an all-reduce as its method, trains what DDP does."""
    steps = [own_loop(model, None, world), *(make(model, AllReduce(world.size), world) for make in INTERFACES.values())]
    # Rounding grows fiftyfold a step in the paper's network, so the losses are compared early.
    losses = [[step() for _ in range(2)][-1] for step in steps]
    if any(abs(loss - losses[0]) > 1e-3 * losses[0] for loss in losses):
        raise ConfigError(f"the losses of {model} differ ({losses}), so the times cannot be compared")
