"""What released commits left on users' disks, made by their own code, opens whole and is gone on with.

``released/COMMIT/results``: ``experiments.quickstart --preset smoke --seeds 0``, two of its methods, and the runs of
``CONTINUED``, with the checkpoint that each had after three of five epochs. ``own``: the rows, checkpoint and saved
models of a program that trains ``own_model`` with the library. 3b9a5476 has all methods of the quickstart, packed, and
``hooked.py``, the program of a user's method with every hook of that version, with what it left.
e85b3fcf has the same, with ``updated.py`` as its program. e499cb71 has the quickstart and two programs,
``interrupted.py`` and ``own_study.py``. fb9e31a8 has the quickstart and ``own_code.py``. fc6a743c has the quickstart
with its archive, ``stored.py``, and ``changed``, the runs of ``CHANGED``. eec7ec2f has ``engines.py``.
"""

import copy
import gzip
import json
import pickle
import re
import runpy
import shutil
import sys
from functools import partial
from importlib import import_module
from pathlib import Path

import pandas as pd
import pytest
import torch
from torch import nn

import paper_tables
from aldsgd import ALDSGD, DPSGD, ConfigError, Settings, Topology, Trainer, load, load_model
from aldsgd.graphs import ring
from aldsgd.records.listings import load_experiment
from aldsgd.records.runs import method_columns
from aldsgd.records.store import RunStore
from aldsgd.records.writer import CLOCK_COLUMNS
from aldsgd.tables.headings import shown_label
from aldsgd.training.resuming import checkpoint
from aldsgd.training.resuming.checkpoint import Checkpoints
from experiments import convergence, quickstart, run
from experiments.tools import pack
from tests.helpers.calling import call
from tests.helpers.fused_engine import needs_compiler
from tests.helpers.released import LINE, RELEASED
from tests.helpers.studies import run_study

RESULTS = RELEASED.parents[1] / "results"
#: Commit: runs that its store holds, and those of the quickstart.
STORED = {
    "0a09309": (4, 2),
    "4e433972": (4, 2),
    "3b9a5476": (10, 8),
    "e85b3fcf": (10, 8),
    "e499cb71": (8, 8),
    "fb9e31a8": (8, 8),
    "fc6a743c": (8, 8),
}
COMMITS = (*STORED,)
DATA = load("digits").subset(128, 32)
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
    to the rounding of another processor. These checkpoints have not counted the leaders."""
    added = method_columns(rows)
    assert rows[added].isna().all(axis=None)
    rows = rows.drop(columns=added)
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
        assert any(shown_label(label) in line and all(cell in line for cell in shown) for line in table.splitlines())
    assert len(listed) == of_quickstart


@pytest.mark.parametrize("commit, name, options", CONTINUED)
def test_a_run_goes_on_from_its_checkpoint(tmp_path, commit, name, options):
    root = RELEASED / commit / "results"
    expected = RunStore(root).find(name.rpartition("-")[2])
    shutil.copytree(root / "checkpoints" / f"digits-{name}", tmp_path / "checkpoints" / f"digits-{name}")
    line = LINE if expected.config["graph"] else LINE.replace("--graph ring", "")
    ended = call(run, *line.split(), *options.split(), "--results", tmp_path)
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


@pytest.mark.filterwarnings("ignore:.*does not prove that this run")
@pytest.mark.parametrize("commit", ["0a09309", "4e433972", "c09ce9dd"])
def test_a_program_goes_on_from_its_checkpoint(tmp_path, commit):
    own = RELEASED / commit / "own"
    expected = pd.DataFrame(json.loads((own / "rows.json").read_text()))
    folder = Path(shutil.copytree(own / "checkpoints", tmp_path / "kept"))
    same(pd.DataFrame(own_trainer().run(checkpoints=folder, checkpoint_every=3).rows), expected)


@pytest.mark.filterwarnings("ignore:.*does not prove that this run")
def test_a_method_whose_hooks_were_moved_into_update_resumes_from_its_checkpoint(tmp_path, monkeypatch):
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


@pytest.mark.parametrize(
    "engine", ["vmap", "products", "unfolded", "stacked", pytest.param("fused", marks=needs_compiler)]
)
def test_a_run_resumes_with_its_engine_and_equals_its_pickled_result(tmp_path, engine, monkeypatch):
    monkeypatch.setattr("aldsgd.engines.fused.trial.run_trial", lambda: None)
    kept = RELEASED / "eec7ec2f" / "engines" / engine
    stored = pickle.loads(gzip.decompress((kept / "result.pickle.gz").read_bytes()))
    trainer = program("eec7ec2f", "engines")["trainer"](engine, "auto")
    resumed = trainer.run(checkpoints=shutil.copytree(kept / "checkpoints", tmp_path / "kept"))
    assert (trainer.begun, resumed.workers.engine, stored.workers.engine) == (3, engine, engine)
    same(pd.DataFrame(resumed.rows), pd.DataFrame(stored.rows))
    images = torch.linspace(-1, 1, 128).view(2, 1, 8, 8)
    for result in (resumed, stored):
        result.workers.train(False)
    torch.testing.assert_close(resumed.workers.outputs(images), stored.workers.outputs(images), rtol=1e-3, atol=1e-4)


def test_a_subclass_of_a_related_method_resumes_from_its_checkpoint(tmp_path):
    kept = RELEASED / "fb9e31a8" / "own_code"
    trainer = program("fb9e31a8", "own_code")["trainer"]()
    rows = trainer.run(checkpoints=shutil.copytree(kept / "checkpoints", tmp_path / "kept")).rows
    assert trainer.begun == 3
    same(pd.DataFrame(rows), pd.DataFrame(json.loads((kept / "rows.json").read_text())))


def test_a_run_whose_builder_got_no_dataset_is_reused_only_if_that_made_no_difference(tmp_path, monkeypatch):
    released = RELEASED / "fb9e31a8"
    monkeypatch.syspath_prepend(released)
    command = [*import_module("own_code").COMMAND.split(), "--quiet", "--results"]
    old = call(run, *command, shutil.copytree(released / "own_code" / "results", tmp_path / "old"))
    assert old.code == 0 and "1 already complete" in old.out
    assert len(RunStore(tmp_path / "old").runs()) == 1
    module = import_module("own_code")
    build = module.build
    monkeypatch.setattr(module, "build", lambda info=None: build().append(module.nn.Tanh()) if info else build())
    other = call(run, *command, tmp_path / "old")
    assert other.refused and "passed None instead of the dataset" in other.err


def test_a_study_with_further_runs_prints_the_same_tables_from_its_archive(tmp_path, monkeypatch, capsys):
    released = RELEASED / "e499cb71"
    assert call(pack, "--results", tmp_path, "--add", released / "study" / "runs.zip").code == 0
    monkeypatch.setattr(sys, "argv", ["own_study", "--preset", "smoke", "--show", "--results", str(tmp_path)])
    runpy.run_path(str(released / "own_study.py"), run_name="__main__")
    printed = [line for line in capsys.readouterr().out.splitlines() if line.startswith("|")]
    stored = (released / "study" / "tables.md").read_text(encoding="utf-8").splitlines()
    assert [line.split() for line in printed[2:]] == [line.split() for line in stored[2:5]]
    further = paper_tables.render("own_details", tmp_path)
    assert all(cell in further for line in stored[7:] for cell in re.findall(r"\d+\.\d+ ± \d+\.\d+", line)[:3])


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


@pytest.mark.filterwarnings("ignore:.*does not prove that this run")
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
        ALDSGD, "__init__", lambda self, *core, **own: made(self, *core, **own) or vars(self).update(a=1)
    )
    printed = nn.BatchNorm1d.extra_repr
    monkeypatch.setattr(nn.BatchNorm1d, "extra_repr", lambda self: re.sub("bias=True, ", "", printed(self)))
    run = own_trainer()
    assert run.newest_snapshot(Checkpoints(folder, run.identity())).state["epoch"] == 3
    for other, said in (
        (own_trainer(c1=0.2), "exchanges"),
        (own_trainer(lambda: own_model().append(nn.ReLU())), "model"),
    ):
        with pytest.raises(ConfigError, match=f"another run .*other {said}"):
            other.newest_snapshot(Checkpoints(folder, other.identity()))


@pytest.mark.parametrize(
    "folder, build",
    [
        ("4e433972/models/digits-aldsgd-54d4c9173368", None),
        ("4e433972/own/models", own_model),
        ("3b9a5476/hooked/models", own_model),
        ("e499cb71/interrupted/models", lambda: nn.Sequential(nn.Flatten(), nn.Linear(64, 10))),
        ("fb9e31a8/own_code/models", lambda: nn.Sequential(nn.Flatten(), nn.Linear(64, 10))),
        ("fc6a743c/tracking/models", lambda: nn.Sequential(nn.Flatten(), nn.Linear(64, 10))),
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


@pytest.mark.parametrize("name", ["aldsgd", "matcha", "tracking"])
def test_a_run_that_relied_on_the_defaults_of_fc6a743c_resumes(tmp_path, name):
    kept = RELEASED / "fc6a743c" / name
    trainer = program("fc6a743c", "stored")["trainer"](name)
    rows = trainer.run(checkpoints=shutil.copytree(kept / "checkpoints", tmp_path / "kept")).rows
    assert trainer.begun == 3
    same(pd.DataFrame(rows), pd.DataFrame(json.loads((kept / "rows.json").read_text())))


def test_an_archive_holds_the_runs_of_its_folder(tmp_path):
    released = RELEASED / "fc6a743c"
    assert call(pack, "--results", tmp_path, "--add", released / "runs.zip").code == 0
    assert paper_tables.render("quickstart", tmp_path) == paper_tables.render("quickstart", released / "results")


CHANGED = ("--preset", "smoke", "--seeds", "0", "--lambda-n", "0.1")


def test_runs_with_changed_settings_give_the_same_numbers(tmp_path):
    released = RELEASED / "fc6a743c"
    shown = run_study(
        convergence, *CHANGED, "--show", "--results", shutil.copytree(released / "changed", tmp_path / "r")
    )
    assert shown.code == 0, shown.err
    rows = [re.findall(r"[-+]?\d+\.\d+", line) for line in shown.out.splitlines() if line.startswith("|")]
    stored = [re.findall(r"[-+]?\d+\.\d+", line) for line in (released / "changed.md").read_text().splitlines()]
    assert all(row in rows for row in stored) and sum(map(bool, stored)) == 12
