"""Do rotation alone and connectivity alone give AL-DSGD's gains? (the causes behind claims C2 and C8)

AL-DSGD differs from its baselines in several ways at once. Two experiments separate them:

1. At the 38.5 % level, graph A isolates two workers, even under MATCHA. We compare MATCHA on A with
   MATCHA on the rotating graphs A, B and C, and with AL-DSGD on the latter.
2. At the 100 % level, the authors' D-PSGD uses the first two matchings of graph A, which disconnects
   two workers. Exchanging the second and third matchings connects all workers, with 7 edges instead
   of 6, and without rotation or leaders.

The two verdicts use the worst worker at preset mid, with seeds 0 to 4 (docs/preregistration.md).

    python -m experiments.studies.robustness.causes             verdicts, table and figure from results/
    python -m experiments.studies.robustness.causes --data DIR  first train what is missing
"""

from collections.abc import Iterator

from aldsgd.graphs.paper import EXCHANGED
from experiments.cli.study_command import main
from experiments.report.paper import causes
from experiments.settings import CIFAR10, MID_SEEDS
from experiments.shared.comparisons import ROTATING, on_graphs
from experiments.shared.trials import AUTHORS_SCHEDULE, Trial
from experiments.study.definition import Study

SEEDS = {preset: MID_SEEDS[preset] for preset in ("smoke", "cpu", "mid")}


def trials(preset: str) -> Iterator[Trial]:
    matcha = CIFAR10[preset].but(method="matcha", graph="paper:38.5")
    rotating = on_graphs(matcha, ROTATING)
    with_leaders = rotating.but(method="aldsgd", core="matcha")
    comparison = "with and without rotation"
    yield Trial(causes.MATCHA, on_graphs(matcha, 1), comparison)
    yield Trial(causes.ROTATION, rotating, comparison, baseline=causes.MATCHA)
    yield Trial(causes.ON_MATCHA, with_leaders, comparison, baseline=causes.MATCHA)

    dpsgd = CIFAR10[preset].but(method="dpsgd_released", graph="paper:100")
    connected = dpsgd.but(graph=dpsgd.graph + EXCHANGED)
    yield Trial("D-PSGD", dpsgd, AUTHORS_SCHEDULE)
    yield Trial("D-PSGD, matchings exchanged", connected, AUTHORS_SCHEDULE, baseline="D-PSGD")


STUDY = Study(
    name="causes",
    trials=trials,
    seeds=SEEDS,
    table=causes.causes_table,
    verdicts=causes.verdicts,
    verdict_preset="mid",
    figures=["figures.paper.causes"],
)

if __name__ == "__main__":
    main(STUDY, __doc__)
