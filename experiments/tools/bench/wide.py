"""Time every interface that users call beside its baseline, on a small and a large input."""

import argparse
import math
import os
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from contextlib import suppress
from functools import partial
from itertools import chain, count
from typing import Any, NamedTuple

import pandas as pd
import torch
from torch import nn

from aldsgd import DPSGD
from aldsgd.al_dsgd import ALDSGD
from aldsgd.data.datasets import Data, load
from aldsgd.engines.threaded import torch_threads
from aldsgd.graphs import line, ring
from aldsgd.records.store import RunStore
from aldsgd.support.errors import ConfigError
from aldsgd.support.machine import available_cores
from aldsgd.training.settings import Settings
from aldsgd.training.start_run import train, trainer_for
from aldsgd.tuning.comparison import compare
from aldsgd.workers import models
from experiments.tools.bench import network
from experiments.tools.bench.common import LENGTH, machine, medians, place, random_data, save, seconds_of
from experiments.tools.bench.plain import BATCH, LR, PlainTraining
from experiments.tools.bench.ranks import on_ranks

#: A run is asked for so many epochs, so that it takes the engine of a long run, and is stopped after a few.
EPOCHS = 1000
COLOUR, GREY, TOKENS = (3, 32, 32), (1, 28, 28), (LENGTH,)
PLAIN = "plain PyTorch"


def lenet() -> nn.Module:
    features = [nn.Conv2d(1, 6, 5, padding=2), nn.ReLU(), nn.MaxPool2d(2), nn.Conv2d(6, 16, 5), nn.ReLU()]
    head = [nn.Flatten(), nn.Linear(400, 120), nn.ReLU(), nn.Linear(120, 84), nn.ReLU(), nn.Linear(84, 10)]
    return nn.Sequential(*features, nn.MaxPool2d(2), *head)


class Case(NamedTuple):
    """A model on random inputs of some shape, with so many workers and steps in an epoch."""

    model: str
    shape: tuple[int, ...]
    workers: int
    steps: int
    #: Whether an epoch takes several seconds, so that only one is timed.
    large: bool = False

    def __str__(self) -> str:
        return f"{self.model}, {self.workers} workers"

    def prepare(self) -> tuple[ALDSGD, Callable[[], nn.Module], Data, int]:
        """Return the method, the model's builder, the data and ``bn_images``, in the proportions of CIFAR-10."""
        samples = self.workers * self.steps * BATCH
        data = random_data(samples, samples // 5, shape=self.shape)
        method = ALDSGD(DPSGD(ring(self.workers) if self.workers > 2 else line(2)))
        build = lenet if self.model == "lenet" else models.for_data(self.model, data)
        return method, build, data, max(4, samples // 25)


PAPER = Case("resnet50_narrow", COLOUR, 8, 2)
SHORT = Case("mlp", (1, 8, 8), 8, 12)
TRAIN = (
    Case("mlp", GREY, 8, 40),
    Case("mlp", GREY, 64, 5),
    Case("lenet", GREY, 8, 16),
    Case("resnet_small", COLOUR, 8, 4),
    PAPER,
    Case("gpt", TOKENS, 4, 1),
    # No engine was tuned to these.
    Case("resnet_small_gn", COLOUR, 8, 4),
    Case("vgg16_bn", COLOUR, 2, 2, large=True),
    Case("gru", TOKENS, 8, 2),
)
TRAINER = (Case("resnet_small", COLOUR, 8, 4), PAPER._replace(workers=4, steps=1))
SHARED = (Case("mlp", GREY, 8, 2), Case("resnet_small", COLOUR, 8, 2))
ENGINES = ("loop", "stacked", "fused")


def result(interface: str, case: object, seconds: float, baseline: str = "", baseline_seconds: float = 0.0) -> dict:
    """Print a time, with its comparison if it has a baseline, and return it as a row of the record."""
    times: dict = {"seconds": seconds, "baseline": baseline, "baseline_seconds": None, "speedup": None}
    comparison = ""
    if baseline:
        times |= {"baseline_seconds": baseline_seconds, "speedup": baseline_seconds / seconds}
        comparison = f" {times['speedup']:6.2f} x  {baseline}"
    print(f"{interface:10s} {case!s:48s} {seconds:8.4f} s{comparison}", flush=True)
    return {"interface": interface, "case": str(case), **times, "cores": available_cores()}


def timed(work: Callable[[], object]) -> float:
    return seconds_of(work, lambda: None, 1)


class Enough(Exception):
    """Stops a run that has been timed."""


def time_epochs(case: Case, repeats: int) -> tuple[float, float]:
    """Return the median seconds of an evaluated epoch of ``train`` and of plain PyTorch, which take turns."""
    method, build, data, bn_images = case.prepare()
    ways = (False, True) if case.model in ("mlp", "lenet") else (False,)
    plains = [PlainTraining(build, data, case.workers, bn_images=bn_images, vmap=vmap) for vmap in ways]
    ours, theirs, started = list[float](), list[list[float]](), time.perf_counter()

    def take_turns(_rows: object) -> None:
        nonlocal started
        ours.append(time.perf_counter() - started)
        theirs.append([timed(plain.epoch) for plain in plains])
        if len(ours) > (1 if case.large else repeats):
            raise Enough
        started = time.perf_counter()

    with suppress(Enough):
        train(method, build, data, on_record=take_turns, epochs=EPOCHS, lr=LR, bn_images=bn_images)
    # The first epoch includes the start.
    return statistics.median(ours[1:]), min(map(statistics.median, zip(*theirs[1:], strict=True)))


def measure_train(repeats: int, *, quick: bool) -> Iterator[dict]:
    """``train`` on one core: a whole short call, and epochs of long runs."""
    method, build, data, bn_images = SHORT.prepare()

    def plain_call() -> None:
        plain = PlainTraining(build, data, SHORT.workers, bn_images=bn_images, vmap=True)
        for _ in range(10):
            plain.epoch()

    with torch_threads(1):
        seconds = medians({"ours": partial(train, method, build, data, epochs=10, lr=LR), PLAIN: plain_call}, repeats)
        yield result("train", f"{SHORT}, 8 x 8 images, a whole call", seconds["ours"], PLAIN, seconds[PLAIN])
        for case in TRAIN:
            if not (quick and case.large):
                ours, theirs = time_epochs(case, repeats)
                yield result("train", case, ours, PLAIN, theirs)


def time_training(case: Case, engines: tuple[str, ...], repeats: int, **options: Any) -> dict[str, float]:
    """Return the median seconds of a step of ``Trainer`` with each engine, and of plain PyTorch."""
    method, build, data, bn_images = case.prepare()
    ways: dict[str, Callable] = {PLAIN: PlainTraining(build, data, case.workers, bn_images=bn_images).train}
    for engine in engines:
        trainer = trainer_for(method, build, data, Settings(epochs=EPOCHS, lr=LR, engine=engine))
        ways[engine] = partial(next, map(trainer.train_epoch, count()))
    return {way: seconds / case.steps for way, seconds in medians(ways, repeats, **options).items()}


def measure_engines(repeats: int) -> Iterator[dict]:
    """A step of ``Trainer`` on one core, with each engine that a user can name."""
    with torch_threads(1):
        for case in TRAINER:
            seconds = time_training(case, ENGINES, repeats)
            for engine in ENGINES:
                yield result("Trainer", f"{case}, a step, {engine}", seconds[engine], PLAIN, seconds[PLAIN])


def run_python(*arguments: str) -> None:
    """Run a new Python process that is free to use all cores."""
    environment = {name: value for name, value in os.environ.items() if not name.endswith("_NUM_THREADS")}
    done = subprocess.run([sys.executable, *arguments], env=environment, capture_output=True, text=True)
    if done.returncode:
        raise ConfigError(f"python {' '.join(arguments)} failed: {done.stderr.strip().rpartition(chr(10))[2]}")


def measure_cores(repeats: int, data: str | None) -> Iterator[dict]:
    """A step of the paper's network on all cores: in the library and, given CIFAR-10, in a script. Then two copies."""
    with torch_threads(available_cores()):
        seconds = time_training(PAPER, ("auto",), repeats)
    yield result("Trainer", f"{PAPER}, a step, all cores", seconds["auto"], PLAIN, seconds[PLAIN])
    if data:
        samples = 40 * PAPER.workers * BATCH
        options = f"--dataset cifar10 --model {PAPER.model} --graph ring --epochs 1 --lr {LR} --train-images {samples}"
        with tempfile.TemporaryDirectory() as folder:
            run_python(
                "-m", "experiments.run", *options.split(), "--test-images=100", "--data", data, "--results", folder
            )
            [run] = RunStore(folder).runs()
        step = (run.final["seconds_compute"] + run.final["seconds_mixing"]) / run.final["step"]
        yield result("script", f"{PAPER}, a step, all cores", step, PLAIN, seconds[PLAIN])
    for case, seconds in zip(SHARED, on_ranks(2, time_copy, repeats), strict=True):
        yield result("Trainer", f"{case}, a step, two copies on all cores", seconds["auto"], PLAIN, seconds[PLAIN])


def time_copy(_world: object, repeats: int) -> list[dict[str, float]]:
    """Time each case with the default threads, while another process does the same."""
    del os.environ["OMP_NUM_THREADS"]
    with torch_threads(available_cores()):
        return [time_training(case, ("auto",), repeats, together=torch.distributed.barrier) for case in SHARED]


def measure_processes(repeats: int) -> Iterator[dict]:
    """A step of AL-DSGD on two processes."""
    names = "mlp", PAPER.model
    for model, seconds in zip(names, on_ranks(2, network.time_steps, names, repeats), strict=True):
        for name in network.INTERFACES:
            yield result(name, f"{model}, 2 processes, a step", seconds[name], network.DDP, seconds[network.DDP])


def measure_commands() -> Iterator[dict]:
    """Whole commands, once each."""
    with tempfile.TemporaryDirectory() as folder:

        def python(arguments: str) -> float:
            return timed(partial(run_python, *(word.replace("FOLDER", folder) for word in arguments.split())))

        run = "-m experiments.run --dataset digits --model mlp --lr 0.1"
        yield result("script", "mlp, 10 epochs", python(f"{run} --results FOLDER/one"))
        for runs, options in ((2, "--epochs 10"), (8, "--model cnn --epochs 12")):
            sweep = f"{run} {options} --seeds {' '.join(map(str, range(runs)))} --results FOLDER/{runs}"
            yield result(
                "sweep", f"{runs} runs, {options}", python(sweep), "one job", python(f"{sweep}-alone --jobs 1")
            )
        questions = {
            ("compare", "2 x 2 runs"): "-m experiments.tools.compare FOLDER/2 FOLDER/2-alone --out FOLDER/a",
            ("compare", "2 x 8 runs"): "-m experiments.tools.compare FOLDER/8 FOLDER/8-alone --out FOLDER/b",
            ("checker", "8 workers"): "-m experiments.check_assumptions --graph ring --workers 8",
            ("checker", "256 workers"): "-m experiments.check_assumptions --graph ring --workers 256",
        }
        for (interface, case), arguments in questions.items():
            yield result(interface, case, python(arguments))


def measure_jobs() -> Iterator[dict]:
    """A call of ``aldsgd.compare`` with 80 runs on the digits, once. The time includes starting the processes."""
    methods = ["dpsgd", "matcha", "aldsgd", "aldsgd_matcha"]
    call = partial(compare, methods, "mlp", load("digits"), graph=ring(8), seeds=[0, 1])
    two, one = (timed(partial(call, jobs=jobs)) for jobs in (2, 1))
    yield result("tuning", "80 runs on the digits, jobs=2", two, "one job", one)


def run(options: argparse.Namespace) -> None:
    """Print the comparisons that the options select, and write ``bench/speed.csv``."""
    path, repeats = place(options.results, "speed.csv"), options.repeats
    cores = measure_cores(repeats, options.data)
    if options.cores:
        rows = list(cores)
    else:
        rows = list(measure_train(repeats, quick=options.quick))
        mean = math.exp(statistics.fmean(math.log(row["speedup"]) for row in rows))
        print(f"geometric mean of train: {mean:.2f} x")
        rows += chain(measure_engines(repeats), cores, measure_processes(repeats), measure_commands(), measure_jobs())
    save(pd.DataFrame(rows).assign(**machine()), path)
    print(f"{len(rows)} rows in {path}")
