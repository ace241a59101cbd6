"""Trained models on disk: each worker's and the averaged one as ordinary ``state_dict``s in safetensors files.

A folder holds ``averaged.safetensors``, ``worker-0003.safetensors`` of each worker, and ``model.json``: the network's
name or the function that builds it, what it was built for, how rows and images become its inputs, what its outputs are
called, and what it reached. Loading executes nothing but the builder.
"""

import json
import os
import warnings
from collections.abc import Callable, Mapping
from contextlib import suppress
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import numpy as np
import torch
from torch import Tensor, nn
from torch.nn.modules.batchnorm import _BatchNorm

from aldsgd.data.arrays import in_order, same_scale, tensor_of
from aldsgd.data.shards import Standardised, normalise
from aldsgd.support.atomic import replace_file
from aldsgd.support.errors import ConfigError, brief, checked_format, one_line, package, writing
from aldsgd.support.paths import user_path
from aldsgd.workers.flat_models import built, tested, unwrapped
from aldsgd.workers.model_builders import bind_builder
from aldsgd.workers.units import FORMAT, describe, in_units, unscale  # noqa: F401 - describe is documented here

#: Pickled models of version 0.11 and earlier look up their hook under this name.
_unscaled = unscale

AVERAGED = "averaged"
#: So many numbers go into a model at once: what it makes of a large file would not fit into memory.
AT_ONCE = 2**20


def file_of(which: str | int) -> str:
    """Name of the file of the averaged model, or of a worker's."""
    return f"{which}.safetensors" if isinstance(which, str) else f"worker-{which:04d}.safetensors"


def save_state(path: Path, state: Mapping[str, Tensor]) -> None:
    """Write a ``state_dict`` whose tensors may share memory. Raises OSError where the file cannot be written, and
    ConfigError where the model keeps something else than tensors."""
    for name, value in state.items():
        if not isinstance(value, Tensor):
            raise ConfigError(
                f"{name} of the model is a {type(value).__name__}, and saved models hold tensors alone; let its "
                "get_extra_state give a tensor, or keep the state_dict by torch.save"
            )
    # Tied tensors are written once for each name: a reader's module ties them again.
    own = {name: value.detach().cpu().clone().contiguous() for name, value in state.items()}
    # Written by Python: safetensors' own files are their owner's alone, and a full disk is no OSError to it.
    content = package("safetensors.torch", "saving a model").save(own)
    replace_file(path, lambda temporary: temporary.write_bytes(content))


def load_state(path: str | Path) -> dict[str, Tensor]:
    """Read a ``state_dict`` from a safetensors file. Raises ConfigError if the file is missing or damaged."""
    safetensors = package("safetensors", "loading a model")
    try:
        return package("safetensors.torch", "loading a model").load_file(user_path(path))
    except (OSError, safetensors.SafetensorError) as error:
        raise ConfigError(f"{path} holds no saved model ({one_line(error)}); name a .safetensors file") from None


def _describes_models(path: Path) -> bool:
    """Return whether a file has what ``describe`` returns."""
    try:
        return {"model", "task", "shape", "outputs", "vocabulary"} <= json.loads(path.read_bytes()).keys()
    except (ValueError, AttributeError):
        return False


def save_models(folder: str | Path, described: Mapping, states: Mapping[str | int, Mapping[str, Tensor]]) -> Path:
    """Write models for ``load_model`` and return the folder.

    ``states`` maps "averaged" and the numbers of workers to ``state_dict``s. ``described`` comes from ``describe``.
    Raises ConfigError if the folder cannot be written, or if it has the ``model.json`` of another program.
    """
    folder = user_path(folder)
    with writing(folder, "; name another folder"):
        if (about := folder / "model.json").is_file() and not _describes_models(about):
            raise ConfigError(f"{about} belongs to another program, and would be replaced; name another folder")
        folder.mkdir(parents=True, exist_ok=True)
        for which, state in states.items():
            save_state(folder / file_of(which), state)
        if AVERAGED in states:
            text = json.dumps(described, indent=1) + "\n"
            replace_file(about, lambda path: path.write_text(text, encoding="utf-8"))
    return folder


@dataclass
class Saved:
    """A loaded model in evaluation mode. Call it on raw inputs; it preprocesses them as training did.

    Attributes:
        model: The module itself, which takes preprocessed inputs.
        about: The contents of ``model.json``.
    """

    model: nn.Module
    about: Mapping

    def __call__(self, inputs, **asked: Any) -> Tensor:
        """Outputs (b, ...): scores of classes, or values in the units of the targets.

        inputs: tensors or arrays (b, ...) of images, features or tokens, as in the training data, or a DataFrame where
        that was one; for a table, its rows as a DataFrame, a dict, a list of dicts, an array or the path of a file; for
        images a file (its path, opened, or its bytes), a folder or a list of files; for characters a text. asked: what
        rows leave open, as in ``load``: decimal, day_first, sheet. Raises ConfigError for what is none of these.
        """
        own = next(self.model.parameters())  # which may have gone to a GPU, or to another precision
        scales = (self.about[name] for name in ("mean", "std"))
        mean, std = (None if scale is None else torch.tensor(scale, device=own.device) for scale in scales)
        found, shape = self._inputs(inputs, asked), self.about["shape"]
        try:
            parts = found.chunk(1 + found.numel() // AT_ONCE)
            outputs = [self._outputs(normalise(part.to(own.device), mean, std, own.dtype)) for part in parts]
        except (RuntimeError, IndexError) as error:
            if [*found.shape[1:]] == shape and self.about["vocabulary"] is None:
                raise
            known = f"(b, {', '.join(map(str, shape))})"
            known += f" below {self.about['vocabulary']}" * bool(self.about["vocabulary"])
            raise ConfigError(
                f"the model takes no inputs {tuple(found.shape)} ({one_line(error)}): in training they were {known}"
            ) from error
        if found.ndim == 4 and [*found.shape[1:]] != shape:  # pooling takes any size
            warnings.warn(
                f"images are {tuple(found.shape[1:])}, and were {tuple(shape)} in training: scale them, or give files",
                stacklevel=2,
            )
        return outputs[0] if len(outputs) == 1 else torch.cat(outputs)

    def _outputs(self, given: Tensor) -> Tensor:
        # A model may change its inputs in place, or view them as what a DataLoader gives.
        return tested(lambda: self.model(given.clone(memory_format=torch.contiguous_format)))

    def predict(self, inputs, **asked: Any) -> list:
        """Return the prediction for each sample: a class name, a number, or a list if there are several targets.

        The arguments are the same as for calling the model.
        """
        outputs = self(inputs, **asked)
        if outputs.ndim < 2:
            raise ConfigError(f"outputs of shape {tuple(outputs.shape)} have no batch dimension: give inputs (b, ...)")
        if self.about["task"] == "regression":
            return (outputs[:, 0] if outputs.shape[1] == 1 else outputs).tolist()
        if bool(outputs.isnan().any()):
            raise ConfigError("the model's output is not a number for some sample: look for inputs that are not finite")
        names = self.about.get("class_names")
        found = outputs.argmax(dim=-1).cpu().numpy()
        return (np.array(names, dtype=object)[found] if names else found).tolist()

    def _inputs(self, given, asked: Mapping) -> Tensor:
        """Inputs as training had them before it normalised them."""
        if self.about.get("table") and not isinstance(given, Standardised):
            package("pandas", "a model of a table")
            from aldsgd.files.data_names import Asked
            from aldsgd.files.tables import Table

            return torch.from_numpy(Table.restored(self.about["table"]).inputs_of(given, Asked(**asked)))
        pixels = self.about.get("pixels")
        given = given if pixels else in_order(given, self.about.get("columns"))
        rows = isinstance(given, list) and not pixels and not any(isinstance(row, str | Mapping) for row in given)
        if rows or isinstance(given, Tensor | np.ndarray):
            found = tensor_of("the inputs", given)
            if pixels:
                return checked_pixels(found, self.about["shape"][0])
            numbers = "white" in self.about and self.about["vocabulary"] is None
            return features(found, self.about["white"]) if numbers else found
        if pixels:
            from aldsgd.files.images import pictures

            return torch.from_numpy(pictures(given, tuple(self.about["shape"]), self.about.get("bits", 16)))
        if self.about["task"] == "tokens" and isinstance(given, str) and self.about.get("class_names"):
            if os.path.isfile(given):
                raise ConfigError(f"{brief(given)} is a text and a file: for the latter give Path(...).read_text()")
            place = {letter: i for i, letter in enumerate(self.about["class_names"])}
            if unknown := set(given) - set(place):
                raise ConfigError(f"the training text has no {brief(min(unknown))}: leave it out")
            return torch.tensor([[place[letter] for letter in given]], dtype=torch.int64)
        wanted = "one text, or " * bool(self.about["task"] == "tokens" and self.about.get("class_names"))
        wanted += f"a tensor (b, {', '.join(map(str, self.about['shape']))})"
        wanted += ", or a DataFrame" * bool(self.about.get("columns"))
        raise ConfigError(f"a {type(given).__name__} is not an input of this model: give {wanted}")


def features(given: Tensor, white: int | None) -> Tensor:
    """Numbers for a model that learned from floats, of which white was 1, 255 or nothing known. Raises ConfigError for
    what may be in other units."""
    if given.dtype == torch.uint8 and white is None:
        raise ConfigError("the inputs are bytes, and training had floats of other units: give floats as it had")
    if given.dtype == torch.uint8 and white == 1:
        return given  # ``normalise`` makes them parts of 255
    given = given if given.is_floating_point() else given.float()
    same_scale("the inputs", given, white)
    return given


def checked_pixels(images: Tensor, channels: int) -> Tensor:
    """Images (b, C, H, W) for a model that learned from bytes. Raises ConfigError for what it would see otherwise."""
    if images.ndim == 4 and images.shape[1] != channels:
        raise ConfigError(f"images of shape {tuple(images.shape)} have other channels: give (b, {channels}, H, W)")
    # Resampled ones may lie a little outside.
    parts = images.is_floating_point() and images.numel() and -0.25 <= images.min() and images.max() <= 1.25
    if images.dtype != torch.uint8 and not parts:
        raise ConfigError(f"images are {images.dtype} here: give pixels as uint8, or floats from 0 to 1")
    return images


def load_model(folder: str | Path, which: str | int = AVERAGED, build: Callable[..., nn.Module] | None = None) -> Saved:
    """Load a model that ``Result.save`` or ``--save-models`` wrote.

    Args:
        folder: The folder of saved models.
        which: "averaged", or the number of a worker.
        build: The function that built the module, unless that is built in. It gets ``num_classes`` if the weights
            do not fit otherwise.

    Raises:
        ConfigError: The folder has no models, the worker does not exist, or the weights do not fit the module.
    """
    path = user_path(folder) / "model.json"
    try:
        about = json.loads(path.read_text(encoding="utf-8"))
        shape, outputs = tuple(about["shape"]), about["outputs"]
        name, task, vocabulary = about["model"], about["task"], about["vocabulary"]
    except (OSError, ValueError, KeyError, TypeError) as error:
        raise ConfigError(f"{folder} holds no saved models ({one_line(error)}); name what Result.save wrote") from None
    checked_format(path, about.get("format"), FORMAT)
    count = about.get("workers")
    if callable(which):
        raise ConfigError("the second argument of load_model says which model: give the function as build=...")
    # Files of a run before may be there.
    if isinstance(count, int) and not isinstance(which, str) and not 0 <= which < count:
        raise ConfigError(f"{folder} holds the models of workers 0 to {count - 1}, not of worker {which}")
    if build is None and name is None:
        raise ConfigError(f"{path} names no model that can be built; pass build, the function that made it")
    if build is None:
        from aldsgd.workers import models

        build = partial(models.build, name, outputs, shape, task, vocabulary)
    data = SimpleNamespace(outputs=outputs, shape=shape, task=task, vocabulary=vocabulary)
    model = _rebuild(build, data, load_state(user_path(folder) / file_of(which)), folder).eval()
    in_units(model, about)
    if any(isinstance(part, _BatchNorm) and part.running_mean is None for part in model.modules()):
        warnings.warn(
            "a BatchNorm of the model keeps no statistics, so a sample's output depends on the rest of its batch: "
            "train with track_running_stats=True",
            stacklevel=2,
        )
    return Saved(model, about)


def _rebuild(build: Callable[..., nn.Module], data: Any, state: Mapping[str, Tensor], source: str | Path) -> nn.Module:
    """Return the model with these weights. The builder is called as ``train`` calls it, or else as a command does."""
    try:
        return fitted(unwrapped(built(build)), state, source)
    except ConfigError:
        with suppress(ConfigError):
            return fitted(unwrapped(built(lambda: bind_builder(build, data, name="build")())), state, source)
        raise


def fitted(model: nn.Module, state: Mapping[str, Tensor], source) -> nn.Module:
    """Load a ``state_dict`` into the model and return it. Raises ConfigError for the first tensor that does not fit."""
    own = model.state_dict()
    for name in sorted({*own, *state}):
        if name not in own or name not in state:
            raise ConfigError(f"{source} and the model differ in {name}; give the model that was saved")
        if own[name].shape != state[name].shape:
            shapes = tuple(state[name].shape), tuple(own[name].shape)
            raise ConfigError(
                f"{name} has shape {shapes[0]} in {source}, but {shapes[1]} in the model; build the model with the "
                "arguments that it was trained with, as in partial(resnet18, num_classes=10)"
            )
    model.load_state_dict(dict(state))
    return model


def initialised(build: Callable[[], nn.Module], path: str | Path) -> Callable[[], nn.Module]:
    """``build``, then the weights of a file instead of random ones."""
    state = load_state(path)
    return lambda: fitted(build(), state, path)


def frozen(build: Callable[[], nn.Module], prefixes: tuple[str, ...]) -> Callable[[], nn.Module]:
    """``build``, then every parameter whose name begins with one of the prefixes stays as it is.

    Raises ConfigError, when a model is built, for a prefix that no parameter has.
    """

    def build_frozen() -> nn.Module:
        model = build()
        for prefix in prefixes:
            found = [parameter for name, parameter in model.named_parameters() if name.startswith(prefix)]
            if not found:
                known = ", ".join(
                    dict.fromkeys(name.rpartition(".")[0] or name for name, _ in model.named_parameters())
                )
                raise ConfigError(f"no parameter of the model begins with {prefix!r}; its parts are: {known}")
            for parameter in found:
                parameter.requires_grad_(False)
        return model

    return build_frozen
