"""The table `equal_rates`: whether leaders save epochs or bytes when the graphs and the learning rate are the same."""

import math
from collections.abc import Iterator
from functools import partial
from pathlib import Path

from aldsgd.support.statistics import Interval, over_seeds
from aldsgd.tables.cells import Cell, Table
from experiments.report.links import target_of
from experiments.report.paper import wording
from experiments.report.paper.communication import bytes_to_reach
from experiments.report.primary_comparisons import THREE
from experiments.report.runs import experiment
from experiments.shared.rates import SHARED
from experiments.shared.scales import OTHERWISE
from experiments.shared.setups.paper import CONTROL
from experiments.shared.trials import EQUAL_TERMS
from experiments.study.results import Results

RECOMMENDED = "as in the authors' README"


def _pairs(root: Path) -> Iterator[tuple[str, Results, Results]]:
    """Yield the name of the leaders' setting, its runs, and the D-PSGD runs with the same graphs and learning rate."""
    shared = experiment(root, "final_accuracy.mid").under(SHARED)
    doubts = experiment(root, "doubts.mid")
    yield RECOMMENDED, shared.select(variant=THREE), shared.select(variant=CONTROL)
    yield RECOMMENDED, doubts.of(f"{THREE}, rate 0.8"), doubts.of(CONTROL)
    yield RECOMMENDED, doubts.of(THREE), doubts.of(f"{CONTROL}, rate 1.6")
    for name in OTHERWISE:
        yield name, doubts.of(f"{THREE}, {name}"), doubts.of(CONTROL)
    replication = experiment(root, "replication.mid")
    group = EQUAL_TERMS.capitalize()
    dpsgd = replication.of(f"D-PSGD ({group})")
    for name in OTHERWISE:
        yield f"{name}, fresh seeds", replication.of(f"AL-DSGD, {name} ({group})"), dpsgd


def extra_bytes(al_dsgd: Results, dpsgd: Results, target: float) -> Interval | None:
    """Return the fraction by which AL-DSGD's bytes to the target exceed D-PSGD's, or None if a seed misses it."""
    ours, theirs = (runs.values(partial(bytes_to_reach, target=target)) for runs in (al_dsgd, dpsgd))
    if any(map(math.isnan, [*ours.values(), *theirs.values()])):
        return None
    return over_seeds({seed: ours[seed] / theirs[seed] - 1 for seed in ours.keys() & theirs.keys()})


def equal_rates_table(root: Path) -> Table:
    """Return the measures of claims C7 (speed) and C6 (bytes) for every recorded pair."""
    communication = experiment(root, "communication.mid")
    target = target_of(communication, communication.of(THREE).row) if communication.of(THREE) else float("nan")
    lines: list[wording.Line] = []
    for name, al_dsgd, dpsgd in _pairs(root):
        if speed := al_dsgd.less(dpsgd, "area"):
            lines.append(
                {
                    "leaders": name,
                    "learning rate": Cell(al_dsgd.field("lr")[0], "{:g}".format),
                    "seeds": Cell(speed.n),
                    "gain in speed (points)": wording.difference(speed),
                    "extra bytes (%)": wording.difference(extra_bytes(al_dsgd, dpsgd, target)),
                }
            )
    caption = (
        "AL-DSGD minus D-PSGD on the same three graphs at the same learning rate, with 95 % confidence intervals. "
        "Speed is the mean worker's test accuracy, averaged over all epochs except the last. Bytes are counted until "
        "the mean worker reaches 95 % of the accuracy at which the curve of D-PSGD on one graph ends. CIFAR-10, "
        "small ResNet, 8 workers, 20 epochs."
    )
    return Table.of(caption, lines)
