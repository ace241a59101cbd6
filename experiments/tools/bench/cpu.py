"""One process: the skeleton beside plain PyTorch. See ``python -m experiments.tools.bench --help``."""

import argparse
from collections.abc import Callable, Iterator
from concurrent.futures import ProcessPoolExecutor
from functools import partial
from itertools import chain
from pathlib import Path

import torch
from torch import Tensor
from torch.nn.functional import cross_entropy

from aldsgd.al_dsgd import ALDSGD
from aldsgd.graphs import paper_graph, ring
from aldsgd.method.algorithm import Algorithm
from aldsgd.network.one_process import LocalNetwork
from aldsgd.training.settings import Settings
from aldsgd.workers import models
from aldsgd.workers.virtual_workers import initial_model
from baselines.dpsgd import DPSGD
from experiments.tools.bench.common import (
    BATCH,
    SHAPE,
    Steps,
    batches,
    measure,
    medians,
    model_of,
    place,
    plain_steps,
    row,
)

LR, DECAY = 0.1, 5e-4
PARAMETERS = 11_200_000
#: Workers of a small and of a large ring.
RINGS = (64, 1024)
SGD = Settings(lr=LR, weight_decay=DECAY)
NESTEROV = Settings(lr=LR, weight_decay=DECAY, momentum=0.9, nesterov=True)


def mixer(algorithm: Algorithm, rows: Tensor) -> Callable[[], None]:
    """Mixes 8 rows as a method does after its first step, with random losses."""
    (exchange,), network = algorithm.step(0).after, LocalNetwork(8)
    hood = network.neighbourhood(exchange.links)
    losses = torch.rand(8)[hood.col]
    return lambda: network.mix(rows, exchange.rule.rows(hood, losses, LR), hood)


def mixing(repeats: int) -> Iterator[dict]:
    """Mixing 8 x 11.2 M float32 against copying it."""
    source = torch.randn(8, PARAMETERS)
    copy = partial(torch.empty_like(source).copy_, source)
    for name, algorithm in (("D-PSGD", DPSGD(paper_graph(100))), ("AL-DSGD", ALDSGD(DPSGD(paper_graph(100))))):
        found = medians({"mix": mixer(algorithm, source), "copy": copy}, repeats)
        yield row(f"mixing 8 x 11.2 M, {name} / copying it", found["mix"], found["copy"], 2.5)


def eight(model: str, settings: Settings = SGD) -> Steps:
    """Steps of 8 workers on fixed random images."""
    return Steps(partial(model_of, model), ALDSGD(DPSGD(paper_graph(100))), *batches(8), settings)


def training(repeats: int, quick: bool) -> Iterator[dict]:
    """Mixing as a share of a step, and the step against eight plain PyTorch steps on the same batches."""
    for name, settings in (("SGD", SGD), ("Nesterov", NESTEROV)):
        options = dict(lr=LR, weight_decay=DECAY, momentum=settings.momentum, nesterov=settings.nesterov)
        plain = plain_steps(partial(model_of, "resnet50_narrow"), *batches(8), partial(torch.optim.SGD, **options))
        step = eight("resnet50_narrow", settings)
        found = medians({"step": step, "plain": plain, "mix": mixer(step.algorithm, step.state.x)}, repeats)
        yield row(f"step of 8 narrow ResNet-50 / eight plain steps, {name}", found["step"], found["plain"], 1.10)
    yield row("mixing / step, narrow ResNet-50", found["mix"], found["step"], 0.02)
    if not quick:
        step = eight("wrn28_10")
        found = medians({"step": step, "mix": mixer(step.algorithm, step.state.x)}, 5)
        yield row("mixing / step, WRN-28-10", found["mix"], found["step"], 0.02)


def scaling(repeats: int) -> Iterator[dict]:
    """Cost per worker of a step of MLP 64-128-10 on a small and on a large ring."""
    few, many = RINGS
    for engine in ("vmap", "loop"):
        functions = {}
        for n in RINGS:
            images, labels = torch.randn(n, BATCH, 1, 8, 8), torch.randint(10, (n, BATCH))
            functions[n] = Steps(lambda: models.mlp(10), DPSGD(ring(n)), images, labels, SGD, engine=engine)
        found = {n: seconds / n for n, seconds in medians(functions, repeats).items()}
        yield row(f"MLP on a ring, {engine}: a worker at n = {many} / at n = {few}", found[many], found[few], 2.0, "us")


def memory() -> Iterator[dict]:
    """Peak resident memory of 8 workers over that of a bare process, beside the count; only Linux tells the peak."""
    if Path("/proc/self/clear_refs").exists():
        with ProcessPoolExecutor(1, max_tasks_per_child=1) as fresh:
            for model in ("resnet50_narrow", "mlp"):
                yield row(f"peak memory of 8 x {model} / the count", *fresh.submit(peak, model).result(), unit="MB")


def peak(model: str) -> tuple[int, int]:
    """Measured peak bytes, and the count: (parameters, gradients, one receive row) x 8 + activations of one."""
    status = Path("/proc/self/status")

    def resident(line: str) -> int:
        return int(status.read_text().split(f"{line}:")[1].split()[0]) * 1024

    warm = initial_model(lambda: models.mlp(10, SHAPE), 0, 0)
    cross_entropy(warm(torch.randn(2, *SHAPE)), torch.zeros(2, dtype=torch.long)).backward()
    torch.optim.SGD(warm.parameters(), lr=0.1).step()  # the first optimizer of a process loads much of torch
    Path("/proc/self/clear_refs").write_text("5")  # the peak counts from here on
    before, bench = resident("VmRSS"), eight(model)
    for _ in range(3):
        bench()
    measured = resident("VmHWM") - before
    saved = {}

    def keep(tensor):
        saved[tensor.untyped_storage().data_ptr()] = tensor.untyped_storage().nbytes()
        return tensor

    module = initial_model(partial(model_of, model), 0, 0)
    parameters = {p.untyped_storage().data_ptr() for p in module.parameters()}
    with torch.autograd.graph.saved_tensors_hooks(keep, lambda tensor: tensor):
        cross_entropy(module(bench.passes.images[0]), bench.passes.labels[0])
    activations = sum(size for pointer, size in saved.items() if pointer not in parameters)
    return measured, 3 * bench.workers.parameters.nbytes + activations


def run(options: argparse.Namespace) -> None:
    """Print the table and write ``bench/cpu.csv``. ``options``: repeats, quick, results."""
    path, repeats = place(options.results, "cpu.csv", options.quick), options.repeats
    measure(chain(mixing(repeats), scaling(repeats), training(repeats, options.quick), memory()), path)
