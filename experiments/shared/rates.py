"""Each method's own learning rate: of a grid, the best for its mean worker on held-out images (``rates.csv``).

The choices are made in ``own_rates`` and ``leader_rates`` with a seed that no experiment uses; tests
compare them with those runs.
"""

import csv
from collections.abc import Iterable
from functools import cache
from pathlib import Path

from aldsgd.support.commands import call
from aldsgd.support.errors import ConfigError
from experiments.running.configuration import RunConfig
from experiments.shared.scales import Entry, method

#: Ends the name of a condition whose runs are of all epochs, where others of it are of half.
LONGER = ", all epochs"
#: Conditions: all methods have D-PSGD's rate; each has its own.
SHARED, OWN_RATES = "D-PSGD's rate", "own rates"


class NoRate(ConfigError):
    """No rate has been chosen yet."""


@cache
def by_setting(search: str) -> dict[str, dict[str, float]]:
    """Return setting -> method -> the learning rate that the experiment ``search`` chose."""
    rates: dict[str, dict[str, float]] = {}
    with open(Path(__file__).with_name("rates.csv"), encoding="utf-8", newline="") as file:
        for line in csv.DictReader(file):
            if line["found_by"] == search:
                rates.setdefault(line["setting"], {})[line["method"]] = float(line["lr"])
    return rates


#: Condition of ``leader_rates`` -> method -> rate; "cifar10" serves all of ``leaders_cifar10``.
LEADERS = by_setting("leader_rates")


def own_rate(setting: str, label: str) -> float:
    """The rate of a method in a setting of ``own_rates``. Raises NoRate where none has been chosen."""
    if (rate := by_setting("own_rates").get(setting, {}).get(label)) is None:
        raise NoRate(
            f"no learning rate has been chosen for {label} in {setting}; run "
            f"{call('own_rates', '--preset', 'mid')}, and add what it chooses to experiments/shared/rates.csv"
        )
    return rate


def at_own_rates(setting: str, base: RunConfig, labels: Iterable[str]) -> list[Entry]:
    """Each method on one base configuration at its own rate in that setting; all under one condition."""
    return [(label, method(base.but(lr=own_rate(setting, label)), label), OWN_RATES) for label in labels]


def at_shared_rate(base: RunConfig, labels: Iterable[str]) -> list[Entry]:
    """Each method at the rate of that base configuration, which is D-PSGD's, as in the paper; all under one
    condition."""
    return [(f"{label}, {SHARED}", method(base, label), SHARED) for label in labels]


def held_out(base: RunConfig, share: float = 0.5) -> RunConfig:
    """The same setting, tested once on training images that it does not train on; where an epoch has all images, at
    that share of the epochs."""
    if base.train_images:
        return base.but(validation=5000, eval_every=base.epochs, also=())
    epochs, drops = round(share * base.epochs), tuple((round(share * epoch), factor) for epoch, factor in base.lr_drops)
    return base.but(validation=5000, also=(), epochs=epochs, lr_drops=drops, eval_every=epochs, interim_images=None)
