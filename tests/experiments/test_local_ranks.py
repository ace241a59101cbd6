"""A run on local processes: its results, its sockets, and how it stops."""

import json
import os
import signal
import time
from contextlib import contextmanager, suppress
from dataclasses import replace
from pathlib import Path

import psutil
import pytest

from aldsgd.records.store import RunStore
from aldsgd.records.writer import Busy
from aldsgd.support.machine import available_cores
from experiments.running.configuration import RunConfig
from experiments.running.dispatch import train_as_placed
from experiments.running.forecast import Forecast
from experiments.running.options import Execution
from experiments.running.placement import jobs_of
from experiments.running.side_by_side import train_in_pool
from tests.helpers import warm

pytestmark = pytest.mark.long
needs_two_cores = pytest.mark.skipif(available_cores() < 2, reason="needs two cores")
ROOT = Path(__file__).resolve().parents[2]
CONFIG = RunConfig(epochs=2, graphs=3, precision="float64")
COLUMNS = ("train_loss", "worst_accuracy", "averaged_loss", "consensus_distance", "logical_bytes")


def outcome(folder):
    [run] = RunStore(folder).runs()
    return run.meta["extra"]["processes"], [run.final[column] for column in COLUMNS]


def train(folder, processes):
    train_as_placed(RunStore(folder), CONFIG, Execution(processes=processes, threads=1), started=None)
    return outcome(folder)


def test_two_processes_agree_with_one_and_equal_torchrun(tmp_path):
    _, expected = train(tmp_path / "1", 1)
    assert train(tmp_path / "2", 2) == (2, pytest.approx(expected, rel=1e-9))
    torchrun = "-m torch.distributed.run --standalone --nproc-per-node 2 -m experiments.run"
    words = f"{torchrun} --epochs 2 --graphs 3 --precision float64 --results".split()
    assert (done := warm.run([*words, tmp_path / "torchrun"], ROOT)).returncode == 0, done.stderr
    assert outcome(tmp_path / "torchrun") == outcome(tmp_path / "2")


def test_a_spread_run_saves_the_models_of_all_workers(tmp_path):
    execution = Execution(processes=2, threads=1, save_models=str(tmp_path / "models"))
    train_as_placed(RunStore(tmp_path), CONFIG, execution, started=None)
    assert outcome(tmp_path)[0] == 2
    assert len(list(tmp_path.glob("models/*/worker-*.safetensors"))) == CONFIG.workers


def test_a_run_in_a_pool_can_be_spread_too(tmp_path):
    common = Execution(results=str(tmp_path), jobs=2)
    runs = [("run", 0, CONFIG)]
    forecast = Forecast(jobs_of([CONFIG], common), common)
    forecast.placement = replace(forecast.placement, by_key={CONFIG.key: Execution(processes=2, threads=1)})
    train_in_pool(runs, forecast, started=None)
    assert outcome(tmp_path)[0] == 2


def test_a_run_that_another_command_trains_is_reported_as_busy(tmp_path):
    with RunStore(tmp_path).writer(CONFIG.record(), {}), pytest.raises(Busy):
        train(tmp_path, 2)


def test_without_loopback_the_run_stays_in_one_process(tmp_path, monkeypatch):
    monkeypatch.setattr("socket.if_nameindex", lambda: [])
    with pytest.warns(UserWarning, match="training in one process"):
        assert train(tmp_path, 2)[0] == 1


def test_a_custom_model_that_differs_between_processes_stays_in_one(tmp_path, monkeypatch):
    (tmp_path / "by_process.py").write_text(
        "import os, torch\n"
        "def build():\n"
        "    torch.manual_seed(os.getpid())\n"
        "    return torch.nn.Sequential(torch.nn.Flatten(), torch.nn.Linear(64, 10))\n"
    )
    monkeypatch.syspath_prepend(tmp_path)
    config = CONFIG.but(model="by_process:build")
    with pytest.warns(UserWarning, match="training in one process"):
        train_as_placed(RunStore(tmp_path), config, Execution(processes=2, threads=1), started=None)
    assert outcome(tmp_path)[0] == 1


def checkpoints(folder):
    return sorted(folder.glob("checkpoints/*/epoch-*/state.json"))


def has_ended(process):
    with suppress(psutil.NoSuchProcess):
        return process.status() == psutil.STATUS_ZOMBIE
    return True


def logged_lines(folder):
    return {path: path.read_bytes().count(b"\n") for path in folder.glob("runs/*.part")}


@contextmanager
def long_command(folder, *options):
    """Start a long run with two cores and wait for an epoch. Afterwards, none of its processes may be left."""
    before = logged_lines(folder)
    # With such small batches, the time goes into Python, so that processes are faster than the engine's threads.
    run = "--model resnet_small --workers 32 --graph ring --batch 4"
    words = f"-m experiments.run {run} --epochs 5000 --checkpoint-every 5000 --results".split()
    environment = {name: value for name, value in os.environ.items() if not name.endswith("_NUM_THREADS")}
    command = warm.Command([*words, folder, *options], ROOT, environment | {"SLURM_CPUS_PER_TASK": "2"})
    try:
        while not any(lines > before.get(path, 1) for path, lines in logged_lines(folder).items()):
            command.assert_running()
            time.sleep(0.05)
        children = psutil.Process(command.pid).children(recursive=True)
        yield command, [child for child in children if "spawn_main" in " ".join(child.cmdline())]
        deadline = time.monotonic() + 20
        while not all(map(has_ended, children)):
            assert time.monotonic() < deadline
            time.sleep(0.1)
    finally:
        command.signal_group(signal.SIGKILL)


@needs_two_cores
def test_ctrl_c_leaves_one_checkpoint_that_resumes_on_one_core(tmp_path):
    with long_command(tmp_path) as (command, [rank_1]):
        sockets = [*psutil.Process(command.pid).net_connections(), *rank_1.net_connections()]
        assert sockets and {each.laddr.ip for each in sockets} <= {"127.0.0.1", "::1"}
        command.signal_group(signal.SIGINT)
        done = command.finish()
        [line] = done.stderr.splitlines()
        assert done.returncode == 130 and line.startswith("stopped by Ctrl-C; checkpoint written")
    [first] = (json.loads(path.read_text())["state"] for path in checkpoints(tmp_path))
    with long_command(tmp_path, "--jobs", "1") as (command, others):
        command.process.terminate()
        assert not others and command.finish().returncode == 143
    second = json.loads(checkpoints(tmp_path)[-1].read_text())["state"]
    assert first["cpu_engine"] == second["cpu_engine"] == "fused"
    assert second["step"] > first["step"] and second["rows"][: len(first["rows"])] == first["rows"]


@needs_two_cores
def test_a_killed_command_leaves_no_rank_behind(tmp_path):
    with long_command(tmp_path) as (command, others):
        command.process.kill()
    assert len(others) == 1 and "Traceback" not in command.finish().stderr


@needs_two_cores
@pytest.mark.parametrize(("options", "code"), [([], 1), (["--jobs", "2"], 2)], ids=["a rank", "a job"])
def test_a_killed_process_ends_the_command_with_the_likely_cause(tmp_path, options, code):
    with long_command(tmp_path, *options) as (command, [other]):
        other.kill()
        done = command.finish()
    error = done.stderr.splitlines()[-1]
    assert done.returncode == code and "Traceback" not in done.stderr
    assert options or "resumes from the last checkpoint" in done.stderr
    assert "killed" in error and "memory" in error and "--jobs 1" in error
