"""A claim of the paper, what is measured about it, and the word for that."""

from collections.abc import Callable, Mapping
from dataclasses import dataclass

from aldsgd.support.statistics import MIN_PAIRS, Interval, verdict
from experiments.report.cells import UNKNOWN
from experiments.report.primary_comparisons import NO_DIFFERENCE, NO_GAIN
from experiments.report.runs import Experiment


@dataclass(frozen=True)
class Measure:
    """One measured quantity: its difference to D-PSGD (or the core named) and to the released schedule.

    ``unit`` follows the numbers; ``shown`` replaces intervals where counting, not sampling, gives the answer.
    ``gain``: where the difference is of gains, the one that must be a gain, since a smaller loss is none.
    ``experiment``: that of its runs, where it is not the claim's.
    """

    what: str
    real: Interval | None
    released: Interval | None
    higher_is_better: bool = True
    unit: str = "points"
    claimed: tuple[float, float] | None = None
    shown: str = ""
    counted: bool | None = None
    gain: Interval | None = None
    experiment: str = ""


def judge(measure: Measure, interval: Interval | None, preset: str | None) -> str:
    """What one comparison says about its claim. A difference confirms or refutes it in preset paper alone; what is
    counted does so anywhere, and a problem of theory for itself alone."""
    if preset is None or (interval is None and measure.counted is None and not measure.shown):
        return UNKNOWN
    if preset not in ("theory", "cpu", "mid", "paper"):
        return f"{preset}: no conclusion"
    if measure.counted is not None:
        word = "confirmed" if measure.counted else "refuted"
    elif interval is None:
        word = "not testable at this scale"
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


@dataclass(frozen=True)
class Claim:
    """A claim, where it was found, the experiment that tests it, and how to measure it."""

    name: str
    text: str
    source: str
    experiment: str
    measure: Callable[[Mapping[str, Experiment]], list[Measure]]
    how: str
