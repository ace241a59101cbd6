"""The ways in which workers differ, and the methods that our studies and their searches compare under them."""

from collections.abc import Callable, Iterable
from typing import Any

import numpy as np

from aldsgd.graphs import parse
from experiments.running.configuration import RunConfig
from experiments.shared.scales import DPSGD, ONE, PROPOSED, THREE, Entry, method

RISING, FALLING = "lr rises with degree", "lr falls with degree"
NOISE = {f"noise at {count}": {"label_noise": 0.6, "noisy_workers": count} for count in (2, 4, 6)}
_CHANGES: dict[str, dict[str, Any]] = {
    "identical": {},
    **NOISE,
    "unequal shards": {"split": "unequal"},
    "skew 0.1": {"split": "dirichlet", "dirichlet_alpha": 0.1},
    "one broken": {"label_noise": 1.0, "noisy_workers": 1},
}

#: The conditions and the methods of the study ``heterogeneous`` at preset mid.
HETEROGENEOUS = ("identical", RISING, FALLING, *NOISE, "unequal shards")
HETEROGENEOUS_METHODS = ("no exchange", DPSGD, "MATCHA", "all-reduce", ONE, THREE, "AL-DSGD, second draw")
#: Those of ``leaders``.
LEADERS = ("identical", RISING, *NOISE, "skew 0.1", "one broken")
FAMILIES = ("LSGD", "LSGD, 2 groups of 4", "LSGD, 4 groups of 2", "LSGD+", "EASGD", "MGRAWA", "WASGD+", "DPPF")
LEADERS_METHODS = (DPSGD, "all-reduce", ONE, *FAMILIES)
#: Those of ``leaders_cifar10``.
CIFAR10 = ("identical", "noise at 4", "skew 0.1")
CIFAR10_METHODS = (DPSGD, "DSGD-AC, Metropolis", "all-reduce", ONE, PROPOSED, "LSGD", "EASGD")


def spread_rates(base: RunConfig, rising: bool) -> tuple[float, ...]:
    """Eight rates from lr/10 to 10 lr, evenly spaced in the logarithm, rising or falling with the degree in graph A."""
    rates = base.lr * 10 ** np.linspace(-1, 1, base.workers)
    places = np.argsort(parse(base.graph, base.workers).degrees, kind="stable")
    own = np.empty(base.workers)
    own[places] = rates if rising else rates[::-1]
    return tuple(float(f"{rate:.4g}") for rate in own)


def under(base: RunConfig, condition: str) -> RunConfig:
    if condition in (RISING, FALLING):
        return base.but(lr=spread_rates(base, condition == RISING))
    return base.but(**_CHANGES[condition])


def compared(
    base: RunConfig, conditions: Iterable[str], labels: Iterable[str], rate: Callable[[str, str], float] | None = None
) -> list[Entry]:
    """Return each method under each condition, labelled "LSGD, noise at 4", at ``rate(condition, label)`` if given."""
    return [
        (f"{label}, {name}", method(under(base.but(lr=rate(name, label)) if rate else base, name), label), name)
        for name in conditions
        for label in labels
    ]
