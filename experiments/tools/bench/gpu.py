"""Measure how fast all workers train on one GPU, compared with plain PyTorch.

    python -m experiments.tools.bench --gpu
    python -m experiments.tools.bench --gpu --quick                  a few small cases; also works on a CPU
    python -m experiments.tools.bench --gpu --models resnet50_narrow --workers 8

For each engine, this times a whole AL-DSGD step of n workers on a ring: loading and augmenting the
batch, forward and backward pass, choice of leaders, SGD and mixing. The reference, "plain", is n
sequential steps of plain PyTorch on prepared batches. The "peer" is the fastest way that we know
without this project (gpu_peer.py). Compiling it takes a minute, so "peer, compiled" runs only in the
paper's setting unless --paths names it. Evaluating all workers is also timed. The table shows
milliseconds, images per second, the speedup over "plain", and peak memory. Cases that would take
seconds for a step are skipped. The rows go to bench/gpu.csv, where peak_MB includes the workspaces
that cuBLAS keeps from earlier cases.
"""

import argparse
import gc
import itertools
from collections.abc import Callable, Iterator
from functools import partial

import pandas as pd
import torch

from aldsgd import DPSGD, Single
from aldsgd.al_dsgd import ALDSGD
from aldsgd.data.datasets import Data
from aldsgd.data.shards import Batches, normalise, split
from aldsgd.data.tasks import task_of
from aldsgd.engines.layers import find_obstacle
from aldsgd.engines.loop import WARM_UP
from aldsgd.graphs import line, ring
from aldsgd.network.one_process import LocalNetwork
from aldsgd.support.choices import MODELS
from aldsgd.support.errors import ConfigError, checked_choice, one_line
from aldsgd.training.engine_choice import count_operations
from aldsgd.training.gradients import Passes
from aldsgd.training.samples import Samples
from aldsgd.training.settings import Settings
from aldsgd.training.stepper import Stepper
from aldsgd.workers.evaluation import Evaluator, mean_statistics
from aldsgd.workers.models import TOKEN_MODELS
from aldsgd.workers.precision import prepare_device
from aldsgd.workers.virtual_workers import Workers
from experiments.tools.bench.common import (
    LENGTH,
    SHAPE,
    machine,
    medians,
    model_of,
    place,
    plain_steps,
    random_data,
    save,
)
from experiments.tools.bench.gpu_peer import Peer

LR, DECAY = 0.01, 5e-4
#: name of a path: engine, whether the step is recorded as CUDA graphs. The baselines have no engine.
PATHS = {
    "plain": (None, False),
    "loop": ("loop", False),
    "vmap": ("vmap", False),
    "stacked": ("stacked", False),
    "stacked, captured": ("stacked", True),
    "streams": ("streams", False),
    "streams, captured": ("streams", True),
    "triton, captured": ("triton", True),
    "peer": (None, True),
    "peer, compiled": (None, True),
}
#: The model, the number of workers and the batch size of the paper.
PAPER = "resnet50_narrow", 8, 16
#: What a GPU does in about a second. It only decides how many steps are timed, and which cases are skipped.
OPERATIONS_PER_SECOND = 2e13


def seconds_of(function: Callable[[], object], device: str, repeats: int, calls: int = 1) -> float:
    """Median seconds of one of so many calls of ``function``, all work of the device included."""
    return medians({"it": function}, repeats, torch.get_device_module(device).synchronize, calls)["it"]


def our_steps(path: str, name: str, n: int, b: int, precision: str, device: str, steps: int, data: Data):
    """(a function that takes ``steps`` whole steps, the workers) on one of ``PATHS``."""
    engine, capture = PATHS[path]
    options = {"loss": task_of(data).loss, "device": device, "precision": precision, "engine": engine}
    workers, augment = Workers(lambda: model_of(name), range(n), n, **options), name not in TOKEN_MODELS
    algorithm = Single(1) if n == 1 else ALDSGD(DPSGD(ring(n) if n > 2 else line(n)))
    settings = Settings(lr=LR, weight_decay=DECAY, batch=b, augment=augment, device=device)
    samples = Samples(algorithm, data, settings)
    samples.batches = Batches(split(data.train_targets, n), b, steps, seed=0, augment=augment)
    stepper = Stepper(algorithm, settings, LocalNetwork(n, device), Passes(workers, samples), capture)

    def run():
        stepper.begin(0)
        for t in range(steps):
            stepper.run(algorithm.step(t), t)
        stepper.finish(0, steps)
        if engine not in ("auto", workers.engine):  # else the time of the loop would be shown under another name
            raise RuntimeError(workers.engine_reason)

    return run, workers


def attempt(measurement: Callable[..., dict], *arguments) -> dict:
    """What one case measures, or a note of what stopped it, so that the others are measured."""
    gc.collect()  # the parts of an earlier case refer to each other, and would keep its memory
    if torch.cuda.is_available():
        torch.cuda.empty_cache()
        torch.cuda.reset_peak_memory_stats()
    try:
        return measurement(*arguments)
    except torch.cuda.OutOfMemoryError:
        return {"note": "out of memory"}
    except Exception as error:
        return {"note": f"{type(error).__name__}: {one_line(error)}"}


def measure(case: tuple, data: Data, device: str, steps: int, repeats: int) -> dict:
    """Milliseconds of a step and peak bytes of one case."""
    name, n, b, precision, path = case
    if PATHS[path][0] is None:
        build, index = partial(model_of, name), torch.randint(len(data.train_inputs), (n, b), device=device)
        inputs, targets = normalise(data.train_inputs[index], data.mean, data.std), data.train_targets[index]
        if path == "plain":
            step = plain_steps(build, inputs, targets, partial(torch.optim.SGD, lr=LR, weight_decay=DECAY), precision)
        else:
            step = Peer(build, inputs, targets, precision, LR, compiled=path == "peer, compiled")
        seconds = seconds_of(step, device, repeats, steps)
    else:
        run, _ = our_steps(path, name, n, b, precision, device, steps, data)
        seconds = seconds_of(run, device, repeats) / steps
    peak = torch.cuda.max_memory_allocated() / 1e6 if device == "cuda" else None
    return {"ms": 1e3 * seconds, "images_per_s": n * b / seconds, "peak_MB": peak}


def measure_test(case: tuple, data: Data, device: str, repeats: int) -> dict:
    """Milliseconds to test all workers on all test images."""
    name, n, _, precision, path = case
    _, workers = our_steps(path, name, n, 1, precision, device, 1, data)
    statistic, evaluator = mean_statistics(workers.modules), Evaluator(data, task_of(data), "own")
    seconds = seconds_of(lambda: evaluator.workers(workers, statistic), device, repeats)
    return {"ms": 1e3 * seconds, "images_per_s": n * len(data.test_targets) / seconds}


CASE = ("what", "model", "workers", "batch", "precision", "path")
COLUMNS = (*CASE, "ms", "images_per_s", "times_plain", "peak_MB", "note")


def rows(options: argparse.Namespace, device: str) -> Iterator[dict]:
    """Every case that was asked for, printed as it is measured."""
    quick = options.quick
    plain: dict[tuple, float | None] = {}
    sizes = (256, 64) if quick else (16384, 10000)
    images, tokens = random_data(*sizes, device), random_data(*sizes, device, (LENGTH,))
    paths = options.paths or PATHS
    order = itertools.product(options.models, options.workers, options.batches, options.precisions, paths)
    for case in order:
        name, n, b, precision, path = case
        if path == "peer, compiled" and not options.paths and (name, n, b) != PAPER:
            continue
        data = tokens if name in TOKEN_MODELS else images
        with torch.device("meta"):
            model = model_of(name)
            sample = torch.empty(2, LENGTH, dtype=torch.int64) if data is tokens else torch.empty(2, *SHAPE)
            seconds_per_image = count_operations(model, sample) / OPERATIONS_PER_SECOND
        engine, captured = PATHS[path]
        if engine and find_obstacle(engine, model) or captured and device != "cuda":
            continue
        if (expected := n * b * seconds_per_image) > 1:
            measured = {"note": "skipped, because a step would take seconds"}
        else:
            # The first call, which does not count, has room for the plain runs before a capture, and for the capture.
            steps = max(WARM_UP + 2, 0 if quick else min(50, int(0.2 / expected)))
            measured = attempt(measure, case, data, device, steps, options.repeats)
        if path == "plain":
            plain[case[:-1]] = measured.get("ms")
        reference = plain.get(case[:-1])
        if reference and "ms" in measured:
            measured["times_plain"] = reference / measured["ms"]
        yield show("step", case, measured)
        is_short = n * len(data.test_targets) * seconds_per_image < 15  # an evaluation takes a third of that
        if b == options.batches[0] and path in ("loop", "stacked", "triton, captured") and is_short:
            yield show("test", case, attempt(measure_test, case, data, device, options.repeats))


def show(what: str, case: tuple, measured: dict) -> dict:
    """One printed line, and the row of the CSV."""
    row = dict.fromkeys(COLUMNS) | dict(zip(CASE, (what, *case), strict=True)) | measured
    if measured.get("note"):
        text = measured["note"]
    else:
        times = "" if row["times_plain"] is None else f"{row['times_plain']:6.2f} x plain"
        peak = "" if row["peak_MB"] is None else f"{row['peak_MB']:8.0f} MB"
        text = f"{row['ms']:10.3f} ms {row['images_per_s']:10.0f} img/s {times:>14s} {peak}"
    print(f"{what} {case[0]:16s} n {case[1]:<3d} b {case[2]:<4d} {case[3]:8s} {case[4]:18s} {text}", flush=True)
    return row


#: What is measured unless the options say otherwise: in full, and with ``--quick``.
FULL = {
    "models": MODELS, "workers": (1, 8, 16, 64), "batches": (16, 128),
    "precisions": ("float32", "tf32", "bf16"),
}  # fmt: skip
QUICK = {
    "models": ("mlp", "resnet_small"), "workers": (1, 2), "batches": (4,),
    "precisions": ("float32", "bf16"),
}  # fmt: skip


def run(options: argparse.Namespace) -> None:
    """Measure and save. ``options``: quick, repeats, results; the lists of ``FULL`` where given.

    Raises ConfigError where there is no CUDA device, unless ``quick`` tries the script on the CPU.
    """
    available = torch.cuda.is_available()
    if not available and not options.quick:
        raise ConfigError("--gpu needs a CUDA device and torch finds none; --gpu --quick tries the script on the CPU")
    for name, default in ((QUICK if options.quick else FULL) | {"paths": None}).items():
        if getattr(options, name, None) is None:
            setattr(options, name, default)
    for name in options.paths or ():
        checked_choice("path", name, PATHS)
    path = place(options.results, "gpu_quick.csv" if options.quick else "gpu.csv")
    device = "cuda" if available else "cpu"
    prepare_device(device, deterministic=False)
    made = machine()
    name = torch.cuda.get_device_name() if available else made["cpu"]
    context = {"device": name, "torch": made["torch"], "commit": made["commit"]}
    table = pd.read_csv(path, dtype=str).to_dict("records") if path.exists() else []
    for row in rows(options, device):  # each is saved at once, in place of an earlier one of its case and device
        table.append({column: None if value is None else str(value) for column, value in (row | context).items()})
        save(pd.DataFrame(table).drop_duplicates([*CASE, "device"], keep="last"), path)
    print(f"in {path}")
