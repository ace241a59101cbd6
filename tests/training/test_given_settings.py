"""Settings remember which fields were given, so that settings that are equal also train alike."""

import copy
import pickle
from dataclasses import asdict, dataclass, replace
from inspect import signature

import pytest
import torch

from aldsgd import Settings
from aldsgd.workers.optimizer import LocalRule

COPIES = {
    "pickle": lambda settings: pickle.loads(pickle.dumps(settings)),
    "copy": copy.copy,
    "deepcopy": copy.deepcopy,
    "replace": replace,
    "vars": lambda settings: Settings(**vars(settings)),
    "pickle, then replace": lambda settings: replace(pickle.loads(pickle.dumps(settings))),
}


def ignores_lr(parameters, lr):
    return torch.optim.RMSprop(parameters)


def in_effect(settings):
    """The learning rate and the weight decay that a run with these settings uses."""
    local = LocalRule(torch.zeros(2, 3), range(2), settings, 5)
    return local.lr, local.decay


@pytest.mark.parametrize("how", COPIES)
@pytest.mark.parametrize(
    "given, expected", [({}, (0.01, 0.0)), ({"lr": 0.4}, (0.4, 0.0)), ({"weight_decay": 5e-4}, (0.01, 5e-4))]
)
def test_a_copy_is_equal_and_trains_alike(how, given, expected):
    settings = Settings(optimizer=ignores_lr, **given)
    copied = COPIES[how](settings)
    assert copied == settings and hash(copied) == hash(settings)
    assert in_effect(copied) == in_effect(settings) == expected


@pytest.mark.parametrize("given", [{"lr": 0.4}, {"weight_decay": 5e-4}])
def test_giving_a_default_value_makes_settings_unequal_only_where_it_changes_training(given):
    custom = Settings(optimizer=ignores_lr)
    assert custom != Settings(optimizer=ignores_lr, **given) == replace(custom, **given)
    assert Settings() == Settings(**given)


def test_a_default_stays_a_default_when_the_optimizer_is_replaced_later():
    loaded = COPIES["pickle"](Settings(epochs=3))
    assert loaded.given == {"epochs"}
    assert in_effect(replace(loaded, optimizer=ignores_lr)) == (0.01, 0.0)
    assert replace(loaded, optimizer=torch.optim.AdamW).weight_decay == 0.01


@pytest.mark.parametrize("how", COPIES)
def test_a_schedule_per_epoch_stays_given(how):
    """``train`` replaces the device under a launcher, and the clock for an asynchronous method."""
    assert "schedule_per" in COPIES[how](Settings(schedule_per="epoch")).given
    assert "schedule_per" not in COPIES[how](Settings()).given


def test_positional_arguments_and_subclasses_are_recorded():
    @dataclass(frozen=True)
    class Mine(Settings):
        note: str = ""

    assert Mine(3, 8, 0.4, note="a").given == {"epochs", "batch", "lr", "note"}


def test_the_record_is_not_a_field():
    assert vars(Settings()).keys() == asdict(Settings()).keys() == signature(Settings).parameters.keys()
