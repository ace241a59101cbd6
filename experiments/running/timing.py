"""``--measure``: time some steps and an evaluation of each network on this machine. Nothing is stored."""

import gc
import math
import time
import warnings
from collections.abc import Sequence
from dataclasses import replace

import torch

from aldsgd.data.catalogue import DATASETS, IMAGE_SETS
from aldsgd.data.datasets import Data
from aldsgd.data.shards import steps_per_epoch
from aldsgd.support.errors import ConfigError, amount
from aldsgd.training.start_run import trainer_for
from aldsgd.workers.precision import prepare_device
from experiments.running import estimate
from experiments.running.configuration import RunConfig
from experiments.running.default_device import with_chosen_gpus
from experiments.running.gpus import check_gpus, first_device
from experiments.running.options import Execution
from experiments.running.placement import Job, Placement, place
from experiments.running.samples import samples_of

#: The timed steps and the timed evaluation are each planned to take this long, within these limits.
SECONDS = 2.0
MIN_STEPS, MAX_STEPS = 3, 200
MIN_TEST_SAMPLES, MAX_TEST_SAMPLES = 32, 2000
#: The split does not change the time of a step, and so few samples may not allow the run's.
SPLIT_FIELDS = ("split", "dirichlet_alpha", "min_shard")


def measure_placement(jobs: Sequence[Job], execution: Execution) -> tuple[Placement, str]:
    """Time one run of each kind on the device that the command would take.

    Returns the placement on that device with the measured durations, and the name of its GPU.
    """
    check_gpus(execution)
    execution = with_chosen_gpus(jobs, execution)
    device = first_device(execution)
    gpu = torch.cuda.get_device_name(device) if estimate.on_gpu(execution) else ""
    prepare_device(device, execution.deterministic)
    placement, factors = place(jobs, execution), {}
    for kind, job in {estimate.kind_of(job.config): job for job in reversed(jobs)}.items():
        config, placed = job.config, placement.of(job.config)
        threads = estimate.threads_of(placed)
        alone = replace(placed, device=device, jobs=1, processes=1, threads=threads)
        hardware = gpu or amount(min(threads, estimate.cores()), "CPU core")
        print(f"Timing {config.model} ({config.dataset}, {config.precision}) on {hardware}:", end=" ", flush=True)
        torch.set_num_threads(threads)
        gc.collect()  # the parts of the previous trainer refer to each other, and would keep its memory
        try:
            seconds = _time_run(config, alone, execution.engine)
        except torch.OutOfMemoryError:
            raise ConfigError(f"{config.model} does not fit into the free memory of {gpu}") from None
        factors[kind] = seconds / estimate.run_seconds(config, alone, job.workload)
    kinds = {job.config.key: estimate.kind_of(job.config) for job in jobs}
    durations = {key: seconds * factors[kinds[key]] for key, seconds in placement.durations.items()}
    return replace(placement, durations=durations), gpu


def _time_run(config: RunConfig, execution: Execution, engine: str) -> float:
    """Return the seconds of a whole run, extrapolated from two short epochs of which the first only warms up."""
    per_step = config.workers * config.batch
    expected_step = estimate.step_seconds(config, execution, estimate.tabulated_workload(config))
    expected_forward = estimate.FORWARD * expected_step / per_step
    steps = min(max(round(SECONDS / expected_step), MIN_STEPS), MAX_STEPS)
    tests = min(max(round(SECONDS / expected_forward / (config.workers + 1)), MIN_TEST_SAMPLES), MAX_TEST_SAMPLES)
    data, (all_train, all_test) = _samples(config, execution, steps * per_step, tests)
    steps, tests = steps_per_epoch(len(data.train_inputs), config.workers, config.batch), len(data.test_inputs)
    all_steps = config.epochs * steps_per_epoch(all_train, config.workers, config.batch)

    # The short epochs add up to the length of the real run, which decides the engine.
    short = config.but(epochs=max(3, math.ceil(all_steps / steps)), interim_images=None)
    short = short.but(**{name: getattr(RunConfig(), name) for name in SPLIT_FIELDS})
    short = short.but(bn_images=max(2, config.bn_images * tests // all_test))
    with warnings.catch_warnings(action="ignore"):  # a run on random labels may diverge
        settings = short.settings(execution.device, engine)
        trainer = trainer_for(short.algorithm(steps), short.build(data), data, settings)
        for epoch in range(2):
            began = time.perf_counter()
            losses = trainer.train_epoch(epoch)  # both calls wait for the GPU
            trained = time.perf_counter()
            trainer.record(epoch + 1, losses)
            evaluated = time.perf_counter()
    step, forward = (trained - began) / steps, (evaluated - trained) / ((config.workers + 1) * tests)
    seconds = estimate.setup_seconds(execution) + all_steps * step
    seconds += estimate.evaluated_samples(config, all_test) * forward
    print(f"{1000 * step:,.1f} ms per step with the {trainer.workers.engine} engine, {estimate.roughly(seconds)} a run")
    return seconds


def _samples(config: RunConfig, execution: Execution, train: int, test: int) -> tuple[Data, tuple[int, int]]:
    """Return at most so many samples, and how many the run has. Random images stand in for a public dataset."""
    if config.dataset not in IMAGE_SETS:
        data = samples_of(config, execution)
        return data.subset(train, test), (len(data.train_inputs), len(data.test_inputs))
    info, generator = DATASETS[config.dataset], torch.Generator().manual_seed(0)
    train, test = map(min, (train, test), estimate.sample_counts(config))
    images = torch.randint(256, (train + test, *info.shape), dtype=torch.uint8, generator=generator)
    labels = torch.arange(train + test) % info.classes
    data = Data.from_arrays(images[:train], labels[:train], images[train:], labels[train:], info.classes)
    return data, estimate.sample_counts(config)
