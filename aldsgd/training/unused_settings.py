"""What to say of a run whose settings do less than they seem to."""

import math
from collections import Counter
from collections.abc import Callable, Iterator, Mapping
from typing import Any

from torch import optim
from torch.nn import functional as F

from aldsgd.data.arrays import classes_in
from aldsgd.method.algorithm import Algorithm
from aldsgd.support.as_python import ours
from aldsgd.training.result import Result
from aldsgd.training.trainer import Trainer

#: So many steps without an exchange come up by chance, where links are drawn.
FEW = 3

#: Share by which a loss must have grown since the first test to be more than noise.
RISE = 0.02


def passed_over(trainer: Trainer, given: Mapping[str, Any]) -> Iterator[str]:
    """What to say of settings that a run does not use or reach, or that nobody chose; given: those that somebody
    did."""
    settings, local, asked = trainer.settings, trainer.local, given.get("optimizer")
    if (asked is optim.SGD or asked is optim.Adam) and "weight_decay" not in given:
        yield f"weight_decay is {settings.weight_decay:g} here, and 0 in {asked.__name__} by itself; give either"
    if trainer.task.loss is F.mse_loss and trainer.data.table is None:
        if count := classes_in(trainer.data.train_targets):
            told = f"the targets are regressed on, but look like {count} classes"
            yield f"{told}; for these give integers, and for numbers loss=nn.MSELoss()"
    for name, needs in settings.unused.items():
        if name in given and getattr(settings, name) != getattr(type(settings), name):
            yield f"{name} has no effect without {needs.replace('--', '').replace('-', '_')}"
    for name, epoch in settings.unreached.items():
        yield f"{name} names epoch {epoch:g}, which a run of {settings.epochs} does not reach"
    for own in local.own[:1]:
        kind, rates = type(own.optimizer), [group.get("lr") for group in own.optimizer.param_groups]
        if "lr" not in given and kind is not optim.SGD and settings.lr in rates:
            yield f"lr is {settings.lr:g}, which suits SGD; for {kind.__name__} it is usually 0.001 to 0.01"
        length = max(getattr(own.schedule, name, 0) for name in ("total_steps", "T_max", "total_iters"))
        if length >= 2 * (taken := settings.epochs * trainer.steps // local.every):
            one = "an epoch; for one in each step of the optimizer give schedule_per='step'"
            if settings.schedule_per == "step":
                one = f"in each of {trainer.steps} mini-batches an epoch, since the workers share the samples"
            yield f"the schedule is of {length} steps and takes {taken} in this run, one {one}"


def undone(trainer: Trainer, result: Result, option: Callable[[str], str] = str) -> Iterator[str]:
    """What a run that has ended was asked for, and was too short or had no occasion to do; option: how the name of a
    setting is written."""
    algorithm, settings = trainer.algorithm, trainer.settings
    steps = result.final["step"] if result.rows else settings.epochs * trainer.steps
    distrusted = trainer.stepper.distrust
    alone = 0 if settings.clock else steps_alone(algorithm, steps)
    if algorithm.n > 1 and not algorithm.meets_nobody and result.rows:
        kept, sent = trainer.state.x[0], result.final.get("rounds") != 0
        way, ran = settings.link.seconds(kept.nbytes), result.final.get("virtual_s", math.inf)
        if way >= ran and (algorithm.asynchronous or not sent):
            yield (
                f"no model arrived in {ran:.3g} s, since each takes {way:.3g} s; {option('latency')} is in seconds, "
                f"and {option('bandwidth')} in bytes per second"
            )
        elif not sent:
            yield "no model was exchanged, so every worker trained alone; take more epochs, or exchange more often"
    yield from amplified(algorithm, result, option)
    if settings.batch > (most := max(map(len, trainer.batches.shards))):
        twice = f"{option('batch')} {settings.batch} took samples more than once in a step"
        yield f"{twice}, since no worker has more than {most}"
    if alone > FEW:
        yield (
            f"the last exchange was {alone} steps before the end, and the workers are tested as far apart as they are "
            "then; end with one, by other epochs or another period"
        )
    if settings.fault and settings.fault_from >= steps:
        yield f"{option('fault_from')} {settings.fault_from} was not reached in {steps} steps, so no worker was faulty"
    if settings.defence == "trimmed" and (exchanges := algorithm.step(0).exchanges):
        heard = Counter(hearer for arcs in getattr(exchanges[0].links, "rounds", ()) for _, hearer in arcs)
        if deaf := sum(heard[i] <= (few := 2 * settings.trim) for i in range(algorithm.n)):
            nothing = f"{option('defence')} trimmed leaves nothing of {few} neighbours or fewer"
            yield f"{nothing}: {deaf} workers heard nobody"
    if distrusted is not None and not distrusted.led[:, 2].any():
        for name in ("lies", "lead_cap"):
            if getattr(settings, name):
                yield f"{option(name)} had no effect, since no worker led another"


def amplified(algorithm: Algorithm, result: Result, option: Callable[[str], str]) -> Iterator[str]:
    """That an outer step may be why the loss rose. Its defaults suit many runs, so nothing is said of others."""
    nu, mu = (getattr(algorithm, name, None) for name in ("nu", "mu"))
    if not (ours(type(algorithm)) and nu and mu and nu > 1 - mu and result.rows):
        return
    first = next(row for row in result.rows if row["worker"] is None)
    for name, column in (("training", "train_loss"), ("test", "averaged_loss")):
        before, after = first.get(column), result.final.get(column)
        if before and after and after - before > RISE * abs(before):
            yield (
                f"the {name} loss rose from {before:.3g} to {after:.3g}, and the outer step takes the workers up to "
                f"{nu / (1 - mu):.2g} times as far as they went; try a smaller {option('lr')}, or {option('mu')}"
            )
            return


def steps_alone(algorithm: Algorithm, steps: int) -> int:
    """After how many steps without an exchange a run of so many ends; 0 where there was none at all."""
    return next((steps - 1 - t for t in range(steps - 1, -1, -1) if algorithm.step(t).exchanges), 0)
