"""A program of e499cb71: an experiment that is declared like the paper's scripts, under today's module names.

``python own_study.py --preset smoke --results FOLDER``, followed by ``pack --archive``, wrote ``study/runs.zip``.
"""

from experiments.study.definition import Study
from experiments.cli.study_command import main

from experiments.report.paper.workers import workers_table
from experiments.shared.comparisons import on_equal_terms
from experiments.settings import CIFAR10


def trials(preset):
    yield from on_equal_terms(CIFAR10[preset], matcha=False)


STUDY = Study(
    name="own_study",
    output="own_table",
    trials=trials,
    seeds={"smoke": (0, 1), "cpu": (0,), "mid": (0,)},
    table=workers_table,
)

if __name__ == "__main__":
    main(STUDY, __doc__)
