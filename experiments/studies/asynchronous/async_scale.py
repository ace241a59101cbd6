"""Do asynchronous methods gain more over synchronous ones as the number of workers grows?

    python -m experiments.studies.asynchronous.async_scale --data DIR

They might, because a synchronous method waits for the slowest worker, and the more workers there
are, the slower the slowest one is. The synchronous methods are all-reduce and D-PSGD in its
combine-while-adapting form. The asynchronous ones are ADSGD, AD-PSGD, a parameter server, and
asynchronous AL-DSGD with no limit on the staleness of leaders.

There are 8, 32 or 128 workers on an exponential graph, with exponentially distributed computation
times. Every run gets enough simulated time for the same number of gradients per worker. Runs with
128 workers get a third more, because an epoch consists of whole batches. Preset cpu trains an MLP
on 3,000 Fashion-MNIST images, with five seeds. Preset paper adds 512 workers.

Pre-registered rule: the gain is the final mean worker accuracy of a method minus that of its
synchronous form, paired by seed. It grows with the number of workers n if the confidence interval
of the gain at 128 workers minus the gain at 8 lies above zero.

Pre-registered expectation: all-reduce computes fewer gradients than an asynchronous method by a
factor of 1 + 1/2 + ... + 1/n (2.7, 4.1 and 5.4), the mean of the largest of n exponential times.
The factor is smaller for D-PSGD, whose workers wait only for their neighbours.

Cost: one CPU core; 105 runs of 1 to 35 s.
"""

from aldsgd.support.statistics import paired_by_seed, verdict
from experiments.report.cells import Cell, plus_minus, scaled
from experiments.report.columns import AVERAGED, MEAN, WORST, Column, Line, by_label, mean_of
from experiments.running.script import script
from experiments.shared.scales import FORMS, Entry
from experiments.studies.common.asynchronous import BASES, FURTHER, METHODS, timed
from experiments.studies.common.asynchronous_columns import GRADIENTS, LESS_SYNCHRONOUS, gradients, synchronous_form
from experiments.study.results import Results

WORKERS = {"smoke": (4, 9), "cpu": (8, 32, 128), "paper": (8, 32, 128, 512)}


def configurations(preset: str, seed: int) -> list[Entry]:
    """Every method with every number of workers, labelled "ADSGD, 32 workers"; epochs so that workers take as many
    steps."""
    found: list[Entry] = []
    for n in WORKERS[preset]:
        base = BASES[preset].but(seed=seed, times="exponential", graph="exponential", workers=n)
        epochs = base.epochs * n // WORKERS[preset][0]
        drops = tuple((epoch * n // WORKERS[preset][0], factor) for epoch, factor in base.lr_drops)
        base = base.but(epochs=epochs, lr_drops=drops, eval_every=epochs, interim_images=None)
        found += [
            (f"{label}, {n} workers", timed(base, label), f"{n} workers") for label in METHODS if label not in FURTHER
        ]
    return found


def growth(runs: Results, variant: str) -> str:
    """How the gain of a method over its synchronous form grows with the number of workers, by the criterion of the
    script: where the interval of the difference lies above zero."""
    sizes = [runs.select(workers=n) for n in sorted(runs.field("workers"))]
    gains = [own.select(variant=variant).minus(own.select(variant=FORMS[variant]), "mean") for own in sizes]
    grown = paired_by_seed(gains[-1], gains[0]) if len(gains) > 1 else None
    if grown is None:
        return f"{variant} not measured"
    return f"{variant} {plus_minus(scaled(grown, 100), '+')} ({verdict(grown) or 'no difference found'})"


def relative_gradients(line: Line) -> Cell:
    ours, theirs = (mean_of(row, gradients) for row in (line.row, synchronous_form(line).row))
    return Cell(ours / theirs if ours and theirs else None, "{:.2f}".format)


def note(runs: Results) -> str:
    told = [growth(runs, variant) for variant in runs.variants if variant in FORMS]
    return (
        "Each worker has the same virtual time in all runs, except for a third more with 128 workers. Gradients are "
        "counted over all workers. The mean worker's gain over the synchronous form changes by this many points "
        f"from the fewest workers to the most: {'; '.join(told)}."
    )


table = by_label(
    [GRADIENTS, Column("times its synchronous form's", relative_gradients), MEAN, WORST, AVERAGED, LESS_SYNCHRONOUS],
    note,
    plotted=("mean gain on waiting", "mean"),
)


if __name__ == "__main__":
    script(__file__, __doc__, configurations, table=table)
