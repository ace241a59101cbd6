"""The console command in a pipe, and outside a checkout."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

ROOT = Path(__file__).resolve().parents[2]
ENVIRONMENT = os.environ | {"PYTHONPATH": str(ROOT)}


@pytest.mark.parametrize("unbuffered", ["", "1"])
def test_a_closed_pipe_ends_the_command_quietly(unbuffered):
    read_end, write_end = os.pipe()
    os.close(read_end)
    environment = ENVIRONMENT | {"PYTHONUNBUFFERED": unbuffered}
    done = subprocess.run([sys.executable, "-m", "aldsgd"], env=environment, stdout=write_end, stderr=subprocess.PIPE)
    os.close(write_end)
    assert (done.returncode, done.stderr) == (141, b"")


@pytest.mark.long
def test_outside_a_checkout_a_script_shows_the_recorded_runs(tmp_path):
    command = [sys.executable, "-m", "aldsgd", "non_iid"]
    environment = ENVIRONMENT | {"ALDSGD_DATA": str(tmp_path / "missing")}
    done = subprocess.run(command, cwd=tmp_path, env=environment, capture_output=True, text=True)
    assert done.returncode == 0 and "| D-PSGD" in done.stdout and not (tmp_path / "my_results").exists()
