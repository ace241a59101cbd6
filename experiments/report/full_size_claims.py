"""The short verdicts on claims C3 and C6 to C8 from the runs with the paper's network."""

import math
from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import NamedTuple

from aldsgd.records.listings import MissingRuns
from experiments.report.paper.base_gains import ON_MATCHA
from experiments.report.paper.full_size import (
    MATCHA,
    MATCHA_NO,
    SPARSE_ANNOUNCED,
    matcha_outcome,
    mean_gain,
    sparse_outcome,
)
from experiments.report.paper.full_size_curves import (
    ALL_SOURCES,
    DENSE,
    MEDIUM,
    SPARSE,
    SPARSEST,
    Levels,
    Progress,
    load_levels,
    measure_progress,
)
from experiments.report.paper.gain_range import reproduces_upper_end
from experiments.report.paper.main_result import AL_DSGD, BASELINE, CONTROL
from experiments.shared.scales import LEVELS

#: The level of the graphs, and the labels of AL-DSGD and of its base algorithm.
_BASE_PAIRS = ((DENSE, AL_DSGD, BASELINE), (SPARSE, AL_DSGD, BASELINE), (SPARSE, ON_MATCHA, MATCHA))
_CONTROL_PAIR = (DENSE, AL_DSGD, CONTROL)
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


def _measure_pairs(levels: Levels, *pairs: tuple[str, str, str]) -> list[tuple[Progress, Progress]]:
    """Return the progress of both runs of each pair, or nothing if a run is missing."""
    progress = measure_progress(levels)
    if any((level, label) not in progress for level, *labels in pairs for label in labels):
        return []
    return [(progress[level, ours], progress[level, other]) for level, ours, other in pairs]


def summarize_bytes(levels: Levels) -> Summary | None:
    if not (pairs := _measure_pairs(levels, *_BASE_PAIRS)):
        return None
    reach = [round(divide_costs(ours.bytes_to_reach, base.bytes_to_reach), 2) for ours, base in pairs]
    stay = [round(divide_costs(ours.bytes_to_stay, base.bytes_to_stay), 2) for ours, base in pairs]
    # The curves are noisy, so a saving must hold for both measures.
    savings = sum(max(ratios) < 1 for ratios in zip(reach, stay, strict=True))
    if savings:
        outcome = f"It needs fewer bytes than its base algorithm in {savings} of {len(pairs)} comparisons"
    else:
        outcome = "No saving: the same bytes as its base algorithm" if set(stay) == {1} else "No saving"
    ratio = " to ".join(dict.fromkeys(f"{each:.2f}" for each in (min(stay), max(stay))))
    number = f"{ratio} times as many bytes until the accuracy stays above a target"
    return Summary(outcome, number, WITHOUT_RULE)


def divide_costs(ours: float, other: float) -> float:
    """Return the ratio of two numbers of bytes. NaN stands for a missed target, whose cost is infinite."""
    if math.isnan(ours):
        return math.inf
    return 0.0 if math.isnan(other) else ours / other


def summarize_speed(levels: Levels) -> Summary | None:
    if not (pairs := _measure_pairs(levels, _CONTROL_PAIR)):
        return None
    ((ours, control),) = pairs
    gain = round(ours.average_accuracy - control.average_accuracy, 1)
    outcome = "The leaders speed up training" if gain > 0 else "No speed-up from the leaders"
    number = f"{gain:+z.1f} points against the control, in the mean worker's accuracy averaged over all of training"
    return Summary(outcome, number, WITHOUT_RULE)


def recorded_gain(levels: Levels, level: str, label: str, baseline: str) -> float | None:
    """Return the mean worker's gain in percentage points, or None if one of the two runs is missing."""
    runs = {row.label: row.runs[0] for row in levels.get(level, [])}
    return mean_gain(runs[label], runs[baseline]) if {label, baseline} <= runs.keys() else None


def summarize_sparsity(levels: Levels) -> Summary | None:
    gains = [recorded_gain(levels, level, AL_DSGD, BASELINE) for level in (DENSE, MEDIUM, SPARSE)]
    dense, medium, sparse = gains
    if sparse is None:
        return None
    outcome, number = SPARSE_VERDICTS[sparse_outcome(sparse)], f"{sparse:+z.2f} for the mean worker"
    measured = sum(gain is not None for gain in gains)
    setting = f"{SINGLE_RUNS}, the baseline that we infer, {measured} of {len(LEVELS)} levels of sparsity"
    if dense is not None:
        number += f", against {dense:+z.2f} on the dense graph"
    if medium is not None:
        reproduces = "reproduces within 1 point" if reproduces_upper_end(medium) else "does not reproduce"
        reported = f"The largest gain in the paper's public summary, {SPARSE_ANNOUNCED} points,"
        outcome += f". {reported} {reproduces} on the medium graph"
        number += f"; {medium:+z.2f} on the medium graph"
        setting += "; we chose the medium graph because we predicted that gain there"
    return Summary(outcome, number, setting)


def summarize_matcha(levels: Levels) -> Summary | None:
    if (gain := recorded_gain(levels, SPARSE, ON_MATCHA, MATCHA)) is None:
        return None
    outcome = f"Runs on both. On the sparse graph, {MATCHA_VERDICTS[matcha_outcome(gain)]}"
    number = f"{gain:+z.2f} for the mean worker on the sparse graph"
    if (sparsest_gain := recorded_gain(levels, SPARSEST, ON_MATCHA, MATCHA)) is not None:
        outcome += f". On the sparsest, which is disconnected, {MATCHA_VERDICTS[matcha_outcome(sparsest_gain)]}"
        number += f" and {sparsest_gain:+z.2f} on the sparsest"
    return Summary(outcome, f"{number}, from the leaders and rotation together", SINGLE_RUNS)


SUMMARIES: dict[str, Callable[[Levels], Summary | None]] = {
    "C3": summarize_sparsity,
    "C6": summarize_bytes,
    "C7": summarize_speed,
    "C8": summarize_matcha,
}
_SPARSITY = ("sparsity", "--preset", "paper", "--show")
CURVES = ("tables", "--table", "full_size_curves")
#: The command that prints the numbers of each summary.
COMMANDS = {"C3": _SPARSITY, "C6": CURVES, "C7": CURVES, "C8": _SPARSITY}


def summarize_full_size(claim: str, root: Path) -> Summary | None:
    """Return the verdict on a claim, or None if the results folder lacks the full-size runs for it."""
    return SUMMARIES[claim](load_levels(root, ALL_SOURCES)) if claim in SUMMARIES else None


def _quote_gain(root: Path, *, level: str, method: str, baseline: str) -> str:
    if (gain := recorded_gain(load_levels(root, ALL_SOURCES), level, method, baseline)) is None:
        raise MissingRuns(f'this number needs seed 0 of "{method}" and "{baseline}" at {level} and preset paper')
    return f"{gain:+z.2f}"


#: The mean worker's gains that the README and the report quote.
NUMBERS: dict[str, Callable[[Path], str]] = {
    "gain at the upper end": partial(_quote_gain, level=MEDIUM, method=AL_DSGD, baseline=BASELINE),
    "gain over MATCHA on the sparsest graph": partial(_quote_gain, level=SPARSEST, method=ON_MATCHA, baseline=MATCHA),
}
