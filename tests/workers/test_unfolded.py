"""The unfolded engine computes what the plain loop does, for every kind of layer that it accepts."""

import random

import pytest
import torch
import torch.nn.functional as F
from torch import nn

from aldsgd.support.errors import ConfigError
from aldsgd.training.threads import Threads
from aldsgd.workers.virtual_workers import Workers


def random_chain(seed, shape):
    """Return a builder of a chain with random layers. The weights of its BatchNorms have both signs."""

    def build():
        draw, layers, x = random.Random(seed), [], torch.zeros(2, *shape)

        def add(*choices):
            nonlocal x
            if (layer := draw.choice(choices)) is not None:
                layers.append(layer)
                x = layer.eval()(x)

        add(None, None, None, nn.Tanh())
        for _ in range(draw.randint(1, 2)):
            kernel = draw.choice([(1, 1), (3, 3), (2, 3), (3, 1)])
            padding = draw.choice([0, 1, (2, 0), "valid", "same" if kernel[0] % 2 else 1])
            width = draw.choice([1, 5, 16])
            add(nn.Conv2d(x.shape[1], width, kernel, padding=padding, bias=draw.random() < 0.7))
            add(None, nn.BatchNorm2d(width, momentum=0.3))
            add(None, nn.ReLU(), nn.ReLU(inplace=True), nn.SiLU(inplace=True), nn.Sigmoid())
            pools = nn.AvgPool2d(2, 1), nn.MaxPool2d(3, 2, 1), nn.MaxPool2d(2, ceil_mode=True), nn.AdaptiveAvgPool2d(3)
            add(None, nn.MaxPool2d(2), nn.MaxPool2d(2), nn.AvgPool2d(2), draw.choice(pools))
            add(None, nn.ReLU(), nn.Dropout(0.3), nn.Dropout2d(0.3))
        add(nn.Flatten())
        add(None, nn.Dropout(0.2))
        add(nn.Linear(x.shape[1], 7, bias=draw.random() < 0.7))
        add(None, nn.BatchNorm1d(7))
        add(None, nn.ReLU(), nn.GELU())
        add(nn.Linear(7, 4))
        add(None, nn.LogSoftmax(1))
        for layer in layers:
            if isinstance(layer, nn.BatchNorm1d | nn.BatchNorm2d):
                nn.init.normal_(layer.weight), nn.init.normal_(layer.bias)
        return nn.Sequential(nn.Sequential(*layers[:2]), *layers[2:]).train()

    return build


def compare_with_loop(build, images, loss=F.cross_entropy):
    labels = torch.randint(4, images.shape[:2], generator=torch.Generator().manual_seed(1))
    found = []
    for engine in ("unfolded", "loop"):
        workers = Workers(build, range(len(images)), len(images), loss=loss, precision="float64", engine=engine)
        with Threads(workers, images[0], len(images), is_fixed=True).applied():
            losses = [workers.compute_gradients(images.clone(), labels, step) for step in range(2)]
            workers.train(False)
            outputs = workers.outputs(torch.cat([*images] * 5))
        found.append([losses, workers.gradients, outputs, [list(module.buffers()) for module in workers.modules]])
    torch.testing.assert_close(*found, rtol=1e-8, atol=1e-9)


@pytest.mark.parametrize("seed", range(60))
def test_a_random_chain_follows_the_loop(seed):
    shape = (1 + seed % 3, 14 + seed % 2, 13 + seed % 4)
    images = torch.randn(3, 5, *shape, dtype=torch.float64, generator=torch.Generator().manual_seed(seed))
    if shape[0] > 1 and seed % 2:
        images = images.movedim(2, -1).contiguous().movedim(-1, 2)
    compare_with_loop(random_chain(seed, shape), images)


def small(*middle):
    return nn.Sequential(nn.Conv2d(1, 3, 3, padding=1), *middle, nn.MaxPool2d(2), nn.Flatten(), nn.Linear(48, 4))


IMAGES = torch.randn(4, 5, 1, 8, 8, dtype=torch.float64, generator=torch.Generator().manual_seed(0))


def test_equal_maxima_pass_their_gradient_on_once():
    compare_with_loop(lambda: small(nn.ReLU()), IMAGES * (IMAGES > 1.5))


def test_a_frozen_batchnorm_and_a_custom_loss_follow_the_loop():
    compare_with_loop(lambda: small(nn.BatchNorm2d(3).eval()), IMAGES)
    compare_with_loop(small, IMAGES, lambda scores, labels: scores.mul_(2).view(-1).square().mean())


def test_threads_share_the_workers():
    before = torch.get_num_threads()
    torch.set_num_threads(2)
    try:
        with pytest.MonkeyPatch.context() as patch:
            patch.setattr(Workers, "deterministic", True)
            compare_with_loop(lambda: small(nn.BatchNorm2d(3), nn.Tanh()), IMAGES)
    finally:
        torch.set_num_threads(before)


@pytest.mark.parametrize(
    ("middle", "message"),
    [
        (lambda: [nn.Conv2d(3, 3, 1, 2)], "a stride"),
        (lambda: [nn.Conv2d(3, 3, 1, groups=3)], "groups"),
        (lambda: [nn.Conv2d(3, 3, 3, padding=1, padding_mode="reflect")], "padding other than"),
        (lambda: [nn.Conv2d(3, 3, 1)] * 2, "not used exactly once"),
        (lambda: [nn.Conv2d(3, 3, 1).requires_grad_(False)], "frozen"),
        (lambda: [nn.ReLU(), nn.BatchNorm2d(3)], "does not directly follow"),
        (lambda: [nn.BatchNorm2d(3, momentum=None)], "momentum"),
        (lambda: [nn.Linear(8, 8)], "before the Flatten"),
        (lambda: [nn.GroupNorm(1, 3)], "a GroupNorm"),
    ],
)
def test_other_models_are_rejected(middle, message):
    with pytest.raises(ConfigError, match=message):
        Workers(lambda: small(*middle()), range(2), 2, engine="unfolded")
