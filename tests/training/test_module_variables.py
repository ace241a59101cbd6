"""In the library, the variables beside a method pass neither from a rehearsal to a run nor to the next run."""

import itertools
import sys

import numpy as np
import pandas as pd
import pytest
import torch

from aldsgd import DPSGD, Settings, Step, Trainer, extend, load, train
from aldsgd.graphs import ring
from aldsgd.support.errors import ConfigError
from aldsgd.tracking import module_state
from aldsgd.tracking.values import Values
from aldsgd.workers import models

DATA = load("digits").subset(64, 16)
STATE = None
LOG, RESULTS = [], []


def count_in_dictionary():
    STATE["n"] = STATE.get("n", 0) + 1
    return STATE["n"]


def count_in_number():
    global STATE
    STATE += 1
    return STATE


KINDS = {
    "dictionary": (dict, count_in_dictionary),
    "number": (int, count_in_number),
    "iterator": (itertools.count, lambda: next(STATE)),
    "generator": (lambda: np.random.default_rng(0), lambda: int(STATE.integers(100))),
}


class Counting(DPSGD):
    def __init__(self, count):
        super().__init__(ring(4))
        self.count = count

    def update(self, step, state, gradients, local):
        yield from super().update(step, state, gradients / (1 + self.count()), local)


class Logging(DPSGD):
    def step(self, t):
        return super().step(t) if t % 2 else Step()

    def update(self, step, state, gradients, local):
        LOG.append(len(step.exchanges))
        yield from super().update(step, state, gradients, local)


@pytest.mark.parametrize("kind", KINDS)
def test_a_second_run_equals_the_first_and_the_program_keeps_its_results(monkeypatch, kind):
    first_value, count = KINDS[kind]
    monkeypatch.setattr(sys.modules[__name__], "STATE", first_value())
    RESULTS.clear()
    for _ in range(2):
        with pytest.warns(UserWarning, match="changes during training"):
            result = train(Counting(count), "logistic", DATA, epochs=1, lr=0.1, batch=4, on_record=RESULTS.append)
    assert RESULTS[0][-1]["averaged_loss"] == RESULTS[1][-1]["averaged_loss"]
    with pytest.raises(ConfigError):
        extend(result, 1)


def test_a_file_whose_edit_was_undone_is_not_run_again(monkeypatch):
    monkeypatch.setattr(module_state, "watched", {models.__file__})
    function = models.for_data
    with module_state.preserved():
        pass
    assert models.for_data is function


@pytest.mark.parametrize(
    "value", [torch.Generator(), {"sites": pd.DataFrame({"name": ["a", "b"], "size": [1.5, 2.5]})}]
)
def test_a_variable_that_stays_as_it_is_does_not_keep_a_run_from_resuming(monkeypatch, value):
    monkeypatch.setattr(sys.modules[__name__], "STATE", value)
    monkeypatch.setattr(module_state, "watched", {__file__})
    assert not train(DPSGD(ring(4)), "logistic", DATA, epochs=1, lr=0.1).trainer.has_unsaved_state


def test_the_other_modules_of_a_watched_package_are_left_alone(monkeypatch):
    monkeypatch.setattr(sys.modules[__name__], "STATE", 0)
    monkeypatch.setattr(module_state, "watched", {sys.modules[__package__].__file__})
    with module_state.preserved():
        count_in_number()
    assert STATE == 1


def test_a_log_of_the_method_stays_and_holds_no_rehearsal(tmp_path):
    LOG.clear()
    for _ in range(2):
        trainer = Trainer(Logging(ring(4)), models.for_data("logistic", DATA), DATA, Settings(epochs=1, batch=4))
        trainer.run(checkpoints=tmp_path)
    assert LOG == [0, 1, 0, 1] * 2


def test_the_members_of_a_set_may_refer_to_it():
    class Member:
        def __init__(self, number, others):
            self.number, self.others = number, others

    def described(*numbers):
        members = set()
        members.update(Member(number, members) for number in numbers)
        return Values(members)

    assert not described(1, 2, 3).unknown
    assert described(1, 2, 3).given == described(3, 2, 1).given != described(1, 2, 4).given
