"""The runs of an edit of version 0.10 are reused and resumed when the same edit is made in today's files.

``released/eec7ec2f/edited`` has a finished and an interrupted run of ``EDIT``. Since then, one of its files has moved.
"""

import shutil

import pytest

from aldsgd import ALDSGD
from aldsgd.records.labels import by_configuration
from aldsgd.records.store import RunStore
from aldsgd.tracking import certified, source
from experiments import run
from experiments.running.versions import unedited
from tests.helpers.calling import call
from tests.helpers.released import LINE, RELEASED

EDIT = {
    "aldsgd/al_dsgd.py": b"ALDSGD.step = lambda self, t: self.core.step(t)\n",
    "aldsgd/training/resuming/mid_epoch.py": b"UNUSED = 1\n",
}


@pytest.fixture
def train_edited(monkeypatch):
    original = {name: source.kept(source.project_files()[name]) for name in EDIT}
    monkeypatch.setattr(unedited, "unedited_file", original.get)
    monkeypatch.setattr(ALDSGD, "step", lambda self, t: self.core.step(t))

    def train(folder, edit, *seeds):
        for name, line in edit.items():
            monkeypatch.setitem(source._copies, source.project_files()[name], original[name] + line)
        certified.edits.cache_clear()
        ended = call(run, *LINE.split(), "--results", folder, "--seeds", *seeds)
        assert ended.code == 0, ended.err
        return ended.out, by_configuration(RunStore(folder).runs())

    yield train
    certified.edits.cache_clear()


@pytest.mark.long
def test_the_same_edit_finds_its_runs_after_an_upgrade_and_another_edit_does_not(train_edited, tmp_path):
    folder = shutil.copytree(RELEASED / "eec7ec2f" / "edited", tmp_path / "old")
    said, [[_, resumed]] = train_edited(folder, EDIT, 0, 1)
    assert "1 already complete" in said and "resuming" in said
    assert "nothing is trained" in train_edited(folder, EDIT, 0, 1)[0]
    _, [[uninterrupted]] = train_edited(tmp_path / "new", EDIT, 1)
    assert resumed.final["train_loss"] == pytest.approx(uninterrupted.final["train_loss"], rel=1e-4)
    _, groups = train_edited(folder, EDIT | {"aldsgd/training/resuming/mid_epoch.py": b"UNUSED = 2\n"}, 0)
    assert sorted(map(len, groups)) == [1, 2]
