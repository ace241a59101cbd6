"""A real Slurm with two nodes, in a network namespace that has only loopback (local_slurm.sh)."""

import os
import re
import shutil
import subprocess
import sys
import tempfile
import time
from contextlib import contextmanager
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[2]
SCRIPT = Path(__file__).with_name("local_slurm.sh")
PROGRAMS = ("slurmctld", "slurmd", "sbatch", "munged", "ip", "unshare", "nsenter", "pgrep")


def wait_until(condition, describe=str, seconds=300):
    deadline = time.monotonic() + seconds
    while not (result := condition()):
        assert time.monotonic() < deadline, describe()
        time.sleep(0.5)
    return result


class Cluster:
    def __init__(self, folder):
        self.folder = folder
        self.environment = {name: value for name, value in os.environ.items() if not name.startswith("SLURM_")}
        self.environment |= {"PYTHON": sys.executable, "PYTHONPATH": str(ROOT), "GLOO_SOCKET_IFNAME": "lo"}

    def run(self, *words, check=True, **options):
        """Run a command on the login node, in the current folder."""
        command = ["bash", SCRIPT, "run", self.folder, *map(str, words)]
        options = {"stdin": subprocess.DEVNULL} | options
        done = subprocess.run(command, env=self.environment, capture_output=True, text=True, timeout=400, **options)
        assert not (check and done.returncode), done.stdout + done.stderr
        return done

    def submit(self, *words):
        return Job(self, self.run("sbatch", "--parsable", *words).stdout.strip())


class Job:
    def __init__(self, cluster, number):
        self.cluster, self.id = cluster, number

    def __getitem__(self, field):
        return re.search(rf"\b{field}=(\S*)", self.cluster.run("scontrol", "show", "job", self.id).stdout)[1]

    def log(self):
        return "".join(path.read_text() for path in Path().glob(f"*-{self.id}.*"))

    def wait(self, seconds=300):
        """Return the final state and the exit code."""
        wait_until(lambda: self["JobState"] in ("COMPLETED", "FAILED", "CANCELLED", "TIMEOUT"), self.log, seconds)
        return self["JobState"], int(self["ExitCode"].partition(":")[0])


@contextmanager
def local_cluster():
    if missing := [name for name in PROGRAMS if not shutil.which(name, path=f"{os.environ['PATH']}:/usr/sbin")]:
        pytest.skip(f"a local Slurm needs {', '.join(missing)}")
    if os.geteuid() or subprocess.run("unshare --net --pid --fork --mount-proc true".split()).returncode:
        pytest.skip("a local Slurm needs root and namespaces")
    with tempfile.TemporaryDirectory() as folder:  # short, because it holds sockets
        subprocess.run(["bash", SCRIPT, "start", folder], check=True)
        try:
            yield Cluster(folder)
        finally:
            subprocess.run(["bash", SCRIPT, "stop", folder], check=True)
