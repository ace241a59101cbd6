"""Claim under test: which method of this repository to use, and whether AL-DSGD is ever it, at equal epochs or bytes or
on three links.

Topic:    Other methods: which method is best at equal epochs, bytes or time?
What:     every method, LSGD's and EASGD's families included, on 8 workers, the paper's 53.8 % graph, IID shards, five
          seeds; D-PSGD, AL-DSGD and all-reduce with Nesterov momentum 0.9 too. What exchanges every tau steps does so
          every 16. Methods differ in bytes by a factor of hundreds, so that no run is stretched here: accuracy at equal
          bytes and at equal modelled time lies on the line between two tests; a method that has ended before stands
          there with its end. Budgets: half of what D-PSGD sends in all, and half of the time that it takes on the link.
          cpu: Fashion-MNIST, 4,096 training images of its own for each seed, 2,000 test images, a narrow MLP, 8 epochs,
          tested after each. paper: CIFAR-10, narrow ResNet-50, 200 epochs.
Links:    1, 0.1 and 0.01 Gb/s, 50 us a message, 10 ms of computation a step. Runs are recorded on ``COUNTED``, a link
          of which any other's time follows exactly; their own modelled seconds mean nothing.
Rates:    a search for each row, in part that of ``experiments.schedules`` or ``experiments.local_steps``; close methods
          share one (``CLOSE``).
Command:  python -m experiments.field --data DIR
Hardware: one CPU core; 260 runs of about 4 s.
Expect:   written before the runs. On fast links what averages most (all-reduce), with momentum; on slow ones what
          exchanges rarely. The best is named with how many others cannot be told from it: their difference to it,
          paired by seed, has an interval that holds zero.
"""

from collections.abc import Callable, Iterator
from dataclasses import asdict
from functools import lru_cache
from pathlib import Path

import numpy as np

from aldsgd.graphs.links import COUNTED, Link
from aldsgd.records.runs import Run
from aldsgd.support.statistics import Interval, mean_interval, over_seeds, paired_by_seed, position
from experiments.report.captions import brief, caption
from experiments.report.cells import Cell, Table, Unit, largest
from experiments.report.columns import AVERAGED, MEGABYTES, RATE, Column, filled
from experiments.report.links import mean_at, seconds_on
from experiments.report.runs import REFERENCE, Experiment, Runs
from experiments.running.configuration import RunConfig
from experiments.running.script import script
from experiments.shared.modern_gossip import NESTEROV, Row, at_rates
from experiments.shared.scales import Entry, method

#: Of each family, in the order of the registry.
COMPARED = (
    "no exchange", "D-PSGD (released schedule)", "D-PSGD", "D-PSGD, three graphs", "D-PSGD, combine while adapting",
    "MATCHA", "all-reduce", "AL-DSGD on D-PSGD", "AL-DSGD on MATCHA", "AL-DSGD, three graphs", "AL-DSGD on DSGD-AC",
    "fading leaders", "DPPF", "EAMSGD", "EASGD", "LGD", "LGRAWA", "LSGD", "LSGD+", "LSGD (released code)", "MGRAWA",
    "WASGD", "WASGD+", "QG-DSGDm", "DecentLaM", "gradient tracking", "exact diffusion",
    "exact diffusion with momentum", "D2", "momentum tracking", "DeMuon", "DSGD-AC", "RelaySGD", "SGP",
    "Epidemic Learning", "Teleportation", "local SGD", "SlowMo", "DiLoCo", "NoLoCo", "Streaming DiLoCo", "SparseLoCo",
    "GASLoC", "DeMo", "DFedSAM", "K-GT", "CHOCO-SGD", "BEER", "MoTEF",
)  # fmt: skip
WITH_MOMENTUM = ("D-PSGD", "AL-DSGD on D-PSGD", "all-reduce")
#: In preset smoke.
SHOWN = ("D-PSGD", "all-reduce", "AL-DSGD on D-PSGD", "LSGD", "EASGD", "CHOCO-SGD", "D-PSGD, momentum")
TAU = 16
#: What exchanges every ``TAU`` steps.
RARE = ("local SGD", "SlowMo", "DiLoCo", "NoLoCo", "Streaming DiLoCo", "SparseLoCo", "GASLoC", "DFedSAM", "K-GT")
#: Rows whose search is that of ``local_steps``.
IN_LOCAL_STEPS = ("local SGD", "SlowMo", "DiLoCo", "NoLoCo")
#: Methods whose gossip weights are not those that they have by themselves.
WEIGHTS = {"D-PSGD, combine while adapting": "equal", "CHOCO-SGD": "equal", "DSGD-AC": "metropolis"}
#: Rows whose search another experiment has.
SHARED = ("D-PSGD", "DSGD-AC", "AL-DSGD on D-PSGD", "AL-DSGD on DSGD-AC")
#: Method -> a close one whose search serves it as well.
CLOSE = {
    "D-PSGD, three graphs": "D-PSGD", "SGP": "D-PSGD", "AL-DSGD, three graphs": "AL-DSGD on D-PSGD",
    "LSGD (released code)": "LSGD", "LGRAWA": "MGRAWA", "WASGD+": "WASGD",
}  # fmt: skip


def rows(base: RunConfig) -> Iterator[Row]:
    """One row a method, and those with momentum."""
    base = base.but(eval_every=1, **asdict(COUNTED))
    for label in COMPARED:
        config = method(base, label)
        known = CLOSE.get(label, label)
        search = f"schedules, static, {known}" if known in SHARED else f"field, {known}"
        if label in RARE:
            config = config.but(tau=TAU)
        if label in IN_LOCAL_STEPS:
            search = f"local_steps, {label}, tau = {TAU}"
        if label in WEIGHTS:
            config = config.but(weights=WEIGHTS[label])
        if label == "CHOCO-SGD":
            config = config.but(compressor="topk", share=0.1)
        yield Row(label, config, "plain", search)
    for label in WITH_MOMENTUM:
        shared = f"schedules, static, momentum, {label}" if label in SHARED else f"field, {label}, momentum"
        yield Row(f"{label}, momentum", method(base.but(**NESTEROV), label), "momentum", shared)


def configurations(preset: str, seed: int) -> list[Entry]:
    """One entry a row, of which preset smoke has some."""
    return at_rates(rows, preset, seed, lambda row: row.label in SHOWN)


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
        f"Mean worker's test {runs.metric}, in percent, at the end of every run; at half of the bytes that {REFERENCE} "
        "sends in all; and in half of the time that it takes on a link, 50 us a message and 10 ms of computation a "
        "step. Between two tests on the line that joins them; who has ended before stands there with its end; nan: not "
        "tested by then. Mean ± half-width of the 95 % Student-t interval over seeds; differences are paired by seed."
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
    told = f"In half of the modelled time that {REFERENCE} takes, 50 us a message and 10 ms of computation a step"
    return Table.of(f"{told}. {brief(runs.by_label.values())}.", rows)


#: Further tables by name.
TABLES = {"found_links": links}


if __name__ == "__main__":
    script(__file__, __doc__, configurations, table=table)
