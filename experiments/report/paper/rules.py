"""The rules of docs/preregistration.md for the runs with the paper's network. Thresholds are in percent or points."""

from collections.abc import Callable, Mapping
from dataclasses import replace
from typing import NamedTuple

from aldsgd.records.listings import MissingRuns
from aldsgd.support.statistics import MIN_PAIRS, verdict
from aldsgd.tables.means import GAIN
from aldsgd.tables.setting import listed, span
from experiments.report.paper.full_size import ANNOUNCED, FURTHER_SEEDS, MAIN, DivergedRun, FullSizeRuns
from experiments.study.log import DEVICE_TOLERANCE

signed = GAIN.write
#: The largest gain in an unsigned summary of the paper.
UPPER_END = 5.5
#: Size of a connected group -> the accuracy predicted for the authors' D-PSGD at 53.8 %, and its tolerance.
PREDICTED = {1: (82.8, 2), 2: (87.4, 1), 3: (89.4, 1)}
RECONNECTING, LEADERS = "From reconnecting the workers", "From the leaders"
SOURCE_QUESTION, LEADERS_QUESTION = "Where does the gain come from?", "How much do the leaders add?"


class Verdict(NamedTuple):
    """An outcome in a few words, and the sentences with the numbers that decide it."""

    outcome: str
    evidence: str

    def __str__(self) -> str:
        return f"{self.outcome}. {self.evidence}".rstrip()


NOT_ASKED = Verdict("Not asked", "The worst worker gains less than 2.4 points.")


def exceeds(value: float, threshold: float) -> bool:
    """Return whether ``value > threshold``, without letting rounding error decide a tie."""
    return value > threshold + 1e-6


def _within(value: float, expected: float, tolerance: float) -> bool:
    return not exceeds(abs(value - expected), tolerance)


def _outcome(*, yes: bool, no: bool) -> str:
    return "Yes" if yes else "No" if no else "Undecided"


def reproduction_outcome(worst: float, mean: float) -> str:
    """Return whether AL-DSGD's gains for the worst and for the mean worker reproduce the announced ones."""
    matches = _within(worst, ANNOUNCED["worst"], 1.5) and _within(mean, ANNOUNCED["mean"], 1.0)
    return "Yes" if matches else "No" if exceeds(2.4, worst) else "Partly"


def judge_reproduction(runs: FullSizeRuns) -> Verdict:
    worst, mean = runs.gain("al_dsgd", "worst"), runs.gain("al_dsgd", "mean")
    return Verdict(
        reproduction_outcome(worst.mean, mean.mean),
        f"With {span([worst.n], 'seed')}, AL-DSGD minus the baseline is {signed(worst)} points for the worst worker "
        f"(announced: +{ANNOUNCED['worst']}) and {signed(mean)} for the mean worker (announced: +{ANNOUNCED['mean']}).",
    )


def _source(runs: FullSizeRuns, subject: str) -> Verdict:
    """The rule compares the worst worker's gains with AL-DSGD and in the control, so both have the same seeds."""
    gain, control = (runs.paired(*MAIN).gain(name, "worst") for name in ("al_dsgd", "control"))
    if exceeds(2.4, gain.mean):
        return NOT_ASKED
    otherwise = "Undecided" if exceeds(0.8 * gain.mean, control.mean) else RECONNECTING
    return Verdict(
        LEADERS if exceeds(gain.mean - control.mean, 1.5) else otherwise,
        f"{subject} worst worker gains {signed(control)} points, which is {100 * control.mean / gain.mean:z.0f} % of "
        "AL-DSGD's gain.",
    )


def judge_source(runs: FullSizeRuns) -> Verdict:
    is_asked = judge_reproduction(runs).outcome != "No"
    return _source(runs, "The control rotates without leaders, and its") if is_asked else NOT_ASKED


def judge_corrected_baseline(runs: FullSizeRuns) -> Verdict:
    runs = runs.paired("every_edge", "al_dsgd")
    worst, al_dsgd = (runs.accuracy(name, "worst").mean() for name in ("every_edge", "al_dsgd"))
    seeds = span([len(runs.seeds("every_edge"))], "seed")
    outcome = _outcome(yes=not exceeds(92.4, worst), no=exceeds(91.65, worst))
    ratio = runs.bytes_sent("every_edge") / runs.bytes_sent("al_dsgd")
    withdrawal = ' This withdraws the verdict "from reconnecting the workers".' if outcome == "No" else ""
    return Verdict(
        outcome,
        f"With every edge, D-PSGD's worst worker has {worst:.2f} % (AL-DSGD: {al_dsgd:.2f} %), and it sends "
        f"{ratio:.1f} times as many bytes as AL-DSGD. These two runs share {seeds}.{withdrawal}",
    )


def judge_group_sizes(runs: FullSizeRuns) -> Verdict:
    measured = runs.by_group_size("sparse_baseline")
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
        _outcome(yes=exceeds(gain.mean, 3.25), no=exceeds(2.25, gain.mean)),
        f"On three graphs, AL-DSGD minus the authors' D-PSGD is {signed(gain)} points for the mean worker "
        f"(threshold: 3.25; predicted: 6.7; largest gain in an unsigned summary of the paper: {UPPER_END}).",
    )


def judge_matcha(runs: FullSizeRuns, name: str = "sparse_on_matcha") -> Verdict:
    gain = runs.gain(name)
    return Verdict(
        _outcome(yes=not exceeds(1.5, gain.mean), no=exceeds(1.0, gain.mean)),
        f"Including rotation, the mean worker gains {signed(gain)} points over MATCHA. The rule says yes from 1.5, and "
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
    outcome, position = ("Yes", "within") if _within(gain.mean, UPPER_END, 1.0) else ("No", "outside")
    return Verdict(
        outcome,
        f"On two graphs at 69.2 %, the mean worker gains {signed(gain)} points over the authors' D-PSGD, which is "
        f"{position} the pre-registered {UPPER_END} ± 1.0. This tests only compatibility, since we chose these graphs: "
        "our curve of group sizes has its maximum for two graphs there.",
    )


def judge_predicted_gains(runs: FullSizeRuns) -> Verdict:
    over_matcha, over_dpsgd = runs.gain("sparsest_on_matcha"), runs.gain("medium_al_dsgd")
    return Verdict(
        "Yes" if _within(over_matcha.mean, 3.3, 1.0) and _within(over_dpsgd.mean, 5.6, 1.0) else "No",
        f"The mean worker gains {signed(over_matcha)} points over MATCHA at 38.5 % (predicted: 3.3 ± 1.0), and "
        f"{signed(over_dpsgd)} over the authors' D-PSGD at 69.2 % (predicted: 5.6 ± 1.0).",
    )


def judge_device(runs: FullSizeRuns) -> Verdict:
    is_cpu, differences = {run: points["device"].iloc[0] == "cpu" for run, points in runs.recorded.items()}, {}
    on_gpu = replace(runs, used=[run for run in runs.only(FURTHER_SEEDS).used if not is_cpu[run]])
    on_cpu = replace(runs, used=[run for run in runs.only([0]).used if is_cpu[run]])
    for name, text in zip(MAIN, ("the baseline", "AL-DSGD", "the control"), strict=True):
        if on_gpu.seeds(name) and on_cpu.seeds(name):
            differences[text] = on_gpu.accuracy(name).mean() - on_cpu.accuracy(name).mean()
    if not differences and runs.has_further_seeds:
        return Verdict("Not asked", "This compares further seeds on a GPU with seed 0 on a CPU.")
    if len(differences) < len(MAIN) and not runs.devices_disagree:
        raise MissingRuns("it needs a further seed of all three runs")
    numbers = listed(f"{difference:+z.2f} for {text}" for text, difference in differences.items())
    evidence = f"The mean worker differs from seed 0 by {numbers} (tolerance: {DEVICE_TOLERANCE} points)."
    if runs.devices_disagree:
        return Verdict("No", f"{evidence} The further seeds are therefore shown apart from seed 0.")
    return Verdict("Yes", f"{evidence} The seed changes with the device, so a smaller effect is not excluded.")


def judge_replication(runs: FullSizeRuns) -> Verdict:
    worst, mean = (runs.only(FURTHER_SEEDS).gain("al_dsgd", worker) for worker in ("worst", "mean"))
    return Verdict(
        reproduction_outcome(worst.mean, mean.mean),
        f"With {span([worst.n], 'further seed')}, AL-DSGD minus the baseline is {signed(worst)} points for the worst "
        f"worker and {signed(mean)} for the mean worker (predicted: +5.8 ± 0.7 and +2.2 ± 0.4).",
    )


def judge_further_source(runs: FullSizeRuns) -> Verdict:
    further = runs.only(FURTHER_SEEDS)
    return _source(further, f"With {span([len(further.seeds(*MAIN))], 'further seed')}, the control's")


def judge_leaders(runs: FullSizeRuns) -> Verdict:
    effect = runs.gain("al_dsgd", "worst", over="control")
    if effect.n == 1:
        raise MissingRuns("it needs a second seed")
    if effect.n < MIN_PAIRS:
        comparison = f"A smaller effect is possible; we call a method better or worse only with {MIN_PAIRS} seeds."
    else:
        comparison = f"AL-DSGD is {verdict(effect) or 'neither better nor worse'}."
    return Verdict(
        f"A gain of one point or more is {'excluded' if exceeds(1.0, effect.high) else 'not excluded'}",
        f"Over {effect.n} seeds, AL-DSGD minus the control is {signed(effect)} points for the worst worker "
        f"(predicted: -0.4 to +0.4). {comparison}",
    )


#: A question -> the function that answers it, or raises ``MissingRuns``.
Rules = Mapping[str, Callable[[FullSizeRuns], Verdict]]
DENSE_GRAPH: Rules = {
    "Does the result reproduce?": judge_reproduction,
    SOURCE_QUESTION: judge_source,
    "Does correcting the baseline replace AL-DSGD?": judge_corrected_baseline,
}
SPARSE_GRAPH: Rules = {
    "Does the size of a worker's connected group predict its accuracy?": judge_group_sizes,
    "Is the gain larger on the sparse graph (C3)?": judge_sparse_gain,
    "Does AL-DSGD improve MATCHA (C8)?": judge_matcha,
}
RANGE_OF_GAINS: Rules = {
    "Does AL-DSGD improve MATCHA on the sparsest graph?": judge_sparsest_matcha,
    "Does the upper end reproduce?": judge_upper_end,
    "Does the curve predict the gains?": judge_predicted_gains,
}
FURTHER: Rules = {
    "Does the GPU train the same thing?": judge_device,
    "Does the gain replicate?": judge_replication,
    "Where does it come from?": judge_further_source,
    LEADERS_QUESTION: lambda runs: judge_leaders(runs.only([0, *FURTHER_SEEDS])),
}


def apply(rules: Rules, runs: FullSizeRuns) -> dict[str, Verdict]:
    """Return each question's verdict, or the run that it still needs."""
    verdicts = {}
    for question, judge in rules.items():
        try:
            verdicts[question] = judge(runs)
        except DivergedRun as error:
            verdicts[question] = Verdict(f"No verdict: {error}", "")
        except MissingRuns as error:
            verdicts[question] = Verdict(f"No verdict yet: {error}", "")
    return verdicts
