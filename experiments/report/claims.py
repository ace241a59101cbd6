"""What the runs with small networks and the synthetic problems say about the paper's claims.

These are the tables `claim_evidence` and `gain`. The verdicts of CLAIMS.md are in ``claim_verdicts.py``.
"""

from collections.abc import Callable, Iterator
from pathlib import Path
from statistics import fmean
from typing import NamedTuple

from aldsgd.graphs import parse_set
from aldsgd.graphs.paper import PAPER
from aldsgd.support.statistics import MIN_PAIRS, Interval, mean_by_seed, over_seeds, paired_by_seed, verdict
from aldsgd.tables.cells import UNKNOWN, Cell, Estimate, Table, plus_minus, scaled
from experiments.report.captions import brief, trained_on
from experiments.report.links import first_reached, target_of
from experiments.report.paper.equal_rates import extra_bytes
from experiments.report.paper.main_result import ANNOUNCED
from experiments.report.primary_comparisons import (
    NO_DIFFERENCE,
    NO_GAIN,
    ON_MATCHA,
    ONE,
    THREE,
    gain_at_equal_bytes,
    gain_of_leaders,
)
from experiments.report.runs import REFERENCE, RELEASED, experiment
from experiments.report.statements import CONFIRMED, SECOND, UNTESTED
from experiments.report.tables.theory_floor import FLOOR_TESTS, IN_WORDS, floor_cases, recorded_floors
from experiments.shared.rates import OWN_RATES, SHARED
from experiments.shared.scales import TWICE
from experiments.shared.setups.paper import CONTROL
from experiments.study.results import Results


class Measure(NamedTuple):
    """One line of the table `claim_evidence`.

    Attributes:
        real: The difference to standard D-PSGD, or to the method that ``what`` names.
        released: The difference to the authors' D-PSGD.
        claimed: The announced gain, in points.
        shown: The text that replaces the interval where counting, and not sampling, gives the answer.
        counted: Whether that count confirms the claim.
        gain: If the difference is between two gains, the first of them, since a smaller loss is no gain.
    """

    what: str
    real: Interval | None = None
    released: Interval | None = None
    higher_is_better: bool = True
    unit: str = "points"
    claimed: float | None = None
    shown: str = ""
    counted: bool | None = None
    gain: Interval | None = None


def judge(measure: Measure, preset: str | None) -> str:
    """Say what a measure shows. A difference confirms or refutes a claim only at preset paper."""
    interval = measure.real
    if not preset or (interval is None and measure.counted is None and not measure.shown):
        return UNKNOWN
    if preset not in ("theory", "cpu", "mid", "paper"):
        return f"{preset}: no conclusion"
    if measure.counted is not None:
        word = "confirmed" if measure.counted else "refuted"
    elif interval is None:
        word = UNTESTED
    elif interval.n < MIN_PAIRS:
        return f"open: {interval.n} of {MIN_PAIRS} seeds"
    else:
        word = verdict(interval, measure.higher_is_better) or NO_DIFFERENCE
        if word == "better" and measure.gain and verdict(measure.gain, measure.higher_is_better) != "better":
            word = NO_GAIN
        if preset in ("cpu", "mid"):
            return f"at {preset} scale: {word}"
    if preset == "theory":
        return f"{word} on this problem"
    return {"better": "confirmed", "worse": "refuted"}.get(word, word)


def _compare(what: str, runs: Results, ours: str, theirs: str, column: str) -> Measure:
    """Measure one method minus another. In place of D-PSGD, the authors' schedule is subtracted too."""
    own = runs.select(variant=ours)
    released = own.less(runs.select(variant=RELEASED).first, column) if theirs == REFERENCE else None
    return Measure(what, own.less(runs.select(variant=theirs), column), released)


def _final_accuracy(root: Path, claimed: float, columns: dict[str, str]) -> Iterator[Measure]:
    """Yield AL-DSGD minus D-PSGD at each choice of learning rates, or on each dataset. ``columns`` have suffixes."""
    runs = experiment(root, "final_accuracy")
    if runs.preset == "mid":
        parts = {
            "CIFAR-10, each at its own best learning rate": runs.under(OWN_RATES),
            "CIFAR-10, all at D-PSGD's rate": runs.under(SHARED),
        }
    else:
        parts = {"CIFAR-10": runs.select(dataset="cifar10"), "CIFAR-100": runs.select(dataset="cifar100")}
    for name, part in parts.items():
        for column, suffix in columns.items():
            for ours in (THREE, ONE):
                measure = _compare(f"{ours}, {name}{suffix}", part, ours, REFERENCE, column)
                yield measure if name == "CIFAR-100" else measure._replace(claimed=claimed)


def measure_sparse_gain(root: Path) -> Iterator[Measure]:
    gains = {level: gain_of_leaders(experiment(root, "sparsity"), level) for level in PAPER}
    trained = [level for level in PAPER if gains[level]]
    dense, *sparser = trained if len(trained) > 1 else PAPER
    sparse = mean_by_seed([gains[level] for level in sparser])
    name = f"mean gain at {sparser[0]} to {sparser[-1]} %" if len(sparser) > 1 else f"gain at {sparser[0]} %"
    yield Measure(f"{name}, minus the gain at {dense} %", paired_by_seed(sparse, gains[dense]), gain=over_seeds(sparse))
    yield from (Measure(f"gain at {level} %", over_seeds(gains[level])) for level in trained)


def _gradient_floors(root: Path) -> Iterator[Measure]:
    tables = recorded_floors(root)
    for test in (test for test in FLOOR_TESTS if test.table in tables):
        rows = tables[test.table]
        cases = floor_cases(rows, test.control)
        for method in sorted(cases, key=lambda name: (name != test.method, name != SECOND)):
            for problem, word, limit in cases[method]:
                assert isinstance(limit, Interval)
                points = rows[(rows["method"] == method) & (rows["problem"] == problem)]
                values = ", ".join(f"{point.mean:.2g} at {point.eta:g}" for point in points.itertuples())
                yield Measure(
                    f"{method}, {IN_WORDS[problem]}",
                    shown=f"squared gradient {values}; limit {limit.mean:.2g} ± {limit.half_width:.1g}",
                    counted=None if word == UNTESTED else word == CONFIRMED,
                )


def _mean_neighbours(graph: str, graphs: int) -> float:
    """Return with how many of the other seven workers a worker ever exchanges, on average."""
    return 2 * len({edge for each in parse_set(graph, graphs) for edge in each.edges}) / 8


def count_neighbours(root: Path) -> Iterator[Measure]:
    """Yield, for each recorded level, the neighbours and the bytes with one graph and with three."""
    for level in PAPER:
        runs = experiment(root, "sparsity").select(graph=f"paper:{level}", family=ONE)
        one, three = (runs.select(graphs=graphs).values("megabytes") for graphs in (1, 3))
        if seeds := sorted(one.keys() & three.keys()):
            before, after = (_mean_neighbours(f"paper:{level}", graphs) for graphs in (1, 3))
            extra = 100 * fmean(three[seed] / one[seed] - 1 for seed in seeds)
            neighbours = f"a worker has {before:.2f} neighbours with one graph and {after:.2f} with three"
            shown = f"{neighbours}, and the bytes change by {extra:+z.2f} %"
            yield Measure(f"{level} % graph", shown=shown, counted=after > before and extra < 0.5)


def measure_bytes(root: Path) -> Iterator[Measure]:
    runs = experiment(root, "communication")
    first = runs.conditions[0] if runs else runs  # the others have another graph or more epochs
    dpsgd, released = first.select(variant=REFERENCE), first.select(variant=RELEASED)
    for ours in (THREE, ONE, ON_MATCHA, "AL-DSGD, printed order"):
        if dpsgd and (own := first.select(variant=ours)):
            target = target_of(runs, own.row)
            missed = sum(first_reached(run, target) is None for run in own.row.runs.values())
            shown = f"target not reached by {missed} of {len(own)} seeds" if missed else ""
            extra = extra_bytes(own, dpsgd, target), extra_bytes(own, released, target)
            yield Measure(ours, *extra, higher_is_better=False, unit="% of the bytes", shown=shown)
    # Methods on MATCHA are left out: they would meet it at half its epochs, before its learning rate drops.
    for ours in (THREE, ONE, REFERENCE, "all-reduce") if runs.under(TWICE) else ():
        name = f"{ours}, minus MATCHA at twice the epochs: mean worker at equal bytes"
        yield Measure(name, gain_at_equal_bytes(runs, ours))


def _speed(root: Path) -> Iterator[Measure]:
    shared, tuned = experiment(root, "final_accuracy").under(SHARED), experiment(root, "convergence")
    sources = {", all at D-PSGD's rate": shared, ", each at its own rate": tuned} if shared else {"": tuned}
    pairs = [(ours, theirs) for ours in (THREE, ONE) for theirs in (REFERENCE, "MATCHA")]
    for suffix, runs in sources.items():
        for ours, theirs in (*pairs, (ON_MATCHA, "MATCHA"), (REFERENCE, "MATCHA")) if runs else ():
            yield _compare(f"{ours}, minus {theirs}{suffix}", runs, ours, theirs, "area")


def _both_bases(root: Path) -> Iterator[Measure]:
    runs = experiment(root, "convergence")
    for column in ("worst", "mean"):
        for ours, theirs in ((ONE, REFERENCE), (ON_MATCHA, "MATCHA")):
            yield _compare(f"{ours}, minus {theirs}, {column} worker", runs, ours, theirs, column)


#: Claim -> the experiment that gives its setting (None for the theory), its measures, and what these measure.
_EVIDENCE: dict[str, tuple[str | None, Callable[[Path], Iterator[Measure]], str]] = {
    "C1": (
        "final_accuracy",
        lambda root: _final_accuracy(root, ANNOUNCED["mean"], {"averaged": "", "mean": ", mean worker"}),
        "the final accuracy of the averaged model and of the mean worker",
    ),
    "C2": (
        "final_accuracy",
        lambda root: _final_accuracy(root, ANNOUNCED["worst"], {"worst": ""}),
        "the worst worker's final accuracy",
    ),
    "C3": ("sparsity", measure_sparse_gain, "what the leaders add to the worst worker on the same three graphs"),
    "C4": (None, _gradient_floors, "the final squared gradient, and its limit as the learning rate goes to zero"),
    "C5": ("sparsity", count_neighbours, "the distinct neighbours per worker, and the bytes sent"),
    "C6": (
        "communication",
        measure_bytes,
        "the extra bytes until the mean worker reaches a target, at tuned learning rates",
    ),
    "C7": ("final_accuracy", _speed, "the mean worker's accuracy, averaged over all evaluated epochs except the last"),
    "C8": ("convergence", _both_bases, "the final accuracy with leaders minus that without"),
}


def _difference_cell(interval: Interval | None, unit: str) -> Estimate:
    def text(found: Interval) -> str:
        return f"{plus_minus(found, '+')} {unit}" + f" (n = {found.n})" * (found.n < MIN_PAIRS)

    return Estimate(scaled(interval, 100), text, missing="-")


def covers(measure: Measure) -> str:
    """Say whether the interval holds the announced gain. With too few seeds it would hold anything."""
    if measure.claimed is None or measure.real is None or measure.real.n < MIN_PAIRS:
        return "-"
    return "yes" if 100 * measure.real.low <= measure.claimed <= 100 * measure.real.high else "no"


def _describe_setting(root: Path, name: str | None) -> tuple[str | None, str]:
    """Return the preset of an experiment, and what was trained."""
    if name is None:
        return "theory", "8 workers, three synthetic problems"
    if not (runs := experiment(root, name)):
        return None, UNKNOWN
    share = f"; {len(runs)} of {len(runs) + runs.num_missing} runs are complete" if runs.num_missing else ""
    return runs.preset, f"{brief(runs.by_label.values())}{share}"


def evidence_table(root: Path) -> Table:
    """Return every measure of every claim."""
    lines, definitions = [], []
    for claim, (name, measures, subject) in _EVIDENCE.items():
        preset, setting = _describe_setting(root, name)
        definitions.append(f"{claim} measures {subject} ({setting}).")
        lines += [
            {
                "measured": f"{claim}: {measure.what}",
                "result": measure.shown or _difference_cell(measure.real, measure.unit),
                "claimed gain in the interval": covers(measure),
                "verdict": judge(measure, preset),
                "against the authors' schedule": _difference_cell(measure.released, measure.unit),
            }
            for measure in measures(root)
        ]
    caption = (
        "Differences to standard D-PSGD, or to the method named, paired by seed, with 95 % intervals and no correction "
        f"for multiple comparisons. Better and worse need {MIN_PAIRS} seeds and an interval that excludes zero. The "
        "full-size runs, which decide the claims, are not included here; see CLAIMS.md."
    )
    return Table.of(" ".join([caption, *definitions]), lines)


def gain_table(root: Path) -> Table:
    """Return the small ResNet's gains over standard D-PSGD after 200 and 20 epochs, below the announced ones."""
    tuned, long = experiment(root, "final_accuracy").under(OWN_RATES), experiment(root, "final_accuracy.long")
    head, apart = "gain over plain gossip (points)", "AL-DSGD on three graphs, plain gossip on one"
    announced = {"worst worker": f"+{ANNOUNCED['worst']}", "averaged model": f"+{ANNOUNCED['mean']}"}
    lines: list[dict[str, Cell | str]] = [{head: "published", "epochs": "", "seeds": "", **announced}]
    unit = tuned.unit
    comparisons = (apart, long, REFERENCE), (apart, tuned, REFERENCE), ("both on the same three graphs", tuned, CONTROL)
    for name, runs, baseline in comparisons:
        ours, theirs = runs.select(variant=THREE), runs.select(variant=baseline)
        if worst := ours.less(theirs, "worst"):
            gains = {"worst worker": unit.gain(worst), "averaged model": unit.gain(ours.less(theirs, "averaged"))}
            lines.append({head: name, "epochs": Cell(ours.field("epochs")[0]), "seeds": Cell(worst.n), **gains})
    setting = f"{trained_on(tuned)}. Over 20 epochs, each method has its tuned learning rate" if tuned else UNKNOWN
    shown = {
        head: "AL-DSGD minus D-PSGD (points)",
        "published": "reported by the authors (worst worker; output model)",
        apart: "AL-DSGD on three graphs, D-PSGD on one",
    }
    return Table.of(setting + "; over 200 epochs, both have D-PSGD's" * bool(long) + ".", lines, shown=shown)
