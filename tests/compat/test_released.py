"""What released commits left on users' disks, made by their own code, opens whole and is gone on with.

``released/COMMIT/results``: ``experiments.quickstart --preset smoke --seeds 0``, two of its methods, and the runs of
``CONTINUED``, with the checkpoint that each had after three of five epochs. ``own``: the rows, checkpoint and saved
models of a program that trains ``own_model`` with the library. 3b9a5476 has all methods of the quickstart, packed, and
``hooked.py``, the program of a user's method with every hook of that version, with what it left.
e85b3fcf has the same, with ``updated.py`` as its program. e499cb71 has the quickstart and two programs,
``interrupted.py`` and ``own_study.py``. fb9e31a8 has the quickstart and ``own_code.py``.
"""

import argparse
import copy
import json
import math
import pickle
import re
import runpy
import shutil
import sys
from dataclasses import replace
from functools import partial
from importlib import import_module
from pathlib import Path

import matplotlib
import numpy as np
import pandas as pd
import pytest
import torch
from aldsgd.algorithm import AVERAGE
from baselines.gradient_tracking import GradientTracking
from torch import nn

import paper_tables
import theory_report
from aldsgd import ALDSGD, DPSGD, Algorithm, ConfigError, Data, Settings, Topology, Trainer, load, load_model, train
from aldsgd.graphs import ring
from aldsgd.graphs.links import Pairs
from aldsgd.network import LocalNetwork
from aldsgd.records import CLOCK_COLUMNS, RunStore
from aldsgd.records.listings import load_experiment
from aldsgd.support import commands
from aldsgd.training import checkpoint
from aldsgd.training.checkpoint import Checkpoints
from experiments import quickstart, run
from experiments.running.configuration import RunConfig
from experiments.tools import pack
from tests.helpers import launched
from tests.helpers.calling import call

RELEASED = Path(__file__).parents[1] / "released"
RESULTS = RELEASED.parents[1] / "results"
#: Commit: runs that its store holds, and those of the quickstart.
STORED = {
    "0a09309": (4, 2),
    "4e433972": (4, 2),
    "3b9a5476": (10, 8),
    "e85b3fcf": (10, 8),
    "e499cb71": (8, 8),
    "fb9e31a8": (8, 8),
}
COMMITS = (*STORED,)
DATA = load("digits").subset(128, 32)
LINE = (
    "--graph ring --workers 4 --model logistic --train_images 128 --test_images 32 --batch 8 --lr 0.1 --epochs 5 "
    "--checkpoint-every 3 --seeds 0 --threads 1 --quiet"
)
#: (commit, method and key, options beside LINE); the first commit tested with re-estimated statistics by default.
CONTINUED = [
    ("0a09309", "aldsgd-62f7ff476701", "--method aldsgd --batchnorm reestimated"),
    ("4e433972", "aldsgd-54d4c9173368", "--method aldsgd --momentum 0.9 --label-noise 0.5 --noisy-workers 2"),
    ("4e433972", "adpsgd-87634f78f03d", "--method adpsgd --stragglers 1"),
    ("c09ce9dd", "kgt-5f434b69a092", "--method kgt --tau 2 --weights equal"),
    ("3b9a5476", "aldsgd-465bb2b849a8", "--method aldsgd --judge receiver --momentum 0.9"),
    ("3b9a5476", "sparseloco-fdc070aad3f1", "--method sparseloco --tau 2"),
    ("e85b3fcf", "aldsgd-dfa5a7441712", "--method aldsgd --judge average --momentum 0.9"),
    ("e85b3fcf", "gasloc-2c95f984d619", "--method gasloc --tau 2"),
]


def own_model():
    return nn.Sequential(nn.Flatten(), nn.Linear(64, 8), nn.BatchNorm1d(8), nn.ReLU(), nn.Linear(8, 10))


class Taught(nn.Module):
    """A frozen teacher follows who learns."""

    def __init__(self):
        super().__init__()
        self.learner = nn.Linear(64, 10)
        self.teacher = copy.deepcopy(self.learner).requires_grad_(False)

    def forward(self, inputs):
        if self.training:
            for own, new in zip(self.teacher.parameters(), self.learner.parameters(), strict=True):
                own.data.lerp_(new.data, 0.1)
        return self.learner(inputs.flatten(1)) + self.teacher(inputs.flatten(1))


def same(rows: pd.DataFrame, expected: pd.DataFrame):
    """The rows up to the checkpoint are those that it holds, clocks and all, and the others end at the same numbers, up
    to the rounding of another processor."""
    pd.testing.assert_frame_equal(rows[rows["epoch"] <= 3], expected[expected["epoch"] <= 3], check_exact=True)
    clocks = list(CLOCK_COLUMNS)
    pd.testing.assert_frame_equal(rows.drop(columns=clocks), expected.drop(columns=clocks), rtol=1e-4)


@pytest.mark.parametrize("commit", COMMITS)
def test_a_store_opens_whole(commit):
    root, (stored, of_quickstart) = RELEASED / commit / "results", STORED[commit]
    runs = RunStore(root).runs()
    assert len(runs) == stored
    for each in runs:
        assert len(each.network) == each.config["epochs"]
        assert len(each.workers) == each.config["epochs"] * each.config["workers"]
    listed = load_experiment(root, "quickstart")
    today = {label: config.record() for label, config in quickstart.configurations("smoke", 0)}
    table = paper_tables.render("quickstart", root)
    for label, _, each in listed:
        assert each.config == json.loads(json.dumps(today[label]))
        shown = [f"{100 * each.final[f'{which}_accuracy']:.2f}" for which in ("worst", "mean", "averaged")]
        assert any(label in line and all(cell in line for cell in shown) for line in table.splitlines())
    assert len(listed) == of_quickstart


@pytest.mark.parametrize("commit, name, options", CONTINUED)
def test_a_run_goes_on_from_its_checkpoint(tmp_path, commit, name, options):
    root = RELEASED / commit / "results"
    expected = RunStore(root).find(name.rpartition("-")[2])
    shutil.copytree(root / "checkpoints" / f"digits-{name}", tmp_path / "checkpoints" / f"digits-{name}")
    ended = call(run, *LINE.split(), *options.split(), "--results", tmp_path)
    assert ended.code == 0 and "is skipped" not in ended.err, ended.err
    [found] = RunStore(tmp_path).runs()
    assert found.config == expected.config
    same(found.rows, expected.rows)


def test_files_of_a_newer_version_are_refused(tmp_path):
    """Not read as if they were known, nor trained over."""
    models = shutil.copytree(RELEASED / "4e433972" / "own" / "models", tmp_path / "models")
    results = shutil.copytree(RELEASED / "4e433972" / "results", tmp_path / "results")
    [path] = (results / "runs").glob("digits-dpsgd-*.json")
    for file, known, read in (
        (models / "model.json", 2, lambda: load_model(models, build=own_model)),
        (path, 1, lambda: RunStore(results).runs()),
    ):
        file.write_text(json.dumps(json.loads(file.read_text()) | {"format": 9}))
        with pytest.raises(ConfigError, match=f"{file.name} has format 9, and this version reads up to {known}"):
            read()


def test_runs_with_the_wrong_labels_of_the_first_release_are_not_mixed_with_others(tmp_path):
    """It drew them from streams that were not apart, and neither records nor checkpoints said which they were."""
    noisy = "--method aldsgd --batchnorm reestimated --label-noise 0.5 --noisy-workers 2"
    root, name = RELEASED / "0a09309" / "results", "digits-aldsgd-120b2c3e4c20"
    for suffix in (".csv", ".json"):
        (tmp_path / "runs").mkdir(exist_ok=True)
        shutil.copy(root / "runs" / f"{name}{suffix}", tmp_path / "runs")
    ended = call(run, *LINE.split(), *noisy.split(), "--results", tmp_path)
    assert ended.code == 2 and "drew other wrong labels for the same seed" in ended.err
    [old] = RunStore(tmp_path).runs()
    old_rows = old.rows
    shutil.copytree(root / "checkpoints" / "digits-aldsgd-62f7ff476701", tmp_path / "checkpoints" / name)
    shutil.rmtree(tmp_path / "runs")
    assert call(run, *LINE.split(), *noisy.split(), "--results", tmp_path).code == 0
    [new] = RunStore(tmp_path).runs()
    assert new.key == old.key and (new.rows["train_loss"] != old_rows["train_loss"]).all()


def own_trainer(build=own_model, loss=None, settings=None, **options):
    ring = Topology.from_edges(4, [(0, 1), (1, 2), (2, 3), (3, 0)])
    settings = Settings(**dict(epochs=5, batch=8, lr=0.1, batchnorm="reestimated", bn_images=64) | (settings or {}))
    return Trainer(ALDSGD(DPSGD(ring), **options), build, DATA, settings, loss)


@pytest.mark.parametrize("commit", ["0a09309", "4e433972", "c09ce9dd"])
def test_a_program_goes_on_from_its_checkpoint(tmp_path, commit):
    own = RELEASED / commit / "own"
    expected = pd.DataFrame(json.loads((own / "rows.json").read_text()))
    folder = Path(shutil.copytree(own / "checkpoints", tmp_path / "kept"))
    same(pd.DataFrame(own_trainer().run(checkpoints=folder, checkpoint_every=3).rows), expected)


def test_a_method_with_every_hook_goes_on_from_its_checkpoint(tmp_path, monkeypatch):
    released = RELEASED / "3b9a5476"
    monkeypatch.syspath_prepend(released)
    hooked, kept = import_module("hooked"), released / "hooked"
    expected = json.loads((kept / "rows.json").read_text())
    folder = shutil.copytree(kept / "checkpoints", tmp_path / "kept")
    same(pd.DataFrame(hooked.run(folder).rows), pd.DataFrame(expected))


def program(commit, name):
    """The names that a stored program defines."""
    return runpy.run_path(str(RELEASED / commit / f"{name}.py"), run_name=name)


def test_a_method_with_an_update_resumes_from_its_checkpoint_with_its_pickled_settings(tmp_path):
    kept = RELEASED / "e85b3fcf" / "updated"
    folder = shutil.copytree(kept / "checkpoints", tmp_path / "kept")
    rows = program("e85b3fcf", "updated")["run"](folder, pickle.loads((kept / "settings.pickle").read_bytes())).rows
    same(pd.DataFrame(rows), pd.DataFrame(json.loads((kept / "rows.json").read_text())))


def test_a_run_resumes_from_a_checkpoint_in_the_middle_of_an_epoch(tmp_path):
    kept = RELEASED / "e499cb71" / "interrupted"
    trainer = program("e499cb71", "interrupted")["trainer"]()
    rows = trainer.run(checkpoints=shutil.copytree(kept / "checkpoints", tmp_path / "kept")).rows
    assert trainer.resumed == "after step 2 of epoch 4 of 5"
    same(pd.DataFrame(rows), pd.DataFrame(json.loads((kept / "rows.json").read_text())))


def test_a_subclass_of_a_related_method_resumes_from_its_checkpoint(tmp_path):
    kept = RELEASED / "fb9e31a8" / "own_code"
    trainer = program("fb9e31a8", "own_code")["trainer"]()
    rows = trainer.run(checkpoints=shutil.copytree(kept / "checkpoints", tmp_path / "kept")).rows
    assert trainer.begun == 3
    same(pd.DataFrame(rows), pd.DataFrame(json.loads((kept / "rows.json").read_text())))


def test_a_run_whose_builder_got_no_dataset_is_reused_with_a_warning(tmp_path, monkeypatch):
    released = RELEASED / "fb9e31a8"
    monkeypatch.syspath_prepend(released)
    command = [*import_module("own_code").COMMAND.split(), "--quiet", "--results"]
    old = call(run, *command, shutil.copytree(released / "own_code" / "results", tmp_path / "old"))
    assert old.code == 0 and "passed None instead of the dataset" in old.err
    assert len(RunStore(tmp_path / "old").runs()) == 1
    for _ in range(2):  # trained, and then reused
        new = call(run, *command, tmp_path / "new")
        assert new.code == 0 and "passed None" not in new.err


def test_a_study_with_further_runs_prints_the_same_tables_from_its_archive(tmp_path, monkeypatch, capsys):
    released = RELEASED / "e499cb71"
    assert call(pack, "--results", tmp_path, "--add", released / "study" / "runs.zip").code == 0
    monkeypatch.setattr(sys, "argv", ["own_study", "--preset", "smoke", "--details", "--results", str(tmp_path)])
    runpy.run_path(str(released / "own_study.py"), run_name="__main__")
    printed = [line for line in capsys.readouterr().out.splitlines() if line.startswith("|")]
    assert printed == (released / "study" / "tables.md").read_text(encoding="utf-8").splitlines()


def test_functions_that_a_checkpoint_knew_by_their_code_are_those_of_today(tmp_path):
    own, resume = RELEASED / "3b9a5476" / "functions", program("3b9a5476", "functions")["run"]
    folder = Path(shutil.copytree(own / "checkpoints", tmp_path / "kept"))
    for other, said in (({"lr": 0.02}, "lr 0.01 there, 0.02 here"), ({"optimizer": "adam"}, "'AdamW' there")):
        with pytest.raises(ConfigError, match=f"another run .*{said}"):
            resume(folder, **other)
    with pytest.warns(UserWarning, match="does not prove that this run has the same loss"):
        found = resume(folder).rows
    same(pd.DataFrame(found), pd.DataFrame(json.loads((own / "rows.json").read_text())))


@pytest.mark.parametrize(
    "name, optimizer, loss",
    [
        ("RMSprop", torch.optim.RMSprop, 0.5540814399719238),  # of a run that was not cut off
        ("partial", partial(torch.optim.AdamW, weight_decay=0.1), None),
    ],
)
def test_a_run_with_an_optimizer_of_ones_own_ends_as_it_began(tmp_path, name, optimizer, loss):
    """With the weight decay that it had, on top of the optimizer's own."""
    folder = shutil.copytree(RELEASED / "c09ce9dd" / "optimizers" / name, tmp_path / "kept")
    data, settings = load("digits").subset(256, 64), Settings(epochs=4, lr=0.01, optimizer=optimizer)
    trainer = Trainer(DPSGD(ring(4)), lambda: nn.Sequential(nn.Flatten(), nn.Linear(64, 10)), data, settings)
    final = trainer.run(checkpoints=folder, checkpoint_every=1).final
    assert trainer.begun == 2 and (loss is None or final["averaged_loss"] == pytest.approx(loss, rel=1e-4))


def test_a_teacher_that_a_checkpoint_lacks_begins_anew(tmp_path):
    """As in the version that wrote it, which kept what is trained and the buffers."""
    taught = RELEASED / "c09ce9dd" / "taught"
    folder = Path(shutil.copytree(taught / "checkpoints", tmp_path / "kept"))
    with pytest.warns(UserWarning, match="lacks the parameters that the model updates by itself"):
        found = own_trainer(Taught).run(checkpoints=folder, checkpoint_every=3).rows
    expected = json.loads((taught / "rows.json").read_text())
    # Workers alone: the averaged model once had worker 0's teacher.
    same(*(pd.DataFrame(rows).dropna(subset="worker") for rows in (found, expected)))


def test_a_checkpoint_opens_in_a_later_version_under_another_python_and_torch(tmp_path, monkeypatch):
    """These change bytecode, what a class remembers, and what torch prints of a layer."""
    folder = Path(shutil.copytree(RELEASED / "c09ce9dd" / "own" / "checkpoints", tmp_path / "kept"))
    path = folder / "epoch-000003" / "state.json"
    record = json.loads(path.read_text())
    del record["sha256"]
    record["identity"]["contents"] |= dict.fromkeys(("model", "loss", "method.changed"), "0123456789abcdef")
    path.write_text(json.dumps(record | {"sha256": checkpoint._digest(record)}))
    made = ALDSGD.__init__
    monkeypatch.setattr(
        ALDSGD, "__init__", lambda self, *core, **own: made(self, *core, **own) or setattr(self, "a", 1)
    )
    printed = nn.BatchNorm1d.extra_repr
    monkeypatch.setattr(nn.BatchNorm1d, "extra_repr", lambda self: re.sub("bias=True, ", "", printed(self)))
    run = own_trainer()
    assert run.newest(Checkpoints(folder, run.identity())).state["epoch"] == 3
    for other, said in (
        (own_trainer(c1=0.2), "exchanges"),
        (own_trainer(lambda: own_model().append(nn.ReLU())), "model"),
    ):
        with pytest.raises(ConfigError, match=f"another run .*other {said}"):
            other.newest(Checkpoints(folder, other.identity()))


@pytest.mark.parametrize(
    "folder, build",
    [
        ("4e433972/models/digits-aldsgd-54d4c9173368", None),
        ("4e433972/own/models", own_model),
        ("3b9a5476/hooked/models", own_model),
        ("e499cb71/interrupted/models", lambda: nn.Sequential(nn.Flatten(), nn.Linear(64, 10))),
        ("fb9e31a8/own_code/models", lambda: nn.Sequential(nn.Flatten(), nn.Linear(64, 10))),
        ("e85b3fcf/updated/models", lambda: nn.Sequential(nn.Flatten(), nn.Linear(64, 10))),
    ],
)
def test_a_saved_model_predicts_what_it_did(folder, build):
    folder = RELEASED / folder
    final = json.loads((folder / "model.json").read_text())["final"]
    accuracies = []
    for which in ("averaged", *range(4)):
        outputs = load_model(folder, which, build)(DATA.test_inputs)
        accuracies.append((outputs.argmax(1) == DATA.test_targets).double().mean().item())
        if which == "averaged":
            loss = nn.functional.cross_entropy(outputs, DATA.test_targets).item()
    assert accuracies[0] == final["averaged_accuracy"] and loss == pytest.approx(final["averaged_loss"], rel=1e-5)
    assert torch.tensor(accuracies[1:]).mean().item() == pytest.approx(final["mean_accuracy"])


#: What each commit showed to users: listings and commands.
SHOWN = {commit: (RELEASED / commit / "shown.md").read_text(encoding="utf-8") for commit in COMMITS}
LISTINGS = {
    (commit, name): code
    for commit, page in SHOWN.items()
    for name, code in re.findall(r"<!-- listing: (\w+) -->\n```python\n(.*?)```", page, re.DOTALL)
}


#: Listings that have a process for each worker, or are no programs by themselves.
JOBS = {"own_loop": 3, "own_loop_restart": 3, "local_steps": 2}
#: Listings that define a method or a study, and print nothing.
DEFINITIONS = ("method", "rarely", "memory", "farthest", "study")
APART = ("explore", "store", "sites", "elastic", "pretrained", "lightning", "hugging_face", "accelerate", *JOBS)
#: Each listing once, under the last release that showed it.
PROGRAMS = {code: key for key, code in LISTINGS.items() if key[1] not in APART}


@pytest.mark.parametrize("commit, name", PROGRAMS.values())
def test_a_program_runs(tmp_path, monkeypatch, capsys, commit, name):
    """As it was printed, but for one epoch, and two seeds where there are several."""
    monkeypatch.chdir(tmp_path)
    Path("README.md").write_text(SHOWN[commit][:6000], encoding="utf-8")
    code = (LISTINGS[commit, "saving"] if name == "finetune" else "") + LISTINGS[commit, name]
    code = re.sub(r"epochs=\d+", "epochs=1", code).replace("range(5)", "range(2)")
    scope = {}
    exec(compile(code, name, "exec"), scope)
    if name == "pairwise":  # a method without a word of its own on how it is trained
        scope["result"] = train(scope["PairwiseGossip"](4), own_model, DATA, epochs=2, batch=8, lr=0.1)
        assert scope["result"].final["rounds"] == 8 and scope["result"].final["logical_bytes"] == 8 * 2 * 4 * 626
    elif name not in DEFINITIONS:
        assert capsys.readouterr().out
    if "result" in scope:
        final = scope["result"].final
        assert all(math.isfinite(value) for value in final.values() if value is not None)
        assert final["consensus_distance"] > 0 and final["logical_bytes"] > 0


def test_methods_of_the_docs_train_as_they_did():
    """Final numbers as of 3b9a5476."""
    scope = {}
    for name in ("rarely", "memory"):
        exec(LISTINGS["3b9a5476", name], scope)
    for method, loss, distance in (
        (scope["Lazy"](ring(4), k=2, weights="metropolis"), 1.9933186769, 0.000382572244),
        (scope["Relaxed"](DPSGD(ring(4)), gamma=0.7), 2.0050477982, 0.00507894520726),
    ):
        final = train(method, own_model, DATA, epochs=3, batch=8, lr=0.1).final
        assert (final["averaged_loss"], final["consensus_distance"]) == pytest.approx((loss, distance), rel=1e-4)


@pytest.mark.long
@pytest.mark.parametrize("name", JOBS)
def test_a_job_of_several_processes_runs(tmp_path, name):
    done = launched.launch(tmp_path, LISTINGS["3b9a5476", name], JOBS[name])
    assert done.returncode == 0, done.stderr


@pytest.mark.parametrize("commit", ["0a09309", "4e433972"])
def test_the_notebook_and_the_store_are_read_as_shown(monkeypatch, capsys, commit):
    monkeypatch.chdir(RELEASED.parents[1])
    monkeypatch.setenv("ALDSGD_RESULTS", str(RELEASED / commit / "results"))
    matplotlib.use("agg")
    exec(compile(LISTINGS[commit, "explore"], "explore", "exec"), {})
    assert "4 complete runs" in capsys.readouterr().out
    monkeypatch.chdir(RELEASED / commit)
    scope = {}
    exec(compile(LISTINGS[commit, "store"], "store", "exec"), scope)
    assert scope["run"].config["dataset"] == "digits"


def test_the_notebook_of_figures_is_read_as_shown(monkeypatch, capsys):
    monkeypatch.setenv("ALDSGD_RESULTS", str(RELEASED / "3b9a5476" / "results"))
    monkeypatch.chdir(RELEASED.parents[1])
    monkeypatch.setattr(sys, "path", [*sys.path])
    scope = {}
    exec(compile(LISTINGS["3b9a5476", "explore"], "explore", "exec"), scope)
    assert scope["title"].startswith("quickstart") and len(scope["table"]) == 10


class Understood(SystemExit):
    """The options of a script were read."""


def understood(self, args=None, namespace=None, parse=argparse.ArgumentParser.parse_args):
    parse(self, args, namespace)
    raise Understood


@pytest.mark.parametrize("commit", COMMITS)
def test_every_command_is_understood(tmp_path, monkeypatch, commit):
    """The scripts are there, and know the options; nothing is trained."""
    monkeypatch.chdir(tmp_path)
    Path("pairwise.py").write_text(LISTINGS[commit, "pairwise"])
    Path("lazy.py").write_text(LISTINGS["3b9a5476", "rarely"])
    monkeypatch.syspath_prepend(tmp_path)
    monkeypatch.setattr(argparse.ArgumentParser, "parse_args", understood)
    [commands] = re.findall(r"```text\n(.*?)```", SHOWN[commit], re.DOTALL)
    for command in commands.splitlines():
        script, *options = command.split()
        monkeypatch.setattr("sys.argv", [script, *options])
        try:
            runpy.run_module(script.removesuffix(".py"), run_name="__main__")
        except Understood:
            continue
        except SystemExit as ended:
            assert "--help" in options and not ended.code, command
        else:
            pytest.fail(f"{command} read no options")


#: What docs and docstrings name, by module.
NAMES = """
aldsgd.algorithm AVERAGE Algorithm advance as_graphs started
aldsgd.communication LINKS Link
aldsgd.data DATASETS SPLITS Data load split
aldsgd.datasets Data load
aldsgd.faults Fault
aldsgd.graphs Rotation Topology paper_set parse ring
aldsgd.local factor
aldsgd.quadratics Quadratics selection_floor
aldsgd.records RunStore environment key load_experiment read_experiment write_experiment
aldsgd.saving fitted load_model load_state
aldsgd.settings Settings
aldsgd.statistics mean_interval paired_by_seed verdict
aldsgd.tasks personalised
aldsgd.theory rate_bound
aldsgd.training Settings TimeUp Trainer train
aldsgd.watching TensorBoard
aldsgd.workers STARTS
baselines.allreduce AllReduce
baselines.dpsgd DPSGD ReleasedDPSGD
baselines.matcha MATCHA
baselines.single Single
experiments.configuration RunConfig from_record
experiments.scales Entry method script
paper_tables render
tables.experiments by_degree
aldsgd.models build
aldsgd.theory_observed independent_rate observe_leaders
aldsgd.theory_mixing_statements leader_statements spectrum_statements
aldsgd.theory_training_statements rate_statements
aldsgd.theory_verdicts Statement
"""


def test_every_name_can_be_imported():
    for line in NAMES.split("\n")[1:-1]:
        module, *names = line.split()
        exec(f"from {module} import {', '.join(names)}", {})


def test_old_names_of_data_and_configurations_stand_for_the_new_ones():
    with pytest.warns(DeprecationWarning, match="train_labels is train_targets now") as told:
        assert DATA.train_labels is DATA.train_targets
    assert len(told) == 1 and told[0].filename == __file__
    with pytest.warns(DeprecationWarning):
        assert DATA.classes == 10 and DATA.train_images is DATA.train_inputs
        given = dict(train_images=DATA.train_inputs, train_labels=DATA.train_targets)
        given |= dict(test_images=DATA.test_inputs, test_labels=DATA.test_targets, classes=10)
        assert Data.from_arrays(**given).outputs == Data("mine", **given).outputs == 10
        assert replace(DATA, train_labels=DATA.train_targets + 1).train_targets.min() == 1
    config = RunConfig(method="aldsgd", core="matcha", budget=0.3)
    assert config == RunConfig(method="aldsgd").but(core="matcha", budget=0.3)
    assert replace(config, core="dpsgd").record()["core"] == "dpsgd"
    with pytest.raises(TypeError, match="'cores' is neither a field of a run"):
        RunConfig(cores="matcha")


def test_a_method_of_hooks_trains_as_it_did():
    """Final numbers as of 0a09309."""
    with pytest.warns(DeprecationWarning, match=r"Hooks says by .*; write step\(t\)"):

        class Hooks(Algorithm):
            n = 4

            def matchings(self, t):
                return (((0, 1), (2, 3)), ((1, 2), (3, 0)))

            def needs_loss(self, t):
                return t % 3 > 0

            def before(self, t, hood, lr):
                return hood.gossip(0.1 * lr) if t % 3 == 0 else None

            def after(self, t, hood):
                if t % 3 == 1:
                    return 0.7 * hood.gossip(0.3) + 0.3 * hood.select(hood.first_smallest(hood.loss.double()))
                return AVERAGE if t % 3 == 2 else None

    model = lambda: nn.Sequential(nn.Flatten(), nn.Linear(64, 10))  # noqa: E731
    final = train(Hooks(), model, DATA, epochs=3, batch=8, lr=0.1).final
    assert final["averaged_loss"] == pytest.approx(1.3534697028656006, rel=1e-4)
    assert (final["rounds"], final["logical_bytes"], final["consensus_distance"]) == (12, 229024, 0)
    with pytest.raises(ConfigError, match=r"Mine overrides after, which Wrapper does not call any more; override step"):

        class Mine(GradientTracking):
            def after(self, t, hood):
                return hood.gossip(0.1)


#: What programs computed with functions that have another name, other arguments or another place now.
PRELUDE = """
import numpy as np, torch
from aldsgd import *
from aldsgd.graphs import paper_graph, parse, parse_set, ring
from aldsgd.mixing import equal_weight_alpha, gossip_matrix
tree, four, own = paper_graph(53.8), ring(4), DPSGD(ring(4))
W, weights = gossip_matrix(tree, equal_weight_alpha(tree.laplacian)), (0.36, 0.38, 0.26)
drops = ((4, 0.1),)
"""
COMPUTED = [
    ("aldsgd.theory algebraic_connectivity", "algebraic_connectivity(tree)", 0.1863934973516687),
    ("aldsgd.theory spectral_rho", "spectral_rho(W)", 0.8421634672691686),
    ("aldsgd.theory consensus_recursion", "consensus_recursion(0.01, 1.0, 1.0, 0.5, 8, 0.8421634672691697, 5)[-1]",
     0.001318241772055548),
    ("aldsgd.theory_leaders laplacian", "laplacian(8, tree.matchings).trace()", 14),
    ("aldsgd.theory_leaders Step, sample_matrix",
     "sample_matrix(Step(8, 0.2, ((1, tree.matchings),)), weights, np.random.default_rng(0)).sum()", 8),
    ("aldsgd.theory_adversary ergodic_coefficient", "ergodic_coefficient(np.eye(3))", 1),
    ("aldsgd.quadratics selection_floor", "selection_floor(pull=0.4, n=5, d=3, sigma2=1.0)", 0.07213260623733729),
    ("aldsgd.quadratics Quadratics, exact_trajectory",
     "exact_trajectory(Quadratics.random(8, 3, 1, 0.1, 1, 0.5), [W], [np.kron(W, W)], 0.05, 50, np.ones(3))[0][-1]",
     0.03223405358542926),
    ("aldsgd.communication exchange_cost, LINKS", "exchange_cost(four.matchings, 1000, LINKS['10gbe'], True)[0]", 8032),
    ("aldsgd.communication allreduce_cost, Link", "allreduce_cost(4, 1000, Link(latency=1e-5))", (6000, 6.12e-05)),
    ("aldsgd.data shards_of", "sum(map(len, shards_of(torch.arange(12) % 3, 4, Settings(split='label'))))", 12),
    ("aldsgd.asynchronous Gossip", "Gossip(own).n", 4),
    ("aldsgd.clocks Clock, Fault", "Clock(faults=('leave:1:2',)).parsed == (Fault('leave', 1, 2.0),)", True),
    ("aldsgd.leaders JUDGES, TIMINGS, Coefficients, LeaderOptions",
     "LeaderOptions(judge='second').used()['judge']", "second"),
    ("aldsgd.models build", "build('logistic', classes=3, shape=(4,))(torch.ones(2, 4)).shape[1]", 3),
    ("aldsgd ALDSGD", "ALDSGD(own).matchings(0) == own.matchings(1) == four.matchings", True),
    ("aldsgd Settings", "Settings(6, 16, 0.1, drops, 5e-4, 3) == Settings(6, 16, 0.1, lr_drops=drops, seed=3)", True),
    ("aldsgd Settings", "Settings(6, 16, 0.1, 0, 'sgd', 0.9, True, (0, 0), 'steps', 'step', drops).lr_drops[0][0]", 4),
    ("aldsgd Rotation", "parse('erdos_renyi:0.4', 8, 3) == parse('erdos_renyi:0.4:3', 8)", True),
    ("aldsgd Rotation", "parse_set('geometric:0.9', 2, 8, seed=3) == parse_set('geometric:0.9:3', 2, 8)", True),
]  # fmt: skip


@pytest.mark.parametrize(
    "names, expression, expected", COMPUTED, ids=[expression[:30] for _, expression, _ in COMPUTED]
)
def test_a_function_gives_what_it_gave(names, expression, expected):
    module, _, names = names.partition(" ")
    scope = {}
    exec(PRELUDE, scope)
    with pytest.warns(DeprecationWarning):
        exec(f"from {module} import {names}", scope)
        assert eval(expression, scope) == pytest.approx(expected)


def test_quadratics_are_simulated_as_they_were():
    """Numbers of 0a09309; a mixer of one's own took the models after the gradient step."""
    with pytest.warns(DeprecationWarning):
        from aldsgd.quadratics import Quadratics, leader_mixer, simulate
        from aldsgd.theory_leaders import dpsgd_schedule
    problem = Quadratics.random(n=5, d=3, smoothness=1.0, mu=0.1, sigma2=1.0, zeta2=0.5, seed=1)
    how = dict(eta=0.05, steps=50, runs=4, start=np.ones(3))
    schedule, weights = dpsgd_schedule([ring(5)]), (0.36, 0.38, 0.26)
    for mixer, fresh, last in (
        (leader_mixer(schedule, weights), False, 0.07206802002076217),
        (leader_mixer(schedule, weights), True, 0.029786689225964436),
        (lambda t, x, losses, rng: schedule[0].gossip(ring(5).matchings) @ x, False, 0.033847377911071036),
    ):
        assert simulate(problem, mixer, **how, fresh=fresh)["gradient"].ravel()[-1] == pytest.approx(last)
    random = simulate(problem, leader_mixer(schedule, weights, leaders="random"), **how)
    assert np.isfinite(random["gradient"]).all()


def test_one_iteration_by_hand():
    """Numbers of 0a09309."""
    with pytest.warns(DeprecationWarning):
        from aldsgd.algorithm import iterate
    models = torch.arange(12.0).view(4, 3)
    losses = torch.tensor([3.0, 1.0, 2.0, 4.0])
    iterate(ALDSGD(DPSGD(ring(4))), 0, LocalNetwork(4), models, torch.ones(4, 3), 0.1, losses)
    assert models[:, 0].tolist() == pytest.approx([2.48, 2.9, 4.76, 6.32])
    with pytest.warns(DeprecationWarning):
        from aldsgd.leaders import best_worker, maximum_degree_worker
    hood = LocalNetwork(4).neighbourhood(Pairs(ring(4).matchings))
    hood.loss = losses[hood.col]
    assert hood.col[best_worker(hood)].tolist() == [1, 1, 1, 2]
    assert hood.col[maximum_degree_worker(hood, "closed")].tolist() == [0, 1, 2, 3]


def test_a_run_is_kept_by_position(tmp_path):
    """The first release had no place for a bar before the checkpoints."""
    with pytest.warns(DeprecationWarning):
        from aldsgd.checkpoint import Checkpoints
    ring = Topology.from_edges(4, [(0, 1), (1, 2), (2, 3), (3, 0)])
    first, second = (Trainer(DPSGD(ring), own_model, DATA, Settings(epochs=2, batch=8)) for _ in range(2))
    with pytest.warns(DeprecationWarning, match="argument checkpoints is one to give by name now"):
        first.run(lambda rows: None, False, Checkpoints(tmp_path / "first"), 1)
        assert first.learning_rate(1) == first.settings.lr
    second.run(lambda rows: None, False, 0, tmp_path / "second", 1)
    assert [len(list(tmp_path.glob(f"{name}/*"))) for name in ("first", "second")] == [1, 1]


def test_a_script_of_the_first_release_trains_and_lists_its_runs(tmp_path, monkeypatch):
    with pytest.warns(DeprecationWarning, match="experiments.common.command is for old programs"):
        from experiments.common import Entry, command, parser, run_experiment
    from experiments.shared.scales import SMALL, method

    def configurations(preset: str, seed: int) -> list[Entry]:
        return [("D-PSGD", method(replace(SMALL[preset], seed=seed, epochs=1), "D-PSGD"))]

    def main():
        options = parser("My own.", seeds=(0, 1), preset="smoke").parse_args()
        run_experiment("mine", configurations, options)
        assert [seed for _, seed, _ in load_experiment(options.results, "mine")] == [0, 1]

    monkeypatch.setattr("sys.argv", ["mine.py", "--results", str(tmp_path), "--quiet"])
    command(main)


def test_theory_that_a_version_did_not_measure_is_called_so(tmp_path, capsys):
    """Each release had fewer scripts of theory than the next."""
    (tmp_path / "theory").mkdir()
    measured = ("theory_spectrum", "theory_lies")
    for script in measured:
        described = json.loads((RESULTS / "theory" / f"{script}.json").read_text())
        for name in (f"{script}.json", *(f"{table}.csv" for table in described["csv_sha256"])):
            shutil.copy(RESULTS / "theory" / name, tmp_path / "theory")
    assert theory_report.main(["--results", str(tmp_path), "--out", str(tmp_path / "THEORY.md")]) == 0
    text = "".join(path.read_text() for path in (tmp_path / "docs" / "theory").glob("*.md"))
    for script in theory_report.SCRIPTS:
        assert (f"not measured (run `{commands.call(script)}`)" in text) == (script not in measured)
    assert "not measured (run `python -m experiments.theory.floor`" in (tmp_path / "THEORY.md").read_text()
    assert theory_report.main(["--results", str(tmp_path / "docs")]) == 2
    assert "make it with python -m experiments.theory." in capsys.readouterr().err
