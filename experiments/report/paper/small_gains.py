"""The numbers that the report quotes beside the two small gains of the runs with the paper's network."""

from collections.abc import Callable
from functools import partial
from pathlib import Path

from experiments.report.paper.base_gains import ON_MATCHA
from experiments.report.paper.explanation import load_preregistered_runs
from experiments.report.paper.full_size import MATCHA
from experiments.report.paper.main_result import AL_DSGD, CONTROL

_LAST_EVALUATIONS = 10


def _average_late_gain(root: Path, *, script: str, labels: tuple[str, str], column: str) -> str:
    """Return the first run's accuracy minus the second's, in points, averaged over their last evaluations."""
    method, baseline = (run.curve[column] for run in load_preregistered_runs(root, script, *labels).values())
    gain = method.tail(_LAST_EVALUATIONS).mean() - baseline.tail(_LAST_EVALUATIONS).mean()
    return f"{100 * gain:+z.2f}"


NUMBERS: dict[str, Callable[[Path], str]] = {
    "late gain over the control": partial(
        _average_late_gain, script="main_result", labels=(AL_DSGD, CONTROL), column="worst_accuracy"
    ),
    "late gain over MATCHA": partial(
        _average_late_gain, script="final_accuracy", labels=(ON_MATCHA, MATCHA), column="mean_accuracy"
    ),
}
