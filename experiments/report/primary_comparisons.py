"""The eight primary comparisons, named before the runs of preset mid were made, with Holm's correction over the eight.

Everything else that is compared is exploratory. Each is the mean over seeds of a paired difference, every method at its
own best rate (``experiments.shared.rates``); p is that of the paired t test, two-sided. A word needs a corrected p
below LEVEL. Beside each stands what all-reduce gains over the same reference in the same runs, which bounds nothing.
"""

from collections.abc import Callable, Mapping
from dataclasses import dataclass, replace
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
from experiments.report.cells import Cell, Table, points
from experiments.report.curves import curve
from experiments.report.links import where_first_ends
from experiments.report.runs import Experiment, experiment
from experiments.shared.rates import OWN_RATES, SHARED
from experiments.shared.scales import TWICE
from experiments.study.results import Results, Row

ONE, THREE, ON_MATCHA = "AL-DSGD on D-PSGD", "AL-DSGD, three graphs", "AL-DSGD on MATCHA"
#: A difference of gains that is better because a loss is smaller.
NO_GAIN = "smaller loss, no gain found"
NO_DIFFERENCE = "no difference found"
#: seed -> value of ours, and of theirs.
Pair = tuple[Mapping[int, float], Mapping[int, float]]
Source = Mapping[str, Results]


@dataclass(frozen=True)
class Ends:
    """A column at the end of the runs of two methods of an experiment, at own rates or another choice of them."""

    experiment: str
    ours: str
    theirs: str
    column: str
    rates: str = OWN_RATES

    def __call__(self, source: Source) -> Pair:
        runs = source[self.experiment].under(self.rates)
        ours, theirs = (runs.select(variant=variant).values(self.column) for variant in (self.ours, self.theirs))
        return ours, theirs


@dataclass(frozen=True)
class Primary:
    """One comparison: which claim it tests, its words, and what is compared.

    claimed: the smallest gain claimed, a fraction.
    one_rate: the same pair with all at D-PSGD's rate, where a verdict hangs on rates that one seed chose.
    of_gains: ours and theirs are gains themselves, so that ours must be one for the word better.
    """

    name: str
    claim: str
    text: str
    pair: Callable[[Source], Pair]
    claimed: float | None = None
    of_gains: bool = False
    one_rate: Ends | None = None

    def difference(self, source: Source) -> Interval | None:
        """Ours less theirs; None where no seed is shared."""
        return paired_by_seed(*self.pair(source))

    def beside(self, source: Source) -> Interval | None:
        """What all-reduce gains over the same reference, where ends are compared."""
        if not isinstance(self.pair, Ends):
            return None
        return paired_by_seed(*replace(self.pair, ours="all-reduce")(source))

    def at_one_rate(self, source: Source) -> Interval | None:
        """The difference with all at D-PSGD's rate."""
        return paired_by_seed(*self.one_rate(source)) if self.one_rate else None

    def gain(self, source: Source) -> Interval | None:
        """Ours, where it is a gain itself."""
        return over_seeds(self.pair(source)[0]) if self.of_gains else None


def sparse_less_dense(source: Source) -> Pair:
    """What leaders add to the same three graphs, worst worker: at 38.5 %, and at 100 %."""
    return gain_of_leaders(source["sparsity"], "38.5"), gain_of_leaders(source["sparsity"], "100")


def gain_of_leaders(sparsity: Results, level: str) -> dict[int, float]:
    """seed -> the worst worker of AL-DSGD on three graphs of a level, less that of D-PSGD on the same."""
    cell = sparsity.select(graph=f"paper:{level}", graphs=3)
    return cell.select(family=ONE).minus(cell.select(family="D-PSGD"), "worst")


def beside_cheap_gossip(runs: Results, ours: str) -> Pair:
    """The mean worker at equal bytes, in ``communication``: a method, and MATCHA, which sends half, at twice the
    epochs."""
    cheap = runs.under(TWICE).select(variant="MATCHA")
    own = runs.under(OWN_RATES).select(variant=ours)
    return where_first_ends(own, cheap, lambda run: curve(run, f"mean_{run.metrics[0]}", "bytes"))


def with_last_tests(source: Source) -> Source:
    """The same runs, whose curves end with the last test, as when the comparisons were named; it is on other images."""

    def whole_curves(row: Row) -> Row:
        runs = {seed: replace(run, config=run.config | {"interim_images": None}) for seed, run in row.runs.items()}
        return replace(row, runs=runs)

    return {name: results.with_rows(map(whole_curves, results.rows)) for name, results in source.items()}


PRIMARY = (
    Primary("P1", "C1", "averaged model, AL-DSGD with three graphs minus D-PSGD",
            Ends("final_accuracy", THREE, "D-PSGD", "averaged"), 0.021),
    Primary("P2", "C2", "worst worker, AL-DSGD with three graphs minus D-PSGD",
            Ends("final_accuracy", THREE, "D-PSGD", "worst"), 0.058),
    Primary("P3", "C8", "worst worker, AL-DSGD on D-PSGD minus D-PSGD", Ends("final_accuracy", ONE, "D-PSGD", "worst")),
    Primary("P4", "C8", "worst worker, AL-DSGD on MATCHA minus MATCHA",
            Ends("final_accuracy", ON_MATCHA, "MATCHA", "worst")),
    Primary("P5", "C3", "worst worker, what leaders add to the same three graphs: at 38.5 % minus at 100 % (cnn)",
            sparse_less_dense, of_gains=True),
    Primary("P6", "C6", "mean worker at equal bytes, before the last test: AL-DSGD with three graphs minus MATCHA at "
            "twice the epochs", lambda source: beside_cheap_gossip(source["communication"], THREE)),
    Primary("P7", "C7", "mean worker over the tested epochs, AL-DSGD with three graphs minus D-PSGD",
            Ends("convergence", THREE, "D-PSGD", "area"),
            one_rate=Ends("final_accuracy", THREE, "D-PSGD", "area", SHARED)),
    Primary("P8", "C2", "worst worker with Nesterov momentum and a cosine, AL-DSGD with three graphs minus D-PSGD",
            Ends("momentum", THREE, "D-PSGD", "worst")),
)  # fmt: skip
#: Experiments that these need: those that were first made at the rates of half the epochs, and the others.
FIRST_AT_HALF, ONCE = ("final_accuracy", "convergence", "sparsity"), ("communication", "momentum")


def needed(root: Path) -> Source:
    """The experiments that the comparisons need; those of another preset than mid count as not run."""
    found = {name: experiment(root, name) for name in (*FIRST_AT_HALF, *ONCE)}
    return {name: runs if runs.preset == "mid" else runs.with_rows([]) for name, runs in found.items()}


def word(
    difference: Interval | None, p: float | None, gain: Interval | None = None, one_rate: Interval | None = None
) -> str:
    """What a comparison says; gain, one_rate: as from ``Primary``."""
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


class Decision(NamedTuple):
    """What one comparison came to. ``p`` is Holm's, and None with too few seeds."""

    difference: Interval | None
    p: float | None
    word: str


def decisions(source: Source) -> dict[Primary, Decision]:
    """Each of the eight, corrected over the eight."""
    differences = {one.name: one.difference(source) for one in PRIMARY}
    adjusted, found = corrected(differences), {}
    for one in PRIMARY:
        difference, p = differences[one.name], adjusted.get(one.name)
        found[one] = Decision(difference, p, word(difference, p, one.gain(source), one.at_one_rate(source)))
    return found


def primary(root: Path) -> Table:
    """One row a comparison."""
    source, rows = needed(root), []
    with_last = decisions(with_last_tests(source))
    for one, (difference, p, said) in decisions(source).items():
        # By the rule that was written before the runs, a smaller loss is better, one choice of learning rates decides,
        # and a claim above what all-reduce gains could not have been seen.
        mixed, (then, p_then, _) = one.beside(source), with_last[one]
        is_unseen = bool(one.claimed and mixed and mixed.high < one.claimed)
        older = word(then, p_then) + "; the claim could not have been seen" * is_unseen
        rows.append(
            {
                "comparison": f"{one.name} ({one.claim}): {one.text}",
                "seeds": Cell(difference.n if difference else 0),
                "difference (points)": points(difference),
                "claimed": Cell(one.claimed, lambda v: f"+{100 * v:.1f}"),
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
            "comparison": f"{one.name}: {one.text}",
            "at rates of half the epochs": points(then[one].difference),
            "verdict then": then[one].word,
            "as they stand": points(told[one].difference),
            "verdict": told[one].word,
        }
        for one in PRIMARY
        if one.name not in ("P6", "P8")  # of the experiments that were made once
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
