"""Claim under test: workers who train alone for long and then average with one neighbour do as well as DiLoCo.

Topic:    Other methods: does gossip replace DiLoCo's all-reduce?
What:     four workers, each with a text of its own (``experiments/shared/four_texts.py``), from one model, with AdamW
          and a cosine schedule. DiLoCo and local SGD average all, NoLoCo and GASLoC one random neighbour, twelve times
          in a run; all-reduce, D-PSGD with one random neighbour, and DeMo, which has SGD, exchange at every step.
          From scratch: the small GPT on characters, 192 steps, an exchange every 16. Fine-tuned: pythia-14m with frozen
          embeddings, 96 steps, an exchange every 8; it needs transformers and the model hub. Loss on held-out windows
          of all four texts, three seeds. smoke: a few steps from scratch.
Links:    "equal": 0.1 Gb/s. "one slow": 0.01 Gb/s at one worker. 10 ms a message, 10 ms of computation a step. In each
          of these methods every worker takes part in every round of messages, so that the slowest link sets the pace.
Rates:    each method's own, of as many tries on validation text (``gossip_diloco_rates``).
Command:  python -m experiments.gossip_diloco
          python -m experiments.gossip_diloco --preset cpu --results DIR
Hardware: one CPU core; 42 runs of about 40 s.
Expect:   written before the searches and the runs. It is the test loss of the averaged model that decides, for each
          model by itself, by the 95 % interval of a difference, paired by seed; three seeds are enough for these
          rules alone. A claim *holds* where the whole interval lies below its limit, is *refuted* where it lies above
          or a run of the first method ends at no number, and is *open* otherwise. After as many steps (a) NoLoCo and
          (b) GASLoC end less than 0.02 nats above DiLoCo, which is 2 % of perplexity. With one slow link (c) NoLoCo and
          (d) GASLoC are below DiLoCo when the first of the two ends, the other on the line between two tests.
          (e) DiLoCo ends below local SGD: its outer step pays. (f) DeMo ends less than 0.02 nats above all-reduce.
          The same differences of the mean worker stand beside them, and decide nothing.
"""

import math
from functools import partial
from pathlib import Path
from typing import NamedTuple

import numpy as np

from aldsgd.graphs.links import COUNTED, Link
from aldsgd.records.runs import Run
from aldsgd.support.statistics import Interval, mean_interval, paired_by_seed, position
from experiments import language
from experiments.report.captions import caption
from experiments.report.cells import Cell, Estimate, Table, mean_only
from experiments.report.links import seconds_on, where_first_ends
from experiments.report.runs import Experiment, Runs
from experiments.running.configuration import RunConfig
from experiments.running.script import script
from experiments.shared.rates import chosen
from experiments.shared.scales import Entry, method

SEEDS = {"smoke": (0, 1), "cpu": (0, 1, 2)}
#: Not among the runs of ``experiments.all``: it needs transformers and the model hub.
APART = True
TEXTS = "experiments.shared.four_texts"
SCRATCH = RunConfig(
    dataset=f"{TEXTS}:characters", model="gpt", workers=4, graph="matching", split="contiguous", start="same", epochs=4,
    batch=4, optimizer="adamw", betas=(0.9, 0.99), weight_decay=0.0, schedule="cosine", warmup=0.25, lr=0.001,
    latency=COUNTED.latency, bandwidth=COUNTED.bandwidth, options={"tau": 16},
)  # fmt: skip
TUNED = SCRATCH.but(dataset=f"{TEXTS}:tokens", model=f"{TEXTS}:Pretrained", epochs=3, lr=0.0001, tau=8)
#: Preset -> what is trained -> its run, at the rate about which the searches lie.
MODELS = {
    "smoke": {"from scratch": SCRATCH.but(train_images=8, test_images=4, epochs=2, batch=1, tau=2)},
    "cpu": {"from scratch": SCRATCH, "fine-tuned": TUNED},
}
METHODS = ("DiLoCo", "NoLoCo", "GASLoC", "local SGD", "DeMo", "D-PSGD", "all-reduce")
#: The slowest link, which sets the pace.
LINKS = {"equal links": Link(0.01, 0.1e9 / 8), "one slow link": Link(0.01, 0.01e9 / 8)}
#: Nats by which a method may end above another, and be as good.
MARGIN = 0.02


def compared(base: RunConfig) -> dict[str, RunConfig]:
    """Method -> its run, at the rate of ``base``."""
    return {label: method(base.but(optimizer="sgd") if label == "DeMo" else base, label) for label in METHODS}


def configurations(preset: str, seed: int) -> list[Entry]:
    """Every method on each model at its own rates, labelled "DiLoCo, fine-tuned". Raises NoRate without these."""
    return [
        (
            f"{label}, {model}",
            config if preset == "smoke" else config.but(**chosen("gossip_diloco_rates", model, label)),
            model,
        )
        for model, base in MODELS[preset].items()
        for label, config in compared(base.but(seed=seed)).items()
    ]


#: Test loss by each tested epoch; here it is the averaged model that decides.
losses = partial(language.losses, averaged=True)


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
        """By the rule in the head of this file."""
        if not all(math.isfinite(losses(entry.run)[-1]) for entry in runs.select(variant=self.method)):
            return "refuted"
        lies = position(self.difference(runs), self.limit, pairs=len(SEEDS["cpu"]))
        return {"below": "holds", "above": "refuted", "few": "too few seeds"}.get(lies, "open")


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
        f"Test loss of the first method less that of the second in nats, 95 % intervals over {len(runs.field('seed'))} "
        f"seeds, paired. The averaged model decides; as good: the whole interval lies below +{MARGIN}; ahead, or "
        "below: below zero. With a slow link, 0.01 Gb/s beside 0.1, losses are compared when the first run ends."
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
        "Test loss at the end in nats, with 95 % intervals; what all workers have sent; modelled seconds at 0.1 Gb/s, "
        "and with 0.01 Gb/s at one worker, 10 ms a message and 10 ms of computation a step."
    )
    return Table.of(note, rows)


#: Further tables by name.
TABLES = {"gossip_diloco_ends": ends}


if __name__ == "__main__":
    script(__file__, __doc__, configurations, SEEDS, table=table)
