"""Workers that come and go: one run of processes of which one is killed, and what a worker does by itself."""

import re
import sys
from types import SimpleNamespace

import numpy as np
import pandas as pd
import pytest
import torch
import torch.distributed as dist
from torch import nn

from aldsgd import ALDSGD, DPSGD, AllReduce, ConfigError, DecentralizedOptimizer, LocalSGD
from aldsgd.graphs import line, ring
from aldsgd.network.processes import ProcessNetwork
from aldsgd.network.world import PeerError, World
from aldsgd.own_loop import launch
from aldsgd.own_loop import membership as elastic
from baselines.related.gradient_tracking import GradientTracking
from baselines.related.quasi_global import QuasiGlobal
from experiments.tools.lost_workers import CSV, at_random, summary, table
from tests.helpers import warm
from tests.helpers.listings import listing
from tests.helpers.processes import ROOT

#: Rank 1 kills itself once; the others then take their time until another is there.
KILLED = """
import os, signal, time
from pathlib import Path
from aldsgd import DecentralizedOptimizer

plain = DecentralizedOptimizer.step


def step(self, **given):
    if os.environ["RANK"] == "1" and self.taken == 20 and not Path("killed").exists():
        Path("killed").touch()
        os.kill(os.getpid(), signal.SIGKILL)
    if Path("killed").exists() and not Path("joined").exists():
        time.sleep(0.1)
        if os.environ["RANK"] == "1":
            assert self.taken >= 20 and self.state  # a neighbour's
            Path("joined").touch()
    return plain(self, **given)


DecentralizedOptimizer.step = step
"""


def launched(script, folder, size):
    pytest.importorskip("torchft", reason="elastic training needs torchft, which .ci/run installs for Python 3.13")
    (folder / "mine.py").write_text(script)
    options = ["--nproc_per_node", size, "--master_port", 0]
    return warm.run(["-m", "aldsgd.own_loop.launch", *options, "mine.py"], folder, PYTHONPATH=str(ROOT))


@pytest.mark.long
def test_a_killed_worker_is_replaced_and_training_goes_on(tmp_path):
    # A rate of NumPy's, and a tensor that is trained beside the model.
    script = "import numpy\n" + listing("elastic").replace("lr=0.1", "lr=numpy.float64(0.1), momentum=0.5")
    script = script.replace("model.parameters()", "[*model.parameters(), torch.ones(1, requires_grad=True)]")
    scheduled = "schedule = torch.optim.lr_scheduler.CosineAnnealingLR(optimizer, 400)\nwhile"
    script = script.replace("while", scheduled).replace("step(loss=loss)", "step(loss=loss)\n    schedule.step()")
    alike = (
        "\nrates = optimizer.evaluate(lambda m: schedule.get_last_lr()[0]).workers\nassert len({*rates}) == 1, rates\n"
    )
    done = launched(KILLED + script + alike, tmp_path, 3)
    assert done.returncode == 0, done.stderr
    scores, lost, *joined = done.stdout.splitlines()
    worst, averaged = map(float, re.fullmatch(r"worst (\S+), averaged (\S+)", scores).groups())
    assert averaged > 0.7 and worst > 0.4  # chance is 0.1
    assert re.match(r"step 2\d: lost rank 1, with what the method and the optimizer remembered there", lost)
    assert re.fullmatch(r"step \d+: rank 1 joined, with the model of a neighbour", joined[-1])
    assert lost in done.stderr


#: The same steps twice: as elastic workers, then as ordinary ones.
TWICE = """
import os
import torch
from aldsgd import ALDSGD, DPSGD, DecentralizedOptimizer, DiLoCo, GradientTracking
from aldsgd.graphs import line, ring


def trained(method, **how):
    torch.manual_seed(int(os.environ["LOCAL_RANK"]))
    model = torch.nn.Linear(5, 2)
    optimizer = DecentralizedOptimizer(torch.optim.SGD(model.parameters(), lr=0.1), model, method, **how)
    for batch in torch.randn(12, 8, 5):
        optimizer.zero_grad()
        loss = model(batch).square().mean()
        loss.backward()
        optimizer.step(loss=loss)
    return optimizer, optimizer.evaluate(lambda m: m.weight.sum())


methods = [
    lambda n: ALDSGD(DPSGD(ring(n) if n > 2 else line(n))),
    lambda n: DPSGD(line(n), form="combine_while_adapt"),
    lambda n: GradientTracking(DPSGD(line(n))),
    lambda n: DiLoCo(n, tau=5),
]
found = []
for method in methods:
    optimizer, said = trained(method, elastic=True)
    found.append((optimizer.row, said))
    optimizer.members.end()
os.environ["TORCHELASTIC_USE_AGENT_STORE"] = "True"  # the launcher's store is there
for method, (row, said) in zip(methods, found):
    optimizer, expected = trained(method(3))
    assert torch.equal(optimizer.row, row) and said == expected, (said, expected)
"""


@pytest.mark.long
def test_with_nobody_lost_the_numbers_are_those_of_ordinary_workers(tmp_path):
    done = launched(TWICE, tmp_path, 3)
    assert done.returncode == 0 and "another comes" not in done.stderr, done.stderr


@pytest.mark.parametrize(
    "words, said",
    [
        (["--nproc_per_node", "0", __file__], "give one worker or more"),
        (["missing.py"], "there is no script missing.py"),
        (["--standalone", "--nproc-per-node", "0", __file__], "give one worker or more"),  # as torchrun is called
        (["--nproc_per_node", "two", __file__], "argument --nproc_per_node/--nproc-per-node: invalid int value: 'two'"),
        ([__file__], "elastic training needs torchft"),
    ],
)
def test_the_launcher_refuses_in_one_line(words, said, monkeypatch, capsys):
    monkeypatch.setattr(sys, "argv", ["launch", *words])
    monkeypatch.setitem(sys.modules, "torchft", None)
    monkeypatch.delitem(sys.modules, "torchft.coordination", raising=False)
    with pytest.raises(SystemExit) as stop:
        launch.main()
    err = capsys.readouterr().err
    assert stop.value.code == 2 and err.startswith(f"error: {said}") and err.count("\n") == 1


def test_each_worker_draws_its_own_numbers(monkeypatch):
    monkeypatch.setattr(launch.atexit, "_run_exitfuncs", lambda: None)  # those of the tests
    ours, theirs = launch.FORK.Pipe()
    for _ in range(2):
        worker = launch.FORK.Process(
            target=launch.work, args=({}, lambda: theirs.send((torch.rand(()).item(), np.random.rand())))
        )
        worker.start()
        worker.join()
    assert not set(ours.recv()) & set(ours.recv())


def test_three_of_five_are_killed_and_two_join_at_random():
    drawn = [at_random(seed) for seed in range(30)]
    assert len({str(events) for _, _, events, _ in drawn}) == 30
    for size, steps, events, _ in drawn:
        alive = set(range(size))
        for step, what, rank in events:
            assert 0 < step < steps and (rank in alive) == (what == "kill")
            alive ^= {rank}
        assert size == 5 and len(alive) == 4 and [what for _, what, _ in events].count("kill") == 3


def test_the_table_holds_the_extremes_of_what_was_measured(tmp_path):
    with pytest.raises(ConfigError, match="measure with python -m experiments.tools.lost_workers"):
        table(tmp_path)
    told = [{"averaged": 0.9, "workers": [0.8, 0.7], "pause": pause, "seconds": 20.0} for pause in (1.0, 3.0)]
    rows = [{"case": "a", "run": run, "hung": run, "failed": 0, "one_run": 1} | summary(told) for run in range(2)]
    (tmp_path / CSV).parent.mkdir()
    pd.DataFrame(rows).to_csv(tmp_path / CSV, index=False)
    assert [*map(str, table(tmp_path).rows.iloc[0])] == ["a", "2", "1", "20.0", "3.0", "90.0", "70.0"]


def test_says_what_to_install(monkeypatch):
    monkeypatch.setitem(sys.modules, "torchft", None)
    monkeypatch.delitem(sys.modules, "torchft.coordination", raising=False)
    with pytest.raises(ConfigError, match="pip install torchft==0.2.0 opentelemetry-sdk==1.45.3"):
        made(lambda n: DPSGD(line(n)))


def made(method, **how):
    torch.manual_seed(0)
    model = nn.Linear(3, 1)
    return DecentralizedOptimizer(torch.optim.SGD(model.parameters(), lr=0.1), model, method, elastic=True, **how)


def take(optimizer, steps=1):
    for batch in torch.randn(steps, 4, 3, generator=torch.Generator().manual_seed(optimizer.taken)):
        optimizer.zero_grad()
        loss = optimizer.model(batch).square().mean()
        loss.backward()
        optimizer.step(loss=loss)


@pytest.fixture
def counted(monkeypatch):
    """Nobody need be counted where a worker is alone."""
    monkeypatch.setattr(elastic, "coordination", lambda: SimpleNamespace(LighthouseClient=None))


def test_refuses_a_method_for_one_number_of_workers_and_a_model_elsewhere(counted):
    with pytest.raises(ConfigError, match="give a function of that number"):
        made(DPSGD(ring(4)))
    with pytest.raises(ConfigError, match="with 1 worker the method cannot be made: a ring needs at least 3 workers"):
        made(lambda n: DPSGD(ring(n)))
    with torch.device("meta"), pytest.raises(ConfigError, match="only on CPUs, but the model is on meta"):
        made(lambda n: DPSGD(line(n)))


@pytest.mark.parametrize(
    "method", [lambda n: ALDSGD(DPSGD(ring(n) if n > 2 else line(n))), AllReduce, lambda n: LocalSGD(n, 1)]
)
def test_a_step_whose_neighbours_are_lost_is_one_without_them(method, counted, monkeypatch):
    def lost(*_, **__):
        raise PeerError("connection closed by peer")

    monkeypatch.setattr(World, "_beat", lambda self: None)
    monkeypatch.setattr(ProcessNetwork, "_fly", lost)
    monkeypatch.setattr(dist, "all_reduce", lost)
    optimizer, expected = made(method), made(method)
    take(expected)
    members = optimizer.members
    members.names = (members.name, "000001 a", "000002 b", "000003 c")
    optimizer.algorithm = members.fitting(4)
    optimizer.world = elastic.Group("cpu", 0, 4, 1.0)
    optimizer._network = elastic.ElasticNetwork(optimizer.world, optimizer.exchanged)
    take(optimizer)
    torch.testing.assert_close(optimizer.row, expected.row, rtol=0, atol=0)
    found = optimizer.evaluate(lambda m: m.weight.sum())
    assert optimizer.taken == 1 and len(found.workers) == optimizer.algorithm.n == 1
    assert re.match("step 1: lost ranks 1, 2, 3, with what the method", *found.happened)


def test_a_method_keeps_what_stays_right_beside_other_workers(counted):
    kept, sums = made(lambda n: QuasiGlobal(DPSGD(line(n)))), made(lambda n: GradientTracking(DPSGD(line(n))))
    for optimizer in (kept, sums):
        take(optimizer, 3)
        before = {name: value.clone() for name, value in vars(optimizer.state_of_method).items() if name in "my"}
        row = optimizer.row
        optimizer.members.renew(optimizer)
        assert optimizer.world.timeout == 2 * elastic.PATIENCE  # an exchange was left out, though nobody is lost
        now = optimizer.state_of_method
        assert optimizer.taken == 3 and torch.equal(optimizer.row, row)
        if optimizer is kept:
            assert before["m"].any() and torch.equal(now.m, before["m"])
        else:
            assert before["y"].any() and not now.y.any()


@pytest.mark.filterwarnings("ignore:.*you should call them in the")
def test_a_slow_worker_leaves_out_local_steps_but_no_exchange(counted):
    for method, expected in (
        (lambda n: LocalSGD(n, 8), 7),
        (lambda n: DPSGD(line(n)), 3),
        (lambda n: LocalSGD(n, 5), 3),
    ):
        optimizer = made(method, wait=1.0)
        take(optimizer, 2)
        schedule = torch.optim.lr_scheduler.ExponentialLR(optimizer, 0.9)
        schedule.step(), schedule.step()
        optimizer.members._called = 7  # there the others wait
        take(optimizer)
        assert optimizer.taken == expected
        schedule.step()
        take(optimizer)
        assert schedule.last_epoch == expected
