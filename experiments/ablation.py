"""Which part of AL-DSGD produces its gain? (the mechanisms behind claims C1, C2 and C5)

The paper credits three mechanisms: extra averaging weights for two leaders, a pull toward them,
and rotating graphs. This script switches on the weights, the pull, each leader and the rotation
separately, on CIFAR-10 with 8 workers on the 53.8 % graphs.

    python -m experiments.ablation                 table and figure from results/
    python -m experiments.ablation --data DIR      first train what is missing
    python -m experiments.ablation --lambda-n 0.1  another coefficient; parts that are off stay off

--list gives the running times. Only --details adds our extended study, in
experiments/studies/extended/ablation.py.
"""

import sys
from collections.abc import Iterator
from pathlib import Path

if not __package__:  # started by its path instead of with python -m
    sys.path.insert(0, str(Path(__file__).resolve().parents[1]))

from experiments.cli.study_command import main
from experiments.report.paper.ablation import ablation_answer, ablation_table
from experiments.shared.comparisons import ROTATING
from experiments.shared.scales import CIFAR10, MID_SEEDS
from experiments.shared.trials import AUTHORS, EQUAL_TERMS, EQUAL_TERMS_ONE_GRAPH, Trial
from experiments.study.definition import Study

#: Label -> the coefficients that are switched off. c1 and c2 are the weights, p1 and p2 the forces; c1 and p1 belong
#: to the best worker, c2 and p2 to the maximum-degree worker.
SWITCHED_OFF = {
    "weights only": ("p1", "p2"),
    "force only": ("c1", "c2"),
    "best worker only": ("c2", "p2"),
    "maximum-degree worker only": ("c1", "p1"),
    "AL-DSGD": (),
}


def trials(preset: str) -> Iterator[Trial]:
    base = CIFAR10[preset]

    dpsgd, al_dsgd = base.but(method="dpsgd_released"), base.but(method="aldsgd", core="dpsgd_released")
    yield Trial("D-PSGD", dpsgd, AUTHORS)
    yield Trial("leaders only", al_dsgd, AUTHORS, baseline="D-PSGD")
    yield Trial("rotation only", dpsgd.but(graphs=ROTATING), AUTHORS, baseline="D-PSGD")
    yield Trial("AL-DSGD", al_dsgd.but(graphs=ROTATING), AUTHORS, baseline="D-PSGD")

    dpsgd, al_dsgd = base.but(method="dpsgd"), base.but(method="aldsgd", core="dpsgd")
    yield Trial("D-PSGD", dpsgd.but(graphs=ROTATING), EQUAL_TERMS)
    for label, coefficients in SWITCHED_OFF.items():
        config = al_dsgd.but(graphs=ROTATING, **dict.fromkeys(coefficients, 0.0))
        yield Trial(label, config, EQUAL_TERMS, baseline="D-PSGD")

    yield Trial("D-PSGD", dpsgd, EQUAL_TERMS_ONE_GRAPH)
    yield Trial("AL-DSGD", al_dsgd, EQUAL_TERMS_ONE_GRAPH, baseline="D-PSGD")


STUDY = Study(
    name="ablation",
    output="paper_ablation",
    trials=trials,
    seeds=MID_SEEDS,
    table=ablation_table,
    verdicts=ablation_answer,
    verdict_preset="mid",
    figures=["figures.paper.ablation"],
)

if __name__ == "__main__":
    main(STUDY, __doc__)
