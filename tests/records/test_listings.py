"""Lists of runs: which runs an experiment or a command has, and what never replaces them."""

import json
from dataclasses import replace
from itertools import combinations

import numpy as np
import pandas as pd
import pytest

import paper_tables
from aldsgd.records.listings import (
    PRESETS,
    check_experiment,
    listed_runs,
    lists,
    load_experiment,
    names,
    read_experiment,
    shown,
    write_experiment,
)
from aldsgd.records.store import RunStore, key
from aldsgd.support import commands
from aldsgd.support.errors import ConfigError
from aldsgd.theory import records
from experiments.running.configuration import RunConfig
from experiments.study.catalogue import study_named
from tests.helpers.stored_runs import CONFIG, record
from tests.helpers.studies import run_list


def test_a_command_is_said_as_it_can_be_typed(tmp_path, monkeypatch):
    shown = ["python -m experiments.run", "python -m figures.all", "python paper_tables.py"]
    assert [*map(commands.call, ("run", "figures", "tables"))] == shown
    assert commands.call("compare", "--results", "my runs").endswith(" --results 'my runs'")
    monkeypatch.setattr(commands, "INSTALLED", tmp_path)
    assert [*map(commands.call, ("run", "figures", "tables"))] == ["aldsgd run", "aldsgd figures", "aldsgd tables"]
    with pytest.raises(ConfigError, match="start with aldsgd quickstart"):
        names(tmp_path)


def test_tables_of_the_theory_may_have_other_line_ends(tmp_path):
    frame = pd.DataFrame({"level": ["53.8", "ring"], "rho": [0.25, 1e-9]})
    records.write(tmp_path, "theory_rate", {"rate": frame}, "smoke", {})
    for path in (tmp_path / "theory").iterdir():
        path.write_bytes(b"\xef\xbb\xbf" * (path.suffix == ".csv") + path.read_bytes().replace(b"\n", b"\r\n"))
    pd.testing.assert_frame_equal(records.read(tmp_path, "theory_rate")[1]["rate"], frame)
    (tmp_path / "theory" / "rate.csv").write_text("level,rho\n53.8,0.5\n")
    with pytest.raises(ConfigError, match=f"make it with python -m experiments.theory.rate --results {tmp_path}$"):
        records.read(tmp_path, "theory_rate")


def test_experiment_list(tmp_path):
    store = RunStore(tmp_path)
    second = CONFIG | {"seed": 1}
    record(store), record(store, second)
    entries = [("D-PSGD", 0, CONFIG), ("D-PSGD", np.int64(1), second)]
    path = write_experiment(tmp_path, "quickstart", "cpu", entries)
    assert json.loads(path.read_text()) == {
        "experiment": "quickstart",
        "preset": "cpu",
        "runs": [
            {"label": "D-PSGD", "seed": 0, "key": key(CONFIG)},
            {"label": "D-PSGD", "seed": 1, "key": key(second)},
        ],
    }
    assert [(label, seed, run.config) for label, seed, run in load_experiment(tmp_path, "quickstart")] == [
        ("D-PSGD", 0, CONFIG),
        ("D-PSGD", 1, second),
    ]
    assert [entry.name for entry in path.parent.iterdir()] == ["quickstart.json"]


def test_experiment_list_errors(tmp_path):
    with pytest.raises(ConfigError, match="twice"):
        write_experiment(tmp_path, "quickstart", "cpu", [("D-PSGD", 0, CONFIG), ("D-PSGD", 0, CONFIG | {"lr": 1})])
    with pytest.raises(ConfigError, match="python -m experiments.quickstart"):
        load_experiment(tmp_path, "quickstart")
    record(RunStore(tmp_path))
    entries = [("D-PSGD", 0, CONFIG), ("MATCHA", 3, CONFIG | {"method": "matcha"})]
    path = write_experiment(tmp_path, "quickstart", "smoke", entries)
    with pytest.raises(ConfigError) as caught:
        load_experiment(tmp_path, "quickstart")
    message = str(caught.value)
    assert "1 of 2" in message and "MATCHA, seed 3" in message and "\n" not in message
    assert message.endswith(f"python -m experiments.quickstart --preset smoke --results {tmp_path}")
    good = {"label": "a", "seed": 0, "key": "0" * 12}
    damaged = ["", "[]", "{}", '{"runs": 3}', "[" * 100_000]
    for runs in ([{}], [], [3], [good, good], [good | {"seed": "0"}], [good | {"key": None}], [good | {"label": 1}]):
        damaged.append(json.dumps({"preset": "a", "runs": runs}))
    for text in damaged:
        path.write_text(text)
        with pytest.raises(ConfigError, match="damaged"):
            load_experiment(tmp_path, "quickstart")
    path.write_bytes(b"\xff\xfe")
    with pytest.raises(ConfigError, match="damaged"):
        load_experiment(tmp_path, "quickstart")


def test_some_of_the_runs_of_an_experiment(tmp_path):
    record(RunStore(tmp_path))
    entries = [("D-PSGD", 0, CONFIG), ("MATCHA", 3, CONFIG | {"method": "matcha"})]
    write_experiment(tmp_path, "quickstart", "cpu", entries)
    assert [entry["label"] for entry, _ in listed_runs(tmp_path, "quickstart", "cpu")] == ["D-PSGD"]
    write_experiment(tmp_path, "quickstart", "cpu", entries[1:])
    with pytest.raises(ConfigError, match="1 of 1 runs"):
        load_experiment(tmp_path, "quickstart")


@pytest.mark.parametrize("first", [0, 1])
@pytest.mark.parametrize("presets", [*combinations(PRESETS, 2)])
def test_presets_are_listed_side_by_side_and_the_larger_is_shown(tmp_path, presets, first):
    record(RunStore(tmp_path))
    write_experiment(tmp_path, "quickstart", presets[first], [(presets[first], 0, CONFIG)])
    path = tmp_path / "experiments" / "quickstart.json"
    before = path.read_bytes()
    other = presets[1 - first]
    check_experiment(tmp_path, "quickstart", other)
    for _ in range(2):
        write_experiment(tmp_path, "quickstart", other, [(other, 0, CONFIG)])
    assert path.read_bytes() == before and len(list(path.parent.iterdir())) == 2
    assert names(tmp_path) == ["quickstart"] and [*lists(tmp_path, "quickstart")] == [*presets]
    for name, preset in (("", presets[1]), *((f".{preset}", preset) for preset in presets)):
        assert read_experiment(tmp_path, f"quickstart{name}")["preset"] == preset
        assert [label for label, _, _ in load_experiment(tmp_path, f"quickstart{name}")] == [preset]
    assert [shown(tmp_path, "quickstart", preset) for preset in presets] == [f"quickstart.{presets[0]}", "quickstart"]
    for preset in presets:
        assert f"preset {preset}**" in paper_tables.render(f"quickstart.{preset}", tmp_path)
    with pytest.raises(ConfigError, match="python -m experiments.quickstart --preset other"):
        read_experiment(tmp_path, "quickstart.other")
    path.write_text("half of a li")
    with pytest.warns(UserWarning, match="rebuilt"):
        write_experiment(tmp_path, "quickstart", presets[first], [(presets[first], 0, CONFIG)])
    assert path.read_bytes() == before


def write_lists(entries, store, preset):
    for name, runs in entries.items():
        declared = run_list(study_named(name), preset, seeds=[0])
        replace(declared, runs=runs).write(str(store.root))


def test_one_command_lists_what_is_complete(tmp_path):
    listed = {"quickstart": [("D-PSGD", 0, RunConfig())]}
    write_lists(listed, RunStore(tmp_path), "smoke")
    assert not (tmp_path / "experiments").exists()
    record(RunStore(tmp_path), RunConfig().record())
    for preset in ("cpu", "smoke"):
        write_lists(listed, RunStore(tmp_path), preset)
    assert [*lists(tmp_path, "quickstart")] == ["smoke", "cpu"]


def test_a_list_that_cannot_be_written_is_known_before(tmp_path):
    (tmp_path / "experiments" / "quickstart.json").mkdir(parents=True)
    with pytest.raises(ConfigError, match="is a folder"):
        check_experiment(tmp_path, "quickstart", "cpu")
    (tmp_path / "file").write_text("")
    with pytest.raises(ConfigError, match="cannot be written"):
        check_experiment(tmp_path / "file", "quickstart", "cpu")
