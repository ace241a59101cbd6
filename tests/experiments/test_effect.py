"""A changed setting is compared with the default, in a table and a figure that are both saved. The runs are made up."""

import pandas as pd
import pytest

from aldsgd.records.store import RunStore
from experiments import final_accuracy
from experiments.study.overrides import Overrides
from figures import style
from tests.helpers.made_up_runs import write_run
from tests.helpers.plotted import assert_shows
from tests.helpers.studies import run_study

pytestmark = pytest.mark.long
SELECTION = {"methods": ["aldsgd"], "dataset": "cifar10"}


def record(folder, accuracies, **changes):
    for trial, _ in final_accuracy.STUDY.plan("cpu", overrides=Overrides(**SELECTION, **changes)):
        for seed, accuracy in enumerate(accuracies):
            write_run(folder, trial.config.but(seed=seed), [accuracy] * 8)


def show(folder, *options):
    selection = "--preset", "cpu", "--methods", "aldsgd", "--dataset", "cifar10", "--seeds", 0, 1
    ended = run_study(final_accuracy, *selection, *options, "--show", "--results", folder)
    assert ended.code == 0, ended.err
    return ended.out


@pytest.mark.parametrize(
    ("options", "changes", "default", "changed"),
    [
        ("--lambda-n 0.4", {"coefficients": {"p1": 0.4}}, "lambda_N = 0.2", "lambda_N = 0.4"),
        ("--epochs 4", {"epochs": 4}, "epochs = 8", "epochs = 4"),
        ("--graph ring", {"settings": {"graph": "ring"}}, "graph = paper:53.8", "graph = ring"),
        ("--model mlp", {"model": "mlp"}, "model = cnn", "model = mlp"),
        ("--momentum 0.9 --epochs 4", {"epochs": 4, "settings": {"momentum": 0.9}}, "momentum = 0.0", "momentum = 0.9"),
    ],
)
def test_the_paired_difference_is_saved_with_both_values(options, changes, default, changed, tmp_path, monkeypatch):
    figures, save = {}, style.save
    monkeypatch.setattr(style, "save", lambda figure, stem: save(figures.setdefault(stem, figure), stem))
    record(tmp_path, [0.50, 0.70])
    record(tmp_path, [0.52, 0.74], **changes)
    assert "Effect of the change" in show(tmp_path, *options.split())
    (stem,) = (stem for stem in figures if stem.name.endswith("_effect"))
    rows = pd.read_csv(f"{stem}.csv", comment="#")
    columns = ["worst, default, mean", "worst, changed, mean", "worst, effect, mean"]
    assert rows[columns].round(6).to_numpy().tolist() == [[60, 63, 3]] * 3
    labels = [text.get_text() for text in figures[stem].legends[0].get_texts()]
    assert default in labels[0] and changed in labels[1]
    assert_shows(figures[stem], f"{stem}.source.csv")
    assert all(stem.with_name(stem.name + suffix).exists() for suffix in (".pdf", ".png", ".tex", ".caption.txt"))


def test_without_the_default_runs_their_command_is_printed(tmp_path):
    record(tmp_path, [0.52, 0.74], settings={"momentum": 0.9})
    command = show(tmp_path, "--momentum", 0.9).splitlines()[-1]
    assert "experiments.final_accuracy --preset cpu" in command and "--momentum" not in command
    assert not list(tmp_path.glob("*_effect*"))


RING_ONLY = """
from typing import Annotated

from aldsgd import DPSGD, ConfigError
from aldsgd.method.catalogue import Option


class RingOnly(DPSGD):
    def __init__(self, graphs, width: Annotated[int, Option("unused")] = 1):
        super().__init__(graphs)
        if len(self.graphs[0].edges) != 8:
            raise ConfigError("this method needs a ring")
"""


def test_a_method_keeps_its_own_width_and_may_need_the_changed_setting(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.syspath_prepend(tmp_path)
    (tmp_path / "ring_only.py").write_text(RING_ONLY)
    options = "--preset smoke --seeds 0 --jobs 1 --results mine --methods ring_only:RingOnly --graph ring --width 100"
    ended = run_study(final_accuracy, *options.split())
    assert ended.code == 0 and "RingOnly" in ended.out, ended.err
    assert {run.config.get("width") for run in RunStore("mine").runs()} == {None, 100}
