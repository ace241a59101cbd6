"""The rules of docs/preregistration.md for the runs with the paper's network. Thresholds are in percent or points."""

from collections.abc import Callable, Mapping
from typing import NamedTuple

from aldsgd.records.listings import MissingRuns
from experiments.report.captions import listed
from experiments.report.paper.full_size import FullSizeRuns, accuracy_by_group_size
from experiments.report.paper.main_result import ANNOUNCED
from experiments.report.paper.main_seeds import exceeds
from experiments.study.measures import bytes_sent
from experiments.study.results import Results

#: The largest gain in an unsigned summary of the paper.
UPPER_END = 5.5
#: Size of a connected group -> the accuracy predicted for the authors' D-PSGD at 53.8 %, and its tolerance.
PREDICTED = {1: (82.8, 2), 2: (87.4, 1), 3: (89.4, 1)}
RECONNECTING, LEADERS = "From reconnecting the workers", "From the leaders"
_SINGLE_RUNS = "These verdicts use one run of each method (seed 0) with the paper's network and 200 epochs."
_CONJECTURE = "The paper's actual baseline is unknown, so this pairing of runs is our conjecture."


class Verdict(NamedTuple):
    """An outcome in a few words, and the sentences with the numbers that decide it."""

    outcome: str
    evidence: str

    def __str__(self) -> str:
        return f"{self.outcome}. {self.evidence}".rstrip()


NOT_ASKED = Verdict("Not asked", "The worst worker gains less than 2.4 points.")


def _within(value: float, expected: float, tolerance: float) -> bool:
    return not exceeds(abs(value - expected), tolerance)


def _outcome(*, yes: bool, no: bool) -> str:
    return "Yes" if yes else "No" if no else "Undecided"


def reproduction_outcome(worst: float, mean: float) -> str:
    """Return whether AL-DSGD's gains for the worst and for the mean worker reproduce the announced ones."""
    matches = _within(worst, ANNOUNCED["worst"], 1.5) and _within(mean, ANNOUNCED["mean"], 1.0)
    return "Yes" if matches else "No" if exceeds(2.4, worst) else "Partly"


def source_outcome(gain: float, control: float) -> str:
    """Return where the gain comes from, given the worst worker's gains with AL-DSGD and in the control."""
    if exceeds(2.4, gain):
        return NOT_ASKED.outcome
    return LEADERS if exceeds(gain - control, 1.5) else "Undecided" if exceeds(0.8 * gain, control) else RECONNECTING


def judge_reproduction(runs: FullSizeRuns) -> Verdict:
    worst, mean = runs.gain("al_dsgd", "worst"), runs.gain("al_dsgd", "mean")
    return Verdict(
        reproduction_outcome(worst, mean),
        f"AL-DSGD minus the baseline is {worst:+z.2f} points for the worst worker (announced: +{ANNOUNCED['worst']}) "
        f"and {mean:+z.2f} for the mean worker (announced: +{ANNOUNCED['mean']}).",
    )


def judge_source(runs: FullSizeRuns) -> Verdict:
    if judge_reproduction(runs).outcome == "No":
        return NOT_ASKED
    gain, control = runs.gain("al_dsgd", "worst"), runs.gain("control", "worst")
    return Verdict(
        source_outcome(gain, control),
        f"AL-DSGD minus the control is {gain - control:+z.2f} points for the worst worker, and the control gets "
        f"{100 * control / gain:z.0f} % of AL-DSGD's gain.",
    )


def judge_corrected_baseline(runs: FullSizeRuns) -> Verdict:
    worst = runs.accuracy("every_edge", "worst")
    outcome = _outcome(yes=not exceeds(92.4, worst), no=exceeds(91.65, worst))
    ratio = bytes_sent(runs["every_edge"]) / bytes_sent(runs["al_dsgd"])
    withdrawal = ' This withdraws the verdict "from reconnecting the workers".' if outcome == "No" else ""
    return Verdict(
        outcome,
        f"With every edge, D-PSGD's worst worker has {worst:.2f} % (AL-DSGD: {runs.accuracy('al_dsgd', 'worst'):.2f} "
        f"%), and it sends {ratio:.1f} times as many bytes as AL-DSGD.{withdrawal}",
    )


def judge_group_sizes(runs: FullSizeRuns) -> Verdict:
    measured = {size: 100 * accuracy for size, accuracy in accuracy_by_group_size(runs["sparse_baseline"]).items()}
    numbers = (
        f"{measured[size]:.2f} % for size {size} (predicted: {predicted} ± {tolerance})"
        for size, (predicted, tolerance) in PREDICTED.items()
    )
    return Verdict(
        "Yes" if all(_within(measured[size], *band) for size, band in PREDICTED.items()) else "No",
        f"With the authors' D-PSGD, the mean accuracy is {listed(numbers)}.",
    )


def judge_sparse_gain(runs: FullSizeRuns) -> Verdict:
    gain = runs.gain("sparse_al_dsgd")
    return Verdict(
        _outcome(yes=exceeds(gain, 3.25), no=exceeds(2.25, gain)),
        f"On three graphs, AL-DSGD minus the authors' D-PSGD is {gain:+z.2f} points for the mean worker (threshold: "
        f"3.25; predicted: 6.7; largest gain in an unsigned summary of the paper: {UPPER_END}).",
    )


def judge_matcha(runs: FullSizeRuns, name: str = "sparse_on_matcha") -> Verdict:
    gain = runs.gain(name)
    return Verdict(
        _outcome(yes=not exceeds(1.5, gain), no=exceeds(1.0, gain)),
        f"Including rotation, the mean worker gains {gain:+z.2f} points over MATCHA. The rule says yes from 1.5, and "
        "no below 1.0.",
    )


def judge_sparsest_matcha(runs: FullSizeRuns) -> Verdict:
    outcome, evidence = judge_matcha(runs, "sparsest_on_matcha")
    return Verdict(
        outcome,
        f"{evidence} This graph is disconnected, so MATCHA's optimisation problem is degenerate. We use the mixing "
        "weight α = 0.667, where the authors' code gives 0.41 to 0.45, depending on the solver.",
    )


def judge_upper_end(runs: FullSizeRuns) -> Verdict:
    gain = runs.gain("medium_al_dsgd")
    outcome, position = ("Yes", "within") if _within(gain, UPPER_END, 1.0) else ("No", "outside")
    return Verdict(
        outcome,
        f"On two graphs at 69.2 %, the mean worker gains {gain:+z.2f} points over the authors' D-PSGD, which is "
        f"{position} the pre-registered {UPPER_END} ± 1.0. This tests only compatibility, since we chose these graphs: "
        "our curve of group sizes has its maximum for two graphs there.",
    )


def judge_predicted_gains(runs: FullSizeRuns) -> Verdict:
    over_matcha, over_dpsgd = runs.gain("sparsest_on_matcha"), runs.gain("medium_al_dsgd")
    return Verdict(
        "Yes" if _within(over_matcha, 3.3, 1.0) and _within(over_dpsgd, 5.6, 1.0) else "No",
        f"The mean worker gains {over_matcha:+z.2f} points over MATCHA at 38.5 % (predicted: 3.3 ± 1.0), and "
        f"{over_dpsgd:+z.2f} over the authors' D-PSGD at 69.2 % (predicted: 5.6 ± 1.0).",
    )


def _apply(rules: Mapping[str, Callable[[FullSizeRuns], Verdict]], results: Results) -> list[str]:
    """Return each question with its verdict, or with the run that it still needs."""
    runs, paragraphs = FullSizeRuns.among(results.rows), []
    for question, judge in rules.items():
        try:
            paragraphs.append(f"{question} {judge(runs)}")
        except MissingRuns as error:
            paragraphs.append(f"{question} No verdict yet: {error}.")
    return paragraphs


def dense_graph_verdicts(results: Results) -> list[str]:
    """Return the verdicts of ``main_result`` on seed 0, from its results at preset paper."""
    rules = {
        "Does the result reproduce?": judge_reproduction,
        "Where does the gain come from?": judge_source,
        "Does correcting the baseline replace AL-DSGD?": judge_corrected_baseline,
    }
    return [*_apply(rules, results), f"{_SINGLE_RUNS} {_CONJECTURE}"]


def sparse_graph_verdicts(results: Results) -> list[str]:
    """Return the verdicts of ``final_accuracy`` from its results at preset paper."""
    rules: dict[str, Callable[[FullSizeRuns], Verdict]] = {
        "Does the size of a worker's connected group predict its accuracy?": judge_group_sizes,
        "Is the gain larger on the sparse graph (C3)?": judge_sparse_gain,
        "Does AL-DSGD improve MATCHA (C8)?": judge_matcha,
    }
    return [*_apply(rules, results), _SINGLE_RUNS]


def range_verdicts(results: Results) -> list[str]:
    """Return the verdicts of ``sparsity`` from its results at preset paper."""
    rules = {
        "Does AL-DSGD improve MATCHA on the sparsest graph?": judge_sparsest_matcha,
        "Does the upper end reproduce?": judge_upper_end,
        "Does the curve predict the gains?": judge_predicted_gains,
    }
    return [*_apply(rules, results), _SINGLE_RUNS]
