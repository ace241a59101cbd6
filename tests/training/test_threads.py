"""How a run uses the threads that nobody has given, and that this changes no number."""

import os
import subprocess
import sys
import threading

import numpy as np
import pytest
import torch
import torch.nn.functional as F
from torch import nn
from torch.utils.checkpoint import checkpoint

from aldsgd import ALDSGD, DPSGD, Data, Settings, Trainer, train
from aldsgd.engines.threaded import torch_threads
from aldsgd.graphs import complete, ring
from aldsgd.records.store import RunStore
from aldsgd.training import threads
from aldsgd.training.resuming.checkpoint import Checkpoints
from aldsgd.workers import models
from experiments import run
from experiments.running.arithmetic import Arithmetic
from experiments.running.interrupted import Layout
from tests.helpers.calling import call


@pytest.fixture(autouse=True)
def two_default_threads(monkeypatch):
    for name in ("OMP_NUM_THREADS", "MKL_NUM_THREADS"):
        monkeypatch.delenv(name, raising=False)
    monkeypatch.setattr(threads, "available_cores", lambda: 2)
    with torch_threads(2):
        yield
        assert torch.get_num_threads() == 2


@pytest.fixture
def every_model_gets_a_team(monkeypatch):
    monkeypatch.setattr(threads, "TEAM_OPERATIONS", 1)


def images(*shape, samples=160):
    inputs = torch.randn(samples, *shape, generator=torch.Generator().manual_seed(0))
    labels = torch.arange(samples) % 10
    return Data.from_arrays(inputs[:-32], labels[:-32], inputs[-32:], labels[-32:])


def trainer(build, data, workers=4, **settings):
    build = models.for_data(build, data) if isinstance(build, str) else build
    return Trainer(DPSGD(complete(workers)), build, data, Settings(**{"epochs": 2, "lr": 0.05} | settings))


def wide():
    return nn.Sequential(nn.Flatten(), nn.Linear(3072, 1024), nn.ReLU(), nn.Linear(1024, 10))


@pytest.mark.parametrize(
    ("build", "size", "workers", "team", "each"),
    [
        ("mlp", 8, 8, 1, 1),
        ("cnn", 8, 8, 1, 1),
        ("resnet_small", 32, 4, 2, 1),
        ("resnet_small", 32, 1, 1, 1),
        (wide, 32, 1, 1, 2),
    ],
)
def test_the_threads_follow_from_the_work(build, size, workers, team, each):
    chosen = trainer(build, images(3, size, size), workers).threads
    assert chosen.divide()[:2] == (team, each) and chosen.count == max(team, each)


class Watched(nn.Linear):
    seen: list[tuple[int, int]] = []

    def __init__(self):
        super().__init__(12, 10)

    def forward(self, x):
        self.seen.append((threading.get_ident(), torch.get_num_threads()))
        return super().forward(x.flatten(1))


@pytest.mark.parametrize(("variable", "expected"), [(None, 1), ("OMP_NUM_THREADS", 2), ("MKL_NUM_THREADS", 2)])
def test_a_small_model_gets_one_thread_unless_the_environment_gives_more(monkeypatch, variable, expected):
    monkeypatch.setattr(Watched, "seen", [])
    if variable:
        monkeypatch.setenv(variable, "2")
    environment, in_callback = dict(os.environ), set()
    train(DPSGD(ring(4)), Watched, images(12), epochs=2, on_record=lambda _: in_callback.add(torch.get_num_threads()))
    assert set(Watched.seen) == {(threading.get_ident(), expected)}
    assert in_callback == {2} and dict(os.environ) == environment


class Noisy(nn.Module):
    """Draws from torch, from NumPy, and from a generator that all workers share, and changes its batch in place."""

    shared = np.random.default_rng()

    def __init__(self):
        super().__init__()
        self.first, self.last = nn.Conv2d(3, 8, 3), nn.Linear(8 * 36, 10)

    def forward(self, x):
        if self.training and len(x) == 16:
            x *= 1 + 0.1 * np.random.rand() + 1e-4 * self.shared.random()
        return self.last(F.dropout(self.first(x).relu().flatten(1), 0.3, self.training))


class Recomputed(Noisy):
    def forward(self, x):
        return checkpoint(lambda x: self.last(F.dropout(self.first(x).flatten(1), 0.3)), x, use_reentrant=False)


def with_dropout():
    return nn.Sequential(
        nn.Conv2d(3, 8, 3), nn.BatchNorm2d(8), nn.ReLU(), nn.Flatten(), nn.Dropout(), nn.Linear(288, 10)
    )


def noisy_loss(outputs, targets):
    return F.cross_entropy(outputs + 0.1 * torch.randn_like(outputs), targets)


@pytest.mark.filterwarnings("ignore:.*(variable|cannot be resumed)")
@pytest.mark.parametrize(
    ("build", "loss", "engine", "team"),
    [
        ("cnn", None, "loop", 2),
        (Noisy, None, "loop", 2),
        (with_dropout, noisy_loss, "loop", 2),
        (with_dropout, noisy_loss, "unfolded", 2),
        (Recomputed, None, "loop", 1),
    ],
)
def test_a_team_trains_the_models_of_one_thread(every_model_gets_a_team, monkeypatch, build, loss, engine, team):
    results = []
    for count in (1, 2):
        monkeypatch.setattr(Noisy, "shared", np.random.default_rng(0))
        with torch_threads(count):
            options = {"epochs": 3, "lr": 0.02, "batch": 16, "loss": loss, "engine": engine}
            results.append(train(ALDSGD(DPSGD(ring(4))), build, images(3, 8, 8), **options))
    one, two = results
    assert two.trainer.threads.divide().team == team
    assert torch.equal(one.workers.rows, two.workers.rows)
    for column in ("test_loss", "averaged_loss"):
        assert np.allclose(two.frame[column], one.frame[column], rtol=1e-4, equal_nan=True)


@pytest.mark.parametrize(
    ("build", "team"),
    [
        (with_dropout, 2),
        (Noisy, 1),
        (lambda: nn.Sequential(nn.Conv2d(3, 10, 3), nn.FractionalMaxPool2d(2, 1), nn.Flatten()), 1),
    ],
)
def test_only_known_models_that_draw_nothing_are_evaluated_side_by_side(every_model_gets_a_team, build, team):
    assert trainer(build, images(3, 8, 8)).threads.divide(evaluating=True).team == team


def test_an_error_in_a_pass_reaches_the_caller_and_leaves_no_thread(every_model_gets_a_team):
    def fail(*_):
        raise ArithmeticError

    started, before = trainer("cnn", images(3, 8, 8), engine="loop"), threading.active_count()
    started.workers.modules[2].register_forward_hook(fail)
    with pytest.raises(ArithmeticError):
        started.train_epoch(0)
    assert threading.active_count() == before


@pytest.mark.parametrize(("count", "is_fixed"), [(1, True), (2, True), (2, False)])
def test_a_resumed_run_keeps_its_threads(every_model_gets_a_team, tmp_path, count, is_fixed):
    """Up to version 0.12, all checkpoints were like those with fixed threads."""
    first, resumed = (trainer("cnn", images(3, 8, 8), engine="loop") for _ in range(2))
    first.threads.limit, first.threads.is_fixed = count, is_fixed
    rows = first.record(1, first.train_epoch(0))
    first.save(Checkpoints(tmp_path), 1, rows)
    resumed.run(checkpoints=tmp_path)
    assert resumed.begun_steps and resumed.threads.divide() == first.threads.divide()


@pytest.mark.parametrize(
    ("options", "layout"),
    [("", Layout(1, 1)), ("--threads 2", Layout(1, 2)), ("--model cnn --batch 128", Layout(1, 2, True))],
)
def test_a_record_names_the_threads_that_its_run_used(tmp_path, options, layout):
    ended = call(run, *f"--dataset digits --epochs 1 {options} --results".split(), tmp_path)
    assert ended.code == 0, ended.err
    assert Arithmetic.of(RunStore(tmp_path).runs()[0]).layout == layout


@pytest.mark.long
@pytest.mark.skipif(sys.platform != "linux" or os.cpu_count() < 2, reason="GNU OpenMP on several cores")
def test_torchs_threads_sleep_between_operations():
    """With this spin count, a thread that begins to spin never sleeps.

    A thread decides that when it begins to wait. So torch's threads exist before the idle ones, which would otherwise
    spin through their first wait. With the default count, that takes milliseconds.
    """
    program = """if True:
        import pathlib, time, torch
        from aldsgd.engines.threaded import without_spinning
        torch.set_num_threads(2)
        torch.ones(2**17)
        with without_spinning():
            torch.ones(2**17)
            states = pathlib.Path("/proc/self/task")
            while sum(") R " in path.read_text() for path in states.glob("*/stat")) > 1:
                time.sleep(0.01)
    """
    subprocess.run(
        [sys.executable, "-c", program], env=os.environ | {"GOMP_SPINCOUNT": "infinite"}, check=True, timeout=300
    )
