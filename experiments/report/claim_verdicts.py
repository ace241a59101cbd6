"""The table of CLAIMS.md: for each claim a verdict, the deciding numbers and the setting."""

from collections.abc import Callable
from pathlib import Path
from typing import NamedTuple

from aldsgd.records.listings import MissingRuns
from experiments.report.cells import Table
from experiments.report.claims import count_neighbours
from experiments.report.paper import rules
from experiments.report.paper.full_size import FullSizeRuns
from experiments.report.paper.full_size_curves import judge_bytes, judge_speed
from experiments.report.paper.rules import Verdict
from experiments.report.statements import REFUTED
from experiments.report.tables.theory_floor import FLOOR_TESTS, floor_cases, recorded_floors

_MATCHES = {"Yes": "The gain matches", "Partly": "The gain partly matches", "No": "The gain does not match"}
_LARGER = {"Yes": "Larger on sparser graphs, where the baseline disconnects more workers", "No": "Not larger"}
_IMPROVES = {"Yes": "it improves MATCHA", "No": "it does not improve MATCHA", "Undecided": "its gain is undecided"}
_SINGLE_RUNS = "Paper's network, 1 seed"
_WITHOUT_RULE = f"{_SINGLE_RUNS}, no pre-registered rule"


class Claim(NamedTuple):
    """A claim, the page with its evidence, and the function that judges it from a results folder."""

    text: str
    link: str
    judge: Callable[[Path], Verdict]
    setting: str = _SINGLE_RUNS


def _announced_gain(root: Path, worker: str) -> Verdict:
    runs = FullSizeRuns.load(root)
    outcome = f"{_MATCHES[rules.judge_reproduction(runs).outcome]} under the baseline that we infer"
    if "control" in runs and (source := rules.judge_source(runs).outcome) in (rules.RECONNECTING, rules.LEADERS):
        outcome += f"; it comes {source.lower()}"
    return Verdict(outcome, f"The {worker} worker gains {runs.gain('al_dsgd', worker):+z.2f}.")


def judge_sparsity(root: Path) -> Verdict:
    """Apply the rule for three graphs of 7 edges. Gains are compared only at equal numbers of graphs."""
    runs = FullSizeRuns.load(root)
    outcome = rules.judge_sparse_gain(runs).outcome
    return Verdict(
        _LARGER.get(outcome, outcome),
        f"With two graphs, the mean worker gains {runs.gain('al_dsgd'):+z.2f} at 12 edges and "
        f"{runs.gain('medium_al_dsgd'):+z.2f} at 9. With three graphs of 7 edges, it gains "
        f"{runs.gain('sparse_al_dsgd'):+z.2f}.",
    )


def _gradient_floor(root: Path) -> Verdict:
    tables = recorded_floors(root)
    tests = [test for test in FLOOR_TESTS if test.table in tables]
    words = [case.word for test in tests for case in floor_cases(tables[test.table], test.control)[test.method]]
    if not words:
        raise MissingRuns("the gradient floor is not recorded")
    return Verdict(
        "Fails on some test problems" if REFUTED in words else "No contradiction found",
        f"The gradient does not vanish in {words.count(REFUTED)} of {len(words)} tests.",
    )


def _neighbours(root: Path) -> Verdict:
    if (densest := next(count_neighbours(root), None)) is None:
        raise MissingRuns("no runs with one and with three graphs are recorded")
    return Verdict("Confirmed" if densest.counted else "Refuted", f"{densest.what}: {densest.shown}.")


def _matcha(root: Path) -> Verdict:
    runs = FullSizeRuns.load(root)
    sparse, sparsest = _IMPROVES[rules.judge_matcha(runs).outcome], _IMPROVES[rules.judge_sparsest_matcha(runs).outcome]
    return Verdict(
        f"Runs on both. On a connected graph, {sparse} by our rule; on a disconnected one, {sparsest}",
        f"With leaders and rotation together, the mean worker gains {runs.gain('sparse_on_matcha'):+z.2f} at 7 edges "
        f"and {runs.gain('sparsest_on_matcha'):+z.2f} at 5.",
    )


CLAIMS = {
    "C1": Claim(
        "The output model gains 2.1 points",
        "docs/report.md#the-main-result",
        lambda root: _announced_gain(root, "mean"),
    ),
    "C2": Claim(
        "The worst worker gains 5.8 points",
        "docs/report.md#the-main-result",
        lambda root: _announced_gain(root, "worst"),
    ),
    "C3": Claim(
        "The gain is largest on sparse graphs",
        "docs/report.md#is-the-gain-larger-on-the-sparse-graph-c3",
        judge_sparsity,
        f"{_SINGLE_RUNS}, 3 of 5 levels of sparsity on D-PSGD",
    ),
    "C4": Claim(
        "It converges at a sublinear rate",
        "THEORY.md#the-gradient-floor-claim-c4",
        _gradient_floor,
        "Synthetic problems, which the theorem may exclude",
    ),
    "C5": Claim(
        "Rotation adds neighbours at no cost",
        "docs/report.md#neighbours-and-the-convergence-rate",
        _neighbours,
        "Counted; table `claim_evidence`",
    ),
    "C6": Claim(
        "It needs less communication",
        "docs/report.md#speed-and-bytes",
        lambda root: judge_bytes(FullSizeRuns.load(root)),
        _WITHOUT_RULE,
    ),
    "C7": Claim(
        "It converges faster",
        "docs/report.md#speed-and-bytes",
        lambda root: judge_speed(FullSizeRuns.load(root)),
        _WITHOUT_RULE,
    ),
    "C8": Claim(
        "It works on D-PSGD and MATCHA",
        "docs/report.md#does-al-dsgd-improve-matcha-c8",
        _matcha,
        f"{_SINGLE_RUNS}; at 5 edges, our mixing weight differs from the authors'",
    ),
}


def verdict_table(root: Path) -> Table:
    lines = []
    for name, claim in CLAIMS.items():
        try:
            (outcome, evidence), setting = claim.judge(root), f"{claim.setting}."
        except MissingRuns:
            outcome, evidence, setting = "Not measured", "", ""
        text = f"**{name}.** [{claim.text}]({claim.link})"
        lines.append({"Claim": text, "Verdict": f"{outcome}.", "Evidence": evidence, "Setting": setting})
    return Table.of("Gains are in percentage points of test accuracy.", lines, is_markdown=True)
