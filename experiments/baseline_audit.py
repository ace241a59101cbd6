"""Is the baseline in the authors' code really D-PSGD? (the baseline of claims C1 and C2)

The authors' code alternates between the first two matchings of a graph and never uses the other
edges. On graph A this isolates workers 1, 5 and 7 at the 53.8 % level, and disconnects workers 0
and 4 from the others at the 100 % level. This script compares that schedule with a D-PSGD that uses
every edge, each with and without leaders, and shows every worker's final accuracy.

    python -m experiments.baseline_audit             table and figure from results/
    python -m experiments.baseline_audit --data DIR  first train what is missing

experiments/README.md has the running times. The further runs (--details, table `baseline_audit`)
add a common initial model and rotating graphs. docs/preregistration.md says what we expected.
"""

from collections.abc import Iterator
from itertools import product

from aldsgd.compat.names import lost
from aldsgd.support.errors import amount
from experiments.report.paper.workers import workers_table
from experiments.report.tables.baseline_audit import table
from experiments.running.study import Details, Study
from experiments.running.study_command import main
from experiments.shared.comparisons import on_equal_terms
from experiments.shared.scales import CIFAR10, MID, MID_SEEDS, Entry, method
from experiments.shared.trials import AUTHORS_SCHEDULE, Trial

SEEDS = MID_SEEDS
ON_RELEASED = "AL-DSGD on released schedule"
COMPARED = ("D-PSGD (released schedule)", "D-PSGD", ON_RELEASED, "AL-DSGD on D-PSGD")
#: Preset mid trains AL-DSGD with three graphs, as the paper describes it, instead of one.
CLAIMED = (*COMPARED[:3], "AL-DSGD, three graphs")
#: (sparsity level, initial models)
CASES = (("53.8", "different"), ("53.8", "same"), ("100", "different"))


def trials(preset: str) -> Iterator[Trial]:
    base = CIFAR10[preset]
    with_leaders = base.but(method="aldsgd", core="dpsgd_released")
    yield Trial("D-PSGD", base.but(method="dpsgd_released"), AUTHORS_SCHEDULE)
    yield Trial("AL-DSGD on D-PSGD", with_leaders, AUTHORS_SCHEDULE, baseline="D-PSGD")
    yield from on_equal_terms(base, num_graphs=1, matcha=False)


def configurations(preset: str, seed: int) -> list[Entry]:
    """Return the further runs, labelled like "D-PSGD, 53.8 %, different start, 1 graph"."""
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


STUDY = Study(
    name="baseline_audit",
    output="paper_baseline_audit",
    trials=trials,
    seeds=SEEDS,
    table=workers_table,
    details=Details(name="baseline_audit", configurations=configurations, table=table),
)
TABLES = {STUDY.output: STUDY.recorded_table}
__getattr__ = lost(__name__)

if __name__ == "__main__":
    main(STUDY, __doc__)
