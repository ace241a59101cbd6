"""Extends ``communication`` with all-reduce, and the modelled time at 1, 10 and 100 Gb/s.

Preset mid uses tuned learning rates and adds MATCHA trained for twice as many epochs. The other presets add runs on a
ring and a run with the printed order (pull first, then averaging, as summaries of the paper give it). As we read it,
that order needs two exchanges per step.
"""

from collections.abc import Callable

import numpy as np

from aldsgd.graphs.links import Link
from aldsgd.records.runs import Run
from aldsgd.tables.cells import Cell, number
from experiments.report.columns import Column, Line, by_label
from experiments.report.links import first_reached, model_bytes, seconds_on, target_of
from experiments.shared.rates import at_own_rates
from experiments.shared.scales import CIFAR10, EVERY, MAIN, MID, MID_SEEDS, TWICE, Entry, method, twice

SEEDS = MID_SEEDS
COMPARED = [label for label in EVERY if label not in ("no exchange", "AL-DSGD on released schedule")]
#: (Gb/s, latency in microseconds) of the links on which the time is modelled.
LINKS = ((1, 50), (10, 50), (100, 50), (10, 5), (10, 500))


def configurations(preset: str, seed: int) -> list[Entry]:
    """Return the runs. MATCHA sends half the bytes, so preset mid also trains it for twice the epochs."""
    if preset == "mid":
        labels = [label for label in MAIN if label != "no exchange"]
        entries = at_own_rates("resnet_small", MID.but(seed=seed), labels)
        matcha = entries[labels.index("MATCHA")][1]
        return [*entries, (f"MATCHA, {TWICE}", twice(matcha), TWICE)]
    base = CIFAR10[preset].but(seed=seed)
    return [
        *((label, method(base, label)) for label in COMPARED),
        ("AL-DSGD, printed order", method(base, "AL-DSGD, printed order")),
        *((f"{label}, ring", method(base, label).but(graph="ring")) for label in ("D-PSGD", "AL-DSGD on D-PSGD")),
    ]


def reached(line: Line) -> list[tuple[Run, int]]:
    """Return the runs that reach the target, each with the index of the first evaluation at which it does."""
    target = target_of(line.results, line.row)
    return [(run, index) for run in line.row.runs.values() if (index := first_reached(run, target)) is not None]


def until_target(title: str, spent: Callable[[Run], np.ndarray], name: str = "") -> Column:
    """Return the column of what a run spends until it reaches the target. ``spent`` has a value per evaluation."""

    def cell(line: Line) -> Cell:
        values = [spent(run)[index] for run, index in reached(line)]
        return Cell(float(np.mean(values)) if len(values) == len(line.row.runs) else None, number, missing="-")

    return Column(title, cell, name=name)


def seconds_until_target(gigabits: float, microseconds: float) -> Column:
    link = Link(microseconds / 1e6, gigabits * 1e9 / 8)
    return until_target(f"s at {gigabits} Gb/s, {microseconds} us", lambda run: seconds_on(run, link))


def models_per_step(run: Run) -> float:
    return run.final["logical_bytes"] / run.final["step"] / model_bytes(run)


TIMES = [seconds_until_target(*link) for link in LINKS]
table = by_label(
    [
        Column.number("models per step", models_per_step, "{:.2f}", name="models"),
        Column.number("exchanges per step", lambda run: run.final["rounds"] / run.final["step"], "{:.2f}"),
        Column("target (%)", lambda line: Cell(100 * target_of(line.results, line.row), "{:.1f}".format)),
        Column("reach it", lambda line: f"{len(reached(line))} of {len(line.row.runs)}", name="reached"),
        until_target("epochs", lambda run: run.series("epoch")),
        until_target("MB", lambda run: run.series("logical_bytes") / 1e6, name="megabytes"),
        *TIMES,
    ],
    "Models per step: the bytes that all workers send together, in units of one model. With 8 workers, ring "
    "all-reduce sends 2(n - 1) = 14 and gossip on a ring sends 16. The target is 95 % of the accuracy that "
    "D-PSGD's mean worker reaches on the same graph, on the samples that are evaluated during training. Epochs, "
    "MB and modelled seconds are counted up to the first evaluation at which the mean worker reaches the "
    "target, and averaged over seeds. A dash means that some seed does not reach it. The modelled computation "
    "takes 10 ms per step.",
    plotted=("megabytes", "models", TIMES[0].title),
    shown={"reach it": "seeds that reach it", "MB": "MB to the target"}
    | {time.title: f"seconds{time.title[1:]} latency" for time in TIMES},
    explain_unit=False,
)
