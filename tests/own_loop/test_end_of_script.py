"""A script may end right after an exchange, although rank 0 hosts the store that the other ranks still read."""

import pytest

from tests.helpers.launched import launch

SCRIPT = """
import time

import torch

import aldsgd
from aldsgd.graphs import line
from aldsgd.network.world import World

model = torch.nn.Linear(2, 2)
optimizer = aldsgd.DecentralizedOptimizer(torch.optim.SGD(model.parameters()), model, aldsgd.DPSGD(line(2)))
read = World._read


def read_late(world, *arguments):
    time.sleep(0.4 * world.rank)
    return read(world, *arguments)


World._read = read_late
aldsgd.network.world.LISTEN = 60  # a loaded machine could exceed the usual limit
assert optimizer.world.everyone(optimizer.world.rank) == [0, 1]
"""


@pytest.mark.long
def test_rank_0_stays_until_a_slower_rank_has_read_the_last_exchange(tmp_path):
    done = launch(tmp_path, SCRIPT, 2)
    assert done.returncode == 0, done.stderr
