"""Describe the inputs and outputs of a trained model, and let it predict in the units of its targets."""

from collections.abc import Mapping
from dataclasses import asdict
from functools import partial

import torch
from torch import Tensor, nn

from aldsgd.data.arrays import white_of
from aldsgd.data.datasets import Data
from aldsgd.data.tasks import Loss, ScaledLoss
from aldsgd.support.errors import ConfigError

#: Of ``model.json``. Format 1 lacks tables, names of classes and pixels.
FORMAT = 2


def describe(data: Data, model: str | None) -> dict:
    """Return the contents of ``model.json``: a description of the model's data, and the model's name if any."""
    return {
        "format": FORMAT,
        "model": model,
        "data": data.name,
        "task": data.task,
        "shape": list(data.shape),
        "outputs": data.outputs,
        "vocabulary": data.vocabulary,
        "mean": None if data.mean is None else data.mean.tolist(),
        "std": None if data.std is None else data.std.tolist(),
        "pixels": data.train_inputs.dtype == torch.uint8,
        "white": white_of(data.train_inputs),
        "bits": data.bits,
        "class_names": data.class_names,
        "columns": data.columns,
        "table": None if data.table is None else asdict(data.table),
    }


def in_units(model: nn.Module, about: Mapping) -> None:
    """Let a model's outputs be in the units of the targets, where training standardised those."""
    if scale := (about.get("table") or {}).get("scale"):
        model.register_forward_hook(partial(unscale, *scale))


def out_of_units(model: nn.Module, loss: Loss | None = None) -> nn.Module:
    """A model that a run has left gives values in the units of its targets; to be trained on, it has to give again what
    it was trained to. Raises ConfigError where ``loss`` needs something else."""
    for key, hook in list(model._forward_hooks.items()):
        if isinstance(hook, partial) and hook.func is unscale:
            needed = (loss.mean, loss.std) if isinstance(loss, ScaledLoss) else None
            if loss is not None and hook.args != needed:
                raise ConfigError(
                    "build gives a trained model whose outputs are in the units of other targets; load its state_dict "
                    "into a new one"
                )
            del model._forward_hooks[key]
    return model


def unscale(mean: float, std: float, module: nn.Module, inputs: tuple, outputs: Tensor) -> Tensor:
    return outputs * std + mean
