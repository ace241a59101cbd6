"""Does AL-DSGD converge in fewer epochs than D-PSGD and MATCHA? (claims C7 and C8)

Shows the worst worker's training loss and test accuracy against epochs, for D-PSGD, MATCHA and
AL-DSGD on top of each. Each comparison is made twice: with the baselines that we believe the
authors used, and on equal terms (D-PSGD uses every edge, and all methods use the same graphs).
These are the CIFAR-10 runs of final_accuracy. If the paper is right, AL-DSGD's loss lies below that
of its base algorithm, and its accuracy above.

    python -m experiments.convergence                 table and figure from results/
    python -m experiments.convergence --data DIR      first train what is missing
    python -m experiments.convergence --lambda-n 0.1  try another coefficient

--list gives the running times. Only --details adds our extended study, in
experiments/studies/extended/convergence.py.
"""

import sys
from collections.abc import Iterator
from pathlib import Path

if not __package__:  # started by its path instead of with python -m
    sys.path.insert(0, str(Path(__file__).resolve().parents[1]))

from experiments.cli.study_command import main
from experiments.report.paper.answers import speed_answer
from experiments.report.paper.convergence import convergence_table
from experiments.shared.comparisons import four_methods
from experiments.shared.scales import CIFAR10, MID_SEEDS
from experiments.shared.trials import Trial
from experiments.study.definition import Study


def trials(preset: str) -> Iterator[Trial]:
    yield from four_methods(CIFAR10[preset])


STUDY = Study(
    name="convergence",
    output="paper_convergence",
    trials=trials,
    seeds=MID_SEEDS,
    table=convergence_table,
    verdicts=speed_answer,
    figures=["figures.paper.convergence"],
    full_size_first=True,
)

if __name__ == "__main__":
    main(STUDY, __doc__)
