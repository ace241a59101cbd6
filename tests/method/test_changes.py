"""An assignment to a finished method reaches its records and checkpoints, or is rejected."""

import json
import warnings
from copy import deepcopy
from inspect import BoundArguments, signature
from unittest.mock import ANY

import pytest

from aldsgd import ALDSGD, DPSGD, MATCHA, ConfigError, Settings, Trainer, extend, load, train
from aldsgd.graphs import ring
from aldsgd.method.algorithm import nested
from aldsgd.method.catalogue import Option
from aldsgd.training.rehearsal import rehearse
from aldsgd.training.resuming.identity import options_of
from aldsgd.workers.models import for_data
from baselines.discovery import METHODS
from experiments.running.configuration import RunConfig


class Fading(ALDSGD):
    def __init__(self, core, half_life=4, warmup=2, **others):
        super().__init__(core, **others)
        self.half_life, self.warmup, self.start, self.floor = half_life, warmup, 1 / warmup, 0.0

    def coefficients_at(self, t):
        self.latest = max(self.floor, self.start * 0.5 ** (t / self.half_life))
        return [self.latest * value for value in super().coefficients_at(t)]


@pytest.fixture(scope="module")
def data():
    return load("digits").subset(64, 16)


@pytest.fixture
def record(tmp_path):
    return lambda result: json.loads(result.save_run(tmp_path).with_suffix(".json").read_text())["config"]


def trained(method, data, epochs=1, **settings):
    with warnings.catch_warnings():
        warnings.filterwarnings("ignore", "Fading changes its latest")
        return train(method, "logistic", data, epochs=epochs, lr=0.1, batch=8, **settings)


def behaviour(method):
    return list(options_of("method", method)), rehearse(method, Settings(), 10, range(40))


def other_values(argument, value):
    option = Option.of(argument)
    if option and isinstance(option.choices, tuple):
        return [choice for choice in option.choices if choice != value]
    if isinstance(value, bool):
        return [not value]
    return [2, 4] if value is None or isinstance(value, int) else [0.25] if isinstance(value, float) else []


@pytest.mark.long
@pytest.mark.filterwarnings("ignore")
@pytest.mark.parametrize("name", METHODS)
def test_an_assigned_argument_gives_the_method_that_is_built_with_it_or_is_rejected(name):
    for method in nested(RunConfig(method=name).algorithm(10)):
        taken = signature(type(method))
        for argument, value in getattr(method, "made_with", {}).items():
            for other in other_values(taken.parameters[argument], value):
                changed = deepcopy(method)
                try:
                    setattr(changed, argument, other)
                    call = BoundArguments(taken, changed.made_with)
                    built = type(method)(*call.args, **call.kwargs)
                except ConfigError:
                    continue
                assert behaviour(changed) == behaviour(built), (type(method), argument, other)


@pytest.mark.parametrize("kind, name, value", [(ALDSGD, "p1", 0.0), (Fading, "p1", 0.0), (Fading, "half_life", 9)])
def test_the_record_has_the_assigned_value(data, record, kind, name, value):
    method = kind(DPSGD(ring(4)))
    before = trained(method, data)
    setattr(method, name, value)
    assert record(trained(method, data)) == record(trained(kind(DPSGD(ring(4)), **{name: value}), data))
    assert record(before) == record(trained(kind(DPSGD(ring(4))), data))


def test_an_attribute_that_is_no_argument_is_recorded_too_but_state_is_not(data, record):
    method = Fading(DPSGD(ring(4)))
    usual = record(trained(method, data))
    assert record(trained(method, data, seed=1)) == usual | {"seed": 1}
    method.floor = 0.5
    assert record(trained(method, data)) == usual | {"method_assigned_floor": 0.5, "method_source": ANY}


def test_a_function_among_the_arguments_hides_no_other(data, record):
    assert record(trained(Fading(DPSGD(ring(4)), c1=0.5, p1=lambda t: 0.1), data))["method_others_c1"] == 0.5


def test_a_run_that_is_changed_on_its_way_is_kept_apart(data, record):
    def changed_after(epoch):
        method = ALDSGD(DPSGD(ring(4)))
        return trained(method, data, 3, on_record=lambda rows: rows[-1]["epoch"] == epoch and setattr(method, "p1", 0))

    first, second, never = (record(changed_after(epoch)) for epoch in (1, 2, 3))
    assert first["method_changes"] != second["method_changes"] and "method_changes" not in never
    method = ALDSGD(DPSGD(ring(4)))
    shorter = trained(method, data, 2)
    assert record(extend(shorter, 1)) == never
    method.p1 = 0
    assert record(extend(shorter, 1)) == second and "method_changes" not in record(shorter)


def test_a_run_that_was_changed_before_its_checkpoint_stays_apart(data, record, tmp_path):
    def run(**changes):
        method = ALDSGD(DPSGD(ring(4)))
        trainer = Trainer(method, for_data("logistic", data), data, Settings(epochs=3, lr=0.1))
        change = lambda rows: [setattr(method, *each) for each in changes.items()]  # noqa: E731
        return trainer.run(change, checkpoints=tmp_path / "kept", checkpoint_every=2)

    whole, resumed = run(p1=0.0), run()
    assert resumed.trainer.begun == 2 and record(resumed)["method_changes"] != record(whole)["method_changes"]


def test_a_checkpoint_knows_a_value_that_acts_only_later(data, tmp_path):
    def trainer(method):
        return Trainer(method, for_data("logistic", data), data, Settings(epochs=2, lr=0.1))

    method = ALDSGD(DPSGD(ring(4)), period=20)
    trainer(method).run(checkpoints=tmp_path, checkpoint_every=1)
    method.period = 30
    with pytest.raises(ConfigError, match="period"):
        trainer(method).run(checkpoints=tmp_path)


@pytest.mark.parametrize(
    "name, value",
    [
        ("selection", "soft"),
        ("judge", "average"),
        ("budget", 0.2),
        ("lambda_n", 0),
        ("warmup", 5),
        ("n", 2),
        ("p1", -1),
    ],
)
def test_an_assignment_without_effect_is_rejected(name, value):
    method = Fading(MATCHA(ring(4)))
    for each in (method, method.core):
        with pytest.raises(ConfigError, match=name):
            setattr(each, name, value)


class Derived(ALDSGD):
    """Its constructor turns three attributes into others, and hands on two functions that read theirs later."""

    def __init__(self, core, temperature=0.5, width=2.0, pull=0.1, weight=0.2):
        self.temperature, self.width, self.renamed, self.pull, self.weight = temperature, width, 3.0, pull, weight
        self.scale = self.renamed / self.temperature * self.area()
        super().__init__(core, p1=lambda t: self.pull, c1=self.weight_at)

    def area(self):
        return self.width**2

    def weight_at(self, t):
        return self.weight

    def loss_leader(self, table):
        return (-table.losses * self.scale).softmax(dim=1)


@pytest.mark.parametrize("name", ["temperature", "width", "renamed"])
def test_an_attribute_that_only_the_constructor_reads_cannot_be_assigned(name):
    with pytest.raises(ConfigError, match=f"setting {name} would not take effect"):
        setattr(Derived(DPSGD(ring(4))), name, 0.25)


@pytest.mark.parametrize("name", ["scale", "pull", "weight"])
def test_an_attribute_that_a_step_reads_can_be_assigned(name):
    method = Derived(DPSGD(ring(4)))
    before = behaviour(method)[1]
    setattr(method, name, 0.25)
    assert behaviour(method)[1] != before
