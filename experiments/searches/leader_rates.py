"""Tune the learning rate of each rule for choosing leaders, before the rules are compared.

    python -m experiments.searches.leader_rates --data DIR

This covers the methods of ``leaders`` under each of its conditions, those of ``leaders_cifar10``
with identical workers, the library's other rules for choosing leaders, and three methods at twice
the epochs. Each grid has at least four learning rates.

The search uses seed 100, which no comparison uses. It selects the highest final mean worker
accuracy on 2,000 of 5,000 images held out of the training set. The test set is not used. A test
checks that each best learning rate lies inside its grid and is the one that the studies use.

Cost: one CPU core; 659 runs. Most take about 1.5 s, and 31 take 15 s.
"""

from experiments.report.tables.searches import table
from experiments.running.script import script
from experiments.searches.grids import held_out, tried
from experiments.settings import CPU, SMOKE
from experiments.shared.scales import DPSGD, LEADING, ONE, PROPOSED, TUNING_SEED, TWICE, Entry, twice
from experiments.studies.common.conditions import CIFAR10, CIFAR10_METHODS, FAMILIES, LEADERS, LEADERS_METHODS

SEEDS = dict.fromkeys(("smoke", "cpu"), (TUNING_SEED,))
#: The library's other rules for choosing leaders, and what they are compared with.
RULES = (
    DPSGD, "D-PSGD, Metropolis", "DSGD-AC", "DSGD-AC, Metropolis", "all-reduce", "AL-DSGD, itself", ONE,
    "AL-DSGD, receiver judges", "AL-DSGD, soft", "AL-DSGD, translation", "AL-DSGD, fading", "AL-DSGD, late",
    "soft gossip", "soft gossip, receiver judges", PROPOSED, "AL-DSGD, gradient judges",
    "AL-DSGD, shared samples judge", "AL-DSGD, rank",
)  # fmt: skip
#: First word of a condition -> its grid; ``ELSE`` for the others.
GRIDS = {"skew": (0.05, 0.1, 0.2, 0.4), "lr": (0.0125, 0.025, 0.05, 0.1), "cifar10": (0.2, 0.4, 0.8, 1.6)}
ELSE = (0.1, 0.2, 0.4, 0.8)
#: Further rates of what exchanges rarely.
RARE = (0.025, 0.05)
#: Condition -> method -> further rates, where the best was at an edge of the grid.
MORE: dict[str, dict[str, tuple[float, ...]]] = {
    "identical": {"DSGD-AC": (0.0125, 0.025, 0.05)},
    "noise at 4": {"DSGD-AC": (0.0125, 0.025, 0.05), "DSGD-AC, Metropolis": (0.05,)},
    "lr rises with degree": {"LSGD, 2 groups of 4": (0.2, 0.4), "LSGD, 4 groups of 2": (0.2, 0.4)},
    "skew 0.1": {
        "DSGD-AC": (0.0125, 0.025), "all-reduce": (0.8,), "AL-DSGD, soft": (0.8,), "soft gossip": (0.8, 1.6),
        "soft gossip, receiver judges": (0.8, 1.6), "LSGD, 2 groups of 4": (0.8,), "LSGD, 4 groups of 2": (0.8,),
        "MGRAWA": (0.8,),
    },
    "cifar10": {"all-reduce": (3.2,), "AL-DSGD on D-PSGD": (3.2,), "LSGD": (0.1,)},
    f"skew 0.1, {TWICE}": {"all-reduce": (0.8,), "AL-DSGD on D-PSGD": (0.8,)},
}  # fmt: skip


def grid(condition: str, label: str) -> tuple[float, ...]:
    """The rates of a method under a condition."""
    rare = RARE if label in FAMILIES else ()
    first = condition.split()[0].rstrip(",")
    return (*GRIDS.get(first, ELSE + rare), *MORE.get(condition, {}).get(label, ()))


def configurations(preset: str, seed: int) -> list[Entry]:
    """One run per condition, method and rate, labelled "skew 0.1, AL-DSGD, soft, lr 0.2"."""
    if preset == "smoke":
        return tried("digits", SMOKE.but(validation=64, seed=seed), DPSGD, (0.1, 0.2))
    # The name of a setting, its configuration, its condition, and its methods.
    settings = [
        *((name, LEADING, name, RULES) for name in CIFAR10),
        *((name, LEADING, name, LEADERS_METHODS) for name in (*CIFAR10, *LEADERS)),
        ("cifar10", CPU, "identical", CIFAR10_METHODS),
        *((f"{name}, {TWICE}", twice(LEADING), name, (DPSGD, "all-reduce", ONE)) for name in CIFAR10),
    ]
    grids = {
        (place, label): tried(place, held_out(base).but(seed=seed), label, grid(place, label), condition)
        for place, base, condition, labels in settings
        for label in labels
    }
    return [entry for entries in grids.values() for entry in entries]


if __name__ == "__main__":
    script(__file__, __doc__, configurations, SEEDS, table=table)
