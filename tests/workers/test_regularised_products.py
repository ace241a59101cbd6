"""The products engine draws the masks, and tracks the statistics, that the plain loop does."""

import pytest
import torch
from torch import nn

from aldsgd.support.errors import ConfigError
from aldsgd.workers.virtual_workers import Workers

MIDDLES = {
    "dropout": lambda: [nn.ReLU(), nn.Dropout(0.3), nn.Linear(6, 6), nn.Dropout(0.0), nn.Dropout(0.5), nn.ReLU()],
    "norm": lambda: [nn.BatchNorm1d(6, momentum=0.3), nn.ReLU(inplace=True), nn.Dropout(0.2)],
    "frozen norm": lambda: [nn.BatchNorm1d(6).eval(), nn.Tanh()],
    "everything dropped": lambda: [nn.Dropout(1.0)],
}
FIRSTS = {
    (12,): lambda: [nn.BatchNorm1d(12)],
    (3, 4): lambda: [nn.Flatten()],
    (4, 3): lambda: [nn.Dropout(), nn.Flatten()],
}


@pytest.mark.parametrize("shape", FIRSTS)
@pytest.mark.parametrize("middle", MIDDLES)
def test_a_chain_follows_the_loop(middle, shape):
    def build():
        return nn.Sequential(*FIRSTS[shape](), nn.Linear(12, 6), *MIDDLES[middle](), nn.Linear(6, 4))

    generator, found = torch.Generator().manual_seed(0), []
    inputs = torch.randn(3, 5, *shape, dtype=torch.float64, generator=generator)
    labels = torch.randint(4, (3, 5), generator=generator)
    for engine in ("products", "loop"):
        workers = Workers(build, range(2, 5), 6, seed=3, precision="float64", engine=engine)
        losses = [workers.compute_together(inputs[1:], labels[1:], [4, 7], [1, 2])]
        losses += [workers.compute_gradients(inputs, labels, step) for step in range(2)]
        workers.train(False)
        buffers = [list(module.buffers()) for module in workers.modules]
        found.append([losses, workers.gradients, workers.outputs(inputs[0]), buffers])
    torch.testing.assert_close(*found)


@pytest.mark.parametrize("layer", [lambda: nn.BatchNorm1d(6, momentum=None), lambda: nn.LayerNorm(6), nn.AlphaDropout])
def test_other_models_are_rejected(layer):
    with pytest.raises(ConfigError, match="the products engine cannot"):
        Workers(lambda: nn.Sequential(nn.Linear(12, 6), layer()), range(2), 2, engine="products")
