"""The ways in which workers differ in the study ``heterogeneous``."""

import numpy as np

from aldsgd.graphs import parse
from experiments.running.configuration import RunConfig
from experiments.shared.rates import own_rate
from experiments.shared.scales import MID_FASHION

COMPARED = ("no exchange", "D-PSGD", "MATCHA", "all-reduce", "AL-DSGD on D-PSGD", "AL-DSGD, three graphs")
MID_COMPARED = (*COMPARED, "AL-DSGD, second draw")
NOISE = 0.6


def at_rate(label: str, condition: str, seed: int) -> RunConfig:
    """The base of preset mid at the rate of a method under a condition."""
    return MID_FASHION.but(lr=own_rate(f"fashionmnist, {condition}", label), seed=seed)


def spread_rates(base: RunConfig, rising: bool) -> tuple[float, ...]:
    """Eight rates from lr/10 to 10 lr, evenly spaced in the logarithm, rising or falling with the degree in graph A."""
    rates = base.lr * 10 ** np.linspace(-1, 1, base.workers)
    places = np.argsort(parse(base.graph, base.workers).degrees, kind="stable")
    own = np.empty(base.workers)
    own[places] = rates if rising else rates[::-1]
    return tuple(float(f"{rate:.4g}") for rate in own)


def conditions(base: RunConfig) -> dict[str, RunConfig]:
    """How the workers differ, by name."""
    return {
        "identical": base,
        "lr rises with degree": base.but(lr=spread_rates(base, True)),
        "lr falls with degree": base.but(lr=spread_rates(base, False)),
        **{f"noise at {k}": base.but(label_noise=NOISE, noisy_workers=k) for k in (2, 4, 6)},
        "unequal shards": base.but(split="unequal"),
    }
