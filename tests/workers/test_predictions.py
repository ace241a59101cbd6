"""What saved models say of new samples: rows, images and texts as they came."""

import io
import json
import sqlite3
import warnings
from contextlib import closing

import numpy as np
import pandas as pd
import pytest
import torch
from PIL import Image
from torch import nn

from aldsgd import ConfigError, Data, load, load_model, train
from aldsgd.workers import models
from aldsgd.workers.saved_models import Saved, describe, save_models
from baselines.single import Single


def accuracy(saved, data):
    return (saved(data.test_inputs).argmax(1) == data.test_targets).double().mean().item()


def test_a_model_of_a_table_takes_rows_as_they_came(tmp_path):
    draws = np.random.default_rng(0)
    rows = pd.DataFrame({"size": draws.normal(120, 30, 400).round(1), "city": ["Oslo", "Rome"] * 200})
    rows["rent"] = 1000 + 10 * rows["size"] + 300 * (rows["city"] == "Rome")
    rows.to_csv(tmp_path / "rents.csv", index=False)
    data, linear = load(f"table:{tmp_path / 'rents.csv'}"), lambda: nn.Linear(3, 1)
    result = train(Single(2), linear, data, epochs=8, lr=0.2, weight_decay=0.0)
    saved, first = load_model(result.save(tmp_path / "models"), build=linear), rows.head(3)
    expected = pytest.approx(first["rent"].tolist(), abs=1)
    assert (
        result.final["averaged_rmse"] < 1
        and json.loads((tmp_path / "models" / "model.json").read_text())["format"] == 2
    )
    first.drop(columns="rent").to_csv(tmp_path / "new.csv", sep=";", decimal=",", index=False)
    for given in (first, tmp_path / "new.csv", first.to_dict("list"), first.to_dict("records")):
        assert saved.predict(given) == expected
    assert saved.predict(first.loc[0].to_dict()) == [expected.expected[0]]
    other = first[["city", "rent", "size"]]  # rows that know their names, in another order
    with closing(sqlite3.connect(":memory:")) as database:
        other.to_sql("rents", database, index=False)
        database.row_factory = sqlite3.Row
        asked = database.execute("select * from rents").fetchall()
    by_row = [row for _, row in other.iterrows()]
    for given in (by_row, [*other.itertuples()], other.to_records(), asked):
        assert saved.predict(given) == expected
    assert saved.predict([]) == saved.predict(first[:0]) == []
    # What ``load`` gave is standardised already.
    for model in (saved, result.averaged_model(), load_model(tmp_path / "models", 1, linear)):
        assert (model(data.test_inputs) - data.test_targets).abs().max() < 1
    for given, message in (({"size": [3.5]}, "lack 'city'"), (torch.ones(2, 5), "not rows of 2 columns"),
                           (pd.concat([first, first], axis=1), "have two columns 'city'"),
                           ({"size": "large", "city": "Oslo"}, "'size' of the rows must hold numbers")):  # fmt: skip
        with pytest.raises(ConfigError, match=message):
            saved(given)


def test_a_saved_model_says_names(tmp_path):
    draws = np.random.default_rng(0)
    rows = pd.DataFrame({"x": draws.normal(5, 2, 300).round(3)})
    rows["kind"] = np.where(rows["x"] > 5, "large", "small")
    rows.to_csv(tmp_path / "t.csv", index=False)
    model = lambda: nn.Linear(1, 2)  # noqa: E731
    result = train(Single(1), model, load(f"table:{tmp_path / 't.csv'}"), epochs=5, lr=0.5)
    saved = load_model(result.save(tmp_path / "models"), build=model)
    assert saved.predict({"x": [1.0, 9.0]}) == saved.predict(torch.tensor([[1.0], [9.0]])) == ["small", "large"]
    about = tmp_path / "models" / "model.json"
    first = {
        name: value
        for name, value in json.loads(about.read_text()).items()
        if name not in ("pixels", "class_names", "table")
    }
    about.write_text(json.dumps(first | {"format": 1}))
    old = load_model(tmp_path / "models", build=model)
    assert old.predict(torch.tensor([[-3.0], [3.0]])) == [1, 0]


def saved_of(inputs, folder, model, **kwargs):
    """A loaded model that learned whether the first input is large."""
    flat = inputs.reshape(len(inputs), -1)[:, 0]
    targets = (flat > np.median(flat)).astype(int)
    result = train(Single(1), model, Data.from_arrays(*[inputs, targets] * 2), epochs=1, lr=0.001)
    return load_model(result.save(folder), build=model)


def test_new_numbers_are_in_the_units_of_training(tmp_path):
    linear = lambda: nn.Linear(4, 2)  # noqa: E731
    pixels = np.random.default_rng(0).integers(0, 256, (30, 4)).astype(np.uint8)
    parts, whole, scaled = (
        saved_of(inputs.astype("f4"), tmp_path / name, linear)
        for name, inputs in (("parts", pixels / 255), ("whole", pixels), ("scaled", pixels / 64 - 2))
    )
    assert torch.allclose(parts(pixels), parts((pixels / 255).astype("f4")))
    for same in (pixels, pixels.astype(int)):
        assert torch.equal(whole(same), whole(pixels.astype("f4")))
    assert scaled.predict(np.array([[1, 0, 0, 1]])) == scaled.predict(np.array([[1.0, 0, 0, 1]]))
    for saved, given, said in (
        (parts, pixels.astype("f4"), "from 0 to 255, but the training inputs are from 0 to 1"),
        (whole, pixels / 255, "from 0 to 1, but the training inputs are from 0 to 255"),
        (scaled, pixels, "are bytes, and training had floats of other units"),
        (scaled, np.ones((2, 3)), r"takes no inputs \(2, 3\) .* in training they were \(b, 4\)"),
        (scaled, np.ones(4), "have no batch dimension"),
        (scaled, np.full((1, 4), np.nan), "not finite"),
    ):
        with pytest.raises(ConfigError, match=said):
            saved.predict(given)


def test_inputs_go_where_the_model_is():
    """A device without memory stands for a GPU."""
    images, classes = np.zeros((4, 3, 4, 4), np.uint8), np.arange(4) % 2
    data = Data.from_arrays(images, classes, images, classes)
    saved = Saved(nn.Sequential(nn.Flatten(), nn.Linear(48, 2)), describe(data, None))
    saved.model.to("meta")
    outputs = saved(images)
    assert (outputs.device.type, outputs.shape) == ("meta", (4, 2))


def test_samples_that_depend_on_each_other_are_told_of(tmp_path):
    model = nn.Sequential(nn.Linear(2, 4), nn.BatchNorm1d(4, track_running_stats=False), nn.Linear(4, 2))
    inputs, classes = torch.randn(4, 2), torch.arange(4) % 2
    about = describe(Data.from_arrays(inputs, classes, inputs, classes), None)
    save_models(tmp_path, about, {"averaged": model.state_dict()})
    with pytest.warns(UserWarning, match="BatchNorm of the model keeps no statistics"):
        load_model(tmp_path, build=lambda: model)


def test_many_samples_go_through_a_model_in_parts(monkeypatch):
    """All at once would take as much memory as every layer's outputs of every sample."""
    monkeypatch.setattr("aldsgd.workers.saved_models.AT_ONCE", 8)
    model, seen = nn.Linear(2, 2), []
    model.register_forward_pre_hook(lambda _, given: seen.append(len(given[0])))
    inputs, classes = torch.randn(11, 2), torch.arange(4) % 2
    data = Data.from_arrays(inputs[:4], classes, inputs[:4], classes)
    outputs = Saved(model, describe(data, None))(inputs)
    assert seen == [4, 4, 3]
    assert torch.allclose(outputs, model(inputs), atol=1e-6)


def test_features_that_had_names_are_taken_by_these():
    """A frame for ``Data.from_arrays`` is an array to training, and its order has to be known later."""
    draws = np.random.default_rng(0)
    rows, classes = pd.DataFrame(draws.normal(size=(20, 3)), columns=["a", "b", "c"]), np.arange(20) % 2
    rows["b"] = rows["b"] > 0  # as pandas.get_dummies has them
    numbers = rows.to_numpy(float)
    named, bare = (Data.from_arrays(x[:10], classes[:10], x[10:], classes[10:]) for x in (rows, numbers))
    model = nn.Linear(3, 2).double()
    saved, unnamed = (Saved(model, json.loads(json.dumps(describe(data, None)))) for data in (named, bare))
    right = model(torch.tensor(numbers)).argmax(1).tolist()
    for given in (rows, rows[["c", "a", "b"]].assign(d="x"), numbers, numbers.tolist()):
        assert saved.predict(given) == right
    with pytest.raises(ConfigError, match="column 'b' is missing or duplicated"):
        saved(rows.drop(columns="b"))
    with pytest.raises(
        ConfigError, match=r"a dict is not an input of this model: give a tensor \(b, 3\), or a DataFrame"
    ):
        saved({"a": 1, "b": 0, "c": 2})
    with pytest.raises(ConfigError, match="the training data had none"):
        unnamed(rows)


def test_inputs_that_are_standardised_already_are_no_rows(tmp_path):
    x = np.random.default_rng(0).normal(size=(60, 2)) * [50, 5] + [500, 20]
    pd.DataFrame({"a": x[:, 0], "b": x[:, 1], "y": np.where(x[:, 0] > 500, "hi", "lo")}).to_csv(tmp_path / "t.csv")
    data, linear = load(f"table:{tmp_path / 't.csv'}"), lambda: nn.Linear(2, 2)
    saved = load_model(train(Single(1), linear, data, epochs=1, lr=0.1).save(tmp_path / "models"), build=linear)
    torch.save(data.test_inputs, tmp_path / "inputs.pt")
    for given in (data.test_inputs.numpy(), torch.load(tmp_path / "inputs.pt")):
        with pytest.raises(ConfigError, match="pass that tensor itself, or raw rows"):
            saved(given)
    assert torch.allclose(saved(x), saved({"a": x[:, 0], "b": x[:, 1]}))


def test_a_model_of_images_takes_files(tmp_path):
    for name, light in (("day", 230), ("night", 20)):
        (tmp_path / "photos" / name).mkdir(parents=True)
        for k in range(8):
            Image.new("RGB", (30 + k, 20), (light, light, light + k)).save(tmp_path / "photos" / name / f"{k}.png")
    data, model = load(f"folder:{tmp_path / 'photos'}", image_size=4), lambda: models.build("logistic", 2, (3, 4, 4))
    saved = load_model(train(Single(1), model, data, epochs=3, lr=0.1, batch=4).save(tmp_path / "models"), build=model)
    Image.new("L", (300, 200), 10).save(tmp_path / "new.jpg")
    content = (tmp_path / "new.jpg").read_bytes()  # as a web service gets it
    for given in (tmp_path / "new.jpg", content, [content], io.BytesIO(content)):
        assert saved.predict(given) == ["night"]
    assert (
        saved.predict(tmp_path / "photos" / "day") == saved.predict([tmp_path / "photos/day/1.png"]) * 8 == ["day"] * 8
    )
    assert accuracy(saved, data) == 1
    dark = np.full((1, 3, 4, 4), 20, np.uint8)
    assert saved.predict(dark) == saved.predict(torch.from_numpy(dark / 255)) == ["night"]
    for given, message in ((dark.astype(float), "give pixels as uint8, or floats from 0 to 1"),
                           (dark.transpose(0, 2, 3, 1), "have other channels"),
                           (b"GIF", "an image of bytes cannot be read"),
                           (Image.new("L", (4, 4)), "cannot be read as images")):  # fmt: skip
        with pytest.raises(ConfigError, match=message):
            saved(given)


def test_pixels_of_another_size_than_in_training_are_said():
    """A network that pools takes them, and sees everything larger."""
    draws = np.random.default_rng(0)
    data = Data.from_arrays(draws.integers(0, 256, (8, 3, 4, 4), np.uint8), np.arange(8) % 2,
                            draws.integers(0, 256, (4, 3, 4, 4), np.uint8), np.arange(4) % 2)  # fmt: skip
    saved = Saved(nn.Sequential(nn.AdaptiveAvgPool2d(1), nn.Flatten(), nn.Linear(3, 2)), describe(data, None))
    with pytest.warns(UserWarning, match=r"images are \(3, 9, 9\), and were \(3, 4, 4\) in training"):
        saved(np.zeros((1, 3, 9, 9), np.uint8))
    with warnings.catch_warnings():
        warnings.simplefilter("error")
        saved(data.test_inputs)


def test_a_model_of_characters_takes_text(tmp_path):
    (tmp_path / "t.txt").write_text("abcd" * 500)
    data = load(f"text:{tmp_path / 't.txt'}")
    model = lambda: models.build("gru", data.outputs, data.shape, data.task, data.vocabulary)  # noqa: E731
    result = train(Single(1), model, data, epochs=3, lr=0.05, batch=4, optimizer="adam")
    saved = load_model(result.save(tmp_path / "models"), build=model)
    assert saved.predict("abcabcd")[0][3:] == ["b", "c", "d", "a"]
    with pytest.raises(ConfigError, match="is a text and a file"):
        saved(str(tmp_path / "t.txt"))
    with pytest.raises(ConfigError, match="in training they were .* below 4"):
        saved(torch.tensor([[0, 4]]))
    with pytest.raises(ConfigError, match="the training text has no 'x'"):
        saved("abx")
