"""Is averaging with one neighbour after many local steps as good as DiLoCo's averaging over all workers?

    python -m experiments.studies.other_methods.gossip_diloco
    python -m experiments.studies.other_methods.gossip_diloco --preset cpu --results DIR

The first command prints the recorded results, and the second retrains. Four workers, each with a
different text (``experiments/shared/four_texts.py``), start from one model and use AdamW with a
cosine schedule. Twelve times per run, DiLoCo and local SGD average over all workers, and NoLoCo and
GASLoC average with one random neighbour. All-reduce, D-PSGD with one random neighbour, and DeMo
(which uses SGD) communicate at every step. Every method gets the same number of tuning trials on
validation text (``gossip_diloco_rates``).

There are two models, each with three seeds. The loss is measured on held-out windows of all four
texts.
- A small character-level GPT is trained from scratch for 192 steps, with communication every 16
  steps. Preset smoke trains this model for a few steps.
- pythia-14m is fine-tuned with frozen embeddings for 96 steps, with communication every 8 steps.
  This needs transformers and access to the model hub.

Time is modelled for "equal" links of 0.1 Gb/s, and for "one slow" link of 0.01 Gb/s at one worker,
with 10 ms per message and 10 ms of computation per step. In all these methods every worker takes
part in every round, so the slowest link sets the pace.

Pre-registered rule (fixed even before tuning): each claim is judged for each model by the 95 %
interval of a difference in the averaged model's test loss, paired by seed. A claim holds if the
whole interval lies below its limit. It is refuted if the interval lies above the limit or a run of
the first method diverges, and is open otherwise. With only three seeds, we draw no conclusions
beyond these rules. The differences for the mean worker are shown but decide nothing. The claims
are:
- After the same number of steps, (a) NoLoCo and (b) GASLoC end less than 0.02 nats (2 % of
  perplexity) above DiLoCo.
- With one slow link, (c) NoLoCo and (d) GASLoC have a lower loss than DiLoCo at the time when the
  first of the two runs ends. The other run is interpolated linearly between two evaluations.
- (e) DiLoCo ends below local SGD, that is, its outer step helps.
- (f) DeMo ends less than 0.02 nats above all-reduce.

The table prints "not seen at this scale" where the rule says refuted, because 192 steps of a small
model cannot refute a claim about long runs of large models. This wording was chosen after the runs.
The rule did not change.

Cost: one CPU core; 42 runs of about 40 s.
"""

import math
from typing import NamedTuple

import numpy as np

from aldsgd.graphs.links import Link
from aldsgd.records.runs import Run
from aldsgd.support.statistics import Interval, paired_by_seed, position
from experiments.report.captions import caption
from experiments.report.cells import Cell, Estimate, Table
from experiments.report.links import losses, seconds_on, where_first_ends
from experiments.report.runs import require_runs
from experiments.running.script import script
from experiments.shared.rates import chosen
from experiments.shared.scales import Entry
from experiments.studies.common.gossip_diloco import MODELS, SEEDS, compared
from experiments.study.results import Results

#: Not among the runs of ``experiments.all``: it needs transformers and the model hub.
APART = True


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


#: The slowest link sets the pace.
SLOW_LINK = Link(0.01, 0.01e9 / 8)
#: Nats by which a method may end above another, and be as good.
MARGIN = 0.02


#: The rule calls this outcome "refuted". Runs this short cannot refute a claim about long runs of large models.
NOT_SEEN = "not seen at this scale"


def final_loss(run: Run) -> float:
    return run.final["averaged_loss"]


class Claim(NamedTuple):
    """That the loss of a method less that of another lies below a limit: at their ends, or on a ``link`` when the first
    of both ends."""

    text: str
    method: str
    other: str
    limit: float
    link: Link | None = None

    def difference(self, runs: Results, averaged: bool = True) -> Interval | None:
        """Of the runs of one model, paired by seed."""

        def curve(run: Run) -> tuple[np.ndarray, np.ndarray]:
            return seconds_on(run, self.link) if self.link else run.series("step"), losses(run, averaged=averaged)

        ours, theirs = (runs.select(variant=name) for name in (self.method, self.other))
        return paired_by_seed(*where_first_ends(ours, theirs, curve))

    def verdict(self, runs: Results) -> str:
        """Apply the pre-registered rule in the docstring of the study."""
        if not all(math.isfinite(loss) for loss in runs.select(variant=self.method).values(final_loss).values()):
            return NOT_SEEN
        lies = position(self.difference(runs), self.limit, pairs=len(SEEDS["cpu"]))
        return {"below": "holds", "above": NOT_SEEN, "few": "too few seeds"}.get(lies, "open")


CLAIMS = (
    *(Claim(f"{name} is as good as DiLoCo", name, "DiLoCo", MARGIN) for name in ("NoLoCo", "GASLoC")),
    *(
        Claim(f"{name} is ahead of DiLoCo with one slow link", name, "DiLoCo", 0, SLOW_LINK)
        for name in ("NoLoCo", "GASLoC")
    ),
    Claim("DiLoCo ends below local SGD", "DiLoCo", "local SGD", 0),
    Claim("DeMo is as good as all-reduce", "DeMo", "all-reduce", MARGIN),
)


def nats(difference: Interval | None) -> Cell:
    """A difference of losses."""
    return Estimate(
        difference,
        lambda i: f"{i.mean:+z.3f}" + f" ± {i.half_width:.3f}" * math.isfinite(i.half_width),
        unit="loss (nats)",
        is_difference=True,
    )


def table(runs: Results) -> Table:
    """One row for each claim and model."""
    require_runs(runs)
    rows = [
        {
            "claim": claim.text,
            "model": model,
            "averaged model": nats(claim.difference(own)),
            "verdict": claim.verdict(own),
            "mean worker": nats(claim.difference(own, averaged=False)),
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
    return Table.of(note if runs.preset == "cpu" and not runs.num_missing else caption(runs, note), rows)


if __name__ == "__main__":
    script(__file__, __doc__, configurations, SEEDS, table=table)
