"""Is the gain of AL-DSGD largest on sparse graphs? (claims C3 and C5)

Shows the final accuracy against the graphs' total degree at the paper's five levels: 13, 11, 9, 7
and 5. The authors' graphs for the first two levels actually have 12 and 10 edges. AL-DSGD rotates
three graphs and is compared with its base algorithm. Each comparison is made twice: with the
baselines that we believe the authors used, and on equal terms (D-PSGD uses every edge, and all
methods use the same graphs). If the paper is right, the gain grows as the degree falls. Preset mid
leaves out MATCHA, and preset paper adds AL-DSGD on two graphs, as in the authors' command.

    python -m experiments.sparsity                 table and figure from results/
    python -m experiments.sparsity --data DIR      first train what is missing
    python -m experiments.sparsity --lambda-n 0.1  try another coefficient

--list gives the running times. Only --details adds our extended study, in
experiments/studies/extended/sparsity.py. The rules for the three verdicts of preset paper, on the
reported range of gains, are in docs/preregistration.md.
"""

import sys
from collections.abc import Iterator
from functools import partial
from pathlib import Path

if not __package__:  # started by its path instead of with python -m
    sys.path.insert(0, str(Path(__file__).resolve().parents[1]))

from experiments.cli.study_command import main
from experiments.report.paper.answers import answers, verdicts_of_seed_0
from experiments.report.paper.rules import RANGE_OF_GAINS
from experiments.report.paper.sparsity import TWO_GRAPHS, sparsity_table
from experiments.shared.comparisons import FEW_SEEDS, as_the_authors_compare, on_equal_terms
from experiments.shared.scales import CIFAR10, LEVELS, MID_SEEDS
from experiments.shared.trials import AUTHORS, Trial
from experiments.study.definition import Study

#: The levels that main_result and final_accuracy use. They have all five seeds at preset mid.
SHARED_LEVELS = ("100", "53.8")


def trials(preset: str) -> Iterator[Trial]:
    for level in LEVELS:
        base = CIFAR10[preset].but(graph=f"paper:{level}")
        max_seeds = FEW_SEEDS if preset == "mid" and level not in SHARED_LEVELS else None
        yield from as_the_authors_compare(base, matcha=preset != "mid", max_seeds=max_seeds)
        if preset == "paper":
            two_graphs = base.but(method="aldsgd", core="dpsgd_released", graphs=2)
            yield Trial(TWO_GRAPHS, two_graphs, AUTHORS, baseline="D-PSGD")
        yield from on_equal_terms(base, matcha=preset != "mid", max_seeds=max_seeds)


STUDY = Study(
    name="sparsity",
    output="paper_sparsity",
    trials=trials,
    seeds=MID_SEEDS,
    table=sparsity_table,
    verdicts=partial(answers, RANGE_OF_GAINS),
    verdicts_by_seed=partial(verdicts_of_seed_0, RANGE_OF_GAINS),
    figures=["figures.paper.sparsity"],
    full_size_first=True,
)

if __name__ == "__main__":
    main(STUDY, __doc__)
