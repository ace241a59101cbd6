"""A command that names no device takes an idle GPU if a run needs over a minute on one core."""

import os
import subprocess
import sys
from pathlib import Path
from unittest.mock import patch

import pytest
import torch

from aldsgd.records.store import RunStore
from aldsgd.support import gpu_build, visible_gpus
from aldsgd.support.visible_gpus import VISIBLE, idle_gpus
from aldsgd.training.resuming.checkpointer import Checkpointer
from aldsgd.training.signals import TimeUp
from experiments import run
from experiments.running import default_device, estimate
from experiments.running.configuration import from_record
from experiments.running.forecast import announce
from experiments.running.options import execution, parser
from experiments.shared.scales import CIFAR10, MID, SMOKE
from tests.helpers.calling import call
from tests.helpers.pretended_gpu import NAME, pretended

ROOT = Path(__file__).resolve().parents[2]
CHOSEN = "--device cpu keeps the CPU"


@pytest.fixture
def machine(monkeypatch):
    """Return the used MiB of two GPUs with 1,000 MiB each, which a test may change."""
    used = [0, 0]
    for name in [VISIBLE, *(name for name in os.environ if name.startswith("SLURM_"))]:
        monkeypatch.delenv(name, raising=False)
    monkeypatch.setattr(visible_gpus, "machine_gpu_count", lambda: 2)
    monkeypatch.setattr(
        visible_gpus,
        "ask_nvidia_smi",
        lambda *_: "".join(f"{i}, GPU-{i}abc, {mib}, 1000\n" for i, mib in enumerate(used)),
    )
    monkeypatch.setattr(gpu_build, "ask_nvidia_smi", lambda *_: "")
    monkeypatch.setattr(estimate, "cores", lambda: 2)
    with pretended():
        yield used


def device_of(configs, folder, options=""):
    how = execution(parser("", [0], jobs=True).parse_args([*options.split(), "--results", str(folder)]))
    return announce("runs", [("run", config.seed, config) for config in configs], how).execution.device


@pytest.mark.parametrize(
    ("used", "visible", "expected"),
    [
        ([0, 499], None, [0, 1]),
        ([500, 0], None, [1]),
        ([900, 0], "1,0", [0]),
        ([0, 900], "GPU-1a,GPU-0a", [1]),
        ([0, 0], "", []),
        (["[N/A]", 900], None, [0]),
    ],
)
def test_idle_gpus_have_the_numbers_that_torch_gives_them(machine, monkeypatch, used, visible, expected):
    machine[:] = used
    if visible is not None:
        monkeypatch.setenv(VISIBLE, visible)
    assert idle_gpus() == expected


def test_a_long_command_takes_a_gpu_and_says_so(machine, tmp_path, capsys):
    assert device_of([MID], tmp_path) == "cuda:0"
    printed = capsys.readouterr().out
    assert "to train on the GPU" in printed and CHOSEN in printed and "will not use" not in printed


@pytest.mark.parametrize(
    ("changes", "options"),
    [
        ({}, "--device cpu"),
        ({}, "--jobs 2"),
        ({}, "--engine fused"),
        ({}, "--engine loop"),
        ({"method": "baselines.dpsgd:DPSGD"}, ""),
        ({"method": "adpsgd", "real": True}, ""),
    ],
    ids=["device", "jobs", "engine", "loop", "custom method", "real time"],
)
def test_a_long_command_that_stays_on_the_cpu_names_the_option(machine, tmp_path, capsys, changes, options):
    assert device_of([MID.but(**changes)], tmp_path, options) == "cpu"
    printed = capsys.readouterr().out
    assert "add --device cuda" in printed and CHOSEN not in printed


def test_a_launcher_keeps_the_cpu(machine, monkeypatch, tmp_path):
    monkeypatch.setenv("WORLD_SIZE", "2")
    assert device_of([MID], tmp_path) == "cpu"


def test_a_gpu_that_torch_cannot_use_is_not_taken(machine, tmp_path, capsys):
    def fail():
        raise AssertionError("Torch not compiled with CUDA enabled")

    with patch.multiple(torch.cuda, init=fail, is_available=lambda: False):
        assert device_of([MID], tmp_path) == "cpu"
    assert "to train on the CPU" in capsys.readouterr().out


def test_busy_gpus_are_neither_taken_nor_advised(machine, tmp_path, capsys):
    machine[:] = 900, 900
    assert device_of([MID], tmp_path) == "cpu" and "GPU" not in capsys.readouterr().out


def test_short_runs_stay_on_the_cpu_where_they_repeat_exactly(machine, tmp_path, capsys):
    assert device_of([CIFAR10["cpu"].but(seed=seed) for seed in range(20)], tmp_path) == "cpu"
    assert "add --device cuda" in capsys.readouterr().out


def test_many_tiny_runs_stay_where_they_are_faster(machine, monkeypatch, tmp_path):
    monkeypatch.setattr(estimate, "GPU_SETUP_SECONDS", 5.0)
    monkeypatch.setattr(default_device, "PATIENCE_SECONDS", 0.0)
    assert device_of([SMOKE.but(seed=seed) for seed in range(20)], tmp_path) == "cpu"


@pytest.fixture
def impatient(machine, monkeypatch):
    """Let a run of a few steps count as long."""
    monkeypatch.setattr(default_device, "PATIENCE_SECONDS", 0.0)
    monkeypatch.setattr(estimate, "GPU_SETUP_SECONDS", 0.0)
    monkeypatch.setattr("aldsgd.workers.precision.prepare_device", lambda *_: None)  # it changes torch for good


def devices(folder):
    return [each.meta["environment"]["hardware"]["device"] for each in RunStore(folder).runs()]


@pytest.mark.long
def test_a_run_that_began_on_the_cpu_resumes_on_the_gpu(impatient, tmp_path):
    words = [*"--model logistic --train-images 128 --test-images 16 --epochs 4 --results".split(), str(tmp_path)]
    after_epoch = Checkpointer.after_epoch

    def stop(checkpointer, epoch):
        after_epoch(checkpointer, epoch)
        raise TimeUp("stopped")

    with patch.object(Checkpointer, "after_epoch", stop):
        assert call(run, *words, "--device", "cpu", "--checkpoint-every", "1").code == 3
    resumed = call(run, *words)
    assert resumed.code == 0 and CHOSEN in resumed.out and "resuming" in resumed.out
    assert devices(tmp_path) == [NAME]


@pytest.mark.long
def test_the_device_for_a_users_table_is_chosen_once_its_size_is_known(impatient, tmp_path):
    (tmp_path / "data.csv").write_text("x,y,label\n" + "".join(f"{i},{i % 7},{'ab'[i % 2]}\n" for i in range(400)))
    ended = call(run, "--data", f"table:{tmp_path / 'data.csv'}", "--epochs", "1", "--results", str(tmp_path / "runs"))
    assert ended.code == 0 and ended.out.count(CHOSEN) == 1
    assert devices(tmp_path / "runs") == [NAME]


@pytest.mark.long
def test_a_short_command_announces_itself_without_torch_or_a_look_at_the_gpus(tmp_path):
    program = (
        "import sys; sys.modules['torch'] = None\n"
        "from experiments.running import default_device, forecast, options\n"
        "from experiments.shared.scales import SMOKE\n"
        "default_device.idle_gpus = None\n"
        "forecast.announce('runs', [('run', 0, SMOKE)], options.Execution(results=sys.argv[1], may_choose_gpu=True))"
    )
    done = subprocess.run([sys.executable, "-c", program, tmp_path], cwd=ROOT, capture_output=True, text=True)
    assert done.returncode == 0 and "1 run to train on the CPU" in done.stdout, done.stderr


def test_a_swept_value_stays_on_the_cpu_that_trained_its_default(machine, monkeypatch, tmp_path):
    words = [*"--model logistic --train-images 128 --test-images 16 --epochs 1 --results".split(), str(tmp_path)]
    assert call(run, *words).code == 0
    (default,) = [from_record(each.config) for each in RunStore(tmp_path).runs()]
    monkeypatch.setattr(default_device, "PATIENCE_SECONDS", 0.0)
    monkeypatch.setattr(estimate, "GPU_SETUP_SECONDS", 0.0)
    assert device_of([default, default.but(lr=0.01)], tmp_path) == "cpu"
    assert device_of([default, default.but(seed=1)], tmp_path) == "cuda:0"
