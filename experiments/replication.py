"""Do the small gains over D-PSGD replicate on fresh seeds? (our own finding, not a claim of the paper)

With seeds 0 to 4, two variants of AL-DSGD ended slightly above D-PSGD on the same graphs: one with
weak leaders, and one with the printed order (force first, then averaging, as summaries of the paper
give it). This script trains both again with seeds 10 to 19, along with two methods that have no
leaders: D-PSGD, and D-PSGD with Metropolis weights. All 40 runs use preset mid, three rotating
graphs and learning rate 0.8.

A gain in the worst worker's accuracy counts only if a two-sided t-test, paired by seed, gives p <
0.05 after Holm's correction over the three comparisons (docs/preregistration.md).

    python -m experiments.replication                            table and figure from results/
    python -m experiments.replication --data DIR                 first train what is missing

The second command takes about 3.5 hours on one core. It resumes if it is interrupted.
"""

import sys
from collections.abc import Iterator
from pathlib import Path

if not __package__:  # started by its path instead of with python -m
    sys.path.insert(0, str(Path(__file__).resolve().parents[1]))

from experiments.cli.study_command import main
from experiments.report.paper.replication import PREREGISTERED_SEEDS, replication_table
from experiments.settings import CIFAR10
from experiments.shared.comparisons import ROTATING
from experiments.shared.scales import OTHERWISE
from experiments.shared.trials import EQUAL_TERMS, Trial
from experiments.study.definition import Study

SEEDS = {"mid": PREREGISTERED_SEEDS, "cpu": PREREGISTERED_SEEDS, "smoke": PREREGISTERED_SEEDS[:2]}


def trials(preset: str) -> Iterator[Trial]:
    base = CIFAR10[preset].but(graphs=ROTATING)
    if preset == "mid":
        base = base.but(lr=0.8)
    dpsgd, al_dsgd = base.but(method="dpsgd"), base.but(method="aldsgd", core="dpsgd")
    yield Trial("D-PSGD", dpsgd, EQUAL_TERMS)
    yield Trial("D-PSGD, Metropolis weights", dpsgd.but(weights="metropolis"), EQUAL_TERMS, baseline="D-PSGD")
    for variant in ("weak leaders", "printed order"):
        yield Trial(f"AL-DSGD, {variant}", al_dsgd.but(**OTHERWISE[variant]), EQUAL_TERMS, baseline="D-PSGD")


STUDY = Study(
    name="replication",
    trials=trials,
    seeds=SEEDS,
    table=replication_table,
    figures=["figures.paper.ablation"],
)

if __name__ == "__main__":
    main(STUDY, __doc__)
