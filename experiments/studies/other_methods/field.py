"""Which method is best at equal epochs, equal bytes or equal time, and is it ever AL-DSGD?

    python -m experiments.studies.other_methods.field --data DIR

Every method, including the LSGD and EASGD families, trains 8 workers on the paper's 53.8 % graph,
with IID data and five seeds. D-PSGD, AL-DSGD and all-reduce also run with Nesterov momentum 0.9.
Methods with local steps communicate every 16 steps. Learning rates are tuned per method, partly in
the searches for ``schedules`` and ``local_steps``. Closely related methods share a search
(``CLOSE`` in the source).

The methods' traffic differs by a factor of several hundred, so no run is lengthened to fill a
budget. Accuracy at equal bytes or equal modelled time is interpolated linearly between two
evaluations. If a run ends before the budget is used up, its final accuracy is used. The budgets are
half of D-PSGD's total bytes and half of its time on the link.

Time is modelled for links of 1, 0.1 and 0.01 Gb/s, with 50 us per message and 10 ms of computation
per step. The runs are recorded with an artificial link (``COUNTED``), from which the time on any
link follows exactly. Do not read the modelled seconds in their logs as real times.

Preset cpu trains a narrow MLP on Fashion-MNIST for 8 epochs and evaluates after each, with 4,096
training images drawn per seed and 2,000 test images. Preset paper trains the narrow ResNet-50 on
CIFAR-10 for 200 epochs.

Pre-registered rule: report the best method, and the number of methods that cannot be distinguished
from it because the confidence interval of their difference, paired by seed, contains zero. The
expectation was that all-reduce with momentum wins on fast links, and methods that communicate
rarely on slow ones.

Cost: one CPU core; 260 runs of about 4 s.
"""

from collections.abc import Callable, Iterator
from dataclasses import asdict
from functools import partial
from pathlib import Path

import numpy as np

from aldsgd.graphs.links import COUNTED, Link
from aldsgd.records.runs import Run
from aldsgd.support.statistics import position
from experiments.report.captions import brief, caption
from experiments.report.cells import Cell, Table, Unit, largest
from experiments.report.columns import AVERAGED, MEGABYTES, RATE, Column, filled, mean_of
from experiments.report.links import mean_at, seconds_on
from experiments.report.runs import Experiment, require_runs
from experiments.running.configuration import RunConfig
from experiments.running.script import script
from experiments.shared.scales import Entry, method
from experiments.studies.common.modern_gossip import NESTEROV, Row, at_rates
from experiments.study.measures import Measure
from experiments.study.results import Results

#: In preset smoke.
SHOWN = ("D-PSGD", "all-reduce", "AL-DSGD on D-PSGD", "LSGD", "EASGD", "CHOCO-SGD", "D-PSGD, momentum")
LINKS = {f"{gigabits:g} Gb/s": Link(50e-6, gigabits * 1e9 / 8) for gigabits in (1, 0.1, 0.01)}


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


def dpsgd(results: Results) -> Results:
    return results.select(method="dpsgd", graphs=1, momentum=None).first


def at_budget(results: Results, spent: Callable[[Run], np.ndarray]) -> Measure:
    """Return the mean worker's accuracy after half of what D-PSGD spends. ``spent`` has a value per evaluation."""
    total = dpsgd(results).interval(lambda run: spent(run)[-1])
    return lambda run: mean_at(run, spent(run), total.mean / 2 if total else np.nan)


def in_equal_time(results: Results, link: str) -> Measure:
    return at_budget(results, partial(seconds_on, link=LINKS[link]))


def table(results: Results) -> Table:
    require_runs(results)
    columns = [
        Column.end("equal epochs", "mean"),
        AVERAGED,
        Column.less("less D-PSGD's", lambda line: dpsgd(results), "mean"),
        Column.end("equal bytes", at_budget(results, lambda run: run.series("logical_bytes"))),
        *(Column.end(f"equal time, {link}", in_equal_time(results, link)) for link in LINKS),
        RATE,
        MEGABYTES,
    ]
    note = (
        "Mean worker's test accuracy in percent. Equal epochs: at the end of each run. Equal bytes: after half "
        "of the bytes that D-PSGD sends. Equal time: after half of the time that D-PSGD takes on that "
        "link, with a latency of 50 us and 10 ms of computation per step. Values between two evaluations are "
        "interpolated, a run that has already ended counts with its final value, and nan means not yet evaluated. "
        "Mean ± half-width of the 95 % Student-t interval over seeds; differences are paired by seed."
    )
    return filled(results, columns, caption(results, note), plotted=("mean", "equal bytes", "equal time, 0.1 Gb/s"))


def best_on_links(root: Path) -> Table:
    """Return the best method in equal time on each link, and how many others are not significantly worse."""
    results, lines = Experiment(root, "field"), []
    for link in LINKS:
        measure = in_equal_time(results, link)
        means = {row.label: mean_of(row, measure) or 0.0 for row in results.recorded_rows}
        best = results.of(largest(means)).row
        others = [row for row in results.recorded_rows if row is not best]
        alike = [row for row in others if position(row.minus(best, measure), pairs=0) == "open"]
        lines.append(
            {
                "link": link,
                "reaches most": best.label,
                "mean worker (%)": Unit.of(results).show(best.interval(measure)),
                "others that cannot be told from it": f"{len(alike)} of {len(others)}",
                "of these with leaders": Cell(sum("AL-DSGD" in row.variant for row in alike)),
            }
        )
    text = (
        "The best method after half of the modelled time that D-PSGD takes, with a latency of 50 us and 10 ms of "
        f"computation per step. {brief([results])}."
    )
    shown = {
        "reaches most": "best method",
        "others that cannot be told from it": "methods that are not significantly worse",
        "of these with leaders": "of these, with leaders",
    }
    return Table.of(text, lines, shown=shown)


TABLES = {"found_links": best_on_links}


if __name__ == "__main__":
    script(__file__, __doc__, configurations, table=table)
