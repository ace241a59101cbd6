"""The tables of the study ``language``."""

import math
from collections.abc import Callable
from pathlib import Path
from typing import TYPE_CHECKING

import numpy as np

from aldsgd.graphs.links import Link
from aldsgd.records.runs import Run
from aldsgd.support.statistics import over_seeds, paired_by_seed
from experiments.report.captions import caption
from experiments.report.cells import Cell, Table, Unit, mean_only
from experiments.report.columns import RATE, Column, Row, filled
from experiments.report.links import model_bytes
from experiments.report.runs import REFERENCE, Experiment, Runs
from experiments.running.configuration import from_record
from experiments.shared.step_times import waiting_clock

if TYPE_CHECKING:
    pass


NATS = Unit("loss", higher_is_better=False)
SECONDS = Unit("s", higher_is_better=False)


def gigabits(speed: float) -> Link:
    """A link over some distance: 10 ms a message."""
    return Link(0.01, speed * 1e9 / 8)


#: The link of each of eight workers; a message takes as long as over the slower of two.
LINKS = {"slow links": (gigabits(0.1),) * 8, "unequal links": (gigabits(0.01), *(gigabits(1),) * 7)}
#: How near to the end of all-reduce a method has to come: its loss, as a share of that one.
NEAR = 1.05
#: (key of a run, links) -> what ``seconds_on`` gives: columns of the table and the figure ask for the same.
_SECONDS: dict[tuple[str, tuple[Link, ...]], np.ndarray] = {}


def seconds_on(run: Run, links: tuple[Link, ...]) -> np.ndarray:
    """Modelled seconds by each tested epoch, until the last worker has done it."""
    if (run.key, links) not in _SECONDS:
        _SECONDS[run.key, links] = replayed(run, links)
    return _SECONDS[run.key, links]


def replayed(run: Run, links: tuple[Link, ...]) -> np.ndarray:
    """The same, by going through the schedule of the method again; nothing is trained."""
    config, steps = from_record(run.config), run.meta["extra"]["steps_per_epoch"]
    algorithm, unit, size = config.algorithm(steps), config.compute_seconds, run.meta["extra"]["parameters"]
    clock = waiting_clock(algorithm, size, unit, links, round(model_bytes(run) / size))
    ended = []
    for t in range(config.epochs * steps):
        clock.now = clock.after(algorithm.step(t))
        ended.append(unit * max(clock.now.ready))
    return np.array([ended[epoch * steps - 1] for epoch in run.network["epoch"]])


#: What a method spends -> of a run, by each tested epoch.
SPENT: dict[str, Callable[[Run], np.ndarray]] = {
    "steps": lambda run: run.network["step"].to_numpy(dtype=float),
    "MB": lambda run: run.network["logical_bytes"].to_numpy(dtype=float) / 1e6,
    **{name: lambda run, links=links: seconds_on(run, links) for name, links in LINKS.items()},  # type: ignore[misc]
}


def losses(run: Run, averaged: bool = False) -> np.ndarray:
    """Test loss by each tested epoch, of the mean worker or of the averaged model."""
    found = run.network["averaged_loss"] if averaged else run.workers.groupby("epoch")["test_loss"].mean()
    return found.to_numpy(dtype=float)


def ends(own: Runs, averaged: bool = False) -> dict[int, float]:
    """seed -> the last loss of the mean worker, or of the averaged model."""
    return {entry.seed: losses(entry.run, averaged)[-1] for entry in own}


def target_of(runs: Experiment) -> float:
    """The loss that methods have to come to; NaN where all-reduce was not run."""
    found = ends(runs.select(method="allreduce"))
    return NEAR * float(np.mean(list(found.values()))) if found else math.nan


def paid(own: Runs, target: float, what: str) -> dict[int, float]:
    """seed -> what was spent when the mean worker came to the target, on the line between two tests; of those seeds
    that came to it."""
    found = {}
    for entry in own:
        nats, spent = losses(entry.run), SPENT[what](entry.run)
        if np.any(nats <= target):
            at = int(np.argmax(nats <= target))
            since = slice(max(at - 1, 0), at + 1)
            found[entry.seed] = float(np.interp(-target, -nats[since], spent[since]))
    return found


def table(root: Path, name: str) -> Table:
    """One row a method."""
    runs = Experiment(root, name)
    target, plain, diloco = target_of(runs), runs.select(variant=REFERENCE), runs.select(method="diloco")

    def by_all(row: Row, what: str) -> dict[int, float]:
        """What was paid, where every seed came to the target."""
        return found if len(found := paid(row.own, target, what)) == len(row.own) else {}

    def until(title: str, what: str, name: str = "") -> Column:
        return Column(title, lambda row: mean_only(over_seeds(by_all(row, what))), name=name)

    def gap(row: Row) -> Cell:
        return NATS.gain(paired_by_seed(ends(row.own), ends(plain)) if row.variant != REFERENCE else None)

    def later(row: Row) -> Cell:
        theirs = paid(diloco, target, "unequal links") if row.config["method"] != "diloco" else {}
        return SECONDS.gain(paired_by_seed(by_all(row, "unequal links"), theirs))

    columns = [
        Column("nats a character", lambda row: NATS.show(over_seeds(ends(row.own))), name="nats"),
        Column("averaged model", lambda row: NATS.show(over_seeds(ends(row.own, averaged=True)))),
        Column(f"less {REFERENCE}'s", gap),
        RATE,
        Column.mean("MB in all", "megabytes"),
        until("steps to the target", "steps"),
        until("MB to the target", "MB", "megabytes"),
        *(until(f"s, {links}", links, links) for links in LINKS),
        Column("unequal links, less DiLoCo's s", later),
    ]
    note = (
        "Final test loss of the mean worker and of the averaged model. The target is a mean worker's loss of "
        f"{target:.3f} nats, 5 % above the final loss of all-reduce. Steps, MB and time to the target are "
        "interpolated between two evaluations, and blank if some seed does not reach it. Slow links have 0.1 Gb/s. "
        "Unequal links have 1 Gb/s, except for one worker with 0.01 Gb/s. The latency is 10 ms, and computation "
        "takes 10 ms per step. Mean ± half-width of the 95 % Student-t interval over seeds; differences are paired "
        "by seed."
    )
    return filled(caption(runs, note), runs, name, columns)
