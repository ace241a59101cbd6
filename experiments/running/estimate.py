"""Estimate how long runs will take before anything has been measured. This module does not import torch.

The estimates are meant to distinguish minutes from hours from weeks. ``experiments.running.forecast`` corrects them
as soon as a run has taken some steps.
"""

import heapq
import math
from collections.abc import Sequence
from dataclasses import dataclass
from functools import cache

from aldsgd.data.catalogue import DATASETS
from aldsgd.network.cluster import read_number
from aldsgd.support.machine import available_cores
from experiments.running.configuration import RunConfig
from experiments.running.options import Execution, launched

#: Milliseconds for the forward and backward pass of one sample on one AVX2 core. The narrow ResNet-50 and the small
#: ResNet were timed with 8 workers at batch size 16. WRN-28-10, VGG-16 and the GRU are guessed from their sizes; the
#: others are rounded from the recorded runs.
SAMPLE_MS = {
    "resnet50_narrow": 9.6,
    "wrn28_10": 200.0,
    "wrn28_10_authors": 250.0,
    "vgg16_bn": 30.0,
    "resnet_small": 0.65,
    "resnet_small_gn": 0.9,
    "cnn": 0.3,
    "mlp": 0.04,
    "mlp_narrow": 0.04,
    "logistic": 0.02,
    "gru": 1.0,
    "gpt": 11.0,
}
#: The same with ``--engine fused``, for the models that it runs. Only the first two were timed.
FUSED_SAMPLE_MS = {
    "resnet50_narrow": 5.5,
    "resnet_small": 0.25,
    "resnet_small_gn": 0.6,
    "cnn": 0.15,
    "wrn28_10": 120.0,
    "vgg16_bn": 20.0,
}
#: The milliseconds of a worker's pass in the fused engine that are spent in Python, where threads wait for each other.
PYTHON_MS = 1.0
#: The milliseconds per sample on a GPU, from the float32 steps of an H200 in results/bench/gpu.csv, after subtracting
#: ``GPU_STEP_SECONDS``. Any other model is assumed to be ``GPU_SPEEDUP`` times as fast as on one core.
GPU_SAMPLE_MS = {
    "resnet50_narrow": 0.018,
    "wrn28_10": 0.93,
    "wrn28_10_authors": 0.93,
    "vgg16_bn": 0.12,
    "resnet_small": 0.002,
    "resnet_small_gn": 0.006,
    "cnn": 0.001,
    "gru": 0.006,
    "gpt": 0.023,
}
GPU_SPEEDUP, GPU_STEP_SECONDS, GPU_SETUP_SECONDS = 100.0, 0.0003, 5.0
#: What even the smallest model needs for a step, and for setting up a run.
STEP_SECONDS, SETUP_SECONDS = 0.001, 0.3
#: The cost of a forward pass relative to a forward and backward pass.
FORWARD = 1 / 3
HOUR, DAY = 3600.0, 86400.0
#: With a run on several processes: the share of a step that stays serial, and the latency that its exchanges add.
SERIAL_SHARE, EXCHANGE_SECONDS = 0.05, 0.003


@dataclass(frozen=True)
class Workload:
    """What a run asks of the machine.

    Attributes:
        samples: The number of training samples.
        sample_ms: The time of plain PyTorch for one sample on one core.
        fusable: Whether the fused engine is the fastest for a long run.
        deterministic: Whether the model draws no random numbers, so that threads can share the workers.
        process_bytes: The memory of a process, without its workers.
        worker_bytes: The memory of each worker.
    """

    samples: int
    sample_ms: float
    fusable: bool = False
    process_bytes: float = 1.3e9
    worker_bytes: float = 0.0
    deterministic: bool = True


def tabulated_workload(config: RunConfig) -> Workload:
    """Return the workload as far as it is known without torch. ``experiments.running.workloads`` knows more."""
    fusable = config.model in FUSED_SAMPLE_MS and config.precision == "float32" and not config.freeze
    return Workload(sample_counts(config)[0], SAMPLE_MS.get(config.model, 1.0), fusable)


def is_predictable(config: RunConfig) -> bool:
    """Return whether the cost of the model and the size of the data are known. They are not for custom ones."""
    return config.model in SAMPLE_MS and config.dataset in DATASETS


def on_gpu(execution: Execution) -> bool:
    """Return whether the runs are to be trained on a GPU."""
    return execution.device.startswith("cuda")


@cache
def cores() -> int:
    """Return the number of cores that this process may use."""
    return available_cores()


def sample_counts(config: RunConfig) -> tuple[int, int]:
    """Return the numbers of training and test samples of a run; for custom data, placeholders."""
    train, test = DATASETS.get(config.dataset, DATASETS["cifar10"]).sizes
    return min(config.train_images or train, train), min(config.validation or config.test_images or test, test)


def evaluation_share(config: RunConfig) -> float:
    """Return the time that a run spends on evaluations, relative to the time that it spends on training."""
    train, test = sample_counts(config)
    interim = math.ceil(config.epochs / max(config.eval_every, 1)) - 1
    samples = interim * min(config.interim_images or test, test) + (1 + len(config.also)) * test
    return FORWARD * (config.workers + 1) * samples / max(config.epochs * train, 1)


def threads_of(execution: Execution) -> int:
    """Return the number of threads that work in each process."""
    default = 1 if execution.jobs > 1 else read_number("OMP_NUM_THREADS") or cores()
    return min(execution.threads or default, cores())


def fused_threads(config: RunConfig, execution: Execution, workload: Workload) -> int:
    """Return how many threads of a process the fused engine could keep busy: one for each worker."""
    return max(1, config.workers // max(launched(), execution.processes)) if workload.deterministic else 1


def setup_seconds(execution: Execution) -> float:
    return GPU_SETUP_SECONDS if on_gpu(execution) else SETUP_SECONDS


def run_seconds(config: RunConfig, execution: Execution, workload: Workload | None = None) -> float:
    """Return the seconds that one run is expected to take, with ``execution.jobs`` runs going on at once."""
    workload = workload or tabulated_workload(config)
    sample_ms, processes = workload.sample_ms, max(launched(), execution.processes)
    if on_gpu(execution):
        sample_ms = GPU_SAMPLE_MS.get(config.model, sample_ms / GPU_SPEEDUP)
        speed = processes / (1 if execution.gpus else execution.jobs)
    else:
        threads = threads_of(execution)
        # Batches are small, so threads that share each operation help much less than processes do.
        speed = math.sqrt(min(threads, 16))
        if execution.engine == "fused":
            sample_ms = FUSED_SAMPLE_MS.get(config.model, sample_ms / 2)
            serial = max(SERIAL_SHARE, PYTHON_MS / (config.batch * sample_ms))
            speed = max(1.0, 1 / (serial + (1 - serial) / min(threads, fused_threads(config, execution, workload))))
        speed *= min(1.0, cores() / execution.jobs)
        speed /= SERIAL_SHARE + (1 - SERIAL_SHARE) / processes
    samples = max(config.epochs * workload.samples, 0)
    overhead = GPU_STEP_SECONDS if on_gpu(execution) else STEP_SECONDS
    overhead += EXCHANGE_SECONDS if processes > 1 else 0.0
    training = samples * sample_ms / 1000 / speed + overhead * samples / max(config.workers * config.batch, 1)
    return setup_seconds(execution) + training * (1 + max(evaluation_share(config), 0.0))


def total_seconds(seconds: Sequence[float], jobs: int) -> float:
    """Return how long runs of these durations take if ``jobs`` of them are trained at once."""
    ends = [0.0] * jobs
    for duration in seconds:
        heapq.heapreplace(ends, ends[0] + duration)
    return max(ends)


def roughly(seconds: float) -> str:
    """Return a duration with two significant digits: "40 s", "12 min", "5.5 hours", "31,000 hours (1,300 days)"."""

    def rounded(value: float) -> str:
        value = float(f"{value:.2g}")
        return f"{value:,.0f}" if value >= 10 else f"{value:g}"

    if seconds < 90:
        return f"{math.ceil(seconds)} s"
    if seconds < 1.5 * HOUR:
        return f"{round(seconds / 60)} min"
    days = f" ({rounded(seconds / DAY)} days)" if seconds >= 2 * DAY else ""
    return f"{rounded(seconds / HOUR)} hours{days}"
