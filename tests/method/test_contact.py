"""The warning about workers that a method's exchanges never connect."""

import warnings

import numpy as np
import pytest
import torch

import aldsgd
from aldsgd import Algorithm, Exchange, Gossip, Pairs, Step
from aldsgd.graphs.links import AllReduce, Arcs
from aldsgd.method.contact import ContactMonitor
from aldsgd.method.step import ALONE, EdgeWeights, Given
from baselines.discovery import METHODS
from experiments.running.configuration import RunConfig

LINE = Pairs([[(0, 1), (2, 3)], [(1, 2)]])
HALVES = Step(after=Exchange(Pairs(LINE.matchings[:1]), Gossip(0.5)))
EVERYONE = Step(after=Exchange(AllReduce(4)))


class Scheduled(Algorithm):
    def __init__(self, at):
        self.n, self.at = 4, at

    def step(self, t):
        return self.at(t)


def warnings_of(method, steps, first=0):
    monitor = ContactMonitor(steps)
    with warnings.catch_warnings(record=True, action="always") as caught:
        for t in range(first, steps):
            monitor.observe(method, method.step(t), t)
        monitor.examine(method)
    return [str(warning.message) for warning in caught]


@pytest.mark.parametrize(
    "at",
    [
        lambda t: HALVES,
        lambda t: HALVES if t % 30 == 29 else ALONE,
        lambda t: EVERYONE if t < 20 else HALVES,
        lambda t: HALVES.then(Exchange(Arcs([[(1, 2)]]), Gossip(0.5))),
        lambda t: Step(after=Exchange(LINE, EdgeWeights(((0.5, 0.5), (0.0,))))),
        lambda t: Step(after=Exchange(LINE, Given(np.kron(np.eye(2), np.full((2, 2), 0.5))))),
        ([HALVES] * 1000).__getitem__,
    ],
)
def test_separate_groups_are_named_once(at):
    (message,) = warnings_of(Scheduled(at), 1000)
    assert "2 groups: {0, 1}, {2, 3}" in message


@pytest.mark.parametrize("first", [0, 950])
@pytest.mark.parametrize(
    "at",
    [
        lambda t: ALONE,
        lambda t: EVERYONE if t > 900 else ALONE,
        lambda t: EVERYONE if t < 10 else ALONE,
        lambda t: EVERYONE if t % 3000 == 2999 else HALVES,
    ],
)
def test_no_contact_on_purpose_or_not_yet_gives_no_warning(at, first):
    assert warnings_of(Scheduled(at), 1000, first) == []


@pytest.mark.parametrize("name", [name for name, entry in METHODS.items() if not entry.asynchronous])
def test_of_the_built_in_methods_only_the_authors_schedule_warns(name):
    method = RunConfig(method=name, graph="paper:100", epochs=10).algorithm(30)
    for steps in (1, 300):
        assert len(warnings_of(method, steps)) == (name == "dpsgd_released")


def test_a_connected_method_is_not_asked_for_further_steps():
    asked = []
    warnings_of(Scheduled(lambda t: asked.append(t) or EVERYONE), 1000)
    assert asked == list(range(1000))


@pytest.mark.parametrize("epochs", [1, 30])
def test_training_warns_once(epochs):
    inputs, targets = torch.linspace(-1, 1, 128).view(64, 2), torch.arange(64) % 2
    data = aldsgd.Data.from_arrays(inputs, targets, inputs + 0.001, targets)
    with warnings.catch_warnings(record=True, action="always") as caught:
        aldsgd.train(Scheduled(lambda t: HALVES), lambda: torch.nn.Linear(2, 2), data, epochs=epochs, batch=2)
    assert sum("{0, 1}, {2, 3}" in str(warning.message) for warning in caught) == 1
