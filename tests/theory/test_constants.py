"""The estimates of L, sigma and zeta against their closed forms on least squares."""

from copy import deepcopy

import numpy as np
import pytest
import torch
from torch import nn

from aldsgd import ConfigError
from aldsgd.theory.constants import estimate_constants


def least_squares(seed, samples=41):
    rng = np.random.default_rng(seed)
    inputs = rng.standard_normal((3, samples, 4)) * [3, 1, 1, 0.5] * rng.uniform(0.5, 2, (3, 1, 1))
    targets, weights = rng.standard_normal((3, samples, 1)), rng.standard_normal((4, 1))
    model = nn.Linear(4, 1, bias=False).double()
    model.weight.data = torch.tensor(weights.T)
    shards = list(zip(torch.tensor(inputs), torch.tensor(targets), strict=True))
    return model, shards, inputs, inputs @ weights - targets


@pytest.mark.parametrize("seed", range(3))
def test_the_estimates_agree_with_the_closed_forms(seed):
    model, shards, inputs, errors = least_squares(seed)
    found = estimate_constants(model, shards, loss=nn.functional.mse_loss, batch=8, weight_decay=0.3, draws=600)
    hessians = 2 * inputs.transpose(0, 2, 1) @ inputs / 41
    gradients = 2 * errors * inputs  # (workers, samples, parameters)
    variance = gradients.var(axis=1).sum(axis=1).mean() / 8 * (41 - 8) / (41 - 1)  # sampling without replacement
    assert found.smoothness == pytest.approx(np.linalg.eigvalsh(hessians).max() + 0.3, rel=1e-8)
    assert found.zeta == pytest.approx(np.sqrt(gradients.mean(axis=1).var(axis=0).sum()), rel=1e-10)
    assert found.sigma == pytest.approx(np.sqrt(variance), rel=0.05)
    assert found.loss == pytest.approx(np.square(errors).mean() + 0.15 * model.weight.square().sum().item())
    assert found.residual < 1e-6


def test_large_shards_give_the_curvature_of_the_mean_loss():
    model, shards, inputs, _ = least_squares(0, samples=4000)
    found = estimate_constants(model, shards, loss=nn.functional.mse_loss, batch=500, curvature_samples=3000)
    pooled = inputs.reshape(-1, 4)
    assert found.smoothness == pytest.approx(np.linalg.eigvalsh(2 * pooled.T @ pooled / 12000).max(), rel=0.1)


def test_a_model_with_batchnorm_and_dropout_gives_repeatable_estimates_and_stays_unchanged():
    _, shards, *_ = least_squares(0, samples=17)
    model = nn.Sequential(nn.Linear(4, 6), nn.BatchNorm1d(6), nn.Dropout(0.2), nn.Linear(6, 1)).double().eval()
    before = deepcopy(model.state_dict())
    first, second = (estimate_constants(model, shards, loss=nn.functional.mse_loss, batch=8) for _ in range(2))
    assert first == second and not model.training
    assert all(torch.equal(before[name], tensor) for name, tensor in model.state_dict().items())


def test_diverged_weights_are_named():
    model, shards, *_ = least_squares(0)
    model.weight.data[0, 0] = torch.nan
    with pytest.raises(ConfigError, match="not finite"):
        estimate_constants(model, shards, loss=nn.functional.mse_loss)
