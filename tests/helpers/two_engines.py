"""Run AL-DSGD with the stacked engine and with the plain loop side by side."""

from collections.abc import Iterator

import torch
from torch import Tensor

from aldsgd.al_dsgd import ALDSGD, paper_leaders
from aldsgd.graphs import line
from aldsgd.training.settings import Settings
from aldsgd.workers import models
from aldsgd.workers.virtual_workers import Workers
from baselines.dpsgd import DPSGD
from experiments.tools.bench.common import Steps

LR, DECAY = 0.05, 5e-4


def random_batch(n: int, b: int, shape, seed: int, classes: int = 10, dtype=torch.float64) -> tuple[Tensor, Tensor]:
    """Random images (n, b, *shape) with a brightness of their own, and labels (n, b)."""
    draw = torch.Generator().manual_seed(seed)
    images = torch.randn(n, b, *shape, generator=draw, dtype=torch.float64)
    images += torch.randn(n, b, *[1] * len(shape), generator=draw, dtype=torch.float64)
    return images.to(dtype), torch.randint(classes, (n, b), generator=draw)


def difference(one: Workers, two: Workers) -> float:
    """Largest difference between parameters and buffers of two sets of workers."""
    found = [(one.parameters - two.parameters).abs().max()]
    for a, b in zip(one.modules, two.modules, strict=True):
        found += [(p.double() - q.double()).abs().max() for p, q in zip(a.buffers(), b.buffers(), strict=True)]
    return max(value.item() for value in found)


def take_step(steps: Steps, images: Tensor, labels: Tensor) -> tuple[list[int], list[int]]:
    """One step of AL-DSGD; returns the leaders (best, maximum-degree) that it followed."""
    steps.passes.images, steps.passes.labels = images, labels
    hood = steps.network.neighbourhood(steps.algorithm.step(steps.t).links)
    steps()
    losses = steps.passes.losses[hood.col]
    best, largest = paper_leaders(hood, losses)
    return best.tolist(), largest.tolist()


def equalise(target: Workers, source: Workers) -> None:
    """Give ``target`` the parameters and buffers of ``source``."""
    target.parameters.copy_(source.parameters)
    for one, two in zip(target.modules, source.modules, strict=True):
        for buffer, value in zip(one.buffers(), two.buffers(), strict=True):
            buffer.copy_(value)


def side_by_side(name, n, b, shape, steps, lr=LR, precision="float64", synced=False) -> Iterator[tuple]:
    """After each step: difference of the paths, whether they followed the same leaders, how far the plain one moved.

    synced: each step starts from the plain workers' state.
    """
    settings, algorithm = Settings(lr=lr, weight_decay=DECAY), ALDSGD(DPSGD(line(n)))
    paths = [
        Steps(lambda: models.build(name, 10, shape), algorithm, None, None, settings, engine=e, precision=precision)
        for e in ("loop", "stacked")
    ]
    plain, stacked = (path.workers for path in paths)
    start = plain.parameters.clone()
    for t in range(steps):
        images, labels = random_batch(n, b, shape, t, dtype=plain.dtype)
        if synced:
            equalise(stacked, plain)
        leaders = [take_step(path, images, labels) for path in paths]
        moved = (plain.parameters - start).abs().max().item()
        yield difference(plain, stacked), leaders[0] == leaders[1], moved
