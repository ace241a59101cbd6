"""Does AL-DSGD need fewer bytes to reach a given accuracy? (claim C6)

Shows test accuracy against the bytes that all workers have sent, for D-PSGD, MATCHA and AL-DSGD on
top of each. Each comparison is made twice: with the baselines that we believe the authors used, and
on equal terms (D-PSGD uses every edge, and all methods use the same graphs). These are the CIFAR-10
runs of final_accuracy. AL-DSGD adds only 4 bytes to each message of its base algorithm, so it saves
bytes only if it reaches an accuracy in fewer steps.

    python -m experiments.communication                 table and figure from results/
    python -m experiments.communication --data DIR      first train what is missing
    python -m experiments.communication --lambda-n 0.1  try another coefficient

--list gives the running times. Only --details adds our extended study, in
experiments/studies/extended/communication.py.
"""

import sys
from collections.abc import Iterator
from pathlib import Path

if not __package__:  # started by its path instead of with python -m
    sys.path.insert(0, str(Path(__file__).resolve().parents[1]))

from experiments.cli.study_command import main
from experiments.report.paper.answers import bytes_answer
from experiments.report.paper.communication import communication_table
from experiments.shared.comparisons import four_methods
from experiments.shared.scales import CIFAR10, MID_SEEDS
from experiments.shared.trials import Trial
from experiments.study.definition import Study


def trials(preset: str) -> Iterator[Trial]:
    yield from four_methods(CIFAR10[preset])


STUDY = Study(
    name="communication",
    output="paper_communication",
    trials=trials,
    seeds=MID_SEEDS,
    table=communication_table,
    verdicts=bytes_answer,
    figures=["figures.paper.communication"],
    full_size_first=True,
)

if __name__ == "__main__":
    main(STUDY, __doc__)
