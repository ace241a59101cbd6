"""The verdict on each claim for CLAIMS.md, and the answer to each experiment's question for the page."""

from collections.abc import Callable, Sequence
from functools import partial
from pathlib import Path
from typing import NamedTuple

from aldsgd.records.listings import MissingRuns
from aldsgd.support.statistics import Interval
from aldsgd.tables.cells import Table
from aldsgd.tables.words import listed
from experiments.report.claims import count_neighbours
from experiments.report.paper import rules, wording
from experiments.report.paper.ablation import ABLATION_QUESTION, describe_parts
from experiments.report.paper.answers import BYTES_QUESTION, SPEED_QUESTION, dissent
from experiments.report.paper.communication import bytes_to_reach, target_accuracy
from experiments.report.paper.full_size import FullSizeRuns, count_seeds
from experiments.report.paper.full_size_curves import average_accuracy, describe_byte_seeds, judge_bytes, judge_speed
from experiments.report.paper.rules import Verdict
from experiments.report.paper.sparsity import num_edges
from experiments.report.paper.wording import signed
from experiments.report.statements import REFUTED
from experiments.report.tables.theory_floor import FLOOR_TESTS, floor_cases, recorded_floors
from experiments.shared.trials import AUTHORS, EQUAL_TERMS
from experiments.study.catalogue import load_study
from experiments.study.results import Row

_REPRODUCES = {"Yes": "reproduces", "Partly": "partly reproduces", "No": "does not reproduce"}
_SOURCES = {
    rules.RECONNECTING: ", but only because that baseline disconnects two of the eight workers",
    rules.LEADERS: ", and it comes from the leaders",
}
_LARGER = {
    "Yes": "The gain is larger on sparser graphs, where the baseline disconnects more workers",
    "No": "The gain is not larger",
}
_IMPROVES = {"Yes": "it improves MATCHA", "No": "it does not improve MATCHA", "Undecided": "its gain is undecided"}
_SPARSITY_GAINS = ("al_dsgd", "medium_al_dsgd", "sparse_al_dsgd")
_MATCHA_GAINS = ("sparse_on_matcha", "sparsest_on_matcha")
_WITH_MATCHA = ("sparse_on_matcha", "sparse_matcha")
_WITHOUT_RULE = ", no pre-registered rule"


class Claim(NamedTuple):
    """A claim, the page with its evidence, and the function that judges it from a results folder.

    Its ``setting`` is a function too if it depends on the seeds that the folder has.
    """

    text: str
    link: str
    judge: Callable[[Path], Verdict]
    setting: str | Callable[[Path], str]


def _setting(root: Path, *, gains: Sequence[str], more: str = "") -> str:
    runs = FullSizeRuns.load(root)
    return f"Paper's network, {count_seeds([runs.gain(name).n for name in gains])}{more}"


def _speed_setting(root: Path) -> str:
    seeds = FullSizeRuns.load(root).difference("al_dsgd", "control", average_accuracy).n
    return f"Paper's network, {count_seeds([seeds])}{_WITHOUT_RULE}"


def _announced_gain(root: Path, worker: str) -> Verdict:
    runs = FullSizeRuns.load(root)
    outcome = f"{_REPRODUCES[rules.judge_reproduction(runs).outcome].capitalize()} under the baseline that we infer"
    source = rules.apply(rules.DENSE_GRAPH, runs)[rules.SOURCE_QUESTION].outcome
    if source in (rules.RECONNECTING, rules.LEADERS):
        outcome += f", and comes {source.lower()}"
    gain = signed(runs.gain("al_dsgd", worker))
    return Verdict(outcome, f"The {worker} worker gains {gain}. {dissent(runs)}".rstrip())


def _sparsity(root: Path) -> Verdict:
    """Apply the rule for three graphs of 7 edges. Gains are compared only at equal numbers of graphs."""
    runs = FullSizeRuns.load(root)
    outcome = rules.judge_sparse_gain(runs).outcome
    dense, medium, sparse = (signed(runs.gain(name)) for name in _SPARSITY_GAINS)
    return Verdict(
        _LARGER.get(outcome, outcome),
        f"With two graphs, the mean worker gains {dense} at 12 edges and {medium} at 9. With three graphs of 7 edges, "
        f"it gains {sparse}.",
    )


def _gradient_floor(root: Path) -> Verdict:
    tables = recorded_floors(root)
    tests = [test for test in FLOOR_TESTS if test.table in tables]
    cases = [case for test in tests for case in floor_cases(tables[test.table], test.control)[test.method]]
    words, problems = [case.word for case in cases], {case.name for case in cases}
    if not words:
        raise MissingRuns("the gradient floor is not recorded")
    return Verdict(
        "Fails on some test problems" if REFUTED in words else "No contradiction found",
        f"The gradient does not vanish in {words.count(REFUTED)} of {len(words)} tests, made with {len(problems)} "
        "problems. It does vanish on another one, least squares with Gaussian data.",
    )


def _neighbours(root: Path) -> Verdict:
    if (densest := next(count_neighbours(root), None)) is None:
        raise MissingRuns("no runs with one and with three graphs are recorded")
    return Verdict("Confirmed" if densest.counted else "Refuted", f"On the {densest.what}, {densest.shown}.")


def _matcha(root: Path) -> Verdict:
    runs = FullSizeRuns.load(root)
    sparse, sparsest = _IMPROVES[rules.judge_matcha(runs).outcome], _IMPROVES[rules.judge_sparsest_matcha(runs).outcome]
    connected, disconnected = (signed(runs.gain(name)) for name in _MATCHA_GAINS)
    return Verdict(
        f"Runs on both. On a connected graph, {sparse} by our rule; on a disconnected one, {sparsest}",
        f"With leaders and rotation together, the mean worker gains {connected} at 7 edges and {disconnected} at 5.",
    )


CLAIMS = {
    "C1": Claim(
        "The output model gains 2.1 points",
        "docs/report.md#the-main-result",
        lambda root: _announced_gain(root, "mean"),
        partial(_setting, gains=["al_dsgd"]),
    ),
    "C2": Claim(
        "The worst worker gains 5.8 points",
        "docs/report.md#the-main-result",
        lambda root: _announced_gain(root, "worst"),
        partial(_setting, gains=["al_dsgd"]),
    ),
    "C3": Claim(
        "The gain is largest on sparse graphs",
        "docs/report.md#is-the-gain-larger-on-the-sparse-graph-c3",
        _sparsity,
        partial(_setting, gains=_SPARSITY_GAINS, more=". Only three of the five levels of sparsity ran on D-PSGD"),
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
        lambda root: f"Paper's network, {describe_byte_seeds(FullSizeRuns.load(root))}{_WITHOUT_RULE}",
    ),
    "C7": Claim(
        "It converges faster",
        "docs/report.md#speed-and-bytes",
        lambda root: judge_speed(FullSizeRuns.load(root)),
        _speed_setting,
    ),
    "C8": Claim(
        "It works on D-PSGD and MATCHA",
        "docs/report.md#does-al-dsgd-improve-matcha-c8",
        _matcha,
        partial(_setting, gains=_MATCHA_GAINS, more="; at 5 edges, our mixing weight differs from the authors'"),
    ),
}


def verdict_table(root: Path) -> Table:
    lines = []
    for name, claim in CLAIMS.items():
        try:
            outcome, evidence = claim.judge(root)
            setting = f"{claim.setting(root) if callable(claim.setting) else claim.setting}."
        except MissingRuns:
            outcome, evidence, setting = "Not measured", "", ""
        text = f"**{name}.** [{claim.text}]({claim.link})"
        lines.append({"Claim": text, "Verdict": f"{outcome}.", "Evidence": evidence, "Setting": setting})
    return Table.of("Gains are in percentage points of test accuracy.", lines, is_markdown=True)


class Evidence(NamedTuple):
    """The columns of the table `full_size_curves` that decide an answer. ``name`` is that of their files."""

    name: str
    title: str
    columns: tuple[str, ...]
    caption: str


class Question(NamedTuple):
    """A question, and the function that answers it from a results folder or raises ``MissingRuns``.

    It has ``evidence`` if the experiment's own table lacks the deciding numbers.
    """

    text: str
    answer: Callable[[Path], object]
    evidence: Evidence | None = None


def finding(runs: FullSizeRuns) -> str:
    """Return the two main answers as one sentence."""
    outcome, source = rules.judge_reproduction(runs).outcome, rules.judge_source(runs).outcome
    baseline = "against the baseline that we infer from its code"
    sentence = f"AL-DSGD's announced gain {_REPRODUCES[outcome]} {baseline}{_SOURCES.get(source, '')}."
    return f"{sentence} {dissent(runs)}".rstrip()


def _answer_main_result(root: Path) -> str:
    runs = FullSizeRuns.load(root)
    return f"{rules.judge_reproduction(runs)} {rules.judge_source(runs).evidence} {dissent(runs)}".rstrip()


def _small_resnet_gains(root: Path, script: str, comparison: str) -> list[tuple[Row, Interval]]:
    """Return the rows of AL-DSGD on CIFAR-10 in one comparison at preset mid, each with its mean worker's gain."""
    results = load_study(script).load(root, "mid")
    rows = [row for row in results.rows if (row.comparison, row.config.dataset) == (comparison, "cifar10")]
    if not (gains := [(row, gain) for row in rows if (gain := results.gain(row, "mean"))]):
        raise MissingRuns(f"{script} is not recorded at preset mid")
    return gains


def _answer_final_accuracy(root: Path) -> str:
    runs = FullSizeRuns.load(root)
    on_equal_terms = listed(
        f"{wording.difference(gain)} over {wording.BASE_NAMES[row.config.core]}"
        for row, gain in _small_resnet_gains(root, "final_accuracy", EQUAL_TERMS)
    )
    return (
        f"On graphs of 7 edges, the mean worker gains {signed(runs.gain('sparse_al_dsgd'))} points over the authors' "
        f"D-PSGD, which disconnects workers, and {signed(runs.gain('sparse_on_matcha'))} over MATCHA, which does "
        "not. Both gains include rotation. "
        f"With the small ResNet and the same graphs for all, it gains {on_equal_terms}."
    )


def _answer_sparsity(root: Path) -> str:
    *_, sparse, sparsest = (
        f"{wording.difference(gain)} at {num_edges(row.config)} edges"
        for row, gain in _small_resnet_gains(root, "sparsity", AUTHORS)
    )
    equal = [100 * gain.mean for _, gain in _small_resnet_gains(root, "sparsity", EQUAL_TERMS)]
    return (
        f"{_sparsity(root)} With the small ResNet, the gain goes from {sparse} to {sparsest}, and on "
        f"equal terms it is between {min(equal):+z.2f} and {max(equal):+z.2f}."
    )


def _answer_convergence(root: Path) -> str:
    runs = FullSizeRuns.load(root)
    ours, matcha = (runs.paired(*_WITH_MATCHA).mean(name, average_accuracy) for name in _WITH_MATCHA)
    return (
        f"{judge_speed(runs)} With leaders and rotation together, AL-DSGD on MATCHA has {ours:.1f} %, and MATCHA "
        f"{matcha:.1f} %."
    )


def _answer_communication(root: Path) -> str:
    runs = FullSizeRuns.load(root)
    cost = partial(bytes_to_reach, target=target_accuracy(runs.row("sparse_baseline")))
    ours, matcha = (runs.paired(*_WITH_MATCHA).mean(name, cost) / 1e9 for name in _WITH_MATCHA)
    return f"{judge_bytes(runs)} On MATCHA, it first reaches that target after {ours:.0f} GB, against {matcha:.0f} GB."


def _answer_ablation(root: Path) -> str:
    return describe_parts(load_study("ablation").load(root, "mid"))


#: Name of a script -> its question.
QUESTIONS = {
    "main_result": Question("Does the announced gain reproduce?", _answer_main_result),
    "final_accuracy": Question("Is AL-DSGD more accurate than D-PSGD and MATCHA?", _answer_final_accuracy),
    "convergence": Question(
        SPEED_QUESTION,
        _answer_convergence,
        Evidence(
            "full_size_speed",
            "Averages over training, with the control",
            ("seeds", "mean worker", "worst worker", "training loss"),
            "Test accuracy (%) and training loss at full size, averaged over all evaluations and seeds. AL-DSGD "
            "differs from the control only in its leaders, whereas its gains in the next table also include rotation.",
        ),
    ),
    "sparsity": Question("Is the gain larger on sparse graphs?", _answer_sparsity),
    "communication": Question(
        BYTES_QUESTION,
        _answer_communication,
        Evidence(
            "full_size_bytes",
            "Bytes to reach a target, and to stay above it",
            ("seeds", "GB to reach", "GB to stay"),
            "Bytes that all workers of a full-size run send until the mean worker first reaches 95 % of the "
            "baseline's final accuracy, and until it stays above that. A saving must show in both columns.",
        ),
    ),
    "ablation": Question(ABLATION_QUESTION, _answer_ablation),
}
