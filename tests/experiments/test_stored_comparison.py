"""``compare`` on several problems: what it stores, resumes and trains side by side, and that the command agrees."""

import fcntl
import importlib
import os
import re
import subprocess
import sys
from pathlib import Path

import numpy as np
import pandas as pd
import pytest
import torch
from torch import nn
from torch.optim.lr_scheduler import ConstantLR

from aldsgd import ALDSGD, DPSGD, ConfigError, Data, Range, compare, load, read_results, train
from aldsgd.graphs import line, ring, star
from aldsgd.records.store import RunStore
from aldsgd.tuning import training
from aldsgd.tuning.spaces import draw_points
from experiments import run
from experiments.cli import tuned_comparison
from tests.helpers.calling import call
from tests.helpers.listings import listing

SMALL = dict(graph=ring(4), epochs=1, lr=[0.1, 0.4], tuning_seeds=[7], seeds=[0])
CELL = """
from torch import nn
from aldsgd import ALDSGD
SHARPNESS = 2.0

class Soft(ALDSGD):
    def loss_leader(self, table):
        return (-SHARPNESS * table.losses).softmax(dim=1)

def build():
    return nn.Sequential(nn.Flatten(), nn.Linear(64, 10))
"""


@pytest.fixture(scope="module")
def digits():
    return load("digits").subset(160, 60)


@pytest.fixture
def trained(monkeypatch):
    """The class of each method that ``compare`` trains in this process."""
    names = []

    def noting(method, *arguments, **settings):
        names.append(type(method).__name__)
        return train(method, *arguments, **settings)

    monkeypatch.setattr(training, "train", noting)
    return names


@pytest.fixture
def notebook(monkeypatch):
    """Run a cell in a main module without a file, and return that module."""
    monkeypatch.setitem(sys.modules, "__main__", module := type(sys)("__main__"))
    return lambda cell: exec(cell, vars(module)) or module


def test_an_interrupted_comparison_trains_only_what_is_missing(digits, trained, tmp_path, monkeypatch, capsys):
    arguments = [DPSGD, ALDSGD], "logistic", digits
    whole = compare(*arguments, **SMALL)
    with monkeypatch.context() as patch, pytest.raises(KeyboardInterrupt):
        noting = training.train
        patch.setattr(training, "train", lambda *a, **k: noting(*a, **k) if len(trained) < 6 + 3 else interrupt())
        compare(*arguments, **SMALL, folder=tmp_path)
    for _ in range(2):
        resumed = compare(*arguments, **SMALL, folder=tmp_path)
        assert len(trained) == 6 + 6 and resumed.frame.equals(whole.frame) and resumed.trials.equals(whole.trials)
    assert re.findall(r"(\d of \d) runs are reused", capsys.readouterr().err) == ["3 of 4", "4 of 4", "2 of 2"]
    assert len(resumed.plot_leaders().axes) == 4 + 1 and resumed.plot_leaders("AL-DSGD")
    with pytest.raises(ConfigError, match="D-PSGD, AL-DSGD"):
        resumed.plot_leaders("ALDSGD")
    assert read_results(tmp_path)["key"].nunique() == 6


def interrupt():
    raise KeyboardInterrupt


@pytest.mark.parametrize(
    ("edit", "retrained"),
    [
        (("2.0", "3.0"), {"Soft"}),
        (("-SHARPNESS *", "-1 / SHARPNESS *"), {"Soft"}),
        (("class Soft(ALDSGD):", "class Soft(ALDSGD):\n    own = {'idle': 'number'}"), {"Soft"}),
        (("(64, 10)", "(64, 10, bias=False)"), {"DPSGD", "Soft"}),
        (("class Soft", "# A comment.\nclass Soft"), set()),
    ],
)
def test_an_edited_cell_retrains_the_runs_that_use_it(edit, retrained, digits, notebook, trained, tmp_path):
    for cell in (CELL, CELL.replace(*edit)):
        trained.clear()
        main = notebook(cell)
        compare([DPSGD, main.Soft], main.build, digits, **SMALL, folder=tmp_path)
    assert {*trained} == retrained


def test_other_data_graphs_partitions_and_losses_have_other_runs_and_another_label_has_not(digits, trained, tmp_path):
    def count(methods=(DPSGD, "single"), data=digits, **changes):
        trained.clear()
        compare([*methods], "logistic", data, **SMALL | changes, folder=tmp_path)
        return len(trained)

    assert [count(), count(methods=[(DPSGD, {"label": "Ours"}), "single"])] == [6, 0]
    assert count(data=load("digits").subset(160, 50)) >= 2
    assert count(graph=ring(4).permuted([0, 2, 1, 3])) == 3, "a single worker has no graph"
    assert [count(split=np.arange(160).reshape(4, 40, order=order)) for order in "CFC"] == [6, 6, 0]
    assert [count(loss=nn.CrossEntropyLoss(label_smoothing=share)) for share in (0.1, 0.2, 0.1)] == [6, 6, 0]


def test_a_partition_keeps_its_samples_when_some_are_held_out(monkeypatch):
    inputs, seen = torch.arange(60.0)[:, None] / 60, []
    data = Data.from_arrays(inputs, torch.arange(60) % 2, inputs[:4] + 0.001, torch.arange(4) % 2)
    shards = [np.arange(40, 60), np.arange(0, 30, 2), np.arange(1, 30, 2)]

    def noting(method, build, data, **settings):
        seen.append([{*(60 * data.train_inputs[shard, 0]).round().int().tolist()} for shard in settings["split"]])
        return train(method, build, data, **settings)

    monkeypatch.setattr(training, "train", noting)
    compare([DPSGD, ALDSGD], "logistic", data, **SMALL | dict(graph=line(3), split=shards, batch=4, validation=12))
    held = {*(60 * data.held_out(12).test_inputs[:, 0]).round().int().tolist()}
    assert seen[0] == [{*shard} - held for shard in shards] and seen[-1] == [{*shard} for shard in shards]


def test_late_leaders_are_timed_by_the_steps_of_a_partition_that_leaves_samples_unused(digits):
    settings = dict(split=np.arange(32).reshape(4, 8), batch=2)  # four steps
    found = compare([DPSGD, (ALDSGD, {"timing": "late", "label": "Late"})], "logistic", digits, **SMALL, **settings)
    method = ALDSGD(DPSGD(ring(4)), share=lambda t: float(t >= 2))
    alone = train(method, "logistic", digits, epochs=1, **found.chosen["Late"], **settings)
    assert found.runs["Late"][0].final["train_loss"] == alone.final["train_loss"]


def test_problems_with_the_same_name_stay_apart_and_a_repeated_value_is_one(digits):
    schedules = [lambda optimizer, factor=factor: ConstantLR(optimizer, factor, 1) for factor in (0.5, 0.9)]
    found = compare([DPSGD, "single"], "logistic", digits, **SMALL | dict(schedule=schedules, epochs=[1, 1]))
    assert len({runs[0].final["train_loss"] for runs in found.runs.values()}) == len(found.runs) == 4


@pytest.mark.parametrize(
    ("settings", "advice"),
    [
        ({"lr_drops": {2: 0.1}}, "must be pairs"),
        ({"split": {worker: range(worker, 160, 4) for worker in range(4)}}, "the split is a dict"),
        ({"split": dict(zip("abcd", torch.arange(160).view(4, 40), strict=True))}, "the split is a dict"),
    ],
)
def test_a_dictionary_that_is_a_value_gets_the_answer_of_train(digits, settings, advice):
    with pytest.raises(ConfigError, match=advice):
        compare([DPSGD, ALDSGD], "logistic", digits, **SMALL | settings)


def test_partitions_and_drops_may_be_named(digits):
    named = dict(split={"mine": np.arange(160).reshape(4, 40), "iid": "iid"}, lr_drops={"early": [(0, 0.5)]})
    assert [*compare([DPSGD, "single"], "logistic", digits, **SMALL | named).runs][::2] == [
        "D-PSGD (early, mine)",
        "D-PSGD (early, iid)",
    ]


def test_a_warning_of_every_run_is_given_once(digits):
    with pytest.warns(UserWarning, match="lr_drops") as caught:
        compare([DPSGD, ALDSGD], "logistic", digits, **SMALL, lr_drops=[(5, 0.1)])
    assert len(caught) == 1


def test_list_counts_the_runs_and_trains_nothing(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    ended = call(run, *"--methods dpsgd aldsgd --lr 0.1 0.2 0.4 --tuning-seeds 7 8 --seeds 0 --list".split())
    assert ended.code == 0 and re.search(r"14 runs to train on .*: about \d", ended.out) and not [*tmp_path.iterdir()]


def test_the_latin_hypercube_is_that_of_stored_searches():
    space = dict.fromkeys("abcdef", Range(0, 8))
    points = draw_points(space, 8, defaults=dict.fromkeys(space, 0))
    assert ["".join(f"{value:.0f}" for value in point.values()) for point in points[1:]] == [
        "766564",
        "613145",
        "352372",
        "227431",
        "134757",
        "541613",
        "475226",
    ]


def test_no_two_options_of_four_trials_have_the_same_ranks():
    space = dict.fromkeys("abcdefg", Range(0, 1))
    drawn = pd.DataFrame(draw_points(space, 4, defaults=dict.fromkeys(space, 0.5)))
    assert (drawn.corr("spearman") - np.eye(7)).abs().max(axis=None) < 0.99


def test_a_trial_that_diverges_loses_without_a_warning_and_if_all_do_nothing_is_chosen(digits):
    comparison = compare([DPSGD, (ALDSGD, {"lr": [1e8, 1e9]})], "mlp", digits, **SMALL | {"lr": [1e-6, 1e9]})
    assert comparison.chosen == {"D-PSGD": {"lr": 1e-6}} and [*comparison.runs] == ["D-PSGD"]
    assert comparison.trials["score, mean"].isna().tolist() == [False, True, True, True]
    assert "All trials of AL-DSGD diverged" in comparison.to_latex() and comparison.plot()
    with pytest.raises(ConfigError, match="every trial diverged"):
        compare([DPSGD, ALDSGD], "mlp", digits, **SMALL | {"lr": [1e8, 1e9]})


def test_an_exception_names_its_trial(digits):
    class Failing(ALDSGD):
        def loss_leader(self, table):
            raise ZeroDivisionError

    with pytest.raises(ZeroDivisionError, match="in the trial Failing, lr=0.1, seed 7"):
        compare([DPSGD, Failing], "logistic", digits, **SMALL)


@pytest.mark.long
def test_jobs_train_the_code_that_this_process_has_and_give_the_same_numbers(digits, notebook, tmp_path, monkeypatch):
    monkeypatch.syspath_prepend(tmp_path)
    (tmp_path / "of_a_file.py").write_text(CELL.replace("2.0", "50.0"))
    main, imported = notebook(CELL), importlib.import_module("of_a_file")
    (tmp_path / "of_a_file.py").write_text("raise SystemExit('edited after it was imported')")
    arguments = ["matcha", main.Soft, (imported.Soft, {"label": "File"})], main.build, digits
    alone, together = (compare(*arguments, **SMALL, jobs=jobs, folder=tmp_path / str(jobs)) for jobs in (1, 2))
    del sys.modules["of_a_file"]
    assert together.trials.equals(alone.trials) and together.frame.equals(alone.frame)
    losses = [{each.key: each.final["train_loss"] for each in RunStore(tmp_path / name).runs()} for name in "12"]
    assert losses[0] == losses[1] and len({*losses[0].values()}) == 9


@pytest.mark.long
def test_the_command_gives_the_main_table_of_the_library(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    methods = [DPSGD, (ALDSGD, {"label": "Ours, tuned", "optimizer": "adam", "lr": [0.01, 0.1]})]
    problems = dict(graph={"ring": ring(4), "star": star(4)}, dirichlet_alpha=[None, 1.0], rank_by="worst", batch=64)
    comparison = compare(methods, "logistic", load("digits"), **SMALL | problems)
    comparison.save("main")
    words = "--methods", "dpsgd", "aldsgd", "label=Ours, tuned", "optimizer=adam", "lr=0.01,0.1"
    options = "--graph ring star --workers 4 --dirichlet-alpha none 1 --rank-by worst --batch 64 --model logistic"
    ended = call(run, *words, *f"{options} --epochs 1 --lr 0.1 0.4 --tuning-seeds 7 --seeds 0 --jobs 1".split())
    assert ended.code == 0, ended.err
    (tex,) = tmp_path.glob("my_figures/tuned_????????.tex")
    for suffix in (".tex", ".search.tex", ".csv", ".trials.csv"):
        assert tex.with_suffix(suffix).read_text().replace(tex.stem, "main") == Path(f"main{suffix}").read_text()

    assert all(tex.with_suffix(f".leaders.{end}").exists() for end in ("pdf", "png", "caption.tex"))
    assert "Dir(α) is a Dirichlet split" in repr(comparison)
    method, data = DPSGD(star(4)), load("digits")
    alone = train(
        method,
        "logistic",
        data.held_out(comparison.scores.search.validation),
        epochs=1,
        lr=0.4,
        batch=64,
        dirichlet_alpha=1.0,
        seed=7,
    )
    trial = comparison.trials.query("problem == 'star, Dir(1)' and method == 'D-PSGD' and lr == 0.4")
    assert trial["score, mean"].item() == pytest.approx(100 * alone.final["worst_accuracy"])


@pytest.mark.long
def test_a_command_waits_for_a_trial_that_another_is_training_and_takes_it_over(tmp_path, monkeypatch):
    options = "--methods dpsgd single --model logistic --epochs 1 --lr 0.1 1e9 --tuning-seeds 7 --jobs 1".split()
    first = call(run, *options, "--seeds", 0, "--results", tmp_path)
    assert first.code == 0 and "diverged" in first.out and "smaller" not in first.err
    trial = next(each for each in RunStore(tmp_path).runs() if each.config.get("validation"))
    trial.file.with_suffix(".json").unlink()
    with trial.file.rename(trial.file.with_suffix(".csv.part")).open("ab") as held:
        fcntl.flock(held, fcntl.LOCK_EX)
        monkeypatch.setattr(tuned_comparison.time, "sleep", lambda _: held.close())  # the other command dies
        second = call(run, *options, "--seeds", 1, "--results", tmp_path)
    assert second.code == 0 and second.out.count("; waiting") == 1, second.err
    assert len(RunStore(tmp_path).runs()) == 4 + 2 + 2


@pytest.mark.long
def test_a_users_module_may_have_the_name_of_a_baseline(tmp_path):
    (tmp_path / "baselines").mkdir()
    (tmp_path / "baselines" / "dpsgd.py").write_text("from aldsgd import DPSGD\nclass Mine(DPSGD): pass\n")
    options = "--model logistic --epochs 1 --train-images 200 --lr 0.1 0.4 --tuning-seeds 7 --seeds 0 --jobs 1"
    command = [sys.executable, "-m", "aldsgd", "run", "--methods", "dpsgd", "baselines.dpsgd:Mine", *options.split()]
    variables = os.environ | {"PYTHONPATH": str(Path(__file__).parents[2])}
    done = subprocess.run(command, cwd=tmp_path, env=variables, capture_output=True, text=True)
    assert done.returncode == 0 and "| Mine" in done.stdout, done.stderr


@pytest.mark.long
def test_the_guide_gives_a_main_table(notebook, tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)
    notebook(listing("rested").partition("result = ")[0])
    shorter = "epochs=1, batch=64, lr=[0.1, 0.4], tuning_seeds=[7], seeds=[0]"
    notebook(listing("main_table").replace("jobs=2", shorter))
    rows = [row.split(" & ") for row in capsys.readouterr().out.splitlines() if row.startswith(("MATCHA &", "Ours"))]
    assert [(row[0], len(row)) for row in rows] == [("MATCHA", 5), ("Ours", 5), ("Ours minus AL-DSGD", 5)]


@pytest.mark.long
def test_the_command_takes_several_numbers_of_workers_and_nesterov_beside_no_momentum(tmp_path):
    options = "--methods dpsgd allreduce --graph ring --workers 3 4 --lr 0.1 --momentum 0 0.9 --nesterov"
    small = "--model logistic --train-images 100 --epochs 1 --tuning-seeds 7 --seeds 0 --jobs 1 --results"
    ended = call(run, *f"{options} {small}".split(), tmp_path)
    assert ended.code == 0 and "3 workers | 4 workers |" in " ".join(ended.out.split()), ended.err
    trials = [each.config for each in RunStore(tmp_path).runs() if each.config.get("validation")]
    tried = {(config["workers"], config.get("momentum"), config.get("nesterov")) for config in trials}
    assert tried == {(workers, *own) for workers in (3, 4) for own in ((None, None), (0.9, True))}
