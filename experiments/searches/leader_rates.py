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
from experiments.running.configuration import RunConfig
from experiments.running.script import script
from experiments.settings import CPU, SMOKE
from experiments.shared.rates import held_out
from experiments.shared.scales import LEADING, TUNING_SEED, TWICE, Entry, method, twice
from experiments.studies.common import leader_studies

SEEDS = dict.fromkeys(("smoke", "cpu"), (TUNING_SEED,))
#: First word of a condition -> its grid; ``ELSE`` for the others.
GRIDS = {
    "skew": (0.05, 0.1, 0.2, 0.4),
    "lr": (0.0125, 0.025, 0.05, 0.1),
    leader_studies.CIFAR10_SEARCH: (0.2, 0.4, 0.8, 1.6),
}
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
    leader_studies.CIFAR10_SEARCH: {"all-reduce": (3.2,), "AL-DSGD on D-PSGD": (3.2,), "LSGD": (0.1,)},
    f"skew 0.1, {TWICE}": {"all-reduce": (0.8,), "AL-DSGD on D-PSGD": (0.8,)},
}  # fmt: skip


def grid(condition: str, label: str) -> tuple[float, ...]:
    """The rates of a method under a condition."""
    rare = RARE if label in leader_studies.FAMILIES else ()
    first = condition.split()[0].rstrip(",")
    return (*GRIDS.get(first, ELSE + rare), *MORE.get(condition, {}).get(label, ()))


def at(condition: str, lr: float) -> RunConfig:
    """The setting of a condition at a rate."""
    if condition == leader_studies.CIFAR10_SEARCH:
        return CPU.but(lr=lr)
    name, _, longer = condition.partition(", ")
    config = leader_studies.family_conditions(LEADING.but(lr=lr))[name]
    return twice(config) if longer else config


def configurations(preset: str, seed: int) -> list[Entry]:
    """One run per condition, method and rate, labelled "skew 0.1, AL-DSGD, soft, lr 0.2"."""
    if preset == "smoke":
        base = SMOKE.but(validation=64, seed=seed)
        return [(f"digits, D-PSGD, lr {lr:g}", method(base.but(lr=lr), "D-PSGD"), "digits") for lr in (0.1, 0.2)]
    rules = [(name, label) for name in leader_studies.conditions(LEADING) for label in leader_studies.COMPARED]
    names = dict.fromkeys((*leader_studies.conditions(LEADING), *leader_studies.family_conditions(LEADING)))
    others = [(name, label) for name in names for label in leader_studies.FAMILIES_COMPARED]
    others += [(leader_studies.CIFAR10_SEARCH, label) for label in leader_studies.CIFAR10_COMPARED]
    others += [(f"{name}, {TWICE}", label)
               for name in leader_studies.conditions(LEADING) for label in leader_studies.TRAINED_LONGER]  # fmt: skip
    return [
        (f"{name}, {label}, lr {lr:g}", method(held_out(at(name, lr)), label).but(seed=seed), name)
        for name, label in dict.fromkeys(rules + others)
        for lr in grid(name, label)
    ]


if __name__ == "__main__":
    script(__file__, __doc__, configurations, SEEDS, table=table)
