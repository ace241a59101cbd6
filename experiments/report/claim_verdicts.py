"""The verdict on each claim for CLAIMS.md, and the answer to each experiment's question for the page."""

import math
from collections.abc import Callable, Iterable
from functools import partial
from pathlib import Path
from typing import NamedTuple

import pandas as pd

from aldsgd.logs import final_values, paired_gains
from aldsgd.records.listings import MissingRuns
from aldsgd.tables.cells import Table
from aldsgd.tables.means import GAIN
from aldsgd.tables.setting import listed, span
from experiments.report.claims import count_neighbours
from experiments.report.evaluations import load_points
from experiments.report.paper import rules
from experiments.report.paper.answers import ABLATION_QUESTION, BYTES_QUESTION, SPEED_QUESTION, describe_parts, dissent
from experiments.report.paper.full_size import DivergedRun, FullSizeRuns
from experiments.report.paper.full_size_curves import (
    BYTE_COMPARISONS,
    WHOLE_TRAINING,
    compared_costs,
    judge_bytes,
    judge_speed,
    mean_bytes,
)
from experiments.report.paper.rules import Verdict, signed
from experiments.report.statements import REFUTED
from experiments.report.tables.theory_floor import FLOOR_TESTS, floor_cases, recorded_floors
from experiments.shared.trials import AUTHORS, EQUAL_TERMS
from experiments.study.catalogue import load_log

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
_WITHOUT_RULE = ", no pre-registered rule"
#: A verdict, and the setting in which it was found.
Judgement = tuple[Verdict, str]


def _count_seeds(runs: FullSizeRuns, gains: Iterable[str], over: str = "") -> str:
    return span([runs.gain(name, over=over).n for name in gains], "seed")


def _announced_gain(root: Path, worker: str) -> Judgement:
    runs = FullSizeRuns.load(root)
    outcome = f"{_REPRODUCES[rules.judge_reproduction(runs).outcome].capitalize()} under the baseline that we infer"
    source = rules.apply(rules.DENSE_GRAPH, runs)[rules.SOURCE_QUESTION].outcome
    if source in (rules.RECONNECTING, rules.LEADERS):
        outcome += f", and comes {source.lower()}"
    evidence = f"The {worker} worker gains {signed(runs.gain('al_dsgd', worker))}. {dissent(runs)}".rstrip()
    return Verdict(outcome, evidence), f"Paper's network, {_count_seeds(runs, ['al_dsgd'])}"


def _sparsity(root: Path) -> Judgement:
    """Apply the rule for three graphs of 7 edges. Gains are compared only at equal numbers of graphs."""
    runs, names = FullSizeRuns.load(root), ("al_dsgd", "medium_al_dsgd", "sparse_al_dsgd")
    outcome = rules.judge_sparse_gain(runs).outcome
    dense, medium, sparse = (signed(runs.gain(name)) for name in names)
    evidence = (
        f"With two graphs, the mean worker gains {dense} at 12 edges and {medium} at 9. With three graphs of 7 edges, "
        f"it gains {sparse}."
    )
    setting = f"Paper's network, {_count_seeds(runs, names)}. Only three of the five levels of sparsity ran on D-PSGD"
    return Verdict(_LARGER.get(outcome, outcome), evidence), setting


def _gradient_floor(root: Path) -> Judgement:
    tables = recorded_floors(root)
    tests = [test for test in FLOOR_TESTS if test.table in tables]
    cases = [case for test in tests for case in floor_cases(tables[test.table], test.control)[test.method]]
    words, problems = [case.word for case in cases], {case.name for case in cases}
    if not words:
        raise MissingRuns("the gradient floor is not recorded")
    evidence = (
        f"The gradient does not vanish in {words.count(REFUTED)} of {len(words)} tests, made with {len(problems)} "
        "problems. It does vanish on another one, least squares with Gaussian data."
    )
    outcome = "Fails on some test problems" if REFUTED in words else "No contradiction found"
    return Verdict(outcome, evidence), "Synthetic problems, which the theorem may exclude"


def _neighbours(root: Path) -> Judgement:
    if (densest := next(count_neighbours(load_points(root, "sparsity_extended")), None)) is None:
        raise MissingRuns("no runs with one and with three graphs are recorded")
    verdict = Verdict(densest.counted.capitalize(), f"On the {densest.what}, {densest.shown}.")
    return verdict, "Counted; table `claim_evidence`"


def _bytes(root: Path) -> Judgement:
    runs = FullSizeRuns.load(root)
    return judge_bytes(runs), f"Paper's network, {_count_seeds(runs, BYTE_COMPARISONS)}{_WITHOUT_RULE}"


def _speed(root: Path) -> Judgement:
    runs = FullSizeRuns.load(root)
    return judge_speed(runs), f"Paper's network, {_count_seeds(runs, ['al_dsgd'], 'control')}{_WITHOUT_RULE}"


def _matcha(root: Path) -> Judgement:
    runs, names = FullSizeRuns.load(root), ("sparse_on_matcha", "sparsest_on_matcha")
    sparse, sparsest = (_IMPROVES[rules.judge_matcha(runs, name).outcome] for name in names)
    connected, disconnected = (signed(runs.gain(name)) for name in names)
    return Verdict(
        f"Runs on both. On a connected graph, {sparse} by our rule; on a disconnected one, {sparsest}",
        f"With leaders and rotation together, the mean worker gains {connected} at 7 edges and {disconnected} at 5.",
    ), f"Paper's network, {_count_seeds(runs, names)}; at 5 edges, our mixing weight differs from the authors'"


#: A claim with the link to its evidence -> the function that judges it from a results folder.
CLAIMS: dict[str, Callable[[Path], Judgement]] = {
    "[The output model gains 2.1 points](docs/report.md#the-main-result)": partial(_announced_gain, worker="mean"),
    "[The worst worker gains 5.8 points](docs/report.md#the-main-result)": partial(_announced_gain, worker="worst"),
    "[The gain is largest on sparse graphs](docs/report.md#is-the-gain-larger-on-the-sparse-graph-c3)": _sparsity,
    "[It converges at a sublinear rate](THEORY.md#the-gradient-floor-claim-c4)": _gradient_floor,
    "[Rotation adds neighbours at no cost](docs/report.md#neighbours-and-the-convergence-rate)": _neighbours,
    "[It needs less communication](docs/report.md#speed-and-bytes)": _bytes,
    "[It converges faster](docs/report.md#speed-and-bytes)": _speed,
    "[It works on D-PSGD and MATCHA](docs/report.md#does-al-dsgd-improve-matcha-c8)": _matcha,
}


def verdict_table(root: Path) -> Table:
    lines = []
    for number, (claim, judge) in enumerate(CLAIMS.items(), start=1):
        try:
            (outcome, evidence), setting = judge(root)
        except DivergedRun as error:
            outcome, evidence, setting = f"No verdict: {error}", "", ""
        except MissingRuns:
            outcome, evidence, setting = "Not measured", "", ""
        cells = {"Verdict": f"{outcome}.", "Evidence": evidence, "Setting": setting and f"{setting}."}
        lines.append({"Claim": f"**C{number}.** {claim}", **cells})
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


def finding(root: Path) -> str:
    """Return the two main answers as one sentence."""
    runs = FullSizeRuns.load(root)
    outcome, source = rules.judge_reproduction(runs).outcome, rules.judge_source(runs).outcome
    baseline = "against the baseline that we infer from its code"
    sentence = f"AL-DSGD's announced gain {_REPRODUCES[outcome]} {baseline}{_SOURCES.get(source, '')}."
    return f"{sentence} {dissent(runs)}".rstrip()


def _answer_main_result(root: Path) -> str:
    runs = FullSizeRuns.load(root)
    return f"{rules.judge_reproduction(runs)} {rules.judge_source(runs).evidence} {dissent(runs)}".rstrip()


def _small_resnet_gains(root: Path, script: str, comparison: str) -> pd.DataFrame:
    """Return the runs of AL-DSGD on CIFAR-10 in one comparison at preset mid, with the gain of their mean worker."""
    gains = paired_gains(final_values(load_log(script, root, "mid")), ["mean"])
    if (gains := gains[gains["comparison"].eq(comparison) & gains["dataset"].eq("CIFAR-10")]).empty:
        raise MissingRuns(f"{script} is not recorded at preset mid")
    if gains["diverged"].any():
        raise DivergedRun(f"a run of {script} diverged at preset mid")
    return gains


def _answer_final_accuracy(root: Path) -> str:
    runs, names = FullSizeRuns.load(root), ("sparse_al_dsgd", "sparse_on_matcha")
    over_dpsgd, over_matcha = (signed(runs.gain(name)) for name in names)
    by_base = _small_resnet_gains(root, "final_accuracy", EQUAL_TERMS).groupby("baseline", sort=False)["mean"]
    return (
        f"On graphs of 7 edges, with {_count_seeds(runs, names)}, the mean worker gains {over_dpsgd} points over the "
        f"authors' D-PSGD, which disconnects workers, and {over_matcha} over MATCHA, which does not. Both gains "
        "include rotation. Does AL-DSGD improve MATCHA, by our pre-registered rule? "
        f"{rules.judge_matcha(runs).outcome}. With the small ResNet and the same graphs for all, it gains "
        f"{listed(f'{GAIN.of(gains)} over {base}' for base, gains in by_base)}."
    )


def _answer_sparsity(root: Path) -> str:
    by_edges = _small_resnet_gains(root, "sparsity", AUTHORS).groupby("edges")["mean"]
    sparsest = [f"{GAIN.of(gains)} at {edges} edges" for edges, gains in by_edges][1::-1]
    equal = 100 * _small_resnet_gains(root, "sparsity", EQUAL_TERMS).groupby("edges")["mean"].mean()
    return (
        f"{_sparsity(root)[0]} With the small ResNet, the gain goes from {' to '.join(sparsest)}, and on "
        f"equal terms it is between {equal.min():+z.2f} and {equal.max():+z.2f}."
    )


def _answer_convergence(root: Path) -> str:
    runs, names = FullSizeRuns.load(root), ("sparse_on_matcha", "sparse_matcha")
    ours, matcha = (runs.paired(*names).accuracy(name, epochs=WHOLE_TRAINING).mean() for name in names)
    return (
        f"{judge_speed(runs)} With leaders and rotation together, AL-DSGD on MATCHA has {ours:.1f} %, and MATCHA "
        f"{matcha:.1f} %."
    )


def _answer_communication(root: Path) -> str:
    runs = FullSizeRuns.load(root)
    ours, matcha = mean_bytes(compared_costs(runs)[0])[["sparse_on_matcha", "sparse_matcha"]] / 1e9
    first = f" On MATCHA, it first reaches that target after {ours:.0f} GB, against {matcha:.0f} GB."
    return f"{judge_bytes(runs)}{'' if math.isinf(ours + matcha) else first}"


def _answer_ablation(root: Path) -> str:
    if not (parts := describe_parts(load_log("ablation", root, "mid"))):
        raise MissingRuns("the ablation is not recorded at preset mid")
    return parts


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
