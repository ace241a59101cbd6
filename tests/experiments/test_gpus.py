"""Which GPUs a command takes, how it shares them, and what it says about those that cannot work or stay idle."""

import os
import re
import subprocess
import sys
import warnings
from functools import partial
from pathlib import Path
from types import SimpleNamespace
from unittest.mock import patch

import pytest
import torch
from hypothesis import given, settings
from hypothesis import strategies as st

from aldsgd import DPSGD, ConfigError, load, train
from aldsgd.graphs import ring
from aldsgd.support import visible_gpus
from aldsgd.support.visible_gpus import VISIBLE, allowed_gpus, machine_gpu_count
from aldsgd.workers.precision import prepare_device
from experiments import all as all_experiments
from experiments import paper_grid, quickstart, run, sparsity
from experiments.cli.study_command import run_study
from experiments.running import estimate
from experiments.running.default_device import with_chosen_gpus
from experiments.running.forecast import Forecast
from experiments.running.gpu_schedule import GpuSchedule
from experiments.running.gpus import check_gpus
from experiments.running.options import Execution
from experiments.running.placement import Job, jobs_of, place
from experiments.settings import CPU, PAPER, SMOKE
from tests.helpers.calling import call
from tests.helpers.pretended_gpu import pretended

ROOT = Path(__file__).resolve().parents[2]


@pytest.fixture(autouse=True)
def plain_environment(monkeypatch):
    for name in [VISIBLE, *(name for name in os.environ if name.startswith("SLURM_"))]:
        monkeypatch.delenv(name, raising=False)


def set_variables(monkeypatch, text):
    for assignment in text.split():
        monkeypatch.setenv(*assignment.split("="))


def install_gpus(monkeypatch, folder, count):
    """Give the machine device files, which are all that a command looks at before it loads torch."""
    for name in ("ctl", "-uvm", *range(count)):
        (folder / f"nvidia{name}").touch()
    monkeypatch.setattr(visible_gpus, "_DEVICE_FILES", folder)
    monkeypatch.setenv("PATH", str(folder))


def working_cuda(monkeypatch, count):
    monkeypatch.setattr(torch.cuda, "is_available", lambda: True)
    monkeypatch.setattr(torch.cuda, "device_count", lambda: count)
    monkeypatch.setattr(torch.cuda, "get_arch_list", list)
    monkeypatch.setattr(torch.cuda, "get_device_properties", lambda number: SimpleNamespace(total_memory=80e9))


def chosen(execution):
    check_gpus(execution)
    with warnings.catch_warnings():
        warnings.filterwarnings("ignore", ".* no state from nvidia-smi")
        return with_chosen_gpus([], execution)


def failing_cuda(monkeypatch, error):
    def start():
        raise error

    monkeypatch.setattr(torch.cuda, "is_available", lambda: False)
    monkeypatch.setattr(torch.cuda, "device_count", lambda: 8)  # NVML counts them all the same
    monkeypatch.setattr(torch.cuda, "init", start)
    monkeypatch.setattr(torch.version, "cuda", "13.0")


@pytest.mark.parametrize(
    ("variables", "count", "expected"),
    [
        ("", 3, "0 1 2"),
        (f"{VISIBLE}=5,2", 8, "5 2"),
        (f"{VISIBLE}=GPU-8932f937,GPU-6b4e,", 8, "GPU-8932f937 GPU-6b4e"),
        (f"{VISIBLE}=MIG-c6d4f1ef", 1, "MIG-c6d4f1ef"),
        (f"{VISIBLE}=1,-1,2", 8, "1"),
        (f"{VISIBLE}=", 8, ""),
        (f"{VISIBLE}=NoDevFiles", 8, ""),
        (f"{VISIBLE}=0,1", 0, ""),
        (f"SLURM_JOB_ID=1 SLURM_JOB_GPUS=4,5 {VISIBLE}=0,1", 2, "0 1"),
        ("SLURM_JOB_ID=1 SLURM_JOB_GPUS=4,5", 2, "0 1"),
        ("SLURM_JOB_ID=1 SLURM_JOB_GPUS=4,5", 8, "4 5"),
        ("SLURM_JOB_ID=1 SLURM_JOB_GPUS=4,5 SLURM_STEP_GPUS=5", 8, "5"),
        ("SLURM_JOB_ID=1", 8, ""),
    ],
)
def test_the_environment_limits_the_gpus(monkeypatch, variables, count, expected):
    set_variables(monkeypatch, variables)
    assert allowed_gpus(count) == expected.split()


def test_gpus_are_counted_by_their_device_files_or_else_by_nvidia_smi(monkeypatch, tmp_path):
    install_gpus(monkeypatch, tmp_path, 0)
    assert machine_gpu_count() == 0
    program = tmp_path / "nvidia-smi"
    program.write_text("#!/bin/sh\necho 'GPU 0: A100 (UUID: GPU-1)\n  MIG 1g.5gb Device 0:\nGPU 1: A100'")
    program.chmod(0o755)
    assert machine_gpu_count() == 2
    install_gpus(monkeypatch, tmp_path, 11)
    assert machine_gpu_count() == 11


@pytest.mark.parametrize(("wanted", "expected"), [("all", ("GPU-c", "GPU-a", "GPU-b")), (2, ("GPU-c", "GPU-a"))])
def test_the_option_takes_the_first_of_the_visible_gpus(monkeypatch, wanted, expected):
    working_cuda(monkeypatch, 3)
    monkeypatch.setenv(VISIBLE, "GPU-c,GPU-a,GPU-b")
    execution = chosen(Execution(gpus=wanted))
    assert (execution.device, execution.gpu_names) == ("cuda", expected)


WRN = PAPER.but(dataset="cifar100", model="wrn28_10_authors", precision="float32")


def placed(configs, gpus):
    jobs = [Job(config.but(seed=seed), estimate.tabulated_workload(config)) for seed, config in enumerate(configs)]
    return place(jobs, Execution(gpus="all", gpu_names=tuple(map(str, range(gpus)))))


@pytest.mark.parametrize(
    ("config", "runs", "gpus", "gigabytes", "at_once", "processes"),
    [
        (SMOKE, 1, 8, 80, 1, 1),
        (SMOKE, 16, 8, 80, 8, 1),
        (PAPER, 1, 8, 80, 1, 1),
        (PAPER, 6, 8, 80, 6, 1),
        (WRN, 1, 1, 80, 1, 1),
        (WRN, 1, 16, 80, 1, 8),
        (WRN, 1, 7, 80, 1, 4),
        (WRN, 7, 8, 80, 7, 1),
        (WRN, 7, 8, 8, 1, 8),
        (WRN.but(graph="ring", workers=12), 1, 8, 80, 1, 6),
        (WRN.but(virtual=True), 3, 8, 8, 3, 1),
    ],
)
def test_a_run_is_spread_only_if_that_is_faster_or_it_needs_the_memory(
    monkeypatch, config, runs, gpus, gigabytes, at_once, processes
):
    monkeypatch.setattr("experiments.running.gpus.free_gpu_memory", lambda _: [1e9 * gigabytes] * gpus)
    monkeypatch.setattr(estimate, "gpu_step_ms", lambda model, *_: 135.0 if "wrn" in model else 2.75)
    placement = placed([config] * runs, gpus)
    assert (placement.common.jobs, {each.processes for each in placement.by_key.values()}) == (at_once, {processes})
    names = [name for group in placement.gpu_groups() for name in group]
    assert len(set(names)) == len(names) >= at_once * processes


@settings(max_examples=25, deadline=None)
@given(st.lists(st.sampled_from([SMOKE, PAPER, WRN, WRN.but(precision="tf32")]), min_size=1, max_size=9))
def test_more_gpus_are_never_slower(configs):
    with patch("experiments.running.gpus.free_gpu_memory", lambda _: [80e9] * 9):
        seconds = [placed(configs, gpus).seconds() for gpus in range(1, 10)]
    assert seconds == sorted(seconds, reverse=True)


def simulate_schedule(groups, runs, bad_gpus, bad_runs, order):
    """Return the runs that succeed, those that fail for good, and each attempt's GPUs. ``order`` picks what ends."""
    places, busy, done, failed, attempts = [], {}, [], [], []

    def add(variables):
        places.append(variables[VISIBLE].split(","))
        return len(places) - 1

    pool = SimpleNamespace(waiting=[[run] for run in reversed(range(runs))], add=add, discard=lambda place: None)
    schedule = GpuSchedule(pool, groups)
    while pool.waiting or busy:
        for idle in set(range(len(places))) - busy.keys():
            if task := schedule.take(idle):
                busy[idle] = task
        in_use = [gpu for each in busy for gpu in places[each]]
        assert busy and len(set(in_use)) == len(in_use)
        ended = order.choice(sorted(busy))
        task = busy.pop(ended)
        attempts.append(places[ended])
        error = "CUDA error" if task[0] in bad_runs or bad_gpus & set(places[ended]) else None
        if not schedule.finish(task, error, may_retry=True):
            (failed if error else done).extend(task)
    return done, failed, attempts


@settings(max_examples=100, derandomize=True, deadline=None)
@given(st.integers(1, 8), st.integers(1, 20), st.booleans(), st.sets(st.integers(0, 19)), st.randoms(), st.data())
def test_one_bad_gpu_costs_no_run_and_bad_runs_cost_no_gpu(gpus, runs, spread, bad_runs, order, data):
    names = list(map(str, range(gpus)))
    groups = [names] if spread else [[name] for name in names]
    done, failed, _ = simulate_schedule(groups, runs, set(), bad_runs, order)
    assert sorted(done + failed) == list(range(runs)) and set(failed) == bad_runs & set(range(runs))
    if gpus > 1:
        bad = data.draw(st.sampled_from(names))
        done, failed, attempts = simulate_schedule(groups, runs, {bad}, set(), order)
        assert sorted(done) == list(range(runs)) and attempts.count([bad]) <= 1


TOO_OLD = RuntimeError("The NVIDIA driver on your system is too old (found version 12080). Please update")


@pytest.mark.parametrize(
    ("error", "variables", "words"),
    [
        (TOO_OLD, "", ["CUDA 12.8", "580", "whl/cu126"]),
        (TOO_OLD, "PYTORCH_NVML_BASED_CUDA_CHECK=1", ["580"]),
        (RuntimeError("Found no NVIDIA driver on your system. Please check"), "", ["no NVIDIA driver"]),
        (AssertionError("Torch not compiled with CUDA enabled"), "", ["without CUDA", "pip install"]),
        (RuntimeError("No CUDA GPUs are available"), f"{VISIBLE}=9", [VISIBLE]),
        (RuntimeError("No CUDA GPUs are available"), "SLURM_JOB_ID=1", ["--gpus-per-node"]),
        (RuntimeError("Error 802: system not yet initialized"), "", ["802", "nvidia-smi"]),
    ],
)
@pytest.mark.parametrize("option", ["--gpus=all", "--device=cuda"])
def test_a_gpu_that_cannot_work_is_explained(monkeypatch, tmp_path, error, variables, words, option):
    failing_cuda(monkeypatch, error)
    set_variables(monkeypatch, variables)
    ended = call(run, option, "--results", tmp_path)
    assert ended.refused and ended.out == "" and all(word in ended.err for word in words)


def install_nvidia_smi(monkeypatch, folder, *, capability="8.0", listing="GPU 0: A100"):
    answers = f"*compute_cap*) echo {capability};; *) echo '{listing}';;"
    install_gpus(monkeypatch, folder, 0)
    (folder / "nvidia-smi").write_text(f'#!/bin/sh\ncase "$1" in {answers} esac')
    (folder / "nvidia-smi").chmod(0o755)


@pytest.mark.parametrize(
    ("error", "capability", "builds"),
    [
        (TOO_OLD, "9.0", ["cu126"]),
        (TOO_OLD, "12.0", []),
        (AssertionError("Torch not compiled with CUDA enabled"), "7.0", ["cu126"]),
        (AssertionError("Torch not compiled with CUDA enabled"), "12.0", ["cu130"]),
    ],
)
def test_the_advised_build_fits_the_card_and_the_driver(monkeypatch, tmp_path, error, capability, builds):
    failing_cuda(monkeypatch, error)
    install_nvidia_smi(monkeypatch, tmp_path, capability=capability)
    with pytest.raises(ConfigError) as raised:
        chosen(Execution(gpus="all"))
    assert re.findall(r"whl/(\w+)", str(raised.value)) == builds


@pytest.mark.parametrize(
    ("visible", "expected"),
    [(None, None), ("MIG-a,MIG-b", None), ("1", None), ("GPU-y", None), ("MIG-b", ("MIG-b",)), ("0", ("0",))],
)
def test_several_mig_slices_are_rejected_instead_of_staying_idle(monkeypatch, tmp_path, visible, expected):
    slices = "".join(f"\n  MIG 1g.5gb Device {k}: (UUID: MIG-{name})" for k, name in enumerate("ab"))
    install_nvidia_smi(monkeypatch, tmp_path, listing=f"GPU 0: A100 (UUID: GPU-x)\nGPU 1: A100 (UUID: GPU-y){slices}")
    working_cuda(monkeypatch, 1)
    set_variables(monkeypatch, f"{VISIBLE}={visible}" if visible else "")
    if expected:
        assert chosen(Execution(gpus="all")).gpu_names == expected
    else:
        with pytest.raises(ConfigError, match="MIG"):
            chosen(Execution(gpus="all"))


def test_on_rocm_gpus_are_chosen_by_the_variable_that_each_process_gets(monkeypatch):
    working_cuda(monkeypatch, 2)
    monkeypatch.setattr(torch.version, "hip", "7.0.0")
    monkeypatch.setenv(VISIBLE, "2,3")
    assert chosen(Execution(gpus="all")).gpu_names == ("2", "3")
    monkeypatch.setenv("HIP_VISIBLE_DEVICES", "2,3")
    with pytest.raises(ConfigError, match="HIP_VISIBLE_DEVICES"):
        chosen(Execution(gpus="all"))


STUDY_SCRIPT = SimpleNamespace(__name__="sparsity", main=partial(run_study, sparsity.STUDY, ""))
QUICKSTART = SimpleNamespace(__name__="quickstart", main=quickstart.run_quickstart)


@pytest.mark.parametrize("script", [all_experiments, paper_grid, STUDY_SCRIPT, QUICKSTART])
def test_every_command_says_it_before_anything_else(monkeypatch, tmp_path, script):
    failing_cuda(monkeypatch, TOO_OLD)
    ended = call(script, "--gpus", "all", "--preset", "smoke", "--results", tmp_path)
    assert ended.refused and ended.out == "" and "too old" in ended.err


@pytest.mark.parametrize(
    ("options", "variables", "cause"),
    [
        ("--gpus 3", "", "has 2 GPUs"),
        ("--gpus 3", f"{VISIBLE}=4,5", f"{VISIBLE}=4,5"),
        ("--gpus 2", "SLURM_JOB_ID=1 SLURM_JOB_GPUS=1", "Slurm job has 1 GPU"),
        ("--gpus all", "SLURM_JOB_ID=1", "Slurm job has no GPUs"),
        ("--device cuda:2", "", "2 GPUs"),
        ("--device cuda:first", "", "cuda:1"),
        ("--device gpu", "", "cuda"),
        ("--device cuda:0,1", "", "--gpus"),
        ("--gpus 0", "", "all or a number"),
        ("--gpus 0,1", "", VISIBLE),
        ("--gpus 1.5", "", "all or a number"),
        ("--gpus 2 --jobs 4", "", "--jobs"),
        ("--gpus 2 --device cpu", "", "--device cpu"),
        ("--gpus 2 --device cuda:1", "", "--device cuda:1"),
        ("--gpus all", "WORLD_SIZE=2", "launcher"),
        ("--gpus all", "TORCHELASTIC_RUN_ID=1", "launcher"),
    ],
)
def test_impossible_requests_are_rejected(monkeypatch, tmp_path, options, variables, cause):
    working_cuda(monkeypatch, 2)
    set_variables(monkeypatch, variables)
    ended = call(run, *options.split(), "--results", tmp_path)
    assert ended.refused and ended.out == "" and cause in ended.err


@pytest.mark.parametrize(
    ("config", "options", "gpus", "variables", "expected"),
    [
        (PAPER, {}, 8, "", ["8 idle GPUs", "--device cuda", "--gpus all"]),
        (PAPER, {}, 8, f"{VISIBLE}=3", ["1 idle GPU,", "--device cuda"]),
        (PAPER, {"engine": "fused"}, 1, "", ["--device cuda and leave out --engine fused"]),
        (CPU.but(epochs=40), {"threads": 1, "engine": "loop"}, 1, "", ["--device cuda"]),  # 90 s
        (PAPER, {}, 8, "WORLD_SIZE=2", ["--device cuda"]),
        (PAPER, {"device": "cuda"}, 8, "", ["1 of the 8", "--gpus all"]),
        (PAPER, {"gpus": "all"}, 3, "", ["1 of the 3", "not be faster"]),
        (PAPER, {"device": "cuda"}, 1, "", []),
        (PAPER, {"gpus": 1}, 8, "", []),
        (PAPER, {}, 8, "SLURM_JOB_ID=1", []),
        (PAPER, {}, 0, "", []),
        (SMOKE, {}, 8, "", []),
    ],
)
def test_a_long_job_mentions_idle_gpus(monkeypatch, tmp_path, capsys, config, options, gpus, variables, expected):
    install_gpus(monkeypatch, tmp_path, gpus)
    set_variables(monkeypatch, variables)
    how = Execution(results=str(tmp_path), **options)
    Forecast(jobs_of([config], how), with_chosen_gpus([], how)).announce()
    lines = capsys.readouterr().out.splitlines()
    notes = [line for line in lines if line.startswith("note:")]
    assert notes == (lines[1:2] if expected else []) and all(word in notes[0] for word in expected)


@pytest.mark.long
def test_listing_runs_needs_neither_a_gpu_nor_torch(tmp_path):
    program = (
        "import runpy, sys; sys.modules['torch'] = None; "
        "runpy.run_module('experiments.all', run_name='__main__', alter_sys=True)"
    )
    options = "--only main_result --preset paper --list --gpus 4 --results".split()
    done = subprocess.run([sys.executable, "-c", program, *options, tmp_path], cwd=ROOT, capture_output=True, text=True)
    assert done.returncode == 0 and "on 4 x NVIDIA H200" in done.stdout, done.stderr


def test_only_commands_turn_off_the_kernels_that_need_a_compiler():
    triton = torch.backends.python_native.triton
    triton.enabled = True
    with pretended():
        data = load("digits").subset(16, 8)
        train(
            DPSGD(ring(4)),
            lambda: torch.nn.Sequential(torch.nn.Flatten(), torch.nn.Linear(64, 10)),
            data,
            epochs=1,
            batch=4,
            device="cuda",
        )
        assert triton.enabled
        prepare_device("cuda", deterministic=False)
    assert not triton.enabled
