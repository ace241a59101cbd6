"""Evaluate the workers, the centres and the averaged model of a ``Trainer``, as the rows of its log."""

from collections.abc import Callable
from contextlib import AbstractContextManager, nullcontext
from copy import copy
from dataclasses import replace
from typing import Any

import torch
from torch import Tensor

from aldsgd.workers.evaluation import Evaluator, mean_statistics


def evaluate(trainer: Any, epoch: int, train_loss: Tensor) -> list[dict]:
    """Return the losses and metrics for ``Trainer.record``. Every process must call this, and rank 0 gets them all."""
    workers, network, n = trainer.workers, trainer.network, trainer.algorithm.n
    stats = [] if workers.active_engine.stateless else mean_statistics(workers.modules, network)
    mean, distance = network.mean_and_distance(workers.parameters)
    train_loss = network.gather(train_loss)
    centres = [network.bring(n + c, [trainer.stepper.tensors(n + c)["x"]])[0] for c in range(trainer.algorithm.centres)]
    rows = [{"epoch": epoch, "step": epoch * trainer.steps, "worker": i} for i in (*range(n + len(centres)), None)]
    # A worker that took no step has no loss. That of a diverged run is kept, although it is not finite.
    has_loss = train_loss.isfinite() | (trainer.diverged is not None)
    for i, loss in enumerate(train_loss.tolist()):
        rows[i]["train_loss"] = loss if has_loss[i] else None
    rows[-1]["train_loss"] = train_loss[has_loss].mean().item() if has_loss.any() else None
    evaluators = {"": trainer.interim}  # by the prefix of their columns
    if epoch == trainer.settings.epochs or trainer.settings.interim_images is None:
        further = {f"{policy}_": replace(trainer.evaluator, policy=policy) for policy in trainer.also}
        evaluators = {"": trainer.evaluator, **further}
    with workers.active_engine.threads():
        for prefix, evaluator in evaluators.items():
            _add_metrics(trainer, evaluator, prefix, rows, stats, mean, centres)
    rows[-1]["consensus_distance"] = distance
    return rows


def _add_metrics(
    trainer: Any, evaluator: Evaluator, prefix: str, rows: list[dict], stats: list[Tensor], mean: Tensor, centres: list
) -> None:
    """Add the results of one evaluator to the rows of the workers, of the centres and of the summary."""
    evaluating: Callable[[], AbstractContextManager] = nullcontext
    if trainer.checkpointer is not None:
        evaluating, evaluator = trainer.checkpointer.evaluating, copy(evaluator)
        evaluator.before_batch = trainer.checkpointer.check_evaluation
    with evaluating():
        hosted = evaluator.workers(trainer.workers, stats)
    results = {name: trainer.network.gather(each) for name, each in hosted.items()}
    outputs = None
    if evaluator.can_share(trainer.workers, trainer.network):  # else the other processes would wait for rank 0
        with evaluating():
            outputs = evaluator.share_of_outputs(trainer.workers, mean, stats, trainer.network)
        # Each output is zero in all processes but one, so n times the mean is that output.
        outputs = trainer.network.mean_of([[outputs.double() * trainer.network.n]])[0].to(outputs.dtype)
    with evaluating():
        if trainer.network.rank > 0:
            return
        of_centres = [evaluator.averaged(trainer.workers, row.to(mean), stats) for row in centres]
        if outputs is None:
            averaged = evaluator.averaged(trainer.workers, mean, stats)
        else:
            averaged = evaluator.of_outputs(trainer.workers, outputs)
    for name, values in results.items():
        models = (*values.tolist(), *(centre[name] for centre in of_centres))
        for row, value in zip(rows[:-1], models, strict=True):
            row[f"{prefix}test_{name}"] = value
        rows[-1][f"{prefix}averaged_{name}"] = averaged[name]
    for name, higher in trainer.task.metrics.items():
        low, high = results[name].min().item(), results[name].max().item()
        rows[-1] |= {
            f"{prefix}worst_{name}": low if higher else high,
            f"{prefix}mean_{name}": results[name].mean().item(),
            f"{prefix}best_{name}": high if higher else low,
        }


@torch.no_grad()
def averaged_state(trainer: Any) -> dict[str, Tensor] | None:
    """Return the ``state_dict`` of the averaged model. Every process must call this; only rank 0 gets it."""
    trainer.workers.check_trained()
    stats = mean_statistics(trainer.workers.modules, trainer.network)
    mean = trainer.network.mean_row(trainer.workers.parameters)
    return trainer.evaluator.averaged_state(trainer.workers, mean, stats) if trainer.network.rank == 0 else None
