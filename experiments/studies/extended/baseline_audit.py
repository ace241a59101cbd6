"""Extends ``baseline_audit`` with a common initial model, and rotating graphs.

docs/preregistration.md says what we expected.
"""

from itertools import product

from aldsgd.records.runs import Run
from aldsgd.support.errors import amount
from aldsgd.tables.paired import Measure
from experiments.report.study_table import MEGABYTES, MINUS_AUTHORS, beside_dpsgd, of_run, versus
from experiments.settings import CIFAR10, MID, MID_SEEDS
from experiments.shared.scales import DPSGD, ON_RELEASED, ONE, RELEASED, THREE, Entry, method
from experiments.shared.setups.paper import islands

SEEDS = MID_SEEDS
COMPARED = (RELEASED, DPSGD, ON_RELEASED, ONE)
#: Preset mid trains AL-DSGD with three graphs, as the paper describes it, instead of one.
CLAIMED = (*COMPARED[:3], THREE)
#: (sparsity level, initial models)
CASES = (("53.8", "different"), ("53.8", "same"), ("100", "different"))


def configurations(preset: str, seed: int) -> list[Entry]:
    """Return the runs, labelled like "D-PSGD, 53.8 %, different start, 1 graph"."""
    if preset == "mid":
        return [
            (f"{label}, 53.8 %, {start} start", method(MID, label).but(seed=seed, start=start))
            for start, label in product(("different", "same"), CLAIMED)
            if (label, start) != (ON_RELEASED, "same")
        ]
    entries: list[Entry] = []
    for (level, start), num_graphs, label in product(CASES, (1, 2), COMPARED):
        config = method(CIFAR10[preset], label).but(seed=seed, graph=f"paper:{level}", start=start, graphs=num_graphs)
        entries.append((f"{label}, {level} %, {start} start, {amount(num_graphs, 'graph')}", config))
    return entries


def groups(run: Run) -> str:
    """Name the sets of workers that never exchange with each other."""
    found = islands(run.config)
    return " ".join(f"{{{','.join(map(str, group))}}}" for group in found) if len(found) > 1 else "all connected"


table = beside_dpsgd(
    *MINUS_AUTHORS,
    # An isolated worker is the worst one with and without leaders, so only the mean shows what leaders change.
    Measure("mean worker, minus the authors' schedule", "mean", versus(family=RELEASED)),
    MEGABYTES,
    Measure("groups", of_run(groups), form="{}"),
    note="Groups: sets of workers that the schedule disconnects from each other. MB sent: 10⁶ bytes sent by all "
    "workers together in the whole run.",
)
