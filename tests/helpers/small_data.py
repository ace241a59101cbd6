"""Small datasets and models."""

import numpy as np
import torch
from torch import nn

from aldsgd.data.datasets import Data, load
from aldsgd.workers import models


def arrays(train=40, test=20, classes=4, shape=(3, 4, 5), seed=0):
    rng = np.random.default_rng(seed)
    return [
        rng.integers(0, 256, (train, *shape), dtype=np.uint8), np.arange(train) % classes,
        rng.integers(0, 256, (test, *shape), dtype=np.uint8), np.arange(test) % classes,
    ]  # fmt: skip


def regression(outputs: int = 1, shift: float = 0.0) -> Data:
    rng = np.random.default_rng(0)
    x = rng.normal(size=(250, 5))
    y = np.tanh(x @ rng.normal(size=(5, outputs))) + 0.05 * rng.normal(size=(250, outputs)) + shift
    return Data.from_arrays(x[:160], y[:160], x[160:], y[160:])


def sequences(per_token: bool) -> Data:
    rng = np.random.default_rng(1)
    x = rng.integers(0, 6, (250, 9))
    y = (np.cumsum(x, axis=1) % 3) if per_token else (x == 2).sum(axis=1).clip(0, 2)
    return Data.from_arrays(x[:160], y[:160], x[160:], y[160:])


def small_model(data: Data) -> nn.Module:
    name = "mlp" if data.vocabulary is None else "gru"
    return models.build(name, data.outputs, data.shape, data.task, data.vocabulary)


def small_digits() -> Data:
    return load("digits").subset(320, 100)


def digits_mlp() -> nn.Module:
    return models.mlp(10, (1, 8, 8))


def with_batchnorm() -> nn.Module:
    return nn.Sequential(nn.Conv2d(1, 4, 3), nn.BatchNorm2d(4), nn.ReLU(), nn.Flatten(), nn.Linear(144, 10))


INPUTS = torch.randn(48, 4, generator=torch.Generator().manual_seed(0))
LABELS = torch.randint(3, (48,), generator=torch.Generator().manual_seed(1))
