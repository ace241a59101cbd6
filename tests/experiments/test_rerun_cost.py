"""The time of missing runs is known before they start: in --list, in the hints, in the guide, and for this machine."""

import csv
import re
import statistics
import time
from pathlib import Path

import pytest

from aldsgd.records.listings import MissingRuns, write_experiment
from aldsgd.records.store import RunStore
from aldsgd.training.trainer import Trainer
from experiments import main_result, paper_grid, quickstart
from experiments.cli.run_lists import lacking_runs
from experiments.report.missing import require_log
from experiments.running import estimate, timing
from experiments.running.cost import ONE_GPU, describe_cost, format_costs
from experiments.running.estimate import HOUR, roughly, run_seconds
from experiments.running.options import Execution
from experiments.running.placement import jobs_of
from experiments.settings import CPU, MID, PAPER, SMOKE
from paper_tables import table
from tests.helpers.calling import call
from tests.helpers.made_up_runs import write_run
from tests.helpers.pretended_gpu import NAME, pretended
from tests.helpers.studies import grid, run_study

RESULTS = Path(__file__).resolve().parents[2] / "results"
WRN = PAPER.but(dataset="cifar100", model="wrn28_10_authors")


@pytest.fixture
def benchmark(monkeypatch, tmp_path):
    """Replace the times of the reference GPU by round numbers."""
    rows = [
        ("resnet50_narrow", "float32", "triton, captured", 3, "NVIDIA H200"),
        ("resnet50_narrow", "float32", "streams, captured", 9, "NVIDIA H200"),
        ("resnet50_narrow", "float32", "plain", 90, "NVIDIA H200"),
        ("resnet50_narrow", "float32", "peer", 1, "NVIDIA H200"),
        ("resnet50_narrow", "float32", "triton, captured", 50, "another card"),
        ("wrn28_10_authors", "float32", "streams, captured", 120, "NVIDIA H200"),
        ("wrn28_10_authors", "tf32", "streams, captured", 30, "NVIDIA H200"),
        ("wrn28_10_authors", "bf16", "streams, captured", "", "NVIDIA H200"),
    ]
    with open(path := tmp_path / "gpu.csv", "w", newline="") as file:
        header = "what workers batch model precision path ms device".split()
        csv.writer(file).writerows([header, *(("step", 8, 16, *row) for row in rows)])
    monkeypatch.setattr(estimate, "GPU_BENCHMARK", path)
    monkeypatch.setattr(estimate, "_timed_steps", estimate._timed_steps.__wrapped__)


@pytest.mark.parametrize(
    ("config", "options", "ms"),
    [
        (PAPER, {}, 3),
        (PAPER, {"deterministic": True}, 9),
        (PAPER, {"engine": "streams"}, 9),
        (PAPER, {"engine": "loop"}, 90),
        (WRN, {}, 120),
        (WRN.but(precision="tf32"), {}, 30),
        (WRN.but(precision="bf16"), {}, 120),
        (WRN.but(model="wrn28_10", precision="tf32"), {}, 30),
    ],
)
def test_a_step_on_a_gpu_takes_what_the_benchmark_has_timed(benchmark, config, options, ms):
    seconds = estimate.step_seconds(config, Execution(device="cuda", **options), estimate.tabulated_workload(config))
    assert 1000 * seconds == pytest.approx(ms)


def test_the_estimate_agrees_with_the_recorded_run_that_had_its_gpu_to_itself():
    (run,) = RunStore(RESULTS).found({"af096055de5d"}).values()
    assert run_seconds(PAPER, ONE_GPU) == pytest.approx(run.meta["extra"]["seconds_total"], rel=0.25)


def test_the_estimate_for_preset_mid_agrees_with_the_recorded_runs():
    runs = RunStore(RESULTS).found({config.key for *_, config in grid("mid")}).values()
    fused = [run.meta["extra"]["seconds_total"] for run in runs if run.meta["extra"]["engine"] == "fused"]
    assert run_seconds(MID, Execution(threads=1, engine="fused")) == pytest.approx(statistics.median(fused), rel=0.25)


def test_a_hint_names_the_devices_the_datasets_and_the_first_seed(benchmark):
    configs = [config.but(seed=seed) for config in (PAPER, WRN) for seed in range(3)]
    resnet, wrn = (5 + 78_125 * ms / 1000 * (1 + 2 * 40 * 9 * 10_000 / 3 / 10**7) for ms in (3, 120))
    parts = [roughly(seconds) for seconds in (3 * resnet, 3 * wrn, resnet + wrn, 2 * (resnet + wrn))]
    on_gpu, on_cpu = describe_cost(configs + configs).split(", or ")
    assert on_gpu == (
        f"Training takes about {roughly(3 * (resnet + wrn))} on one NVIDIA H200 "
        "(CIFAR-10: {}; CIFAR-100: {}; seed 0: {}; other seeds: {})".format(*parts)
    )
    assert on_cpu.endswith("days) on one CPU core.")
    assert describe_cost([WRN.but(seed=seed) for seed in range(4)], Execution(gpus=4)) == (
        f"Training takes about {roughly(wrn)} on 4 x NVIDIA H200 (seed 0: {roughly(wrn)}; other seeds: {roughly(wrn)})."
    )


@pytest.mark.parametrize(("config", "execution"), [(CPU, None), (MID, Execution(threads=1))])
def test_a_command_that_stays_on_the_cpu_gets_no_time_for_a_gpu(config, execution):
    assert re.fullmatch(r"Training takes about \d+ \w+ on one CPU core\.", describe_cost([config], execution))


def test_no_time_is_invented_for_a_custom_model_or_an_untimed_precision(benchmark):
    custom = [SMOKE, SMOKE.but(model="torch.nn:Identity")]
    assert describe_cost(custom) == "" and "unknown" in format_costs({"all": custom}, Execution())
    assert "not been timed in bf16" in format_costs({"all": [WRN.but(precision="bf16")]}, ONE_GPU)
    assert "not been timed" not in format_costs({"all": [WRN.but(precision="tf32")]}, ONE_GPU)


def test_list_and_show_count_only_the_missing_runs(tmp_path):
    done, *missing = [run.config for run in main_result.STUDY.planned_runs("mid", seeds=[0])]
    write_run(tmp_path, done, [0.5] * 8)
    expected = roughly(sum(run_seconds(config, ONE_GPU) for config in missing))
    words = "--preset", "mid", "--seeds", "0", "--device", "cuda", "--results", tmp_path
    listed = run_study(main_result, *words, "--list").out
    assert re.search(rf"on one NVIDIA H200\n +total +{len(missing)} +{expected}\n", listed)
    assert f"about {expected} on one NVIDIA H200" in run_study(main_result, *words, "--show").out


@pytest.mark.long
def test_the_table_of_the_guide_agrees_with_the_list_of_the_grid():
    guide, listed = table("rerun_cost", RESULTS), call(paper_grid, "--list", "--device", "cuda").out
    lines = grid("paper")
    missing = [config for *_, config in lacking_runs(lines, [str(RESULTS)])]
    counts = [int(str(guide.cell("all six", column))) for column in ("recorded", "missing")]
    assert counts == [len(lines) - len(missing), len(missing)]
    hours = sum(run_seconds(config, ONE_GPU) for config in missing) / HOUR
    assert guide.cell("all six", "hours for the missing runs").value == pytest.approx(hours)
    assert re.search(rf"total +{len(missing)} +{re.escape(roughly(hours * HOUR))}", listed)


@pytest.mark.long
def test_the_cheapest_rerun_of_the_guide_is_that_of_its_command():
    listed = call(paper_grid, "--list", "--device", "cuda", "--dataset", "cifar10", "--seeds", "0").out
    guide, row = table("rerun_cost", RESULTS), "all six, CIFAR-10, seed 0"
    seconds = guide.cell(row, "hours for the missing runs").value * HOUR
    assert re.search(rf"total +{guide.cell(row, 'missing')} +{re.escape(roughly(seconds))}", listed)


def test_an_error_for_missing_runs_gives_their_time(tmp_path):
    with pytest.raises(MissingRuns, match=r"hours on one NVIDIA H200.* --preset paper --data DIR --results "):
        require_log("main_result", tmp_path, "paper")
    write_experiment(tmp_path, "other", "smoke", [("D-PSGD", 0, SMOKE.record())])
    cost = describe_cost(run.config for run in quickstart.STUDY.planned_runs("cpu"))
    with pytest.raises(MissingRuns, match=f"{re.escape(cost)} To train .* experiments.quickstart --preset cpu"):
        table("quickstart", tmp_path)


@pytest.fixture
def slow_machine(monkeypatch):
    """Let the real steps and evaluations count as 0.5 s a step and 1 ms a sample, and the first ones as much longer."""
    now, train_epoch, record = [0.0], Trainer.train_epoch, Trainer.record

    def timed_epoch(trainer, epoch):
        now[0] += 0.5 * trainer.steps + 100 * (epoch == 0)
        return train_epoch(trainer, epoch)

    def timed_record(trainer, epoch, losses):
        now[0] += 0.001 * 9 * len(trainer.data.test_inputs) + 100 * (epoch == 1)
        return record(trainer, epoch, losses)

    monkeypatch.setattr(timing, "time", type(time)("time"))
    monkeypatch.setattr(timing.time, "perf_counter", lambda: now[0], raising=False)
    monkeypatch.setattr(Trainer, "train_epoch", timed_epoch)
    monkeypatch.setattr(Trainer, "record", timed_record)
    monkeypatch.setattr(timing, "SECONDS", 0.0)
    monkeypatch.setattr(timing, "prepare_device", lambda *_: None)  # it changes torch for good


def test_measured_times_replace_the_estimate_for_each_precision(slow_machine, tmp_path, capsys):
    config = MID.but(model="logistic", split="dirichlet", dirichlet_alpha=0.1, min_shard=500)
    execution = Execution(threads=1, data=str(tmp_path / "absent"))
    configs = [config, config.but(seed=1), config.but(precision="float64")]
    placement, _ = timing.measure_placement(jobs_of(configs, execution), execution)
    seconds = 0.3 + 20 * 391 * 0.5 + 9 * (19 * 2000 + 3 * 10_000) * 0.001
    assert list(placement.durations.values()) == pytest.approx([seconds] * 3)
    printed = capsys.readouterr().out
    assert printed.count("500.0 ms per step") == 2 and "logistic (cifar10, float64) on 1 CPU core" in printed


@pytest.mark.long
@pytest.mark.parametrize("device", ["--device=cuda", "--gpus=1"])
def test_measuring_names_the_users_card_and_stores_nothing(slow_machine, tmp_path, device):
    with pretended():
        ended = call(
            paper_grid,
            "--preset",
            "smoke",
            "--only",
            "main_result",
            "--seeds",
            0,
            "--measure",
            device,
            "--results",
            tmp_path,
        )
    run = 5 + 4 * 0.5 + 9 * 2 * 64 * 0.001
    assert ended.code == 0 and re.search(rf"on one {NAME}\n +total +5 +{roughly(5 * run)}\n", ended.out), ended.out
    assert "H200" not in ended.out.replace(NAME, "") and not list(tmp_path.iterdir())
