"""Does the announced gain reproduce, and where does it come from? (claims C1 and C2)

The authors announce that AL-DSGD improves CIFAR-10 accuracy over D-PSGD by 5.8 points for the
worst worker and by 2.1 points for the output model. This script compares three runs on the
100 % graphs, all with the D-PSGD schedule of the authors' code:

    baseline   D-PSGD on graph A, where that schedule disconnects workers 0 and 4
    AL-DSGD    on graphs A and B, which connect all workers
    control    D-PSGD on graphs A and B, that is, AL-DSGD without its leaders

The paper's actual baseline is unknown, so this pairing is our conjecture. A second block compares
the methods on equal terms: D-PSGD uses every edge, and all methods use the same graphs. The two
verdicts use the three runs of preset paper, seed 0; their rules are in docs/preregistration.md.

    python -m experiments.main_result                 table, figure and verdicts from results/
    python -m experiments.main_result --data DIR      first train what is missing
    python -m experiments.main_result --lambda-n 0.1  try another coefficient

experiments/README.md has the running times. The further runs (--details, table `published`) add
AL-DSGD on graph A alone.
"""

from collections.abc import Iterator

from aldsgd.compat.names import lost
from experiments.report.paper.main_result import AL_DSGD, BASELINE, CONTROL, main_result_table, verdicts
from experiments.report.tables.published import reported, table
from experiments.running.study import Details, Study
from experiments.running.study_command import main
from experiments.shared.comparisons import on_equal_terms
from experiments.shared.scales import CIFAR10, IN_TURN, MID_SEEDS, SCHEDULED, Entry, method
from experiments.shared.trials import AUTHORS, Trial

SEEDS = MID_SEEDS | {"long": (0,)}


def trials(preset: str) -> Iterator[Trial]:
    base = CIFAR10[preset].but(graph="paper:100")
    yield Trial(BASELINE, base.but(method="dpsgd_released", graphs=1), AUTHORS)
    yield Trial(AL_DSGD, base.but(method="aldsgd", core="dpsgd_released", graphs=2), AUTHORS, baseline=BASELINE)
    yield Trial(CONTROL, base.but(method="dpsgd_released", graphs=2), AUTHORS, baseline=BASELINE)
    if preset != "long":
        yield from on_equal_terms(base, matcha=False)


def configurations(preset: str, seed: int) -> list[Entry]:
    """Return the further runs: both methods on graph A, and on graphs A and B. Preset long omits the last one."""
    base = CIFAR10[preset].but(seed=seed, graph="paper:100")
    entries: list[Entry] = [
        (f"{label}, {graph_names}", method(base, label).but(graphs=num_graphs))
        for num_graphs, graph_names in IN_TURN.items()
        for label in SCHEDULED
    ]
    return entries[:-1] if preset == "long" else entries


STUDY = Study(
    name="main_result",
    output="main_result",
    trials=trials,
    seeds=SEEDS,
    table=main_result_table,
    verdicts=verdicts,
    details=Details(name="published", configurations=configurations, table=table),
)
TABLES = {STUDY.output: STUDY.recorded_table, "reported": reported}
__getattr__ = lost("experiments.published")

if __name__ == "__main__":
    main(STUDY, __doc__)
