"""Released names that version 0.7 used for the verdicts on claims C3 and C6 to C8."""

from collections.abc import Mapping

from experiments.report.captions import listed
from experiments.report.paper.base_gains import ON_MATCHA
from experiments.report.paper.full_size import MATCHA
from experiments.report.paper.full_size_curves import DENSE, SPARSE, Levels, Progress, measure_progress
from experiments.report.paper.main_result import AL_DSGD, BASELINE, CONTROL, EVERY_EDGE

#: What AL-DSGD is compared with -> the level of the graphs, and the labels of AL-DSGD and of the other method.
COMPARISONS = {
    "the authors' D-PSGD": (DENSE, AL_DSGD, BASELINE),
    "standard D-PSGD": (DENSE, AL_DSGD, EVERY_EDGE),
    "MATCHA": (SPARSE, AL_DSGD, MATCHA),
    "MATCHA when added to it": (SPARSE, ON_MATCHA, MATCHA),
    "the control": (DENSE, AL_DSGD, CONTROL),
}
FINAL_ACCURACY = ("final_accuracy", "--preset", "paper", "--show")


def compare_progress(levels: Levels) -> dict[str, tuple[Progress, Progress]]:
    """Return the progress of AL-DSGD and of the other method in each comparison; nothing if a run is missing."""
    recorded = {(level, row.label) for level, rows in levels.items() for row in rows}
    if any((level, label) not in recorded for level, *labels in COMPARISONS.values() for label in labels):
        return {}
    progress = measure_progress(levels)
    return {name: (progress[level, ours], progress[level, other]) for name, (level, ours, other) in COMPARISONS.items()}


def name_wins(wins: Mapping[str, bool]) -> str:
    """Return the verdict from the comparisons that AL-DSGD wins. Only the control isolates the leaders."""
    names = [name for name, won in wins.items() if won]
    if not names:
        return "Ahead in no comparison"
    if all(wins.values()):
        return "Ahead in every comparison"
    outcome = f"Mixed: ahead only of {listed(names)}"
    return outcome if wins["the control"] else f"{outcome}; no gain found from the leaders"
