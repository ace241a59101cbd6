"""Extends ``communication`` with all-reduce, and the modelled time at 1, 10 and 100 Gb/s.

Preset mid uses tuned learning rates and adds MATCHA trained for twice as many epochs. The other presets add runs on a
ring and a run with the printed order (pull first, then averaging, as summaries of the paper give it). As we read it,
that order needs two exchanges per step.
"""

from experiments.report.tables import communication as report
from experiments.shared.rates import at_own_rates
from experiments.shared.scales import CIFAR10, EVERY, MAIN, MID, MID_SEEDS, TWICE, Entry, method, twice

SEEDS = MID_SEEDS
COMPARED = [label for label in EVERY if label not in ("no exchange", "AL-DSGD on released schedule")]


def configurations(preset: str, seed: int) -> list[Entry]:
    """Return the runs. MATCHA sends half the bytes, so preset mid also trains it for twice the epochs."""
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


table = report.table
