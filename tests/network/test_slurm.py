"""The batch files, srun and mpirun on a real Slurm with two nodes. Training runs on the CPU."""

import os
import re
import shlex
import shutil
import sys
from pathlib import Path

import pytest

from aldsgd.records.store import RunStore
from experiments import run
from experiments.study.catalogue import paper_studies
from tests.helpers.calling import call
from tests.helpers.slurm import ROOT, local_cluster, wait_until
from tests.helpers.studies import grid

pytestmark = pytest.mark.long
ONE_GPU = [ROOT / "experiments/slurm/eight_workers_on_one_gpu.sbatch"]
TWO_NODES = ["--nodes=2", ROOT / "experiments/slurm/one_worker_per_gpu.sbatch"]
both_files = pytest.mark.parametrize("batch_file", [ONE_GPU, TWO_NODES], ids=["one GPU", "two nodes"])
SETTING = "--method dpsgd --model logistic --lr 0.1 --epochs 12 --precision float64 --engine loop --device cpu".split()
OPTIONS = [*SETTING, "--results", "two words", "--checkpoint-every", "1000"]
HELD = ["tests.helpers.held", *OPTIONS]
TRAIN = shlex.join([sys.executable, "-m", "experiments.run", *OPTIONS])


@pytest.fixture(scope="module")
def cluster():
    with local_cluster() as started:
        yield started


@pytest.fixture
def slurm(cluster, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    Path("hold").touch()
    yield cluster
    cluster.run("scancel", "--user=root")


@pytest.fixture(scope="module")
def uninterrupted(cluster, tmp_path_factory):
    folder = tmp_path_factory.mktemp("uninterrupted")
    assert call(run, *SETTING, "--results", folder).code == 0
    return accuracies(folder)


def accuracies(folder="two words"):
    (recorded,) = RunStore(Path(folder).resolve()).runs()
    return recorded.workers["test_accuracy"].tolist()


def processes():
    return RunStore(Path("two words").resolve()).runs()[0].meta["extra"]["processes"]


def test_a_job_that_is_stopped_twice_finishes_before_its_dependent_starts(slurm, uninterrupted):
    job = slurm.submit(*TWO_NODES, *HELD)
    dependent = slurm.submit(f"--dependency=afterok:{job.id}", "--wrap", "ls two*/runs/*.csv")
    for attempt, target in enumerate(([], ["--batch"])):
        wait_until(Path(f"training-{attempt}").exists, job.log)
        slurm.run("scancel", "--signal=USR1", *target, job.id)
    wait_until(Path("training-2").exists, job.log)
    assert dependent["JobState"] == "PENDING"
    Path("hold").unlink()
    assert job.wait() == dependent.wait() == ("COMPLETED", 0)
    assert job.log().count("stopped by SIGUSR1; checkpoint written") == job.log().count("resuming from") == 2
    assert accuracies() == uninterrupted and not list(Path().glob(".aldsgd-job-*"))


def test_the_time_limit_requeues_a_job_and_scancel_ends_it_for_good(slurm):
    """Both batch files leave this to job.sh."""
    job = slurm.submit("--time=1", *ONE_GPU, *HELD)
    wait_until(Path("training-1").exists, job.log)
    assert "stopped at the time limit; checkpoint written" in job.log()
    slurm.run("scancel", job.id)
    assert job.wait()[0] == "CANCELLED" and job["Restarts"] == "1"
    assert len(list(Path().glob("two*/checkpoints/*/epoch-*/state.json"))) == 2, job.log()


@both_files
def test_an_attempt_without_progress_fails(slurm, batch_file):
    job = slurm.submit(*batch_file, *HELD, "--time-limit", "0.01")
    assert job.wait() == ("FAILED", 3) and job["Restarts"] == "0" and "made no progress" in job.log()


def test_requeueing_can_be_switched_off(slurm):
    job = slurm.submit("--no-requeue", *ONE_GPU, *HELD)
    wait_until(Path("training-0").exists, job.log)
    slurm.run("scancel", "--signal=USR1", "--full", job.id)
    assert job.wait() == ("FAILED", 138) and "submit the job again" in job.log()


def test_an_error_is_printed_once(slurm):
    job = slurm.submit("--gpus-per-node=2", *TWO_NODES, "experiments.run", "--no-such-option")
    assert job.wait() == ("FAILED", 2)
    direct = slurm.run("srun", "--nodes=2", *shlex.split(TRAIN), "--no-such-option", check=False)
    for log in (job.log(), direct.stderr):
        assert log.count("--no-such-option") == 1 and "Traceback" not in log


def test_a_job_that_finds_no_data_does_not_succeed(slurm):
    assert slurm.submit(*ONE_GPU, "experiments.sparsity", "--preset", "paper").wait() == ("FAILED", 2)


def test_a_script_that_does_not_train_runs_once_without_added_options(slurm):
    job = slurm.submit(*TWO_NODES, "experiments.check_assumptions")
    assert job.wait() == ("COMPLETED", 0) and job.log().count("Connected:") == 1


def test_the_documented_job_array_ends_in_one_table(slurm):
    listing = re.search(r"```bash\n(array=.*?)```", (ROOT / "docs/running.md").read_text(encoding="utf-8"), re.S)[1]
    smaller = {
        "0-4": "3-4",
        "--preset mid --data DIR": "--preset smoke --device cpu",
        "experiments/": f"{ROOT}/experiments/",
        ".venv/bin/python ": f"{sys.executable} {ROOT}/",
    }
    for old, new in smaller.items():
        listing = listing.replace(old, new)
    slurm.run("bash", "-ec", listing)
    wait_until(Path("table.md").exists, lambda: [path.read_text() for path in Path().glob("*-*.*")])
    assert "(2 seeds)" in Path("table.md").read_text(encoding="utf-8")
    assert {each.config["seed"] for each in RunStore(Path("my_results").resolve()).runs()} == {3, 4}


def test_the_documented_command_reruns_the_paper_on_all_gpus_of_a_node(slurm, monkeypatch):
    printed = re.search(
        r"^sbatch (.*paper\.sbatch [^#\n]*)", (ROOT / "docs/running.md").read_text(encoding="utf-8"), re.M
    )
    words = printed[1].replace("experiments/", f"{ROOT}/experiments/").split()
    python, events = Path("python").resolve(), Path("events")
    simulated = shlex.join([sys.executable, "-m", "tests.helpers.pretended_gpu"])
    python.write_text(f"""#!/bin/sh
        [ "$1" = -m ] || exec {shlex.quote(sys.executable)} "$@"
        shift
        [ -n "$SLURM_RESTART_COUNT" ] || export SIMULATED_PAUSE=1
        SIMULATED_GPUS=4 SIMULATED_LOG={events} exec {simulated} "$@"
    """)
    python.chmod(0o755)
    monkeypatch.setitem(slurm.environment, "PYTHON", str(python))
    job = slurm.submit(*words, "--preset", "smoke", "--seeds", "0", "--checkpoint-every", "1")
    wait_until(lambda: len(list(Path().glob("my_results/checkpoints/*/epoch-*/state.json"))) == 4, job.log, 900)
    slurm.run("scancel", "--signal=USR1", job.id)
    assert job.wait(1800) == ("COMPLETED", 0) and job["Restarts"] == "1", job.log()
    assert job.log().count("resuming from") == 4
    trained = [line.split()[1:] for line in events.read_text().splitlines() if line.startswith("run ")]
    assert sorted(key for key, _ in trained) == sorted(config.key for *_, config in grid("smoke", seeds=[0]))
    assert {gpu for _, gpu in trained} == set("0123")
    for name in (study.name for study in paper_studies()):
        suffixes = {path.suffix for path in Path("my_results").glob(f"*{name}*")}
        assert Path(f"my_results/{name}.smoke.csv").is_file() and suffixes >= {".tex", ".pdf"}, job.log()


@pytest.mark.parametrize("launcher, expected", [("", 1), ("srun --overlap --ntasks=2", 2)])
def test_commands_in_an_interactive_shell(slurm, launcher, expected, uninterrupted):
    typed = f"if [ -t 0 ]; then {launcher} {TRAIN}; exit; fi"
    keyboard, terminal = os.openpty()
    command = shlex.join(["srun", "--nodes=2", "--ntasks=2", "--pty", "bash", "-c", typed])
    with open(keyboard), open(terminal):
        slurm.run("script", "--quiet", "--return", "--command", command, "session.log", stdin=terminal)
    assert processes() == expected and accuracies() == uninterrupted


@pytest.mark.skipif(not shutil.which("mpirun.openmpi"), reason="needs Open MPI")
def test_the_tasks_of_open_mpi_form_one_job(slurm, uninterrupted):
    options = "--allow-run-as-root --oversubscribe --mca oob_tcp_if_include lo -n 2".split()
    slurm.run("mpirun.openmpi", *options, *shlex.split(TRAIN))
    assert processes() == 2 and accuracies() == uninterrupted
