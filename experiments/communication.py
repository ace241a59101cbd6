"""Does AL-DSGD need fewer bytes to reach a given accuracy? (claim C6)

Shows test accuracy against the bytes that all workers have sent, for D-PSGD, MATCHA and AL-DSGD on
top of each. Each comparison is made twice: with the baselines that we believe the authors used, and
on equal terms (D-PSGD uses every edge, and all methods use the same graphs). These are the CIFAR-10
runs of final_accuracy. AL-DSGD adds only 4 bytes to each message of its base algorithm, so it saves
bytes only if it reaches an accuracy in fewer steps.

    python -m experiments.communication                 table and figure from results/
    python -m experiments.communication --data DIR      first train what is missing
    python -m experiments.communication --lambda-n 0.1  try another coefficient

experiments/README.md has the running times. The further runs (--details, table `communication`) add
all-reduce and the modelled time on links of 1, 10 and 100 Gb/s. At preset mid they use tuned
learning rates and add MATCHA trained for twice as many epochs. The other presets add runs on a ring
and a run with the printed order (force first, then averaging, as summaries of the paper give it).
As we read it, that order needs two exchanges per step.
"""

from collections.abc import Iterator

from aldsgd.compat.names import lost
from experiments.report.paper.communication import communication_table
from experiments.report.tables import communication as details
from experiments.running.study import Details, Study
from experiments.running.study_command import main
from experiments.shared.comparisons import four_methods
from experiments.shared.rates import at_own_rates
from experiments.shared.scales import CIFAR10, EVERY, MAIN, MID, MID_SEEDS, TWICE, Entry, method, twice
from experiments.shared.trials import Trial

SEEDS = MID_SEEDS
COMPARED = [label for label in EVERY if label not in ("no exchange", "AL-DSGD on released schedule")]


def trials(preset: str) -> Iterator[Trial]:
    yield from four_methods(CIFAR10[preset])


def configurations(preset: str, seed: int) -> list[Entry]:
    """Return the further runs. MATCHA sends half the bytes, so preset mid also trains it for twice the epochs."""
    if preset == "mid":
        labels = [label for label in MAIN if label != "no exchange"]
        entries = at_own_rates("resnet_small", MID.but(seed=seed), labels)
        matcha = entries[labels.index("MATCHA")][1]
        return [*entries, (f"MATCHA, {TWICE}", twice(matcha), TWICE)]
    base = CIFAR10[preset].but(seed=seed)
    return [
        *((label, method(base, label)) for label in COMPARED),
        ("AL-DSGD, printed order", method(base, "AL-DSGD, printed order")),
        *((f"{label}, ring", method(base, label).but(graph="ring")) for label in ("D-PSGD", "AL-DSGD on D-PSGD")),
    ]


STUDY = Study(
    name="communication",
    output="paper_communication",
    trials=trials,
    seeds=SEEDS,
    table=communication_table,
    details=Details(name="communication", configurations=configurations, table=details.table),
)
table, PAPER_CLAIMS = details.table, details.PAPER_CLAIMS
TABLES = {STUDY.output: STUDY.recorded_table}
__getattr__ = lost(__name__)

if __name__ == "__main__":
    main(STUDY, __doc__)
