"""Does every worker end with a higher accuracy than with D-PSGD or MATCHA? (claims C1, C2 and C8)

Trains D-PSGD and MATCHA, each with and without AL-DSGD, on CIFAR-10 and CIFAR-100, with 8 workers
on the 53.8 % graphs (total degree 7 of 13). The table shows the final test accuracy of each worker,
their mean and the worst. Each comparison is made twice: with the baselines that we believe the
authors used, and on equal terms (D-PSGD uses every edge, and all methods use the same graphs). If
the paper is right, AL-DSGD gains about 2.1 points for the mean worker and 5.8 for the worst, and it
gains on both base algorithms.

    python -m experiments.final_accuracy                 table and figure from results/
    python -m experiments.final_accuracy --data DIR      first train what is missing
    python -m experiments.final_accuracy --lambda-n 0.1  try another coefficient

experiments/README.md has the running times. The further runs (--details, table `final_accuracy`)
add all-reduce, training without communication, and a tuned learning rate for each method. Preset
long trains the small ResNet for 200 epochs; its rule is in docs/preregistration.md.
"""

from collections.abc import Iterator

from aldsgd.compat.names import lost
from experiments.report.paper.workers import workers_table
from experiments.report.tables import final_accuracy as details
from experiments.running.study import Details, Study
from experiments.running.study_command import main
from experiments.shared.comparisons import FEW_SEEDS, as_the_authors_compare, four_methods, on_equal_terms
from experiments.shared.rates import OWN_RATES, at_own_rates, at_shared_rate
from experiments.shared.scales import CIFAR10, CIFAR100, LONG, MAIN, MID, MID_SEEDS, Entry, every_method, method
from experiments.shared.setups.paper import CONTROL, HEADLINE
from experiments.shared.trials import Trial

SEEDS = MID_SEEDS | {"long": (0, 1, 2)}


def trials(preset: str) -> Iterator[Trial]:
    if preset == "long":
        comparison = "with every edge, against D-PSGD on graph A"
        yield Trial("D-PSGD", LONG.but(method="dpsgd"), comparison)
        yield Trial("AL-DSGD on D-PSGD", LONG.but(method="aldsgd", graphs=3), comparison, baseline="D-PSGD")
        yield Trial("D-PSGD (control)", LONG.but(method="dpsgd", graphs=3), comparison, baseline="D-PSGD")
        return
    yield from four_methods(CIFAR10[preset])
    cifar100, max_seeds = (MID.but(dataset="cifar100"), FEW_SEEDS) if preset == "mid" else (CIFAR100[preset], None)
    yield from as_the_authors_compare(cifar100, max_seeds=max_seeds)
    yield from on_equal_terms(cifar100, max_seeds=max_seeds)


def configurations(preset: str, seed: int) -> list[Entry]:
    """Return the further runs: every standard method, on both datasets or, at preset mid, at two learning rates."""
    if preset == "long":
        return [(label, method(LONG.but(seed=seed), label)) for label in (*HEADLINE, CONTROL)]
    if preset == "mid":
        base = MID.but(seed=seed)
        tuned = at_own_rates("resnet_small", base, MAIN)
        return [*at_shared_rate(base, MAIN), *((f"{entry[0]}, own rate", entry[1], OWN_RATES) for entry in tuned)]
    bases = {"CIFAR-10": CIFAR10[preset], "CIFAR-100": CIFAR100[preset]}
    if preset == "smoke":
        bases = {f"{base.dataset}, {base.model}": base for base in bases.values()}
    return [
        (f"{entry[0]}, {name}", entry[1]) for name, base in bases.items() for entry in every_method(base.but(seed=seed))
    ]


STUDY = Study(
    name="final_accuracy",
    output="paper_final_accuracy",
    trials=trials,
    seeds=SEEDS,
    table=workers_table,
    details=Details(name="final_accuracy", configurations=configurations, table=details.table, last=(CONTROL,)),
)
table, PAPER_CLAIMS = details.table, details.PAPER_CLAIMS
TABLES = {STUDY.output: STUDY.recorded_table, **details.TABLES}
__getattr__ = lost(__name__)

if __name__ == "__main__":
    main(STUDY, __doc__)
