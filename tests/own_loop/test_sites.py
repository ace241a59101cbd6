"""Several sites train one model, each on files of its own: what they read means the same at all of them."""

import string
import warnings
from dataclasses import asdict

import numpy as np
import pandas as pd
import pytest
import torch
from PIL import Image

from aldsgd import DPSGD, ConfigError, DecentralizedOptimizer, Settings, load, load_model
from aldsgd.data.shards import shards_of
from aldsgd.files.holdout import held_out
from aldsgd.files.tables import Table
from aldsgd.graphs import line
from baselines.related.gradient_tracking import GradientTracking
from tests.helpers import launched
from tests.helpers.listings import listing

CLASSES = ("home", "icu", "ward")


def patients(rows: int, seed: int) -> pd.DataFrame:
    draws = np.random.default_rng(seed)
    age, temperature = draws.integers(18, 95, rows), draws.normal(37, 1, rows).round(1)
    group = np.digitize((age - 56) / 22 + temperature - 37, (-0.6, 0.6))
    sex = draws.choice(["f", "m"], rows)
    return pd.DataFrame({"age": age, "sex": sex, "temperature": temperature, "outcome": np.array(CLASSES)[group]})


@pytest.fixture
def north(tmp_path):
    patients(200, 0).to_csv(tmp_path / "north.csv", index=False)
    return load(f"table:{tmp_path / 'north.csv'}")


@pytest.mark.parametrize("kept", [CLASSES, ("icu", "ward"), ("icu",)])
def test_a_site_reads_its_table_as_another_one(kept, north, tmp_path):
    west = patients(90, 1).query("outcome in @kept")
    west.assign(bed=7)[["outcome", "bed", "temperature", "sex", "age"]].to_csv(tmp_path / "west.csv", index=False)
    data = load(f"table:{tmp_path / 'west.csv'}", classes=CLASSES, table=north.table)
    age, sex, temperature = north.table.columns
    expected = {
        "age": (west.age - age.mean[0]) / age.std[0],
        "temperature": (west.temperature - temperature.mean[0]) / temperature.std[0],
        "f": ((west.sex == "f") - sex.mean[0]) / sex.std[0],
        "m": ((west.sex == "m") - sex.mean[1]) / sex.std[1],
        "class": west.outcome.map(CLASSES.index),
    }
    parts = [(data.train_inputs, data.train_targets), (data.test_inputs, data.test_targets)]
    found = np.concatenate([np.column_stack([*map(np.asarray, part)]) for part in parts])
    expected = np.column_stack([*expected.values()])
    for rows in (found, expected):
        rows[:] = rows[np.lexsort(rows.round(4).T)]
    np.testing.assert_allclose(found, expected, atol=1e-5)
    assert (data.outputs, data.class_names) == (3, CLASSES)
    assert data.notes == ("bed left out (the other table lacks it)",)


def test_a_site_regresses_in_the_units_of_another(tmp_path):
    for name, weights in {"north": range(40, 100), "west": [70] * 5, "south": [150] * 5}.items():
        unit = "lb" if name == "south" else "kg"
        frame = pd.DataFrame({"age": range(len(weights)), "weight": [f"{weight}.5 {unit}" for weight in weights]})
        frame.to_csv(tmp_path / f"{name}.csv", index=False)
    north = load(f"table:{tmp_path / 'north.csv'}")
    kept = {name: value for name, value in asdict(north.table).items() if name != "unit"}  # as once
    assert north.table.unit == Table.restored(kept).unit == "kg"
    west = load(f"table:{tmp_path / 'west.csv'}", table=north.table)
    assert west.scale == north.scale and west.task == "regression" and west.train_targets.eq(70.5).all()
    with pytest.raises(ConfigError, match="weight of .*south.csv is in lb, and in kg in the other table: write it so"):
        load(f"table:{tmp_path / 'south.csv'}", table=north.table)


def test_what_sites_call_otherwise_is_refused(north, tmp_path):
    path = tmp_path / "west.csv"
    patients(90, 1).replace("icu", "ICU").to_csv(path, index=False)
    with pytest.raises(ConfigError, match="classes are 'home, icu, ward', and .* has 'ICU', which is none of them"):
        load(f"table:{path}", classes=CLASSES, table=north.table)
    with pytest.raises(ConfigError, match="the values of 'outcome' are classes: name all of them by classes="):
        load(f"table:{path}", table=north.table)
    with pytest.raises(ConfigError, match="classes are a set, whose order changes from process to process"):
        load(f"table:{path}", classes={*CLASSES}, table=north.table)
    with pytest.raises(ConfigError, match="classes applies only to .* not to digits"):
        load("digits", classes=CLASSES)


def test_images_and_letters_have_the_same_numbers_at_all_sites(tmp_path):
    for name in "dog", "fox":
        (tmp_path / "images" / name).mkdir(parents=True)
        for k in range(3):
            Image.new("L", (4, 4), 50 * k).save(tmp_path / "images" / name / f"{k}.png")
    data = load(f"folder:{tmp_path / 'images'}", classes=["cat", "dog", "fox"])
    assert data.train_targets.unique().tolist() == [1, 2] and data.outputs == 3
    (tmp_path / "text.txt").write_text("a dog dug in the bog. " * 70)
    letters = f" .{string.ascii_lowercase}"
    data = load(f"text:{tmp_path / 'text.txt'}", classes=letters)
    assert "".join(letters[i] for i in data.train_inputs[0, :12]) == "a dog dug in"
    assert "".join(letters[i] for i in data.train_targets[0, :12]) == " dog dug in "
    assert data.vocabulary == data.outputs == 28


def test_a_frame_of_a_file_is_read_as_the_file(north, tmp_path):
    """As pages of the third version have it."""
    west = patients(90, 1)
    west.to_csv(tmp_path / "west.csv", sep=";", decimal=",", index=False)
    np.testing.assert_allclose(
        north.table.inputs(north.table.frame(str(tmp_path / "west.csv"))), north.table.inputs(west), atol=1e-6
    )


def test_a_column_in_another_unit_is_said(north):
    west = patients(90, 1)
    with warnings.catch_warnings():
        warnings.simplefilter("error")
        north.table.inputs(west)
        north.table.inputs(west[:1].assign(age=99))
    with pytest.warns(UserWarning, match="'temperature' of the rows is about 98.*, and was from .* in training"):
        north.table.inputs(west.assign(temperature=west.temperature * 1.8 + 32))


def test_a_site_that_is_tested_alone_is_named(tmp_path):
    frame = patients(170, 3).assign(site=["oslo", "rome"] * 85, age=np.arange(170) / 2)
    frame.loc[held_out(frame.outcome.map(CLASSES.index).to_numpy()).argmax(), "site"] = "york"
    frame[["site", "age", "outcome"]].to_csv(tmp_path / "all.csv", index=False)
    data = load(f"table:{tmp_path / 'all.csv'}")
    with pytest.raises(ConfigError, match="no row with site 'york' is in the training set, all are in the test set"):
        shards_of(data, 3, Settings(split="column:site"))


@pytest.mark.long
def test_two_sites_train_one_model_and_predict_with_it(tmp_path):
    for seed, name in enumerate(("north", "west")):
        frame = patients(150 - 90 * seed, seed)
        frame["readmitted"] = np.where(frame.pop("outcome") == "ward", "yes", "no")
        frame.iloc[:, :: -1 if seed else 1].to_csv(tmp_path / f"{name}.csv", index=False)
    done = launched.launch(tmp_path, listing("sites"), 2)
    assert done.returncode == 0, done.stderr
    saved = load_model(tmp_path / "shared", build=lambda: torch.nn.Linear(4, 2))
    for name in ("north.csv", "west.csv"):
        assert f"{name}: own model " in done.stdout  # both may write into one line
        answers = pd.read_csv(tmp_path / name).readmitted
        assert np.mean(np.array(saved.predict(tmp_path / name)) == answers) > 0.8


@pytest.mark.long
def test_diagnoses_that_the_first_site_lacks_are_told_apart(tmp_path):
    for name, ill, well in (("north", "I21", "I50"), ("west", "E11", "N17")):
        rows = {"age": np.arange(20, 100), "code": [ill, well] * 40, "readmitted": ["yes", "no"] * 40}
        pd.DataFrame(rows).to_csv(tmp_path / f"{name}.csv", index=False)
    done = launched.launch(tmp_path, listing("sites"), 2)
    assert done.returncode == 0, done.stderr
    saved = load_model(tmp_path / "shared", build=lambda: torch.nn.Linear(5, 2))
    assert [*saved.predict(tmp_path / "west.csv")] == ["yes", "no"] * 40


def test_a_method_begins_anew_where_a_state_is_of_more_workers():
    def trained(workers: int = 1, state: dict | None = None) -> DecentralizedOptimizer:
        model = torch.nn.Linear(1, 1)
        method = GradientTracking(DPSGD(line(1)))
        optimizer = DecentralizedOptimizer(torch.optim.SGD(model.parameters(), lr=0.1), model, method)
        if state:
            state["param_groups"][0]["decentralized"] |= {"workers": workers, "model": None}
            optimizer.load_state_dict(state)
        model(torch.ones(1, 1)).sum().backward()
        optimizer.step()
        return optimizer

    with warnings.catch_warnings():
        warnings.simplefilter("error")
        trained(1, trained().state_dict())
    with pytest.warns(UserWarning, match="state of another worker: GradientTracking resets its per-worker state"):
        trained(3, trained().state_dict())
