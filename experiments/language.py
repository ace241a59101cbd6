"""Claim under test: on a language model too, rare exchanges are the best use of slow links, and on unequal links gossip
beats DiLoCo.

Topic:    Other methods: and on a language model, with slow or unequal links?
What:     eight workers train a small GPT on Shakespeare's plays with AdamW, from one initial model: all-reduce, D-PSGD,
          AL-DSGD on one graph and on three, and adaptive consensus (DSGD-AC) exchange at every step; DiLoCo, Streaming
          DiLoCo, NoLoCo and SparseLoCo every 49 steps, five times an epoch. Nats a character on 256 held-out windows of
          64, each seed on the same ones, against steps, bytes and modelled time. The paper's 53.8 % graph, three seeds.
          mid: the whole text, 8 epochs of 245 steps. cpu: a quarter of it, 4 epochs, an exchange every 14 steps. smoke:
          a few words in any order, which need no file.
Links:    "slow": 0.1 Gb/s everywhere. "unequal": 1 Gb/s, but 0.01 Gb/s at one worker, as ``LINKS`` has them;
          10 ms a message, 10 ms of computation a step. Workers wait for those they hear and for nobody else. That a
          fragment of Streaming DiLoCo travels during a step is not counted.
Rates:    each method's own, of a search in shorter runs (``language_rates``).
Command:  python -m experiments.language --preset cpu --data DIR
          python -m experiments.language --preset mid --data DIR
Hardware: one CPU core; 30 runs of about 2 minutes. mid: as many of about 18 minutes, after
          ``language_rates --preset mid``, whose choices go into rates.csv; not run yet.
Expect:   written before the runs. Time and bytes are those until the mean worker comes within 5 % of what all-reduce
          ends at. (a) All-reduce ends lowest, D-PSGD within 0.02 nats of it, DiLoCo within 0.05. Wrong where an
          interval, paired by seed, lies wholly beyond that. (b) On slow links everything that exchanges rarely is there
          before everything that exchanges at every step. Wrong where one of the latter is sooner. (c) On unequal links
          NoLoCo, whose pairs do not wait for all, is there before DiLoCo: so where the interval of the difference lies
          below zero; refuted where it lies above, or NoLoCo does not get there. (d) Leaders follow the luckiest
          passage: AL-DSGD ends no lower than D-PSGD on the same graph. Wrong where the interval lies below zero.
          (e) added when AL-DSGD on three graphs had ended lower than D-PSGD on one: that is due to the graphs, and
          D-PSGD on the same three ends as low. Wrong where the interval of AL-DSGD's difference to it lies below zero.
"""

import math
from collections.abc import Callable
from pathlib import Path
from typing import TYPE_CHECKING

import numpy as np

from aldsgd.graphs.links import Link
from aldsgd.records.runs import Run
from aldsgd.support.statistics import over_seeds, paired_by_seed
from experiments.plan import waiting_clock
from experiments.report.captions import caption
from experiments.report.cells import Cell, Table, Unit, mean_only
from experiments.report.columns import RATE, Column, Row, filled
from experiments.report.links import model_bytes
from experiments.report.runs import REFERENCE, Experiment, Runs
from experiments.running.configuration import RunConfig, from_record
from experiments.running.script import script
from experiments.shared.rates import chosen
from experiments.shared.scales import GRAPH, Entry, method

if TYPE_CHECKING:
    from aldsgd.data.datasets import Data

SEEDS = {"smoke": (0, 1), "cpu": (0, 1, 2), "mid": (0, 1, 2)}
EVERY_STEP = ("all-reduce", "D-PSGD", "AL-DSGD on D-PSGD", "AL-DSGD, three graphs", "DSGD-AC, Metropolis")
RARE = ("DiLoCo", "Streaming DiLoCo", "NoLoCo", "SparseLoCo")
#: What AL-DSGD on three graphs is without its leaders, at D-PSGD's rate.
CONTROL = "D-PSGD, three graphs"
#: Whole periods of the rare exchanges make an epoch, so that tests follow an exchange.
MID = RunConfig(
    dataset="tinyshakespeare", model="gpt", train_images=15680, test_images=256, epochs=8, batch=8, graph=GRAPH,
    start="same", optimizer="adamw", betas=(0.9, 0.99), weight_decay=0.1, schedule="cosine", warmup=0.4, lr=0.001,
)  # fmt: skip
SMOKE = MID.but(dataset="experiments.language:words", train_images=32, test_images=8, epochs=1, batch=2)
BASES = {"smoke": SMOKE, "cpu": MID.but(train_images=3584, epochs=4), "mid": MID}
TAU = {"smoke": 2, "cpu": 14, "mid": 49}


def words() -> "Data":
    """A text of a few words in any order."""
    from aldsgd.data.datasets import Data
    from aldsgd.files.loading import windows
    from aldsgd.support.streams import FIXED_SEED, rng

    text = " ".join(rng("fixed choice", FIXED_SEED).choice(["to", "be", "or", "not", "that"], 2000))
    (inputs, targets, test_inputs, test_targets), _ = windows(text)
    return Data.from_arrays(inputs, targets, test_inputs, test_targets, name="words")


def compared(preset: str, base: RunConfig) -> dict[str, RunConfig]:
    """Method -> its run, at the rate of ``base``."""
    rare = {label: method(base, label).but(tau=TAU[preset]) for label in RARE}
    if preset == "smoke":  # too short a period for fragments
        rare["Streaming DiLoCo"] = rare["Streaming DiLoCo"].but(fragments=1)
    return {label: method(base, label) for label in EVERY_STEP} | rare


def configurations(preset: str, seed: int) -> list[Entry]:
    """Every method at its own rate. Raises NoRate where none has been chosen."""
    runs = compared(preset, BASES[preset].but(seed=seed))
    if preset == "smoke":
        return list(runs.items())
    found = {label: config.but(**chosen("language_rates", preset, label, preset)) for label, config in runs.items()}
    return [*found.items(), (CONTROL, method(found["D-PSGD"], CONTROL))]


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
        "Test loss at the last epoch: the mean worker's, and that of the averaged model. Then what was spent until the "
        f"mean worker came to {target:.3f} nats, 5 % above the end of all-reduce, on the line between two tests; blank "
        "where a seed did not. Slow links: 0.1 Gb/s; unequal: 1 Gb/s, and 0.01 Gb/s at one worker; 10 ms a message and "
        "10 ms of computation a step. Mean ± half-width of the 95 % Student-t interval over seeds; differences are "
        "paired by seed."
    )
    return filled(caption(runs, note), runs, name, columns)


if __name__ == "__main__":
    script(__file__, __doc__, configurations, SEEDS, table=table)
