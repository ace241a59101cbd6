"""The mark of tests that need a C++ compiler, and a model for the fused engine."""

import shutil

import pytest
import torch.nn.functional as F
from torch import nn

needs_compiler = pytest.mark.skipif(
    not any(map(shutil.which, ("c++", "g++", "clang++"))), reason="the fused engine needs a C++ compiler"
)


class Viewed(nn.Module):
    """Max pooling and a view, as users write them."""

    def __init__(self):
        super().__init__()
        self.first, self.second, self.scores = nn.Conv2d(3, 16, 3), nn.Conv2d(16, 32, 2), nn.Linear(128, 10)

    def forward(self, x):
        x = self.second(F.max_pool2d(F.relu(self.first(x)), 2)).relu()
        return self.scores(F.dropout(x.view(x.size(0), -1), 0.0, self.training))
