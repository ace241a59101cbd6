"""Extends ``main_result`` with AL-DSGD on graph A alone.

The pre-registered rules, quoted from commit e85b3fcf ("A less B" means A minus B):

    Claim under test: the published gain of AL-DSGD over D-PSGD is a gain of leaders, not of rotating graphs.

    Expect: written before the runs, on the worst worker's accuracy, 95 % intervals paired by seed. *Confirmed* (the
    gain is that of connecting the workers again) where D-PSGD's gain from rotation lies wholly above +1.5 points and
    what leaders add on the same rotating graphs has its upper end below +1.5. *Refuted* where what leaders add lies
    wholly above +1.5. Undecided otherwise. Beside it: on one graph workers 0 and 4 lie below the other six.

    long, on graph A alone: where leaders add more than +1.5 (the whole interval), the published gain can come from
    leaders, and the explanation above is *refuted*. Where the interval ends below +1.5, code without rotation, all that
    was public when the gain was first claimed, *cannot have produced it* at this scale. Else undecided. One seed: said
    as one run, without a verdict.

    long, D-PSGD on graphs A and B less D-PSGD on graph A, written before the run on A and B, seed 0: below 2.4 points
    (half of 4.8, the smallest gain announced for the worst worker), a second graph does not give the published gain at
    this length either, and every page that offers it as the reason says so. One run: a figure, no verdict. The runs
    recorded by then, in which the workers that are cut off end 1.6 points behind, make this outcome likely.
"""

import pandas as pd

from aldsgd.logs import last_epoch
from aldsgd.support.statistics import MIN_PAIRS, Interval, position
from aldsgd.tables.cells import Cell, Table
from aldsgd.tables.means import table_of_lines
from aldsgd.tables.paired import Measure, paired_lines
from aldsgd.tables.setting import describe_setting, listed
from experiments.report.evaluations import JUDGED_GAIN, cell_of, difference, select
from experiments.report.study_table import ENDS, MEGABYTES, describe_values, study_runs, title_of
from experiments.settings import CIFAR10, MID_SEEDS
from experiments.shared.scales import ON_RELEASED, RELEASED, Entry, method
from experiments.shared.setups.paper import islands

SEEDS = MID_SEEDS | {"long": (0,)}
#: A gain must exceed 1.5 points to count, and preset long needs three seeds for a verdict (docs/preregistration.md).
MARGIN, LONG_SEEDS = 0.015, 3
IN_TURN = {1: "graph A", 2: "graphs A and B"}
#: What is added -> (method, number of graphs) of the runs with it, and of those without it.
ADDED = {
    "what rotation adds, without leaders": ((RELEASED, 2), (RELEASED, 1)),
    f"what leaders add, {IN_TURN[2]}": ((ON_RELEASED, 2), (RELEASED, 2)),
    f"what leaders add, {IN_TURN[1]}": ((ON_RELEASED, 1), (RELEASED, 1)),
    "AL-DSGD, graphs A and B, minus D-PSGD, graph A": ((ON_RELEASED, 2), (RELEASED, 1)),
}
ROTATION, LEADERS, ALONE, PAIRED = ADDED
#: Over 200 epochs, a second graph explains the published gain if it adds half of the smallest one that was announced.
HALF = 0.024
#: The range of the gains that the authors announced over time (results/reported/announced.csv).
ANNOUNCED = {"worst worker": "+4.8 to 5.8", "mean worker": "+2.1", "averaged model": "+2.1"}


def configurations(preset: str, seed: int) -> list[Entry]:
    """Return the runs: both methods on graph A, and on graphs A and B. Preset long omits the last one."""
    base = CIFAR10[preset].but(seed=seed, graph="paper:100")
    entries: list[Entry] = [
        (f"{label}, {graph_names}", method(base, label).but(graphs=num_graphs))
        for num_graphs, graph_names in IN_TURN.items()
        for label in (RELEASED, ON_RELEASED)
    ]
    return entries[:-1] if preset == "long" else entries


def added(runs: pd.DataFrame, what: str, measure: str = "worst") -> Interval | None:
    with_it, without = (select(runs, family=family, graphs=graphs) for family, graphs in ADDED[what])
    return difference(with_it, without, measure)


def decide(rotation: Interval, leaders: Interval) -> str:
    """Apply the pre-registered rule of preset mid to what rotation and leaders add to the worst worker."""
    sides = tuple(position(gain, MARGIN, pairs=0) for gain in (rotation, leaders))
    return "refuted" if sides[1] == "above" else "confirmed" if sides == ("above", "below") else "undecided"


def verdict(runs: pd.DataFrame) -> str:
    """State the verdict on the hypothesis. The runs of preset cpu are older than its rule, and decide nothing."""
    hypothesis = "The hypothesis that the gain comes from reconnecting the workers, and not from leaders,"
    rotation, leaders = added(runs, ROTATION), added(runs, LEADERS)
    decides = runs["preset"].iloc[0] in ("mid", "paper") and not runs["missing_runs"].any()
    if not (decides and rotation and leaders and min(rotation.n, leaders.n) >= MIN_PAIRS):
        return f"{hypothesis} is not decided: it needs all runs of preset mid or paper, {MIN_PAIRS} seeds."
    return (
        f"{hypothesis} is {decide(rotation, leaders)} by the pre-registered rule: rotation adds {cell_of(rotation)} "
        f"points to D-PSGD's worst worker, and leaders {cell_of(leaders)} on the same rotating graphs."
    )


def long_verdicts(runs: pd.DataFrame) -> str:
    """Apply the two pre-registered rules of preset long."""
    sentences = []
    if leaders := added(runs, ALONE):
        conclusions = {
            "few": f"there is no verdict with fewer than {LONG_SEEDS} seeds",
            "above": "the published gain can come from leaders, and the explanation by a second graph is refuted",
            "below": "code without rotation cannot have produced the published gain at this scale",
            "open": "whether the published gain can come from them stays open",
        }
        conclusion = conclusions[position(leaders, MARGIN, pairs=LONG_SEEDS)]
        sentences.append(f"On graph A, leaders add {cell_of(leaders)} points to the worst worker: {conclusion}.")
    if rotation := added(runs, ROTATION):
        conclusion = ", too little to explain the published gain" if rotation.mean < HALF else ""
        sentences.append(f"Without leaders, a second graph adds {cell_of(rotation)} points{conclusion}.")
    return " ".join(sentences)


def table(log: pd.DataFrame) -> Table:
    """Return a line for each label, and then what rotation and leaders add."""
    runs, ends = study_runs(log), last_epoch(log)
    apart = min(islands({**runs["run"].iloc[0].config, "graphs": 1}), key=len)
    is_apart = ends["worker"].isin(apart)
    for name, workers in {"apart": ends[is_apart], "others": ends[~is_apart]}.items():
        runs[f"workers_{name}"] = runs["key"].map(workers.groupby("key")["test_accuracy"].mean())
    measures = [Measure(f"workers {listed(apart)}", "workers_apart"), Measure("the others", "workers_others"), *ENDS]
    runs["configuration"] = runs["method"]
    lines = paired_lines(runs, [*measures, MEGABYTES], ["configuration"], with_seeds=True)
    for what in ADDED:
        if gain := added(runs, what):
            cells = {each.heading: cell_of(added(runs, what, str(each.value)), JUDGED_GAIN) for each in measures}
            lines.append({"configuration": what, "seeds": Cell(gain.n), **cells})
    if added(runs, PAIRED):
        lines.append({"configuration": "the gain that was announced", **ANNOUNCED})
    note = (
        f"D-PSGD uses the authors' schedule here. On graph A alone, it disconnects workers {listed(apart)} from the "
        "others. MB sent: 10⁶ bytes sent by all workers together."
    )
    if runs["diverged"].any():
        conclusion = "There is no verdict, because a run diverged."
    else:
        conclusion = long_verdicts(runs) if runs["preset"].iloc[0] == "long" else verdict(runs)
    caption = f"{describe_setting(log)} {note} {describe_values(runs)} {conclusion}".rstrip()
    return table_of_lines(caption, lines, title=title_of(log), concise=False)
