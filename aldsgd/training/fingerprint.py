"""What distinguishes the model, loss, optimizer and split of a run from Python, since no field can name them."""

import re
from contextlib import suppress
from copy import deepcopy
from typing import Any

import torch

from aldsgd.support.as_python import digest, plain
from aldsgd.training.identity import ADDRESS
from aldsgd.workers.virtual_workers import drawing


def fingerprint_of(trainer: Any, *, with_split: bool) -> dict[str, Any]:
    """Return a hash or a number for each of these. The seeds of one configuration have the same."""
    model, settings = trainer.workers.modules[0], trainer.settings
    shapes = [(tuple(tensor.shape), tensor.requires_grad) for tensor in model.parameters()]
    found = {"model": digest(re.sub(ADDRESS, "", f"{model!r} {shapes}")), "loss": _loss_of_pattern(trainer)}
    if callable(settings.optimizer):
        optimizer = trainer.local.own[0].optimizer
        found["optimizer"] = digest(repr([type(optimizer).__name__, [*map(plain, optimizer.defaults.values())]]))
    if callable(settings.schedule):
        found["schedule"] = plain(sum(trainer.local.rehearse(settings.epochs * trainer.steps)))
    if with_split and not isinstance(settings.split, str):
        found["split"] = digest(repr([shard.tolist() for shard in trainer.batches.shards]))
    return found


def _loss_of_pattern(trainer: Any) -> Any:
    """Return the loss of fixed outputs, on a scale on which all processors agree, or its name if it rejects them."""
    task, targets = trainer.task, trainer.data.train_targets[:32].clone()
    shape = (*targets.shape, trainer.data.outputs) if task.classes else targets.shape
    outputs = torch.arange(float(torch.Size(shape).numel()), device=targets.device).sin().view(shape) * 0.45 + 0.5
    with suppress(Exception), torch.no_grad(), drawing("test", 0):
        return plain(deepcopy(task.loss)(outputs, targets).double().asinh().item())
    return getattr(task.loss, "__qualname__", type(task.loss).__qualname__)
