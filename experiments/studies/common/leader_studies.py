"""Methods, conditions and seeds of the studies on choosing leaders, which ``leader_rates`` tunes."""

from collections.abc import Callable, Mapping

from experiments.running.configuration import RunConfig
from experiments.settings import PAPER, SMOKE
from experiments.shared.rates import LEADERS
from experiments.shared.scales import LEADING, PROPOSED, Entry, method
from experiments.studies.common.heterogeneous import NOISE, spread_rates

SEEDS = {"smoke": (0, 1), "cpu": tuple(range(10)), "paper": (0, 1, 2, 3, 4)}
BASES = {"smoke": SMOKE, "cpu": LEADING, "paper": PAPER}
#: Rules that go by something, and what they are compared with.
RULES = (
    "AL-DSGD on D-PSGD", "AL-DSGD, receiver judges", "AL-DSGD, soft", "AL-DSGD, translation", "AL-DSGD, fading",
    "AL-DSGD, late", "soft gossip", "soft gossip, receiver judges", "AL-DSGD, receiver judges, fading",
)  # fmt: skip
CONTROLS = ("D-PSGD", "D-PSGD, Metropolis", "DSGD-AC", "DSGD-AC, Metropolis", "all-reduce", "AL-DSGD, itself")
EXPLORED = ("AL-DSGD, gradient judges", "AL-DSGD, shared samples judge", "AL-DSGD, rank")
COMPARED = CONTROLS + RULES + EXPLORED


def conditions(base: RunConfig) -> dict[str, RunConfig]:
    """How the workers differ, by name."""
    return {
        "identical": base,
        "noise at 4": base.but(label_noise=NOISE, noisy_workers=4),
        "skew 0.1": base.but(split="dirichlet", dirichlet_alpha=0.1),
    }


def compared(
    preset: str,
    seed: int,
    labels: tuple[str, ...],
    under: Callable[[RunConfig], dict[str, RunConfig]] = conditions,
    bases: Mapping[str, RunConfig] = BASES,
    rates: Mapping[str, Mapping[str, float]] = LEADERS,
) -> list[Entry]:
    """Each method under each condition, labelled "AL-DSGD, soft, noise at 4"; in preset cpu at its own rate, where one
    has been chosen, and in preset smoke under the first condition alone.

    bases: preset -> configuration; rates: condition -> method -> rate.
    """
    base = bases[preset].but(seed=seed)
    found: list[Entry] = []
    for name in list(under(base))[: 1 if preset == "smoke" else None]:
        for label in labels:
            rate = rates.get(name, {}).get(label) if preset == "cpu" else base.lr
            if rate is not None:
                found.append((f"{label}, {name}", method(under(base.but(lr=rate))[name], label), name))
    return found


FAMILIES = (
    "LSGD", "LSGD, 2 groups of 4", "LSGD, 4 groups of 2", "LSGD+", "EASGD", "MGRAWA", "WASGD+", "DPPF",
)  # fmt: skip
FAMILIES_COMPARED = ("D-PSGD", "all-reduce", "AL-DSGD on D-PSGD", *FAMILIES)


def family_conditions(base: RunConfig) -> dict[str, RunConfig]:
    """How the workers differ, by name."""
    return {
        "identical": base,
        "lr rises with degree": base.but(lr=spread_rates(base, True)),
        **{f"noise at {k}": base.but(label_noise=NOISE, noisy_workers=k) for k in (2, 4, 6)},
        "skew 0.1": base.but(split="dirichlet", dirichlet_alpha=0.1),
        "one broken": base.but(label_noise=1.0, noisy_workers=1),
    }


CIFAR10_COMPARED = ("D-PSGD", "DSGD-AC, Metropolis", "all-reduce", "AL-DSGD on D-PSGD", PROPOSED, "LSGD", "EASGD")
#: Condition of ``leader_rates`` whose rates serve all.
CIFAR10_SEARCH = "cifar10"
TRAINED_LONGER = ("D-PSGD", "all-reduce", "AL-DSGD on D-PSGD")
