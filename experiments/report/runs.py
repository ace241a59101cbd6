"""Read the runs of an experiment by the name of its stored list."""

from pathlib import Path

import numpy as np

from aldsgd.records.listings import MissingRuns, load_experiment
from aldsgd.records.runs import Run
from experiments.study.listed import listed_results
from experiments.study.results import Results

REFERENCE, LED = "D-PSGD", "AL-DSGD on D-PSGD"
RELEASED = "D-PSGD (released schedule)"


def require_runs(results: Results, *, whole: bool = False) -> None:
    """Raise MissingRuns, with the command that trains them, if there is no run, or if the ``whole`` list lacks one."""
    if not results.has_runs or (whole and results.num_missing):
        load_experiment(results.folder, results.name)


class Experiment(Results):
    """The results of a stored list, NAME or NAME.PRESET. Raises MissingRuns as ``require_runs`` does."""

    def __init__(self, root: Path | str, name: str, whole: bool = False):
        super().__init__(**vars(listed_results(root, name)))
        require_runs(self, whole=whole)


def experiment(root: Path | str, name: str) -> Results:
    """Return the results of a stored list. They have no rows and no preset if none of its runs is complete."""
    try:
        return Experiment(root, name)
    except MissingRuns:
        return Results("", [], name=name)


def rate_of(run: Run) -> float:
    """Return the learning rate of a run, or the geometric mean if each worker has its own."""
    rate = run.config["lr"]
    return float(f"{np.exp(np.log(rate).mean()):.3g}") if isinstance(rate, list) else rate
