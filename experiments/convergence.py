"""Does AL-DSGD converge in fewer epochs than D-PSGD and MATCHA? (claims C7 and C8)

Shows the worst worker's training loss and test accuracy against epochs, for D-PSGD, MATCHA and
AL-DSGD on top of each. Each comparison is made twice: with the baselines that we believe the
authors used, and on equal terms (D-PSGD uses every edge, and all methods use the same graphs).
These are the CIFAR-10 runs of final_accuracy. If the paper is right, AL-DSGD's loss lies below that
of its base algorithm, and its accuracy above.

    python -m experiments.convergence                 table and figure from results/
    python -m experiments.convergence --data DIR      first train what is missing
    python -m experiments.convergence --lambda-n 0.1  try another coefficient

experiments/README.md has the running times. The further runs (--details, table `convergence`) add
all-reduce and training without communication; at preset mid each method has a tuned learning rate.
"""

from collections.abc import Iterator

from aldsgd.compat.names import lost
from experiments.report.paper.convergence import convergence_table
from experiments.report.tables import convergence as details
from experiments.running.study import Details, Study
from experiments.running.study_command import main
from experiments.shared.comparisons import four_methods
from experiments.shared.rates import at_own_rates
from experiments.shared.scales import CIFAR10, MAIN, MID, MID_SEEDS, Entry, every_method
from experiments.shared.trials import Trial

SEEDS = MID_SEEDS


def trials(preset: str) -> Iterator[Trial]:
    yield from four_methods(CIFAR10[preset])


def configurations(preset: str, seed: int) -> list[Entry]:
    """Return the further runs: every standard method, at preset mid each at its tuned learning rate."""
    if preset == "mid":
        return at_own_rates("resnet_small", MID.but(seed=seed), MAIN)
    return every_method(CIFAR10[preset].but(seed=seed))


STUDY = Study(
    name="convergence",
    output="paper_convergence",
    trials=trials,
    seeds=SEEDS,
    table=convergence_table,
    details=Details(name="convergence", configurations=configurations, table=details.table),
)
table, PAPER_CLAIMS = details.table, details.PAPER_CLAIMS
TABLES = {STUDY.output: STUDY.recorded_table}
__getattr__ = lost(__name__)

if __name__ == "__main__":
    main(STUDY, __doc__)
