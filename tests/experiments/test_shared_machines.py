"""Real commands that are edited, hung up on, delayed and resumed while they train."""

import fcntl
import json
import os
import pty
import shutil
import signal
import socket
import subprocess
import sys
import termios
import time
from pathlib import Path

import pytest

from aldsgd.records.store import RunStore
from aldsgd.support.machine import available_cores
from tests.helpers import warm

pytestmark = [pytest.mark.long, pytest.mark.skipif(available_cores() < 2, reason="needs two cores")]
ROOT = Path(__file__).resolve().parents[2]
#: Operations on the meta device are counted but cost nothing, so a command takes a run of this model for a long one.
MODEL = """
import torch
from torch import nn

class Net(nn.Linear):
    def forward(self, x):
        from layers import activation

        torch.empty(len(x), 10**5, device="meta") @ torch.empty(10**5, 10**5, device="meta")
        return activation(super().forward(x.flatten(1)))

def build():
    return Net(64, 10)
"""
RUN = "--method dpsgd --graph ring --workers 4 --model net:build --engine loop --train-images 64 --test-images 16"


def workplace(folder):
    folder.mkdir(exist_ok=True)
    (folder / "net.py").write_text(MODEL)
    (folder / "layers.py").write_text("def activation(x):\n    return x\n")
    return folder


def copy_checkout(folder):
    for package in ("aldsgd", "baselines", "experiments", "figures"):
        shutil.copytree(ROOT / package, folder / package, ignore=shutil.ignore_patterns("generated"))
    return folder


def start(folder, options, *, root=ROOT, variables=None, **popen):
    """Start experiments.run with two cores, as a user who has said nothing about threads."""
    environment = {name: value for name, value in os.environ.items() if not name.endswith("_NUM_THREADS")}
    environment |= {"PYTHONPATH": str(root), "PYTHONUNBUFFERED": "1", "SLURM_CPUS_PER_TASK": "2", **(variables or {})}
    popen = {"stdout": subprocess.PIPE, "stderr": subprocess.STDOUT, "text": True, "start_new_session": True} | popen
    words = [sys.executable, "-m", "experiments.run", *f"{RUN} {options} --batch 8 --results runs".split()]
    return subprocess.Popen(words, cwd=folder, env=environment, **popen)


def read_until(command, text):
    assert any(text in line for line in command.stdout)


def finish(command):
    output = command.communicate(timeout=180)[0]
    assert "Traceback" not in output, output
    return output


def edit(path, old, new):
    assert old in path.read_text()
    path.write_text(path.read_text().replace(old, new))


def test_a_command_keeps_the_code_and_the_commit_with_which_it_started(tmp_path):
    checkout, folder = copy_checkout(tmp_path / "checkout"), workplace(tmp_path / "work")
    (checkout / ".gitignore").write_text("__pycache__\n.cache\n")

    def commit():
        git = ["git", "-C", checkout, "-c", "user.name=test", "-c", "user.email=test@example.org"]
        for words in (["init", "-q"], ["add", "."], ["commit", "-qm", "change"]):
            subprocess.run([*git, *words], check=True)
        return subprocess.check_output([*git, "rev-parse", "HEAD"], text=True).strip()

    first = commit()
    command = start(folder, "--epochs 2 --seeds 0", root=checkout)
    read_until(command, "to train on")
    edit(checkout / "aldsgd/data/tasks.py", "F.cross_entropy", "(lambda *a, **k: 100 + F.cross_entropy(*a, **k))")
    edit(checkout / "experiments/run.py", "def main(", "def unfinished thought(")
    (checkout / "aldsgd/training/stepper.py").unlink()
    edit(folder / "layers.py", "return x", "return 1000 * x")
    commit()
    assert "warning" not in finish(command) and command.returncode == 0
    [run] = RunStore(folder / "runs").runs()
    assert run.meta["extra"]["processes"] == 2 and run.workers["train_loss"].max() < 10
    assert (run.meta["environment"]["commit"], run.meta["environment"]["clean"]) == (first, True)


def test_a_command_stops_if_its_processes_cannot_take_over_an_edited_file(tmp_path):
    checkout = copy_checkout(tmp_path / "checkout")
    command = start(workplace(tmp_path), "--epochs 2 --seeds 0 --jobs 2", root=checkout)
    read_until(command, "to train on")
    edit(checkout / "aldsgd/__init__.py", "__version__ =", "EDITED = __version__ =")
    assert "__init__.py was edited after the command began" in finish(command).splitlines()[-1]
    assert command.returncode == 2 and not RunStore(tmp_path / "runs").runs()


def run_two_tasks(folders, roots, options):
    """Run two ranks as srun does, so that the first one hosts the store."""
    with socket.create_server(("127.0.0.1", 0)) as free:
        job = {"WORLD_SIZE": "2", "MASTER_ADDR": "127.0.0.1", "MASTER_PORT": str(free.getsockname()[1])}
    job |= {"LOCAL_RANK": "0", "LOCAL_WORLD_SIZE": "1", "GLOO_SOCKET_IFNAME": "lo", "OMP_NUM_THREADS": "1"}
    words = f"-m experiments.run {RUN} {options} --batch 8 --results runs".split()
    tasks = [
        warm.Command(words, folder, os.environ | job | {"RANK": str(rank), "PYTHONPATH": str(root)})
        for rank, (folder, root) in enumerate(zip(folders, roots, strict=True))
    ]
    ended = [task.finish() for task in tasks]
    assert all("Traceback" not in task.stderr for task in ended), ended
    return ended


@pytest.mark.parametrize("file", ["aldsgd/data/tasks.py", "layers.py"])
def test_machines_with_different_source_are_named_with_the_file(tmp_path, file):
    first, second = workplace(tmp_path / "first"), copy_checkout(workplace(tmp_path / "second"))
    (second / file).write_text((second / file).read_text() + "EDITED = True\n")
    for task in run_two_tasks([first, second], [ROOT, second], "--epochs 1 --seeds 0"):
        error = task.stderr.splitlines()[-1]
        assert task.returncode == 2 and file in error and socket.gethostname() in error and "rank 1" in error


#: Makes a rank slow to read what the others have told it, as on a busy machine.
LATE = """
import time
from aldsgd.network.world import World

read = World._read

def read_late(world, *arguments):
    time.sleep(0.1 * world.rank)
    return read(world, *arguments)

World._read = read_late
"""


def test_a_late_rank_on_a_machine_with_other_line_endings_and_its_own_disk_succeeds(tmp_path):
    first, second = workplace(tmp_path / "first"), copy_checkout(workplace(tmp_path / "second"))
    for folder in (first, second):
        (folder / "net.py").write_text(MODEL + LATE)
    for path in second.rglob("*.py"):
        path.write_bytes(path.read_bytes().replace(b"\n", b"\r\n"))
    outputs = []
    for _ in range(2):  # the second time, nothing is left to train
        tasks = run_two_tasks([first, second], [ROOT, second], "--epochs 1 --seeds 0 --save-models models")
        outputs.append("".join(task.stdout + task.stderr for task in tasks))
        assert [task.returncode for task in tasks] == [0, 0], outputs[-1]
    [saved] = (first / "models").iterdir()
    assert f"workers 2, 3 in {second / 'models' / saved.name} on" in outputs[0] and "saved the models" not in outputs[0]


def checkpoint_states(folder):
    return [
        json.loads(path.read_text())["state"] for path in sorted(folder.glob("runs/checkpoints/*/epoch-*/state.json"))
    ]


def wait_until_it_trains(command, folder):
    while sum(path.read_bytes().count(b"\n") for path in folder.glob("runs/runs/*.part")) < 10:
        assert command.poll() is None
        time.sleep(0.02)


def test_a_closed_terminal_leaves_a_checkpoint_that_resumes_in_the_same_processes(tmp_path):
    options = "--epochs 100000 --checkpoint-every 100000 --seeds 0"
    window, terminal = pty.openpty()
    streams = dict.fromkeys(("stdin", "stdout", "stderr"), terminal)
    command = start(workplace(tmp_path), options, **streams, preexec_fn=lambda: fcntl.ioctl(0, termios.TIOCSCTTY, 0))
    os.close(terminal)
    wait_until_it_trains(command, tmp_path)
    os.close(window)
    assert command.wait(60) == 128 + signal.SIGHUP
    assert [state["cpu_layout"] for state in checkpoint_states(tmp_path)] == [[2, 1]]

    # With two runs left, the command would otherwise train them side by side, in one process each.
    for cores in ("2", "1"):
        command = start(tmp_path, f"{options} 1", variables={"SLURM_CPUS_PER_TASK": cores})
        read_until(command, "resuming from")
        command.terminate()
        assert ("the rounding will differ" in command.stdout.read()) == (cores == "1")
        assert command.wait() == 143


def test_under_nohup_a_command_keeps_running(tmp_path):
    options = "--epochs 20 --seeds 0"
    command = start(workplace(tmp_path), options, preexec_fn=lambda: signal.signal(signal.SIGHUP, signal.SIG_IGN))
    wait_until_it_trains(command, tmp_path)
    os.killpg(command.pid, signal.SIGHUP)
    finish(command)
    assert command.returncode == 0 and len(RunStore(tmp_path / "runs").runs()) == 1


#: Sends the signal from inside the import of torch, and notes whether that import is completed.
SIGNAL_DURING_IMPORT = """
import atexit, os, sys

class Watch:
    def find_spec(self, name, path=None, target=None):
        if name == "torch.distributed":
            sys.meta_path.remove(self)
            os.kill(os.getpid(), {number})

sys.meta_path.insert(0, Watch())
atexit.register(lambda: print("torch was loaded whole:", "torch" in sys.modules))
"""


@pytest.mark.parametrize("number", [signal.SIGTERM, signal.SIGINT])
def test_a_signal_waits_for_the_import_of_torch(tmp_path, number):
    (tmp_path / "sitecustomize.py").write_text(SIGNAL_DURING_IMPORT.format(number=int(number)))
    command = start(tmp_path, "--model mlp --seeds 0", variables={"PYTHONPATH": f"{ROOT}{os.pathsep}{tmp_path}"})
    assert "torch was loaded whole: True" in finish(command) and command.returncode == 128 + number
