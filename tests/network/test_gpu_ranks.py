"""Several processes on simulated GPUs: the numbers of one CPU process, no deadlock under NCCL's rules, one GPU each."""

import json
import socket
from queue import SimpleQueue
from types import SimpleNamespace
from unittest.mock import Mock, patch

import numpy as np
import pytest
import torch
import torch.distributed as dist

from aldsgd.network.world import BLOCKING_WAIT, PeerError, World, finish, join, take_gpu
from aldsgd.support.errors import ConfigError
from experiments import run
from tests.helpers.calling import call
from tests.helpers.gpu_ranks import stuck_ranks, train
from tests.helpers.pretended_gpu import pretended
from tests.helpers.processes import launch

#: Gossip, overlapped gossip, drawn edges, all-reduce, leaders, trees, a centre, several rows, packed rows, arcs.
METHODS = "dpsgd dpsgd_cwa matcha allreduce rotating lsgd_released eamsgd gt choco_topk sgp".split()


@pytest.mark.long
@pytest.mark.filterwarnings("ignore")
def test_ranks_on_simulated_gpus_equal_one_cpu_process(tmp_path):
    size, names = 4, METHODS
    ended = launch(f"simulated_gpus:{','.join(names)}", size, tmp_path, limit=300)
    assert json.loads((tmp_path / "codes.json").read_text()) == [0] * size, ended.stderr
    models = np.load(tmp_path / "models.npz")
    for name in names:
        np.testing.assert_allclose(models[name], train(name)[1], rtol=0, atol=1e-12, err_msg=name)
    records = [json.loads((tmp_path / f"{rank}.json").read_text()) for rank in range(size)]
    assert all(len(record["log"]) > 10 * len(names) for record in records)
    assert stuck_ranks([record["log"] for record in records]) == []

    np.testing.assert_allclose(models["one rank broken"], models["dpsgd"], rtol=0, atol=1e-12)
    assert {record["engine"] for record in records} == {"vmap"}  # the best engine that needs no graph
    assert f"process of worker {8 - 8 // size}" in records[0]["reason"]


def test_the_replay_finds_what_nccl_would_hang_on():
    send, receive = (lambda peer, size="1": [True, peer, size]), (lambda peer, size="1": [False, peer, size])
    assert stuck_ranks([[[send(1), receive(1)], "sum"], [[send(0), receive(0)], "sum"]]) == []
    assert stuck_ranks([[[send(1)], [receive(1)]], [[send(0)], [receive(0)]]]) == [0, 1]
    assert stuck_ranks([[[send(1)], "sum"], ["sum", [receive(0)]]]) == [0, 1]
    assert stuck_ranks([[[send(1), send(1, "2")]], [[receive(0, "2"), receive(0)]]]) == [0, 1]


@pytest.mark.parametrize(
    "asked, expected", [([0, 0, 0, 0], [0, 1, 0, 1]), ([1, 0, 1, 0], [1, 0, 1, 0])], ids=["all on GPU 0", "distinct"]
)
def test_processes_of_one_machine_take_different_gpus(asked, expected):
    choices = [[host, f"cuda:{gpu}"] for host, gpu in zip("aabb", asked, strict=True)]
    for rank, (host, device) in enumerate(choices):
        world = SimpleNamespace(rank=rank, device=device, everyone=lambda own: choices)
        with (
            patch.object(socket, "gethostname", return_value=host),
            patch.object(torch.cuda, "device_count", return_value=2),
            patch.object(torch.cuda, "set_device") as set_device,
        ):
            take_gpu(world, unnumbered=True)
        set_device.assert_called_once_with(f"cuda:{expected[rank]}")
        assert world.device == f"cuda:{expected[rank]}"


def test_a_gloo_group_is_rejected_for_a_model_on_a_gpu():
    dist.init_process_group("gloo", store=dist.HashStore(), rank=0, world_size=1)
    try:
        with pretended(), pytest.raises(ConfigError, match="uses gloo, which cannot send GPU tensors.*nccl"):
            join("cuda:0")
    finally:
        dist.destroy_process_group()


@pytest.fixture
def group_bound_to_gpu_1():
    """A user's process group, whose gloo passes for NCCL."""
    dist.init_process_group("gloo", store=dist.HashStore(), rank=0, world_size=1)
    dist.group.WORLD.bound_device_id = torch.device("cuda:1")
    with pretended(), patch.object(dist.ProcessGroup, "_get_backend"):
        dist.ProcessGroup._get_backend.return_value.wrapped_pg.options._timeout.total_seconds.return_value = 60.0
        yield
    dist.destroy_process_group()


def test_a_process_takes_the_gpu_to_which_its_group_is_bound(group_bound_to_gpu_1):
    with join("cuda") as world:
        assert world.device == "cuda:1"


def test_a_model_on_another_gpu_than_its_group_is_rejected(group_bound_to_gpu_1):
    with pytest.raises(ConfigError, match="on cuda:0, but the process group is bound to cuda:1.*device_id"):
        join("cuda:0")


@pytest.mark.parametrize("marker", ["NCCL Last Error: ", "Last error:\n"])
@pytest.mark.parametrize("cause", ["Duplicate GPU detected : rank 1 and rank 0", "connect: Connection refused"])
def test_an_error_has_the_cause_that_nccl_gives(marker, cause):
    with pytest.raises(PeerError) as caught, World().names(lambda: "rank 1"):
        raise RuntimeError(f"Failed to initialize NCCL communicator: invalid usage \n{marker}{cause}\nframe #0")
    assert f"NCCL reports: {cause};" in str(caught.value) and "\n" not in str(caught.value)


def test_deterministic_algorithms_are_on_before_nccl_starts(tmp_path):
    class Joining(Exception):
        pass

    def stop(*_):
        raise Joining(torch.are_deterministic_algorithms_enabled())

    try:
        with pretended(), patch("aldsgd.network.world.join", stop), pytest.raises(Joining, match="True"):
            call(run, "--device", "cuda", "--deterministic", "--results", str(tmp_path))
    finally:
        torch.use_deterministic_algorithms(False)


def test_a_call_that_is_stuck_inside_nccl_ends_the_process(monkeypatch):
    monkeypatch.setattr("aldsgd.network.world._GRACE_SECONDS", 0.0)
    world, errors = World("cuda:0", timeout=0.01), SimpleQueue()
    world.give_up = errors.put
    with world.sending(lambda: "rank 1", step=3):
        error = errors.get(timeout=60)
    assert isinstance(error, PeerError) and "step 3" in str(error) and "rank 1" in str(error)


@pytest.mark.parametrize(("blocking", "backend", "polls"), [("1", "nccl", 3), ("0", "nccl", 0), ("1", "gloo", 0)])
def test_a_blocking_wait_for_nccl_begins_only_when_it_need_not_sleep(monkeypatch, blocking, backend, polls):
    monkeypatch.setenv(BLOCKING_WAIT, blocking)
    monkeypatch.setattr(dist, "get_backend", lambda: backend)
    monkeypatch.setattr("aldsgd.network.world._SPIN_SECONDS", 3600.0)
    work = Mock(**{"is_completed.side_effect": [False, False, True]})
    finish(work)
    assert [name for name, *_ in work.mock_calls] == ["is_completed"] * polls + ["wait"]
