"""The verdicts of the five further runs with the paper's network, by the rules of docs/preregistration.md."""

from collections.abc import Callable
from statistics import fmean
from typing import NamedTuple

from aldsgd.records.runs import Run
from experiments.report.captions import listed
from experiments.report.paper import main_result
from experiments.report.paper.base_gains import ON_DPSGD, ON_MATCHA
from experiments.report.paper.communication import bytes_sent
from experiments.report.paper.main_result import AL_DSGD, EVERY_EDGE, exceeds
from experiments.shared.setups.paper import islands
from experiments.shared.trials import AUTHORS
from experiments.study.results import Results, Row, mean_worker, worst_worker


class Band(NamedTuple):
    """A predicted accuracy in percent, and its tolerance in points."""

    centre: float
    tolerance: float


# The labels of the two base algorithms on the sparse graph.
SPARSE_BASELINE, MATCHA = "D-PSGD", "MATCHA"
# The pre-registered thresholds, in percent or in percentage points.
CORRECTED_YES, CORRECTED_NO = 92.4, 91.65
SPARSE_YES, SPARSE_NO = 3.25, 2.25
MATCHA_YES, MATCHA_NO = 1.5, 1.0
#: The gain on the sparse graph that our curve predicts, and the one in the paper's public summary.
SPARSE_PREDICTED, SPARSE_ANNOUNCED = 6.7, 5.5
#: Size of a connected group -> the prediction for the authors' D-PSGD on graph A at 53.8 %.
PREDICTED = {1: Band(82.8, 2), 2: Band(87.4, 1), 3: Band(89.4, 1)}
SINGLE_RUNS_NOTE = "The verdicts use one run of each method (seed 0) with the paper's network and 200 epochs."


def fitted_accuracy(group_size: float) -> float:
    """Return the accuracy (%) on the curve from which the predictions were made."""
    return 100 - 12.64 * (group_size / 2) ** -0.443


def accuracy_by_group_size(run: Run) -> dict[int, float]:
    """Return size of a connected group -> the mean final accuracy of the workers in groups of that size."""
    accuracies, groups = run.ends("test_accuracy"), islands(run.config)
    return {
        size: fmean(accuracies[worker] for group in groups if len(group) == size for worker in group)
        for size in sorted(set(map(len, groups)))
    }


def name_outcome(*, yes: bool, no: bool) -> str:
    return "Yes" if yes else "No" if no else "Undecided"


def mean_gain(run: Run, baseline: Run) -> float:
    """Return the gain of the mean worker, in percentage points."""
    return 100 * (mean_worker(run) - mean_worker(baseline))


def sparse_outcome(gain: float) -> str:
    return name_outcome(yes=exceeds(gain, SPARSE_YES), no=exceeds(SPARSE_NO, gain))


def matcha_outcome(gain: float) -> str:
    return name_outcome(yes=not exceeds(MATCHA_YES, gain), no=exceeds(MATCHA_NO, gain))


def judge_corrected_baseline(corrected: Run, al_dsgd: Run) -> str:
    worst = 100 * worst_worker(corrected)
    outcome = name_outcome(yes=not exceeds(CORRECTED_YES, worst), no=exceeds(CORRECTED_NO, worst))
    rule = "" if outcome == "Yes" else f" The pre-registered threshold for yes is {CORRECTED_YES} %."
    answer = (
        f"{outcome}. With every edge, D-PSGD's worst worker has {worst:.2f} % (AL-DSGD: "
        f"{100 * worst_worker(al_dsgd):.2f} %), and it sends {bytes_sent(corrected) / bytes_sent(al_dsgd):.1f} times "
        f"as many bytes as AL-DSGD.{rule}"
    )
    return f'{answer} This withdraws the verdict "from reconnecting the workers".' if outcome == "No" else answer


def judge_group_sizes(baseline: Run) -> str:
    measured = {size: 100 * accuracy for size, accuracy in accuracy_by_group_size(baseline).items()}
    missed = any(exceeds(abs(measured[size] - band.centre), band.tolerance) for size, band in PREDICTED.items())
    numbers = (
        f"{measured[size]:.2f} % for size {size} (predicted: {band.centre} ± {band.tolerance})"
        for size, band in PREDICTED.items()
    )
    return f"{'No' if missed else 'Yes'}. With the authors' D-PSGD, the mean accuracy is {listed(numbers)}."


def judge_sparse_gain(al_dsgd: Run, baseline: Run) -> str:
    gain = mean_gain(al_dsgd, baseline)
    outcome = sparse_outcome(gain)
    rule = "" if outcome == "Yes" else f" The pre-registered threshold for yes is {SPARSE_YES} points."
    return (
        f"{outcome}. AL-DSGD minus the authors' D-PSGD is {gain:+z.2f} points for the mean worker (our run on the "
        f"dense graph: +{SPARSE_NO}; predicted: +{SPARSE_PREDICTED}; the paper's public summary: +{SPARSE_ANNOUNCED})."
        f"{rule}"
    )


def matcha_threshold(gain: float) -> str:
    """Return the words that place a gain over MATCHA relative to the pre-registered thresholds."""
    return {
        "Yes": f"reaches the pre-registered threshold of {MATCHA_YES} points",
        "No": f"is below the pre-registered threshold of {MATCHA_NO} point",
        "Undecided": f"is between the pre-registered thresholds of {MATCHA_NO} and {MATCHA_YES} points",
    }[matcha_outcome(gain)]


def judge_matcha_gain(al_dsgd: Run, matcha: Run) -> str:
    gain = mean_gain(al_dsgd, matcha)
    return (
        f"{matcha_outcome(gain)}. The mean worker's gain of {gain:+z.2f} points over MATCHA, including rotation, "
        f"{matcha_threshold(gain)}."
    )


def select_rows(results: Results, *labels: str) -> list[Row]:
    """Return the rows with these labels from the block of the pre-registered runs."""
    by_label = {
        row.label: row for row in results.rows if (row.trial.comparison, row.config.dataset) == (AUTHORS, "cifar10")
    }
    return [by_label[label] for label in labels]


def apply_rule(results: Results, judge: Callable[..., str], *labels: str) -> str:
    """Judge seed 0 of the rows with these labels, or name the runs that are missing."""
    rows = select_rows(results, *labels)
    if missing := [f'"{row.label}" ({row.config.key})' for row in rows if 0 not in row.runs]:
        return f"No verdict yet: it needs seed 0 of {listed(missing)}."
    return judge(*(row.runs[0] for row in rows))


def dense_graph_verdicts(results: Results) -> list[str]:
    """Return the verdicts of ``main_result`` from its results at preset paper."""
    *answers, note = main_result.verdicts(results)
    if answers:
        answer = apply_rule(results, judge_corrected_baseline, EVERY_EDGE, AL_DSGD)
        answers.append(f"Does correcting the baseline replace AL-DSGD? {answer}")
    return [*answers, note]


def sparse_graph_verdicts(results: Results) -> list[str]:
    """Return the verdicts of ``final_accuracy`` from its results at preset paper."""
    group_sizes = apply_rule(results, judge_group_sizes, SPARSE_BASELINE)
    sparse_gain = apply_rule(results, judge_sparse_gain, ON_DPSGD, SPARSE_BASELINE)
    matcha_gain = apply_rule(results, judge_matcha_gain, ON_MATCHA, MATCHA)
    return [
        f"Does the size of a worker's connected group predict its accuracy? {group_sizes}",
        f"Is the gain larger on the sparse graph (C3)? {sparse_gain}",
        f"Does AL-DSGD improve MATCHA (C8)? {matcha_gain}",
        SINGLE_RUNS_NOTE,
    ]
