"""What the runs with small networks and the synthetic problems say about the paper's claims.

These are the tables `claim_evidence` and `gain`. The verdicts of CLAIMS.md are in ``claim_verdicts.py``.
"""

from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

import pandas as pd

from aldsgd.graphs import parse_set
from aldsgd.graphs.paper import PAPER
from aldsgd.logs import describe_missing, subtract
from aldsgd.support.statistics import MIN_PAIRS, Interval
from aldsgd.tables.cells import UNKNOWN, Cell, Table
from aldsgd.tables.means import Line
from experiments.report.evaluations import (
    JUDGED_GAIN,
    cell_of,
    describe_briefly,
    has_diverged,
    interval_of,
    load_points,
    minus,
    select,
    values,
)
from experiments.report.paper import batchnorm
from experiments.report.paper.equal_rates import bytes_to_reach, dpsgd_target, extra_bytes
from experiments.report.paper.full_size import ANNOUNCED
from experiments.report.primary_comparisons import gain_at_equal_bytes, gain_of_leaders, word
from experiments.report.statements import CONFIRMED, REFUTED, SECOND, UNTESTED
from experiments.report.tables.theory_floor import FLOOR_TESTS, IN_WORDS, floor_cases, recorded_floors
from experiments.shared.rates import OWN_RATES, SHARED
from experiments.shared.scales import CONTROL, DPSGD, ON_MATCHA, ONE, RELEASED, THREE, TWICE

_SUBJECTS = {
    "C1": "the final accuracy of the averaged model and of the mean worker",
    "C2": "the worst worker's final accuracy",
    "C3": "what the leaders add to the worst worker on the same three graphs",
    "C4": "the final squared gradient, and its limit as the learning rate goes to zero",
    "C5": "the distinct neighbours per worker, and the bytes sent",
    "C6": "the extra bytes until the mean worker reaches a target, at tuned learning rates",
    "C7": "the mean worker's accuracy, averaged over all evaluated epochs except the last",
    "C8": "the final accuracy with leaders minus that without",
}


class Measure(NamedTuple):
    """One line of the table `claim_evidence`.

    Attributes:
        real: The difference to standard D-PSGD, or to the method that ``what`` names.
        released: The difference to the authors' D-PSGD.
        unit: More points are better, and less of anything else.
        claimed: The announced gain, in points.
        shown: The text that replaces the interval where counting, and not sampling, gives the answer.
        counted: The verdict of that count.
        gain: If the difference is between two gains, the first of them, since a smaller loss is no gain.
    """

    what: str
    real: Interval | None = None
    released: Interval | None = None
    unit: str = "points"
    claimed: float | None = None
    shown: str = ""
    counted: str = ""
    gain: Interval | None = None


def judge(measure: Measure, preset: str | None) -> str:
    """Say what a measure shows. A difference confirms or refutes a claim only at preset paper."""
    if not preset or (measure.real is None and not measure.shown):
        return UNKNOWN
    if preset not in ("theory", "cpu", "mid", "paper"):
        return f"{preset}: no conclusion"
    if measure.real is None:
        return (measure.counted or UNTESTED) + " on this problem" * (preset == "theory")
    said = word(measure.real, gain=measure.gain, higher_is_better=measure.unit == "points")
    if preset == "paper" or said.startswith(("diverged", "open")):
        return {"better": CONFIRMED, "worse": REFUTED}.get(said, said)
    return f"at {preset} scale: {said}"


def _compare(what: str, points: pd.DataFrame, ours: str, theirs: str, column: str) -> Measure:
    """Measure one method minus another. In place of D-PSGD, the authors' schedule is subtracted too."""
    released = minus(points, ours, RELEASED, column) if theirs == DPSGD else None
    return Measure(what, minus(points, ours, theirs, column), released)


def _final_accuracy(points: pd.DataFrame, claimed: float, columns: dict[str, str]) -> Iterator[Measure]:
    """Yield AL-DSGD minus D-PSGD at each choice of learning rates, or on each dataset. ``columns`` have suffixes."""
    if points["preset"].eq("mid").any():
        parts = {
            "CIFAR-10, each at its own best learning rate": select(points, comparison=OWN_RATES),
            "CIFAR-10, all at D-PSGD's rate": select(points, comparison=SHARED),
        }
    else:
        parts = {dataset: select(points, dataset=dataset) for dataset in ("CIFAR-10", "CIFAR-100")}
    for name, part in parts.items():
        for column, suffix in columns.items():
            for ours in (THREE, ONE):
                measure = _compare(f"{ours}, {name}{suffix}", part, ours, DPSGD, column)
                yield measure if name == "CIFAR-100" else measure._replace(claimed=claimed)


def measure_sparse_gain(sparsity: pd.DataFrame) -> Iterator[Measure]:
    gains = {level: gain_of_leaders(sparsity, level) for level in PAPER}
    trained = [level for level in PAPER if len(gains[level])]
    dense, *sparser = trained if len(trained) > 1 else PAPER
    sparse = pd.concat([gains[level] for level in sparser], axis=1, join="inner").mean(axis=1, skipna=False)
    name = f"mean gain at {sparser[0]} to {sparser[-1]} %" if len(sparser) > 1 else f"gain at {sparser[0]} %"
    growth = interval_of(subtract(sparse, gains[dense]))
    yield Measure(f"{name}, minus the gain at {dense} %", growth, gain=interval_of(sparse))
    yield from (Measure(f"gain at {level} %", interval_of(gains[level])) for level in trained)


def _gradient_floors(root: Path) -> Iterator[Measure]:
    tables = recorded_floors(root)
    for test in (test for test in FLOOR_TESTS if test.table in tables):
        rows = tables[test.table]
        cases = floor_cases(rows, test.control)
        for method in sorted(cases, key=lambda name: (name != test.method, name != SECOND)):
            for problem, verdict, limit in cases[method]:
                assert isinstance(limit, Interval)
                points = select(rows, method=method, problem=problem)
                gradients = ", ".join(f"{point.mean:.2g} at {point.eta:g}" for point in points.itertuples())
                shown = f"squared gradient {gradients}; limit {limit.mean:.2g} ± {limit.half_width:.1g}"
                yield Measure(f"{method}, {IN_WORDS[problem]}", shown=shown, counted=verdict)


def _mean_neighbours(graph: str, graphs: int) -> float:
    """Return with how many of the other seven workers a worker ever exchanges, on average."""
    return 2 * len({edge for each in parse_set(graph, graphs) for edge in each.edges}) / 8


def count_neighbours(sparsity: pd.DataFrame) -> Iterator[Measure]:
    """Yield, for each recorded level, the neighbours and the bytes with one graph and with three."""
    for level in PAPER:
        points = select(sparsity, graph=f"paper:{level}", algorithm="aldsgd", core="dpsgd", diverged=False)
        one, three = (values(select(points, graphs=count), "logical_bytes") for count in (1, 3))
        if (three / one).count():
            before, after = (_mean_neighbours(f"paper:{level}", graphs) for graphs in (1, 3))
            extra = 100 * (three / one - 1).mean()
            neighbours = f"a worker has {before:.2f} neighbours with one graph and {after:.2f} with three"
            shown = f"{neighbours}, and the bytes change by {extra:+z.2f} %"
            yield Measure(
                f"{level} % graph", shown=shown, counted=CONFIRMED if after > before and extra < 0.5 else REFUTED
            )


def measure_bytes(communication: pd.DataFrame) -> Iterator[Measure]:
    first = communication[communication["comparison"].ne(TWICE) & communication["graph"].ne("ring")]
    dpsgd, released, target = select(first, variant=DPSGD), select(first, variant=RELEASED), dpsgd_target(first)
    for ours in (THREE, ONE, ON_MATCHA, "AL-DSGD, printed order"):
        if len(dpsgd) and len(own := select(first, variant=ours)):
            extra = extra_bytes(own, dpsgd, target), extra_bytes(own, released, target)
            missed = bytes_to_reach(own, target).isna()
            is_missed = missed.any() and not has_diverged(extra[0])
            shown = f"target not reached by {missed.sum()} of {len(missed)} seeds" if is_missed else ""
            yield Measure(ours, *extra, unit="% of the bytes", shown=shown)
    # Methods on MATCHA are left out: they would meet it at half its epochs, before its learning rate drops.
    for ours in (THREE, ONE, DPSGD, "all-reduce") if communication["comparison"].eq(TWICE).any() else ():
        name = f"{ours}, minus MATCHA at twice the epochs: mean worker at equal bytes"
        yield Measure(name, gain_at_equal_bytes(communication, ours))


def _speed(shared: pd.DataFrame, tuned: pd.DataFrame) -> Iterator[Measure]:
    sources = {", all at D-PSGD's rate": shared, ", each at its own rate": tuned} if len(shared) else {"": tuned}
    pairs = [(ours, theirs) for ours in (THREE, ONE) for theirs in (DPSGD, "MATCHA")]
    for suffix, points in sources.items():
        for ours, theirs in (*pairs, (ON_MATCHA, "MATCHA"), (DPSGD, "MATCHA")) if len(points) else ():
            yield _compare(f"{ours}, minus {theirs}{suffix}", points, ours, theirs, "area")


def _both_bases(convergence: pd.DataFrame) -> Iterator[Measure]:
    for column in ("worst", "mean"):
        for ours, theirs in ((ONE, DPSGD), (ON_MATCHA, "MATCHA")):
            yield _compare(f"{ours}, minus {theirs}, {column} worker", convergence, ours, theirs, column)


def covers(measure: Measure) -> str:
    """Say whether the interval holds the announced gain. With too few seeds it would hold anything."""
    if measure.claimed is None or measure.real is None or measure.real.n < MIN_PAIRS or has_diverged(measure.real):
        return "-"
    return "yes" if 100 * measure.real.low <= measure.claimed <= 100 * measure.real.high else "no"


def _evidence(root: Path) -> dict[str, tuple[pd.DataFrame | None, Iterator[Measure]]]:
    """Return claim -> the runs that give its setting (None for the theory), and its measures."""
    studies = ("final_accuracy", "sparsity", "communication", "convergence")
    final, sparsity, communication, convergence = (load_points(root, f"{study}_extended") for study in studies)
    convergence = convergence[convergence["comparison"] != batchnorm.COMPARISON]
    return {
        "C1": (final, _final_accuracy(final, ANNOUNCED["mean"], {"averaged": "", "mean": ", mean worker"})),
        "C2": (final, _final_accuracy(final, ANNOUNCED["worst"], {"worst": ""})),
        "C3": (sparsity, measure_sparse_gain(sparsity)),
        "C4": (None, _gradient_floors(root)),
        "C5": (sparsity, count_neighbours(sparsity)),
        "C6": (communication, measure_bytes(communication)),
        "C7": (final, _speed(select(final, comparison=SHARED), convergence)),
        "C8": (convergence, _both_bases(convergence)),
    }


def _difference_cell(interval: Interval | None, unit: str) -> Cell:
    return cell_of(interval, unit=f"{unit} (n = {interval.n})" if interval and interval.n < MIN_PAIRS else unit)


def evidence_table(root: Path) -> Table:
    """Return every measure of every claim."""
    lines, definitions = [], []
    for claim, (points, measures) in _evidence(root).items():
        preset, setting, missing = None, UNKNOWN, ""
        if points is None:
            preset, setting = "theory", "8 workers, three synthetic problems"
        elif len(points):
            preset, setting, missing = points["preset"].iloc[0], describe_briefly(points), describe_missing(points)
        definitions.append(f"{claim} measures {_SUBJECTS[claim]} ({setting}). {missing}".rstrip())
        lines += [
            {
                "measured": f"{claim}: {measure.what}",
                "result": measure.shown or _difference_cell(measure.real, measure.unit),
                "claimed gain in the interval": covers(measure),
                "verdict": judge(measure, preset),
                "against the authors' schedule": _difference_cell(measure.released, measure.unit),
            }
            for measure in measures
        ]
    caption = (
        "Differences to standard D-PSGD, or to the method named, paired by seed, with 95 % intervals and no correction "
        f"for multiple comparisons. Better and worse need {MIN_PAIRS} seeds and an interval that excludes zero. The "
        "full-size runs, which decide the claims, are not included here; see CLAIMS.md."
    )
    return Table.of(" ".join([caption, *definitions]), lines)


def gain_table(root: Path) -> Table:
    """Return the small ResNet's gains over standard D-PSGD after 200 and 20 epochs, below the announced ones."""
    tuned = select(load_points(root, "final_accuracy_extended"), comparison=OWN_RATES)
    long = load_points(root, "final_accuracy_extended", "long")
    head, apart = "AL-DSGD minus D-PSGD (points)", "AL-DSGD on three graphs, D-PSGD on one"
    announced = {"worst worker": f"+{ANNOUNCED['worst']}", "averaged model": f"+{ANNOUNCED['mean']}"}
    reported = "reported by the authors (worst worker; output model)"
    lines: list[Line] = [{head: reported, "epochs": "", "seeds": "", **announced}]
    comparisons = (apart, long, DPSGD), (apart, tuned, DPSGD), ("both on the same three graphs", tuned, CONTROL)
    for name, points, baseline in comparisons:
        if worst := minus(points, THREE, baseline, "worst"):
            gains = {"worst worker": worst, "averaged model": minus(points, THREE, baseline, "averaged")}
            few = f"(n = {worst.n})" * (worst.n < MIN_PAIRS)
            cells = {heading: cell_of(gain, JUDGED_GAIN, few) for heading, gain in gains.items()}
            lines.append({head: name, "epochs": Cell(int(points["epochs"].max())), "seeds": Cell(worst.n), **cells})
    setting = "CIFAR-10, small ResNet, 8 workers. Over 20 epochs, each method has its tuned learning rate"
    return Table.of(f"{setting}; over 200 epochs, both have D-PSGD's." if lines[1:] else f"{UNKNOWN}.", lines)
