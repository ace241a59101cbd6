"""Inspect the models and data of a command's runs, to find out what they cost."""

import warnings
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import replace

import torch
from torch import Tensor, nn

from aldsgd.engines.choice import OPERATIONS_PER_SECOND, choose
from aldsgd.network.world import World
from aldsgd.training.engine_choice import count_operations
from aldsgd.training.gradients import batch_of
from aldsgd.workers.engines import situation_of_model
from aldsgd.workers.evaluation import STATISTICS_BATCH
from aldsgd.workers.virtual_workers import forked, initial_model
from experiments.running import estimate
from experiments.running.configuration import RunConfig
from experiments.running.estimate import PARAMETER_COPIES, Workload
from experiments.running.options import Execution
from experiments.running.placement import Job, jobs_of, place
from experiments.running.samples import dataset, samples_key, samples_of

#: The memory of Python with torch loaded.
TORCH_BYTES = 0.8e9


def inspect_runs(
    configs: Sequence[RunConfig], execution: Execution, world: World, complete: Sequence[RunConfig] = ()
) -> list[Job]:
    """Return the jobs for these runs, the same in every process. ``complete`` are the command's other runs."""
    jobs = jobs_of(configs, execution, complete)
    if execution.device != "cpu":  # the size of a model decides whether it is spread over several GPUs
        return _with_measured_workloads(jobs, configs, execution) if len(execution.gpu_names) > 1 else jobs
    engines = world.everyone([job.engine for job in jobs])[0]  # only rank 0 needs to see the checkpoints
    jobs = [replace(job, engine=engine) for job, engine in zip(jobs, engines, strict=True)]
    needs_memory = execution.all_cores and place(jobs, execution).is_parallel
    unknown = [config for config in configs if needs_memory or not estimate.is_predictable(config)]
    return _with_measured_workloads(jobs, unknown, execution)


def _with_measured_workloads(jobs: Sequence[Job], configs: Sequence[RunConfig], execution: Execution) -> list[Job]:
    """Return the jobs, with a measured workload for those that are of the same kind as one of ``configs``."""
    examples = {_kind(config): config for config in configs}
    workloads = {kind: measure_workload(config, execution) for kind, config in examples.items()}
    return [replace(job, workload=workloads.get(_kind(job.config), job.workload)) for job in jobs]


def _kind(config: RunConfig) -> tuple:
    """Return what runs with the same workload have in common."""
    data = config.dataset, config.train_images, config.image_size
    return *data, config.model, tuple(config.freeze), config.batch, config.precision


def measure_workload(config: RunConfig, execution: Execution) -> Workload:
    """Count the operations and the activations of a forward pass."""
    sizes = [0]

    def note_size(_layer: nn.Module, _inputs: object, output: object) -> None:
        sizes.append(output.nbytes if isinstance(output, Tensor) else 0)

    # A model that fails here fails again in its run, which reports the cause and gives any warnings.
    with suppress(Exception), forked(), warnings.catch_warnings(action="ignore"):
        data = samples_of(config, execution)
        index = torch.arange(min(config.batch, len(data.train_inputs)))[None]
        model = initial_model(config.build(data), config.seed, 0).float()
        inputs = batch_of(data, torch.float32, index)[0][0].contiguous()
        situation = replace(situation_of_model(model, inputs), precision=config.precision)
        is_fusable = ":" in config.model and choose(situation).name == "fused"
        inputs = inputs[:2]
        whole = dataset(*samples_key(config, execution)[0])  # a process keeps this even if it trains on a subset
        for layer in model.modules():
            if not any(layer.children()):
                layer.register_forward_hook(note_size)
        counted_ms = 1000 * count_operations(model, inputs) / OPERATIONS_PER_SECOND
        # Training keeps every activation of a batch. Evaluation keeps a few, of a larger batch.
        activations = (config.batch * sum(sizes) + 4 * STATISTICS_BATCH * max(sizes)) / len(inputs)
        known, scale = estimate.tabulated_workload(config), 2 if config.precision == "float64" else 1
        return Workload(
            samples=len(data.train_inputs),
            sample_ms=known.sample_ms if estimate.is_predictable(config) else counted_ms,
            fusable=known.fusable or is_fusable,
            process_bytes=TORCH_BYTES + whole.train_inputs.nbytes + whole.test_inputs.nbytes + scale * activations,
            worker_bytes=scale * PARAMETER_COPIES * sum(parameter.nbytes for parameter in model.parameters()),
        )
    return Workload(samples=0, sample_ms=0.0)
