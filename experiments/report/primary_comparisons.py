"""The eight primary comparisons, named before the runs of preset mid were made, with Holm's correction over the eight.

Everything else that is compared is exploratory. Each is the mean over seeds of a paired difference, every method at its
own best rate (``experiments.shared.rates``); p is that of the paired t test, two-sided. A word needs a corrected p
below LEVEL. Beside each stands what all-reduce gains over the same reference in the same runs, which bounds nothing.
"""

from collections.abc import Mapping
from dataclasses import replace
from pathlib import Path
from typing import NamedTuple

from aldsgd.support.statistics import (
    LEVEL,
    MIN_PAIRS,
    Interval,
    corrected,
    over_seeds,
    p_value,
    paired_by_seed,
    position,
    verdict,
)
from aldsgd.tables.cells import Cell, Table, points
from aldsgd.tables.curves import curve
from experiments.report.links import where_first_ends
from experiments.report.runs import Experiment, experiment
from experiments.shared.rates import OWN_RATES, SHARED
from experiments.shared.scales import TWICE
from experiments.study.results import Results, Row

ONE, THREE, ON_MATCHA = "AL-DSGD on D-PSGD", "AL-DSGD, three graphs", "AL-DSGD on MATCHA"
#: A difference of gains that is better because a loss is smaller.
NO_GAIN = "smaller loss, no gain found"
NO_DIFFERENCE = "no difference found"
#: Name of an experiment -> its runs.
Source = Mapping[str, Results]
#: The experiments that were first run at the learning rates of half the epochs, and those that were run once.
FIRST_AT_HALF, ONCE = ("final_accuracy", "convergence", "sparsity"), ("communication", "momentum")
#: Comparison -> the claim that it tests, and what it measures.
PRIMARY = {
    "P1": ("C1", "averaged model, AL-DSGD with three graphs minus D-PSGD"),
    "P2": ("C2", "worst worker, AL-DSGD with three graphs minus D-PSGD"),
    "P3": ("C8", "worst worker, AL-DSGD on D-PSGD minus D-PSGD"),
    "P4": ("C8", "worst worker, AL-DSGD on MATCHA minus MATCHA"),
    "P5": ("C3", "worst worker, what leaders add to the same three graphs: at 38.5 % minus at 100 % (cnn)"),
    "P6": (
        "C6",
        "mean worker at equal bytes, before the last test: AL-DSGD with three graphs minus MATCHA at twice the epochs",
    ),
    "P7": ("C7", "mean worker over the tested epochs, AL-DSGD with three graphs minus D-PSGD"),
    "P8": ("C2", "worst worker with Nesterov momentum and a cosine, AL-DSGD with three graphs minus D-PSGD"),
}
#: All comparisons except P5 and P6 -> their experiment, the method, its reference, and the measure.
_METHOD_PAIRS = {
    "P1": ("final_accuracy", THREE, "D-PSGD", "averaged"),
    "P2": ("final_accuracy", THREE, "D-PSGD", "worst"),
    "P3": ("final_accuracy", ONE, "D-PSGD", "worst"),
    "P4": ("final_accuracy", ON_MATCHA, "MATCHA", "worst"),
    "P7": ("convergence", THREE, "D-PSGD", "area"),
    "P8": ("momentum", THREE, "D-PSGD", "worst"),
}
#: The announced gains, as fractions.
_CLAIMED = {"P1": 0.021, "P2": 0.058}


class Decision(NamedTuple):
    """The result of a comparison. ``p`` is Holm's, and None with too few seeds."""

    difference: Interval | None
    p: float | None
    word: str


def _subtract(runs: Results, ours: str, theirs: str, measure: str) -> Interval | None:
    return runs.select(variant=ours).less(runs.select(variant=theirs), measure)


def gain_of_leaders(sparsity: Results, level: str) -> dict[int, float]:
    """seed -> the worst worker of AL-DSGD on three graphs of a level, less that of D-PSGD on the same."""
    cell = sparsity.select(graph=f"paper:{level}", graphs=3)
    return cell.select(family=ONE).minus(cell.select(family="D-PSGD"), "worst")


def gain_at_equal_bytes(communication: Results, ours: str) -> Interval | None:
    """Return the mean worker of a method minus that of MATCHA, which sends half the bytes, at twice the epochs."""
    matcha = communication.under(TWICE).select(variant="MATCHA")
    own = communication.under(OWN_RATES).select(variant=ours)
    return paired_by_seed(*where_first_ends(own, matcha, lambda run: curve(run, f"mean_{run.metrics[0]}", "bytes")))


def gain_at_one_rate(source: Source) -> Interval | None:
    """Return P7 with both methods at D-PSGD's learning rate, since a single seed chose their own ones."""
    return _subtract(source["final_accuracy"].under(SHARED), THREE, "D-PSGD", "area")


def with_last_tests(source: Source) -> Source:
    """The same runs, whose curves end with the last test, as when the comparisons were named; it is on other images."""

    def whole_curves(row: Row) -> Row:
        runs = {seed: replace(run, config=run.config | {"interim_images": None}) for seed, run in row.runs.items()}
        return replace(row, runs=runs)

    return {name: results.with_rows(map(whole_curves, results.rows)) for name, results in source.items()}


def needed(root: Path) -> Source:
    """The experiments that the comparisons need; those of another preset than mid count as not run."""
    found = {name: experiment(root, name) for name in (*FIRST_AT_HALF, *ONCE)}
    return {name: runs if runs.preset == "mid" else runs.with_rows([]) for name, runs in found.items()}


def word(
    difference: Interval | None, p: float | None, gain: Interval | None = None, one_rate: Interval | None = None
) -> str:
    """Return the verdict on a difference, given Holm's p.

    If the difference is between two gains, ``gain`` is the first of them, since a smaller loss is no gain.
    ``one_rate`` is the same difference at a shared learning rate.
    """
    if difference is None:
        return "not measured"
    if p is None:
        return f"open: {difference.n} of {MIN_PAIRS} seeds"
    said = {"above": "better", "below": "worse"}.get(position(difference, p=p), NO_DIFFERENCE)
    if said == "better" and gain is not None and verdict(gain) != "better":
        return NO_GAIN
    if said != NO_DIFFERENCE and one_rate is not None and (other := verdict(one_rate)) != said:
        said += f", but {other} at one rate" if other else ", not at one rate"
    return said


def decisions(source: Source) -> dict[str, Decision]:
    """Return the result of each comparison, corrected over all eight."""
    differences = {
        name: _subtract(source[study].under(OWN_RATES), ours, theirs, measure)
        for name, (study, ours, theirs, measure) in _METHOD_PAIRS.items()
    }
    sparse, dense = (gain_of_leaders(source["sparsity"], level) for level in ("38.5", "100"))
    differences["P5"] = paired_by_seed(sparse, dense)
    differences["P6"] = gain_at_equal_bytes(source["communication"], THREE)
    adjusted, results = corrected(differences), {}
    for name in PRIMARY:
        difference, p = differences[name], adjusted.get(name)
        gain = over_seeds(sparse) if name == "P5" else None
        one_rate = gain_at_one_rate(source) if name == "P7" else None
        results[name] = Decision(difference, p, word(difference, p, gain, one_rate))
    return results


def primary(root: Path) -> Table:
    """Return a row for each comparison."""
    source, rows = needed(root), []
    current, with_last = decisions(source), decisions(with_last_tests(source))
    all_reduce = {
        name: _subtract(source[study].under(OWN_RATES), "all-reduce", theirs, measure)
        for name, (study, _, theirs, measure) in _METHOD_PAIRS.items()
    }
    for name, (claim, text) in PRIMARY.items():
        # By the rule that was written before the runs, a smaller loss is better, one choice of learning rates decides,
        # and a claim above what all-reduce gains could not have been seen.
        (difference, p, said), (then, p_then, _) = current[name], with_last[name]
        claimed, mixed = _CLAIMED.get(name), all_reduce.get(name)
        is_unseen = bool(claimed and mixed and mixed.high < claimed)
        older = word(then, p_then) + "; the claim could not have been seen" * is_unseen
        rows.append(
            {
                "comparison": f"{name} ({claim}): {text}",
                "seeds": Cell(difference.n if difference else 0),
                "difference (points)": points(difference),
                "claimed": Cell(claimed, lambda v: f"+{100 * v:.1f}"),
                "all-reduce": points(mixed),
                "p": Cell(None if p is None else p_value(difference), "{:.3g}".format),
                "Holm's p": Cell(p, "{:.3g}".format),
                "verdict": said,
                "by the rule before the runs": older if then == difference else f"{older} ({points(then)})",
            }
        )
    caption = (
        "The eight pre-registered comparisons. All of CIFAR-10, small networks, each method at its tuned learning "
        "rate. Differences are in percentage points of test accuracy, paired by seed, mean ± half-width of the 95 % "
        f"Student-t interval. Better and worse need Holm's p below {LEVEL}. The column all-reduce gives the gain of "
        "all-reduce over the same reference. "
        "docs/preregistration.md lists what was changed after the results were known."
    )
    return Table.of(caption, rows, {"difference": "difference (points)", "corrected p": "Holm's p"})


def then_and_now(root: Path) -> Table:
    """The comparisons that were first made at the rates of half the epochs, so and as they stand now."""
    first, now = Experiment(root, "half_rates"), needed(root)
    then, told = decisions({**now, **dict.fromkeys(FIRST_AT_HALF, first)}), decisions(now)
    rows = [
        {
            "comparison": f"{name}: {text}",
            "at rates of half the epochs": points(then[name].difference),
            "verdict then": then[name].word,
            "as they stand": points(told[name].difference),
            "verdict": told[name].word,
        }
        for name, (_, text) in PRIMARY.items()
        if name not in ("P6", "P8")  # of the experiments that were made once
    ]
    caption = (
        "The primary comparisons under two ways of tuning the learning rates: on runs of half the epochs, as was "
        "done first, and on full-length runs, as in all other tables. Differences are in percentage points of test "
        "accuracy, paired by seed, with 95 % intervals. Holm's correction covers all eight comparisons, including "
        "the two that were run only once and are not shown."
    )
    shown = {
        "at rates of half the epochs": "tuned on half the epochs",
        "verdict then": "its verdict",
        "as they stand": "tuned on all epochs",
    }
    return Table.of(caption, rows, shown=shown)
