"""The short verdicts on claims C3 and C6 to C8 from the runs with the paper's network."""

import math
from collections.abc import Callable, Mapping
from pathlib import Path
from typing import NamedTuple

from experiments.report.captions import listed
from experiments.report.paper.base_gains import ON_MATCHA
from experiments.report.paper.full_size import MATCHA, MATCHA_NO, matcha_outcome, mean_gain, sparse_outcome
from experiments.report.paper.full_size_curves import DENSE, SPARSE, Levels, Progress, load_levels, measure_progress
from experiments.report.paper.main_result import AL_DSGD, BASELINE, CONTROL, EVERY_EDGE

#: What AL-DSGD is compared with -> the level of the graphs, and the labels of AL-DSGD and of the other method.
COMPARISONS = {
    "the authors' D-PSGD": (DENSE, AL_DSGD, BASELINE),
    "standard D-PSGD": (DENSE, AL_DSGD, EVERY_EDGE),
    "MATCHA": (SPARSE, AL_DSGD, MATCHA),
    "MATCHA when added to it": (SPARSE, ON_MATCHA, MATCHA),
    "the control": (DENSE, AL_DSGD, CONTROL),
}
SPARSE_VERDICTS = {
    "Yes": "Larger on the sparse graph, where the baseline disconnects more workers",
    "No": "Not larger on the sparse graph",
    "Undecided": "Undecided",
}
MATCHA_VERDICTS = {
    "Yes": "it improves MATCHA",
    "No": f"its gain over MATCHA is below the pre-registered {MATCHA_NO} point",
    "Undecided": "its gain over MATCHA is undecided",
}
SINGLE_RUNS = "paper's network, 1 seed"
WITHOUT_RULE = f"{SINGLE_RUNS}, no pre-registered rule"


class Summary(NamedTuple):
    verdict: str = "Not measured"
    number: str = ""
    setting: str = ""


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


def summarize_bytes(levels: Levels) -> Summary | None:
    wins, numbers = {}, []
    for name, (ours, other) in compare_progress(levels).items():
        # The curves are noisy, so a saving must hold for both measures.
        costs = (ours.bytes_to_reach, other.bytes_to_reach), (ours.bytes_to_stay, other.bytes_to_stay)
        reach, stay = (round(divide_costs(*pair), 2) for pair in costs)
        wins[name] = max(reach, stay) < 1
        remark = "" if reach == stay else f" ({reach:.2f} to first reach it)"
        numbers.append(f"{stay:.2f} against {name}{remark}")
    number = f"ratio of the bytes to stay above a target accuracy: {', '.join(numbers)}"
    return Summary(name_wins(wins), number, WITHOUT_RULE) if wins else None


def divide_costs(ours: float, other: float) -> float:
    """Return the ratio of two numbers of bytes. NaN stands for a missed target, whose cost is infinite."""
    if math.isnan(ours):
        return math.inf
    return 0.0 if math.isnan(other) else ours / other


def summarize_speed(levels: Levels) -> Summary | None:
    gains = {
        name: round(ours.average_accuracy - other.average_accuracy, 1)
        for name, (ours, other) in compare_progress(levels).items()
    }
    if not gains:
        return None
    outcome = name_wins({name: gain > 0 for name, gain in gains.items()})
    numbers = ", ".join(f"{gain:+z.1f} against {name}" for name, gain in gains.items())
    return Summary(outcome, f"mean worker's accuracy, averaged over epochs: {numbers}", WITHOUT_RULE)


def recorded_gain(levels: Levels, level: str, label: str, baseline: str) -> float | None:
    """Return the mean worker's gain in percentage points, or None if one of the two runs is missing."""
    runs = {row.label: row.runs[0] for row in levels.get(level, [])}
    return mean_gain(runs[label], runs[baseline]) if {label, baseline} <= runs.keys() else None


def summarize_sparsity(levels: Levels) -> Summary | None:
    if (gain := recorded_gain(levels, SPARSE, AL_DSGD, BASELINE)) is None:
        return None
    number = f"{gain:+z.2f} for the mean worker"
    if (dense_gain := recorded_gain(levels, DENSE, AL_DSGD, BASELINE)) is not None:
        number += f", against {dense_gain:+z.2f} on the dense graph"
    setting = f"{SINGLE_RUNS}, conjectured baseline, two of five levels of sparsity"
    return Summary(SPARSE_VERDICTS[sparse_outcome(gain)], number, setting)


def summarize_matcha(levels: Levels) -> Summary | None:
    if (gain := recorded_gain(levels, SPARSE, ON_MATCHA, MATCHA)) is None:
        return None
    outcome = f"Runs on both; {MATCHA_VERDICTS[matcha_outcome(gain)]}"
    return Summary(outcome, f"{gain:+z.2f} for the mean worker, including rotation", SINGLE_RUNS)


SUMMARIES: dict[str, Callable[[Levels], Summary | None]] = {
    "C3": summarize_sparsity,
    "C6": summarize_bytes,
    "C7": summarize_speed,
    "C8": summarize_matcha,
}
FINAL_ACCURACY = ("final_accuracy", "--preset", "paper", "--show")
CURVES = ("tables", "--table", "full_size_curves")
#: The command that prints the numbers of each summary.
COMMANDS = {"C3": FINAL_ACCURACY, "C6": CURVES, "C7": CURVES, "C8": FINAL_ACCURACY}


def summarize_full_size(claim: str, root: Path) -> Summary | None:
    """Return the verdict on a claim, or None if the results folder lacks the full-size runs for it."""
    return SUMMARIES[claim](load_levels(root)) if claim in SUMMARIES else None
