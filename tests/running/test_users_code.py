"""A run of the user's own code is reused exactly as long as that code and the files that it reads are unchanged."""

import hashlib
import json
import shutil
import sys
from pathlib import Path

import pytest
import torch
from safetensors.torch import save_file

from aldsgd.records.store import RunStore
from baselines import discovery
from experiments import run
from experiments.running import one_run
from experiments.running.configuration import from_record
from tests.helpers.calling import SHORT, call
from tests.helpers.stored_runs import select
from tests.helpers.users_project import enter, forget

NET = '''
import importlib
import json
from pathlib import Path

import numpy as np
import torch
from my_layers import activation
from safetensors.torch import load_file
from torch import nn

SHIFT = json.loads(Path(__file__).with_name("shift" + ".json").read_text())


class Net(nn.Module):
    """A linear model of scaled pixels."""

    def __init__(self):
        super().__init__()
        self.scores, self.activation = nn.Linear(64, 10), activation()
        self.register_buffer("scales", torch.tensor(np.loadtxt("scales" + ".txt")).float())
        self.register_buffer("bias", load_file("bias.safetensors")["bias"])
        with open("built.log", "a") as log:
            log.write("built")

    def forward(self, x):
        scale = importlib.import_module("my_" + "plugin").SCALE
        return self.activation(self.scores(x.flatten(1) * self.scales + SHIFT)) * scale + self.bias
'''
FILES = {
    "project/my_net.py": NET,
    "project/my_plugin.py": "SCALE = 1.0\n",
    "project/scales.txt": "1\n" * 64,
    "project/shift.json": "0.0",
    "project/notes.txt": "notes",
    "shared/my_layers/__init__.py": "from .inner import activation\n",
    "shared/my_layers/inner.py": "from torch import nn\n\ndef activation():\n    return nn.ReLU()\n",
}


class Project:
    """A user's folder with a model, and another folder on the path with its helpers."""

    def __init__(self, root: Path):
        self.root, self.store = root, RunStore(root / "results")

    def edit(self, name, old, new):
        text = (self.root / name).read_text()
        assert old in text
        (self.root / name).write_text(text.replace(old, new, 1))

    def command(self, *options):
        forget()
        return call(run, *SHORT, "--method", "dpsgd", "--model", "my_net:Net", "--results", self.store.root, *options)

    def trains(self, *options) -> int:
        """Run the command, and return the number of runs that it has added."""
        before, ended = len(self.store.runs()), self.command(*options)
        assert ended.code == 0, ended.err
        return len(self.store.runs()) - before


@pytest.fixture
def project(tmp_path, monkeypatch):
    for name, text in FILES.items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(text)
    save_file({"bias": torch.zeros(10)}, tmp_path / "project" / "bias.safetensors")
    enter(monkeypatch, tmp_path / "project", tmp_path / "shared")
    yield Project(tmp_path)
    forget()


@pytest.mark.parametrize(
    "edit",
    [
        ("project/my_net.py", "+ self.bias", "* 2 + self.bias"),
        ("shared/my_layers/inner.py", "ReLU", "Tanh"),
        ("project/my_plugin.py", "1.0", "2.0"),
        ("project/scales.txt", "1\n" * 32, "0\n" * 32),
        ("project/shift.json", "0.0", "0.5"),
    ],
    ids=lambda edit: edit[0],
)
def test_an_edit_trains_beside_the_old_run_and_undoing_it_finds_that_again(project, edit):
    name, old, new = edit
    first = project.command()
    project.edit(name, old, new)
    assert project.trains() == 1 and project.trains() == 0
    assert len({each.final["train_loss"] for each in project.store.runs()}) == 2
    project.edit(name, new, old)
    assert project.command().out.splitlines()[-7:-1] == first.out.splitlines()[-7:-1]
    assert len(project.store.runs()) == 2


def test_a_file_that_a_compiled_library_reads_counts(project):
    project.trains()
    save_file({"bias": torch.arange(10.0)}, "bias.safetensors")
    assert project.trains() == 1


def test_without_running_the_code_a_restored_file_of_a_compiled_library_selects_its_run(project):
    project.trains()
    [first] = project.store.runs()
    save_file({"bias": torch.arange(10.0)}, "bias.safetensors")
    project.trains()
    save_file({"bias": torch.zeros(10)}, "bias.safetensors")
    assert select(project.store.root, "method=dpsgd").runs[0].key == first.key


def test_a_file_that_the_code_only_looked_for_counts(project):
    project.edit("project/my_net.py", "\n\n\nclass", '\nSHIFT += Path("more.txt").exists()\n\nclass')
    project.trains()
    Path("more.txt").touch()
    assert project.trains() == 1 and project.trains() == 0


def test_edits_that_change_no_number_train_nothing(project):
    assert project.trains() == 1
    for edit in [
        ("project/my_net.py", "import json", "import json  # a comment"),
        ("project/my_net.py", "A linear model", "Another description"),
        ("project/my_net.py", "nn.Linear(64, 10)", "nn.Linear(\n64,\n10,\n)"),
        ("project/my_net.py", "def forward(self, x)", "def forward(self, x: torch.Tensor)"),
        ("shared/my_layers/inner.py", "def", "\n# a comment\ndef"),
        ("project/my_plugin.py", "1.0", "1.00"),
        ("project/notes.txt", "notes", "more notes"),
        ("project/built.log", "built", "deleted"),
    ]:
        project.edit(*edit)
        assert project.trains() == 0, edit


def test_a_new_seed_after_an_edit_is_not_a_seed_of_the_old_version(project):
    project.trains("--seeds", 0)
    project.edit("project/scales.txt", "1", "0")
    project.trains("--seeds", 1)
    assert len({each.config["model_source"] for each in project.store.runs()}) == 2
    assert project.trains("--seeds", 0, 1) == 1


def test_a_file_that_changes_between_two_runs_stops_the_command(project, monkeypatch):
    def edit_after_the_run(*arguments):
        project.edit("project/scales.txt", "1", "0.5")

    monkeypatch.setattr(one_run.attempt, "record_progress", edit_after_the_run)
    ended = project.command("--seeds", 0, 1)
    assert ended.code == 2 and "scales.txt" in ended.err and len(project.store.runs()) == 1


def test_an_interrupted_run_is_not_resumed_with_another_file(project, monkeypatch):
    def interrupt():
        raise KeyboardInterrupt

    with monkeypatch.context() as patch:
        patch.setattr(one_run.attempt, "record_progress", interrupt)  # at the first checkpoint
        assert project.command("--epochs", 2, "--checkpoint-every", 1).code == 130
    project.edit("project/scales.txt", "1", "0")
    assert "resuming" not in project.command("--epochs", 2).out and len(project.store.runs()) == 1
    project.edit("project/scales.txt", "0", "1")
    assert "resuming" in project.command("--epochs", 2).out and len(project.store.runs()) == 2
    assert not (project.store.root / "checkpoints").exists()


def test_a_moved_project_reuses_its_runs_and_no_record_names_its_place(project, monkeypatch, tmp_path_factory):
    project.trains()
    assert str(project.root) not in json.dumps([each.meta | each.config for each in project.store.runs()])
    moved = Project(shutil.copytree(project.root, tmp_path_factory.mktemp("moved") / "copy"))
    monkeypatch.chdir(moved.root / "project")
    sys.path[:2] = [str(moved.root / "project"), str(moved.root / "shared")]
    assert moved.trains() == 0


def store_as(store, finished, changes):
    """Replace a run by one as version 0.8 stored it."""
    shutil.rmtree(store.root)
    with store.writer(finished.config | changes, {"versions": {"aldsgd": "0.8.0"}}) as writer:
        writer.append([{"epoch": 1, "step": 1, "mean_accuracy": 0.5}])
        writer.finish()


def test_a_run_of_version_0_8_counts_as_one_of_the_unedited_code(project):
    project.trains()
    store_as(project.store, project.store.runs()[0], {"model_source": hashlib.sha256(NET.encode()).hexdigest()[:16]})
    assert project.trains() == 0 and project.trains("--seeds", 1) == 1
    assert len({each.config["model_source"] for each in project.store.runs()}) == 1
    project.edit("project/my_net.py", "+ self.bias", "- self.bias")
    assert project.trains() == 1


def test_records_hold_the_names_of_files_and_old_records_with_paths_are_reused(tmp_path):
    folder, store = tmp_path / "private", RunStore(tmp_path / "results")
    folder.mkdir()
    (folder / "sales.csv").write_text("a,b,sold/day\n" + "".join(f"{i},{i % 7},{'ny'[i % 2]}\n" for i in range(200)))
    (folder / "edges.txt").write_text("0 1\n1 2\n2 3\n")
    (folder / "times.txt").write_text("0.01\n0.02\n")
    paths = {
        "dataset": f"table:{folder}/sales.csv,sold/day",
        "graph": f"file:{folder}/edges.txt",
        "times": f"trace:{folder}/times.txt",
    }
    options = [word for name, value in paths.items() for word in (f"--{name}", value)]
    options += ["--workers", 4, "--virtual", "--epochs", 1, "--quiet", "--results", store.root]
    assert (ended := call(run, *options)).code == 0, ended.err
    [finished] = store.runs()
    assert finished.config["dataset"] == "table:sales.csv,sold/day" and finished.config["graph"] == "file:edges.txt"
    assert not any("private" in file.name + file.read_text() for file in store.folder.iterdir())

    store_as(store, finished, paths)
    assert "1 already complete" in call(run, *options).out
    [earlier] = store.runs()
    assert from_record(earlier.config).key == earlier.key != finished.key


def test_reading_a_record_imports_nothing_and_keeps_the_label_and_look(project):
    Path("my_method.py").write_text(
        "from aldsgd import DPSGD\nfrom aldsgd.method.catalogue import Look, Method\n"
        "METHOD = Method.of('my_method:METHOD', 'their label', DPSGD, look=Look('#123456', 'o', '-'))\n"
    )
    project.trains("--method", "my_method:METHOD")
    forget()
    del discovery._OWN["my_method:METHOD"], discovery.VARIANTS["their label"]
    [received] = project.store.runs()
    try:
        assert discovery.label_of(received) == "their label" and discovery.look("their label").color == "#123456"
    finally:
        del discovery.VARIANTS["their label"]
    assert discovery.variant_of(received.config | {"method": "my_method:Theirs"}) == "Theirs"
    assert "method" in discovery.method_fields(received.config) and from_record(received.config).epochs == 1
    assert not [name for name in sys.modules if name.startswith("my_")]
