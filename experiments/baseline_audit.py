"""Is the baseline in the authors' code really D-PSGD? (the baseline of claims C1 and C2)

The authors' code alternates between the first two matchings of a graph and never uses the other
edges. On graph A this isolates workers 1, 5 and 7 at the 53.8 % level, and disconnects workers 0
and 4 from the others at the 100 % level. This script compares that schedule with a D-PSGD that uses
every edge, each with and without leaders, and shows every worker's final accuracy.

    python -m experiments.baseline_audit             table and figure from results/
    python -m experiments.baseline_audit --data DIR  first train what is missing

--list gives the running times. --details adds the study baseline_audit_extended, in
experiments/studies/extended/baseline_audit.py.
"""

import sys
from collections.abc import Iterator
from pathlib import Path

if not __package__:  # started by its path instead of with python -m
    sys.path.insert(0, str(Path(__file__).resolve().parents[1]))

from experiments.cli.study_command import main
from experiments.report.paper.workers import workers_table
from experiments.settings import CIFAR10, MID_SEEDS
from experiments.shared.comparisons import on_equal_terms
from experiments.shared.trials import AUTHORS_SCHEDULE, Trial
from experiments.study.definition import Study


def trials(preset: str) -> Iterator[Trial]:
    base = CIFAR10[preset]
    with_leaders = base.but(method="aldsgd", core="dpsgd_released")
    yield Trial("D-PSGD", base.but(method="dpsgd_released"), AUTHORS_SCHEDULE)
    yield Trial("AL-DSGD on D-PSGD", with_leaders, AUTHORS_SCHEDULE, baseline="D-PSGD")
    yield from on_equal_terms(base, num_graphs=1, matcha=False)


STUDY = Study(
    name="baseline_audit",
    output="paper_baseline_audit",
    trials=trials,
    seeds=MID_SEEDS,
    table=workers_table,
    figures=["figures.paper.final_accuracy"],
)

if __name__ == "__main__":
    main(STUDY, __doc__)
