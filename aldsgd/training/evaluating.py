"""Evaluate the workers, the centres and the averaged model of a run, as the rows of its log."""

from collections.abc import Callable, Mapping, Sequence
from contextlib import AbstractContextManager, nullcontext
from copy import copy
from typing import TYPE_CHECKING

import torch
from torch import Tensor

from aldsgd.engines.threaded import torch_threads
from aldsgd.network.one_process import LocalNetwork
from aldsgd.workers.evaluation import Evaluator, mean_statistics
from aldsgd.workers.virtual_workers import Workers

if TYPE_CHECKING:
    from aldsgd.training.resuming.checkpointer import Checkpointer


def evaluate(
    workers: Workers,
    network: LocalNetwork,
    evaluators: Mapping[str, Evaluator],
    centres: Sequence[Tensor],
    checkpointer: "Checkpointer | None",
) -> list[dict]:
    """Return the metrics of each worker, of each centre and of all. Every process calls this, and rank 0 gets them.

    Args:
        evaluators: Each evaluator, by the prefix of its columns.
        centres: The models (P,) of the centres, on rank 0.
        checkpointer: May abandon the evaluation when the run has to stop.
    """
    stats = [] if workers.active_engine.stateless else mean_statistics(workers.modules, network)
    with torch_threads(1):  # its operations are small enough for one core's cache
        mean, distance = network.mean_and_distance(workers.parameters)
    rows: list[dict] = [{} for _ in range(workers.n + len(centres) + 1)]
    for prefix, evaluator in evaluators.items():
        metrics = _measure(workers, network, evaluator, stats, mean, centres, checkpointer)
        for row, own in zip(rows, metrics, strict=False):
            row |= {prefix + name: value for name, value in own.items()}
    rows[-1]["consensus_distance"] = distance
    return rows


def _measure(
    workers: Workers,
    network: LocalNetwork,
    evaluator: Evaluator,
    stats: list[Tensor],
    mean: Tensor,
    centres: Sequence[Tensor],
    checkpointer: "Checkpointer | None",
) -> list[dict]:
    """Return the rows of one evaluator on rank 0, given the workers' mean model (P,) and BatchNorm statistics."""
    evaluating: Callable[[], AbstractContextManager] = nullcontext
    if checkpointer is not None:
        evaluating, evaluator = checkpointer.evaluating, copy(evaluator)
        evaluator.before_batch = checkpointer.check_evaluation
    with evaluating():
        hosted = evaluator.workers(workers, stats)
    results = {name: network.gather(each) for name, each in hosted.items()}
    outputs = None
    if evaluator.can_share(workers, network):  # else the other processes would wait for rank 0
        with evaluating():
            outputs = evaluator.share_of_outputs(workers, mean, stats, network)
        # Each output is zero in all processes but one, so n times the mean is that output.
        outputs = network.mean_of([[outputs.double() * network.n]])[0].to(outputs.dtype)
    with evaluating():
        if network.rank > 0:
            return []
        of_centres = [evaluator.averaged(workers, row.to(mean), stats) for row in centres]
        if outputs is None:
            averaged = evaluator.averaged(workers, mean, stats)
        else:
            averaged = evaluator.of_outputs(workers, outputs)
    of_workers = [{name: values[i].item() for name, values in results.items()} for i in range(workers.n)]
    summary = {f"averaged_{name}": averaged[name] for name in results}
    for name, higher in evaluator.task.metrics.items():
        low, high = results[name].min().item(), results[name].max().item()
        summary |= {
            f"worst_{name}": low if higher else high,
            f"mean_{name}": results[name].mean().item(),
            f"best_{name}": high if higher else low,
        }
    return [*({f"test_{name}": own[name] for name in results} for own in (*of_workers, *of_centres)), summary]


def loss_rows(train_loss: Tensor, centres: int, *, has_diverged: bool) -> list[dict]:
    """Return the column ``train_loss`` of each worker, of each centre and of all, given the workers' losses (n,)."""
    # A worker that took no step has no loss. That of a diverged run is kept, although it is not finite.
    has_loss = train_loss.isfinite() | has_diverged
    rows = [{"train_loss": loss if has_loss[i] else None} for i, loss in enumerate(train_loss.tolist())]
    return [*rows, *[{}] * centres, {"train_loss": train_loss[has_loss].mean().item() if has_loss.any() else None}]


@torch.no_grad()
def averaged_state(workers: Workers, network: LocalNetwork, evaluator: Evaluator) -> dict[str, Tensor] | None:
    """Return the ``state_dict`` of the averaged model. Every process must call this; only rank 0 gets it."""
    workers.check_trained()
    stats, mean = mean_statistics(workers.modules, network), network.mean_row(workers.parameters)
    return evaluator.averaged_state(workers, mean, stats) if network.rank == 0 else None
