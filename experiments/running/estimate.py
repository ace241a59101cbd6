"""Estimate how long runs will take before anything has been measured. This module does not import torch.

The estimates hold for the processor and the GPU that we have timed. ``timing.py`` corrects them before the start on
request, and ``forecast.py`` as soon as a run has taken some steps.
"""

import csv
import heapq
import math
from collections.abc import Sequence
from dataclasses import dataclass
from functools import cache

from aldsgd.data.catalogue import DATASETS
from aldsgd.engines.choice import VECTOR_CHANNELS, Situation, choose
from aldsgd.network.cluster import read_number
from aldsgd.support import installation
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
#: The same with ``--engine fused``, for the models that it runs. Only the first two were timed. The small ResNet's
#: is that of a typical recorded run. It lies between an idle processor (0.25) and one whose cores are all busy (0.55).
FUSED_SAMPLE_MS = {
    "resnet50_narrow": 5.5,
    "resnet_small": 0.35,
    "resnet_small_gn": 0.6,
    "cnn": 0.15,
    "wrn28_10": 120.0,
    "vgg16_bn": 20.0,
}
#: The milliseconds of a worker's pass in the fused engine that are spent in Python, where threads wait for each other.
PYTHON_MS = 1.0
#: All times on a GPU come from this card's rows in the benchmark, for the paper's 8 workers with batch size 16.
REFERENCE_GPU, GPU_BENCHMARK = "NVIDIA H200", installation.folder() / "results" / "bench" / "gpu.csv"
TIMED_WORKERS, TIMED_BATCH = 8, 16
#: Networks that are as fast as another one in the benchmark.
TIMED_AS = {"wrn28_10": "wrn28_10_authors"}
#: A model that the benchmark lacks is assumed to be ``GPU_SPEEDUP`` times as fast as on one core.
GPU_SPEEDUP, GPU_STEP_SECONDS, GPU_SETUP_SECONDS = 100.0, 0.0003, 5.0
#: What even the smallest model needs for a step, and for setting up a run.
STEP_SECONDS, SETUP_SECONDS = 0.001, 0.3
#: The cost of a forward pass relative to a forward and backward pass.
FORWARD = 1 / 3
HOUR, DAY = 3600.0, 86400.0
#: With a run on several processes: the share of a step that stays serial, and the latency that its exchanges add.
SERIAL_SHARE, EXCHANGE_SECONDS = 0.05, 0.003
#: Between GPUs, a step also sends about so many models in turn, at the bytes per second of PCI Express.
MESSAGES_PER_STEP, GPU_LINK_SPEED = 3, 1e10
#: The parameters of the networks that are large enough for their memory and their messages to matter.
PARAMETERS = {"wrn28_10": 36.5e6, "wrn28_10_authors": 36.5e6, "vgg16_bn": 14.7e6, "resnet50_narrow": 0.55e6}
#: A worker keeps about so many copies of its parameters: gradient, optimizer state, method state and messages.
PARAMETER_COPIES = 8


@dataclass(frozen=True)
class Workload:
    """What a run asks of the machine.

    Attributes:
        samples: The number of training samples.
        sample_ms: The time of plain PyTorch for one sample on one core.
        fusable: Whether the fused engine is the fastest for a long run.
        process_bytes: The memory of a process, without its workers.
        worker_bytes: The memory of each worker.
    """

    samples: int
    sample_ms: float
    fusable: bool = False
    process_bytes: float = 1.3e9
    worker_bytes: float = 0.0

    def plain_seconds(self, epochs: int) -> float:
        """Return how long plain PyTorch needs for so many epochs on one core."""
        return epochs * self.samples * self.sample_ms / 1000


def tabulated_workload(config: RunConfig) -> Workload:
    """Return the workload as far as it is known without torch. ``experiments.running.workloads`` knows more."""
    fusable = config.model in FUSED_SAMPLE_MS and config.precision == "float32" and not config.freeze
    worker_bytes = 4 * PARAMETER_COPIES * PARAMETERS.get(config.model, 0.0)
    return Workload(sample_counts(config)[0], SAMPLE_MS.get(config.model, 1.0), fusable, worker_bytes=worker_bytes)


def kind_of(config: RunConfig) -> tuple:
    """Return what runs must share for the measured speed of one to apply to the others."""
    return config.model, config.dataset, config.workers, config.batch, config.precision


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


def evaluated_samples(config: RunConfig, test: int) -> int:
    """Return the number of forward passes in all evaluations of a run with so many test samples."""
    interim = math.ceil(config.epochs / max(config.eval_every, 1)) - 1
    whole = (1 + len(config.further_policies)) * test
    samples = interim * (min(config.interim_images, test) if config.interim_images else whole) + whole
    return (config.workers + 1) * samples


def evaluation_share(config: RunConfig) -> float:
    """Return the time that a run spends on evaluations, relative to the time that it spends on training."""
    train, test = sample_counts(config)
    return FORWARD * evaluated_samples(config, test) / max(config.epochs * train, 1)


def threads_of(execution: Execution) -> int:
    """Return the number of threads that work in each process."""
    default = 1 if execution.jobs > 1 else read_number("OMP_NUM_THREADS") or cores()
    return min(execution.threads or default, cores())


def fused_threads(config: RunConfig, execution: Execution, workload: Workload) -> int:
    """Return how many threads of a process the fused engine can keep busy, or 0 if the run will not take it.

    This only predicts the run's own choice, because that engine is faster and scales differently.
    """
    processes = max(launched(), execution.processes)
    usable = max(1, config.workers // processes)
    engine = execution.engine
    if engine == "auto" and workload.fusable:  # its convolutions fill whole vectors
        seconds, threads = workload.plain_seconds(config.epochs), threads_of(execution) if processes == 1 else 1
        engine, _ = choose(
            Situation(seconds=seconds, threads=threads, usable_threads=usable, widths=(VECTOR_CHANNELS,))
        )
    return usable if engine == "fused" else 0


def setup_seconds(execution: Execution) -> float:
    return GPU_SETUP_SECONDS if on_gpu(execution) else SETUP_SECONDS


@cache
def _timed_steps() -> dict[tuple[str, str, str], float]:
    """Return the milliseconds of a step on the reference GPU, by model, precision and path of the benchmark."""
    lines = GPU_BENCHMARK.read_text(encoding="utf-8-sig").splitlines() if GPU_BENCHMARK.is_file() else []
    setting = {"what": "step", "device": REFERENCE_GPU, "workers": str(TIMED_WORKERS), "batch": str(TIMED_BATCH)}
    rows = [row for row in csv.DictReader(lines) if setting.items() <= row.items() and row["ms"]]
    return {(row["model"], row["precision"], row["path"]): float(row["ms"]) for row in rows}


def gpu_step_ms(model: str, precision: str, execution: Execution) -> float | None:
    """Return the timed step of the engine that a run will take, or None if the benchmark lacks this case."""
    automatic = ["stacked", "streams", *([] if execution.deterministic else ["triton"])]
    named = ["loop", "plain"] if execution.engine == "loop" else [f"{execution.engine}, captured"]
    for paths in (named, [f"{engine}, captured" for engine in automatic]):
        cases = [(TIMED_AS.get(model, model), precision, path) for path in paths]
        if times := [_timed_steps()[case] for case in cases if case in _timed_steps()]:
            return min(times)
    return None


def _gpu_step_seconds(config: RunConfig, execution: Execution, workload: Workload) -> float:
    processes, sample_seconds = max(launched(), execution.processes), workload.sample_ms / 1000 / GPU_SPEEDUP
    timed = gpu_step_ms(config.model, config.precision, execution) or gpu_step_ms(config.model, "float32", execution)
    if timed:
        sample_seconds = max(timed / 1000 - GPU_STEP_SECONDS, 0.0) / (TIMED_WORKERS * TIMED_BATCH)
    sharing = 1 if execution.gpus else execution.jobs
    seconds = GPU_STEP_SECONDS + config.workers * config.batch * sample_seconds * sharing / processes
    if processes > 1:
        seconds += EXCHANGE_SECONDS + MESSAGES_PER_STEP * workload.worker_bytes / PARAMETER_COPIES / GPU_LINK_SPEED
    return seconds


def _cpu_step_seconds(config: RunConfig, execution: Execution, workload: Workload) -> float:
    sample_ms, processes, threads = workload.sample_ms, max(launched(), execution.processes), threads_of(execution)
    # Batches are small, so threads that share each operation help much less than processes do.
    speed = math.sqrt(min(threads, 16))
    if usable := fused_threads(config, execution, workload):
        sample_ms = FUSED_SAMPLE_MS.get(config.model, sample_ms / 2)
        serial = max(SERIAL_SHARE, PYTHON_MS / (config.batch * sample_ms))
        speed = max(1.0, 1 / (serial + (1 - serial) / min(threads, usable)))
    speed *= min(1.0, cores() / execution.jobs)
    speed /= SERIAL_SHARE + (1 - SERIAL_SHARE) / processes
    overhead = STEP_SECONDS + (EXCHANGE_SECONDS if processes > 1 else 0.0)
    return overhead + config.workers * config.batch * sample_ms / 1000 / speed


def step_seconds(config: RunConfig, execution: Execution, workload: Workload) -> float:
    """Return the expected seconds of one step of all workers, with ``execution.jobs`` runs going on at once."""
    return (_gpu_step_seconds if on_gpu(execution) else _cpu_step_seconds)(config, execution, workload)


def run_seconds(config: RunConfig, execution: Execution, workload: Workload | None = None) -> float:
    """Return the expected seconds of a whole run, with its evaluations."""
    workload = workload or tabulated_workload(config)
    steps = max(config.epochs * workload.samples, 0) / max(config.workers * config.batch, 1)
    training = steps * step_seconds(config, execution, workload)
    return setup_seconds(execution) + training * (1 + max(evaluation_share(config), 0.0))


def total_seconds(seconds: Sequence[float], jobs: int) -> float:
    """Return how long runs of these durations take if ``jobs`` of them are trained at once."""
    ends = [0.0] * jobs
    for duration in seconds:
        heapq.heapreplace(ends, ends[0] + duration)
    return max(ends)


def rounded(value: float) -> str:
    """Return a whole number from 10 to 999, and two significant digits of any other."""
    value = value if 10 <= value < 1000 else float(f"{value:.2g}")
    return f"{value:,.0f}" if value >= 10 else f"{value:g}"


def roughly(seconds: float) -> str:
    """Return a rounded duration: "40 s", "12 min", "5.5 hours", "31,000 hours (1,300 days)"."""
    if seconds < 90:
        return f"{math.ceil(seconds)} s"
    if seconds < 1.5 * HOUR:
        return f"{round(seconds / 60)} min"
    days = f" ({rounded(seconds / DAY)} days)" if seconds >= 2 * DAY else ""
    return f"{rounded(seconds / HOUR)} hours{days}"
