"""Shards, batches and augmentation: which samples a worker sees, and when. (Loading is in datasets.py.)"""

import math
import re
from collections.abc import Callable, Sequence
from typing import NamedTuple

import numpy as np
import torch
from torch import Tensor
from torch.nn import functional as F

from aldsgd.support.choices import BY_COLUMN, SPLITS
from aldsgd.support.errors import ConfigError, brief, whole
from aldsgd.support.streams import rng

PAD = 4
_DIRICHLET_TRIES = 1000


def split(
    labels,
    n: int,
    kind: str = "iid",
    seed: int = 1234,
    alpha: float | None = None,
    min_size: int = 1,
) -> list[np.ndarray]:
    """The training samples of each of ``n`` workers: disjoint int64 index arrays that together cover all.

    labels: (N,) integers, tensor or array. Every shard has at least ``min_size`` samples. Kinds:
        iid: one shuffle, cut evenly; sizes differ by at most one (released code; its seed is 1234 too).
        dirichlet: each class is dealt to the workers in proportions drawn from a symmetric Dirichlet(alpha);
            small alpha means few classes per worker. Dirichlet label skew is from Hsu et al. 2019 (arXiv
            1909.06335); per class rather than per worker, and redrawn until every shard has ``min_size``
            samples, as in Yurochkin et al. 2019 (arXiv 1905.12022).
        label: samples sorted by label, cut into n contiguous shards of nearly equal size; the split of
            McMahan et al. 2017 (arXiv 1602.05629) with one piece per worker. The seed orders samples within
            a label.
        unequal: one shuffle, cut into sizes in proportion to 1, 2, ..., n: worker n - 1 has n times the samples of
            worker 0, of the same distribution.
        contiguous: cut evenly in the order that the samples have, so that each worker has a stretch of a text.

    Raises ConfigError for an unknown kind, more workers than samples, a minimum that cannot be met, an ``alpha`` that
    is missing, not positive and finite, or given for another kind, and a kind by labels for targets that are none.
    """
    labels = np.asarray(labels.cpu() if isinstance(labels, Tensor) else labels)
    if kind not in SPLITS:
        raise ConfigError(f"unknown split {kind!r}; choose one of: {', '.join(SPLITS)}, or {BY_COLUMN}NAME of a table")
    if whole(n, "the number of workers") < 1:
        raise ConfigError(f"the number of workers must be at least 1, not {n}")
    if n > len(labels):
        raise ConfigError(f"{n} workers but only {len(labels)} training samples: use fewer workers")
    if whole(min_size, "the minimum shard size") < 1 or min_size * n > len(labels):
        raise ConfigError(
            f"{n} shards of at least {min_size} samples cannot be cut from {len(labels)}: "
            f"choose a minimum shard size from 1 to {len(labels) // n}"
        )
    check_alpha(kind, alpha)
    if kind in ("dirichlet", "label") and (labels.ndim > 1 or labels.dtype.kind == "f"):
        raise ConfigError(f"the {kind} split needs class labels, and these targets are not classes: use iid or unequal")
    draws = rng("split", seed)
    if kind == "dirichlet":
        return _dirichlet(labels, n, alpha, min_size, draws)
    order = np.arange(len(labels)) if kind == "contiguous" else draws.permutation(len(labels))
    if kind == "label":
        order = order[np.argsort(labels[order], kind="stable")]
    if kind == "unequal":
        shards = np.split(order, np.cumsum(np.arange(1, n)) * len(labels) // (n * (n + 1) // 2))
        if len(shards[0]) < min_size:
            raise ConfigError(
                f"the smallest of {n} unequal shards has {len(shards[0])} of {len(labels)} samples, below the minimum "
                f"of {min_size}: lower it, or use fewer workers"
            )
    else:
        shards = np.array_split(order, n)
    return [shard.astype(np.int64) for shard in shards]


def check_alpha(kind: str, alpha: float | None) -> None:
    """Raise ConfigError for a Dirichlet alpha that has no effect."""
    if kind != "dirichlet" and alpha is not None:
        raise ConfigError(f"the Dirichlet alpha {alpha} has no meaning for the {kind} split: use the dirichlet split")


def _dirichlet(labels: np.ndarray, n: int, alpha, min_size: int, draws) -> list[np.ndarray]:
    if isinstance(alpha, bool) or not isinstance(alpha, int | float) or not (math.isfinite(alpha) and alpha > 0):
        raise ConfigError(f"the Dirichlet split needs a positive, finite alpha, not {alpha}: try 0.1 to 10")
    classes, counts = np.unique(labels, return_counts=True)
    for _ in range(_DIRICHLET_TRIES):
        proportions = draws.dirichlet(np.full(n, float(alpha)), size=len(classes))
        cuts = (np.cumsum(proportions[:, :-1], axis=1) * counts[:, None]).round().astype(np.int64)
        cuts = np.minimum(cuts, counts[:, None])
        sizes = np.diff(cuts, axis=1, prepend=0, append=counts[:, None]).sum(axis=0)
        if sizes.min() >= min_size:
            break
    else:
        raise ConfigError(
            f"no Dirichlet({alpha}) split into {n} shards of at least {min_size} samples was found in "
            f"{_DIRICHLET_TRIES} draws: use a larger alpha, a smaller minimum shard size or fewer workers"
        )
    members = [draws.permutation(np.flatnonzero(labels == c)) for c in classes]
    pieces = [np.split(own, at) for own, at in zip(members, cuts, strict=True)]
    return [np.concatenate(parts).astype(np.int64) for parts in zip(*pieces, strict=True)]


def shards_of(data, n: int, settings, names: Sequence[str] = ()) -> list[np.ndarray]:
    """The shards of an ``aldsgd.Data`` that an ``aldsgd.Settings`` says: a split by name or by a column, or the user's
    own. names: of the workers, if they have any."""
    if not isinstance(settings.split, str):
        check_alpha("given", settings.dirichlet_alpha)
        shards = checked_shards(settings.split, len(data.train_targets), n)
        if (smallest := min(map(len, shards))) < settings.min_shard:
            raise ConfigError(f"a given shard has {smallest} samples, below the minimum of {settings.min_shard}")
        return shards
    if settings.split.startswith(BY_COLUMN):
        check_alpha(settings.split, settings.dirichlet_alpha)
        found = by_column(data, n, settings.split.removeprefix(BY_COLUMN), names)
        if short := [value for value, shard in found.items() if len(shard) < settings.min_shard]:
            told = f"{brief(short[0])} has {len(found[short[0]])} training samples, below the minimum"
            raise ConfigError(f"{told} of {settings.min_shard}: lower it, or leave these rows out")
        return [*found.values()]
    seed = settings.seed if settings.split_seed is None else settings.split_seed
    order = data.recorded_order()
    shards = split(data.train_targets[order], n, settings.split, seed, settings.dirichlet_alpha, settings.min_shard)
    return [order[shard] for shard in shards]


def divide(data, n: int, settings, names: Sequence[str] = ()) -> tuple[list[np.ndarray], int]:
    """Return the shards of a run, and the steps of its epochs. A partition may leave samples unused."""
    shards = shards_of(data, n, settings, names)
    return shards, steps_per_epoch(sum(map(len, shards)), n, settings.batch)


def by_column(data, n: int, name: str, names: Sequence[str] = ()) -> dict[str, np.ndarray]:
    """Each value of a table's column -> its samples, in the order of the workers that have them: those who are called
    so, or in the order of the values where workers are only numbered. Raises ConfigError where there are not as many
    values as workers, or their names are others."""
    if data.table is None:
        raise ConfigError(
            f"the split by column {name!r} needs a table, and {data.name} is not one: use --data table:PATH"
        )
    codes, values = _values_of(data, "train", name)
    if len(values) != n:
        tested = _values_of(data, "test", name)[1]
        if alone := [value for value in tested if value not in values]:
            told = f"no row with {name} {brief(', '.join(alone), 100)} is in the training set, all are in the test set"
            raise ConfigError(f"{told}: add rows of it, or leave it out")
        raise ConfigError(
            f"column {name!r} has {len(values)} values ({brief(', '.join(values), 100)}), and each value is one "
            f"worker: use {len(values)} workers, not {n}"
        )
    order: Sequence[int] = range(n)
    if {*names} == {*values}:
        order = [*map(values.index, names)]
    elif not all(map(str.isdecimal, names)) or [*names] != sorted(names, key=int):
        raise ConfigError(
            f"the graph's workers are {brief(', '.join(names), 100)}, and column {name!r} has "
            f"{brief(', '.join(values), 100)}: write them alike, or number the workers of the graph"
        )
    elif all(re.match(r"[^\W\d]|\d+$", value) for value in values) and values != sorted(values, key=_counted):
        raise ConfigError(
            f"workers 0, 1, ... would have the rows of {brief(', '.join(values), 100)}, in alphabetical order and not "
            "by number: pad the numbers with zeros (S02, S10), or name the workers of the graph"
        )
    return {values[code]: np.flatnonzero(codes == code).astype(np.int64) for code in order}


def _values_of(data, part: str, name: str) -> tuple[np.ndarray, list[str]]:
    """Return which value (N,) of a column each row has, and these values, sorted."""
    if name != data.worker_key:
        return data.table.groups(getattr(data, f"{part}_inputs").cpu().numpy(), name)
    cells = data.identifiers(part)[name].astype(object).fillna("(blank)")
    values = sorted({*cells}, key=_counted if all(map(str.isdecimal, {*cells})) else None)
    return cells.map({value: code for code, value in enumerate(values)}).to_numpy(), values


def _counted(name: str) -> list[int | str]:
    """By which S2 comes before S10."""
    return [int(part) if part.isdecimal() else part for part in re.split(r"(\d+)", name)]


def checked_shards(shards, samples: int, n: int) -> list[np.ndarray]:
    """A user's own shards, one index array per worker, as int64. Raises ConfigError for what cannot be one."""
    if not isinstance(shards, Sequence | np.ndarray | Tensor):
        raise ConfigError(
            f"the split is a {type(shards).__name__}: give a name or a list of one index array per worker"
        )
    if len(shards) != n:
        raise ConfigError(f"{len(shards)} shards for {n} workers: give one index array per worker")
    found = []
    for worker, shard in enumerate(shards):
        try:
            shard = np.asarray(shard.cpu() if isinstance(shard, Tensor) else shard)
        except (TypeError, ValueError):
            shard = np.empty(0)
        if shard.ndim != 1 or shard.dtype.kind not in "iu" or not len(shard):
            raise ConfigError(f"the shard of worker {worker} is not a list of indices: give one or more integers")
        if shard.min() < 0 or shard.max() >= samples:
            raise ConfigError(f"the shard of worker {worker} names samples outside 0..{samples - 1}: correct it")
        found.append(shard.astype(np.int64))
    every = np.concatenate(found)
    if len(np.unique(every)) < len(every):
        raise ConfigError("a sample appears twice in the shards: give each to one worker, once")
    return found


def set_apart(shards: Sequence[np.ndarray], count: int) -> tuple[list[np.ndarray], np.ndarray]:
    """(shards without them, ``count`` samples (M,) of all shards in equal parts, evenly spread over each).

    Raises ConfigError where a shard would have nothing left.
    """
    left, taken = [], []
    for i, shard in enumerate(shards):
        share = count // len(shards) + (i < count % len(shards))
        if share >= len(shard):
            raise ConfigError(f"worker {i} has {len(shard)} samples, of which {share} would be shared; share fewer")
        places = np.arange(share) * len(shard) // max(share, 1)
        taken.append(np.asarray(shard)[places])
        left.append(np.delete(shard, places))
    return left, np.concatenate(taken).astype(np.int64)


def steps_per_epoch(samples: int, workers: int, batch: int) -> int:
    """K = ceil(N / (n b)): in K steps all workers together see as many samples as there are.

    Raises ConfigError unless n and b are whole numbers, 1 or more.
    """
    for name, value in (("workers", workers), ("batch", batch)):
        if whole(value, name) < 1:
            raise ConfigError(f"{name} = {value} must be 1 or more")
    return math.ceil(samples / (workers * batch))


class Standardised(Tensor):
    """Inputs of a table as ``load`` gives them, and what is cut from them: by this a saved model, which standardises
    rows as they came, knows that it need not. Saved, they are a plain tensor, which any program can open."""

    def __reduce_ex__(self, protocol):
        return self.as_subclass(Tensor).__reduce_ex__(protocol)


FLOATS = (torch.float16, torch.bfloat16, torch.float32, torch.float64)


def normalise(images: Tensor, mean: Tensor | None, std: Tensor | None, dtype: torch.dtype = torch.float32) -> Tensor:
    """uint8 (..., C, H, W) to ``dtype``: (x / 255 - mean) / std per channel; mean, std (C,) in 0..1 units.

    Without mean and std, uint8 is only scaled to 0..1. Float inputs are features and keep their own units:
    (x - mean) / std where both are given, otherwise as they are. The input itself is never changed.
    On a CPU, normalised colour images lie in memory channels last: convolutions run faster so. Other integers are
    tokens and stay what they are.
    """
    images = images.as_subclass(Tensor)
    if images.dtype not in (torch.uint8, *FLOATS):
        return images
    pixels = not images.is_floating_point()
    unit = 255.0 if pixels else 1.0
    if mean is None or std is None:
        return images.to(dtype).div_(unit) if pixels else images.to(dtype)
    mean, std = (mean.to(dtype) * unit)[:, None, None], (std.to(dtype) * unit)[:, None, None]
    if images.ndim != 4 or images.shape[1] == 1 or images.device.type != "cpu":
        # The conversion already makes a new tensor; in place on it is several times faster than a fused
        # ``addcmul`` with broadcast constants on a CPU.
        return images.to(dtype, copy=True).sub_(mean).div_(std)
    # Channel by channel, and with constants that lie as the images do: several times faster than a conversion of all.
    fresh = torch.empty(images.shape, dtype=dtype, memory_format=torch.channels_last)
    for channel in range(images.shape[1]):
        fresh[:, channel].copy_(images[:, channel])
    alike = [part.expand(1, *images.shape[1:]).contiguous(memory_format=torch.channels_last) for part in (mean, std)]
    return fresh.sub_(alike[0]).div_(alike[1])


def real(targets: Tensor, dtype: torch.dtype) -> Tensor:
    """Targets to regress on in the ``dtype`` of the outputs; classes as they are."""
    return targets.to(dtype) if targets.is_floating_point() else targets


def augment(images: Tensor, dy: Tensor, dx: Tensor, flip: Tensor, pad: int = PAD) -> Tensor:
    """Random crop after zero padding, then horizontal flip, of a whole batch: (B, C, H, W) -> same shape.

    dy, dx: (B,) integers in 0..2 pad, row and column of the padded image where the crop starts; flip:
    (B,) bool. The same as torchvision's RandomCrop(size, padding=pad) and RandomHorizontalFlip with these
    draws, on pixels before normalisation, so that the border is black (released code). Any dtype, any device.
    """
    b, c, height, width = images.shape
    padded = F.pad(images, (pad, pad, pad, pad)).flatten(2)
    rows = dy[:, None] + torch.arange(height, device=images.device)
    columns = torch.arange(width, device=images.device).expand(b, width)
    columns = dx[:, None] + torch.where(flip[:, None], width - 1 - columns, columns)
    place = (rows[:, :, None] * (width + 2 * pad) + columns[:, None, :]).flatten(1)
    return padded.gather(2, place[:, None].expand(b, c, height * width)).view(b, c, height, width)


def augmentation(draws: np.random.Generator, shape: tuple[int, ...], pad: int = PAD) -> tuple[Tensor, Tensor, Tensor]:
    """Draws for ``augment``: dy, dx, flip, each of this shape."""
    dy, dx = (draws.integers(0, 2 * pad + 1, shape) for _ in range(2))
    return torch.from_numpy(dy), torch.from_numpy(dx), torch.from_numpy(draws.random(shape) < 0.5)


class EpochPlan(NamedTuple):
    """What w workers see in the K steps of an epoch, b samples each.

    index: (w, K, b) int64 positions in the training set. dy, dx (int64, 0..2 pad) and flip (bool): (w, K, b)
    draws for ``augment``, or None without augmentation.
    """

    index: Tensor
    dy: Tensor | None = None
    dx: Tensor | None = None
    flip: Tensor | None = None

    def each(self, change: Callable[[Tensor], Tensor]) -> "EpochPlan":
        """The plan with ``change`` applied to every tensor that there is."""
        return EpochPlan(*(part if part is None else change(part) for part in self))


class Batches:
    """Every worker's endless walk over its own shard, cut into epochs of K steps of b samples.

    Worker i walks through one random permutation of its shard after another, so that a pass shows each
    sample once and a batch may span two passes; epoch e is positions e K b to (e + 1) K b of that walk. A
    plan is a pure function of (seed, worker, epoch): it does not matter which workers are asked for, or in which
    order the epochs are.

    shards: one int64 index array per worker, as from ``split``; batch: b; steps_per_epoch: K; second: another walk
    over the same shards, independent of the first.
    """

    def __init__(
        self,
        shards: Sequence[np.ndarray],
        batch: int,
        steps_per_epoch: int,
        seed: int,
        augment: bool = False,
        second: bool = False,
    ):
        self.shards = [np.asarray(shard, dtype=np.int64) for shard in shards]
        self.batch, self.steps_per_epoch, self.seed, self.augment = batch, steps_per_epoch, seed, augment
        self.streams = ("second order", "second augmentation") if second else ("order", "augmentation")
        #: Each worker's latest pass and its order. The next epoch usually begins within that pass.
        self._latest: dict[int, tuple[int, np.ndarray]] = {}

    def epoch(self, epoch: int, workers: Sequence[int]) -> EpochPlan:
        """The plan of ``workers`` (numbers in 0..n-1, any subset, any order) for epoch 0, 1, ..."""
        shape = (len(workers), self.steps_per_epoch, self.batch)
        index = torch.from_numpy(np.stack([self._walk(epoch, i) for i in workers])).view(shape)
        if not self.augment:
            return EpochPlan(index)
        drawn = [augmentation(rng(self.streams[1], self.seed, w, epoch), shape[1:]) for w in workers]
        return EpochPlan(index, *map(torch.stack, zip(*drawn, strict=True)))

    def _walk(self, epoch: int, worker: int) -> np.ndarray:
        shard, length = self.shards[worker], self.steps_per_epoch * self.batch
        first, skipped = divmod(epoch * length, len(shard))
        last = (skipped + length - 1) // len(shard)
        passes = [self._order(worker, first + q) for q in range(last + 1)]
        return np.concatenate(passes)[skipped : skipped + length]

    def _order(self, worker: int, number: int) -> np.ndarray:
        """Return the worker's shard in the order of one pass."""
        if worker not in self._latest or self._latest[worker][0] != number:
            order = rng(self.streams[0], self.seed, worker, number).permutation(self.shards[worker])
            self._latest[worker] = number, order
        return self._latest[worker][1]
