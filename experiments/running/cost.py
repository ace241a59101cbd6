"""Say how long missing runs will take, and on which device, before they start. Importing this loads no torch."""

import math
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, replace

from aldsgd.data.catalogue import DATASETS
from aldsgd.records.store import RunStore
from aldsgd.support.errors import amount
from experiments.running import estimate
from experiments.running.configuration import RunConfig
from experiments.running.default_device import prefers_gpu
from experiments.running.estimate import REFERENCE_GPU, kind_of, on_gpu, roughly
from experiments.running.options import Execution
from experiments.running.placement import Job, place

#: One CPU core and one GPU. Pages and captions use these, so that they are the same on every machine.
ONE_CORE, ONE_GPU = Execution(threads=1, may_choose_gpu=True), Execution(device="cuda")
#: The disk space of a run's log, and the host memory of CUDA's libraries, both generously.
LOG_BYTES, CUDA_BYTES = 1e6, 3e9


@dataclass(frozen=True)
class Cost:
    """The expected time of some runs on one device.

    Attributes:
        device: The device in words, such as "one NVIDIA H200".
        by_key: The seconds of each run.
        at_once: The number of runs that are trained at the same time.
    """

    device: str
    by_key: Mapping[str, float]
    at_once: int

    def seconds(self, keys: Iterable[str]) -> float:
        return estimate.total_seconds([self.by_key[key] for key in keys], self.at_once)


def jobs_of(configs: Iterable[RunConfig], execution: Execution) -> list[Job]:
    """Return a job for each distinct run. An interrupted run counts only with the share that is left."""
    configs = {config.key: config for config in configs}.values()
    if execution.results is None:
        return [Job(config, estimate.tabulated_workload(config)) for config in configs]
    store = RunStore(execution.results)
    return [Job.from_store(store, config) for config in configs]


def cost_on(
    jobs: Sequence[Job], execution: Execution, gpu: str = REFERENCE_GPU, factors: Mapping[tuple, float] | None = None
) -> Cost:
    """Return the cost of the jobs as a command would place them.

    ``factors`` has the measured time divided by the expected time for each kind of run, on the CPU or on ``gpu``.
    """
    placement = place(jobs, execution)
    at_once, by_key = min(placement.common.jobs, len(jobs)), {}
    for job in jobs:
        expected = job.seconds(replace(placement.of(job.config), jobs=at_once))
        by_key[job.config.key] = expected * (factors or {}).get(kind_of(job.config), 1.0)
    if on_gpu(execution):
        count = 1
        if execution.gpus:
            from experiments.running.gpus import expected_gpu_count

            count = expected_gpu_count(execution)
        device = f"{count} x {gpu}" if count > 1 else f"one {gpu}"
    else:
        cores = min(estimate.cores(), execution.jobs * estimate.threads_of(execution))
        device = f"{cores} CPU cores" if cores > 1 else "one CPU core"
    return Cost(device, by_key, at_once)


def expected_costs(jobs: Sequence[Job], execution: Execution) -> list[Cost]:
    """Return the cost on the device of a command. If it would take a GPU by itself, return that and the CPU's."""
    if not jobs or not all(estimate.is_predictable(job.config) for job in jobs):
        return []
    on_a_gpu = [replace(execution, device="cuda")] if prefers_gpu(jobs, execution) else []
    return [cost_on(jobs, each) for each in [*on_a_gpu, execution]]


def by_dataset(configs: Sequence[RunConfig]) -> dict[str, list[RunConfig]]:
    """Return the runs under the title of each dataset."""
    parts: dict[str, list[RunConfig]] = {}
    for config in configs:
        title = DATASETS[config.dataset].title if config.dataset in DATASETS else config.dataset
        parts.setdefault(title, []).append(config)
    return parts


def by_seed(configs: Sequence[RunConfig]) -> dict[str, list[RunConfig]]:
    """Return the two stages of a script: its first seed, and the others."""
    first = min((config.seed for config in configs), default=0)
    return {
        f"seed {first}": [config for config in configs if config.seed == first],
        "other seeds": [config for config in configs if config.seed != first],
    }


def _parts(*divisions: Mapping[str, Sequence[RunConfig]]) -> dict[str, list[str]]:
    """Return the keys of each part that has runs, except where a division has only one such part."""
    parts: dict[str, list[str]] = {}
    for division in divisions:
        keys = {name: list(dict.fromkeys(config.key for config in runs)) for name, runs in division.items() if runs}
        parts |= keys if len(keys) > 1 else {}
    return parts


def describe_cost(configs: Iterable[RunConfig], execution: Execution | None = None) -> str:
    """Return a sentence on the time that these runs take, or "" if a custom model or dataset makes it unknown.

    Without ``execution``, the sentence is the same on every machine.
    """
    jobs = jobs_of(configs, execution or ONE_CORE)
    if not (costs := expected_costs(jobs, execution or ONE_CORE)):
        return ""
    configs, (first, *others) = [job.config for job in jobs], costs
    parts = _parts(by_dataset(configs), by_seed(configs))
    details = "; ".join(f"{name}: {roughly(first.seconds(keys))}" for name, keys in parts.items())
    sentence = f"Training takes about {roughly(first.seconds(first.by_key))} on {first.device}"
    sentence += f" ({details})" if details else ""
    return sentence + "".join(f", or {roughly(cost.seconds(cost.by_key))} on {cost.device}" for cost in others) + "."


def format_costs(stages: Mapping[str, Sequence[RunConfig]], execution: Execution, *, measure: bool = False) -> str:
    """Return a table of the time that the missing runs take, by stage and by dataset, with a column for each device.

    With ``measure``, some steps of each network are timed on this machine.
    """
    jobs = jobs_of((config for runs in stages.values() for config in runs), execution)
    configs = [job.config for job in jobs]
    if not jobs:
        return "0 runs to train."
    if measure:
        from experiments.running.timing import measure_factors  # only this needs torch

        costs, notes = [cost_on(jobs, *measure_factors(jobs, execution))], []
    elif costs := expected_costs(jobs, execution):
        notes = _untimed(configs, execution) if on_gpu(execution) or len(costs) > 1 else []
        notes.append("These are estimates. --measure times this machine's GPU or CPU.")
    else:
        return f"{amount(len(jobs), 'run')} to train. The time is unknown for a custom model or dataset; use --measure."

    parts = _parts(stages, by_dataset(configs)) | {"total": list(costs[0].by_key)}
    rows = [["", "runs", *(f"on {cost.device}" for cost in costs)]]
    rows += [[name, str(len(keys)), *(roughly(cost.seconds(keys)) for cost in costs)] for name, keys in parts.items()]
    widths = [max(map(len, column)) for column in zip(*rows, strict=True)]
    lines = ["  ".join(["", name.ljust(widths[0]), *map(str.rjust, cells, widths[1:])]) for name, *cells in rows]
    return "\n".join([f"{amount(len(jobs), 'run')} to train:", *lines, *notes])


def describe_space(configs: Sequence[RunConfig], execution: Execution) -> str:
    """Return a line with upper bounds on the disk space and the host memory of these runs, or "" without runs."""
    if not (jobs := jobs_of(configs, execution)):
        return ""
    at_once = place(jobs, execution).common.jobs
    states = [job.config.workers * job.workload.worker_bytes / estimate.PARAMETER_COPIES for job in jobs]
    # Each run keeps its final state. One under way has two checkpoints, and writes a third.
    disk = sum(states) + 3 * at_once * max(states) + LOG_BYTES * len(jobs)
    memory = max(job.memory(execution) for job in jobs) + CUDA_BYTES
    return (
        f"\nBesides the data, they need up to {math.ceil(disk / 1e9)} GB of disk space, "
        f"and {math.ceil(memory / 1e9)} GB of host memory per GPU or job."
    )


def _untimed(configs: Sequence[RunConfig], execution: Execution) -> list[str]:
    """Return a line for each network whose time on the reference GPU is not known in the precision of its runs."""
    return [
        f"{model} has not been timed in {precision} on that GPU, so the speed of float32 is assumed."
        for model, precision in dict.fromkeys((config.model, config.precision) for config in configs)
        if precision != "float32" and estimate.gpu_step_ms(model, precision, execution) is None
    ]
