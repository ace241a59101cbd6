"""Extends ``final_accuracy`` with all-reduce, training without communication, and tuned learning rates."""

from experiments.report.tables import final_accuracy as report
from experiments.shared.rates import OWN_RATES, at_own_rates, at_shared_rate
from experiments.shared.scales import CIFAR10, CIFAR100, LONG, MAIN, MID, MID_SEEDS, Entry, every_method, method
from experiments.shared.setups.paper import CONTROL, HEADLINE

SEEDS = MID_SEEDS | {"long": (0, 1, 2)}


def configurations(preset: str, seed: int) -> list[Entry]:
    """Return the runs: every standard method, on both datasets or, at preset mid, at two learning rates."""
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


LAST_LABELS = (CONTROL,)
table, TABLES = report.table, report.TABLES
