"""What a results folder remembers of changed settings is read without importing anything that it names."""

import json
import shutil
import sys
from pathlib import Path

import pytest

from aldsgd.plots import style
from experiments import convergence, run
from experiments.cli import output
from experiments.study.changed import changed_experiments
from experiments.study.overrides import as_flags
from figures.page.sections import Writer
from tests.helpers.calling import SHORT, call
from tests.helpers.studies import run_study

RELEASED = Path(__file__).parents[1] / "released" / "fc6a743c" / "changed"
OWN_CODE = """
from torch import nn

from aldsgd import DPSGD


class Theirs(DPSGD):
    def __init__(self, graphs, strength: float = 1.0):
        super().__init__(graphs)


def model(data):
    return nn.Sequential(nn.Flatten(), nn.Linear(64, 10))
"""


@pytest.fixture(autouse=True)
def here(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.syspath_prepend(tmp_path)
    monkeypatch.setattr(output, "write_files", lambda *_: [])
    monkeypatch.setattr(style, "save", lambda *_: [])


def sections():
    writer = Writer(Path("mine"), Path("page"), style.PAGE_WIDTH, with_answers=False)
    return [writer.changed_section(experiment) for experiment in changed_experiments(Path("mine"))]


@pytest.mark.parametrize("version", ["0_8", "0_9"])
def test_the_page_shows_a_custom_method_and_model_without_importing_them(version):
    module = f"sent_{version}"
    Path(f"{module}.py").write_text(OWN_CODE)
    same = {"methods": [f"{module}:Theirs"], "model": f"{module}:model", "epochs": 1}
    for overrides in (same, same | {"strength": 2.0}):
        ended = run_study(convergence, "--preset", "smoke", "--seeds", 0, *as_flags(overrides), "--results", "mine")
        assert ended.code == 0, ended.err
        if overrides is same:
            shutil.rmtree("mine/changed_settings")
    if version == "0_8":
        (path,) = Path("mine/changed_settings").iterdir()
        fields = json.loads(next((RELEASED / "changed_settings").iterdir()).read_bytes())
        default = fields["defaults"][0] | same
        changed = default | {"method_options": {"strength": 2.0}}
        path.write_text(json.dumps(fields | {"overrides": changed, "defaults": [default]}))

    del sys.modules[module]
    ((effect, table),) = (section.parts for section in sections())
    assert module not in sys.modules
    assert [line[0][0] for line in effect.table.text[1:]] == ["*", "1", "2"] * 2
    assert [line[0] for line in table.table.text[1:] if not line[0].startswith("*")] == ["D-PSGD", "Theirs"] * 2


def test_the_changed_settings_of_version_0_8_keep_their_section():
    shutil.copytree(RELEASED, "mine")
    assert run_study(convergence, "--preset", "smoke", "--seeds", 0, "--results", "mine").code == 0
    ((effect, table),) = (section.parts for section in sections())
    assert [line[0] for line in effect.table.text[2:4]] == ["0.2", "0.1"]
    stored = (RELEASED.parent / "changed.md").read_text(encoding="utf-8").splitlines()[3:]
    expected = [[cell.strip() for cell in line.strip("|").split("|")] for line in stored]
    assert [line[2:] for line in table.table.text[2:]] == [line[2:] for line in expected]


def test_a_sweep_of_a_single_configuration_is_on_the_page_without_a_private_path(tmp_path):
    rows = "\n".join(f"{index},{index % 7},{0.37 * index}" for index in range(200))
    (tmp_path / "sales.csv").write_text(f"a,b,sold\n{rows}\n")
    options = "--data", f"table:{tmp_path}/sales.csv,sold", "--epochs", 1, "--quiet", "--results", "mine"
    ended = call(run, *options, "--lr", 0.01, 0.02, "--method", "dpsgd")
    assert ended.code == 0, ended.err
    (section,) = sections()
    (part,) = section.parts
    assert [line[0] for line in part.table.text[2:]] == ["0.01", "0.02"]
    stored = next(Path("mine/changed_settings").iterdir()).read_text(encoding="utf-8")
    assert str(tmp_path) not in stored + section.question + part.command + part.table.caption


@pytest.mark.parametrize("text", ["[", "[]", '{"format": 99}', '{"format": 2, "script": "run"}', '{"overrides": 1}'])
def test_a_damaged_file_is_left_out_and_the_others_are_read(text):
    assert call(run, *SHORT, "--w-n", 0, 0.3, "--results", "mine").code == 0
    Path("mine/changed_settings/damaged.json").write_text(text)
    with pytest.warns(UserWarning, match="damaged.json"):
        assert len(changed_experiments(Path("mine"))) == 1
