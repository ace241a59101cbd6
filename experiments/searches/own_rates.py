"""Tune the learning rate of each method in each setting of preset mid.

    python -m experiments.searches.own_rates --preset mid --data DIR

Each grid has at least four learning rates. Methods that are compared share a grid, which was
extended for all of them if any method's best learning rate was at either end. The search uses seed
100, which no experiment uses. It selects the highest final mean worker accuracy on 5,000 images
held out of the training set. The test set is not used.

On the full dataset the search has two stages, because longer runs may need another learning rate.
The whole grid is tried at half the epochs. Then every learning rate within one point of the best is
tried at the full length, and the best of these is selected. For ``resnet_small`` and ``cnn``, the
second stage came after the first comparisons had been run. ``half_rates`` reports those
comparisons.

The experiments use D-PSGD's learning rate for every method, as the paper does. They also run each
method at its own learning rate, which is stored in ``experiments.shared.rates``. A test checks that
each best learning rate lies inside its grid and is the one that is used.

For reference, a single worker with all the images reaches 79.8 % (small ResNet, 20 epochs) and
63.3 % (three-layer CNN, 12 epochs).

Cost: one CPU core; 641 runs. The 378 on Fashion-MNIST take about 3 s each, and those on CIFAR-10
from half a minute to 16 minutes.
"""

from collections.abc import Callable, Mapping
from typing import NamedTuple

from experiments.report.tables.searches import table
from experiments.running.configuration import RunConfig
from experiments.running.script import script  # fmt: skip
from experiments.settings import MID, SMOKE
from experiments.shared.rates import LONGER, held_out
from experiments.shared.scales import (
    ALONE,
    GROUPS,
    MID_CNN,
    MID_FASHION,
    MOMENTUM,
    OTHERWISE,
    TUNING_SEED,
    Entry,
    method,
)
from experiments.studies.common import heterogeneous as heterogeneous_setup
from experiments.studies.common.heterogeneous import conditions

SEEDS = dict.fromkeys(("smoke", "mid"), (TUNING_SEED,))
#: How far below the best a rate still comes near it (share of accuracy).
FINALISTS = 0.01
WIDE = (0.05, 0.1, 0.2, 0.4, 0.8, 1.6, 3.2)
GOSSIP = ("D-PSGD", "D-PSGD, three graphs", "AL-DSGD on D-PSGD", "AL-DSGD, three graphs")
#: First word of a condition of ``heterogeneous`` -> rates below those of all conditions. Rates spread over two decades
#: reach to ten times the one that is named.
LOWER = {"lr": (0.00625, 0.0125, 0.025), "noise": (0.0125, 0.025)}


class Setting(NamedTuple):
    """What a table of preset mid compares: a configuration at a rate, its methods, and the grid of rates.

    finals: method -> the rates that come within FINALISTS of its best at half the epochs, where these are several and
    an epoch has all images.
    """

    at: Callable[[float], RunConfig]
    methods: tuple[str, ...]
    rates: tuple[float, ...] = (0.1, 0.2, 0.4, 0.8, 1.6, 3.2)
    finals: Mapping[str, tuple[float, ...]] = {}


def on(base: RunConfig) -> Callable[[float], RunConfig]:
    """One configuration at any rate."""
    return lambda lr: base.but(lr=lr)


SETTINGS: dict[str, Setting] = {
    "resnet_small": Setting(
        on(MID),
        ("D-PSGD", "all-reduce", "AL-DSGD, three graphs", "AL-DSGD on D-PSGD", "D-PSGD, three graphs", "MATCHA",
         "AL-DSGD on MATCHA", "no exchange", "D-PSGD (released schedule)"),
        WIDE,
        finals={"D-PSGD": (0.1, 0.4, 0.8, 1.6), "all-reduce": (0.8, 1.6), "AL-DSGD, three graphs": (0.2, 0.4, 1.6),
                "AL-DSGD on D-PSGD": (0.05, 0.1, 0.4, 0.8), "D-PSGD, three graphs": (0.8, 1.6),
                # Two of these were within a point before the grid was extended to 0.05.
                "MATCHA": (0.05, 0.1, 0.2, 0.4, 0.8, 1.6), "AL-DSGD on MATCHA": (0.05, 0.2, 0.4),
                "no exchange": (0.1, 0.2, 0.4), "D-PSGD (released schedule)": (0.05, 0.1, 0.2, 0.4)},
    ),
    **{
        name: Setting(on(MID.but(**OTHERWISE[name])), ("AL-DSGD, three graphs",), WIDE, {"AL-DSGD, three graphs": near})
        for name, near in (("printed order", (0.1, 0.2, 0.8)), ("weak leaders", (0.8, 1.6)))
    },
    **{
        f"fashionmnist, {name}": Setting(
            lambda lr, name=name: conditions(MID_FASHION.but(lr=lr))[name], heterogeneous_setup.MID_COMPARED,
            (*LOWER.get(name.split()[0], ()), 0.05, 0.1, 0.2, 0.4, 0.8, 1.6),
        )
        for name in conditions(MID_FASHION)
    },
    "cnn, 100 %": Setting(
        on(MID_CNN.but(graph="paper:100")), GOSSIP, (0.4, 0.8, 1.6, 3.2, 6.4),
        {"D-PSGD": (0.4, 0.8, 1.6),
         **dict.fromkeys(("AL-DSGD on D-PSGD", "AL-DSGD, three graphs"), (0.4, 0.8, 1.6, 3.2))},
    ),
    # Workers of a single graph of 38.5 % cannot all agree.
    "cnn, 38.5 %": Setting(
        on(MID_CNN.but(graph="paper:38.5", disconnected=True)), GOSSIP,
        finals={"D-PSGD": (0.4, 0.8), "D-PSGD, three graphs": (0.4, 0.8, 1.6), "AL-DSGD on D-PSGD": (0.4, 0.8, 1.6),
                "AL-DSGD, three graphs": (0.4, 1.6)},
    ),
    "GroupNorm": Setting(
        on(GROUPS),
        ("D-PSGD", "AL-DSGD, three graphs", "all-reduce"),
        WIDE,
        {"D-PSGD": (0.1, 0.2, 0.4, 0.8), "all-reduce": (0.1, 0.2, 0.4)},
    ),
    "momentum": Setting(
        on(MOMENTUM),
        (*GOSSIP, "all-reduce"),
        (0.02, 0.04, 0.08, 0.16, 0.32, 0.64),
        {"D-PSGD": (0.08, 0.32), "D-PSGD, three graphs": (0.08, 0.16, 0.32),
         "AL-DSGD on D-PSGD": (0.04, 0.08, 0.16, 0.32), "AL-DSGD, three graphs": (0.16, 0.32)},
    ),
    **{
        name: Setting(on(ALONE[name]), ("no exchange",), (0.05, 0.1, 0.2, 0.4, 0.8, 1.6), {"no exchange": near})
        for name, near in (("resnet_small, alone", (0.4, 0.8)), ("cnn, alone", (0.2, 0.4)))
    },
}  # fmt: skip


def configurations(preset: str, seed: int) -> list[Entry]:
    """One run per setting, method and rate, labelled "resnet_small, MATCHA, lr 0.2"."""
    if preset == "smoke":
        base = SMOKE.but(validation=64, seed=seed)
        return [(f"digits, D-PSGD, lr {lr:g}", method(base.but(lr=lr), "D-PSGD"), "digits") for lr in (0.1, 0.2)]

    def tried(place: str, at: Callable[[float], RunConfig], rates: Mapping[str, tuple[float, ...]], share: float):
        return [
            (f"{place}, {label}, lr {lr:g}", method(held_out(at(lr), share), label).but(seed=seed), place)
            for label in rates
            for lr in rates[label]
        ]

    found = []
    for name, setting in SETTINGS.items():
        found += tried(name, setting.at, dict.fromkeys(setting.methods, setting.rates), 0.5)
        found += tried(name + LONGER, setting.at, setting.finals, 1)
    return found


if __name__ == "__main__":
    script(__file__, __doc__, configurations, SEEDS, table=table)
