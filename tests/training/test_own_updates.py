"""On a GPU, the gradients of a user's method are replayed, and its update is not."""

from dataclasses import dataclass
from functools import cache

import pytest
import torch
from torch import nn

from aldsgd import ALDSGD, DPSGD, Exchange, Settings, Step, load
from aldsgd.al_dsgd import Averaging
from aldsgd.graphs import ring
from aldsgd.tracking import values
from aldsgd.training.start_run import trainer_for
from baselines.related.quasi_global import QuasiGlobal
from tests.helpers.pretended_gpu import pretended

digits = cache(lambda: load("digits").subset(60, 10))


def trained(method, device, between_epochs=lambda method: None, loss=None, **options):
    settings = Settings(epochs=2, batch=4, lr=0.05, precision="float64", device=device, **options)
    trainer = trainer_for(method, lambda: nn.Sequential(nn.Flatten(), nn.Linear(64, 10)), digits(), settings, loss=loss)
    for epoch in range(2):
        trainer.train_epoch(epoch)
        between_epochs(method)
    return trainer


def graphs_on_gpu(make, **options):
    """Check that a method gives the models of the CPU, and return the number of its update graphs."""
    expected = trained(make(), "cpu", **options).state.x
    with pretended():
        trainer = trained(make(), "cuda", **options)
        torch.testing.assert_close(trainer.state.x.cpu(), expected, rtol=0, atol=1e-12)
    assert trainer.workers.engine != "loop" and trainer.stepper.graphs.gradients.graph is not None
    return sum(replay.graph is not None for replay, _ in trainer.stepper.graphs.updates.values())


class Clipping(ALDSGD):
    def update(self, step, state, gradients, local):
        gradients.div_(max(1.0, gradients.norm().item()) * (1 + (state.t > 6)))
        yield from super().update(step, state, gradients, local)


@dataclass(frozen=True, eq=False)
class Slowing:
    calls: list

    def rows(self, hood, losses, lr):
        self.calls.append(None)
        return hood.gossip(0.3 if len(self.calls) < 7 else 0.1)


class WithOwnRule(DPSGD):
    def __init__(self, graphs):
        super().__init__(graphs)
        self.always = Step(after=Exchange(super().step(0).links, Slowing([])))

    def step(self, t):
        return self.always


@pytest.mark.parametrize("make", [lambda: Clipping(DPSGD(ring(3))), lambda: ALDSGD(WithOwnRule(ring(3)))])
def test_a_users_update_or_rule_is_not_recorded(make):
    assert graphs_on_gpu(make) == 0


@pytest.mark.parametrize("selection", ["argmin", "rank"])
def test_the_builtin_update_is_recorded(selection):
    assert graphs_on_gpu(lambda: ALDSGD(DPSGD(ring(3)), selection=selection)) == 1


def test_a_coefficient_that_changes_between_epochs_gets_a_new_graph():
    def make():
        return QuasiGlobal(DPSGD(ring(3)))

    assert graphs_on_gpu(make, between_epochs=lambda method: setattr(method, "beta", 0.1)) == 2


def test_edited_or_replaced_code_is_not_builtin(monkeypatch):
    method = ALDSGD(DPSGD(ring(3)))
    assert values.runs_only_builtin_code(method, method.step(0))
    with monkeypatch.context() as patch:
        patch.setattr(Averaging, "C", lambda self, W, S_N, S_tau: W)
        assert not values.runs_only_builtin_code(method, method.step(0))
    monkeypatch.setattr(values, "edits", lambda: ("aldsgd/network/one_process.py:0",))
    assert not values.runs_only_builtin_code(method, method.step(0))


def test_adam_and_a_loss_with_weights_give_the_models_of_the_cpu():
    loss = nn.CrossEntropyLoss(weight=torch.linspace(1, 2, 10, dtype=torch.float64))
    expected = trained(DPSGD(ring(3)), "cpu", loss=loss, optimizer="adamw").state.x
    with pretended():
        actual = trained(DPSGD(ring(3)), "cuda", loss=loss, optimizer="adamw").state.x.cpu()
    torch.testing.assert_close(actual, expected, rtol=0, atol=1e-10)
