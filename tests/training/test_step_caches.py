"""What a step on a CPU keeps from earlier steps never changes its result."""

import pytest
import torch

from aldsgd import ALDSGD, DPSGD, Settings, Trainer, load
from aldsgd.graphs import star
from aldsgd.graphs.links import Pairs
from aldsgd.method.leaders import Leaders
from aldsgd.method.neighbourhood import Neighbourhood
from aldsgd.training import gradients
from aldsgd.workers.models import for_data


@pytest.mark.parametrize("candidates", ["closed", "neighbours"])
def test_the_leaders_are_those_of_a_fresh_table_while_losses_fail_and_recover(candidates):
    hood = Neighbourhood(4, Pairs((((0, 1), (2, 3)), ((1, 2),))), range(4))
    leaders, W = Leaders(ALDSGD.loss_leader, ALDSGD.degree_leader), hood.gossip(0.25)
    for values in ([1, torch.nan, 3, 4], [4, 3, 2, 1], [1, 2, torch.inf, 4], [1, 2, 3, 4], [2, 2, 2, 2]):
        losses = torch.tensor(values, dtype=torch.float32)[hood.col]
        table = hood.table(losses, W, candidates)
        S_N, S_tau = leaders(hood, losses, W, candidates)
        assert torch.equal(S_N, hood.flatten(ALDSGD.loss_leader(table)))
        assert torch.equal(S_tau, hood.flatten(ALDSGD.degree_leader(table)))
        S_tau.zero_()  # a caller may change what it gets


@pytest.mark.parametrize("augment", [False, True])
@pytest.mark.parametrize("steps_together", [0, 3, 100])
def test_each_step_gets_its_own_batch_however_many_are_gathered(monkeypatch, steps_together, augment):
    monkeypatch.setattr(gradients, "GATHERED", steps_together * 4 * 5 * 64)
    settings = Settings(epochs=2, batch=5, engine="loop", augment=augment)
    data = load("digits").subset(140, 10)
    trainer = Trainer(DPSGD(star(4)), for_data("mlp", data), data, settings)
    passes, compute, steps = trainer.passes, trainer.workers.compute_gradients, []

    def compared(inputs, targets, step):
        assert all(map(torch.equal, (inputs, targets), passes.fetch(passes.plan, passes.position)))
        steps.append(step)
        losses = compute(inputs, targets, step)
        inputs.zero_()  # as a model may
        return losses

    trainer.workers.compute_gradients = compared
    trainer.run()
    assert steps == list(range(14))
