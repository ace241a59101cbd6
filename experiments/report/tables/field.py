"""The tables of the study ``field``."""

from collections.abc import Callable
from functools import lru_cache
from pathlib import Path

import numpy as np

from aldsgd.graphs.links import Link
from aldsgd.records.runs import Run
from aldsgd.support.statistics import Interval, mean_interval, over_seeds, paired_by_seed, position
from experiments.report.captions import brief, caption
from experiments.report.cells import Cell, Table, Unit, largest
from experiments.report.columns import AVERAGED, MEGABYTES, RATE, Column, filled
from experiments.report.links import mean_at, seconds_on
from experiments.report.runs import REFERENCE, Experiment, Runs

#: Links by what they are called; 50 us a message.
LINKS = {f"{gigabits:g} Gb/s": Link(50e-6, gigabits * 1e9 / 8) for gigabits in (1, 0.1, 0.01)}
#: Share of what the reference spends in a run.
BUDGET = 0.5


def spent_by(along: str) -> Callable[[Run], np.ndarray]:
    """What a run has spent by each tested epoch: "bytes", or seconds on a link of this name."""
    if along == "bytes":
        return lambda run: run.network["logical_bytes"].to_numpy(dtype=float)
    return lambda run: seconds_on(run, LINKS[along])


def reference(runs: Experiment) -> Runs:
    """The runs of D-PSGD as it is: on one graph, without momentum."""
    return runs.select(method="dpsgd", graphs=1, momentum=None).first


@lru_cache(maxsize=64)  # every row of a table asks
def budget_of(runs: Experiment, along: str) -> float:
    """Half of what D-PSGD spends, mean over its seeds; NaN where it has not been run."""
    own = [spent_by(along)(entry.run)[-1] for entry in reference(runs)]
    return BUDGET * float(np.mean(own)) if own else float("nan")


def at_budget(runs: Experiment, label: str, along: str) -> dict[int, float]:
    """seed -> the mean worker when the budget is spent; who has ended before stands there with its end."""
    budget = budget_of(runs, along)
    return {entry.seed: mean_at(entry.run, spent_by(along)(entry.run), budget) for entry in runs.of(label)}


def table(root: Path, name: str) -> Table:
    """One row a method."""
    runs = Experiment(root, name)

    def spent(title: str, along: str) -> Column:
        return Column(title, lambda row: row.unit.show(over_seeds(at_budget(runs, row.own[0].label, along))))

    columns = [
        Column.end("equal epochs", "mean"), AVERAGED,
        Column.less(f"less {REFERENCE}'s", lambda _: reference(runs), "mean"),
        spent("equal bytes", "bytes"), *(spent(f"equal time, {link}", link) for link in LINKS), RATE, MEGABYTES,
    ]  # fmt: skip
    note = (
        f"Mean worker's test {runs.metric} in percent. Equal epochs: at the end of each run. Equal bytes: after half "
        f"of the bytes that {REFERENCE} sends. Equal time: after half of the time that {REFERENCE} takes on that "
        "link, with a latency of 50 us and 10 ms of computation per step. Values between two evaluations are "
        "interpolated, a run that has already ended counts with its final value, and nan means not yet evaluated. "
        "Mean ± half-width of the 95 % Student-t interval over seeds; differences are paired by seed."
    )
    return filled(caption(runs, note), runs, name, columns)


def choice(runs: Experiment, along: str) -> tuple[str, Interval, list[str]]:
    """The label whose mean is largest in equal time on a link, its interval, and those that cannot be told from it:
    their difference to it, paired by seed, has an interval that holds zero."""
    values = {label: at_budget(runs, label, along) for label in runs.labels}
    means = {label: mean_interval(list(own.values())) for label, own in values.items()}
    most = largest({label: interval.mean for label, interval in means.items()})
    gaps = {label: paired_by_seed(values[label], values[most]) for label in means if label != most}
    return most, means[most], [label for label, gap in gaps.items() if position(gap, pairs=0) == "open"]


def links(root: Path) -> Table:
    """One row a link: who reaches most in equal time, and how many cannot be told from it."""
    runs, rows = Experiment(root, "field"), []
    for along in LINKS:
        best, interval, alike = choice(runs, along)
        rows.append({
            "link": along,
            "reaches most": best,
            "mean worker (%)": Unit.of(runs).show(interval),
            "others that cannot be told from it": f"{len(alike)} of {len(runs.labels) - 1}",
            "of these with leaders": Cell(sum("AL-DSGD" in runs.of(label)[0].variant for label in alike)),
        })  # fmt: skip
    told = (
        f"The best method after half of the modelled time that {REFERENCE} takes, with a latency of 50 us and 10 ms of "
        "computation per step"
    )
    shown = {
        "reaches most": "best method",
        "others that cannot be told from it": "methods that are not significantly worse",
        "of these with leaders": "of these, with leaders",
    }
    return Table.of(f"{told}. {brief(runs.by_label.values())}.", rows, shown=shown)


#: Further tables by name.
TABLES = {"found_links": links}
