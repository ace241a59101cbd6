"""Say how long missing runs will take, and on which device, before they start. Importing this loads no torch."""

import math
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import replace

from aldsgd.data.catalogue import DATASETS
from aldsgd.support.errors import amount
from experiments.running import estimate
from experiments.running.configuration import RunConfig
from experiments.running.default_device import prefers_gpu
from experiments.running.estimate import REFERENCE_GPU, on_gpu, roughly
from experiments.running.gpus import expected_gpu_count
from experiments.running.options import Execution
from experiments.running.placement import Job, Placement, jobs_of, place

#: One CPU core and one GPU. Pages and captions use these, so that they are the same on every machine.
ONE_CORE, ONE_GPU = Execution(threads=1, may_choose_gpu=True), Execution(device="cuda")
#: The disk space of a run's log, and the host memory of CUDA's libraries, both generously.
LOG_BYTES, CUDA_BYTES = 1e6, 3e9


def describe_device(placement: Placement, gpu: str = REFERENCE_GPU) -> str:
    """Return the device in words, such as "one NVIDIA H200"."""
    execution = placement.common
    if on_gpu(execution):
        count = expected_gpu_count(execution) if execution.gpus else 1
        return f"{count} x {gpu}" if count > 1 else f"one {gpu}"
    cores = min(estimate.cores(), execution.jobs * estimate.threads_of(execution))
    return f"{cores} CPU cores" if cores > 1 else "one CPU core"


def expected_placements(jobs: Sequence[Job], execution: Execution) -> dict[str, Placement]:
    """Return the placement on the device of a command, under the device's name.

    If the command would take a GPU by itself, return that and the CPU's. If the time is unknown, return none.
    """
    if not jobs or not all(estimate.is_predictable(job.config) for job in jobs):
        return {}
    on_a_gpu = [replace(execution, device="cuda")] if prefers_gpu(jobs, execution) else []
    placements = (place(jobs, each) for each in [*on_a_gpu, execution])
    return {describe_device(placement): placement for placement in placements}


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
    if not (placements := expected_placements(jobs, execution or ONE_CORE)):
        return ""
    configs, first = [job.config for job in jobs], next(iter(placements.values()))
    parts = _parts(by_dataset(configs), by_seed(configs))
    details = "; ".join(f"{name}: {roughly(first.seconds(keys))}" for name, keys in parts.items())
    totals = [f"{roughly(placement.seconds())} on {device}" for device, placement in placements.items()]
    totals[0] += f" ({details})" if details else ""
    return f"Training takes about {', or '.join(totals)}."


def format_costs(stages: Mapping[str, Sequence[RunConfig]], execution: Execution, *, measure: bool = False) -> str:
    """Return a table of the time that the missing runs take, by stage and by dataset, with a column for each device.

    With ``measure``, some steps of each network are timed on this machine.
    """
    jobs = jobs_of((config for runs in stages.values() for config in runs), execution)
    configs = [job.config for job in jobs]
    if not jobs:
        return "0 runs to train."
    if measure:
        from experiments.running.timing import measure_placement  # only this needs torch

        measured, gpu = measure_placement(jobs, execution)
        placements, notes = {describe_device(measured, gpu): measured}, []
    elif placements := expected_placements(jobs, execution):
        notes = _untimed(configs, execution) if on_gpu(execution) or len(placements) > 1 else []
        notes.append("These are estimates. --measure times this machine's GPU or CPU.")
    else:
        return f"{amount(len(jobs), 'run')} to train. The time is unknown for a custom model or dataset; use --measure."

    parts = _parts(stages, by_dataset(configs)) | {"total": [config.key for config in configs]}
    rows = [["", "runs", *(f"on {device}" for device in placements)]]
    for name, keys in parts.items():
        rows.append([name, str(len(keys)), *(roughly(each.seconds(keys)) for each in placements.values())])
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
