"""For a language model, is rare communication best on slow links, and does gossip beat DiLoCo on unequal links?

    python -m experiments.studies.other_methods.language --preset cpu --data DIR
    python -m experiments.studies.other_methods.language --preset mid --data DIR

Eight workers train a small GPT on Shakespeare's plays with AdamW, from one initial model, on the
paper's 53.8 % graph, with three seeds. All-reduce, D-PSGD, AL-DSGD (one graph and three) and
DSGD-AC communicate at every step. DiLoCo, Streaming DiLoCo, NoLoCo and SparseLoCo communicate
rarely. The loss, in nats per character on 256 fixed held-out windows of 64 characters, is shown
against steps, bytes and modelled time. Each method's learning rate is tuned in shorter runs
(``language_rates``).

Preset mid uses the whole text for 8 epochs of 245 steps, with rare communication every 49 steps. It
has not been run yet: first run ``language_rates --preset mid`` and enter its choices in rates.csv.
Preset cpu uses a quarter of the text for 4 epochs, with rare communication every 14 steps. Preset
smoke uses random words and needs no file.

Time is modelled for "slow" links of 0.1 Gb/s, and for "unequal" links of 1 Gb/s with 0.01 Gb/s at
one worker. A message takes 10 ms, and so does a step's computation. A worker waits only for the
workers from which it receives. The model ignores that Streaming DiLoCo overlaps communication with
computation.

Pre-registered rule: time and bytes are counted until the mean worker reaches the target, which is
within 5 % of all-reduce's final loss. Confidence intervals are paired by seed.
- (a) All-reduce has the lowest final loss, D-PSGD is within 0.02 nats of it, and DiLoCo within
  0.05. Refuted if an interval lies wholly beyond its limit.
- (b) On slow links, every method that communicates rarely reaches the target before every method
  that communicates at each step. Refuted if one of the latter is earlier.
- (c) On unequal links, NoLoCo, whose pairs do not wait for all workers, reaches the target before
  DiLoCo. Confirmed if the interval of the difference lies below zero. Refuted if it lies above zero
  or NoLoCo never reaches the target.
- (d) The leader is merely the worker that drew the easiest passage, so AL-DSGD's final loss is no
  lower than D-PSGD's on the same graph. Refuted if the interval lies below zero.

One claim was added after AL-DSGD on three graphs had beaten D-PSGD on one:
- (e) That gain is due to the graphs, and D-PSGD on the same three does as well. Refuted if the
  interval of AL-DSGD's loss minus D-PSGD's lies below zero.

Cost: one CPU core; 30 runs of about 2 minutes. Preset mid has as many runs, which take about 18
minutes each.
"""

import math
from collections.abc import Callable
from functools import partial

import numpy as np

from aldsgd.graphs.links import Link
from aldsgd.records.runs import Run
from aldsgd.support.statistics import over_seeds, paired_by_seed
from experiments.report.captions import caption
from experiments.report.cells import Cell, Table, Unit, mean_only
from experiments.report.columns import RATE, Column, Line, filled
from experiments.report.links import losses, model_bytes
from experiments.report.runs import REFERENCE, require_runs
from experiments.running.configuration import from_record
from experiments.running.script import script
from experiments.shared.rates import chosen
from experiments.shared.scales import Entry, method
from experiments.shared.setups.language import BASES, compared
from experiments.shared.step_times import waiting_clock
from experiments.study.results import Results, Row

SEEDS = {"smoke": (0, 1), "cpu": (0, 1, 2), "mid": (0, 1, 2)}
#: What AL-DSGD on three graphs is without its leaders, at D-PSGD's rate.
CONTROL = "D-PSGD, three graphs"
#: The link of each worker. A message takes as long as on the slower link of its two ends.
LINKS = {
    name: [Link(0.01, gigabits * 1e9 / 8) for gigabits in speeds]
    for name, speeds in {"slow links": [0.1] * 8, "unequal links": [0.01] + [1] * 7}.items()
}
NATS, SECONDS = Unit("loss", higher_is_better=False), Unit("s", higher_is_better=False)
#: What a run has spent by each evaluation.
Spent = Callable[[Run], np.ndarray]


def configurations(preset: str, seed: int) -> list[Entry]:
    """Every method at its own rate. Raises NoRate where none has been chosen."""
    runs = compared(preset, BASES[preset].but(seed=seed))
    if preset == "smoke":
        return list(runs.items())
    found = {label: config.but(**chosen("language_rates", preset, label, preset)) for label, config in runs.items()}
    return [*found.items(), (CONTROL, method(found["D-PSGD"], CONTROL))]


def replayed(run: Run, links: list[Link]) -> np.ndarray:
    """Return the modelled time at which the last worker reaches each evaluation, by replaying the method's schedule."""
    if any(":" in str(run.config.get(name)) for name in ("method", "core")):  # reading runs must not run their code
        return np.full(len(run.network), np.nan)
    config, steps = from_record(run.config), run.meta["extra"]["steps_per_epoch"]
    algorithm, unit, size = config.algorithm(steps), config.compute_seconds, run.meta["extra"]["parameters"]
    clock = waiting_clock(algorithm, size, unit, links, round(model_bytes(run) / size))
    ended = []
    for t in range(config.epochs * steps):
        clock.now = clock.after(algorithm.step(t))
        ended.append(unit * max(clock.now.ready))
    return np.array([ended[int(epoch) * steps - 1] for epoch in run.series("epoch")])


def paid(row: Row, target: float, spent: Spent) -> dict[int, float]:
    """Return seed -> what was spent until the mean worker reached the target, or nothing if a seed never does."""
    found = {}
    for seed, run in row.runs.items():
        nats = losses(run)
        if not np.any(nats <= target):
            return {}
        first = int(np.argmax(nats <= target))
        around = slice(max(first - 1, 0), first + 1)
        found[seed] = float(np.interp(-target, -nats[around], spent(run)[around]))
    return found


def final_loss(run: Run) -> float:
    return losses(run)[-1]


def table(results: Results) -> Table:
    require_runs(results)
    all_reduce = results.select(method="allreduce").interval(final_loss)
    target = 1.05 * all_reduce.mean if all_reduce else math.nan
    spending: dict[str, Spent] = {
        "steps": lambda run: run.series("step"),
        "megabytes": lambda run: run.series("logical_bytes") / 1e6,
        **{name: partial(replayed, links=links) for name, links in LINKS.items()},
    }
    costs = {(row.label, what): paid(row, target, spending[what]) for row in results.rows for what in spending}
    dpsgd, diloco = results.select(variant=REFERENCE), results.select(method="diloco").row

    def until_target(title: str, what: str) -> Column:
        return Column(title, lambda line: mean_only(over_seeds(costs[line.row.label, what])), name=what)

    def later_than_diloco(line: Line) -> Cell:
        ours, theirs = (costs.get((row.label, "unequal links"), {}) for row in (line.row, diloco))
        return SECONDS.gain(None if line.row is diloco else paired_by_seed(ours, theirs))

    columns = [
        Column("nats a character", lambda line: NATS.show(line.row.interval(final_loss)), name="nats"),
        Column("averaged model", lambda line: NATS.show(line.row.interval(lambda run: run.final["averaged_loss"]))),
        Column("less D-PSGD's", lambda line: NATS.gain(results.with_rows([line.row]).less(dpsgd, final_loss))),
        RATE,
        Column.mean("MB in all", "megabytes"),
        until_target("steps to the target", "steps"),
        until_target("MB to the target", "megabytes"),
        *(until_target(f"s, {name}", name) for name in LINKS),
        Column("unequal links, less DiLoCo's s", later_than_diloco),
    ]
    note = (
        "Final test loss of the mean worker and of the averaged model. The target is a mean worker's loss of "
        f"{target:.3f} nats, 5 % above the final loss of all-reduce. Steps, MB and time to the target are "
        "interpolated between two evaluations, and blank if some seed does not reach it. Slow links have 0.1 Gb/s. "
        "Unequal links have 1 Gb/s, except for one worker with 0.01 Gb/s. The latency is 10 ms, and computation "
        "takes 10 ms per step. Mean ± half-width of the 95 % Student-t interval over seeds; differences are paired "
        "by seed."
    )
    return filled(results, columns, caption(results, note), plotted=("nats", *LINKS))


if __name__ == "__main__":
    script(__file__, __doc__, configurations, SEEDS, table=table)
