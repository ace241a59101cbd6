"""For which coefficients is AL-DSGD stable, and does the ranking of methods depend on the learning rate?

    python -m experiments.studies.robustness.sensitivity --data DIR

There are three sweeps:
- (a) The mixing weights (c1, c2) of the two leaders, up to a sum of 2.5, with forces p = 0 and the
  update order of the authors' code. In that order the mixing matrix is C = a W + b1 S_N + b2 S_tau,
  where W is the gossip matrix, S_N and S_tau select the two leaders, and b = (1 - p1 - p2) c + p.
  This sweep therefore covers every choice of all four coefficients, which a test checks. The values
  in the authors' README correspond to b = (0.38, 0.26).
- (b) The forces (p1, p2), with c = 0 and the printed order, which we know from summaries of the
  paper. There the force is applied first and has a different effect.
- (c) Each method's learning rate, because the default was tuned only for D-PSGD.

Preset cpu trains an MLP (101,770 parameters) on 10,000 training and 2,000 test images of
Fashion-MNIST for 8 epochs (632 steps), with learning rate 0.2 and five seeds. Preset paper trains
the narrow ResNet-50 on CIFAR-10 for 200 epochs.

Expectation: training becomes unstable when the sum of the coefficients is between 1 and 2. The
ranking may or may not change with the learning rate.

Cost: one CPU core; 460 runs of about 3 s, 25 minutes in total.
"""

from aldsgd.tables.cells import Cell, Table
from experiments.report.captions import caption, words
from experiments.report.runs import REFERENCE, require_runs
from experiments.running.script import script
from experiments.shared.scales import SMALL, Entry, method
from experiments.shared.setups.paper import sweep_of
from experiments.study.results import Results

COEFFICIENTS = {preset: (0.0, 0.3, 0.6, 0.9, 1.25) for preset in ("cpu", "paper")} | {"smoke": (0.0, 1.25)}
RATES = {"smoke": (0.5, 2), "cpu": (0.25, 0.5, 1, 2, 4, 8), "paper": (0.25, 0.5, 1, 2, 4, 8)}  # times the preset's lr
COMPARED = (
    "D-PSGD (released schedule)", "D-PSGD", "MATCHA", "all-reduce",
    "AL-DSGD on D-PSGD", "AL-DSGD on MATCHA", "AL-DSGD, three graphs",
)  # fmt: skip


def configurations(preset: str, seed: int) -> list[Entry]:
    """The two maps, labelled "c 0.3 0.6" and "p 0.3 0.6", then "MATCHA, lr 0.4"."""
    base, grid = SMALL[preset].but(seed=seed), COEFFICIENTS[preset]
    weights = method(base, "AL-DSGD on D-PSGD").but(p1=0.0, p2=0.0)
    force = method(base, "AL-DSGD on D-PSGD").but(c1=0.0, c2=0.0, order="printed")
    return [
        *((f"c {a:g} {b:g}", weights.but(c1=a, c2=b)) for a in grid for b in grid),
        *((f"p {a:g} {b:g}", force.but(p1=a, p2=b)) for a in grid for b in grid),
        *(
            (f"{label}, lr {base.lr * factor:g}", method(base, label).but(lr=base.lr * factor))
            for label in COMPARED
            for factor in RATES[preset]
        ),
    ]


def table(runs: Results) -> Table:
    """Mean worker accuracy over learning rates; each method against D-PSGD, both at their own best rate."""
    require_runs(runs)
    unit, rates = runs.unit, runs.where(lambda row: sweep_of(row.record) == "lr")
    tried = {variant: rates.select(variant=variant) for variant in rates.variants}
    best = {variant: own.best("mean") for variant, own in tried.items()}
    rows = [
        {
            runs.name: variant,
            "seeds": Cell(max(len(row.runs) for row in own.rows)),
            **{f"lr {rate:g}": unit.show(own.select(lr=rate).interval("mean")) for rate in sorted(rates.field("lr"))},
            "own best lr": Cell(best[variant].row.record["lr"], "{:g}".format),
            "less D-PSGD's, each at its best": unit.gain(
                best[variant].less(best.get(REFERENCE, runs.with_rows([])), "mean")
            ),
        }
        for variant, own in tried.items()
    ]
    note = (
        "Mean worker's accuracy at each learning rate. The best learning rate is chosen on the same runs, which "
        "favours a method with a flat optimum. The figure shows the sweep of the coefficients."
    )
    return Table.of(caption(runs, note, words(unit)), rows)


if __name__ == "__main__":
    script(__file__, __doc__, configurations, table=table)
