"""Each method's own learning rate: of a grid, the best for its mean worker on held-out images (``rates.csv``).

The choices are made in ``own_rates`` and ``leader_rates`` with a seed that no experiment uses; tests
compare them with those runs.
"""

import csv
from collections.abc import Iterable
from functools import cache, partial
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


def own_rate(setting: str, label: str, search: str = "own_rates", preset: str = "mid") -> float:
    """The rate that a search chose for a method in a setting. Raises NoRate where none has been chosen."""
    if (rate := by_setting(search).get(setting, {}).get(label)) is None:
        raise NoRate(
            f"no learning rate has been chosen for {label} in {setting}; run "
            f"{call(search, '--preset', preset)}, and add what it chooses to experiments/shared/rates.csv"
        )
    return rate


leader_rate = partial(own_rate, search="leader_rates", preset="cpu")


def at_own_rates(setting: str, base: RunConfig, labels: Iterable[str]) -> list[Entry]:
    """Each method on one base configuration at its own rate in that setting; all under one condition."""
    return [(label, method(base.but(lr=own_rate(setting, label)), label), OWN_RATES) for label in labels]


def at_shared_rate(base: RunConfig, labels: Iterable[str]) -> list[Entry]:
    """Each method at the rate of that base configuration, which is D-PSGD's, as in the paper; all under one
    condition."""
    return [(f"{label}, {SHARED}", method(base, label), SHARED) for label in labels]
