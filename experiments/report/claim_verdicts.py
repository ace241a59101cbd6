"""The verdict on each claim for CLAIMS.md, and the answer to each experiment's question for the page."""

from collections.abc import Callable
from pathlib import Path
from typing import NamedTuple

from aldsgd.records.listings import MissingRuns
from aldsgd.support.errors import amount
from aldsgd.support.statistics import Interval
from experiments.report.captions import listed
from experiments.report.cells import Table
from experiments.report.claims import count_neighbours
from experiments.report.paper import further_seeds, rules, wording
from experiments.report.paper.communication import bytes_to_reach, target_accuracy
from experiments.report.paper.full_size import FullSizeRuns
from experiments.report.paper.full_size_curves import average_accuracy, judge_bytes, judge_speed
from experiments.report.paper.main_seeds import MainSeeds
from experiments.report.paper.rules import Verdict
from experiments.report.paper.sparsity import num_edges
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
_MATCHES = {"Yes": "The gain matches", "Partly": "The gain partly matches", "No": "The gain does not match"}
_REPLICATES = {"Yes": "replicates", "Partly": "partly replicates", "No": "does not replicate"}
_LARGER = {"Yes": "Larger on sparser graphs, where the baseline disconnects more workers", "No": "Not larger"}
_IMPROVES = {"Yes": "it improves MATCHA", "No": "it does not improve MATCHA", "Undecided": "its gain is undecided"}
_SINGLE_RUNS = "Paper's network, 1 seed"
_WITHOUT_RULE = f"{_SINGLE_RUNS}, no pre-registered rule"


class Claim(NamedTuple):
    """A claim, the page with its evidence, and the function that judges it from a results folder.

    Its ``setting`` is a function too if it depends on the seeds that the folder has.
    """

    text: str
    link: str
    judge: Callable[[Path], Verdict]
    setting: str | Callable[[Path], str] = _SINGLE_RUNS


def _describe_replication(seeds: MainSeeds) -> str:
    """Return the two verdicts on the further seeds as a clause, or "" if they have no gain yet."""
    if (gain := seeds.further.gain("al_dsgd", "worst")) is None:
        return ""
    clause = f"With {amount(gain.n, 'further seed')}, it {_REPLICATES[further_seeds.judge_replication(seeds).outcome]}"
    if not seeds.further.complete_seeds or (source := further_seeds.judge_source(seeds)) == rules.NOT_ASKED:
        return clause
    is_decided = source.outcome in (rules.RECONNECTING, rules.LEADERS)
    return f"{clause} and comes {source.outcome.lower()}" if is_decided else f"{clause}, and its source is undecided"


def _main_setting(root: Path) -> str:
    gain = MainSeeds.load(root).gain("al_dsgd", "worst")
    return f"Paper's network, {amount(gain.n if gain else 0, 'seed')}"


def _announced_gain(root: Path, worker: str) -> Verdict:
    runs = FullSizeRuns.load(root)
    outcome = f"{_MATCHES[rules.judge_reproduction(runs).outcome]} under the baseline that we infer"
    if "control" in runs and (source := rules.judge_source(runs).outcome) in (rules.RECONNECTING, rules.LEADERS):
        outcome += f"; it comes {source.lower()}"
    evidence = f"The {worker} worker gains {runs.gain('al_dsgd', worker):+z.2f}"
    if (further := runs.main.further.gain("al_dsgd", worker)) is None:
        return Verdict(outcome, f"{evidence}.")
    if runs.main.devices_disagree or (overall := runs.main.gain("al_dsgd", worker)) is None:
        evidence += f" with seed 0, and {wording.signed(further)} on the GPU, which is shown apart."
    else:
        evidence += f" with seed 0, and {wording.signed(overall)} over all seeds."
    return Verdict(f"Seed 0: {outcome[0].lower()}{outcome[1:]}. {_describe_replication(runs.main)}", evidence)


def _sparsity(root: Path, *, all_seeds: bool = False) -> Verdict:
    """Apply the rule for three graphs of 7 edges. Gains are compared only at equal numbers of graphs."""
    runs = FullSizeRuns.load(root)
    outcome, dense = rules.judge_sparse_gain(runs).outcome, f"{runs.gain('al_dsgd'):+z.2f}"
    if all_seeds and not runs.main.devices_disagree and (gain := runs.main.gain("al_dsgd", "mean")) is not None:
        dense = wording.signed(gain)
    return Verdict(
        _LARGER.get(outcome, outcome),
        f"With two graphs, the mean worker gains {dense} at 12 edges and "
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
        _main_setting,
    ),
    "C2": Claim(
        "The worst worker gains 5.8 points",
        "docs/report.md#the-main-result",
        lambda root: _announced_gain(root, "worst"),
        _main_setting,
    ),
    "C3": Claim(
        "The gain is largest on sparse graphs",
        "docs/report.md#is-the-gain-larger-on-the-sparse-graph-c3",
        _sparsity,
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
    """Return the two pre-registered verdicts on seed 0 as one sentence, and those on further seeds if they differ."""
    outcome, source = rules.judge_reproduction(runs).outcome, rules.judge_source(runs).outcome
    baseline = "against the baseline that we infer from its code"
    sentence = f"AL-DSGD's announced gain {_REPRODUCES[outcome]} {baseline}{_SOURCES.get(source, '')}."
    if not runs.main.further.complete_seeds:
        return sentence
    further = further_seeds.judge_replication(runs.main).outcome, further_seeds.judge_source(runs.main).outcome
    return sentence if further == (outcome, source) else f"Seed 0: {sentence} {_describe_replication(runs.main)}."


def _answer_main_result(root: Path) -> str:
    runs = FullSizeRuns.load(root)
    control = runs.gain("control", "worst")
    first = f"{rules.judge_reproduction(runs)} Without leaders, the control's worst worker gains {control:+z.2f}."
    further = further_seeds.further_verdicts(runs.main)
    gain, of_control = (runs.main.gain(name, "worst") for name in ("al_dsgd", "control"))
    if gain is None or of_control is None or gain.n == 1 or runs.main.devices_disagree:
        return " ".join([first, "These numbers are from seed 0.", *further]) if further else first
    # The section's table pools the seeds, so the answer does too.
    return (
        f"{rules.judge_reproduction(runs).outcome} with seed 0. {_describe_replication(runs.main)}. Over {gain.n} "
        f"seeds, AL-DSGD's worst worker gains {wording.signed(gain)} points. Without leaders, the control's worst "
        f"worker gains {wording.signed(of_control)}."
    )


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
        f"On graphs of 7 edges, the mean worker gains {runs.gain('sparse_al_dsgd'):+z.2f} points over the authors' "
        f"D-PSGD, which disconnects workers, and {runs.gain('sparse_on_matcha'):+z.2f} over MATCHA, which does not. "
        f"Both gains include rotation. With the small ResNet and the same graphs for all, it gains {on_equal_terms}."
    )


def _answer_sparsity(root: Path) -> str:
    *_, sparse, sparsest = (
        f"{wording.difference(gain)} at {num_edges(row.config)} edges"
        for row, gain in _small_resnet_gains(root, "sparsity", AUTHORS)
    )
    equal = [100 * gain.mean for _, gain in _small_resnet_gains(root, "sparsity", EQUAL_TERMS)]
    return (
        f"{_sparsity(root, all_seeds=True)} With the small ResNet, the gain goes from {sparse} to {sparsest}, and on "
        f"equal terms it is between {min(equal):+z.2f} and {max(equal):+z.2f}."
    )


def _answer_convergence(root: Path) -> str:
    runs = FullSizeRuns.load(root)
    ours, matcha = (average_accuracy(runs[name]) for name in ("sparse_on_matcha", "sparse_matcha"))
    return (
        f"{judge_speed(runs)} With leaders and rotation together, AL-DSGD on MATCHA has {ours:.1f} %, and MATCHA "
        f"{matcha:.1f} %."
    )


def _answer_communication(root: Path) -> str:
    runs = FullSizeRuns.load(root)
    target = target_accuracy(runs.row("sparse_baseline"))
    ours, matcha = (bytes_to_reach(runs[name], target) / 1e9 for name in ("sparse_on_matcha", "sparse_matcha"))
    return f"{judge_bytes(runs)} On MATCHA, it first reaches that target after {ours:.0f} GB, against {matcha:.0f} GB."


def _answer_ablation(root: Path) -> str:
    results = load_study("ablation").load(root, "mid")
    rows = [results.find("rotation only", AUTHORS), results.find("AL-DSGD", EQUAL_TERMS)]
    rotation, leaders = (results.gain(row, "worst") if row else None for row in rows)
    if rotation is None or leaders is None:
        raise MissingRuns("the ablation is not recorded at preset mid")
    return (
        f"With the small ResNet, adding rotation to the authors' D-PSGD changes the worst worker's accuracy by "
        f"{wording.difference(rotation)} points, and adding the leaders to a D-PSGD that connects all workers changes "
        f"it by {wording.difference(leaders)}."
    )


#: Name of a script -> its question.
QUESTIONS = {
    "main_result": Question("Does the announced gain reproduce?", _answer_main_result),
    "final_accuracy": Question("Is AL-DSGD more accurate than D-PSGD and MATCHA?", _answer_final_accuracy),
    "convergence": Question(
        "Does AL-DSGD converge faster?",
        _answer_convergence,
        Evidence(
            "full_size_speed",
            "Averages over training, with the control",
            ("mean worker", "worst worker", "training loss"),
            "Test accuracy (%) and training loss of single full-size runs, averaged over all evaluations. AL-DSGD "
            "differs from the control only in its leaders, whereas its gains in the next table also include rotation.",
        ),
    ),
    "sparsity": Question("Is the gain larger on sparse graphs?", _answer_sparsity),
    "communication": Question(
        "Does AL-DSGD need less communication?",
        _answer_communication,
        Evidence(
            "full_size_bytes",
            "Bytes to reach a target, and to stay above it",
            ("GB to reach", "GB to stay"),
            "Bytes that all workers of a full-size run send until the mean worker first reaches 95 % of the "
            "baseline's final accuracy, and until it stays above that. A saving must show in both columns.",
        ),
    ),
    "ablation": Question("Which part of AL-DSGD matters?", _answer_ablation),
}
