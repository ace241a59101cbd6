"""Muon as the local rule: torch's own on matrices, AdamW on all else, for each worker by itself."""

import pytest
import torch
from torch import optim

from aldsgd.support.errors import ConfigError
from aldsgd.training.settings import Settings
from aldsgd.workers.optimizer import LocalRule

SHAPES = [torch.Size(shape) for shape in ((3,), (4, 5), (2, 2, 2))]
SETTINGS = Settings(optimizer="muon", lr=0.01, weight_decay=0.1, betas=(0.8, 0.9))


@pytest.mark.skipif(not hasattr(optim, "Muon"), reason="torch has Muon from 2.9 on")
def test_each_worker_moves_as_by_the_two_optimizers_of_torch():
    start, *directions = torch.randn(4, 2, 31, generator=torch.Generator().manual_seed(0))
    rows = start.clone()
    local = LocalRule(rows, range(2), SETTINGS, 10, SHAPES)
    for direction in directions:
        local(direction)
    for i in range(2):
        own = [part.view(shape).clone() for part, shape in zip(start[i].split([3, 20, 8]), SHAPES, strict=True)]
        both = (
            optim.Muon(own[1:2], 0.01, 0.1, adjust_lr_fn="match_rms_adamw"),
            optim.AdamW(own[::2], 0.01, (0.8, 0.9), weight_decay=0.1),
        )
        for direction in directions:
            for p, part in zip(own, direction[i].split([3, 20, 8]), strict=True):
                p.grad = part.view_as(p).clone()
            for optimizer in both:
                optimizer.step()
        assert torch.equal(rows[i], torch.cat([p.flatten() for p in own]))


def test_a_torch_without_muon_is_named(monkeypatch):
    monkeypatch.delattr(optim, "Muon", raising=False)
    with pytest.raises(ConfigError, match=r"muon needs torch 2\.9"):
        LocalRule(torch.zeros(2, 31), range(2), SETTINGS, 10, SHAPES)
