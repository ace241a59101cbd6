"""Which engine, and how many jobs and processes, the commands choose."""

import sys
from unittest.mock import patch

import pytest
from torch import nn

from aldsgd.engines import check, choice
from aldsgd.records.store import RunStore
from baselines import discovery
from experiments import run
from experiments.running import estimate, one_run, placement, workloads
from experiments.running.configuration import RunConfig
from experiments.running.interrupted import Layout
from experiments.running.options import Execution, may_use_all_cores
from experiments.running.placement import Job, place
from experiments.settings import MID, PAPER, SMOKE
from tests.helpers.calling import call
from tests.helpers.fused_engine import needs_compiler


def job_of(config, **fields):
    return Job(config, estimate.tabulated_workload(config), **fields)


def expected_engine(job, execution):
    return "fused" if estimate.fused_threads(job.config, execution, job.workload) else execution.engine


@pytest.mark.parametrize(
    ("config", "runs", "cores", "gigabytes", "expected"),
    [
        (PAPER, 1, 1, 64, (1, 1, "fused")),
        (PAPER, 1, 2, 64, (1, 1, "fused")),
        (PAPER, 1, 64, 64, (1, 1, "fused")),
        (PAPER, 2, 8, 64, (2, 1, "fused")),
        (PAPER, 40, 8, 64, (8, 1, "fused")),
        (PAPER, 40, 8, 3, (2, 1, "fused")),
        (PAPER, 40, 2, 0, (1, 1, "fused")),
        (PAPER.but(model="wrn28_10"), 1, 2, 64, (1, 1, "fused")),
        (PAPER.but(precision="float64"), 1, 2, 64, (1, 2, "auto")),
        (PAPER.but(precision="float64"), 1, 6, 64, (1, 2, "auto")),
        (PAPER.but(precision="float64"), 1, 8, 3, (1, 2, "auto")),
        (PAPER.but(virtual=True), 1, 2, 64, (1, 1, "fused")),
        (MID, 1, 2, 64, (1, 1, "fused")),
        (SMOKE, 4, 8, 64, (1, 1, "auto")),
    ],
)
def test_the_cores_are_shared_within_the_memory(config, runs, cores, gigabytes, expected, monkeypatch):
    monkeypatch.delenv("OMP_NUM_THREADS", raising=False)
    monkeypatch.setattr(estimate, "cores", lambda: cores)
    monkeypatch.setattr(placement, "available_memory", lambda: gigabytes * 1e9)
    chosen = place([job_of(config.but(seed=seed)) for seed in range(runs)], Execution(all_cores=True))
    found = {(each.processes, expected_engine(job_of(config), each)) for each in chosen.by_key.values()}
    assert [(chosen.common.jobs, *each) for each in found] == [expected]


def test_a_custom_method_is_not_spread():
    with patch.dict(discovery.VARIANTS), patch.dict(discovery._OWN):  # loading a method registers its label
        assert job_of(MID).can_be_spread and not job_of(MID.but(method="baselines.dpsgd:DPSGD")).can_be_spread


def test_options_variables_and_other_scripts_turn_it_off(monkeypatch):
    variables = "OMP_NUM_THREADS", "MKL_NUM_THREADS", "WORLD_SIZE"
    for name in variables:
        monkeypatch.delenv(name, raising=False)
    assert not may_use_all_cores([])
    monkeypatch.setitem(sys.modules, "__main__", run)
    assert may_use_all_cores(["engine"])
    assert not may_use_all_cores(["jobs"]) and not may_use_all_cores(["threads"])
    for name in variables:
        monkeypatch.setenv(name, "1")
        assert not may_use_all_cores([])
        monkeypatch.delenv(name)
    for execution in (Execution(engine="loop"), Execution(device="cuda", all_cores=True)):
        assert place([job_of(MID)], execution).of(MID) == execution


@pytest.mark.parametrize("engine", ["auto", "loop", "stacked", "fused"])
def test_a_resumed_run_keeps_its_engine_unless_the_user_names_one(engine):
    jobs = [job_of(MID, engine=engine)]
    assert place(jobs, Execution()).of(MID).engine == engine
    assert place(jobs, Execution(engine="compiled")).of(MID).engine == "compiled"


def test_a_custom_model_is_judged_by_its_operations():
    counted = workloads.measure_workload(RunConfig(model=f"{__name__}:linear"), Execution())
    assert (counted.samples, counted.fusable) == (1438, False)
    assert counted.sample_ms == pytest.approx(3 * 2 * 64 * 10 * 1000 / choice.OPERATIONS_PER_SECOND)


@pytest.mark.parametrize("model, engine", [("narrow", "auto"), ("wide", "fused")])
def test_a_long_run_with_narrow_convolutions_chooses_its_own_engine(model, engine):
    config = RunConfig(model=f"{__name__}:{model}", epochs=100_000)
    job = Job(config, workloads.measure_workload(config, Execution()))
    assert expected_engine(job, Execution(threads=1)) == engine


def narrow(channels=6):
    return nn.Sequential(nn.Conv2d(1, channels, 3), nn.ReLU(), nn.Flatten(), nn.Linear(36 * channels, 10))


def wide():
    return narrow(16)


def linear():
    return nn.Sequential(nn.Flatten(), nn.Linear(64, 10))


def test_a_model_that_the_named_engine_cannot_run_is_rejected(tmp_path):
    ended = call(run, "--model", "mlp", "--engine", "fused", "--results", tmp_path)
    assert ended.refused and "the fused engine cannot run a model without convolutions" in ended.err


@needs_compiler
@pytest.mark.long
@pytest.mark.parametrize("epochs, engine", [(20, "loop"), (22, "fused")])
def test_the_timed_speed_of_a_built_in_model_decides_on_the_fused_engine(epochs, engine):
    """Its operations on the small digits alone would suggest a run of two seconds."""
    trainer = one_run.prepare(RunConfig(model="resnet_small", epochs=epochs), Execution())
    trainer.choose_engine()
    assert trainer.workers.engine == engine


@needs_compiler
@pytest.mark.parametrize("cause", ["needs a C++ compiler", "failed its self-check"])
@pytest.mark.long
def test_a_failing_engine_costs_one_line_and_gives_the_result_of_plain_pytorch(cause, tmp_path, monkeypatch):
    monkeypatch.setattr(choice, "SHORT_SECONDS", 0.0)
    monkeypatch.setattr(choice, "FUSED_SECONDS", 0.0)
    if "compiler" in cause:
        monkeypatch.setenv("CXX", "no-such-compiler")
        monkeypatch.setenv("ALDSGD_CACHE", str(tmp_path))
    else:
        monkeypatch.setattr(check, "tolerance_of", lambda precision: 1e-30)
        monkeypatch.setattr(check, "MARGIN", 0)
    options = "--model cnn --epochs 1 --train-images 256 --results".split()
    ended = call(run, *options, tmp_path / "auto")
    [line] = ended.err.splitlines()
    assert ended.code == 0 and line.startswith(f"warning: the fused engine {cause}")
    assert line.endswith("this run continues with the loop engine")
    call(run, *options, tmp_path / "loop", "--engine", "loop")
    [fallen_back], [plain] = (RunStore(tmp_path / name).runs() for name in ("auto", "loop"))
    assert fallen_back.meta["extra"]["engine"] == "loop"
    for column in ("train_loss", "mean_accuracy", "averaged_loss"):
        assert fallen_back.final[column] == plain.final[column]


@pytest.mark.parametrize(
    ("layout", "left", "runs", "cores", "expected"),
    [
        (Layout(2, 1), 0.5, 8, 2, (1, 2, 1)),
        (Layout(2, 1), 0.5, 8, 8, (4, 2, 1)),
        (Layout(4, 2), 1e-9, 1, 8, (1, 4, 2)),
        (Layout(1, 1), 0.5, 1, 8, (1, 1, 1)),
        (Layout(8, 1), 0.5, 1, 2, (1, 1, 2)),
    ],
)
def test_a_resumed_run_keeps_its_processes_and_threads_if_they_fit(layout, left, runs, cores, expected, monkeypatch):
    monkeypatch.delenv("OMP_NUM_THREADS", raising=False)
    monkeypatch.setattr(estimate, "cores", lambda: cores)
    monkeypatch.setattr(placement, "available_memory", lambda: 64e9)
    jobs = [job_of(PAPER, left=left, engine="fused", layout=layout)]
    jobs += [job_of(PAPER.but(seed=seed)) for seed in range(1, runs)]
    chosen = place(jobs, Execution(all_cores=True))
    assert (chosen.common.jobs, chosen.of(PAPER).processes, chosen.of(PAPER).threads) == expected
