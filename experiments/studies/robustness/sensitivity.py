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

import pandas as pd

from aldsgd.tables.cells import Table
from aldsgd.tables.headings import shown_label
from aldsgd.tables.means import table_of_lines
from aldsgd.tables.paired import Measure, paired_lines
from aldsgd.tables.setting import describe_setting
from experiments.report.study_table import MEAN, by_label, describe_values, study_runs, title_of, versus
from experiments.report.tables.searches import best_rows
from experiments.running.script import script
from experiments.shared.scales import DPSGD, ON_MATCHA, ONE, RELEASED, SMALL, THREE, Entry, method
from experiments.shared.setups.paper import sweep_of

COEFFICIENTS = {preset: (0.0, 0.3, 0.6, 0.9, 1.25) for preset in ("cpu", "paper")} | {"smoke": (0.0, 1.25)}
RATES = {"smoke": (0.5, 2), "cpu": (0.25, 0.5, 1, 2, 4, 8), "paper": (0.25, 0.5, 1, 2, 4, 8)}  # times the preset's lr
COMPARED = (RELEASED, DPSGD, "MATCHA", "all-reduce", ONE, ON_MATCHA, THREE)


def configurations(preset: str, seed: int) -> list[Entry]:
    """The two maps, labelled "c 0.3 0.6" and "p 0.3 0.6", then "MATCHA, lr 0.4"."""
    base, grid = SMALL[preset].but(seed=seed), COEFFICIENTS[preset]
    rates = [base.lr * factor for factor in RATES[preset]]
    weights = method(base, "AL-DSGD on D-PSGD").but(p1=0.0, p2=0.0)
    force = method(base, "AL-DSGD on D-PSGD").but(c1=0.0, c2=0.0, order="printed")
    return [
        *((f"c {a:g} {b:g}", weights.but(c1=a, c2=b)) for a in grid for b in grid),
        *((f"p {a:g} {b:g}", force.but(p1=a, p2=b)) for a in grid for b in grid),
        *((f"{label}, lr {lr:g}", method(base, label).but(lr=lr)) for label in COMPARED for lr in rates),
    ]


def table(log: pd.DataFrame) -> Table:
    """Mean worker accuracy over learning rates; each method against D-PSGD, both at their own best rate."""
    runs = study_runs(log)
    runs = runs[runs["run"].map(lambda run: sweep_of(run.config)) == "lr"]
    if runs.empty:  # the maps are trained first
        return by_label([MEAN])(log)
    runs = runs.assign(configuration=runs["variant"].map(shown_label), condition=0)
    best = runs[runs["method"].isin(best_rows(runs, ["variant"])["method"])]
    gains = [
        Measure("best learning rate", "lr", form="{:g}"),
        Measure("minus D-PSGD, each at its best learning rate", "mean", versus(variant=DPSGD)),
    ]
    lines = {line["configuration"]: line for line in paired_lines(best, [], ["configuration"], with_seeds=True)}
    parts = [(own, [MEAN._replace(heading=f"lr {rate:g}")]) for rate, own in runs.groupby("lr")]
    for part in (*parts, (best, gains)):
        for line in paired_lines(*part, ["configuration"]):
            lines[line["configuration"]] |= line
    note = (
        "Mean worker's accuracy at each learning rate. The best learning rate is chosen on the same runs, which "
        "favours a method with a flat optimum. The figure shows the sweep of the coefficients."
    )
    caption = f"{describe_setting(log[log['key'].isin(runs['key'])])} {note} {describe_values(runs)}"
    return table_of_lines(caption, [*lines.values()], title=title_of(log), concise=False)


if __name__ == "__main__":
    script(__file__, __doc__, configurations, table=table)
