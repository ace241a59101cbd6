"""Real commands with --gpus on a machine with several simulated GPUs."""

import os
import signal
import socket
import time
from pathlib import Path

import numpy as np
import psutil
import pytest
from safetensors.numpy import load_file

from aldsgd.records.store import RunStore
from experiments import run
from tests.helpers import warm
from tests.helpers.calling import call

pytestmark = pytest.mark.long
ROOT = Path(__file__).resolve().parents[2]
SETTING = (
    "--method aldsgd --graphs 3 --model logistic --train-images 128 --test-images 16 --batch 8 --precision float64"
)


def words(folder, seeds, epochs, options=""):
    typed = f"{SETTING} --epochs {epochs} {options} --seeds".split()
    return [*typed, *map(str, range(seeds)), "--results", str(folder / "runs"), "--save-models", str(folder / "models")]


def start(folder, gpus, seeds, *, epochs=2, options="--gpus all", **variables):
    environment = {name: value for name, value in os.environ.items() if name != "CUDA_VISIBLE_DEVICES"}
    environment |= {"SIMULATED_SMALL": "1"} if seeds < gpus and "CUDA_VISIBLE_DEVICES" not in variables else {}
    environment |= {"SIMULATED_GPUS": str(gpus), "SIMULATED_LOG": str(folder / "log"), **variables}
    program = ["-m", "tests.helpers.pretended_gpu", "experiments.run"]
    return warm.Command([*program, *words(folder, seeds, epochs, options)], ROOT, environment)


def is_in_group(process, group):
    try:
        return os.getpgid(process.pid) == group and process.status() != psutil.STATUS_ZOMBIE
    except (OSError, psutil.Error):
        return False


def finish(command, code=0):
    """Return the output of a command, which must leave no process behind."""
    done = command.finish()
    output = done.stdout + done.stderr
    assert done.returncode == code and "Traceback" not in output, output
    left = [process for process in psutil.process_iter() if is_in_group(process, command.pid)]
    assert not psutil.wait_procs(left, timeout=10)[1]
    return output


def logged(folder, kind):
    """Return (process, GPU) for each context, or (key, GPU) for each finished run."""
    lines = map(str.split, (folder / "log").read_text().splitlines())
    return [(name, gpu) for what, name, gpu in lines if what == kind]


def assert_trained_once_as_on_a_cpu(folder, seeds, epochs=2):
    assert call(run, *words(folder / "cpu", seeds, epochs, "--jobs 1")).code == 0
    expected = sorted((folder / "cpu/models").glob("*/worker-*.safetensors"))
    assert len(expected) == 8 * seeds
    for path in expected:
        found = load_file(folder / path.relative_to(folder / "cpu"))
        for name, values in load_file(path).items():
            np.testing.assert_allclose(found[name], values, rtol=0, atol=1e-12)
    keys = [key for key, _ in logged(folder, "run")]
    assert len(set(keys)) == len(keys)


def processes_of_runs(folder):
    return [each.meta["extra"]["processes"] for each in RunStore(folder / "runs").runs()]


@pytest.mark.parametrize(("gpus", "seeds", "processes", "used"), [(2, 3, 1, 2), (4, 1, 4, 4)])
def test_the_models_equal_those_of_one_cpu_process(tmp_path, gpus, seeds, processes, used):
    # Containers set these for a Slurm job of one task, and every process of --gpus inherits them.
    command = start(tmp_path, gpus, seeds, RANK="0", LOCAL_RANK="0", WORLD_SIZE="1")
    finish(command)
    assert_trained_once_as_on_a_cpu(tmp_path, seeds)
    assert len(logged(tmp_path, "run")) == seeds and processes_of_runs(tmp_path) == [processes] * seeds
    contexts = logged(tmp_path, "context")
    assert len({gpu for _, gpu in contexts}) == used and str(command.pid) not in dict(contexts)
    assert len(contexts) == (used if processes == 1 else used * seeds)  # nobody shares a GPU


def start_paused(folder, gpus, seeds, *, epochs, options="--gpus all", **variables):
    """Start a command whose runs wait for Ctrl-C after an epoch. Otherwise one could finish before another begins."""
    options += " --checkpoint-every 1"
    return start(folder, gpus, seeds, epochs=epochs, options=options, SIMULATED_PAUSE="1", **variables)


def interrupt(command, folder, runs):
    """Press Ctrl-C once this command has written a checkpoint of so many runs. Until then, it has nothing to save."""
    earlier = set(folder.glob("runs/checkpoints/*/epoch-*"))
    while len({path.parent for path in set(folder.glob("runs/checkpoints/*/epoch-*")) - earlier}) < runs:
        command.assert_running()
        time.sleep(0.02)
    command.signal_group(signal.SIGINT)
    output = finish(command, 130)
    assert output.count("checkpoint written") == runs
    return output


def test_runs_side_by_side_stop_and_resume_spread(tmp_path):
    first = start_paused(tmp_path, 8, 2, epochs=6, CUDA_VISIBLE_DEVICES="GPU-6,GPU-3")
    interrupt(first, tmp_path, 2)
    assert {gpu for _, gpu in logged(tmp_path, "context")} == {"6", "3"}
    assert finish(start(tmp_path, 3, 2, epochs=6)).count("resuming") == 2
    assert_trained_once_as_on_a_cpu(tmp_path, 2, epochs=6)
    assert processes_of_runs(tmp_path) == [2, 2]


def test_a_spread_run_stops_and_resumes_on_one_gpu_and_then_on_a_cpu(tmp_path):
    interrupt(start_paused(tmp_path, 2, 1, epochs=12), tmp_path, 1)
    second = start_paused(tmp_path, 2, 1, epochs=12, options="--gpus 1")
    assert "resuming" in interrupt(second, tmp_path, 1)
    assert "resuming" in call(run, *words(tmp_path, 1, 12, "--jobs 1")).out
    assert_trained_once_as_on_a_cpu(tmp_path, 1, epochs=12)


def test_a_full_gpu_is_named_and_the_others_train_all_runs(tmp_path):
    [failure] = [line for line in finish(start(tmp_path, 2, 4, SIMULATED_FULL="1")).splitlines() if "FAILED" in line]
    assert "seed 1" in failure and "GPU 1" in failure and "out of memory" in failure
    assert_trained_once_as_on_a_cpu(tmp_path, 4)


def test_a_spread_run_continues_on_the_gpu_that_is_not_broken(tmp_path):
    output = finish(start(tmp_path, 2, 1, epochs=5, SIMULATED_BROKEN="1"))
    assert "rank 1 failed" in output and "ECC" in output
    assert_trained_once_as_on_a_cpu(tmp_path, 1, epochs=5)


def test_a_run_that_fits_on_no_gpu_ends_the_command_with_advice(tmp_path):
    error = finish(start(tmp_path, 1, 1, SIMULATED_FULL="0"), 2).splitlines()[-1]
    assert "seed 0" in error and "--batch" in error


def test_a_lost_rank_is_noticed_although_nccl_would_wait_for_it(tmp_path):
    command = start(tmp_path, 2, 1, SIMULATED_HANG="1")
    while not (tmp_path / "log").exists() or not logged(tmp_path, "hang"):
        command.assert_running()
        time.sleep(0.1)
    began = time.monotonic()
    os.kill(next(int(process) for process, gpu in logged(tmp_path, "context") if gpu == "1"), signal.SIGKILL)
    assert "rank 1 of the run's 2 processes was killed" in finish(command)
    assert time.monotonic() - began < 200 and processes_of_runs(tmp_path) == [1]  # the timeout is 300 s


def start_two_machines(folder, variables):
    with socket.create_server(("127.0.0.1", 0)) as free:
        job = {"WORLD_SIZE": "2", "MASTER_ADDR": "127.0.0.1", "MASTER_PORT": str(free.getsockname()[1])}
    job |= {"LOCAL_RANK": "0", "LOCAL_WORLD_SIZE": "1"}
    options = "--device cuda --timeout 15"
    return [start(folder, 1, 1, options=options, RANK=str(rank), **job, **own) for rank, own in enumerate(variables)]


def test_the_timeout_ends_a_job_whose_ranks_cannot_connect(tmp_path):
    for rank in start_two_machines(tmp_path, [{"SIMULATED_HANG": "1"}] * 2):
        error = finish(rank, 1).splitlines()[-1]
        assert "15 s" in error and "NCCL_SOCKET_IFNAME" in error


def test_an_old_driver_on_one_machine_is_reported_on_all(tmp_path):
    for rank in start_two_machines(tmp_path, [{}, {"SIMULATED_OLD_DRIVER": "1"}]):
        error = finish(rank, 2).splitlines()[-1]
        assert "too old" in error and "rank 1" in error


def test_the_option_is_rejected_under_torchrun_even_if_rank_0_is_the_last_to_notice(tmp_path):
    (tmp_path / "late.py").write_text(
        "import os, runpy, time\n"
        "time.sleep(3 * (os.environ['RANK'] == '0'))\n"
        "runpy.run_module('experiments.run', run_name='__main__')\n"
    )
    torchrun = ["-m", "torch.distributed.run", "--standalone", "--nproc-per-node", "2"]
    done = warm.run([*torchrun, "late.py", "--gpus=all"], tmp_path, PYTHONPATH=str(ROOT))
    assert done.returncode != 0 and done.stderr.count("error: --gpus") == 1
