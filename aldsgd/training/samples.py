"""What the workers of a run see: who trains on which samples, in which order, and on what models are tested."""

from collections.abc import Sequence
from dataclasses import replace

import torch

from aldsgd.data.datasets import Data
from aldsgd.data.shards import Batches, EpochPlan, divide, set_apart
from aldsgd.data.tasks import Loss, personalised, task_of
from aldsgd.method.algorithm import Algorithm, names_of
from aldsgd.support.errors import ConfigError
from aldsgd.training.settings import Settings
from aldsgd.workers.flat_models import unwrapped
from aldsgd.workers.precision import device_of

#: A cross-entropy that no run comes back from; losses on other scales have none.
DIVERGED = 1e4


class Samples:
    """``data`` as the workers of ``algorithm`` see it.

    Attributes:
        data: on the device of the run. interim: what is tested before the last epoch. task: losses and metrics. steps:
        in an epoch. batches: of each worker. second: another walk over the same shards, independent of that. shared:
        the samples (M,) that all workers have and none trains on. bound: a mini-batch loss from which on a run has
        diverged.

    Raises ConfigError where the settings do not fit the data or the number of workers.
    """

    def __init__(self, algorithm: Algorithm, data: Data, settings: Settings, loss: Loss | None = None):
        n, data = algorithm.n, data.for_split(settings.split)
        if settings.augment and data.train_inputs.ndim != 4:
            raise ConfigError("augment needs images (N, C, H, W), and these inputs are not images; leave it out")
        if isinstance(settings.lr, tuple) and len(settings.lr) != n:
            raise ConfigError(f"{len(settings.lr)} learning rates for {n} workers; give one, or one per worker")
        if loss is not None and data.scale:  # a loss of one's own is in the units of the targets, and so is the model
            data = replace(data, table=replace(data.table, scale=None))
        names = names_of(algorithm)
        shards, self.steps = divide(data, n, settings, names)
        self.data = data.to(device_of(settings.device))
        if settings.fault is not None:
            from aldsgd.network.faults import taught

            self.data = taught(self.data, n, settings, names)
        self.task = task_of(data, unwrapped(loss))
        self.interim = self.data.subset(test_limit=settings.interim_images)
        if settings.personalised:
            self.task = personalised(self.task, self.interim, shards)
        self.bound = DIVERGED if loss is None and self.task.name != "regression" else float("inf")
        shards, shared = set_apart(shards, algorithm.shared)
        walk = shards, settings.batch, self.steps, settings.seed, settings.augment
        self.batches, self.second = Batches(*walk), Batches(*walk, second=True)
        self.draw, self.shared = algorithm.draw, torch.from_numpy(shared)

    def recorded_shards(self) -> list[list[int]]:
        """Return the shards as places in the recorded order, which are the same for every copy of the data."""
        places = self.data.recorded_order().argsort()
        return [places[shard].tolist() for shard in self.batches.shards]

    def judging(self, epoch: int, workers: Sequence[int], plan: EpochPlan) -> EpochPlan | None:
        """On what leaders are judged in each step of ``workers``, whose own mini-batches are ``plan``; None where these
        judge, or nothing of this. ``draw`` is a name of ``aldsgd.method.step.DRAWS``."""
        if self.draw == "second":
            return self.second.epoch(epoch, workers)
        if self.draw == "shared":  # the same at every step
            return EpochPlan(self.shared.expand(len(workers), self.steps, -1))
        if self.draw == "receiver":  # the mini-batch of the next step, the last of which is in the epoch after
            pairs = zip(plan, self.batches.epoch(epoch + 1, workers), strict=True)
            return EpochPlan(*(None if a is None else torch.cat([a[:, 1:], b[:, :1]], dim=1) for a, b in pairs))
        return None
