"""R^2 and RMSE are recorded only if the loss takes the outputs for predictions."""

import pytest
import torch
import torch.nn.functional as F

from aldsgd.data.tasks import has_link_function

TARGETS = torch.linspace(1.5, 3.5, 64)[:, None]


def test_a_link_that_is_close_to_the_identity_is_found():
    assert has_link_function(lambda outputs, targets: F.mse_loss(F.softplus(outputs), targets), TARGETS)


@pytest.mark.parametrize("loss", [F.mse_loss, F.l1_loss, F.huber_loss])
def test_a_distance_has_no_link(loss):
    assert not has_link_function(loss, TARGETS)
