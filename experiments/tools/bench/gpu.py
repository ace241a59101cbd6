"""Measure how fast all workers train on one GPU, compared with the limit that the hardware sets.

    python -m experiments.tools.bench --gpu
    python -m experiments.tools.bench --gpu --quick                  a few small cases; also works on a CPU
    python -m experiments.tools.bench.gpu --models resnet50_narrow --workers 8

For each engine, this times a whole AL-DSGD step of n workers on a ring: loading and augmenting the
batch, forward and backward pass, choice of leaders, SGD and mixing. The reference is n sequential
steps of plain PyTorch on prepared batches. Evaluating all workers is also timed. The table shows
milliseconds, images per second, the fraction of the hardware limit, and peak memory.

The hardware limit (the "floor") is the larger of operations / throughput and bytes / bandwidth.
Throughput is measured first by a large matrix product in the same precision, and bandwidth by a
copy. The operations are those of convolutions and matrix products, forward and backward. The bytes
count each layer's output five times (written and read in the forward pass; read, and its gradient
written and read, in the backward pass). They count each parameter eleven times (2 reads, 1 gradient
write, 3 for weight decay, 3 for SGD, 2 for mixing). Cases whose floor exceeds one second are
skipped.

Target: for 8 narrow ResNet-50 at batch size 16, the best engine is at least 8 times as fast as the
loop and takes at most 3.8 ms. This benchmark needs one CUDA device, and has not been run on one
yet.
"""

import argparse
import csv
import gc
import itertools
import sys
from collections.abc import Callable, Iterator
from functools import partial
from pathlib import Path

import torch
from torch.utils.flop_counter import FlopCounterMode

if not __package__:  # started by its path instead of with python -m
    sys.path.insert(0, "")

from aldsgd.al_dsgd import ALDSGD
from aldsgd.data.datasets import Data
from aldsgd.data.shards import Batches, split
from aldsgd.data.tasks import task_of
from aldsgd.graphs import line, ring
from aldsgd.network.one_process import LocalNetwork
from aldsgd.support.errors import ConfigError, one_line
from aldsgd.training.gradients import Passes
from aldsgd.training.samples import Samples
from aldsgd.training.settings import Settings
from aldsgd.training.stepper import Stepper
from aldsgd.workers.engine_names import obstacle_to
from aldsgd.workers.engines import WARM_UP
from aldsgd.workers.evaluation import Evaluator, mean_statistics
from aldsgd.workers.precision import Arithmetic, prepare_device
from aldsgd.workers.virtual_workers import Workers
from baselines.dpsgd import DPSGD
from baselines.single import Single
from experiments.running.command import command
from experiments.running.options import Parser, positive
from experiments.tools.bench.common import SHAPE, machine, medians, model_of, place, plain_steps, write

LR, DECAY = 0.01, 5e-4
#: name of a path: engine, whether the step is recorded as CUDA graphs. "plain" is what the others are compared with.
PATHS = {
    "plain": (None, False),
    "loop": ("loop", False),
    "vmap": ("vmap", False),
    "stacked": ("stacked", False),
    "stacked, captured": ("stacked", True),
    "streams": ("streams", False),
    "streams, captured": ("streams", True),
}
MODELS = (
    "resnet50_narrow", "mlp", "mlp_narrow", "logistic", "cnn", "resnet_small", "resnet_small_gn", "vgg16_bn",
    "wrn28_10", "wrn28_10_authors",
)  # fmt: skip
LONGEST_FLOOR = 1.0


def count(name: str) -> dict[str, float]:
    """For one image: operations of a training step and of a test, elements of all layers' outputs; and parameters."""
    with torch.device("meta"):
        model, images = model_of(name), torch.empty(2, *SHAPE)
        outputs: list[int] = []
        for layer in model.modules():
            if not list(layer.children()):
                layer.register_forward_hook(lambda _m, _i, out: outputs.append(out.numel()))
        with FlopCounterMode(display=False) as forward:
            scores = model(images)
        with FlopCounterMode(display=False) as backward:
            scores.sum().backward()
    parameters = sum(p.numel() for p in model.parameters())
    training = (forward.get_total_flops() + backward.get_total_flops()) / 2
    return {
        "train": training, "test": forward.get_total_flops() / 2, "outputs": sum(outputs) / 2, "parameters": parameters
    }  # fmt: skip


def floor_seconds(counted: dict, n: int, b: int, precision: str, rate: float, bandwidth: float) -> float:
    """The least time of a step of n workers with b images each, at ``rate`` (1/s) and ``bandwidth`` (bytes/s)."""
    width = 2 if precision == "bf16" else 4
    traffic = 5 * counted["outputs"] * n * b * width + 11 * counted["parameters"] * n * 4
    return max(counted["train"] * n * b / rate, traffic / bandwidth)


def seconds_of(function: Callable[[], object], device: str, repeats: int, calls: int = 1) -> float:
    """Median seconds of one of so many calls of ``function``, all work of the device included."""
    return medians({"it": function}, repeats, torch.get_device_module(device).synchronize, calls)["it"]


def ceilings(device: str, precisions, quick: bool) -> tuple[dict[str, float], float]:
    """Measured operations per second of a matrix product in each precision, and bytes per second of a copy."""
    side, size = (512, 2**22) if quick else (8192, 2**28)
    a, b = torch.randn(side, side, device=device), torch.randn(side, side, device=device)
    rates = {}
    for precision in precisions:
        arithmetic = Arithmetic(precision, device)
        with arithmetic.flags(), arithmetic.forward():
            rates[precision] = 2 * side**3 / seconds_of(lambda: a @ b, device, 5, calls=10)
    source = torch.empty(size, device=device)
    target = torch.empty_like(source)
    return rates, 2 * 4 * size / seconds_of(lambda: target.copy_(source), device, 5)


def random_data(samples: int, tests: int, device: str) -> Data:
    """Random pixels on the device; their values do not change the work."""
    draw = torch.Generator().manual_seed(0)
    return Data.from_arrays(
        torch.randint(256, (samples, *SHAPE), dtype=torch.uint8, generator=draw), torch.arange(samples) % 10,
        torch.randint(256, (tests, *SHAPE), dtype=torch.uint8, generator=draw), torch.arange(tests) % 10,
    ).to(device)  # fmt: skip


def our_steps(path: str, name: str, n: int, b: int, precision: str, device: str, steps: int, data: Data):
    """(a function that takes ``steps`` whole steps, the workers) on one of ``PATHS``."""
    engine, capture = PATHS[path]
    workers = Workers(lambda: model_of(name), range(n), n, device=device, precision=precision, engine=engine)
    algorithm = Single(1) if n == 1 else ALDSGD(DPSGD(ring(n) if n > 2 else line(n)))
    settings = Settings(lr=LR, weight_decay=DECAY, batch=b, augment=True, device=device)
    samples = Samples(algorithm, data, settings)
    samples.batches = Batches(split(data.train_targets, n), b, steps, seed=0, augment=True)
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


def speed(seconds: float, images: int, least: float) -> dict:
    """The columns of so many images in so many seconds, whose floor is ``least``."""
    rates = {"images_per_s": images / seconds, "fraction_of_floor": least / seconds}
    return {"ms": 1e3 * seconds, "floor_ms": 1e3 * least} | rates


def measure(case: tuple, data: Data, device: str, least: float, repeats: int) -> dict:
    """Milliseconds of a step and peak bytes of one case."""
    name, n, b, precision, path = case
    # The first call, which does not count, has room for the plain runs before a capture, and for the capture.
    steps = max(WARM_UP + 2, min(50, int(0.2 / max(least, 1e-6))))
    if path == "plain":
        images, labels = torch.randn(n, b, *SHAPE, device=device), torch.randint(10, (n, b), device=device)
        optimizer = partial(torch.optim.SGD, lr=LR, weight_decay=DECAY)
        step = plain_steps(partial(model_of, name), images, labels, optimizer, precision)
        seconds = seconds_of(step, device, repeats, steps)
    else:
        run, _ = our_steps(path, name, n, b, precision, device, steps, data)
        seconds = seconds_of(run, device, repeats) / steps
    found = speed(seconds, n * b, least)
    return found | {"peak_MB": torch.cuda.max_memory_allocated() / 1e6 if device == "cuda" else None}


def measure_test(case: tuple, data: Data, device: str, least: float, repeats: int) -> dict:
    """Milliseconds to test all workers on all test images."""
    name, n, _, precision, path = case
    _, workers = our_steps(path, name, n, 1, precision, device, 1, data)
    statistic, evaluator = mean_statistics(workers.modules), Evaluator(data, task_of(data), "own")
    seconds = seconds_of(lambda: evaluator.workers(workers, statistic), device, repeats)
    return speed(seconds, n * len(data.test_targets), least)


COLUMNS = (
    "what", "model", "workers", "batch", "precision", "path", "ms", "images_per_s", "times_plain", "floor_ms",
    "fraction_of_floor", "peak_MB", "note",
)  # fmt: skip


def rows(options: argparse.Namespace, device: str) -> Iterator[dict]:
    """Every case that was asked for, printed as it is measured."""
    quick = options.quick
    rates, bandwidth = ceilings(device, options.precisions, quick)
    for precision, rate in rates.items():
        print(f"matrix product, {precision}: {rate / 1e12:.3g} TFLOP/s", flush=True)
    print(f"copy: {bandwidth / 1e9:.4g} GB/s", flush=True)
    plain: dict[tuple, float | None] = {}
    data = random_data(256 if quick else 16384, 64 if quick else 10000, device)
    order = itertools.product(options.models, options.workers, options.batches, options.precisions, options.paths)
    for case in order:
        name, n, b, precision, path = case
        with torch.device("meta"):
            model = model_of(name)
        engine, captured = PATHS[path]
        if engine and obstacle_to(engine, model) or captured and device != "cuda":
            continue
        counted = count(name)
        least = floor_seconds(counted, n, b, precision, rates[precision], bandwidth)
        measured = (
            {"note": "left out: its floor is too long"}
            if least > LONGEST_FLOOR
            else attempt(measure, case, data, device, least, options.repeats)
        )
        if path == "plain":
            plain[case[:-1]] = measured.get("ms")
        reference = plain.get(case[:-1])
        if reference and "ms" in measured:
            measured["times_plain"] = reference / measured["ms"]
        yield show("step", case, measured)
        if b == options.batches[0] and path in ("loop", "stacked"):
            least = counted["test"] * n * len(data.test_targets) / rates[precision]
            if least < 5 * LONGEST_FLOOR:
                yield show("test", case, attempt(measure_test, case, data, device, least, options.repeats))


def profile(options: argparse.Namespace, device: str) -> str:
    """What the time of recorded steps of the first case goes to, kernel by kernel."""
    case = options.models[0], options.workers[0], options.batches[0], options.precisions[0], device, WARM_UP + 2
    path = "stacked, captured" if device == "cuda" else "stacked"
    steps, _ = our_steps(path, *case, random_data(16 * case[1] * case[2], 64, device))
    steps()
    with torch.profiler.profile() as found:
        steps()
        torch.get_device_module(device).synchronize()
    return found.key_averages().table(sort_by=f"self_{device}_time_total", row_limit=20, max_name_column_width=80)


def show(what: str, case: tuple, measured: dict) -> dict:
    """One printed line, and the row of the CSV."""
    row = dict.fromkeys(COLUMNS) | dict(zip(COLUMNS, (what, *case), strict=False)) | measured
    if measured.get("note"):
        text = measured["note"]
    else:
        times = "" if row["times_plain"] is None else f"{row['times_plain']:6.2f} x plain"
        peak = "" if row["peak_MB"] is None else f"{row['peak_MB']:8.0f} MB"
        text = f"{row['ms']:10.3f} ms {row['images_per_s']:10.0f} img/s {row['fraction_of_floor']:6.3f} of floor "
        text += f"{times:>14s} {peak}"
    print(f"{what} {case[0]:16s} n {case[1]:<3d} b {case[2]:<4d} {case[3]:8s} {case[4]:18s} {text}", flush=True)
    return row


def save(row: dict, context: dict, path: Path) -> None:
    """Put one row into the CSV, in place of an earlier one of the same case on the same device."""
    row = {name: "" if value is None else str(value) for name, value in (row | context).items()}
    key = [*COLUMNS[:6], "device"]
    try:
        kept = list(csv.DictReader(path.read_text().splitlines())) if path.exists() else []
    except OSError as error:
        raise ConfigError(f"{path} cannot be read ({error.strerror}); choose another --results") from None
    write([*(old for old in kept if [old[k] for k in key] != [row[k] for k in key]), row], path)


#: What is measured unless the options say otherwise: in full, and with ``--quick``.
FULL = {
    "models": MODELS, "workers": (1, 8, 16, 64), "batches": (16, 128),
    "precisions": ("float32", "tf32", "bf16"), "paths": tuple(PATHS),
}  # fmt: skip
QUICK = {
    "models": ("mlp", "resnet_small"), "workers": (1, 2), "batches": (4,),
    "precisions": ("float32", "bf16"), "paths": tuple(PATHS),
}  # fmt: skip


def run(options: argparse.Namespace) -> None:
    """Measure and save. ``options``: quick, repeats, results; the lists of ``FULL`` where given.

    Raises ConfigError where there is no CUDA device, unless ``quick`` tries the script on the CPU.
    """
    available = torch.cuda.is_available()
    if not available and not options.quick:
        raise ConfigError("--gpu needs a CUDA device and torch finds none; --gpu --quick tries the script on the CPU")
    for name, default in (QUICK if options.quick else FULL).items():
        if getattr(options, name, None) is None:
            setattr(options, name, default)
    path = place(options.results, "gpu_quick.csv" if options.quick else "gpu.csv")
    device = "cuda" if available else "cpu"
    prepare_device(device, deterministic=False)
    if getattr(options, "profile", False):
        return print(profile(options, device))
    made = machine()
    name = torch.cuda.get_device_name() if available else made["cpu"]
    context = {"device": name, "torch": made["torch"], "commit": made["commit"]}
    for row in rows(options, device):
        save(row, context, path)
    print(f"in {path}")


def main(_session) -> None:
    p = Parser(description=__doc__)
    p.add_argument("--quick", action="store_true", help="run a few small cases; also works on a CPU")
    p.add_argument("--repeats", type=positive, default=5, help="number of timings per median (default: 5)")
    p.add_argument("--results", metavar="DIR", help="folder for the CSV (default: my_results)")
    p.add_argument("--models", nargs="+", choices=MODELS)
    p.add_argument("--workers", nargs="+", type=positive)
    p.add_argument("--batches", nargs="+", type=positive)
    p.add_argument("--precisions", nargs="+", choices=("float32", "tf32", "bf16"))
    p.add_argument("--paths", nargs="+", choices=PATHS)
    p.add_argument("--profile", action="store_true", help="only print a profile of the first case")
    run(p.parse_args())


if __name__ == "__main__":
    command(main)
