"""The tables of the study ``gossip_diloco``."""

import math
from functools import partial
from pathlib import Path
from typing import NamedTuple

import numpy as np

from aldsgd.graphs.links import Link
from aldsgd.records.runs import Run
from aldsgd.support.statistics import Interval, mean_interval, paired_by_seed, position
from experiments.report.captions import caption
from experiments.report.cells import Cell, Estimate, Table, mean_only
from experiments.report.links import seconds_on, where_first_ends
from experiments.report.runs import Experiment, Runs
from experiments.report.tables import language as language_tables
from experiments.shared.setups.gossip_diloco import SEEDS

#: The slowest link, which sets the pace.
LINKS = {"equal links": Link(0.01, 0.1e9 / 8), "one slow link": Link(0.01, 0.01e9 / 8)}
#: Nats by which a method may end above another, and be as good.
MARGIN = 0.02


#: Test loss by each tested epoch; here it is the averaged model that decides.
losses = partial(language_tables.losses, averaged=True)


#: The rule calls this outcome "refuted". Runs this short cannot refute a claim about long runs of large models.
NOT_SEEN = "not seen at this scale"


class Claim(NamedTuple):
    """That the loss of a method less that of another lies below a limit: at their ends, or on a ``link`` when the first
    of both ends."""

    text: str
    method: str
    other: str
    limit: float
    link: Link | None = None

    def difference(self, runs: Runs, averaged: bool = True) -> Interval | None:
        """Of the runs of one model, paired by seed."""

        def curve(run: Run) -> tuple[np.ndarray, np.ndarray]:
            return seconds_on(run, self.link) if self.link else run.network["step"], losses(run, averaged=averaged)

        ours, theirs = (runs.select(variant=name) for name in (self.method, self.other))
        return paired_by_seed(*where_first_ends(ours, theirs, curve))

    def verdict(self, runs: Runs) -> str:
        """Apply the pre-registered rule in the docstring of the study."""
        if not all(math.isfinite(losses(entry.run)[-1]) for entry in runs.select(variant=self.method)):
            return NOT_SEEN
        lies = position(self.difference(runs), self.limit, pairs=len(SEEDS["cpu"]))
        return {"below": "holds", "above": NOT_SEEN, "few": "too few seeds"}.get(lies, "open")


CLAIMS = (
    *(Claim(f"{name} is as good as DiLoCo", name, "DiLoCo", MARGIN) for name in ("NoLoCo", "GASLoC")),
    *(Claim(f"{name} is ahead of DiLoCo with one slow link", name, "DiLoCo", 0, LINKS["one slow link"])
      for name in ("NoLoCo", "GASLoC")),
    Claim("DiLoCo ends below local SGD", "DiLoCo", "local SGD", 0),
    Claim("DeMo is as good as all-reduce", "DeMo", "all-reduce", MARGIN),
)  # fmt: skip


def nats(found: Interval | None, sign: str = "") -> Cell:
    """A loss, or with ``sign`` "+" a difference."""
    return Estimate(found, lambda i: f"{i.mean:{sign}z.3f}" + f" ± {i.half_width:.3f}" * math.isfinite(i.half_width))


def table(root: Path, name: str) -> Table:
    """One row for each claim and model."""
    runs = Experiment(root, name)
    rows = [
        {
            "claim": claim.text,
            "model": model,
            "averaged model": nats(claim.difference(own), "+"),
            "verdict": claim.verdict(own),
            "mean worker": nats(claim.difference(own, averaged=False), "+"),
        }
        for claim in CLAIMS
        for model, own in runs.by_name.items()
    ]
    note = (
        "Test loss of the first method minus that of the second, in nats, with 95 % intervals over "
        f"{len(runs.field('seed'))} paired seeds. The verdict uses the averaged model. 'As good' holds if the whole "
        f"interval is below +{MARGIN}; 'ahead' and 'below' hold if it is below zero. With one slow link (0.01 Gb/s "
        "instead of 0.1 Gb/s), the losses are compared at the time when the faster run ends."
    )
    return Table.of(note if runs.preset == "cpu" and len(runs) == runs.listed else caption(runs, note), rows)


def ends(root: Path) -> Table:
    """One row for each method and model: where it ends, and what it has spent."""
    runs, rows = Experiment(root, "gossip_diloco"), []
    for label, own in runs.by_label.items():
        each = [entry.run for entry in own]
        rows.append({
            "method": label,
            "averaged model": nats(mean_interval([losses(run)[-1] for run in each])),
            "mean worker": nats(mean_interval([losses(run, averaged=False)[-1] for run in each])),
            "MB": mean_only(own.interval("megabytes")),
            **{f"s, {name}": mean_only(mean_interval([seconds_on(run, link)[-1] for run in each]))
               for name, link in LINKS.items()},
        })  # fmt: skip
    note = (
        "Final test loss in nats, with 95 % intervals, and the bytes that all workers sent. Times are modelled, "
        "with a latency of 10 ms and 10 ms of computation per step. Equal links have 0.1 Gb/s; the slow link has "
        "0.01 Gb/s."
    )
    shown = {f"s, {name}": f"time, {name} (s)" for name in LINKS}
    return Table.of(note, rows, shown=shown | {"MB": "MB sent"})


#: Further tables by name.
TABLES = {"gossip_diloco_ends": ends}
