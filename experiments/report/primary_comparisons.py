"""The eight primary comparisons, named before the runs of preset mid were made, with Holm's correction over the eight.

Everything else that is compared is exploratory. Each is the mean over seeds of a paired difference, every method at its
own best rate (``experiments.shared.rates``); p is that of the paired t test, two-sided. A word needs a corrected p
below LEVEL. Beside each stands what all-reduce gains over the same reference in the same runs, which bounds nothing.
"""

from collections.abc import Mapping
from pathlib import Path
from typing import NamedTuple

import numpy as np
import pandas as pd

from aldsgd.logs import subtract
from aldsgd.records.listings import MissingRuns
from aldsgd.support.statistics import LEVEL, MIN_PAIRS, Interval, holm, p_value, verdict
from aldsgd.tables.cells import UNKNOWN, Cell, Table
from experiments.report.evaluations import cell_of, has_diverged, interval_of, load_points, minus, select, values
from experiments.shared.rates import OWN_RATES, SHARED
from experiments.shared.scales import CONTROL, ON_MATCHA, ONE, THREE, TWICE

#: A difference of gains that is better because a loss is smaller.
NO_GAIN = "smaller loss, no gain found"
NO_DIFFERENCE = "no difference found"
#: Name of an experiment -> its evaluations.
Source = Mapping[str, pd.DataFrame]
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


def gain_of_leaders(sparsity: pd.DataFrame, level: str) -> pd.Series:
    """Return the worst worker of AL-DSGD on three graphs of a level, minus that of D-PSGD on the same, by seed."""
    points = select(sparsity, graph=f"paper:{level}")
    return subtract(values(select(points, variant=THREE), "worst"), values(select(points, variant=CONTROL), "worst"))


def gain_at_equal_bytes(communication: pd.DataFrame, ours: str) -> Interval | None:
    """Return the mean worker of a method minus that of MATCHA, which sends half the bytes, at twice the epochs.

    The two runs of a seed are compared where the one that sends less ends, on the line between two evaluations.
    """
    curves = select(communication, on_curve=True)
    pair = select(curves, comparison=OWN_RATES, variant=ours), select(curves, comparison=TWICE, variant="MATCHA")
    gains = {}
    for seed in set(pair[0]["seed"]) & set(pair[1]["seed"]):
        runs = [select(points, seed=seed)[["logical_bytes", "mean"]].to_numpy(float).T for points in pair]
        end = min(sent[-1] for sent, _ in runs)
        own, matcha = (np.interp(end, sent, accuracy, left=np.nan) for sent, accuracy in runs)
        gains[seed] = own - matcha
    return interval_of(pd.Series(gains))


def gain_at_one_rate(source: Source) -> Interval | None:
    """Return P7 with both methods at D-PSGD's learning rate, since a single seed chose their own ones."""
    return minus(select(source["final_accuracy"], comparison=SHARED), THREE, "D-PSGD", "area")


def needed(root: Path) -> Source:
    """Return the evaluations that the comparisons need. Only preset mid counts."""
    studies = {name: name if name == "momentum" else f"{name}_extended" for name in (*FIRST_AT_HALF, *ONCE)}
    return {name: load_points(root, study, "mid") for name, study in studies.items()}


def word(
    difference: Interval | None,
    p: float | None = None,
    gain: Interval | None = None,
    one_rate: Interval | None = None,
    *,
    higher_is_better: bool = True,
) -> str:
    """Return the verdict on a difference, by its interval and by Holm's p, if that is given.

    If the difference is between two gains, ``gain`` is the first of them, since a smaller loss is no gain.
    ``one_rate`` is the same difference at a shared learning rate.
    """
    if difference is None:
        return UNKNOWN
    if has_diverged(difference):
        return "diverged"
    if difference.n < MIN_PAIRS:
        return f"open: {difference.n} of {MIN_PAIRS} seeds"
    said = verdict(difference, higher_is_better)
    if not said or (p is not None and p >= LEVEL):
        return NO_DIFFERENCE
    if said == "better" and gain is not None and verdict(gain) != "better":
        return NO_GAIN
    if one_rate is not None and (other := verdict(one_rate)) != said:
        said += f", but {other} at one rate" if other else ", not at one rate"
    return said


def _method_pair(source: Source, name: str, ours: str = "") -> Interval | None:
    """Return the difference of one of ``_METHOD_PAIRS``, or that of another method from its reference."""
    study, own, theirs, measure = _METHOD_PAIRS[name]
    return minus(select(source[study], comparison=OWN_RATES), ours or own, theirs, measure)


def decisions(source: Source) -> dict[str, Decision]:
    """Return the result of each comparison, corrected over all eight."""
    differences = {name: _method_pair(source, name) for name in _METHOD_PAIRS}
    sparse, dense = (gain_of_leaders(source["sparsity"], level) for level in ("38.5", "100"))
    differences["P5"] = interval_of(subtract(sparse, dense))
    differences["P6"] = gain_at_equal_bytes(source["communication"], THREE)
    p = holm({name: p_value(each) for name, each in differences.items() if each and each.n >= MIN_PAIRS}, len(PRIMARY))
    checks = {"P5": (interval_of(sparse), None), "P7": (None, gain_at_one_rate(source))}
    return {
        name: Decision(each, p.get(name), word(each, p.get(name), *checks.get(name, (None, None))))
        for name, each in differences.items()
    }


def primary(root: Path) -> Table:
    """Return a row for each comparison."""
    source, rows = needed(root), []
    # When the comparisons were named, a curve included the last evaluation, which uses other images.
    current, with_last = decisions(source), decisions({name: source[name].assign(on_curve=True) for name in source})
    for name, (claim, text) in PRIMARY.items():
        # By the rule that was written before the runs, a smaller loss is better, one choice of learning rates decides,
        # and a claim above what all-reduce gains could not have been seen.
        (difference, p, said), (then, p_then, _) = current[name], with_last[name]
        claimed, mixed = _CLAIMED.get(name), _method_pair(source, name, "all-reduce") if name in _METHOD_PAIRS else None
        is_unseen = bool(claimed and mixed and mixed.high < claimed)
        older = word(then, p_then) + "; the claim could not have been seen" * is_unseen
        has_p = p is not None and not has_diverged(difference)
        rows.append(
            {
                "comparison": f"{name} ({claim}): {text}",
                "seeds": Cell(difference.n if difference else 0),
                "difference (points)": cell_of(difference),
                "claimed": Cell(claimed, lambda v: f"+{100 * v:.1f}"),
                "all-reduce": cell_of(mixed),
                "p": Cell(p_value(difference) if has_p else None, "{:.3g}".format),
                "Holm's p": Cell(p if has_p else None, "{:.3g}".format),
                "verdict": said,
                "verdict by the pre-registered rule": older if then == difference else f"{older} ({cell_of(then)})",
            }
        )
    caption = (
        "The eight pre-registered comparisons. All of CIFAR-10, small networks, each method at its tuned learning "
        "rate. Differences are in percentage points of test accuracy, paired by seed, mean ± half-width of the 95 % "
        f"Student-t interval. Better and worse need Holm's p below {LEVEL}. The column all-reduce gives the gain of "
        "all-reduce over the same reference. "
        "docs/preregistration.md lists what was changed after the results were known."
    )
    return Table.of(caption, rows)


def then_and_now(root: Path) -> Table:
    """The comparisons that were first made at the rates of half the epochs, so and as they stand now."""
    first, now = load_points(root, "half_rates"), needed(root)
    if first.empty:
        raise MissingRuns("this table needs the runs of half_rates")
    then, told = decisions({**now, **dict.fromkeys(FIRST_AT_HALF, first)}), decisions(now)
    rows = [
        {
            "comparison": f"{name}: {text}",
            "tuned on half the epochs": cell_of(then[name].difference),
            "its verdict": then[name].word,
            "tuned on all epochs": cell_of(told[name].difference),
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
    return Table.of(caption, rows)
