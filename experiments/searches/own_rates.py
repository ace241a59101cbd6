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

from collections.abc import Mapping
from typing import NamedTuple

from experiments.report.tables.searches import table
from experiments.running.configuration import RunConfig
from experiments.running.script import script
from experiments.searches.grids import held_out, tried
from experiments.settings import MID, SMOKE
from experiments.shared import scales
from experiments.shared.rates import LONGER
from experiments.shared.scales import CONTROL, DPSGD, GOSSIP, MID_CNN, ON_MATCHA, ONE, RELEASED, THREE, Entry
from experiments.studies.common.conditions import HETEROGENEOUS, HETEROGENEOUS_METHODS

SEEDS = dict.fromkeys(("smoke", "mid"), (scales.TUNING_SEED,))
#: How far below the best a rate still comes near it (share of accuracy).
FINALISTS = 0.01
WIDE = (0.05, 0.1, 0.2, 0.4, 0.8, 1.6, 3.2)
#: First word of a condition of ``heterogeneous`` -> rates below those of all conditions. Rates spread over two decades
#: reach to ten times the one that is named.
LOWER = {"lr": (0.00625, 0.0125, 0.025), "noise": (0.0125, 0.025)}


class Setting(NamedTuple):
    """What a table of preset mid compares: a configuration, its methods, and the grid of rates.

    finals: method -> the rates that come within FINALISTS of its best at half the epochs, where these are several and
    an epoch has all images.
    """

    base: RunConfig
    methods: tuple[str, ...]
    rates: tuple[float, ...] = (0.1, 0.2, 0.4, 0.8, 1.6, 3.2)
    finals: Mapping[str, tuple[float, ...]] = {}
    condition: str = "identical"


SETTINGS: dict[str, Setting] = {
    "resnet_small": Setting(
        MID, (DPSGD, "all-reduce", THREE, ONE, CONTROL, "MATCHA", ON_MATCHA, "no exchange", RELEASED), WIDE,
        {DPSGD: (0.1, 0.4, 0.8, 1.6), "all-reduce": (0.8, 1.6), THREE: (0.2, 0.4, 1.6), ONE: (0.05, 0.1, 0.4, 0.8),
         CONTROL: (0.8, 1.6),
         # Two of these were within a point before the grid was extended to 0.05.
         "MATCHA": (0.05, 0.1, 0.2, 0.4, 0.8, 1.6),
         ON_MATCHA: (0.05, 0.2, 0.4), "no exchange": (0.1, 0.2, 0.4), RELEASED: (0.05, 0.1, 0.2, 0.4)},
    ),
    **{
        name: Setting(MID.but(**scales.OTHERWISE[name]), (THREE,), WIDE, {THREE: near})
        for name, near in (("printed order", (0.1, 0.2, 0.8)), ("weak leaders", (0.8, 1.6)))
    },
    **{
        f"fashionmnist, {name}": Setting(
            scales.MID_FASHION, HETEROGENEOUS_METHODS, (*LOWER.get(name.split()[0], ()), *WIDE[:-1]), condition=name
        )
        for name in HETEROGENEOUS
    },
    "cnn, 100 %": Setting(
        MID_CNN.but(graph="paper:100"), GOSSIP, (0.4, 0.8, 1.6, 3.2, 6.4),
        {DPSGD: (0.4, 0.8, 1.6), ONE: (0.4, 0.8, 1.6, 3.2), THREE: (0.4, 0.8, 1.6, 3.2)},
    ),
    # Workers of a single graph of 38.5 % cannot all agree.
    "cnn, 38.5 %": Setting(
        MID_CNN.but(graph="paper:38.5", disconnected=True), GOSSIP,
        finals={DPSGD: (0.4, 0.8), CONTROL: (0.4, 0.8, 1.6), ONE: (0.4, 0.8, 1.6), THREE: (0.4, 1.6)},
    ),
    "GroupNorm": Setting(
        scales.GROUPS, (DPSGD, THREE, "all-reduce"), WIDE, {DPSGD: (0.1, 0.2, 0.4, 0.8), "all-reduce": (0.1, 0.2, 0.4)}
    ),
    "momentum": Setting(
        scales.MOMENTUM, (*GOSSIP, "all-reduce"), (0.02, 0.04, 0.08, 0.16, 0.32, 0.64),
        {DPSGD: (0.08, 0.32), CONTROL: (0.08, 0.16, 0.32), ONE: (0.04, 0.08, 0.16, 0.32), THREE: (0.16, 0.32)},
    ),
    # One worker with all the images.
    **{
        f"{base.model}, alone": Setting(
            base.but(workers=1, graph="complete"), ("no exchange",), WIDE[:-1], {"no exchange": near}
        )
        for base, near in ((MID, (0.4, 0.8)), (MID_CNN, (0.2, 0.4)))
    },
}  # fmt: skip


def configurations(preset: str, seed: int) -> list[Entry]:
    """One run per setting, method and rate, labelled "resnet_small, MATCHA, lr 0.2"."""
    if preset == "smoke":
        return tried("digits", SMOKE.but(validation=64, seed=seed), DPSGD, (0.1, 0.2))
    entries = []
    for name, (base, methods, rates, finals, condition) in SETTINGS.items():
        for label in methods:
            entries += tried(name, held_out(base).but(seed=seed), label, rates, condition)
        for label, near in finals.items():
            entries += tried(name + LONGER, held_out(base, 1).but(seed=seed), label, near)
    return entries


if __name__ == "__main__":
    script(__file__, __doc__, configurations, SEEDS, table=table)
