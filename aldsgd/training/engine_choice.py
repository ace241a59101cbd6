"""Give a run the fastest engine that passes its self-check, the same in every process."""

import warnings
from collections.abc import Callable
from contextlib import suppress
from dataclasses import replace
from typing import Any

import torch
from torch import Tensor, nn
from torch.utils._python_dispatch import TorchDispatchMode

from aldsgd.engines import ENGINE_CHOICES, choice
from aldsgd.engines.choice import Choice, Situation, choose
from aldsgd.engines.threaded import torch_threads
from aldsgd.network.one_process import LocalNetwork
from aldsgd.support.errors import ConfigError, amount
from aldsgd.workers.engines import find_refusal, situation_of
from aldsgd.workers.flat_models import lent
from aldsgd.workers.virtual_workers import Workers, forked


def situation_of_run(
    workers: Workers, inputs: Tensor, steps: int, threads: int, least_seconds: float, *, is_captured: bool
) -> Situation:
    """Return what decides the engine of a run of so many steps on batches like ``inputs``."""
    seconds = 0.0
    if workers.device.type == "cpu":
        seconds = max(least_seconds, estimate_seconds(workers, inputs, steps * workers.n))
    situation = situation_of(workers, inputs, seconds=seconds)
    return replace(situation, replayed_steps=steps if is_captured else 0, threads=threads)


def settle_engine(
    workers: Workers,
    network: LocalNetwork,
    situation: Situation,
    first: Choice | None,
    *,
    check: Callable[[], str | None],
    on_switch: Callable[[], None],
) -> None:
    """Check an engine, and move on to the next best until one passes in all processes. Each failure is a warning.

    Args:
        situation: Decides on the next best engine.
        first: The engine to begin with, as rank 0 names it. None for the one that the user has named.
        check: Returns how the workers' present engine differs from the plain loop, or None.
        on_switch: Called when the workers have got another engine.
    """
    chosen, failed = first, list[str]()
    while True:
        name, problem = workers.engine, None
        if chosen is not None:
            name = ENGINE_CHOICES[network.agree(ENGINE_CHOICES.index(chosen.name))]
            problem = _switch_engine(workers, Choice(name, chosen.reason), on_switch)
        if problem is None and name != "loop" and (difference := check()):
            problem = f"the {name} engine failed its self-check: {difference}"
        has_failed = network.gather(torch.full((len(workers.hosted),), float(problem is not None)))
        if not has_failed.any():
            return
        failed.append(name)
        problem = problem or f"the {name} engine failed in the process of worker {int(has_failed.argmax())}"
        chosen = Choice(choose(situation, without=failed).name, problem)
        warnings.warn(f"{problem}; this run continues with the {chosen.name} engine", stacklevel=2)


def _switch_engine(workers: Workers, chosen: Choice, on_switch: Callable[[], None]) -> str | None:
    """Let the workers use an engine, or return why they cannot."""
    try:
        if chosen.name == "fused":
            from aldsgd.engines.fused.trial import run_trial

            run_trial()
        if chosen.name != workers.engine:
            if refusal := find_refusal(workers, chosen.name):
                return refusal
            workers.use_engine(*chosen)
            on_switch()
    except ConfigError as error:
        return str(error).rsplit("; ", 1)[0]  # without the advice
    workers.engine_reason = chosen.reason
    return None


class _OperationCounter(TorchDispatchMode):
    """Counts as torch's ``FlopCounterMode`` does, which would first import torch's compiler for several seconds."""

    total = 0

    @classmethod
    def _should_skip_dynamo(cls) -> bool:
        return False

    def __torch_dispatch__(self, func: Any, types: Any, args: Any = (), kwargs: Any = None) -> Any:
        from torch.utils.flop_counter import flop_registry

        output = func(*args, **(kwargs or {}))
        if formula := flop_registry.get(func.overloadpacket):
            self.total += formula(*args, **(kwargs or {}), out_val=output)
        elif func is torch.ops.aten.mkldnn_rnn_layer.default:  # an LSTM, which torch's table lacks
            self.total += 2 * args[0].shape[:-1].numel() * (args[1].numel() + args[2].numel())
        return output


def count_operations(model: nn.Module, inputs: Tensor) -> float:
    """Return the floating-point operations of a forward and backward pass, per sample."""
    with _OperationCounter() as counter:
        model(inputs)
    return 3 * counter.total / len(inputs)


def count_pass(workers: Workers, inputs: Tensor) -> float:
    """Return the operations of one worker's pass over a batch, or 0 if they cannot be counted."""
    with suppress(Exception), torch_threads(1), forked(), lent(workers.modules[0]) as model:
        return len(inputs) * count_operations(model, inputs[:2].clone(memory_format=workers.layout))
    return 0.0


def estimate_seconds(workers: Workers, inputs: Tensor, passes: int) -> float:
    """Return how long the plain loop needs on one core for so many passes over batches like ``inputs``."""
    # A parameter is hardly ever used more than once for each number of the input. That spares tiny runs the counting.
    operations = 6.0 * workers.parameters.shape[1] * inputs.numel()

    def seconds() -> float:
        return passes * (choice.PASS_SECONDS + operations / choice.OPERATIONS_PER_SECOND)

    if seconds() > choice.SHORT_SECONDS:
        operations = count_pass(workers, inputs)
    return seconds()


def describe_engine(workers: Workers, network: LocalNetwork, threads: int) -> str:
    """Return the line that says with which engine and where a run trains."""
    place = amount(threads, "thread") if workers.device.type == "cpu" else str(workers.device)
    processes = f" in each of {network.size} processes" if network.size > 1 else ""
    return f"engine: {workers.engine} on {place}{processes} ({workers.engine_reason})"
