"""The runs of a learning-rate search."""

from collections.abc import Iterable

from experiments.running.configuration import RunConfig
from experiments.shared.scales import Entry, method
from experiments.studies.common.conditions import under


def held_out(base: RunConfig, share: float = 0.5) -> RunConfig:
    """The same setting, tested once on training images that it does not train on; where an epoch has all images, at
    that share of the epochs."""
    if base.train_images:
        return base.but(validation=5000, eval_every=base.epochs, also=())
    epochs, drops = round(share * base.epochs), tuple((round(share * epoch), factor) for epoch, factor in base.lr_drops)
    return base.but(validation=5000, also=(), epochs=epochs, lr_drops=drops, eval_every=epochs, interim_images=None)


def tried(place: str, base: RunConfig, label: str, rates: Iterable[float], condition: str = "identical") -> list[Entry]:
    """Return a method at each learning rate, labelled "resnet_small, MATCHA, lr 0.2"."""
    return [(f"{place}, {label}, lr {lr:g}", method(under(base.but(lr=lr), condition), label), place) for lr in rates]
