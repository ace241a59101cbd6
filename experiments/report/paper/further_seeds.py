"""The four rules of docs/preregistration.md for further seeds of the main experiment. Differences are in points."""

from collections.abc import Callable

from aldsgd.records.listings import MissingRuns
from aldsgd.support.errors import amount
from aldsgd.support.statistics import MIN_PAIRS, Interval, verdict
from aldsgd.tables.words import listed
from experiments.report.paper import rules, wording
from experiments.report.paper.main_seeds import DEVICE_TOLERANCE, MainSeeds, exceeds
from experiments.report.paper.rules import Verdict

#: The effect of the leaders on the worst worker that the last rule tries to exclude.
LEADER_EFFECT = 1.0
LEADERS_QUESTION = "How much do the leaders add?"
_NAMES = {"baseline": "the baseline", "al_dsgd": "AL-DSGD", "control": "the control"}
_WAITING = "no further seed has all the runs of this rule"


def _required(gain: Interval | None) -> Interval:
    if gain is None:
        raise MissingRuns(_WAITING)
    return gain


def judge_device(seeds: MainSeeds) -> Verdict:
    differences = seeds.gpu_minus_cpu()
    if not differences and seeds.further.has_runs:
        return Verdict("Not asked", "This compares further seeds on a GPU with seed 0 on a CPU.")
    if len(differences) < len(_NAMES) and not seeds.devices_disagree:
        raise MissingRuns(_WAITING)
    numbers = listed(f"{difference:+z.2f} for {_NAMES[name]}" for name, difference in differences.items())
    evidence = f"The mean worker differs from seed 0 by {numbers} (tolerance: {DEVICE_TOLERANCE} points)."
    if seeds.devices_disagree:
        return Verdict("No", f"{evidence} The further seeds are therefore shown apart from seed 0.")
    return Verdict("Yes", f"{evidence} The seed changes with the device, so a smaller effect is not excluded.")


def judge_replication(seeds: MainSeeds) -> Verdict:
    worst, mean = (_required(seeds.further.gain("al_dsgd", worker)) for worker in ("worst", "mean"))
    return Verdict(
        rules.reproduction_outcome(worst.mean, mean.mean),
        f"With {amount(worst.n, 'further seed')}, AL-DSGD minus the baseline is {wording.signed(worst)} points for "
        f"the worst worker and {wording.signed(mean)} for the mean worker (predicted: +5.8 ± 0.7 and +2.2 ± 0.4).",
    )


def judge_source(seeds: MainSeeds) -> Verdict:
    """The rule compares two gains, so both are taken over the same seeds."""
    complete = seeds.only(seeds.further.complete_seeds)
    gain, control = (_required(complete.gain(name, "worst")) for name in ("al_dsgd", "control"))
    outcome = rules.source_outcome(gain.mean, control.mean)
    if outcome == rules.NOT_ASKED.outcome:
        return rules.NOT_ASKED
    return Verdict(
        outcome,
        f"With {amount(gain.n, 'further seed')}, the control's worst worker gains {wording.signed(control)} points, "
        f"which is {100 * control.mean / gain.mean:z.0f} % of AL-DSGD's gain.",
    )


def judge_leaders(seeds: MainSeeds) -> Verdict:
    effect = _required(seeds.gain("al_dsgd", "worst", over="control"))
    if effect.n == 1:
        raise MissingRuns(_WAITING)
    is_excluded = exceeds(LEADER_EFFECT, effect.high)
    if effect.n < MIN_PAIRS:
        comparison = f"A smaller effect is possible; we call a method better or worse only with {MIN_PAIRS} seeds."
    else:
        comparison = f"AL-DSGD is {verdict(effect) or 'neither better nor worse'}."
    return Verdict(
        f"A gain of one point or more is {'excluded' if is_excluded else 'not excluded'}",
        f"Over {effect.n} seeds, AL-DSGD minus the control is {wording.signed(effect)} points for the worst worker "
        f"(predicted: -0.4 to +0.4). {comparison}",
    )


RULES: dict[str, Callable[[MainSeeds], Verdict]] = {
    "Does the GPU train the same thing?": judge_device,
    "Does the gain replicate?": judge_replication,
    "Where does it come from?": judge_source,
    LEADERS_QUESTION: judge_leaders,
}


def answer(question: str, seeds: MainSeeds) -> Verdict:
    """Return the verdict on one of ``RULES``, which may be that its runs are missing."""
    try:
        return RULES[question](seeds)
    except MissingRuns:
        return Verdict(rules.WAITING, "")
