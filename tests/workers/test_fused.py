"""The fused engine against torch's own layers in double precision."""

from functools import partial

import pytest
import torch

from aldsgd.workers.models import resnet_small
from aldsgd.workers.virtual_workers import Workers


def made(engine, precision="float32", seed=0):
    workers = Workers(partial(resnet_small, 10), range(3), 3, seed, engine=engine, precision=precision)
    draws = torch.Generator().manual_seed(seed)
    workers.parameters += 0.05 * torch.randn(workers.parameters.shape, generator=draws)  # BatchNorm's are 1 and 0
    return workers


@pytest.mark.parametrize("seed", range(3))
def test_losses_gradients_statistics_and_outputs_are_those_of_torch(seed):
    ours, exact = made("fused", seed=seed), made("loop", "float64", seed)
    draws = torch.Generator().manual_seed(seed)
    errors = []
    for step in range(5):
        x, y = torch.randn(3, 16, 3, 32, 32, generator=draws), torch.randint(10, (3, 16), generator=draws)
        losses = ours.compute_gradients(x, y, step)
        torch.testing.assert_close(losses.double(), exact.compute_gradients(x.double(), y, step), rtol=1e-5, atol=0)
        for own, other in zip(ours.tensors, exact.tensors, strict=True):
            errors.append(max((p.grad - q.grad).norm() / q.grad.norm() for p, q in zip(own, other, strict=True)))
    # Rounding moves an input of a ReLU across zero now and then, in any engine.
    assert torch.tensor(errors).median() < 1e-5 and max(errors) < 5e-2
    for own, other in zip(ours.modules, exact.modules, strict=True):
        for a, b in zip(own.buffers(), other.buffers(), strict=True):
            torch.testing.assert_close(a.double(), b.double(), rtol=1e-5, atol=1e-6)
    ours.train(False), exact.train(False)
    images = torch.randn(37, 3, 32, 32, generator=draws)
    with torch.no_grad():
        torch.testing.assert_close(ours.outputs(images).double(), exact.outputs(images.double()), rtol=1e-4, atol=1e-5)
