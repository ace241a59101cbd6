"""``--model module:name`` accepts builders as people write them."""

from types import SimpleNamespace
from unittest.mock import patch

import pytest

from aldsgd import ConfigError
from aldsgd.workers.model_builders import bind_builder
from experiments import run
from experiments.running.configuration import RunConfig
from tests.helpers.calling import SHORT, call

DATA = SimpleNamespace(outputs=7)


@pytest.mark.parametrize(
    ("builder", "received"),
    [
        (lambda: "nothing", "nothing"),
        (lambda any_name: any_name, DATA),
        (lambda data=None: data, DATA),
        (lambda info=None: info, DATA),
        (lambda info=None, num_classes=3: (info, num_classes), (DATA, 3)),
        (lambda num_classes=None: num_classes, 7),
        (lambda norm_layer=None: norm_layer, None),
        (lambda *, info=None: info, None),
        (lambda *arguments: arguments, (DATA,)),
        (lambda data, num_classes=3: (data, num_classes), (DATA, 3)),
        (lambda data, num_classes: (data, num_classes), (DATA, 7)),
        (lambda num_classes: num_classes, 7),
        (lambda depth=20, *, n_classes=10: (depth, n_classes), (20, 7)),
        (lambda weights=None: weights, None),
        (lambda dataset="cifar10": dataset, "cifar10"),
        (lambda pretrained=False, **options: (pretrained, options), (False, {"num_classes": 7})),
        (lambda **options: dict(num_classes=10, **options), {"num_classes": 10}),
    ],
)
def test_a_builder_receives_what_it_asks_for(builder, received):
    assert bind_builder(builder, DATA, name="own:build")() == received


@pytest.mark.parametrize(
    ("annotation", "received"),
    [(int | None, None), ("Optional[list[int]]", None), (str, None), (object, DATA), ("Data | None", DATA)],
)
def test_an_optional_parameter_of_a_plain_type_is_not_the_dataset(annotation, received):
    def build(size: annotation = None):
        return size

    assert bind_builder(build, DATA, name="own:build")() is received


@pytest.mark.parametrize(
    ("builder", "message"),
    [(lambda block, layers: None, "'layers'"), (lambda pretrained: None, "'pretrained'"), ("text", "is a str")],
)
def test_a_builder_that_cannot_be_called_is_rejected(builder, message):
    with pytest.raises(ConfigError, match=message):
        bind_builder(builder, DATA, name="own:build")


def test_a_torchvision_model_gets_the_number_of_classes_and_downloads_nothing():
    with patch("torchvision.models.WeightsEnum.get_state_dict") as download:
        model = RunConfig(model="torchvision.models:resnet18").build(DATA)()
    assert model.fc.out_features == 7 and not download.called


def test_a_builder_that_fails_on_the_dataset_is_told_how_to_keep_its_default(tmp_path, monkeypatch):
    (tmp_path / "configured.py").write_text("def build(config=None):\n    return (config or {'model': 1})['model']\n")
    monkeypatch.syspath_prepend(tmp_path)
    ended = call(run, *SHORT, "--model", "configured:build", "--results", tmp_path)
    assert ended.code == 2 and "put a * before" in ended.err
