"""Losses and gradients of the hosted workers on their mini-batches, each at a fixed place in memory, so that a recorded
step can be replayed."""

from collections.abc import Sequence
from dataclasses import replace
from functools import cached_property
from typing import Any

import torch
from torch import Tensor

from aldsgd.data.datasets import Data
from aldsgd.data.shards import EpochPlan, augment, normalise, real
from aldsgd.training.samples import Samples
from aldsgd.workers.flat_models import lent
from aldsgd.workers.virtual_workers import Workers

#: Bytes that all training images may take as floats; of more, each mini-batch is converted by itself.
READY = 2**26
#: On a CPU, the inputs of consecutive steps are gathered together while they hold at most this many numbers.
GATHERED = 2**17
#: What ``Passes`` accumulates during an epoch, or carries from one step to the next.
SUMS = ("total", "taken", "losses", "second", "sound", "bounded")


class Passes:
    """The forward and backward passes of the workers on their mini-batches.

    Attributes:
        steps: The number of steps in an epoch.
        position: The next step of the epoch, of shape (1,).
        losses: The losses (w,) of the last mini-batches.
        second: The losses (w,) of the same models on the samples by which leaders are chosen.
        total, taken: The sum (w,) of this epoch's losses, and their number.
        sound: The number of steps in this epoch before a loss was not finite or too large.
    """

    def __init__(self, workers: Workers, samples: Samples):
        self.workers, self.samples, self.steps = workers, samples, samples.steps
        device, w = workers.device, len(workers.hosted)
        self.plan: EpochPlan | None = None
        self.judged: EpochPlan | None = None
        self.position = torch.zeros(1, dtype=torch.int64, device=device)
        self.losses = torch.zeros(w, dtype=workers.dtype, device=device)
        self.second = torch.zeros_like(self.losses)
        self.total = torch.zeros(w, dtype=torch.float64, device=device)
        self.taken = torch.zeros(w, dtype=torch.float64, device=device)
        self.sound = torch.zeros((), dtype=torch.int64, device=device)
        self.bounded = torch.ones((), dtype=torch.bool, device=device)
        #: The ``sums`` of a checkpoint, from which the next ``begin`` continues instead of from zero.
        self.carried: list[dict[str, float]] = []
        #: The inputs and targets that have been gathered and not used yet, by their position in the epoch.
        self._gathered: dict[int, tuple[Tensor, Tensor]] = {}

    @cached_property
    def data(self) -> Data:
        return ready(self.samples, self.workers.dtype)

    def begin(self, epoch: int, position: int = 0) -> None:
        """Begin an epoch whose first ``position`` steps are done."""
        self.workers.check_trained()
        self.workers.active_engine.begin_epoch()
        for count in (self.total, self.taken, self.sound):
            count.zero_()
        if self.carried:
            for name in SUMS:
                place, values = getattr(self, name), [sums[name] for sums in self.carried]
                place.copy_(torch.tensor(values if place.ndim else min(values), dtype=torch.float64))
            self.carried = []
        self.load(epoch, position)

    def sums(self) -> list[dict[str, float]]:
        """Return the values of ``SUMS`` for each hosted worker."""
        columns = [getattr(self, name).double().expand(len(self.losses)).tolist() for name in SUMS]
        return [dict(zip(SUMS, values, strict=True)) for values in zip(*columns, strict=True)]

    def load(self, epoch: int, position: int = 0) -> None:
        """Take the mini-batches of an epoch in place of those before."""
        hosted, device = self.workers.hosted, self.workers.device
        plan = self.samples.batches.epoch(epoch, hosted)
        judged = self.samples.judging(epoch, hosted, plan)
        self.judged = judged and judged.each(lambda part: part.to(device))
        if self.plan is None:
            self.plan = plan.each(lambda part: part.to(device))
        else:
            for place, part in zip(self.plan, plan, strict=True):
                if place is not None:
                    place.copy_(part)
        self.position.fill_(position)
        self._gathered.clear()

    def fetch(self, plan: EpochPlan | None, position: Tensor) -> tuple[Tensor, Tensor]:
        """Inputs (w, b, ...) and targets (w, b, ...) at a ``position`` (1,) of a plan of the epoch."""
        now = [part if part is None else part.index_select(1, position).squeeze(1) for part in plan]
        return batch_of(self.data, self.workers.dtype, *now)

    @cached_property
    def _steps_together(self) -> int:
        numbers = len(self.losses) * self.samples.batches.batch * self.data.train_inputs[0].numel()
        return 1 if self.position.is_cuda else GATHERED // numbers

    def _take_batch(self) -> tuple[Tensor, Tensor]:
        """Return the next mini-batches. Each is handed out once, since a model may change it in place."""
        if (count := self._steps_together) < 2:
            return self.fetch(self.plan, self.position)
        if (position := int(self.position)) not in self._gathered:
            first = position - position % count  # so that a resumed run finds its inputs aligned alike
            plan = self.plan.each(lambda part: part[:, first : first + count].transpose(0, 1))
            self._gathered = dict(enumerate(zip(*batch_of(self.data, self.workers.dtype, *plan), strict=True), first))
        return self._gathered.pop(position)

    def gradients(self, t: int, decay: float, acting: Sequence[int] | None = None) -> None:
        """Compute the losses and gradients, with weight decay, of the next mini-batches, at step t of the run.

        ``acting`` lists the positions of the active workers, or is None for all. The others keep their last loss, and
        their gradients are meaningless.
        """
        workers = self.workers
        inputs, targets = self._take_batch()
        # NumPy's views of the same memory take a fifth of torch's time for so few numbers.
        counters = self.losses, self.total, self.taken, self.bounded, self.sound, self.position
        views: list[Any] = [counter if counter.is_cuda else counter.numpy() for counter in counters]
        losses, total, taken, bounded, sound, position = views
        if acting is None:
            self.losses.copy_(workers.compute_gradients(inputs, targets, t))
            total += losses
            taken += 1
        elif acting:
            self.losses[acting] = workers.compute_gradients(inputs[acting], targets[acting], t, acting)
            total[acting] += losses[acting]
            taken[acting] += 1
        workers.decay(decay)
        bounded &= losses.max() < self.samples.bound
        sound += bounded
        position += 1

    def again(self, t: int) -> Tensor:
        """Gradients (w, P), without weight decay, of the mini-batches of this step at the models as they are now, in
        place of those before."""
        inputs, targets = self.fetch(self.plan, self.position - 1)
        self.workers.compute_gradients(inputs, targets, t)
        return self.workers.gradients

    @torch.no_grad()
    def judge(self, judges: Sequence[int], models: Sequence[Tensor]) -> Tensor:
        """Losses (E,) of models (P,), each on the samples by which a hosted worker judges in the step just begun; only
        numbers remain."""
        workers = self.workers
        inputs, targets = self.fetch(self.judged, self.position - 1)
        losses = torch.empty(len(judges), dtype=workers.dtype, device=workers.device)
        for e, (i, model) in enumerate(zip(judges, models, strict=True)):
            with lent(workers.modules[i], model) as module, workers.losses.tested(), workers.arithmetic.flags():
                losses[e] = workers.losses(i, workers.output(module, inputs[i]), targets[i])
        return losses


def ready(samples: Samples, dtype: torch.dtype) -> Data:
    """The data with grey images normalised, where these are few and not augmented, so that no step has to do it."""
    data, images = samples.data, samples.data.train_inputs
    grey = images.dtype == torch.uint8 and images.ndim == 4 and images.shape[1] == 1
    if samples.batches.augment or not grey or images.numel() * dtype.itemsize > READY:
        return data
    return replace(data, train_inputs=normalise(images, data.mean, data.std, dtype), mean=None, std=None)


def batch_of(
    data: Data,
    dtype: torch.dtype,
    index: Tensor,
    dy: Tensor | None = None,
    dx: Tensor | None = None,
    flip: Tensor | None = None,
) -> tuple[Tensor, Tensor]:
    """Inputs (w, b, ...) and targets (w, b, ...) at these places (w, b) of the training set, as the draws (w, b) of an
    ``EpochPlan`` augment them."""
    places = index.reshape(-1)
    images = data.train_inputs.index_select(0, places)  # 16 times as fast on a CPU as by [index]
    if flip is not None:
        images = augment(images, dy.reshape(-1), dx.reshape(-1), flip.reshape(-1))
    images = normalise(images, data.mean, data.std, dtype)
    targets = real(data.train_targets.index_select(0, places), dtype)
    return images.view(*index.shape, *images.shape[1:]), targets.view(*index.shape, *targets.shape[1:])
