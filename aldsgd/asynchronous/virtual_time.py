"""Steps in virtual time: of synchronous methods, whose workers wait for each other, and of asynchronous ones.

An epoch lasts K units, in which a worker that nothing slows takes K gradients, so that all runs of equal length in
epochs have the same time, and how many gradients they make of it is a result. The schedule of the learning rate follows
the time at which a gradient begins. One process hosts all workers.

What is recorded beside the rest: ``virtual_s``, ``gradients`` finished, ``messages_lost``, and the mean and the largest
``staleness`` (where a method has one: by how many newer ones a model that was used had been overtaken).
``modelled_compute_s`` is the time that a worker computes, on average, and ``modelled_communication_s`` what is left.
"""

import math
import warnings
from collections.abc import Mapping, Sequence

import torch
from torch import Tensor

from aldsgd.asynchronous import Asynchronous
from aldsgd.asynchronous.events import Events
from aldsgd.data.shards import EpochPlan
from aldsgd.method.algorithm import Algorithm
from aldsgd.network.clocks import ComputeTimes, Moment, SynchronousClock
from aldsgd.network.one_process import LocalNetwork
from aldsgd.support.as_python import ours
from aldsgd.support.errors import ConfigError
from aldsgd.training.gradients import Passes, batch_of
from aldsgd.training.resuming.migrations import recount
from aldsgd.training.settings import Settings
from aldsgd.training.stepper import BetweenSteps, OnStep, Stepper, Steps
from aldsgd.training.users_code import warn_of_draws
from aldsgd.workers.optimizer import LocalRule


def report_time(
    steps: Steps, epoch: int, rows: list[dict], step: int, gradients: Sequence[int], computing: float, lost: int
) -> None:
    """Add the virtual time to the records of workers, centres and the network.

    step: of the run, on average over the workers. gradients: (n,) finished. computing: units that all workers spent on
    them. lost: messages.
    """
    unit, n = steps.settings.compute_seconds, len(gradients)
    seconds, computed = epoch * steps.steps * unit, computing * unit / n
    for row, taken in zip(rows, gradients, strict=False):
        row["gradients"] = taken
    for row in rows:
        row["step"] = step
    rows[-1] |= {
        "modelled_compute_s": computed,
        "modelled_communication_s": seconds - computed,
        "virtual_s": seconds,
        "gradients": sum(gradients),
        "messages_lost": lost,
        "staleness_mean": None,
        "staleness_max": None,
    }


class TimedStepper(Stepper):
    """Steps of workers that wait for each other. Attributes: clock: of the workers. taken: steps."""

    def __init__(self, algorithm: Algorithm, settings: Settings, network: LocalNetwork, passes: Passes):
        super().__init__(algorithm, settings, network, passes)
        if algorithm.tells_time:
            raise ConfigError(
                f"{type(algorithm).__name__} changes at fixed steps of the run, but in virtual time the number of "
                "steps is not known in advance; leave out --timing, --late, --merge, --post-epoch and --start-epoch, "
                "or leave out --virtual"
            )
        if any(fault.kind == "leave" for fault in settings.clock.parsed):
            warnings.warn(
                "a worker leaves for good, so the workers that wait for it are blocked from then on", stacklevel=4
            )
        self.times = ComputeTimes(settings.clock, algorithm.n, settings.seed, self.steps, settings.compute_seconds)
        self.clock = SynchronousClock(algorithm.n, algorithm.centres, self.times, self.meter, settings.link)
        self.taken = 0

    def train(self, epoch: int, position: int, on_step: OnStep, between_steps: BetweenSteps) -> Tensor:
        first, n = self.taken - position, self.algorithm.n
        self.begin(*divmod(self.taken, self.steps))
        while True:
            step = self.algorithm.step(self.taken)
            moment = self.clock.after(step)
            if max(moment.ready[:n]) > (epoch + 1) * self.steps:
                warn_of_draws(self.algorithm, step, self.taken)  # which is asked for again in the next epoch
                self.local.reach(self.rate_steps())  # where a run that goes on begins
                return self.finish(first, self.taken - first)
            if self.taken > first and self.taken % self.steps == 0:
                self.passes.load(self.taken // self.steps)
            self.local.reach(self.rate_steps())
            if self.taken > first + position:
                between_steps(self.taken - first)
            self.run(step, self.taken, on_step)
            self.clock.now = moment
            self.taken += 1

    def check_optimizer_is_used(self) -> None:
        if self.taken:  # else nobody knows yet
            super().check_optimizer_is_used()

    def rate_steps(self) -> int:
        """How many steps of its schedule the learning rate has behind it."""
        return int(max(self.clock.now.ready[: self.algorithm.n]))

    def report(self, epoch: int, rows: list[dict]) -> None:
        super().report(epoch, rows)
        now = self.clock.now
        report_time(self, epoch, rows, self.taken, now.taken, now.computing, now.lost)
        rows[-1]["logical_bytes"] += round(now.repeated)

    def account(self) -> dict:
        return {"slowdowns": self.times.factors, "staleness": []}

    def progress(self) -> dict:
        return {"virtual": {"steps": self.taken, "clock": vars(self.clock.now)}}

    def restore(self, progress: Mapping) -> None:
        recount(progress, self.algorithm, self.clock)
        self.taken, self.clock.now = progress["virtual"]["steps"], Moment(**progress["virtual"]["clock"])

    def restore_rules(self, progress: Mapping, saved: Sequence[dict[str, Tensor]]) -> None:
        self.local.restore(saved[: self.algorithm.n], self.rate_steps())


class AsynchronousStepper(Steps):
    """Gradients that workers of an asynchronous method take, each at its own time.

    Before a test all that are under way are computed, so that the statistics of BatchNorm are ahead by those.
    """

    has_stale_gradients = True
    algorithm: Asynchronous

    def __init__(self, algorithm: Asynchronous, settings: Settings, network: LocalNetwork, passes: Passes):
        super().__init__(algorithm, settings, network, passes)
        x, n = self.state.x, algorithm.n
        moving = len(x) if algorithm.centre_moves else n
        self.rules: list[LocalRule | None] = [self.rule(x[i : i + 1], [min(i, n - 1)]) for i in range(moving)]
        self.rules += [None] * (len(x) - moving)
        self.local = self.rules[0]
        self.times = ComputeTimes(settings.clock, n, settings.seed, self.steps, settings.compute_seconds)
        self.events = Events(algorithm, self.state, self.rules, self.times, settings.link, self.gradients, self.workers)
        self.files += 1  # the rows that are under way
        self.hosted = range(self.files)
        self.plan: EpochPlan | None = None
        self.planned = [-1] * n
        self.total, self.seen = [0.0] * n, [0] * n
        # Within an epoch some gradients have begun and are not computed yet. A checkpoint keeps the models at which
        # they are taken: computing them early would change how they are batched, and with that their rounding.
        self.mid_epoch = False

    def gradients(self, which: list[int]) -> list[float]:
        """Compute the gradients, with weight decay, that these workers have begun; their losses."""
        workers, counts = self.workers, self.events.count
        steps = [counts[i] for i in which]
        for i, step in zip(which, steps, strict=True):
            if self.planned[i] != step // self.steps:
                self._plan(i, step // self.steps)
        chosen = torch.tensor(which), torch.tensor(steps) % self.steps
        drawn = self.plan.each(lambda part: part[chosen].to(workers.device))
        losses = workers.compute_together(*batch_of(self.passes.data, workers.dtype, *drawn), steps, which)
        if len(which) == len(workers.modules):
            workers.decay(self.local.decay)
        elif self.local.decay:
            for i in which:
                self.events.directions[i].add_(self.events.places[i], alpha=self.local.decay)
                for p in workers.unused.get(i, ()):  # what has no gradient does not decay
                    p.grad.zero_()
        losses = losses.tolist()
        for i, loss in zip(which, losses, strict=True):
            self.total[i] += loss
            self.seen[i] += 1
            if not loss < self.passes.samples.bound:
                self.note_divergence(sum(counts) // self.algorithm.n)
        return losses

    def _plan(self, i: int, epoch: int) -> None:
        """Take the mini-batches of one worker's epoch in place of those before."""
        new = self.passes.samples.batches.epoch(epoch, [i])
        if self.plan is None:
            self.plan = new.each(lambda part: part.new_zeros(self.algorithm.n, *part.shape[1:]))
        for place, part in zip(self.plan, new, strict=True):
            if place is not None:
                place[i] = part[0]
        self.planned[i] = epoch

    def train(self, epoch: int, position: int, on_step: OnStep, between_steps: BetweenSteps) -> Tensor:
        n, events = self.algorithm.n, self.events
        if not events.order:
            events.start()
        if not position:
            self.total, self.seen = [0.0] * n, [0] * n
        self.mid_epoch = True
        for t in range(epoch * self.steps + position, (epoch + 1) * self.steps):
            events.run(t + 1)
            on_step(t, None)
            if (t + 1) % self.steps:
                between_steps((t + 1) % self.steps)
        self.mid_epoch = False
        if not events.heap and any(events.here) and not ours(type(self.algorithm)):
            raise ConfigError(
                f"from epoch {epoch + 1} on no worker of {type(self.algorithm).__name__} computes any more; where a "
                "gradient is finished, begin the next by net.compute(i)"
            )
        events.settle()
        self.algorithm.catch_up(events)
        self.workers.parameters.copy_(self.state.x[:n])
        pairs = zip(self.total, self.seen, strict=True)
        return torch.tensor([total / seen if seen else math.nan for total, seen in pairs], dtype=torch.float64)

    def report(self, epoch: int, rows: list[dict]) -> None:
        events = self.events
        step = sum(events.count) // self.algorithm.n
        report_time(self, epoch, rows, step, events.count, events.computing, events.lost)
        rows[-1] |= {"logical_bytes": events.bytes, "rounds": events.messages}
        uses, total = (sum(part) for part in zip(*events.aged, strict=True))
        if uses:
            for row, (uses_here, total_here) in zip(rows, events.aged, strict=False):
                row["staleness_mean"] = total_here / uses_here if uses_here else None
            rows[-1] |= {"staleness_mean": total / uses, "staleness_max": events.oldest}

    def account(self) -> dict:
        ages = self.events.ages if any(self.events.ages) else []
        return {"slowdowns": self.times.factors, "staleness": ages, "present": self.events.here}

    def tensors(self, i: int) -> dict[str, Tensor]:
        if i == self.files - 1:
            return {"rows": self.events.versions.rows()}
        under_way = {"gradient": self.workers.gradients[i]} if i < self.algorithm.n else {}
        if under_way and self.mid_epoch:
            under_way["taken_at"] = self.workers.parameters[i]
        return super().tensors(i) | under_way

    def optimizer(self, i: int, place: int) -> dict[str, Tensor]:
        rule = self.rules[i]
        return rule.saved(0) if rule else {}

    def tensors_at(self, progress: Mapping) -> list[dict[str, Tensor]]:
        files, versions = super().tensors_at(progress), len(progress["virtual"]["versions"]["holders"])
        rows = files[-1]["rows"]
        files[-1]["rows"] = rows.new_empty(versions, *rows.shape[1:], device="meta")
        for tensors in files[: self.algorithm.n]:
            tensors.pop("taken_at", None)
            if "pending" in progress["virtual"]:
                tensors["taken_at"] = tensors["gradient"]
        return files

    def progress(self) -> dict:
        unfinished = {"pending": self.events.pending, "total": self.total, "seen": self.seen}
        return {"virtual": self.events.kept() | (unfinished if self.mid_epoch else {})}

    def restore(self, progress: Mapping) -> None:
        self.events.restore(kept := progress["virtual"])
        self.mid_epoch = "pending" in kept
        if self.mid_epoch:
            self.events.pending, self.total, self.seen = kept["pending"], kept["total"], kept["seen"]

    def restore_rules(self, progress: Mapping, saved: Sequence[dict[str, Tensor]]) -> None:
        for rule, kept, taken in zip(self.rules, saved, progress["virtual"]["rates"], strict=False):
            if rule is not None:
                rule.restore([kept], taken)
