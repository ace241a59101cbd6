"""What a user's subclasses, optimizers and changes during a run do."""

import numpy as np
import pytest
import torch
from torch import nn

from aldsgd import ALDSGD, DPSGD, AdaptiveConsensus, Algorithm, ConfigError, Settings, Step, Trainer, load, train
from aldsgd.graphs import ring
from aldsgd.training.resuming.checkpoint import Checkpoints
from aldsgd.workers.optimizer import LocalRule

GOSSIP = DPSGD(ring(4))


def end(method, **more):
    data = load("digits").subset(128, 32)
    final = train(method, "logistic", data, epochs=2, batch=8, lr=0.05, lr_drops=[(1, 0.5)], **more).final
    return final["averaged_loss"], final["consensus_distance"]


def linear():
    return nn.Sequential(nn.Flatten(), nn.Linear(64, 10))


def test_an_update_with_other_arguments_is_an_error():
    class Typo(DPSGD):
        def update(self, step, state):
            pass

    with pytest.raises(ConfigError, match="Typo.update must take"):
        end(Typo(ring(4)))


@pytest.mark.parametrize("order", ["released", "printed"])
@pytest.mark.parametrize("name", ["c1", "c2", "p1", "p2"])
def test_a_coefficient_may_be_a_function_of_the_step(name, order):
    method = ALDSGD(GOSSIP, order=order, **{name: lambda t: 0.4 / (1 + t)})
    for t in (0, 1, 7):
        assert method.step(t) == ALDSGD(GOSSIP, order=order, **{name: 0.4 / (1 + t)}).step(t)
    assert end(ALDSGD(GOSSIP, **{name: lambda t: 0.15})) == end(ALDSGD(GOSSIP, **{name: 0.15}))
    with pytest.raises(ConfigError, match=rf"{name}\(3\) = -0.1"):
        end(ALDSGD(GOSSIP, **{name: lambda t: 0.1 if t < 3 else -0.1}))


def test_a_coefficient_that_is_changed_during_a_run_counts_from_the_next_step():
    """The final number is that of 0a09309."""
    leaders = ALDSGD(DPSGD(ring(4)))
    trainer = Trainer(leaders, linear, load("digits").subset(200, 50), Settings(epochs=2, lr=0.1))
    trainer.train_epoch(0)
    leaders.c1 = leaders.p1 = 0.0
    last = trainer.record(2, trainer.train_epoch(1))[-1]
    assert last["consensus_distance"] == pytest.approx(0.0054725925, rel=1e-4)


def test_dsgd_ac_rejects_a_rebuilt_step_that_no_longer_says_whether_it_has_started():
    class Rebuilt(AdaptiveConsensus):
        def step(self, t):
            return Step(before=super().step(t).before)

    with pytest.raises(ConfigError, match="dataclasses.replace"):
        end(Rebuilt(DPSGD(ring(4), weights="metropolis"), start=2))


def test_a_constructor_of_ones_own_gets_what_it_is_given():
    class Mine(Algorithm):
        def __init__(self, weight):
            self.n, self.weight = 2, weight

    assert isinstance(Mine(torch.tensor(0.5)).weight, torch.Tensor)


@pytest.mark.parametrize(
    ("optimizer", "group"),
    [
        (lambda parameters, lr: torch.optim.Adam(parameters), {"lr": 0.3, "weight_decay": 0}),
        (lambda parameters, lr: torch.optim.Adam(parameters, lr=2 * lr), {"lr": 0.6, "weight_decay": 0}),
        (torch.optim.AdamW, {"lr": 0.3, "weight_decay": 0.01}),
        ("adamw", {"lr": 0.3, "weight_decay": 0.01}),
    ],
)
def test_an_optimizer_has_the_rate_of_the_run_and_its_own_decay(optimizer, group):
    local = LocalRule(torch.zeros(2, 3), range(2), Settings(lr=0.3, optimizer=optimizer), 5)
    assert {name: local.own[0].optimizer.param_groups[0][name] for name in group} == group


def test_a_loss_and_the_models_of_a_table_are_in_the_units_of_its_target(tmp_path):
    a = np.random.default_rng(3).normal(50, 10, 200).round(2)
    (tmp_path / "t.csv").write_text("a,price\n" + "".join(f"{x},{100 + 2 * x:.3f}\n" for x in a))
    data, seen = load(f"table:{tmp_path / 't.csv'}"), []

    def loss(outputs, targets):
        seen.append(targets.max().item())
        return ((outputs - targets) ** 2).mean()

    for own in (None, loss):
        result = train(
            DPSGD(ring(4)), lambda: nn.Linear(1, 1), data, epochs=12, batch=8, lr=0.05, engine="loop", loss=own
        )
        outputs = result.workers.modules[0].eval()(data.test_inputs)
        assert (outputs - data.test_targets).abs().max() < 5 and result.final["mean_rmse"] < 5
    assert max(seen) == data.train_targets.max()
    torch.save(data.train_inputs, tmp_path / "x.pt")
    assert type(torch.load(tmp_path / "x.pt")) is torch.Tensor


def test_a_run_that_is_trained_again_is_trained_in_the_same_units(tmp_path):
    (tmp_path / "t.csv").write_text("a,price\n" + "".join(f"{x},{1000.5 + x}\n" for x in range(60)))
    trainer = Trainer(
        DPSGD(ring(4)), lambda: nn.Linear(1, 1), load(f"table:{tmp_path / 't.csv'}"), Settings(epochs=2, lr=0.1)
    )
    first, second = trainer.run().final, trainer.run().final
    assert second["mean_rmse"] < first["mean_rmse"]


def test_a_loop_of_ones_own_keeps_and_resumes_a_run(tmp_path):
    """With checkpoints that were made of their folder alone."""
    data, kept = load("digits").subset(40, 10), Checkpoints(tmp_path)
    made = [Trainer(DPSGD(ring(4)), linear, data, Settings(epochs=2, lr=lr)) for lr in (0.1, 0.1, 0.1, 0.2)]
    rows = made[0].record(1, made[0].train_epoch(0))
    made[0].save(kept, 1, rows)
    assert made[1].resume(Checkpoints(tmp_path)) == (1, rows)
    assert made[2].run(checkpoints=tmp_path).rows[: len(rows)] == rows and made[2].begun == 1
    with pytest.raises(ConfigError, match="another run"):
        made[3].resume(Checkpoints(tmp_path))
