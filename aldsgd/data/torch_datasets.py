"""Torch ``Dataset``s of a user, read into memory: each sample a pair, all of one shape, or refused by its number."""

import os
from collections.abc import Mapping, Sequence
from contextlib import suppress
from typing import Any

import numpy as np
import torch
from torch import Tensor
from torch.utils.data import DataLoader, Dataset, Subset

from aldsgd.support.errors import ConfigError, amount, brief, one_line

#: Samples that are read twice, to see whether they are drawn at random.
AGAIN = 64
PARTS = ("input", "target")


def read(what: str, dataset: Any) -> tuple[Tensor, Tensor]:
    """Inputs (N, ...) and targets (N, ...) of the ``what`` Dataset. Raises ConfigError where they are drawn at random,
    or are no equal pairs."""
    name = f"the {what} Dataset"
    count, kept = _length(name, dataset), []
    if not count:
        raise ConfigError(f"{name} has no samples: give one or more")
    for i in range(count):
        pair = _pair(name, dataset, i)
        if not i:
            _check_memory(name, count, sum(part.nbytes for part in pair))
            kept = [torch.empty((count, *part.shape), dtype=part.dtype, device=part.device) for part in pair]
        kept = [_put(f"the {PARTS[k]}s of {name}", kept[k], i, part) for k, part in enumerate(pair)]
    inputs, targets = kept
    with torch.random.fork_rng(devices=[]):
        again = (_pair(name, dataset, i) for i in range(min(AGAIN, count)))
        drawn = any(_differ(x, inputs[i]) or _differ(y, targets[i]) for i, (x, y) in enumerate(again))
    if drawn:
        raise ConfigError(
            f"{name} gives other samples each time, but they are read only once: leave random transforms out and "
            "train with augment=True, or give list(dataset) to keep one draw"
        )
    return inputs, targets


def _differ(now: Tensor, before: Tensor) -> bool:
    return not torch.equal(now.to(before).nan_to_num(), before.nan_to_num())


def _length(name: str, dataset: Any) -> int:
    """How many samples there are. Raises ConfigError for what has none by number."""
    if isinstance(dataset, DataLoader):
        raise ConfigError(
            f"{name} is a DataLoader, but the library draws its own mini-batches: give its dataset, and replace a "
            "weighted sampler by loss=nn.CrossEntropyLoss(weight=...)"
        )
    with suppress(Exception):
        if type(dataset).__getitem__ is not Dataset.__getitem__:  # which an IterableDataset leaves as it is
            return len(dataset)
    way = "give list(...) of it, if it ends" if hasattr(dataset, "__iter__") else "give one with __len__"
    raise ConfigError(f"{name} is of type {type(dataset).__name__}, whose samples cannot be indexed: {way}")


def _pair(name: str, dataset: Any, i: int) -> tuple[Tensor, Tensor]:
    """Input and target of a sample, as tensors."""
    try:
        sample = dataset[i]
    except Exception as error:
        way = "take rows by their places, in pandas by .iloc[i]" if isinstance(error, KeyError) else "correct it"
        raise ConfigError(
            f"{name} cannot read sample {i} ({type(error).__name__}: {one_line(error)}): {way}"
        ) from error
    if isinstance(sample, Mapping):
        fields = [*map(brief, sample)]
        raise ConfigError(
            f"{name} gives dicts of {', '.join(fields)}: give pairs (input, target), such as "
            f"[(row[{fields[0]}], row[{fields[-1]}]) for row in dataset]"
        )
    try:
        x, y = sample
    except (TypeError, ValueError):
        held = f"{len(sample)} parts" if isinstance(sample, tuple | list) else f"a {type(sample).__name__}"
        raise ConfigError(f"{name} gives {held} for sample {i}: give pairs (input, target)") from None
    return _tensor(name, i, PARTS[0], x), _tensor(name, i, PARTS[1], y)


def _tensor(name: str, i: int, part: str, value: Any) -> Tensor:
    """An input or a target as a dense tensor."""
    try:
        # An array may be flipped, or closed to writing, which tensors cannot be.
        value = np.require(value, requirements=["C", "W"]) if isinstance(value, np.ndarray) else value
        tensor = torch.as_tensor(value).detach()
    except Exception as error:
        way = "number the classes" if isinstance(value, str) else "add a transform that makes one tensor of it"
        told = f"{name} gives the {part} of sample {i} as {type(value).__name__}"
        raise ConfigError(f"{told} ({one_line(error)}): {way}") from error
    if tensor.layout != torch.strided:
        raise ConfigError(f"{name} gives the {part} of sample {i} as a sparse tensor: give its to_dense()")
    return tensor


def _check_memory(name: str, count: int, size: int) -> None:
    """Raise ConfigError where so many samples of ``size`` bytes are more than the machine can hold."""
    if not hasattr(os, "sysconf") or "SC_PHYS_PAGES" not in os.sysconf_names:
        return
    memory = os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE")
    if count * size > memory > 0:
        raise ConfigError(
            f"{name} would take {count * size / 1000000000.0:,.0f} GB of this machine's {memory / 1000000000.0:,.0f} "
            "GB of memory: give a part of it, smaller samples, or use your own training loop (docs/training_loop.md)"
        )


def _put(name: str, kept: Tensor, i: int, part: Tensor) -> Tensor:
    """``kept`` (N, ...) with a sample at its place: a copy, since a Dataset may write the next into the same memory.
    Raises ConfigError for another shape or unit than that of those before."""
    if part.shape != kept.shape[1:]:
        raise ConfigError(
            f"{name} differ in shape, {tuple(kept.shape[1:])} in sample 0 and {tuple(part.shape)} in sample {i}: add "
            "a transform that makes them alike, or pad them"
        )
    if part.dtype != kept.dtype:
        if torch.uint8 in (part.dtype, kept.dtype) and part.is_floating_point() != kept.is_floating_point():
            raise ConfigError(
                f"{name} are {kept.dtype} in sample 0 and {part.dtype} in sample {i}: add a transform that gives all "
                "one type and scale"
            )
        kept = kept.to(torch.promote_types(kept.dtype, part.dtype))
    kept[i] = part
    return kept


def numbers_of(dataset: Any) -> dict[str, int]:
    """The number of each class that a torch ``Dataset``, or the one of which it is a part, has by name."""
    while not hasattr(dataset, "classes") and hasattr(dataset, "dataset"):
        dataset = dataset.dataset
    names = getattr(dataset, "classes", None)
    return {name: i for i, name in enumerate(names) if isinstance(name, str)} if isinstance(names, list | tuple) else {}


def check_disjoint(train: Any, test: Any) -> None:
    """Raise ConfigError for test samples that are known from training, as where one Dataset was split twice."""
    (one, known), (other, tested) = map(_origin, (train, test))
    if train is not test and _same(one, other) and (both := {*known}.intersection(tested)):
        raise ConfigError(
            f"{amount(len(both), 'sample')} of the test Dataset {'is' if len(both) == 1 else 'are'} in the train "
            "Dataset, too, so that the test says little of new samples: split once, and give each part its own"
        )


def _origin(dataset: Any) -> tuple[Any, Sequence[int]]:
    """The Dataset of which this one is a part, or a part of a part, and the places there."""
    places: Sequence[int] = range(len(dataset))
    while isinstance(dataset, Subset):
        places = [int(dataset.indices[i]) for i in places]
        dataset = dataset.dataset
    return dataset, places


def _same(one: Any, other: Any) -> bool:
    """Whether two Datasets have the same samples: one object, or the same image files, perhaps transformed apart."""
    if one is other:
        return True
    files = getattr(one, "samples", None)
    listed = isinstance(files, list) and len(files) == len(one) == len(other)  # others choose among them by themselves
    paths = listed and all(isinstance(each, tuple) and isinstance(each[0], str) for each in files[:1])
    return paths and files == getattr(other, "samples", None)
