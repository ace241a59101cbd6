"""At equal bytes, do leaders improve gossip that has a good schedule, momentum or adaptive consensus (DSGD-AC)?

    python -m experiments.studies.other_methods.schedules --data DIR

The methods are D-PSGD, DSGD-AC, AL-DSGD, and AL-DSGD on DSGD-AC, whose leaders fade together with
its gossip. They train 8 or 16 workers with IID data and five seeds, on these schedules:
- a static graph: the paper's 53.8 % graph (8 workers) or MATCHA's first graph (16 workers);
- the hypercube, which equals base:2 for these numbers of workers;
- the directed one-peer exponential graph;
- OU-EquiDyn with h = 1/2;
- random matchings.

Only the first two are also run with Nesterov momentum 0.9, and with AL-DSGD on DSGD-AC. On the
static graph DSGD-AC uses Metropolis weights, with and without leaders. It mixes before the gradient
step, so the negative eigenvalues of equal weights make it unstable unless the learning rate is
small.

A schedule that sends less trains for more epochs, to match the bytes of the static graph as closely
as whole epochs allow, and its learning-rate schedule is stretched to fit. Instead of 8 epochs, the
one-peer schedules get 14 with 8 workers and 22 with 16 workers. Each method is tuned on the static
graph and on the hypercube, with and without momentum, for both numbers of workers. The other
one-peer schedules use the hypercube's learning rate.

Preset cpu trains a narrow MLP on Fashion-MNIST, with 4,096 training images drawn per seed and 2,000
test images. Preset paper trains the narrow ResNet-50 on CIFAR-10, for 200 epochs on the static
graph.

Pre-registered rule: leaders add something if the confidence interval of their gain in mean worker
accuracy lies above zero. The gain is over the same base algorithm with the same schedule and
momentum, paired by seed. The literature suggests no gain: leaders speed up consensus, but the
hypercube is already fast enough and DSGD-AC deliberately slows it.

Cost: one CPU core; 250 runs of about 3 s.
"""

from collections.abc import Iterator
from functools import lru_cache
from pathlib import Path
from typing import NamedTuple

import numpy as np

from aldsgd.graphs import parse
from aldsgd.graphs.links import Link
from aldsgd.graphs.schedules import parse as schedule_of
from aldsgd.support.statistics import Interval, corrected, position
from experiments.report.captions import words
from experiments.report.cells import PERCENT, Cell, Table, number, points
from experiments.report.columns import AVERAGED, MEAN, WORST
from experiments.report.primary_comparisons import NO_DIFFERENCE
from experiments.report.runs import experiment
from experiments.running.configuration import RunConfig
from experiments.running.script import script
from experiments.shared.scales import GRAPH, Entry, method
from experiments.studies.common.modern_gossip import NESTEROV, Row, at_rates, longer
from experiments.studies.common.modern_gossip_table import table
from experiments.study.results import Results

STATIC = {8: GRAPH, 16: "matcha:1"}
ONE_PEER = ("hypercube", "one_peer", "equidyn", "matching")
COMPARED = ("D-PSGD", "DSGD-AC", "AL-DSGD on D-PSGD")
ON_ADAPTIVE = "AL-DSGD on DSGD-AC"
#: Steps over which random schedules are counted.
SAMPLE = 512


@lru_cache
def models_a_step(graph: str, workers: int) -> float:
    """Models that all workers send in a step, on average."""
    schedule = schedule_of(graph, workers)
    if schedule is None:
        return 2.0 * len(parse(graph, workers).edges)
    return float(np.mean([schedule.at(t).links.cost(1, Link())[0] for t in range(schedule.period or SAMPLE)]))


def at_equal_bytes(config: RunConfig, than: str) -> RunConfig:
    """The run over as many epochs as send nearest to what it would send on the graph ``than``."""
    more = models_a_step(than, config.workers) / models_a_step(config.graph, config.workers)
    return longer(config, max(1, round(config.epochs * more)))


def rows(base: RunConfig) -> Iterator[Row]:
    """Every method on every schedule."""
    for workers, static in STATIC.items():
        for graph in (static, *ONE_PEER):
            name, kind = ("static", "static") if graph == static else (graph, "one peer")
            for momentum in ("", ", momentum") if graph in (static, "hypercube") else ("",):
                on = base.but(workers=workers, graph=graph, **(NESTEROV if momentum else {}))
                for label in (*COMPARED, *([ON_ADAPTIVE] if graph in (static, "hypercube") else [])):
                    config = method(on, label)
                    if label in (COMPARED[1], ON_ADAPTIVE):  # schedules have weights of their own
                        config = config.but(weights="metropolis" if graph == static else "equal")
                    yield Row(
                        f"{label}, {name}, n = {workers}{momentum}",
                        at_equal_bytes(config, static),
                        f"{name}, n = {workers}{momentum}",
                        f"schedules, {'16 workers, ' * (workers == 16)}{kind}{momentum}, {label}",
                    )


def configurations(preset: str, seed: int) -> list[Entry]:
    """One entry a row; preset smoke has eight workers on the hypercube alone, and on the static graph with momentum."""
    shown = ("hypercube, n = 8", "static, n = 8, momentum")

    def short(base: RunConfig) -> Iterator[Row]:
        yield from rows(base.but(epochs=1) if preset == "smoke" else base)

    return at_rates(short, preset, seed, lambda row: row.condition in shown)


#: Methods that are no corrector of drift.
PLAIN = ("dpsgd", "aldsgd", "allreduce")
#: Bytes that differ by less count as equal: epochs are whole numbers.
NEARLY = 0.03


class Comparison(NamedTuple):
    """One difference at equal bytes that a question asks for: ours less theirs, both of one condition."""

    question: str
    where: str
    ours: Results
    theirs: Results


def comparisons(root: Path) -> Iterator[Comparison]:
    """What was written down before the runs: does AL-DSGD add anything (a) on a hypercube, (b) under momentum, (c) to
    DSGD-AC, (d) against the best drift corrector under skew?"""
    schedules, skew = experiment(root, "schedules"), experiment(root, "skew")
    for place, here in schedules.by_name.items():
        moving = place.endswith("momentum")
        pair = here.select(method="aldsgd", core="dpsgd"), here.select(method="dpsgd")
        if place.startswith("hypercube") and not moving:
            yield Comparison("(a) on a hypercube", place, *pair)
        if moving:
            yield Comparison("(b) under momentum", place, *pair)
        adaptive = here.select(method="aldsgd", core="dsgd_ac"), here.select(method="dsgd_ac")
        if all(adaptive):
            yield Comparison("(c) to DSGD-AC", place, *adaptive)
    for place, here in skew.by_name.items():
        ours = here.select(method="aldsgd")
        correctors = [own.row for own in here.by_label.values() if ours and same_bytes(ours, own)]
        if rivals := here.with_rows(row for row in correctors if row.record["method"] not in PLAIN):
            rival = rivals.best("mean")
            yield Comparison(f"(d) against the best drift corrector, {rival.row.variant}", place, ours, rival)


def same_bytes(ours: Results, theirs: Results) -> bool:
    """Whether both send as much, nearly."""
    sent = [runs.interval("megabytes").mean for runs in (ours, theirs)]
    return abs(sent[1] / sent[0] - 1) < NEARLY


def leaders_today(root: Path) -> Table:
    """One row a comparison: the mean worker decides; the averaged model and the worst worker stand beside it."""
    found = sorted(
        (c for c in comparisons(root) if c.ours.less(c.theirs, "mean") is not None), key=lambda c: c.question[:3]
    )
    p = corrected({str(i): c.ours.less(c.theirs, "mean") for i, c in enumerate(found)})
    rows = [
        {
            "does AL-DSGD add anything": f"{c.question}: {c.where}",
            **{f"{end.title}, difference": points(c.ours.less(c.theirs, end.name)) for end in (MEAN, AVERAGED, WORST)},
            "rates": " and ".join(f"{runs.row.record['lr']:g}" for runs in (c.ours, c.theirs)),
            "p of the mean, Holm": Cell(p.get(str(i)), number),
            "answer": answer(c.ours.less(c.theirs, "mean")),
        }
        for i, c in enumerate(found)
    ]
    note = (
        "AL-DSGD minus the same method without leaders, or minus the best drift-correcting method that sends as "
        "many bytes (within 3 %). That method is chosen on the same runs, which favours it. Each method has its own "
        "learning rate, tuned with one seed; where these differ, they may explain part of a difference. "
    )
    shown = next((run.preset for run in (experiment(root, "schedules"), experiment(root, "skew")) if run), "none")
    titles = {"p": "p of the mean, Holm", "question": "does AL-DSGD add anything"}
    headings = {"rates": "learning rates", "p of the mean, Holm": "Holm's p, mean worker"}
    return Table.of(f"leaders_today: preset {shown}. {note}{words(PERCENT)}", rows, titles, shown=headings)


def answer(difference: Interval) -> str:
    """By the criterion of the scripts: yes, it costs, or no difference found."""
    return {"above": "yes", "below": "no, it costs"}.get(position(difference), NO_DIFFERENCE)


#: Further tables by name.
TABLES = {"leaders_today": leaders_today}


if __name__ == "__main__":
    script(__file__, __doc__, configurations, table=table)
