"""Commands that a signal or --time-limit stops resume to the same rows: alone, with --jobs, and on two processes."""

import json
import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest
import torch

from aldsgd.records.store import RunStore
from aldsgd.records.writer import CLOCK_COLUMNS
from experiments import run
from tests.helpers import warm
from tests.helpers.calling import call

ROOT = Path(__file__).resolve().parents[2]
#: Two epochs of 100 steps.
WORDS = "--model logistic --workers 4 --graph ring --train-images 400 --test-images 32 --batch 1 --lr 0.05 --epochs 2"
OPTIONS = (*WORDS.split(), "--momentum", "0.5", "--threads", "1", "--timeout", "100")


def start(results, *options, signal=":-1::", tasks=0):
    words = ["-m", "tests.helpers.signalled", *OPTIONS, *options, "--results", results]
    return warm.run(words, ROOT, ALDSGD_SIGNAL=signal, ALDSGD_TASKS=str(tasks))


def rows(results):
    return {
        each.config["seed"]: each.rows.drop(columns=list(CLOCK_COLUMNS)).to_csv() for each in RunStore(results).runs()
    }


def checkpointed_steps(results):
    return [json.loads(path.read_text())["state"]["step"] for path in results.glob("checkpoints/*/*/state.json")]


@pytest.fixture(scope="module")
def whole(tmp_path_factory):
    results = tmp_path_factory.mktemp("whole")
    assert call(run, *OPTIONS, "--seeds", 0, 1, 2, "--results", results).code == 0
    return rows(results)


@pytest.mark.long
def test_each_signal_stops_a_command_with_one_line_and_it_resumes(tmp_path, whole):
    for name, step, code, said in (
        ("SIGINT", 6, 130, "stopped by Ctrl-C; checkpoint written after step 7 of epoch 1 of 2"),
        ("SIGTERM", 99, 143, "stopped by SIGTERM; checkpoint written before the evaluation of epoch 1 of 2"),
        ("SIGUSR1", 130, 138, "stopped by SIGUSR1; checkpoint written after step 31 of epoch 2 of 2"),
    ):
        done = start(tmp_path, signal=f"{name}:{step}:0:self")
        assert done.returncode == code and done.stderr.startswith(said) and done.stderr.count("\n") == 1, done.stderr
    assert "resuming from the checkpoint after step 31 of epoch 2" in call(run, *OPTIONS, "--results", tmp_path).out
    assert rows(tmp_path) == {0: whole[0]} and not (tmp_path / "checkpoints").exists()


@pytest.mark.long
def test_without_checkpoints_a_signal_stops_at_once(tmp_path):
    done = start(tmp_path, "--checkpoint-every", "0", signal="SIGTERM:6:0:self")
    assert done.returncode == 143 and done.stderr.startswith("stopped by SIGTERM; complete runs are kept")
    assert not checkpointed_steps(tmp_path)


@pytest.mark.long
def test_tasks_leak_no_semaphore_where_multiprocessing_spawns_as_on_macos(tmp_path):
    program = (
        "import multiprocessing, runpy; multiprocessing.set_start_method('spawn'); "
        "runpy.run_module('tests.helpers.signalled', run_name='__main__')"
    )
    command = [sys.executable, "-c", program, *OPTIONS, "--results", tmp_path]
    environment = os.environ | {"ALDSGD_TASKS": "2"}
    done = subprocess.run(command, cwd=ROOT, env=environment, capture_output=True, text=True, timeout=300)
    assert "exit codes [0, 0]" in done.stdout and "semaphore" not in done.stderr, done.stderr


@pytest.mark.long
def test_a_signal_to_one_task_of_srun_stops_both_and_they_resume_bit_for_bit(tmp_path):
    assert "exit codes [0, 0]" in (done := start(tmp_path / "whole", tasks=2)).stdout, done.stderr
    assert RunStore(tmp_path / "whole").runs()[0].meta["extra"]["processes"] == 2
    done = start(tmp_path / "cut", signal="SIGTERM:110:1:self", tasks=2)
    assert "exit codes [143, 143]" in done.stdout and done.stderr.count("\n") == 1, done.stderr
    (step,) = checkpointed_steps(tmp_path / "cut")
    assert 110 < step <= 161
    shutil.copytree(tmp_path / "cut", tmp_path / "alone")
    done = start(tmp_path / "cut", signal="SIGUSR1:199:0:self", tasks=2)
    assert "exit codes [138, 138]" in done.stdout and "before the evaluation of epoch 2" in done.stderr
    assert "exit codes [0, 0]" in start(tmp_path / "cut", tasks=2).stdout
    assert rows(tmp_path / "cut") == rows(tmp_path / "whole")
    # One process resumes from the checkpoint of two.
    assert "resuming from the checkpoint after step" in call(run, *OPTIONS, "--results", tmp_path / "alone").out
    alone, both = (RunStore(tmp_path / name).runs()[0].rows["train_loss"].tolist() for name in ("alone", "whole"))
    assert alone == pytest.approx(both, rel=1e-4)


@pytest.mark.long
def test_a_run_in_real_time_stops_at_the_end_of_its_epoch(tmp_path):
    options = "--method", "adpsgd", "--real", "--workers", 2, "--graph", "line", "--train-images", 40
    done = start(tmp_path, *options, signal="SIGTERM:25:1:self", tasks=2)
    assert "exit codes [143, 143]" in done.stdout and "before the evaluation of epoch 2" in done.stderr, done.stderr
    assert "exit codes [0, 0]" in start(tmp_path, *options, tasks=2).stdout
    first, last = RunStore(tmp_path).runs()[0].network.to_dict("records")
    assert last["logical_bytes"] > first["logical_bytes"] > 0 and last["averaged_loss"] < first["averaged_loss"]


@pytest.mark.long
@pytest.mark.parametrize(("signal", "code"), [("SIGINT:20:0:group", 130), ("SIGTERM:20:0:parent", 143)])
def test_jobs_write_checkpoints_and_begin_no_further_run(tmp_path, whole, signal, code):
    done = start(tmp_path, "--seeds", 0, 1, 2, "--jobs", 2, signal=signal)
    assert done.returncode == code and done.stderr.count("\n") == 1 and "FAILED" not in done.stdout, done.stderr
    assert 1 <= len(checkpointed_steps(tmp_path)) == done.stdout.count("checkpoint written") <= 2 and not rows(tmp_path)
    assert call(run, *OPTIONS, "--seeds", 0, 1, 2, "--results", tmp_path).code == 0
    assert rows(tmp_path) == whole


@pytest.mark.long
def test_the_time_limit_stops_jobs(tmp_path):
    done = start(tmp_path, "--seeds", 0, 1, 2, "--jobs", 2, "--time-limit", 0.01)
    assert done.returncode == 3 and "stopped at the time limit" in done.stdout and not rows(tmp_path), done.stderr


def test_the_time_limit_does_not_make_torchrun_restart(tmp_path, monkeypatch):
    words = (*OPTIONS, "--time-limit", 0.001, "--results", tmp_path)
    assert call(run, *words).code == 3
    monkeypatch.setenv("TORCHELASTIC_RUN_ID", "job")
    ended = call(run, *words)
    assert ended.code == 0 and "stopped at the time limit" in ended.out


def test_a_full_gpu_is_one_line(tmp_path, monkeypatch):
    def full(*_arguments):
        raise torch.OutOfMemoryError("CUDA out of memory")

    monkeypatch.setattr("aldsgd.training.trainer.Trainer.train_epoch", full)
    ended = call(run, *OPTIONS, "--results", tmp_path)
    assert ended.refused and "the GPU is out of memory" in ended.err
