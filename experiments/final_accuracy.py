"""Does every worker end with a higher accuracy than with D-PSGD or MATCHA? (claims C1 to C3 and C8)

Trains D-PSGD and MATCHA, each with and without AL-DSGD, on CIFAR-10 and CIFAR-100, with 8 workers
on the 53.8 % graphs (total degree 7 of 13). The table shows the final test accuracy of each worker,
their mean and the worst. Each comparison is made twice: with the baselines that we believe the
authors used, and on equal terms (D-PSGD uses every edge, and all methods use the same graphs). If
the paper is right, AL-DSGD gains about 2.1 points for the mean worker and 5.8 for the worst, and it
gains on both base algorithms.

    python -m experiments.final_accuracy                 table and figure from results/
    python -m experiments.final_accuracy --data DIR      first train what is missing
    python -m experiments.final_accuracy --lambda-n 0.1  try another coefficient

--list gives the running times. --details adds the study final_accuracy_extended, in
experiments/studies/extended/final_accuracy.py.
Preset long trains the small ResNet for 200 epochs. Its rule, and those for the three verdicts of
preset paper, are in docs/preregistration.md.
"""

import sys
from collections.abc import Iterator
from functools import partial
from pathlib import Path

if not __package__:  # started by its path instead of with python -m
    sys.path.insert(0, str(Path(__file__).resolve().parents[1]))

import pandas as pd

from aldsgd.logs import with_gains, with_workers
from aldsgd.tables.cells import Table
from experiments.cli.study_command import main
from experiments.report.paper.answers import answers, verdicts_of_seed_0
from experiments.report.paper.rules import SPARSE_GRAPH
from experiments.report.paper.workers import OVER_BASE, WORKERS, method_lines, paper_table, worker_columns
from experiments.settings import CIFAR10, CIFAR100, LONG, MID, MID_SEEDS
from experiments.shared.comparisons import FEW_SEEDS, as_the_authors_compare, four_methods, on_equal_terms
from experiments.shared.trials import Trial
from experiments.study.definition import Study

SEEDS = MID_SEEDS | {"long": (0, 1, 2)}


def trials(preset: str) -> Iterator[Trial]:
    if preset == "long":
        comparison = "with every edge, against D-PSGD on graph A"
        yield Trial("D-PSGD", LONG.but(method="dpsgd"), comparison)
        yield Trial("AL-DSGD on D-PSGD", LONG.but(method="aldsgd", graphs=3), comparison, baseline="D-PSGD")
        yield Trial("D-PSGD (control)", LONG.but(method="dpsgd", graphs=3), comparison, baseline="D-PSGD")
        return
    yield from four_methods(CIFAR10[preset])
    cifar100, max_seeds = (MID.but(dataset="cifar100"), FEW_SEEDS) if preset == "mid" else (CIFAR100[preset], None)
    yield from as_the_authors_compare(cifar100, max_seeds=max_seeds)
    yield from on_equal_terms(cifar100, max_seeds=max_seeds)


def table(log: pd.DataFrame) -> Table:
    """Return each worker's final accuracy, their mean and the worst, and the gains over the base algorithm."""
    runs = with_gains(with_workers(log))
    return paper_table("Final accuracy", log, method_lines(runs, worker_columns(runs)), WORKERS, OVER_BASE)


STUDY = Study(
    name="final_accuracy",
    output="paper_final_accuracy",
    trials=trials,
    seeds=SEEDS,
    table=table,
    verdicts=partial(answers, SPARSE_GRAPH),
    verdicts_by_seed=partial(verdicts_of_seed_0, SPARSE_GRAPH),
    figures=["figures.paper.final_accuracy"],
    full_size_first=True,
)

if __name__ == "__main__":
    main(STUDY, __doc__)
