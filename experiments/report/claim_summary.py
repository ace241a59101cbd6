"""The table of CLAIMS.md: for each claim a verdict of a few words, the deciding number and the setting."""

from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

from aldsgd.support.errors import amount
from aldsgd.support.statistics import MIN_PAIRS, Interval, verdict
from experiments.report.captions import SPOKEN
from experiments.report.cells import Table
from experiments.report.claim_verdicts import Measures
from experiments.report.claims import Claim
from experiments.report.full_size_claims import Summary, summarize_full_size
from experiments.report.paper import base_gains, main_result
from experiments.report.primary_comparisons import ON_MATCHA, ONE, THREE, points
from experiments.report.runs import REFERENCE, Runs
from experiments.report.statements import REFUTED
from experiments.report.tables.theory_floor import FLOOR_TESTS, floor_cases, recorded_floors
from experiments.shared.trials import AUTHORS
from experiments.study.catalogue import load_study

_MATCHES = {"yes": "The gain matches", "partly": "The gain partly matches", "no": "The gain does not match"}
MAIN, SPEED = "docs/report.md#the-main-result", "docs/report.md#speed-and-bytes"
#: Each claim in a few words, and where its evidence is.
CLAIM_LINKS = {
    "C1": ("The output model gains 2.1 points", MAIN),
    "C2": ("The worst worker gains 5.8 points", MAIN),
    "C3": ("The gain is largest on sparse graphs", "docs/report.md#is-the-gain-larger-on-the-sparse-graph-c3"),
    "C4": ("It converges at a sublinear rate", "THEORY.md#the-gradient-floor-claim-c4"),
    "C5": ("Rotation adds neighbours at no cost", "docs/report.md#other-levels-of-sparsity"),
    "C6": ("It needs less communication", SPEED),
    "C7": ("It converges faster", SPEED),
    "C8": ("It works on D-PSGD and MATCHA", "docs/report.md#does-al-dsgd-improve-matcha-c8"),
}


def announced_gain(root: Path, worker: str) -> Summary:
    """Summarize C1 (worker "mean") or C2 (worker "worst") by the pre-registered rules."""
    rows = main_result.preregistered_rows(load_study("main_result").load(root, "paper"))
    if (gains := main_result.preregistered_gains(rows)) is None:
        return Summary()
    outcome = f"{_MATCHES[main_result.reproduction_verdict(gains)]} under the baseline that we infer"
    if (source := main_result.source_verdict(gains) or "").startswith("from"):
        outcome += f"; it comes {source}"
    number = f"{getattr(gains, worker):+.2f} for the {worker} worker"
    return Summary(outcome, number, "paper's network, 1 seed")


def sparse_gain(root: Path, runs: Runs) -> Summary:
    """Compare the whole method's gain on the sparsest and the densest graphs, over each of the two baselines."""
    levels = "38.5", "100"
    by_level = base_gains.gains_by_level(base_gains.load(root, "sparsity"), AUTHORS, "worst")
    graphs = [runs.select(graph=f"paper:{level}") for level in levels]
    gains = {
        "D-PSGD": [
            own.select(family=ONE, graphs=3).less(own.select(family=REFERENCE, graphs=1), "worst") for own in graphs
        ],
        "the authors' D-PSGD": [by_level.get(f"{level} %") for level in levels],
    }
    pairs = {name: (sparse, dense) for name, (sparse, dense) in gains.items() if sparse and dense}
    if not pairs:
        return Summary()
    holds = [sparse.low > max(0, dense.high) for sparse, dense in pairs.values()]
    numbers = [f"{100 * a.mean:+.1f} vs {100 * b.mean:+.1f} over {name}" for name, (a, b) in pairs.items()]
    networks = [network_of(runs) if name == "D-PSGD" else "small ResNet" for name in pairs]
    outcome = "Holds" if all(holds) else "Not found"
    if any(holds) and not all(holds):
        found, absent = (list(pairs)[holds.index(each)] for each in (True, False))
        outcome = f"On the sparsest graph, found over {found} but not over {absent}"
    return Summary(outcome, f"sparsest vs densest: {'; '.join(numbers)}", "; ".join(networks))


def gradient_floor(root: Path) -> Summary:
    tables = recorded_floors(root)
    tests = [test for test in FLOOR_TESTS if test.table in tables]
    words = [case.word for test in tests for case in floor_cases(tables[test.table], test.control)[test.method]]
    if not words:
        return Summary()
    outcome = "Fails on some test problems" if REFUTED in words else "No contradiction found"
    number = f"the gradient does not vanish in {words.count(REFUTED)} of {len(words)} tests"
    return Summary(outcome, number, "synthetic problems other than least squares; the theorem may exclude them")


def network_of(runs: Runs) -> str:
    return " and ".join(dict.fromkeys(SPOKEN.get(model, model) for model in runs.field("model")))


def winners(gains: Mapping[str, Interval | None]) -> str:
    """Say over which of two base algorithms the gain is significant."""
    names = [name for name, gain in gains.items() if verdict(gain) == "better"]
    return "neither" if not names else "both" if len(names) == len(gains) else f"only {names[0]}"


def from_runs(claim: Claim, measures: Measures, runs: Runs) -> Summary:
    """Summarize a claim that one experiment decides."""

    def interval(name: str) -> Interval | None:
        return measure.real if (measure := measures.find(name)) else None

    if not measures.taken:
        return Summary()
    first, setting = measures.taken[0], network_of(runs)
    if first.real:
        setting += f", {amount(first.real.n, 'seed')}"
    if first.real and first.real.n >= MIN_PAIRS and measures.preset != "smoke":
        tuned = ", tuned learning rates" if measures.preset == "mid" else ""
        if claim.name == "C6":
            outcome = (
                "Saves bytes"
                if verdict(interval(THREE), False) == "better"
                else "No saving found from adding it to standard D-PSGD"
            )
            number = f"on D-PSGD, {measures.value(THREE)} % more bytes to a target accuracy"
            return Summary(outcome, number, setting + tuned)
        if claim.name == "C7":
            gains = {base: interval(f"{THREE}, minus {base}") for base in ("D-PSGD", "MATCHA")}
            number = ", ".join(f"{points(gain)} over {base}" for base, gain in gains.items())
            outcome = f"Of standard D-PSGD and MATCHA, it beats {winners(gains)}"
            return Summary(outcome, f"mean worker, averaged over epochs: {number}", f"{setting}, one learning rate")
        if claim.name == "C8":
            gains = {"D-PSGD": interval(ONE), "MATCHA": interval(ON_MATCHA)}
            number = ", ".join(f"{points(gain)} on {base}" for base, gain in gains.items())
            return Summary(f"Runs on both; the leaders improve {winners(gains)}", number, setting + tuned)
    return Summary(measures.verdict("").capitalize(), measures.value(""), setting)


def summarize(claim: Claim, root: Path, runs: Mapping[str, Any]) -> Summary:
    if claim.name in ("C1", "C2"):
        return announced_gain(root, "mean" if claim.name == "C1" else "worst")
    if claim.name == "C4":
        return gradient_floor(root)
    if full_size := summarize_full_size(claim.name, root):
        return full_size
    source = runs[claim.experiment]
    if claim.name == "C3":
        return sparse_gain(root, source)
    summary = from_runs(claim, Measures(claim.measure(runs), source.preset), source)
    if summary.setting and len(source) < source.listed:
        return summary._replace(setting=f"{summary.setting}; {len(source)} of {source.listed} runs are complete")
    return summary


def summary_table(claims: Sequence[Claim], root: Path, runs: Mapping[str, Any]) -> Table:
    rows = []
    for claim in claims:
        text = "[{}]({})".format(*CLAIM_LINKS[claim.name]) if claim.name in CLAIM_LINKS else claim.text
        cells = f"**{claim.name}.** {text}", *summarize(claim, root, runs)
        rows.append(dict(zip(("Claim", "Verdict", "Deciding number", "Setting"), cells, strict=True)))
    return Table.of("The paper's claims.", rows, is_markdown=True)
