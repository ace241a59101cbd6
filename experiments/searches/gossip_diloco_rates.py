"""Tune the learning rates for ``gossip_diloco``, with the same number of trials for every method.

    python -m experiments.searches.gossip_diloco_rates --preset cpu --results DIR

Each method gets eight full-length trials per model, with seed 100, which no experiment uses.
A method with an outer step tries four inner learning rates, each twice: with the method's defaults,
and with outer learning rate 1.2 and momentum 0.5. Every other method tries eight learning rates.
The search selects the lowest validation loss of the averaged model. The test text is not used.

Pre-registered rule: each best learning rate should lie inside its grid. If that of DiLoCo, NoLoCo
or GASLoC is at an end of the grid, every method gets two more trials on that model, once. These
three get one more inner learning rate beyond that end, and the others get two more learning rates.

This rule was triggered for both models, because DiLoCo was best at its smallest learning rate. The
eight trials already include the added learning rates. These are the smallest value of each grid
and, for methods without an outer step, 1.4 times the model's default.

Cost: one CPU core; 112 runs of about 35 s.
"""

import math
from typing import cast

from experiments.report.captions import caption
from experiments.report.cells import Cell, Table
from experiments.report.runs import require_runs
from experiments.running.script import script
from experiments.shared.scales import TUNING_SEED, Entry
from experiments.studies.common.gossip_diloco import MODELS, compared
from experiments.study.results import Results, Row

SEEDS = dict.fromkeys(("smoke", "cpu"), (TUNING_SEED,))
#: Not among the runs of ``experiments.all``: it needs transformers and the model hub.
APART = True
#: Inner rates as multiples of the model's: of methods with an outer step, and of the others.
INNER, RATES = (0.1, 0.3, 1, 3), (0.075, 0.15, 0.3, 0.6, 1, 1.4, 2, 4)
#: Outer rate and momentum beside a method's defaults, by what a label says of them.
OUTER = {"": {}, ", outer 1.2": {"nu": 1.2, "mu": 0.5}}


def configurations(preset: str, seed: int) -> list[Entry]:
    """One run for each try, labelled "DiLoCo, fine-tuned, lr 0.0001, outer 1.2"."""
    entries: list[Entry] = []
    for model, base in MODELS[preset].items():
        base = base.but(seed=seed, dataset=f"{base.dataset}_validation", eval_every=base.epochs)
        for label, config in compared(base).items():
            outer = "nu" in config.parts[0][0].defaults
            for times in (1,) if preset == "smoke" else INNER if outer else RATES:
                lr = float(f"{times * cast(float, base.lr):.3g}")
                for told, changes in OUTER.items() if outer else [("", {})]:
                    entries.append((f"{label}, {model}, lr {lr:g}{told}", config.but(lr=lr, **changes), model))
    return entries


def final_loss(row: Row) -> float:
    return sum(run.final["averaged_loss"] for run in row.runs.values()) / len(row.runs)


def best(tries: Results) -> Row:
    """Return the row with the lowest loss. A run that diverged is never the best."""
    return min(tries.recorded_rows, key=lambda row: loss if math.isfinite(loss := final_loss(row)) else math.inf)


def table(runs: Results) -> Table:
    """Every try; the best of each method is marked."""
    require_runs(runs)
    chosen = {best(own.select(variant=variant)).label for own in runs.by_name.values() for variant in own.variants}
    rows = [
        {
            runs.name: row.label,
            "loss": Cell(final_loss(row), "{:.3f}".format),
            "chosen": "chosen" * (row.label in chosen),
        }
        for row in runs.recorded_rows
    ]
    return Table.of(
        caption(runs, "Loss of the averaged model on validation windows, in nats."), rows, plotted=("loss",)
    )


if __name__ == "__main__":
    script(__file__, __doc__, configurations, SEEDS, table=table)
