"""How many samples an evaluation on a CPU takes at a time."""

import pytest
import torch
from torch import nn

from aldsgd import Data
from aldsgd.data.tasks import CLASSIFICATION
from aldsgd.workers.evaluation import Evaluator
from aldsgd.workers.virtual_workers import Workers


@pytest.mark.parametrize("features, batches", [(64, 1), (3072, 2), (20_000, 3)])
def test_large_samples_go_in_smaller_batches(features, batches):
    inputs, targets = torch.zeros(300, features), torch.arange(300) % 2
    workers = Workers(lambda: nn.Sequential(nn.Linear(features, 2)), range(2), 2)
    assert workers.active_engine.test_batch >= 300
    calls = []
    data = Data.from_arrays(inputs, targets, inputs, targets)
    Evaluator(data, CLASSIFICATION, before_batch=lambda: calls.append(1)).workers(workers, [])
    assert len(calls) == batches
