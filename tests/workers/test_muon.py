"""Muon as the local rule: torch's own on matrices, AdamW on all else, for each worker by itself."""

import torch
from torch import optim

from aldsgd.training.settings import Settings
from aldsgd.workers.optimizer import LocalRule

SHAPES = [torch.Size(shape) for shape in ((3,), (4, 5), (2, 2, 2))]
SETTINGS = Settings(optimizer="muon", lr=0.01, weight_decay=0.1, betas=(0.8, 0.9))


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
