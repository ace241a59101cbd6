"""Does the announced gain reproduce, and where does it come from? (claims C1 and C2)

The authors announce that AL-DSGD improves CIFAR-10 accuracy over D-PSGD by 5.8 points for the
worst worker and by 2.1 points for the output model. This script compares three runs on the
100 % graphs, all with the D-PSGD schedule of the authors' code:

    baseline   D-PSGD on graph A, where that schedule disconnects workers 0 and 4
    AL-DSGD    on graphs A and B, which connect all workers
    control    D-PSGD on graphs A and B, that is, AL-DSGD without its leaders

The paper's actual baseline is unknown, so this pairing is our conjecture. A second block compares
the methods on equal terms: D-PSGD uses every edge, and all methods use the same graphs. Preset
paper adds the corrected baseline, which uses every edge of graph A. The answers below the table
apply the rules of docs/preregistration.md to all recorded seeds of that preset.

    python -m experiments.main_result                 table, figure and answers from results/
    python -m experiments.main_result --data DIR      first train what is missing
    python -m experiments.main_result --lambda-n 0.1  try another coefficient

--list gives the running times. Only --details adds our extended study, in
experiments/studies/extended/main_result.py.
"""

import sys
from collections.abc import Iterator
from pathlib import Path

if not __package__:  # started by its path instead of with python -m
    sys.path.insert(0, str(Path(__file__).resolve().parents[1]))

from experiments.cli.study_command import main
from experiments.report.paper.answers import main_answers, main_verdicts_by_seed
from experiments.report.paper.main_result import AL_DSGD, BASELINE, CONTROL, EVERY_EDGE, main_result_table
from experiments.shared.comparisons import on_equal_terms
from experiments.shared.scales import CIFAR10, MID_SEEDS
from experiments.shared.trials import AUTHORS, Trial
from experiments.study.definition import Study

SEEDS = MID_SEEDS | {"long": (0,)}


def trials(preset: str) -> Iterator[Trial]:
    base = CIFAR10[preset].but(graph="paper:100")
    yield Trial(BASELINE, base.but(method="dpsgd_released", graphs=1), AUTHORS)
    yield Trial(AL_DSGD, base.but(method="aldsgd", core="dpsgd_released", graphs=2), AUTHORS, baseline=BASELINE)
    yield Trial(CONTROL, base.but(method="dpsgd_released", graphs=2), AUTHORS, baseline=BASELINE)
    if preset == "paper":
        yield Trial(EVERY_EDGE, base.but(method="dpsgd", graphs=1), AUTHORS, baseline=BASELINE)
    if preset != "long":
        yield from on_equal_terms(base, matcha=False)


STUDY = Study(
    name="main_result",
    trials=trials,
    seeds=SEEDS,
    table=main_result_table,
    verdicts=main_answers,
    verdicts_by_seed=main_verdicts_by_seed,
    figures=["figures.paper.main_result"],
)

if __name__ == "__main__":
    main(STUDY, __doc__)
