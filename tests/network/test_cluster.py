"""Other people's machines: the tasks of srun and mpirun, torchrun's options, and Windows."""

import contextlib
import io
import os
import subprocess
import sys
from pathlib import Path
from unittest.mock import patch

import pytest
import torch
from torch.distributed.run import get_args_parser

from aldsgd.network.cluster import PORTS, current_task, first_host, launched, tasks_on_node
from aldsgd.network.launcher import own_device
from aldsgd.network.world import join
from aldsgd.support.errors import ConfigError
from experiments.running.run_options import configuration, run_parser
from tests.helpers import warm

ROOT = Path(__file__).resolve().parents[2]
BATCH = dict(SLURM_JOB_ID="7", SLURM_NTASKS="6", SLURM_PROCID="0", SLURM_LOCALID="0", SLURM_JOB_NODELIST="gpu[03-05]")
#: The last of six tasks, which is the second one on the second node of the step.
SRUN = BATCH | dict(
    SLURM_STEP_ID="0",
    SLURM_STEP_NUM_TASKS="6",
    SLURM_PROCID="5",
    SLURM_LOCALID="1",
    SLURM_NODEID="1",
    SLURM_STEP_TASKS_PER_NODE="4,2",
    SLURM_STEP_NODELIST="gpu[04-05]",
)
OPEN_MPI = dict(
    OMPI_COMM_WORLD_RANK="3", OMPI_COMM_WORLD_SIZE="4", OMPI_COMM_WORLD_LOCAL_RANK="1", OMPI_COMM_WORLD_LOCAL_SIZE="2"
)
MPICH = dict(PMI_RANK="1", PMI_SIZE="2", MPI_LOCALRANKID="1", MPI_LOCALNRANKS="2")
NAMES = ("RANK", "WORLD_SIZE", "LOCAL_RANK", "LOCAL_WORLD_SIZE", "MASTER_ADDR")


def only(variables):
    return patch.dict(os.environ, variables, clear=True)


@pytest.mark.parametrize(
    ("variables", "expected"),
    [
        (SRUN, "5 6 1 2 gpu04"),
        (SRUN | dict(PMI_RANK="5", PMI_SIZE="6"), "5 6 1 2 gpu04"),  # srun --mpi=pmi2
        (SRUN | dict(WORLD_SIZE="6", MASTER_ADDR="head"), "5 6 1 2 head"),  # as many batch files export them
        (SRUN | dict(RANK="5"), "5 6 1 2 gpu04"),
        (SRUN | OPEN_MPI, "3 4 1 2 gpu03"),  # mpirun in a SLURM job
        (MPICH, "1 2 1 2 127.0.0.1"),
    ],
)
def test_the_tasks_of_a_launcher_get_the_environment_of_torchrun(variables, expected):
    with only(variables):
        assert launched() == tuple(map(int, expected.split()[:2]))
        assert [os.environ[name] for name in NAMES] == expected.split()
        assert int(os.environ["MASTER_PORT"]) in PORTS


@pytest.mark.parametrize(
    "variables",
    [
        BATCH,  # python in a batch script, without srun
        BATCH | dict(SLURM_STEP_ID="4294967290", SLURM_STEP_NUM_TASKS="6"),  # the shell of salloc
        SRUN | dict(SLURM_STEP_NUM_TASKS="1", SLURM_PROCID="0"),  # srun -n 1 in a larger job
        SRUN | dict(WORLD_SIZE="1"),  # the user wants independent tasks
        SRUN | dict(TORCHELASTIC_RUN_ID="7", RANK="5", WORLD_SIZE="6"),  # srun torchrun
        SRUN | dict(SLURM_PROCID="five"),
    ],
)
def test_other_processes_on_a_cluster_are_left_alone(variables):
    with only(variables):
        launched()
        assert current_task() is None and os.environ == variables


def test_all_tasks_of_a_step_share_a_port_and_other_steps_have_others():
    def port(**changes):
        with only(SRUN | changes):
            return current_task().variables()["MASTER_PORT"]

    assert port() == port(SLURM_PROCID="0", SLURM_NODEID="0")
    assert len({port(), port(SLURM_STEP_ID="1"), port(SLURM_JOB_ID="8")}) == 3


def test_slurms_notations():
    lists = ("n1", "a,b", "gpu[007-009,012],login", "r[1,3]n[08-10]", "x-1,x-[2-3]")
    assert [first_host(text) for text in lists] == ["n1", "a", "gpu007", "r1n08", "x-1"]
    assert [tasks_on_node("4(x2),1", node) for node in range(4)] == [4, 4, 1, None]


def test_mpirun_on_several_machines_asks_for_the_first_one():
    with only(OPEN_MPI), pytest.raises(ConfigError, match="mpirun started 4 tasks.*export MASTER_ADDR"):
        join()


@pytest.mark.parametrize(
    ("variables", "visible", "expected"),
    [
        (SRUN, 2, "cuda:1"),
        (SRUN | dict(SLURM_GPUS_PER_TASK="1"), 1, "cuda:0"),
        (SRUN | dict(SLURM_GPUS_PER_TASK="2"), 2, "cuda:0"),
        (SRUN | dict(SLURM_GPUS_ON_NODE="2"), 1, "cuda:0"),  # --gpu-bind=single:1
        (SRUN | dict(SLURM_GPUS_ON_NODE="1"), 1, "2 processes on a machine with 1 GPU"),
        (dict(RANK="1", WORLD_SIZE="2", LOCAL_RANK="1"), 1, "cuda:0"),
        (dict(RANK="3", WORLD_SIZE="4", LOCAL_RANK="3"), 2, "4 processes on a machine with 2 GPUs"),
        (dict(RANK="5", WORLD_SIZE="8"), 4, "cuda:1"),
        (dict(RANK="1", WORLD_SIZE="2", LOCAL_RANK="1", LOCAL_WORLD_SIZE="2"), 1, "2 processes on a machine with 1"),
    ],
)
def test_each_task_takes_a_gpu_that_it_sees(monkeypatch, variables, visible, expected):
    monkeypatch.setattr(torch.cuda, "device_count", lambda: visible)
    with only(variables):
        if expected.startswith("cuda"):
            assert own_device("cuda") == expected
        else:
            with pytest.raises(ConfigError, match=expected):
                own_device("cuda")


@pytest.mark.skipif(not (ROOT / ".git").exists(), reason="not a git checkout")
def test_a_checkout_with_autocrlf_has_no_crlf_in_what_a_shell_reads(tmp_path):
    files = [*map(str, Path(ROOT).glob("experiments/slurm/*")), "Makefile", ".ci/run"]
    command = ["git", "-c", "core.autocrlf=true", "checkout-index", f"--prefix={tmp_path}/", "--", *files]
    subprocess.run(command, cwd=ROOT, check=True)
    texts = [path.read_bytes() for path in tmp_path.rglob("*") if path.is_file()]
    assert len(texts) == len(files) and not any(b"\r" in text for text in texts)


def test_every_option_of_a_run_has_a_name_that_torchrun_passes_on():
    torchrun = get_args_parser()

    def passes(option):
        with contextlib.redirect_stderr(io.StringIO()), contextlib.suppress(SystemExit):
            return torchrun.parse_args(["-m", "experiments.run", option, "1"])

    parser = run_parser("", [])
    actions = [action for action in parser._actions if action.dest not in ("help", "virtual")]  # one process only
    assert [action.dest for action in actions if not any(map(passes, action.option_strings))] == []
    config = configuration(parser.parse_args("--method diloco --initial-models same --outer-lr 0.5".split()))
    assert (config.start, config.options["nu"]) == ("same", 0.5)


WINDOWS = """
import importlib, mmap, multiprocessing.context, os, runpy, signal, sys, warnings
import matplotlib.pyplot, psutil, scipy.stats  # third-party packages choose by platform themselves

for module, names in {
    signal: "SIGKILL SIGSTOP SIGCONT SIGHUP SIGALRM SIGUSR1 SIGPIPE pthread_sigmask",
    os: "fork getuid geteuid getgid killpg setsid sched_getaffinity sysconf getloadavg statvfs",
    mmap: "MAP_PRIVATE MAP_ANONYMOUS",
}.items():
    for name in names.split():
        vars(module).pop(name, None)
del multiprocessing.context._concrete_contexts["fork"]
sys.modules.update(dict.fromkeys(["fcntl", "resource", "pwd", "grp", "termios"]))

sys.argv = ["run", *"--epochs 2 --train-images 128 --checkpoint-every 1 --results".split(), sys.argv[1]]
runpy.run_module("experiments.run", run_name="__main__")
warnings.simplefilter("ignore")
modules = ["paper_tables", "theory_report"]
for package in ("aldsgd", "experiments", "figures"):
    for folder, _, files in os.walk(package):
        modules += [os.path.join(folder, file[:-3]).replace(os.sep, ".") for file in files if file.endswith(".py")]
for name in modules:
    if "__" not in name and ".frameworks." not in name:
        importlib.import_module(name)
print("imported", len(modules))
"""


@pytest.mark.long
@pytest.mark.skipif(sys.platform == "win32", reason="this simulates Windows elsewhere")
def test_without_what_windows_lacks_a_run_trains_and_every_module_imports(tmp_path):
    (tmp_path / "windows.py").write_text(WINDOWS)
    done = warm.run([tmp_path / "windows.py", tmp_path / "results"], ROOT, PYTHONPATH=str(ROOT))
    assert done.returncode == 0, done.stderr
    assert "worst_accuracy" in done.stdout and int(done.stdout.split()[-1]) > 200
