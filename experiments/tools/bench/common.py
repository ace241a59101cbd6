"""What the benches share: steps on fixed batches, medians in alternating order, and CSV files."""

import statistics
import time
from collections.abc import Callable, Mapping
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pandas as pd
import torch
from torch import Tensor, nn

from aldsgd.data.datasets import Data
from aldsgd.data.tasks import token_loss
from aldsgd.method.algorithm import Algorithm
from aldsgd.network.one_process import LocalNetwork
from aldsgd.records.provenance import environment
from aldsgd.records.runs import write
from aldsgd.records.store import check_folder
from aldsgd.support.errors import ConfigError
from aldsgd.training.gradients import Passes
from aldsgd.training.settings import Settings
from aldsgd.training.stepper import Stepper
from aldsgd.workers import models
from aldsgd.workers.precision import Arithmetic
from aldsgd.workers.virtual_workers import Workers, initial_model

BATCH, SHAPE = 16, (3, 32, 32)
#: The token models get sequences of this length from a vocabulary of this size.
LENGTH, VOCABULARY = 64, 65


def model_of(name: str) -> nn.Module:
    """A model for images of ``SHAPE``, with the classes that it has in the paper, or one that predicts tokens."""
    if name in models.TOKEN_MODELS:
        return models.build(name, VOCABULARY, (LENGTH,), "tokens", VOCABULARY)
    return models.build(name, 100 if name == "wrn28_10" else 10, SHAPE)


def random_data(samples: int, tests: int, device: str = "cpu", shape: tuple[int, ...] = SHAPE) -> Data:
    """Return random images, or sequences of ``LENGTH`` with a target at every place. Values do not change the work."""
    size, draw = (samples + tests, *shape), torch.Generator().manual_seed(0)
    if shape == (LENGTH,):
        inputs, targets = (torch.randint(VOCABULARY - 1, size, generator=draw) for _ in range(2))
    else:
        inputs, targets = torch.randint(256, size, generator=draw, dtype=torch.uint8), torch.arange(size[0]) % 10
    return Data.from_arrays(inputs[:samples], targets[:samples], inputs[samples:], targets[samples:]).to(device)


def batches(n: int) -> tuple[Tensor, Tensor]:
    """Fixed random images (n, b, *SHAPE) and labels (n, b), the same in every process."""
    draw = torch.Generator().manual_seed(0)
    return torch.randn(n, BATCH, *SHAPE, generator=draw), torch.randint(10, (n, BATCH), generator=draw)


class Fixed(Passes):
    """Passes on the same mini-batches every time."""

    def __init__(self, workers: Workers, images: Tensor, labels: Tensor):
        data: Any = SimpleNamespace(steps=100, bound=float("inf"))
        super().__init__(workers, data)
        self.images, self.labels = images, labels

    def fetch(self, plan, position) -> tuple[Tensor, Tensor]:
        return self.images, self.labels

    def _take_batch(self) -> tuple[Tensor, Tensor]:
        return self.images, self.labels


class Steps(Stepper):
    """Training steps of a method as a trainer takes them, on fixed batches in place of data.

    images, labels: (w, b, ...), of the hosted workers. options: of ``Workers``.
    """

    passes: Fixed

    def __init__(
        self,
        build: Callable[[], nn.Module],
        algorithm: Algorithm,
        images: Tensor,
        labels: Tensor,
        settings: Settings,
        network: LocalNetwork | None = None,
        **options,
    ):
        network, self.t = network or LocalNetwork(algorithm.n), 0
        workers = Workers(build, network.workers, algorithm.n, **options)
        super().__init__(algorithm, settings, network, Fixed(workers, images, labels))

    def __call__(self) -> float:
        """A whole step; the mean loss."""
        self.run(self.algorithm.step(self.t), self.t)
        self.t += 1
        return self.passes.losses.mean().item()


def plain_steps(build, images: Tensor, labels: Tensor, optimizer: Callable, precision="float32") -> Callable[[], None]:
    """One ordinary PyTorch step of each of n models, in turn, on fixed batches (n, b, ...), on their device.

    optimizer: makes a model's from its parameters.
    """
    arithmetic = Arithmetic(precision, images.device)
    modules = [initial_model(build, 0, i).to(images.device) for i in range(len(images))]
    optimizers = [optimizer(module.parameters()) for module in modules]

    def run():
        with arithmetic.flags():
            for module, own, x, y in zip(modules, optimizers, images, labels, strict=True):
                own.zero_grad()
                with arithmetic.forward():
                    scores = module(x)
                token_loss(scores.float(), y).backward()
                own.step()

    return run


def seconds_of(function: Callable[[], object], together: Callable[[], object], calls: int) -> float:
    """Seconds of one of so many calls in a row.

    together: waits, before and after them, for what runs beside this process: a device, other processes.
    """
    together()
    started = time.perf_counter()
    for _ in range(calls):
        function()
    together()
    return (time.perf_counter() - started) / calls


def medians(
    functions: Mapping[Any, Callable], repeats: int, together: Callable[[], object] = lambda: None, calls: int = 1
) -> dict[Any, float]:
    """Median ``seconds_of`` each function; every round calls all of them, in an order that alternates, and the first
    does not count."""
    seconds: dict[Any, list[float]] = {name: [] for name in functions}
    for i in range(repeats + 1):
        for name in list(functions)[:: 1 if i % 2 else -1]:
            seconds[name].append(seconds_of(functions[name], together, calls))
    return {name: statistics.median(values[1:]) for name, values in seconds.items()}


def place(results: str | None, name: str) -> Path:
    """Where the table ``name`` goes, checked before anything is measured. Raises ConfigError where it cannot be
    written."""
    if results == "":
        raise ConfigError("--results is empty; name a folder, or leave it out")
    root = Path(results or "my_results")
    path = root / "bench" / name
    check_folder(path.parent, root)
    if path.is_dir():
        raise ConfigError(f"{path} is a folder where a table belongs: move it away, or choose another --results")
    return path


def machine() -> dict:
    """What this process measures on, and with which code."""
    made = environment(None, torch.get_num_threads())
    cpu = f"{made['hardware']['cpu']} ({torch.backends.cpu.get_cpu_capability()})"
    known = {"cpu": cpu, "threads": made["hardware"]["threads"], "commit": made["commit"]}
    return known | {"torch": made["versions"]["torch"]}


def save(rows: pd.DataFrame, path: Path) -> None:
    """Write a table in one piece. Raises ConfigError where that cannot be done."""
    write({path: rows.to_csv(index=False)}, "; choose another --results")
