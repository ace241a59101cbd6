"""Each method's own learning rate: of a grid, the best for its mean worker on held-out images (``rates.csv``).

The choices are made in ``own_rates``, ``leader_rates`` and ``field_rates`` with a seed that no experiment
uses; tests compare them with those runs.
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
#: Columns of ``rates.csv``: the fields of a run that searches choose; gamma: of what compresses; nu, mu: of an outer
#: step.
SEARCHED = ("lr", "gamma", "nu", "mu")


class NoRate(ConfigError):
    """No rate has been chosen yet."""


@cache
def found_by(search: str) -> dict[tuple[str, str], dict[str, float]]:
    """(setting, method) -> field -> what the experiment ``search`` chose, in the order of its runs."""
    with open(Path(__file__).with_name("rates.csv"), encoding="utf-8", newline="") as file:
        return {
            (line["setting"], line["method"]): {name: float(line[name]) for name in SEARCHED if line[name]}
            for line in csv.DictReader(file)
            if line["found_by"] == search
        }


def chosen(search: str, setting: str, label: str = "", preset: str = "cpu") -> dict[str, float]:
    """What a search chose for a method; without a label, for all of a setting. Raises NoRate before it is made, in that
    preset."""
    if (setting, label) not in found_by(search):
        raise NoRate(
            f"no learning rate has been chosen for {label and f'{label} in '}{setting}; run "
            f"{call(search, '--preset', preset)}, and add what it chooses to experiments/shared/rates.csv"
        )
    return found_by(search)[setting, label]


def by_setting(search: str) -> dict[str, dict[str, float]]:
    """Setting -> method -> rate."""
    rates: dict[str, dict[str, float]] = {}
    for (setting, label), fields in found_by(search).items():
        rates.setdefault(setting, {})[label] = fields["lr"]
    return rates


#: Condition of ``leader_rates`` -> method -> rate; "cifar10" serves all of ``leaders_cifar10``.
LEADERS = by_setting("leader_rates")


def own_rate(setting: str, label: str) -> float:
    """The rate of a method in a setting of ``own_rates``. Raises NoRate where none has been chosen."""
    return chosen("own_rates", setting, label, "mid")["lr"]


def at_own_rates(setting: str, base: RunConfig, labels: Iterable[str]) -> list[Entry]:
    """Each method on one base configuration at its own rate in that setting; all under one condition."""
    return [(label, method(base.but(lr=own_rate(setting, label)), label), OWN_RATES) for label in labels]


def at_shared_rate(base: RunConfig, labels: Iterable[str]) -> list[Entry]:
    """Each method at the rate of that base configuration, which is D-PSGD's, as in the paper; all under one
    condition."""
    return [(f"{label}, {SHARED}", method(base, label), SHARED) for label in labels]
