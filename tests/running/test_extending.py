"""An extended run equals an uninterrupted run with the same schedule, bit for bit."""

import pickle
import shutil
import subprocess

import pytest
import torch

from aldsgd import ALDSGD, DPSGD, MATCHA, ConfigError, GradientTracking, extend, load, train
from aldsgd.graphs import ring
from aldsgd.records.store import RunStore
from aldsgd.records.writer import CLOCK_COLUMNS
from experiments import run
from experiments.running import one_run
from tests.helpers.calling import SHORT, call, files
from tests.helpers.launched import launch

SCHEDULE = (*SHORT, "--train-images", "256", "--lr", "0.1", "--lr-drops", "1:0.5", "3:0.5")


def outcome(folder, epochs):
    """Return the key, the log without its clocks, and the final models of the run with so many epochs."""
    [found] = [each for each in RunStore(folder).runs() if each.config["epochs"] == epochs]
    log = found.rows.drop(columns=list(CLOCK_COLUMNS)).to_csv()
    weights = {path.name: path.read_bytes() for path in (folder / "models" / found.stem).glob("*.safetensors")}
    assert weights
    return found.key, log, weights


@pytest.mark.parametrize(
    "options",
    [
        "--method aldsgd --momentum 0.9",
        "--method matcha",
        "--method gt",
        "--method easgd",
        "--method downpour",
        "--method dpsgd --eval-every 3 --optimizer adam",
        "--method dpsgd --interim-images 10 --model cnn --also own",
        "--method adpsgd --times lognormal",
        "--method dpsgd --virtual --message-loss 0.2",
    ],
)
def test_in_one_process(tmp_path, options):
    def train(name, *more):
        folders = "--results", tmp_path / name, "--save-models", tmp_path / name / "models"
        ended = call(run, *SCHEDULE, *options.split(), *folders, *more)
        assert ended.code == 0, ended.err
        return ended.out

    train("whole", "--epochs", 5)
    train("parts", "--epochs", 2, "--keep-state")
    short = outcome(tmp_path / "parts", 2)
    assert "before the evaluation of epoch 2 of 5" in train("parts", "--epochs", 2, "--extend", 3)
    assert outcome(tmp_path / "parts", 5) == outcome(tmp_path / "whole", 5)
    assert outcome(tmp_path / "parts", 2) == short


TWO_PROCESSES = """
from aldsgd.network.world import join
from aldsgd.records.store import RunStore
from experiments.running.configuration import RunConfig
from experiments.running.extending import extended, start_from_kept_states
from experiments.running.one_run import train_run
from experiments.running.options import Execution

with join() as world:
    for method in ("aldsgd", "matcha", "gt"):
        short = RunConfig(method=method, epochs=2, train_images=256, lr=0.1, lr_drops=((1, 0.5), (3, 0.5)))
        longer, parts = extended(short, 3), RunStore(f"{method}/parts")
        train_run(RunStore(f"{method}/whole"), longer, Execution(save_models=f"{method}/whole/models"), world)
        train_run(parts, short, Execution(keep_state=True), world)
        world.first(lambda: start_from_kept_states(parts, [longer], 3, or_from_start=False) or "")
        train_run(parts, longer, Execution(save_models=f"{method}/parts/models"), world, say=print)

from tests.running.test_extending import METHODS, check_library

for name in METHODS:
    check_library(name)
"""


@pytest.mark.long
def test_in_two_processes(tmp_path):
    done = launch(tmp_path, TWO_PROCESSES, 2)
    assert done.returncode == 0 and done.stdout.count("before the evaluation of epoch 2 of 5") >= 3, done.stderr
    for method in ("aldsgd", "matcha", "gt"):
        assert outcome(tmp_path / method / "parts", 5) == outcome(tmp_path / method / "whole", 5)


def test_a_run_keeps_its_state_if_it_is_long_and_git_ignores_that(tmp_path, monkeypatch):
    assert call(run, *SHORT, "--results", tmp_path).code == 0 and not (tmp_path / "states").exists()
    monkeypatch.setattr(one_run, "KEEP_AFTER_SECONDS", 0)
    assert call(run, *SHORT, "--results", tmp_path, "--seeds", 1, "--no-keep-state").code == 0
    assert not (tmp_path / "states").exists()
    assert call(run, *SHORT, "--results", tmp_path, "--seeds", 2).code == 0
    for more, start in ((1, "epoch 1 of 2"), (3, "epoch 2 of 4")):  # from the longest run so far
        assert start in call(run, *SHORT, "--results", tmp_path, "--seeds", 2, "--extend", more).out
    subprocess.run(["git", "init", "-q"], cwd=tmp_path, check=True)
    untracked = subprocess.check_output(["git", "status", "--porcelain"], cwd=tmp_path, text=True)
    assert untracked.split() == ["??", "runs/"]


def test_without_a_state_the_command_says_how_to_keep_it(tmp_path):
    options = *SHORT, "--results", tmp_path
    assert call(run, *options).code == 0
    before = files(tmp_path)
    for asked, advice in (
        ("--extend=1", "--keep-state"),
        ("--save-models=m", "--results"),
    ):
        ended = call(run, *options, asked)
        assert ended.refused and advice in ended.err and files(tmp_path) == before
    assert call(run, *options, "--extend", 1, "--keep-state").code == 0
    assert sorted(each.config["epochs"] for each in RunStore(tmp_path).runs()) == [1, 2]


def test_a_damaged_state_is_named(tmp_path):
    assert call(run, *SHORT, "--results", tmp_path, "--keep-state").code == 0
    next(tmp_path.glob("states/*/*/worker-*")).write_bytes(b"damaged")
    ended = call(run, *SHORT, "--results", tmp_path, "--extend", 1)
    assert ended.refused and "is damaged" in ended.err


@pytest.mark.parametrize("damage", ["missing", "empty", "altered"])
def test_repeating_the_command_repairs_the_final_state(tmp_path, damage):
    options = *SHORT, "--results", tmp_path / "repaired"
    assert call(run, *options, "--no-keep-state" if damage == "missing" else "--keep-state").code == 0
    before = files(tmp_path / "repaired" / "runs")
    for path in tmp_path.glob("repaired/states/*/epoch-*"):
        shutil.rmtree(path) if damage == "empty" else next(path.glob("worker-*")).write_bytes(b"damaged")
    assert call(run, *options, *["--keep-state"] * (damage == "missing")).code == 0
    assert files(tmp_path / "repaired" / "runs") == before
    extended, whole = (
        call(run, *options, "--extend", 1),
        call(run, *SHORT, "--epochs", 2, "--results", tmp_path / "new"),
    )
    assert "resuming" in extended.out and extended.out.splitlines()[-6:-1] == whole.out.splitlines()[-6:-1]


def test_a_run_is_not_complete_without_its_final_state(tmp_path):
    (tmp_path / "states").write_text("a file in place of the folder")
    assert call(run, *SHORT, "--results", tmp_path, "--keep-state").refused and not RunStore(tmp_path).runs()


def test_extending_leaves_a_run_alone_that_another_command_holds(tmp_path):
    assert call(run, *SHORT, "--results", tmp_path, "--keep-state").code == 0
    store = RunStore(tmp_path)
    with store.writer(store.runs()[0].config | {"epochs": 2}, {}):
        assert "another process" in call(run, *SHORT, "--results", tmp_path, "--extend", 1).err
        assert not list(tmp_path.glob("checkpoints/*/*"))


METHODS = {
    "aldsgd": lambda: ALDSGD(DPSGD(ring(4))),
    "matcha": lambda: MATCHA(ring(4)),
    "tracking": lambda: GradientTracking(DPSGD(ring(4), weights="metropolis")),
}


def numbers(result):
    rows = [{name: value for name, value in row.items() if name not in CLOCK_COLUMNS} for row in result.rows]
    return rows, [value.tolist() for module in result.workers.modules for value in module.state_dict().values()]


def check_library(name):
    data = load("digits").subset(128, 32)
    settings = {"lr": 0.05, "momentum": 0.5, "lr_drops": [(1, 0.5)]}
    short, whole = (train(METHODS[name](), "cnn", data, epochs=epochs, **settings) for epochs in (2, 4))
    before = numbers(short)
    longer = extend(short, 2)
    assert numbers(longer) == numbers(whole) != before == numbers(short) and longer.about == whole.about
    with torch.no_grad():  # what the user does with the models afterwards is no part of the run
        for value in short.workers.modules[0].state_dict().values():
            value.zero_()
    assert numbers(extend(extend(short, 1), 1)) == numbers(whole)


@pytest.mark.parametrize("name", METHODS)
def test_a_result_of_the_library(name):
    check_library(name)


def test_results_that_cannot_be_extended():
    data = load("digits").subset(64, 16)
    cosine, plain = (train(DPSGD(ring(4)), "mlp", data, epochs=1, schedule=name) for name in ("cosine", "steps"))
    unpickled = pickle.loads(pickle.dumps(plain))
    for result, epochs, cause in ((cosine, 1, "cosine"), (plain, 0, "1 or more"), (unpickled, 1, "no final state")):
        with pytest.raises(ConfigError, match=cause):
            extend(result, epochs)
