"""How a learning-rate search shortens a run and evaluates it on held-out training images."""

from experiments.running.configuration import RunConfig


def held_out(base: RunConfig, share: float = 0.5) -> RunConfig:
    """The same setting, tested once on training images that it does not train on; where an epoch has all images, at
    that share of the epochs."""
    if base.train_images:
        return base.but(validation=5000, eval_every=base.epochs, also=())
    epochs, drops = round(share * base.epochs), tuple((round(share * epoch), factor) for epoch, factor in base.lr_drops)
    return base.but(validation=5000, also=(), epochs=epochs, lr_drops=drops, eval_every=epochs, interim_images=None)
