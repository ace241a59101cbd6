"""The probe: what it concludes from the results, and real ranks under gloo and under MPI."""

import importlib.util
import os
import pickle
import re
import shutil
import signal
import subprocess
import sys
import time
from pathlib import Path

import numpy as np
import pytest

from aldsgd import ConfigError
from aldsgd.theory.assumptions import check_assumptions
from aldsgd.theory.probe import probe
from aldsgd.theory.probe.parts import observe
from aldsgd.theory.probe.vectors import input_vectors
from aldsgd.theory.setting import Setting
from experiments.check_assumptions import main
from experiments.cli.checker_summary import summarise
from tests.helpers import warm

ROOT = Path(__file__).parents[2]
CODE = "tests.helpers.communicators"
CHECK = [sys.executable, "-m", "experiments.check_assumptions"]
RUN_CHECK = "import runpy; runpy.run_module('experiments.check_assumptions', run_name='__main__')"
MPIRUN = ["mpirun", "--allow-run-as-root", "--oversubscribe", "--mca", "btl", "self,vader"]
HYPERCUBE = np.array([(np.eye(4) + np.eye(4)[np.arange(4) ^ bit]) / 2 for bit in (1, 2)])
needs_mpi = pytest.mark.skipif(
    not (shutil.which("mpirun") and importlib.util.find_spec("mpi4py")), reason="needs Open MPI and mpi4py"
)


def simulated(average, steps=40, workers=4):
    """Probe a function of all ranks' vectors, without processes."""
    return observe(lambda inputs: np.array([average(inputs.at(t), t) for t in range(steps)], np.float32), workers)


def summary(result):
    setting = Setting(matrix=result)
    return summarise(setting, check_assumptions(setting, leaders=False))


def hypercube(x, t):
    return HYPERCUBE[t % 2] @ x


def by_part(coordinates, matrix, rest):
    """Mix some coordinates by a fixed matrix, and the others by the function ``rest``."""

    def average(x, t):
        result = rest(x, t)
        result[:, coordinates] = matrix @ x[:, coordinates]
        return result

    return average


def delayed(delay):
    return lambda x, t: (x + np.roll(input_vectors(4, max(t - delay, 0), x.shape[1]), 1, 0)) / 2


@pytest.mark.parametrize(
    "average, cause",
    [
        (delayed(1), "memory"),
        (delayed(5), "memory"),
        (lambda x, t: x + (np.roll(x, 1, 0) - x).clip(-1, 1) / 2, "not linear"),
        (lambda x, t: HYPERCUBE[0] @ x.astype(np.float16), "not linear"),
        (lambda x, t: HYPERCUBE[0] @ x + np.random.default_rng(t).normal(0, 0.01, x.shape), "not linear"),
        (by_part(np.s_[::2], HYPERCUBE[0], lambda x, t: HYPERCUBE[1] @ x.clip(-1, 1)), "not linear"),
        (by_part(np.s_[:3], HYPERCUBE[0], hypercube), "too small"),
        (
            lambda x, t: np.where(np.random.default_rng(t).random(x.shape[1]) < 0.5, hypercube(x, t), x),
            "sparsification",
        ),
        (lambda x, t: x + (np.nan if t == 7 else 0), "not finite"),
    ],
)
def test_code_without_a_matrix_gets_its_cause_and_no_verdict(average, cause):
    result = simulated(average)
    assert cause in result.fault
    assert {check.holds for check in check_assumptions(Setting(matrix=result)).values()} == {None}


@pytest.mark.parametrize("coordinates", [np.s_[1::2], np.s_[2::3], np.s_[5::16]])
@pytest.mark.parametrize("matrix, connected", [(np.full((4, 4), 0.25), True), (HYPERCUBE[0], False)])
def test_each_part_gets_its_matrix_and_the_worst_gives_the_verdict(coordinates, matrix, connected):
    result = simulated(by_part(coordinates, matrix, hypercube))
    first, second = result.parts
    assert np.array_equal(first.matrices, np.tile(HYPERCUBE, (20, 1, 1))) and (second.matrices == matrix).all()
    checks = check_assumptions(Setting(matrix=result))
    assert checks["connected"].holds is checks["base_rate"].holds is connected


@pytest.mark.parametrize("coordinates", [np.s_[:1], np.s_[-1:], np.s_[8:15]])
def test_coordinates_that_are_left_out_form_a_part_that_never_mixes(coordinates):
    result = simulated(by_part(coordinates, np.eye(4), hypercube))
    assert (result.matrices == np.eye(4)).all() and summary(result)["Connected"].startswith("NO")


def test_edges_and_the_mean_are_judged_over_all_parts():
    biased = np.tile([0.4, 0.2, 0.2, 0.2], (4, 1))
    setting = Setting(matrix=simulated(by_part(np.s_[::2], biased, lambda x, t: HYPERCUBE[0] @ x)), graph="complete")
    checks = check_assumptions(setting)
    assert (checks["connected"].holds, checks["w_columns"].holds, checks["edges_used"].holds) == (False, False, True)
    assert summarise(setting, checks)["Mean preserved"].startswith("NO")


def test_the_weights_are_judged_as_they_are():
    ring = np.eye(4) + np.roll(np.eye(4), 1, 0) + np.roll(np.eye(4), -1, 0)
    leaking = check_assumptions(Setting(matrix=simulated(lambda x, t: 0.33 * ring @ x)))
    assert leaking["w_columns"].low == pytest.approx(0.01, rel=1e-4) and leaking["w_columns"].holds is False
    assert check_assumptions(Setting(matrix=simulated(lambda x, t: ring @ x / 3)))["rho"].low == pytest.approx(1 / 9)


def test_the_last_bit_of_float32_does_not_turn_an_oscillation_into_consensus():
    sides = np.kron([[0, 1], [1, 0]], np.tile([0.7, 0.2, 0.1], (3, 1)))
    assert check_assumptions(Setting(matrix=simulated(lambda x, t: sides @ x, workers=6)))["base_rate"].holds is False


def test_a_biased_average_is_not_taken_for_push_sum():
    biased = np.array([[0.9, 0.1, 0, 0], [0.5, 0.25, 0.25, 0], [0, 0.5, 0.25, 0.25], [0, 0, 0.5, 0.5]])
    for first in (biased, np.full((4, 4), 0.25)):
        result = simulated(lambda x, t, first=first: (biased if t else first) @ x)
        assert summary(result)["Mean preserved"].startswith("NO")


@pytest.mark.parametrize("steps, connected", [(1, None), (2, None), (4, True), (16, True)])
def test_too_few_steps_give_no_verdict(steps, connected):
    checks = check_assumptions(Setting(matrix=simulated(lambda x, t: HYPERCUBE[t % 2] @ x, steps)))
    assert checks["connected"].holds is checks["base_rate"].holds is connected


def test_a_change_of_graph_in_a_short_recording_is_no_split():
    checks = check_assumptions(Setting(matrix=simulated(lambda x, t: HYPERCUBE[t // 8] @ x, 16)))
    assert checks["connected"].holds is None


@pytest.mark.parametrize("dimensions, connected", [(3, True), (2, False)])
def test_random_peers_get_their_groups_but_no_block_length(dimensions, connected):
    def average(x, t):
        return (x + x[np.arange(8) ^ 1 << np.random.default_rng(t).integers(dimensions)]) / 2

    checks = check_assumptions(Setting(matrix=simulated(average, 256, workers=8)))
    assert checks["connected"].holds is checks["base_rate"].holds is connected and not checks["tau"].holds


@pytest.mark.parametrize(
    "arguments, message",
    [
        ("--probe my_code --workers 4", "module:function"),
        ("--probe my_code:setup", "--workers"),
        ("--probe my_code:setup --workers 1", "2 to 1024 workers"),
        ("--probe my_code:setup --workers 1000 --steps 100", "up to 16 steps"),
        ("--probe my_code:setup --workers 4 --steps 0", "steps = 0"),
        ("--probe my_code:setup --workers 4 --timeout nan", "positive number"),
        ("--probe my_code:setup --workers 4 --graph paper:100", "8 workers"),
        ("--probe my_code:setup --workers 4 --alpha 0.1", "leave out --alpha"),
        ("--probe my_code:setup --method gt", "leave out --matrix and --method"),
        ("--timeout 5", "only applies to --probe"),
    ],
)
def test_wrong_options_are_rejected_before_any_process_starts(arguments, message):
    with pytest.raises(ConfigError, match=message):
        main(arguments=arguments.split())


def test_ranks_that_do_not_fit_into_memory_are_not_started(monkeypatch):
    monkeypatch.setattr("aldsgd.theory.probe.local_ranks.available_memory", lambda: 2**30)
    with pytest.raises(ConfigError, match="free memory"):
        probe("my_code:setup", 64)


def check_finding(name, result):
    answer = summary(result)
    if name == "correct":
        assert np.array_equal(result.matrices, np.tile(HYPERCUBE, (len(result.matrices) // 2, 1, 1)))
        assert answer["Connected"] == answer["Mean preserved"] == "yes" and "exact" in answer["Consensus"]
    elif name == "disconnecting":
        assert answer["Connected"].startswith("NO, there are 2 groups: {0, 1}, {2, 3}; only the first step")
    elif name == "not_writing_back":
        assert "changes nothing" in answer["Probe"] and answer["Consensus"].startswith("NO")
    elif name == "by_layer":
        weight, bias = result.parts
        assert np.array_equal(weight.matrices[:2], HYPERCUBE) and (bias.matrices == HYPERCUBE[0]).all()
        assert answer["Connected"].startswith("NO, there are 2 groups: {0, 1}, {2, 3}")
    elif name == "push_sum":
        assert result.is_push_sum and not np.allclose(result.matrices.sum(axis=1), 1)
        assert all(answer[line].startswith("yes") for line in ("Connected", "Mean preserved", "Consensus"))
        assert summary(read_first_steps(result, 4))["Mean preserved"].startswith("unknown")
    else:
        assert {"stale": "memory", "compressing": "not linear"}[name] in answer["Probe"]
        assert answer["Connected"].startswith("unknown")


def read_first_steps(result, steps):
    return simulated(lambda x, t: result.matrices[t] @ x, steps)


FINDINGS = ("correct", "disconnecting", "not_writing_back", "stale", "compressing", "push_sum", "by_layer")


def with_forked_ranks(code, *arguments, **environment):
    return warm.run(["-m", "tests.helpers.forked_probe", code, *arguments], ROOT, **environment)


def probing(names, file):
    """Return a program that probes these communicators on four ranks, and pickles the results."""
    return f"""
import os, pathlib, pickle
from aldsgd.theory.probe import probe
results = {{name: probe("{CODE}:" + name, 4, steps=32) for name in {names}}}
if os.environ.get("OMPI_COMM_WORLD_RANK", "1") == "1":
    pathlib.Path({str(file)!r}).write_bytes(pickle.dumps(results))
"""


@pytest.mark.long
def test_findings_with_gloo(tmp_path):
    names = ("correct", "by_layer")  # MPI starts its ranks once for all findings
    done = with_forked_ranks(probing(names, tmp_path / "results"))
    assert (done.returncode, done.stdout) == (0, ""), done.stderr
    results = pickle.loads((tmp_path / "results").read_bytes())
    for name in names:
        check_finding(name, results[name])


@pytest.mark.long
def test_a_whole_training_step_for_gpus_gives_the_matrix_of_its_averaging():
    """Its ranks are spawned, so that torch's compiler is first imported under the simulated GPU."""
    result = probe("tests.helpers.training_script:setup", 2, steps=6, timeout=300)
    assert not result.fault
    np.testing.assert_allclose(result.matrices, np.tile([[0.75, 0.25], [0.25, 0.75]], (6, 1, 1)), atol=1e-6)


@pytest.mark.long
@needs_mpi
def test_findings_with_mpi_and_one_verdict_of_the_command(tmp_path):
    program = [sys.executable, "-c", probing(FINDINGS, tmp_path / "results") + RUN_CHECK]
    options = ["--probe", f"{CODE}:disconnecting", "--graph", "ring", "--steps", "16"]
    done = subprocess.run([*MPIRUN, "-n", "4", *program, *options], cwd=ROOT, capture_output=True, text=True)
    assert done.returncode == 1 and done.stdout.count("Connected:") == 1, done.stderr
    assert "2 of 4 unused: 0-3, 1-2" in done.stdout
    results = pickle.loads((tmp_path / "results").read_bytes())
    for name in FINDINGS:
        check_finding(name, results[name])


@pytest.fixture
def processes(tmp_path, monkeypatch):
    """A function that returns the recorded processes which still run, after giving them a moment to end."""
    monkeypatch.setenv("PROCESS_FOLDER", str(tmp_path))

    def is_running(number):
        try:
            return Path(f"/proc/{number}/stat").read_text().rpartition(")")[2].split()[0] != "Z"
        except OSError:
            return False

    def running():
        numbers, deadline = [path.name for path in tmp_path.iterdir()], time.monotonic() + 5
        assert numbers
        while any(map(is_running, numbers)) and time.monotonic() < deadline:
            time.sleep(0.05)
        return [*filter(is_running, numbers)]

    return running


@pytest.mark.long
@pytest.mark.parametrize(
    "launcher, name, cause",
    [
        ([], "crashing", "rank 1 was ended by signal 6.* at step 2"),
        ([], "holding_the_lock", "rank 0 hangs at step 5.*rank 1 hangs at step 5"),
        ([], "failing_in_a_thread", "rank 1 failed at step 3"),
        pytest.param([*MPIRUN, "-n", "2"], "hanging", "hangs at step 2", marks=needs_mpi),
        pytest.param([*MPIRUN, "-n", "2"], "failing", "rank 1 failed at step 3", marks=needs_mpi),
    ],
)
def test_a_rank_that_fails_or_hangs_ends_the_command(launcher, name, cause, processes):
    options = ["--probe", f"{CODE}:{name}", "--workers", "2", "--timeout", "3" if "hangs" in cause else "60"]
    if launcher:
        done = subprocess.run([*launcher, *CHECK, *options], cwd=ROOT, capture_output=True, text=True, timeout=120)
    else:
        done = with_forked_ranks(RUN_CHECK, *options)
    (error,) = [line for line in done.stderr.splitlines() if line.startswith("error:")]
    assert done.returncode == 2 and re.search(cause, error) and done.stdout == "" and "Traceback" not in done.stderr
    assert "communicators.py, line" in error
    assert processes() == []


@pytest.mark.long
@needs_mpi
@pytest.mark.parametrize("name, step", [("crashing", 2), ("holding_the_lock", 5)])
def test_under_mpirun_a_fault_in_compiled_code_leaves_a_traceback_with_the_step(name, step, processes):
    options = ["--probe", f"{CODE}:{name}", "--timeout", "3"]
    done = subprocess.run([*MPIRUN, "-n", "2", *CHECK, *options], cwd=ROOT, capture_output=True, text=True, timeout=120)
    assert done.returncode != 0 and f"rank 1 at step {step}" in done.stderr and processes() == []


@pytest.mark.long
@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGKILL])
def test_no_rank_outlives_a_stopped_command(number, processes, tmp_path):
    with subprocess.Popen([*CHECK, "--probe", f"{CODE}:hanging", "--workers", "2"], cwd=ROOT) as command:
        while len(os.listdir(tmp_path)) < 6 and command.poll() is None:
            time.sleep(0.1)
        command.send_signal(number)
    assert command.returncode in (130, -signal.SIGKILL) and processes() == []


@pytest.mark.long
@needs_mpi
def test_code_for_mpi_without_mpirun_is_not_said_to_change_nothing(tmp_path):
    code = "from mpi4py import MPI\ndef setup(rank, workers):\n    return lambda x, step: MPI.COMM_WORLD.allreduce(x)"
    (tmp_path / "for_mpi.py").write_text(code)
    options = ["--probe", "for_mpi:setup", "--workers", "2", "--steps", "2"]
    done = with_forked_ranks(RUN_CHECK, *options, PYTHONPATH=str(tmp_path))
    assert done.returncode == 2 and "mpirun -n 2" in done.stderr
