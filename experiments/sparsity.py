"""Is the gain of AL-DSGD largest on sparse graphs? (claims C3 and C5)

Shows the final accuracy against the graphs' total degree at the paper's five levels: 13, 11, 9, 7
and 5. The authors' graphs for the first two levels actually have 12 and 10 edges. AL-DSGD rotates
three graphs and is compared with its base algorithm. Each comparison is made twice: with the
baselines that we believe the authors used, and on equal terms (D-PSGD uses every edge, and all
methods use the same graphs). If the paper is right, the gain grows as the degree falls. Preset mid
leaves out MATCHA.

    python -m experiments.sparsity                 table and figure from results/
    python -m experiments.sparsity --data DIR      first train what is missing
    python -m experiments.sparsity --lambda-n 0.1  try another coefficient

experiments/README.md has the running times. The further runs (--details, table `sparsity`) train
each method with one, two and three graphs and count their bytes, which tests claim C5. At preset
mid they use the small CNN at two levels, with tuned learning rates.
"""

from collections.abc import Iterator
from itertools import product

from aldsgd.compat.names import lost
from aldsgd.support.errors import amount
from experiments.report.paper.sparsity import sparsity_table
from experiments.report.tables import sparsity as details
from experiments.running.study import Details, Study
from experiments.running.study_command import main
from experiments.shared.comparisons import FEW_SEEDS, as_the_authors_compare, on_equal_terms
from experiments.shared.rates import own_rate
from experiments.shared.scales import CIFAR10, LEVELS, MID_CNN, MID_SEEDS, Entry
from experiments.shared.setups.paper import cell, of_graphs
from experiments.shared.trials import Trial

SEEDS = MID_SEEDS
#: The levels that main_result and final_accuracy use. They have all five seeds at preset mid.
SHARED_LEVELS = ("100", "53.8")
COMPARED = ("D-PSGD", "MATCHA", "AL-DSGD on D-PSGD", "AL-DSGD on MATCHA")


def trials(preset: str) -> Iterator[Trial]:
    for level in LEVELS:
        base = CIFAR10[preset].but(graph=f"paper:{level}")
        max_seeds = FEW_SEEDS if preset == "mid" and level not in SHARED_LEVELS else None
        yield from as_the_authors_compare(base, matcha=preset != "mid", max_seeds=max_seeds)
        yield from on_equal_terms(base, matcha=preset != "mid", max_seeds=max_seeds)


def configurations(preset: str, seed: int) -> list[Entry]:
    """Return the further runs, labelled like "MATCHA, 2 graphs, 69.2 %"."""
    entries: list[Entry] = []
    if preset == "mid":
        for level, num_graphs, name in product(("100", "38.5"), (1, 3), ("D-PSGD", "AL-DSGD on D-PSGD")):
            base = MID_CNN.but(seed=seed, lr=own_rate(f"cnn, {level} %", of_graphs(name, num_graphs)))
            entries.append(
                (f"{name}, {amount(num_graphs, 'graph')}, {level} %", cell(base, name, level, num_graphs), level)
            )
    else:
        base = CIFAR10[preset].but(seed=seed)
        for level, num_graphs, name in product(LEVELS, (1, 2, 3), COMPARED):
            entries.append((f"{name}, {amount(num_graphs, 'graph')}, {level} %", cell(base, name, level, num_graphs)))
    return entries


STUDY = Study(
    name="sparsity",
    output="paper_sparsity",
    trials=trials,
    seeds=SEEDS,
    table=sparsity_table,
    details=Details(name="sparsity", configurations=configurations, table=details.table),
)
table, PAPER_CLAIMS = details.table, details.PAPER_CLAIMS
TABLES = {STUDY.output: STUDY.recorded_table}
__getattr__ = lost(__name__)

if __name__ == "__main__":
    main(STUDY, __doc__)
