"""Claim under test: old copies of models cost accuracy, and old leaders more than old neighbours.

What:     ADSGD, SWIFT and asynchronous AL-DSGD with leaders of any age, with a bound on it (three gradients) and with a
          weight that fades, where a message is 0, 1, 4, 8 or 16 gradients on its way; lognormal times. Each run has the
          time of as many epochs of unhindered workers. cpu: Fashion-MNIST, 3,000 images, an MLP, 4 epochs, five seeds.
Command:  python -m experiments.studies.asynchronous.staleness --data DIR
Hardware: one CPU core; 125 runs of about 1 s.
Expect:   written before the runs. Judged by the mean and the worst worker at the end, paired by seed. Staleness costs
          where a method less itself without delay lies below zero; old leaders hurt where asynchronous AL-DSGD, any
          age, less ADSGD at the same delay lies below zero; a rule of age helps where its method less the one of any
          age lies above zero. Likely: nothing up to 4 gradients; at 16 leaders of any age hurt, the bound does not.
"""

from aldsgd.support.statistics import mean_interval
from experiments.report.cells import Cell, mean_only
from experiments.report.columns import MEAN, WORST, Column, Row, by_label
from experiments.report.runs import Runs
from experiments.report.tables.stragglers import leaderless
from experiments.running.script import script
from experiments.shared.scales import ANY_AGE, Entry
from experiments.shared.setups.asynchronous import BASES, BOUNDED, FADING, timed

METHODS = ("ADSGD", ANY_AGE, "asynchronous AL-DSGD", "asynchronous AL-DSGD, fading")
DELAYS = {"smoke": (0, 4), "cpu": (0, 1, 4, 8, 16), "paper": (0, 1, 4, 8, 16)}


def configurations(preset: str, seed: int) -> list[Entry]:
    """Every method at every delay, labelled "ADSGD, delay 4"."""
    base = BASES[preset].but(seed=seed, times="lognormal")
    return [
        (f"{label}, delay {delay}", timed(base.but(latency=delay * base.compute_seconds), label), f"delay {delay}")
        for delay in DELAYS[preset]
        for label in (*METHODS, *(() if preset == "smoke" else ("SWIFT",)))
    ]


def stale(row: Row) -> Cell:
    """How old copies were when they were mixed, the mean over seeds."""
    return mean_only(mean_interval([entry.run.final["staleness_mean"] for entry in row.own]))


def prompt(row: Row) -> Runs:
    """The same method where messages are quickest."""
    least = min(config["latency"] for config in row.runs.configs)
    return Runs(e for e in row.runs.select(variant=row.variant) if e.run.config["latency"] == least)


def any_age(row: Row) -> Runs:
    """The same without a rule of age, of what has one."""
    return row.beside(ANY_AGE) if row.variant in (BOUNDED, FADING) else Runs(())


table = by_label(
    [
        Column("mean staleness", stale), MEAN, WORST,
        Column.less("mean, less itself without delay", prompt, "mean"),
        Column.less("mean, less ADSGD's", leaderless, "mean"),
        Column.less("mean, less any age's", any_age, "mean", name="mean gain on any age"),
    ],
    "All runs have the same virtual time. Delay: the travel time of a message, in gradient steps. Staleness: the "
    "number of updates that the sender had made since, when a received model was used.",
)  # fmt: skip


if __name__ == "__main__":
    script(__file__, __doc__, configurations, table=table)
