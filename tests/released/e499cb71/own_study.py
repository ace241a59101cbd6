"""A program of e499cb71: an experiment that is declared like the paper's scripts, with further runs.

``python own_study.py --preset smoke --results FOLDER``, followed by ``pack --archive``, wrote ``study/runs.zip``.
"""

from experiments.running.study import Details, Study
from experiments.running.study_command import main

from experiments.report.columns import methods
from experiments.report.paper.workers import workers_table
from experiments.shared.comparisons import on_equal_terms
from experiments.shared.scales import CIFAR10, method


def trials(preset):
    yield from on_equal_terms(CIFAR10[preset], matcha=False)


def configurations(preset, seed):
    return [(label, method(CIFAR10[preset].but(seed=seed), label)) for label in ("D-PSGD", "all-reduce")]


STUDY = Study(
    name="own_study",
    output="own_table",
    trials=trials,
    seeds={"smoke": (0, 1), "cpu": (0,), "mid": (0,)},
    table=workers_table,
    details=Details(name="own_details", configurations=configurations, table=methods),
)

if __name__ == "__main__":
    main(STUDY, __doc__)
