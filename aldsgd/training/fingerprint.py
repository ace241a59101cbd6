"""Hashes of the model, loss, method and other code of a run from Python, which no field can name.

They are part of the run's key, so none may depend on the seed or on the machine.
"""

import inspect
import math
import textwrap
import warnings
from contextlib import suppress
from copy import deepcopy
from types import FunctionType
from typing import Any

import torch
from torch import Tensor, nn

from aldsgd.data.datasets import Data
from aldsgd.data.tasks import Loss, Task, task_of
from aldsgd.method.algorithm import Algorithm, nested
from aldsgd.support.as_python import digest, plain
from aldsgd.tracking import source
from aldsgd.tracking.certified import METHOD_FILES, concerns_dataset, edits, file_of
from aldsgd.tracking.syntax import syntax_hash
from aldsgd.tracking.used_variables import used_by
from aldsgd.training.gradients import batch_of
from aldsgd.training.resuming.identity import ADDRESS
from aldsgd.training.samples import Samples
from aldsgd.training.settings import Settings
from aldsgd.workers.optimizer import LocalRule
from aldsgd.workers.virtual_workers import Workers, drawing


def fingerprint_of(
    method: Algorithm,
    settings: Settings,
    samples: Samples,
    workers: Workers,
    local: LocalRule,
    constants: str,
    *,
    with_model: bool,
    with_split: bool,
) -> dict[str, str]:
    """Return a hash for each part of a run that is not built in, such as "model" or "loss".

    ``constants`` is the hash of the constants that the user's code reads.
    """
    data, task, found = samples.data, samples.task, dict[str, Any]()
    if with_model:
        model = workers.modules[0]
        shapes = [(tuple(tensor.shape), tensor.requires_grad) for tensor in model.parameters()]
        # A model with forgotten values holds numbers of this seed that are no weights.
        outputs = [] if workers.forgotten else _outputs_of_fixed_weights(model, data)
        found["model"] = ADDRESS.sub("", repr(model)), shapes, outputs
    if (loss := _loss_of_pattern(task.loss, data, task)) != _loss_of_pattern(task_of(data).loss, data, task):
        found["loss"] = loss
    if code := _code_of(method, data.name):
        found["method"] = code
    if constants:
        found["constants"] = constants
    if callable(settings.optimizer):
        optimizer = local.own[0].optimizer
        groups = [{**group, "params": None, "foreach": None, "fused": None} for group in optimizer.param_groups]
        # Options that are switched off are left out, since each version of torch adds some.
        options = [sorted((name, known) for name in group if (known := plain(group[name]))) for group in groups]
        found["optimizer"] = type(optimizer).__name__, options
    if callable(settings.schedule):
        found["schedule"] = plain(local.rehearse(settings.epochs * samples.steps))
    if with_split and not isinstance(settings.split, str):
        found["split"] = samples.recorded_shards()
    return {part: digest(repr(value)) for part, value in found.items()}


def _rounded(value: Tensor) -> float:
    return round(value.double().asinh().item(), 4) + 0.0


def _outputs_of_fixed_weights(trained: nn.Module, data: Data) -> list[float]:
    """Return a number for each mode of the model. They show what ``forward`` does between the layers."""
    found: list[float] = []
    with suppress(Exception), warnings.catch_warnings(action="ignore"), torch.no_grad(), drawing("test", 0):
        model = deepcopy(trained).cpu().double()
        for tensor in model.parameters():
            tensor.uniform_(-1, 1).div_(math.sqrt(math.prod(tensor.shape[1:])))
        for buffer in model.buffers():
            buffer.uniform_(0.5, 1) if buffer.is_floating_point() else buffer.zero_()
        index = torch.tensor(data.recorded_order()[:4], device=data.train_inputs.device)
        inputs = batch_of(data, torch.float64, index[None])[0][0].cpu()
        for is_training in (False, True):
            outputs = model.train(is_training)(inputs.clone())
            found.append(_rounded((outputs * torch.rand_like(outputs)).sum()))
    return found


def _loss_of_pattern(loss: Loss, data: Data, task: Task) -> Any:
    """Return the loss of fixed outputs, or its name if it rejects them."""
    targets = data.train_targets[data.recorded_order()[:32]]
    shape = (*targets.shape, data.outputs) if task.classes else targets.shape
    outputs = torch.arange(float(math.prod(shape)), device=targets.device).sin().view(shape) * 0.45 + 0.5
    with suppress(Exception), torch.no_grad(), drawing("test", 0):
        return _rounded(deepcopy(loss)(outputs, targets))
    return getattr(loss, "__qualname__", type(loss).__qualname__)


def _code_of(algorithm: Algorithm, dataset: str) -> list[str]:
    """Return the hashes of the syntax of the user's functions in a method, and of the edits that matter for it."""
    found, files = set(), set()
    for function in used_by(algorithm).code:
        with suppress(OSError):  # it was typed at a prompt
            if isinstance(function, FunctionType):
                found.add(syntax_hash(textwrap.dedent(inspect.getsource(function)).encode()))
    for method in nested(algorithm):
        files |= {getattr(inspect.getmodule(kind), "__file__", None) for kind in type(method).__mro__}
    for edit in (edit for edit in edits() if concerns_dataset(edit, dataset)):
        if not edit.startswith(METHOD_FILES) or source.project_files()[file_of(edit)] in files:
            found.add(edit)
    return sorted(found)
