"""An edit of the built-in code gives its runs other keys, unless it cannot change a number."""

import re
import shutil
from dataclasses import replace
from pathlib import Path

import pytest

from aldsgd.data.catalogue import DATASETS
from aldsgd.records.store import RunStore
from aldsgd.tracking import certified, source
from aldsgd.tracking.syntax import syntax_hash
from experiments import run
from experiments.running.configuration import RunConfig, from_record
from experiments.running.versions.present import present
from experiments.tools import check
from tests.helpers import warm
from tests.helpers.calling import SHORT, call

ROOT = Path(__file__).parents[2]
ALDSGD, DPSGD, MATCHA = RunConfig(), RunConfig(method="dpsgd"), RunConfig(core="matcha")


@pytest.fixture
def edit(monkeypatch):
    """Returns a function that edits the copy of a source file that this process keeps."""

    def apply(name, pattern, replacement):
        path = source.project_files()[name]
        text, count = re.subn(pattern, replacement, source.kept(path).decode(), count=1)
        assert count == 1, f"{name} has no {pattern}"
        compile(text, name, "exec")
        monkeypatch.setitem(source._copies, path, text.encode())
        certified.edits.cache_clear()

    yield apply
    certified.edits.cache_clear()


def is_retrained(config, folder):
    return present([config], folder)[0].key != config.key


@pytest.mark.parametrize(
    ("name", "pattern", "replacement"),
    [
        ("aldsgd/al_dsgd.py", r"\Z", "ALDSGD.step = lambda self, t: self.core.step(t)\n"),
        ("aldsgd/al_dsgd.py", r"(def step\(self, t.*\n)", r"\1        if t > 30_000: return self.core.step(t)\n"),
        ("baselines/dpsgd.py", r"\Z", "DPSGD.step = lambda self, t: Step()\n"),
        ("aldsgd/workers/models.py", r"nn\.ReLU\(", "nn.ELU("),
        ("aldsgd/workers/optimizer.py", r"alpha=-", "alpha=-0.5 * "),
        ("aldsgd/workers/optimizer.py", r">= start", "> start"),
        ("aldsgd/data/shards.py", r"(?m)^(PAD\w*.* = )\d", r"\g<1>2"),
        ("aldsgd/graphs/paper.py", r'"04 23 ', '"05 23 '),
        ("aldsgd/support/streams.py", r"(?m)^FIXED_SEED = ", "FIXED_SEED = 1 + "),
        ("aldsgd/training/options.py", r'option\(0\.0, "momentum', 'option(0.9, "momentum'),
    ],
    ids="update late-update base model optimizer schedule augmentation graph random-numbers default".split(),
)
def test_an_edit_that_changes_numbers_is_noticed(edit, tmp_path, name, pattern, replacement):
    edit(name, pattern, replacement)
    [edited] = present([ALDSGD], tmp_path)
    assert edited.key != ALDSGD.key == edited.but(edits=()).key and edited.edited_files == [name]
    assert from_record(edited.record()).key == edited.key


@pytest.mark.parametrize(
    ("name", "pattern", "replacement"),
    [
        ("aldsgd/al_dsgd.py", r"\Z", "# a comment\n"),
        ("aldsgd/al_dsgd.py", r'\A"""', '"""Another docstring. '),
        ("aldsgd/al_dsgd.py", r"def step\(self, t", "def step(\n\n    self,\n    t"),
        ("aldsgd/al_dsgd.py", r"\n", "\r\n"),
        ("aldsgd/al_dsgd.py", r"t: int", "t: 'int | float'"),
        ("aldsgd/workers/optimizer.py", r'raise ConfigError\(f?"', r"\g<0>Other words: "),
        ("aldsgd/training/options.py", r'"momentum of', '"the momentum of'),
        ("aldsgd/training/watching.py", r"WIDTH = ", "WIDTH = 1 + "),
        ("baselines/related/choco.py", r"\Z", "CHOCO.step = None\n"),
        ("aldsgd/asynchronous/events.py", r"\Z", "Events = None\n"),
        ("aldsgd/files/tables.py", r"\Z", "read = None\n"),
        ("experiments/run.py", r"\Z", "print()\n"),
    ],
    ids="comment docstring layout line-end annotation error help display method asynchronous reader script".split(),
)
def test_an_edit_that_changes_no_number_trains_nothing(edit, tmp_path, name, pattern, replacement):
    edit(name, pattern, replacement)
    assert not is_retrained(ALDSGD, tmp_path)


def test_an_edit_of_a_method_concerns_only_the_runs_that_use_it(edit, tmp_path):
    configs = (
        DPSGD,
        RunConfig(method="matcha"),
        ALDSGD,
        MATCHA,
        RunConfig(method="beer"),
        RunConfig(method="adpsgd"),
    )
    edit("baselines/matcha.py", r"\Z", "EDITED = 1\n")
    assert [is_retrained(config, tmp_path) for config in configs[:5]] == [False, True, False, True, False]
    edit("baselines/related/choco.py", r"\Z", "EDITED = 1\n")  # which BEER imports
    edit("aldsgd/al_dsgd.py", r"\Z", "EDITED = 1\n")
    assert [is_retrained(config, tmp_path) for config in configs] == [False, True, True, True, True, False]


def test_runs_of_edited_code_are_stored_beside_the_others(edit, tmp_path):
    def runs_after_command():
        assert call(run, *SHORT, "--results", tmp_path).code == 0
        return {each.key: each.text for each in RunStore(tmp_path).runs()}

    unedited = runs_after_command()
    edit("aldsgd/al_dsgd.py", r"\Z", "EDITED = 1\n")
    both = runs_after_command()
    assert len(both) == 2 and both.items() > unedited.items() and runs_after_command() == both


def test_certifying_needs_the_statement_and_the_same_trajectories(edit, tmp_path, monkeypatch):
    certified.write_certificate(certificate := tmp_path / "certified.txt")
    monkeypatch.setattr(check, "CERTIFICATE", certificate)
    assert call(check, "--certify").code == 0
    edit("aldsgd/al_dsgd.py", r"\Z", "EDITED = 1\n")
    assert call(check, "--certify").code == 1
    monkeypatch.setattr(check, "changed_trajectories", lambda: ["aldsgd"])
    assert call(check, "--certify", "--same-numbers").code == 1 and certified.edits(certificate)
    monkeypatch.setattr(check, "changed_trajectories", list)
    assert call(check, "--certify", "--same-numbers").code == 0 and not certified.edits(certificate)


SYNTAX = b"""
import a.b as c
class A(B, metaclass=M):
    x: int = 1e-3
    async def f(self, a, /, b=None, *c, d=(), **e):
        return [f"{a!r:>{b}.3f} {{ {c=} " "text" f"{d:}", u"\\N{EM DASH}", b"", {**e, 1: ...}, lambda: a[::2]]
match x:
    case {"a": [None, *_]} if y: del x
"""


def test_the_hash_is_the_same_on_every_python():
    assert syntax_hash(SYNTAX) == "1c18cd37bb382216"


@pytest.mark.long
def test_an_edited_checkout_trains_the_edited_code(tmp_path):
    for package in ("aldsgd", "baselines", "experiments", "figures"):
        shutil.copytree(ROOT / package, tmp_path / package)

    def losses():
        done = warm.run(["-m", "experiments.run", *SHORT, "--epochs", "2"], tmp_path)
        assert done.returncode == 0, done.stderr
        return {each.final["train_loss"] for each in RunStore(tmp_path / "my_results").runs()}

    assert len(losses()) == 1
    with open(tmp_path / "aldsgd" / "al_dsgd.py", "a") as file:
        file.write("ALDSGD.step = lambda self, t: self.core.step(t)\n")
    assert len(losses()) == 2


def test_an_edit_of_a_dataset_concerns_only_the_runs_on_it(edit):
    edit("aldsgd/data/catalogue.py", r"mean=\(0\.4377", "mean=(0.5")
    on_svhn, on_cifar = (RunConfig(dataset=name, edits=certified.edits()) for name in ("svhn", "cifar10"))
    assert on_svhn.edited_files == ["aldsgd/data/catalogue.py"] and on_cifar.key == RunConfig(dataset="cifar10").key
    edit("aldsgd/data/catalogue.py", "augment: bool = False", "augment: bool = True")  # which is in no row
    assert on_cifar.but(edits=certified.edits()).key != on_cifar.key


def test_the_statistics_of_a_new_dataset_are_in_its_keys(monkeypatch):
    keys = set()
    for mean in (0.1, 0.2):
        monkeypatch.setitem(DATASETS, "new", replace(DATASETS["mnist"], mean=(mean,)))
        keys.add(RunConfig(dataset="new").key)
    assert len(keys) == 2
