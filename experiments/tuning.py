"""Claim: the learning rates of preset cpu are those at which D-PSGD ends best, chosen before any comparison.

Topic:    Learning rates: of preset cpu, for all methods
What:     D-PSGD alone on the base graph, each data set of preset cpu, a grid of learning rates, one seed (100) that no
          experiment uses. The rule: the largest mean worker accuracy at the last epoch.
Command:  python -m experiments.tuning --data DIR
Hardware: one CPU core; 18 runs of about 12 s. paper: the same grid in the paper's setting, 200 epochs each.
Expect:   the best rate lies inside the grid, and is the one that ``experiments.shared.scales`` holds; a test compares
them.
"""

from pathlib import Path

from experiments.report.captions import caption, samples
from experiments.report.cells import Cell, Table
from experiments.report.runs import Experiment
from experiments.running.script import script
from experiments.shared.rates import LONGER
from experiments.shared.scales import CIFAR10, CIFAR100, SMALL, TUNING_SEED, Entry, method

RATES = (0.05, 0.1, 0.2, 0.4, 0.8, 1.6)
SEEDS = dict.fromkeys(("smoke", "cpu", "paper"), (TUNING_SEED,))


def configurations(preset: str, seed: int) -> list[Entry]:
    """One run per data set and rate, labelled "cifar10, lr 0.2"."""
    bases = {SETTING[preset].dataset: method(SETTING[preset], "D-PSGD") for SETTING in (CIFAR10, CIFAR100, SMALL)}
    return [(f"{name}, lr {lr:g}", base.but(lr=lr, seed=seed)) for name, base in bases.items() for lr in RATES]


def chosen(runs: Experiment) -> dict[tuple[str, str], str]:
    """(condition or data set, method) -> label of the run with the best mean worker; of a condition that was tried
    again at all epochs, of these runs alone."""
    places = runs.by_name or {name: runs.select(dataset=name) for name in runs.field("dataset")}
    return {
        (place, variant): tried.select(variant=variant).best("mean")[0].label
        for place, tried in places.items()
        for variant in dict.fromkeys(entry.variant for entry in tried)
        if not runs.under(place + LONGER).select(variant=variant)
    }


def table(root: Path, name: str) -> Table:
    """Every method over its grid of learning rates, one seed; the best of each is marked."""
    runs = Experiment(root, name)
    best = set(chosen(runs).values())
    rows = [
        {name: label, "mean worker": Cell(100 * own.interval("mean").mean, "{:.2f}".format)}
        | {"chosen": "chosen" * (label in best)}
        for label, own in runs.by_label.items()
    ]
    held = "held-out" if runs.field("validation") != [None] else "test"
    return Table.of(caption(runs, f"Accuracy in percent on {held} {samples(runs)}."), rows)


if __name__ == "__main__":
    script(__file__, __doc__, configurations, SEEDS, table=table)
