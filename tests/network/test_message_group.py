"""The separate process group for messages, on a real gloo backend."""

import os
import sys
from pathlib import Path

import pytest
import torch.distributed as dist

from aldsgd.network.message_group import message_group

pytestmark = pytest.mark.skipif(sys.platform != "linux", reason="only Linux has batch scheduling")


@pytest.fixture
def default_group(monkeypatch):
    monkeypatch.setenv("GLOO_SOCKET_IFNAME", "lo")
    policy = os.sched_getscheduler(0)
    os.sched_setscheduler(0, os.SCHED_OTHER, os.sched_param(0))
    dist.init_process_group("gloo", store=dist.HashStore(), rank=0, world_size=1)
    yield
    if dist.is_initialized():
        dist.destroy_process_group()
    os.sched_setscheduler(0, policy, os.sched_param(0))


def threads():
    return {int(path.name) for path in Path("/proc/self/task").iterdir()}


def test_only_the_threads_of_the_new_group_get_batch_scheduling(default_group):
    before = threads()
    assert message_group("cpu", 10.0)() not in (None, dist.group.WORLD)
    assert {os.sched_getscheduler(thread) for thread in threads() - before} == {os.SCHED_BATCH}
    assert os.sched_getscheduler(0) == os.SCHED_OTHER


def test_all_runs_share_one_group_that_ends_with_the_default_group(default_group):
    first, second = (message_group("cpu", 10.0) for _ in range(2))
    assert first() is second() is not None
    dist.destroy_process_group()
    assert first() is None


def test_the_group_is_made_where_batch_scheduling_is_forbidden(default_group, monkeypatch):
    def forbid(*_):
        raise PermissionError

    with monkeypatch.context() as patched:
        patched.setattr(os, "sched_setscheduler", forbid)
        assert message_group("cpu", 10.0)() is not None
