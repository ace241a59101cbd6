"""A script says at once what it will train and how long that takes, and corrects this when it has measured."""

import subprocess
import sys
import time
from pathlib import Path

import pytest

from aldsgd.records.store import RunStore
from experiments import run
from experiments.running import forecast as forecasting
from experiments.running.estimate import HOUR, roughly, run_seconds
from experiments.running.forecast import Forecast, Pace, Stopwatch
from experiments.running.options import Execution
from experiments.running.placement import jobs_of
from experiments.settings import MID, PAPER, SMOKE
from tests.helpers.calling import call

ROOT = Path(__file__).resolve().parents[2]
#: Runs a script until it imports torch, which alone takes longer than a user should wait for the plan.
UNTIL_TORCH = """
import os, runpy, sys

class Finder:
    def find_spec(self, name, *_):
        if name == "torch":
            os._exit(0)

sys.meta_path.insert(0, Finder())
del sys.argv[0]
runpy.run_module(sys.argv[0], run_name="__main__", alter_sys=True)
"""


def printed_before_torch(*words):
    command = [sys.executable, "-c", UNTIL_TORCH, *map(str, words)]
    return subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=True).stdout


def forecast_of(config, how, seeds=1):
    return Forecast(jobs_of([config.but(seed=seed) for seed in range(seeds)], how), how)


@pytest.fixture
def how(tmp_path):
    return Execution(results=str(tmp_path), threads=1, engine="loop")


@pytest.fixture
def clock(monkeypatch):
    now = [0.0]
    monkeypatch.setattr(time, "perf_counter", lambda: now[0])
    return now


def test_the_paper_preset_names_its_time_and_the_cheaper_choices_before_torch_is_loaded(tmp_path):
    folders = "--data", tmp_path, "--results", tmp_path
    said = printed_before_torch("experiments.final_accuracy", "--preset", "paper", *folders)
    assert "0 already complete" in said and "runs to train on the CPU: about " in said and "days) in total" in said
    assert "Cheaper choices" in said


@pytest.mark.long
@pytest.mark.parametrize("script", ["run", "quickstart --preset smoke", "all --preset smoke --only degree_effect"])
def test_a_short_job_gets_its_time_and_no_advice(tmp_path, script):
    said = printed_before_torch(*f"experiments.{script}".split(), "--results", tmp_path)
    assert " to train on the CPU: about " in said and "Cheaper" not in said


@pytest.mark.parametrize(
    ("config", "engine", "step_ms"),
    [(PAPER, "loop", 1223), (PAPER, "auto", 708), (MID, "loop", 83)],
)
def test_the_first_estimate_agrees_with_the_timed_steps(config, engine, step_ms):
    config = config.but(epochs=200, eval_every=200, also=())
    expected = 200 * 391 * step_ms / 1000
    assert run_seconds(config, Execution(engine=engine, threads=1)) == pytest.approx(expected, rel=0.06)


def test_durations_have_two_digits():
    shown = [roughly(seconds) for seconds in (0.2, 700, 5.54 * HOUR, 31234 * HOUR)]
    assert shown == ["1 s", "12 min", "5.5 hours", "31,000 hours (1,300 days)"]


def test_a_measurement_corrects_the_total_and_is_printed_once_a_minute(how, clock, capsys):
    config, steps = MID.but(eval_every=20, also=(), test_images=10), 20 * 391
    forecast = forecast_of(config, how, seeds=4)
    forecast.announce()
    assert "4 runs to train on the CPU: about 44 min" in capsys.readouterr().out
    forecast.measured(config, Pace(0.5, 0, steps))
    assert capsys.readouterr().out == "0.0 % done at 500.0 ms per step: about 4.3 hours left\n"
    clock[0] += 50
    forecast.measured(config, Pace(0.52, 1000, steps))
    assert capsys.readouterr().out == ""
    clock[0] += 50
    forecast.measured(config, Pace(5.0, 1000, steps))
    said = capsys.readouterr().out
    assert "about 42 hours left" in said and "Cheaper choices" in said
    forecast.finished(config)
    assert forecast.seconds() == pytest.approx(3 * 5.0 * steps, rel=0.01) and forecast.share_done() == 0.25


def test_checkpoints_and_jobs_shorten_the_estimate(how, monkeypatch):
    whole = forecast_of(MID, how, seeds=2).seconds()
    monkeypatch.setattr("experiments.running.estimate.cores", lambda: 8)
    side_by_side = Execution(results=how.results, jobs=8, engine="loop")
    assert forecast_of(MID, side_by_side, seeds=2).seconds() == pytest.approx(whole / 2)
    stem = RunStore(how.results).stem(MID.record())
    Path(how.results, "checkpoints", stem, "epoch-000010-step-000003").mkdir(parents=True)
    assert forecast_of(MID, how, seeds=2).seconds() == pytest.approx(0.75 * whole)


def test_no_time_is_invented_for_an_unknown_model(how, capsys):
    forecast_of(SMOKE.but(model="torch.nn:Identity"), how).announce()
    assert capsys.readouterr().out.endswith("the time will be estimated once some steps have been timed\n")


def test_the_stopwatch_leaves_out_the_first_step_and_evaluations(clock):
    paces, evaluating = [], [0.0]
    stopwatch = Stopwatch(100, paces.append, lambda: evaluating[0])
    for step, clock[0], evaluating[0] in ((40, 60.0, 0.0), (41, 62.0, 0.0), (42, 94.0, 30.0), (43, 96.0, 30.0)):
        stopwatch(step)
    assert paces == [Pace(2.0, 44, 100)]


def test_a_short_run_reports_its_speed_after_its_last_step(clock):
    paces = []
    stopwatch = Stopwatch(5, paces.append, lambda: 0.0)
    for step in range(5):
        clock[0] += 0.5
        stopwatch(step)
    assert paces == [Pace(0.5, 5, 5)]


@pytest.mark.long
def test_a_script_prints_the_speed_that_it_measures(tmp_path, monkeypatch):
    monkeypatch.setattr(forecasting, "MEASURE_SECONDS", 0.0)
    ended = call(run, "--epochs", "1", "--model", "logistic", "--results", tmp_path)
    assert ended.code == 0 and " ms per step: about " in ended.out
