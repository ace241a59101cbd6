"""Reject the settings that a run would drop, and report those that it has no occasion to apply."""

import math
from collections import Counter
from collections.abc import Callable, Iterator

from torch import optim

from aldsgd.data.arrays import classes_in
from aldsgd.data.datasets import Data
from aldsgd.data.tasks import Loss
from aldsgd.method.algorithm import Algorithm
from aldsgd.support.errors import ConfigError
from aldsgd.training.options import TrainingOptions
from aldsgd.training.result import Result
from aldsgd.training.samples import Samples
from aldsgd.training.settings import Settings
from aldsgd.workers.optimizer import LocalRule


def check_new_run(settings: Settings, local: LocalRule, steps: int) -> None:
    """Raise ConfigError if a custom optimizer or schedule would drop a setting, or get a default that does not fit."""
    own = local.own[0]
    kind, groups = type(own.optimizer), own.optimizer.param_groups
    if callable(settings.optimizer):
        has_rate_of_sgd = any(group.get("initial_lr", group.get("lr")) == TrainingOptions.lr for group in groups)
        # Settings that version 0.8 pickled hold the field's own default, and keep training with it.
        is_unresolved = "lr" not in settings.given and settings.lr is not TrainingOptions.lr
        if is_unresolved and has_rate_of_sgd and not isinstance(own.optimizer, optim.SGD):
            raise ConfigError(f"the default learning rate of {kind.__name__} is not known; give lr")
        decays = {group.get("weight_decay") or 0.0 for group in groups}
        if "weight_decay" in settings.given and any(decays) and settings.weight_decay not in decays:
            raise ConfigError(
                f"weight_decay has no effect, since your {kind.__name__} has its own, {max(decays):g}; set it there"
            )
    if "schedule_per" not in settings.given and (shortfall := _unfinished_schedule(local, settings.epochs * steps)):
        raise ConfigError(f"{shortfall}, one per epoch; give schedule_per='step', or 'epoch' if that is intended")


def _unfinished_schedule(local: LocalRule, total_steps: int) -> str:
    """Say by how much a scheduler is too long, if the run takes at most half of its steps."""
    schedule = local.own[0].schedule
    length = max(getattr(schedule, name, 0) for name in ("total_steps", "T_max", "total_iters"))
    taken = total_steps // local.every
    return f"the schedule has {length} steps, and this run takes {taken}" if length >= 2 * taken else ""


def describe_unreached(settings: Settings, local: LocalRule, steps: int) -> Iterator[str]:
    """Yield a warning for each setting that a run with so many steps per epoch does not reach."""
    for name, epoch in settings.unreached.items():
        yield f"{name} names epoch {epoch:g}, which a run of {settings.epochs} does not reach"
    if "schedule_per" in settings.given and (shortfall := _unfinished_schedule(local, settings.epochs * steps)):
        yield f"{shortfall}; an epoch has {steps} mini-batches, since the workers share the samples"


def check_task(data: Data, loss: Loss | None) -> None:
    """Raise ConfigError if the targets are floats that look like classes, and no loss says which they are."""
    if loss is None and data.task == "regression" and data.table is None and (count := classes_in(data.train_targets)):
        raise ConfigError(
            f"the targets are floats, but look like {count} classes; give integers to classify, or "
            "loss=nn.MSELoss() for a regression"
        )


def describe_unapplied(
    result: Result,
    algorithm: Algorithm,
    settings: Settings,
    samples: Samples,
    had_leaders: bool,
    option: Callable[[str], str],
) -> Iterator[str]:
    """Yield a warning for each setting that a finished run had no occasion to apply. ``option`` spells its name."""
    steps = result.final["step"] if result.rows else settings.epochs * samples.steps
    if algorithm.n > 1 and not algorithm.meets_nobody and result.rows:
        sent = result.final.get("rounds") != 0
        way, ran = settings.link.seconds(result.workers.rows[0].nbytes), result.final.get("virtual_s", math.inf)
        if way >= ran and (algorithm.asynchronous or not sent):
            yield (
                f"no model arrived in {ran:.3g} s, since each takes {way:.3g} s; {option('latency')} is in seconds, "
                f"and {option('bandwidth')} in bytes per second"
            )
        elif not sent:
            yield "no model was exchanged, so every worker trained alone; take more epochs, or exchange more often"
    if settings.batch > (most := max(map(len, samples.batches.shards))):
        twice = f"{option('batch')} {settings.batch} took samples more than once in a step"
        yield f"{twice}, since no worker has more than {most}"
    if settings.fault and settings.fault_from >= steps:
        yield f"{option('fault_from')} {settings.fault_from} was not reached in {steps} steps, so no worker was faulty"
    if settings.defence == "trimmed" and (exchanges := algorithm.step(0).exchanges):
        heard = Counter(hearer for arcs in getattr(exchanges[0].links, "rounds", ()) for _, hearer in arcs)
        if deaf := sum(heard[i] <= (few := 2 * settings.trim) for i in range(algorithm.n)):
            nothing = f"{option('defence')} trimmed leaves nothing of {few} neighbours or fewer"
            yield f"{nothing}: {deaf} workers heard nobody"
    if not had_leaders:
        for name in ("lies", "lead_cap"):
            if getattr(settings, name):
                yield f"{option(name)} had no effect, since no worker led another"
