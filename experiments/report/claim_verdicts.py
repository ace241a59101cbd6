"""The verdict and the evidence for each of the paper's claims, for the table `claim_verdicts`."""

import re
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import NamedTuple

from aldsgd.graphs.paper import PAPER
from aldsgd.support.commands import call
from aldsgd.support.errors import amount
from aldsgd.support.statistics import MIN_PAIRS, Interval
from aldsgd.support.statistics import verdict as verdict_of
from experiments.report.captions import span
from experiments.report.claims import Measure, judge
from experiments.report.full_size_claims import COMMANDS, summarize_full_size
from experiments.report.paper import base_gains, equal_rates, main_result, wording
from experiments.report.primary_comparisons import NO_GAIN, ON_MATCHA, ONE, THREE, points
from experiments.report.runs import REFERENCE, Runs, experiment
from experiments.report.statements import REFUTED, UNTESTED
from experiments.report.tables.theory_floor import FLOOR_TESTS, floor_cases, floor_summary, recorded_floors
from experiments.shared.rates import OWN_RATES
from experiments.shared.trials import AUTHORS, EQUAL_TERMS
from experiments.study.catalogue import load_study
from experiments.study.results import MEASURES, Row

NOT_MEASURED = "Not measured."
PENDING = "No verdict yet: it needs runs of the baseline and of AL-DSGD with the paper's network."
REPRODUCED = {"yes": "Reproduced", "partly": "Partly reproduced", "no": "Not reproduced"}


class Finding(NamedTuple):
    """What one row of the table says."""

    verdict: str
    evidence: str
    command: str


def accuracy_gain(root: Path, worker: str) -> Finding:
    """Claims C1 (worker "mean") and C2 (worker "worst"), by the rules of docs/preregistration.md."""
    study = load_study("main_result")
    rows = {preset: main_result.preregistered_rows(study.load(root, preset)) for preset in ("paper", "mid", "long")}
    verdict, evidence = PENDING, [f"Gain of the {worker} worker over the authors' D-PSGD on graph A."]
    if gains := main_result.preregistered_gains(rows["paper"]):
        source = main_result.source_verdict(gains)
        outcome = REPRODUCED[main_result.reproduction_verdict(gains)]
        verdict = f"{outcome} against our conjectured baseline (C1 and C2 are judged together)."
        if source in ("undecided", main_result.NEEDS_CONTROL):
            verdict += f" The source of the gain is {source}."
        elif source is not None:
            verdict += f" The gain comes {source}."
    for preset, network in (("paper", "Paper's network"), ("mid", "Small network"), ("long", "Small network")):
        if gains_text := _gains_over_baseline(rows[preset], worker):
            evidence.append(f"{network}, {rows[preset][main_result.BASELINE].config.epochs} epochs: {gains_text}.")
    if len(evidence) == 1:
        evidence = []
    if standard := _gains_over_standard_dpsgd(root, worker):
        evidence.append(f"Over standard D-PSGD on the 53.8 % graph, AL-DSGD on three graphs gains {standard}.")
    command = f"`{call('main_result')}`, `{call('final_accuracy')}`"
    return Finding(verdict, " ".join(evidence) or NOT_MEASURED, command)


def _with_seeds(gain: Interval) -> str:
    return f"{points(gain)} ({amount(gain.n, 'seed')})"


def _gains_over_baseline(rows: dict[str, Row], worker: str) -> str:
    """The gains of AL-DSGD and of the control in one preset; empty if neither is recorded."""
    names = {main_result.AL_DSGD: "AL-DSGD", main_result.CONTROL: "the control"}
    gains = {name: rows[label].minus(rows[main_result.BASELINE], MEASURES[worker]) for label, name in names.items()}
    if not any(gains.values()):
        return ""
    return ", ".join(f"{name} {_with_seeds(gain) if gain else 'not recorded'}" for name, gain in gains.items())


def _gains_over_standard_dpsgd(root: Path, worker: str) -> str:
    """The small network's gains after 20 and after 200 epochs; empty if neither is recorded."""
    short, long = (experiment(root, f"final_accuracy.{preset}") for preset in ("mid", "long"))
    texts = []
    for runs in (short.under(OWN_RATES), long):
        ours = runs.select(variant=THREE)
        if gain := ours.less(runs.select(variant=REFERENCE), worker):
            texts.append(f"{_with_seeds(gain)} after {ours.field('epochs')[0]} epochs")
    return " and ".join(texts) + " with the small network" if texts else ""


def convergence_rate(root: Path) -> Finding:
    """Claim C4, with one verdict for each setting."""
    tables, verdicts = recorded_floors(root), []
    for test in FLOOR_TESTS:
        if test.table not in tables:
            verdicts.append(f"{test.setting}, it is not measured.")
            continue
        words = [case.word for case in floor_cases(tables[test.table], test.control)[test.method]]
        if REFUTED in words:
            outcome = f"the claim fails on {words.count(REFUTED)} of {len(words)} test problems"
        else:
            outcome = "it is undecided" if UNTESTED in words else "we found no contradiction"
        verdicts.append(f"{test.setting}, {outcome}.")
    limitation = (
        "We had no access to the paper's full text, so the theorem's setting comes from summaries. Its assumptions may "
        "exclude these problems."
    )
    explanation = "The claim needs the squared gradient to vanish with the learning rate; we extrapolate its limit."
    command = ", ".join(f"`{call(test.script)}`" for test in FLOOR_TESTS)
    if not tables:
        return Finding(NOT_MEASURED, NOT_MEASURED, command)
    evidence = f"{explanation} {floor_summary(tables)} See [THEORY.md](THEORY.md#the-gradient-floor-claim-c4)."
    return Finding(" ".join([*verdicts, limitation]), evidence, command)


class Measures:
    """The measures of one claim that were taken, looked up by their names or the start of them."""

    def __init__(self, measures: Sequence[Measure], preset: str | None) -> None:
        self.taken = [measure for measure in measures if measure.real is not None or measure.shown]
        self.preset = preset

    def find(self, start: str) -> Measure | None:
        matches = [measure for measure in self.taken if measure.what.startswith(start)]
        return next((measure for measure in matches if measure.what == start), matches[0] if matches else None)

    def verdict(self, start: str) -> str:
        measure = self.find(start)
        word = judge(measure, measure.real, self.preset) if measure else "not measured"
        return word.removeprefix(f"at {self.preset} scale: ")

    def value(self, start: str) -> str:
        measure = self.find(start)
        return (measure.shown or str(points(measure.real))) if measure else "(not measured)"


def _sparsity(measures: Measures) -> tuple[str, str]:
    levels = [measure.what for measure in measures.taken if re.fullmatch(r"gain at [\d.]+ %", measure.what)]
    gains = " and ".join(f"{measures.value(level)} {level.removeprefix('gain ')}" for level in levels)
    verdict = measures.verdict("")
    if verdict == NO_GAIN:
        verdict = (
            "the leaders cost less accuracy on sparse graphs, but we find no gain for the worst worker there. The "
            "pre-registered rule counts this smaller cost as 'better', but we changed the rule after the runs so that "
            "it no longer does"
        )
    evidence = f"On the same three graphs, the leaders change the worst worker's accuracy by {gains}."
    return f"{verdict}.", f"{evidence} The difference, sparse minus dense, is {measures.value('')}."


def with_rotation(finding: Finding, runs: Runs) -> Finding:
    """Add to claim C3 the gain of the whole method, leaders and rotation together, over D-PSGD on one graph."""
    gains = {}
    for level in PAPER:
        al_dsgd = runs.select(graph=f"paper:{level}", family=ONE, graphs=3)
        if gain := al_dsgd.less(runs.select(graph=f"paper:{level}", family=REFERENCE, graphs=1), "worst"):
            gains[level] = gain
    if len(gains) < 2:
        return finding
    whole = " and ".join(f"{points(gain)} at {level} %" for level, gain in gains.items())
    evidence = f"With leaders and rotation together, the worst worker gains {whole} over D-PSGD on one graph."
    densest, *_, sparsest = gains.values()
    verdict = finding.verdict
    if sparsest.low > max(0, densest.high):
        verdict += " With rotation included, AL-DSGD does gain most on the sparsest graph."
    return finding._replace(verdict=verdict, evidence=f"{evidence} {finding.evidence}")


def with_all_levels(finding: Finding, root: Path) -> Finding:
    """Add to claim C3 the small ResNet's gains, which cover every level of sparsity at one learning rate."""
    results = base_gains.load(root, "sparsity")
    authors = base_gains.gains_by_level(results, AUTHORS, "worst")
    equal_terms = base_gains.gains_by_level(results, EQUAL_TERMS, "worst")
    if min(len(authors), len(equal_terms)) < len(PAPER):
        return finding
    smallest, *_, largest = sorted(authors, key=lambda level: authors[level].mean)
    mean_gains = base_gains.gains_by_level(results, AUTHORS, "mean")
    smallest_for_mean = min(mean_gains, key=lambda level: mean_gains[level].mean)
    losses = sum(gain.mean < 0 for gain in equal_terms.values())
    seeds = span(gain.n for gain in (*authors.values(), *equal_terms.values()))
    verdict = (
        "This small network is the CNN. With the small ResNet, the gain over the authors' D-PSGD is smallest at "
        f"{smallest} for the worst worker and at {smallest_for_mean} for the mean worker. AL-DSGD is on average behind "
        f"standard D-PSGD on the same graphs at {losses} of {len(PAPER)} levels."
    )
    evidence = (
        f"With the small ResNet and one shared learning rate ({seeds} seeds), the worst worker gains "
        f"{points(authors[largest])} at {largest} and {points(authors[smallest])} at {smallest} over the authors' "
        "D-PSGD on graph A. At 38.5 %, the authors' schedule leaves one worker isolated even with rotation. Table "
        "`sparsity_gains` has every level."
    )
    return Finding(
        f"{finding.verdict} {verdict}", f"{finding.evidence} {evidence}", f"{finding.command}, `{call('sparsity')}`"
    )


def _neighbours(measures: Measures) -> tuple[str, str]:
    verdicts = dict.fromkeys(measures.verdict(measure.what) for measure in measures.taken)
    return " or ".join(verdicts) + ".", " ".join(f"{measure.what}: {measure.shown}." for measure in measures.taken)


def _communication(measures: Measures) -> tuple[str, str]:
    to_target, at_equal_bytes = THREE, f"{THREE}, minus MATCHA"
    verdict = f"against D-PSGD, {measures.verdict(to_target)}; against MATCHA, {measures.verdict(at_equal_bytes)}."
    evidence = (
        "Both verdicts are for AL-DSGD on D-PSGD with three graphs. We count the bytes needed to reach 95 % of the "
        "accuracy at which D-PSGD's curve ends, on the test images that are evaluated during training. AL-DSGD differs "
        f"from D-PSGD by {measures.value(to_target)} percent. MATCHA can train for twice the epochs with the same "
        f"bytes. The mean worker's accuracy then differs from MATCHA's by {measures.value(at_equal_bytes)} points for "
        f"AL-DSGD and by {measures.value('D-PSGD, minus MATCHA')} points for D-PSGD. AL-DSGD on MATCHA sends as many "
        "models per step as MATCHA, so it saves bytes over MATCHA only where it learns faster (see C7)."
    )
    if measures.preset == "mid":
        evidence += (
            " Each method has its tuned learning rate here, and D-PSGD uses one graph. Table `equal_rates` counts the "
            "bytes with the same graphs and learning rate."
        )
    return verdict, evidence


def _speed(measures: Measures) -> tuple[str, str]:
    dpsgd, matcha = f"{THREE}, minus D-PSGD", f"{THREE}, minus MATCHA"
    against_dpsgd = measures.verdict(dpsgd)
    evidence = (
        "Speed is measured as the mean worker's accuracy, averaged over all epochs except the last. "
        f"AL-DSGD on three graphs gains {measures.value(dpsgd)} "
        f"over D-PSGD and {measures.value(matcha)} over MATCHA, but D-PSGD without leaders gains "
        f"{measures.value('D-PSGD, minus MATCHA')} over MATCHA. D-PSGD and MATCHA each use one graph here."
    )
    if measures.find(tuned := f"{dpsgd}, each at its own rate"):
        against_dpsgd = (
            f"{measures.verdict(tuned)} at the tuned learning rates (the pre-registered comparison) and "
            f"{against_dpsgd} at a shared one"
        )
        on_matcha = f"{ON_MATCHA}, minus MATCHA"
        evidence += (
            " These runs share one learning rate. With each method's learning rate tuned for its final accuracy, the "
            f"gain over D-PSGD is {measures.value(tuned)} (table `primary`). AL-DSGD on MATCHA gains "
            f"{measures.value(on_matcha)} over MATCHA at the shared learning rate, and "
            f"{measures.value(f'{on_matcha}, each at its own rate')} at the tuned ones. A larger learning rate gives a "
            "lower accuracy until the schedule reduces it, which affects both tuned comparisons."
        )
    return f"against D-PSGD, {against_dpsgd}; against MATCHA, {measures.verdict(matcha)}.", evidence


def with_same_graphs(finding: Finding, root: Path) -> Finding:
    """Add to claim C7 how often AL-DSGD is slower than a D-PSGD with the same graphs and learning rate."""
    gains = [
        gain
        for name, al_dsgd, dpsgd in equal_rates.pairs(root)
        if name == equal_rates.RECOMMENDED and (gain := al_dsgd.less(dpsgd, "area")) and gain.n >= MIN_PAIRS
    ]
    if not gains:
        return finding
    slower, faster = sum(gain.high < 0 for gain in gains), sum(gain.low > 0 for gain in gains)
    return finding._replace(
        verdict=f"{finding.verdict} Against D-PSGD on the same three graphs, AL-DSGD is worse at {slower} and better "
        f"at {faster} of {amount(len(gains), 'shared learning rate')} (table `equal_rates`)."
    )


def _both_bases(measures: Measures) -> tuple[str, str]:
    verdict = f"on D-PSGD, {measures.verdict(ONE)}; on MATCHA, {measures.verdict(ON_MATCHA)}."
    evidence = (
        f"AL-DSGD runs on both. The leaders change the worst worker's accuracy by {measures.value(ONE)} on D-PSGD "
        f"and by {measures.value(ON_MATCHA)} on MATCHA. Whether these differences are significant depends on the "
        "learning rates (tables `same_graphs` and `half_rates`)."
    )
    return verdict, evidence


def with_rotating_matcha(finding: Finding, root: Path) -> Finding:
    """Add to claim C8 what the leaders change when both AL-DSGD and MATCHA rotate their graphs."""
    results = base_gains.load(root, "final_accuracy")
    gains = base_gains.recorded_gains(results, base_gains.ON_MATCHA, EQUAL_TERMS, "worst")
    if not gains:
        return finding
    verdicts = [
        f"{verdict_of(gain) or 'no difference found'} on {wording.dataset_of(row.config)}"
        for row, gain in gains
        if gain.n >= MIN_PAIRS
    ]
    verdict = ""
    if verdicts:
        verdict = (
            " In a comparison that we did not pre-register, on MATCHA with three graphs and a shared learning rate: "
            f"{' and '.join(verdicts)}."
        )
    changes = " and ".join(f"{_with_seeds(gain)} on {wording.dataset_of(row.config)}" for row, gain in gains)
    evidence = (
        " When MATCHA and AL-DSGD on it both rotate three graphs and share one learning rate, the leaders change the "
        f"worst worker's accuracy by {changes} (table `dataset_gains`)."
    )
    return Finding(
        finding.verdict + verdict, finding.evidence + evidence, f"{finding.command}, `{call('final_accuracy')}`"
    )


def with_short_matcha_runs(finding: Finding, root: Path) -> Finding:
    """Add to claim C8 how often the leaders change MATCHA significantly in the short runs of `sparsity`."""
    runs = experiment(root, "sparsity.cpu")
    gains = [
        runs.of(label).less(runs.of(label.removeprefix("AL-DSGD on ")), "worst")
        for label in runs.labels
        if label.startswith(base_gains.ON_MATCHA)
    ]
    verdicts = [verdict_of(gain) for gain in gains if gain and gain.n >= MIN_PAIRS]
    if not verdicts:
        return finding
    evidence = (
        " In much shorter runs with the small CNN, the leaders make MATCHA's worst worker significantly better in "
        f"{verdicts.count('better')} and worse in {verdicts.count('worse')} of {amount(len(verdicts), 'setting')}, "
        "without a correction for multiple comparisons (table `sparsity.cpu`)."
    )
    return finding._replace(evidence=finding.evidence + evidence)


def with_full_size(finding: Finding, claim: str, root: Path) -> Finding:
    """Put the result with the paper's network, if there is one, before those of the other runs."""
    if (summary := summarize_full_size(claim, root)) is None:
        return finding
    verdict, evidence = f"{summary.verdict} ({summary.setting}).", f"Paper's network, {summary.number}."
    command = f"`{call(*COMMANDS[claim])}`"
    if finding.verdict.startswith(NOT_MEASURED):
        return Finding(verdict, evidence, command)
    return Finding(
        f"{verdict} {finding.verdict}", f"{evidence} Other runs: {finding.evidence}", f"{command}, {finding.command}"
    )


#: The claims that training runs decide -> (verdict, evidence) from their measures.
WORDING: dict[str, Callable[[Measures], tuple[str, str]]] = {
    "C3": _sparsity,
    "C5": _neighbours,
    "C6": _communication,
    "C7": _speed,
    "C8": _both_bases,
}


def from_measures(name: str, measures: Measures, setting: str, command: str) -> Finding:
    """A claim that the runs of one experiment decide. ``setting`` describes those runs."""
    if not measures.taken or measures.preset is None:
        return Finding(NOT_MEASURED, NOT_MEASURED, command)
    if name in WORDING:
        verdict, evidence = WORDING[name](measures)
    else:  # a claim of a user's own study
        verdict, evidence = f"{measures.verdict('')}.", f"{measures.taken[0].what}: {measures.value('')}."
    if measures.preset != "paper" and measures.taken[0].counted is None:
        verdict = f"Small network: {verdict}"
    return Finding(verdict[0].upper() + verdict[1:], f"{evidence} Setting: {setting}", command)
