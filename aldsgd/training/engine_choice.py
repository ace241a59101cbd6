"""Give a run the fastest engine that passes its self-check, the same in every process."""

import warnings
from contextlib import suppress
from dataclasses import replace
from typing import Any

import torch
from torch import Tensor, nn

from aldsgd.engines import ENGINE_CHOICES, choice
from aldsgd.engines.choice import Choice, Situation, choose
from aldsgd.engines.loop import most_threads
from aldsgd.network.one_process import LocalNetwork
from aldsgd.support.errors import ConfigError, amount
from aldsgd.training.self_check import check_passes
from aldsgd.workers.engines import find_refusal, situation_of
from aldsgd.workers.flat_models import lent
from aldsgd.workers.precision import keep_freed_memory
from aldsgd.workers.virtual_workers import Workers, forked


def choose_engine(trainer: Any) -> None:
    """Choose and check the engine of a ``Trainer``, unless that has been done. Every process must call this."""
    workers, stepper, settings = trainer.workers, trainer.stepper, trainer.settings
    if stepper.checked:
        return
    steps, inputs, seconds = settings.epochs * trainer.steps, trainer.first_inputs, 0.0
    if workers.device.type == "cpu":
        seconds = estimate_seconds(workers, inputs, steps * trainer.algorithm.n)
        if seconds > choice.SHORT_SECONDS:
            keep_freed_memory()
    if settings.engine != "auto" and not trainer.may_fall_back:
        stepper.check_engine()
        return
    situation = replace(
        situation_of(workers, inputs, seconds=seconds),
        replayed_steps=steps if stepper.captured else 0,
        # The processes of a launcher must all choose alike, also on machines with different numbers of cores.
        threads=trainer.threads if trainer.network.size == 1 else 1,
    )
    if trainer.may_fall_back:
        first = Choice(workers.engine, workers.engine_reason)
    elif trainer.checkpoint_engine is not None and workers.device.type == "cpu":  # which keeps the run's rounding
        first = Choice(trainer.checkpoint_engine, "the engine of its checkpoint")
    else:
        first = choose(situation)
    settle_engine(stepper, situation, first)


def settle_engine(stepper: Any, situation: Situation, first: Choice | None = None) -> None:
    """Check an engine, and move on to the next best until one passes in all processes. Each failure is a warning.

    Args:
        stepper: What takes the steps of this process.
        situation: Decides on the next best engine.
        first: The engine to begin with, as rank 0 names it. None for the one that the user has named.
    """
    workers, network, failed = stepper.workers, stepper.network, list[str]()
    stepper.checked, chosen = True, first
    while True:
        name, problem = workers.engine, None
        if chosen is not None:
            name = ENGINE_CHOICES[network.agree(ENGINE_CHOICES.index(chosen.name))]
            problem = _switch_engine(stepper, name, chosen.reason)
        if problem is None and name != "loop" and (difference := _check_engine(stepper)):
            problem = f"the {name} engine failed its self-check: {difference}"
        has_failed = network.gather(torch.full((len(workers.hosted),), float(problem is not None)))
        if not has_failed.any():
            return
        failed.append(name)
        problem = problem or f"the {name} engine failed in the process of worker {int(has_failed.argmax())}"
        chosen = Choice(choose(situation, without=failed).name, problem)
        warnings.warn(f"{problem}; this run continues with the {chosen.name} engine", stacklevel=2)


def _switch_engine(stepper: Any, name: str, reason: str) -> str | None:
    """Let the workers use an engine, or return why they cannot."""
    workers = stepper.workers
    try:
        if name == "fused":
            from aldsgd.engines.fused.trial import run_trial

            run_trial()
        if name != workers.engine:
            if refusal := find_refusal(workers, name):
                return refusal
            workers.use_engine(name, reason)
            stepper.renew_graphs()
    except ConfigError as error:
        return str(error).rsplit("; ", 1)[0]  # without the advice
    workers.engine_reason = reason
    return None


def _check_engine(stepper: Any) -> str | None:
    graph = stepper.graphs.gradients if stepper.captured else None
    return check_passes(stepper.passes, graph, decay=stepper.local.decay)


def count_operations(model: nn.Module, inputs: Tensor) -> float:
    """Return the floating-point operations of a forward and backward pass, per sample."""
    from torch.utils.flop_counter import FlopCounterMode

    with FlopCounterMode(display=False) as counter:
        model(inputs)
    return 3 * counter.get_total_flops() / len(inputs)


def estimate_seconds(workers: Workers, inputs: Tensor, passes: int) -> float:
    """Return how long the plain loop needs on one core for so many passes over batches like ``inputs``."""
    # A parameter is hardly ever used more than once for each number of the input. That spares tiny runs the counting.
    operations = 6.0 * workers.parameters.shape[1] * inputs.numel()

    def seconds() -> float:
        return passes * (choice.PASS_SECONDS + operations / choice.OPERATIONS_PER_SECOND)

    if seconds() > choice.SHORT_SECONDS:
        operations = 0.0
        with suppress(Exception), forked(), lent(workers.modules[0]) as model:  # not every operation can be counted
            operations = len(inputs) * count_operations(model, inputs[:2].clone(memory_format=workers.layout))
    return seconds()


def describe_engine(workers: Workers, network: LocalNetwork) -> str:
    """Return the line that says with which engine and where a run trains."""
    place = str(workers.device)
    if workers.device.type == "cpu":
        threads = torch.get_num_threads()
        place = amount(min(threads, most_threads(workers)) if workers.engine == "fused" else threads, "thread")
    processes = f" in each of {network.size} processes" if network.size > 1 else ""
    return f"engine: {workers.engine} on {place}{processes} ({workers.engine_reason})"
