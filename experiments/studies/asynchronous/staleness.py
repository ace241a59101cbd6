"""Do stale copies of models cost accuracy, and do stale leaders cost more than stale neighbours?

    python -m experiments.studies.asynchronous.staleness --data DIR

This compares ADSGD, SWIFT and three forms of asynchronous AL-DSGD: with no limit on the staleness
of leaders, with a limit of three gradient steps, and with a weight that decays with staleness.
Messages are delayed by 0, 1, 4, 8 or 16 times the duration of a gradient computation. Computation
times are lognormal. Every run gets the simulated time that undisturbed workers need for the given
number of epochs. Preset cpu trains an MLP on 3,000 Fashion-MNIST images for 4 epochs, with five
seeds.

Pre-registered rule, on the final accuracy of the mean and the worst worker, paired by seed:
- Staleness costs accuracy if the difference (a method with delay minus the same method without) is
  below zero.
- Stale leaders hurt if, at the same delay, the difference (asynchronous AL-DSGD with no limit minus
  ADSGD) is below zero.
- The limit or the decay helps if the difference (that form minus the form with no limit) is above
  zero.

Pre-registered expectation: no effect up to a delay of 4. At 16, leaders hurt without the limit but
not with it.

Cost: one CPU core; 125 runs of about 1 s.
"""

from experiments.report.columns import MEAN, WORST, Column, Line, by_label, itself, versus
from experiments.running.script import script
from experiments.shared.scales import ANY_AGE, Entry
from experiments.studies.common.asynchronous import BASES, BOUNDED, FADING, timed
from experiments.studies.common.asynchronous_columns import LESS_ADSGD
from experiments.study.results import Results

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


def without_delay(line: Line) -> Results:
    return itself(latency=min(row.record["latency"] for row in line.results.recorded_rows))(line)


def any_age(line: Line) -> Results:
    """Select the same method without its limit or decay. Other methods have no such baseline."""
    return versus(variant=ANY_AGE if line.row.variant in (BOUNDED, FADING) else None)(line)


table = by_label(
    [
        Column.mean("mean staleness", lambda run: run.final["staleness_mean"]),
        MEAN,
        WORST,
        Column.less("mean, less itself without delay", without_delay, "mean"),
        LESS_ADSGD,
        Column.less("mean, less any age's", any_age, "mean", name="mean gain on any age"),
    ],
    "All runs have the same virtual time. Delay: the travel time of a message, in gradient steps. Staleness: the "
    "number of updates that the sender had made since, when a received model was used.",
    plotted=("mean", "worst"),
)


if __name__ == "__main__":
    script(__file__, __doc__, configurations, table=table)
