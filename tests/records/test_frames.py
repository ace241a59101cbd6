"""A run in Python and a results folder give the same tidy frame, and a saved ``Result`` is a run like any other."""

import io
import re
from pathlib import Path

import pandas as pd
import pytest
from torch import nn

from aldsgd import ALDSGD, DPSGD, MATCHA, ConfigError, Data, load, read_results, train
from aldsgd.graphs import ring
from aldsgd.records.listings import load_experiment
from aldsgd.records.store import RunStore
from experiments import run
from experiments.report.selections import logs_outside_experiments
from experiments.tools import compare
from tests.helpers.calling import call
from tests.helpers.stored_runs import CONFIG, ROOT, record


@pytest.fixture(scope="module")
def digits():
    return load("digits").subset(128, 40)


def test_a_saved_result_reads_back_as_its_frame(tmp_path, digits):
    result = train(ALDSGD(DPSGD(ring(4)), p1=0.1), "logistic", digits, epochs=2, lr=0.1, momentum=0.5)
    path = result.save_run(tmp_path)
    pd.testing.assert_frame_equal(read_results(tmp_path), result.frame)
    last = result.frame.iloc[-1]
    assert last[["label", "graph", "method_p1", "momentum"]].tolist() == ["ALDSGD", "ring", 0.1, 0.5]
    assert last["worst_accuracy"] == result.final["worst_accuracy"] and len(result.frame) == 2 * 5
    assert result.save_run(tmp_path) == path


def test_a_stored_run_is_not_replaced_by_other_numbers(tmp_path, digits):
    def trained(width):
        layers = lambda: nn.Sequential(nn.Flatten(), nn.Linear(64, width), nn.Linear(width, 10))  # noqa: E731
        return train(DPSGD(ring(4)), layers, digits, epochs=1, lr=0.1)

    before = trained(4).save_run(tmp_path).read_bytes()
    assert trained(4).save_run(tmp_path).read_bytes() == before
    other = trained(4)
    other.rows[-1]["train_loss"] += 1
    with pytest.raises(ConfigError, match="another name"):
        other.save_run(tmp_path)
    trained(5).save_run(tmp_path, name="wider")
    assert set(read_results(tmp_path)["label"]) == {"DPSGD", "wider"}


@pytest.mark.long
def test_saved_results_are_paired_with_the_runs_of_a_command(tmp_path):
    words = (
        "--method dpsgd --graph ring --workers 4 --model logistic --epochs 1 --lr 0.1 --batch 64 --seeds 0 1 --quiet"
    )
    assert call(run, *words.split(), "--results", tmp_path).code == 0
    for seed in (0, 1):
        method = MATCHA(ring(4), seed=seed)
        train(method, "logistic", load("digits"), epochs=1, lr=0.1, batch=64, seed=seed).save_run(tmp_path, name="mine")
    ended = call(compare, "--results", tmp_path, "--format", "csv")
    table = pd.read_csv(io.StringIO(ended.out), comment="#")
    ends = read_results(tmp_path).groupby("label")["mean_accuracy"].mean()
    assert table["runs"].tolist() == ["D-PSGD", "mine"] and table["seeds"].tolist() == [2, 2] and not ended.err
    assert table["mean worker, minus D-PSGD, mean"][1] == pytest.approx(100 * (ends["mine"] - ends["dpsgd"]), abs=1e-3)
    assert set(logs_outside_experiments(tmp_path)["test accuracy (%)"]["method"]) == {"D-PSGD", "mine"}


def test_runs_on_different_arrays_are_different_configurations(tmp_path, digits):
    for size in (64, 128):
        arrays = digits.train_inputs[:size], digits.train_targets[:size], digits.test_inputs, digits.test_targets
        train(DPSGD(ring(4)), "logistic", Data.from_arrays(*arrays), epochs=1, lr=0.1).save_run(tmp_path)
    assert read_results(tmp_path)["label"].nunique() == 2


def test_labels_distinguish_configurations_and_fields_select_them(tmp_path):
    for lr, seed in ((0.1, 0), (0.1, 1), (0.2, 0)):
        record(RunStore(tmp_path), CONFIG | {"lr": lr, "seed": seed})
    assert read_results(tmp_path).groupby("label")["seed"].nunique().to_dict() == {
        "dpsgd, lr 0.1": 2,
        "dpsgd, lr 0.2": 1,
    }
    chosen = read_results(tmp_path, lr=0.2, lr_drops=[[100, 0.1]])
    assert chosen["train_loss"].tolist() == [1 / 3, 1 / 3 + 1, 0.5] * 2
    for folder, fields, cause in ((tmp_path, {"methods": "dpsgd"}, "mean method"), (tmp_path / "x", {}, "no complete")):
        with pytest.raises(ConfigError, match=cause):
            read_results(folder, **fields)


@pytest.mark.long
def test_the_listings_of_the_page_run(tmp_path, monkeypatch):
    page = (ROOT / "results" / "README.md").read_text(encoding="utf-8").partition("## Read the logs in Python")[2]
    plotting, saving = re.findall(r"```python\n(.*?)```", page, re.DOTALL)
    monkeypatch.chdir(ROOT)
    exec(plotting, scope := {})
    listed = load_experiment("results", "quickstart")
    assert len(scope["axes"].lines) == len({label for label, *_ in listed}) > 5
    for line in scope["axes"].lines:
        curves = [run.network["mean_accuracy"] for label, _, run in listed if label == line.get_label()]
        assert line.get_ydata() == pytest.approx(sum(curves) / len(curves))
    monkeypatch.chdir(tmp_path)
    exec(saving, {})
    assert set(read_results(Path("my_results"))["label"]) == {"ring"}
