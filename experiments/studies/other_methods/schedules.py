"""Claim under test: at equal bytes leaders add something to gossip by a good schedule, with momentum, or on DSGD-AC.

What:     D-PSGD, DSGD-AC, AL-DSGD, and AL-DSGD on DSGD-AC (leaders that fade with its gossip); on a static graph (the
          paper's 53.8 % graph of 8 workers, MATCHA's first graph of 16), the hypercube, the directed one-peer
          exponential graph, OU-EquiDyn with h = 1/2, and random matchings; on the first two with Nesterov momentum 0.9
          too, and AL-DSGD on DSGD-AC there alone. base:2 is the hypercube at these n (a test compares them).
          Equal bytes: who sends less trains for more epochs, as near to the bytes of the static graph as whole epochs
          come, its schedule of rates stretched over them. One-peer schedules of 8 workers so have 14 epochs for 8, of
          16 workers 22. IID shards, five seeds.
          cpu: Fashion-MNIST, 4,096 training images of its own for each seed, 2,000 test images, a narrow MLP.
          paper: CIFAR-10, narrow ResNet-50, 200 epochs on the static graph.
          DSGD-AC mixes before it moves, which the negative eigenvalues of equal weights make unstable unless the rate
          is small: on the static graph it has Metropolis weights, with and without leaders.
Rates:    each method has a search of its own on the static graph and on the hypercube, with and without momentum, for
          either number of workers; other one-peer schedules take that of the hypercube.
Command:  python -m experiments.studies.other_methods.schedules --data DIR
Hardware: one CPU core; 250 runs of about 3 s.
Expect:   written before the runs. Leaders add something where the interval of the difference to the same core, same
          schedule, same momentum, paired by seed, lies above zero for the mean worker. The field predicts no gain: a
          pull is more contraction, of which the hypercube has enough and DSGD-AC wants less.
"""

from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

from aldsgd.support.statistics import LEVEL, Interval, corrected, position
from experiments.report.captions import brief, words
from experiments.report.cells import PERCENT, Cell, Table, number
from experiments.report.columns import AVERAGED, MEAN, WORST
from experiments.report.primary_comparisons import NO_DIFFERENCE, points
from experiments.report.runs import Runs, experiment
from experiments.running.configuration import RunConfig
from experiments.running.script import script
from experiments.shared.modern_gossip import Row, at_rates, table
from experiments.shared.scales import Entry
from experiments.shared.setups.schedules import (
    rows,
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
    ours: Runs
    theirs: Runs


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
        correctors = (own for own in here.by_label.values() if own[0].run.config["method"] not in PLAIN)
        if rivals := Runs(entry for other in correctors if ours and same_bytes(ours, other) for entry in other):
            rival = rivals.best("mean")
            yield Comparison(f"(d) against the best drift corrector, {rival[0].variant}", place, ours, rival)


def same_bytes(ours: Runs, theirs: Runs) -> bool:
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
            "rates": " and ".join(f"{runs[0].run.config['lr']:g}" for runs in (c.ours, c.theirs)),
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


def today_in_short(root: Path) -> Table:
    """One row a question: how many of its comparisons AL-DSGD wins and loses, as they stand and after correction."""
    full = leaders_today(root)
    questions, answers = full.column("question").str[4:].str.split("[:,]").str[0], full.column("answer")
    clear = full.column("p").map(lambda cell: cell.value is not None and cell.value < LEVEL)
    found = []
    for question in dict.fromkeys(questions):
        asked = questions == question
        counts = {
            f"{shown}{', corrected' * corrected_too}": Cell(int((asked & (answers == said) & counted).sum()))
            for corrected_too, counted in ((False, True), (True, clear))
            for shown, said in (("better", "yes"), ("worse", "no, it costs"))
        }
        found.append({"AL-DSGD": question, "comparisons": Cell(int(asked.sum()))} | counts)
    told = (
        "Number of comparisons in which AL-DSGD's mean worker is significantly better or worse at equal bytes, before "
        "and after Holm's correction"
    )
    shown = {
        "under momentum": "with momentum",
        "to DSGD-AC": "on top of DSGD-AC",
        "against the best drift corrector": "against the best drift correction, under label skew",
    }
    groups = [own for name in ("schedules", "skew") for own in experiment(root, name).by_label.values()]
    return Table.of(f"{told}. {brief(groups)}.", found, shown=shown)


def answer(difference: Interval) -> str:
    """By the criterion of the scripts: yes, it costs, or no difference found."""
    return {"above": "yes", "below": "no, it costs"}.get(position(difference), NO_DIFFERENCE)


#: Further tables by name.
TABLES = {"leaders_today": leaders_today, "found_today": today_in_short}


if __name__ == "__main__":
    script(__file__, __doc__, configurations, table=table)
