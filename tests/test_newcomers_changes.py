"""Ordinary changes of the project, made in a copy, need one place and keep the recorded runs."""

import shutil
from dataclasses import make_dataclass, replace
from pathlib import Path

import numpy as np
import pytest
from PIL import Image

import paper_tables
from aldsgd.method.catalogue import option
from aldsgd.records.store import RunStore
from baselines.discovery import METHODS
from experiments.running.configuration import RunConfig
from tests.helpers import warm

ROOT = Path(__file__).parents[1]
SCRIPTS = ("main_result", "final_accuracy", "convergence", "sparsity", "communication", "ablation")


@pytest.fixture
def copy(tmp_path):
    for package in ("aldsgd", "baselines", "experiments", "figures"):
        shutil.copytree(ROOT / package, tmp_path / package, ignore=shutil.ignore_patterns("generated"))
    shutil.copy(ROOT / "paper_tables.py", tmp_path)
    return tmp_path


def insert(file, lines, *, before, after=""):
    text = file.read_text(encoding="utf-8")
    place = text.index(before, text.index(after))
    file.write_text(text[:place] + lines + text[place:], encoding="utf-8")


def output(copy, *arguments):
    done = warm.run(arguments, copy)
    assert done.returncode == 0, done.stderr
    return done.stdout


@pytest.mark.parametrize("name", METHODS)
def test_a_new_option_of_any_method_is_recorded_only_away_from_its_default(monkeypatch, name):
    key, entry = RunConfig(method=name).key, METHODS[name]
    options = make_dataclass(
        "Options", [("novel", int, option(0, "a new option"))], bases=(entry.options,), frozen=True
    )
    monkeypatch.setitem(
        METHODS.of_paper if name in METHODS.of_paper else METHODS, name, replace(entry, options=options)
    )
    assert RunConfig(method=name).key == RunConfig(method=name, novel=0).key == key
    assert RunConfig(method=name, novel=1).record()["novel"] == 1


@pytest.mark.long
def test_a_new_option_and_a_new_field_keep_the_recorded_table_and_the_keys_of_variants(copy):
    (copy / "keys.py").write_text(
        "from aldsgd import ALDSGD\n"
        "from experiments.running.configuration import RunConfig\n"
        "class Variant(ALDSGD):\n"
        "    def __init__(self, core, own=1, **others):\n"
        "        super().__init__(core, **others)\n"
        "print(RunConfig(method='keys:Variant').key if __name__ == '__main__' else '')\n"
    )
    key_of_variant = output(copy, "-m", "keys")
    method = copy / "aldsgd" / "al_dsgd.py"
    insert(method, "from typing import Annotated\nfrom aldsgd.method.catalogue import Option\n", before="class ALDSGD(")
    argument = '        leader_start: Annotated[int, Option("steps before the leaders act")] = 0,\n'
    insert(method, argument, before="    ) -> None:\n", after="class ALDSGD(")
    insert(copy / "aldsgd/training/options.py", '    novel: int = option(0, "new")\n', before="    batch: int")
    table = output(copy, copy / "paper_tables.py", "--table", "main_headline", "--results", ROOT / "results")
    assert table.strip() == paper_tables.render("main_headline", ROOT / "results").strip() and "AL-DSGD on" in table
    assert output(copy, "-m", "keys") == key_of_variant


@pytest.mark.long
def test_a_new_dataset_needs_one_row_and_leaves_the_runs_on_cifar_alone(copy):
    generator = np.random.default_rng(0)
    for split, count in (("train", 128), ("test", 8)):
        for index in range(count):
            (folder := copy / "data" / "tiles" / split / str(index % 2)).mkdir(parents=True, exist_ok=True)
            Image.fromarray(generator.integers(0, 256, (6, 6), np.uint8)).save(folder / f"{index}.png")
    catalogue = copy / "aldsgd" / "data" / "catalogue.py"
    row = '    "tiles": DatasetInfo(title="Grey tiles", shape=(1, 6, 6), classes=2, sizes=(128, 8)),\n'
    insert(catalogue, row, before='    "mnist": ')

    small = "--preset", "smoke", "--epochs", 1, "--seeds", 0, "--data", "data", "--results", "mine", "--quiet"
    for script in SCRIPTS:
        assert "Grey tiles" in " ".join(
            output(copy, "-m", f"experiments.{script}", "--dataset", "tiles", *small).split()
        )
    assert {(each.config["dataset"], "edits" in each.config) for each in RunStore(copy / "mine").runs()} == {
        ("tiles", False)
    }
    recorded = "-m", "experiments.main_result", "--preset", "mid", "--list", "--results", ROOT / "results"
    assert "edited" not in (listed := output(copy, *recorded)) and "0 missing" in listed
