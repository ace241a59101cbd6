"""``train`` treats a user's models, optimizers and random numbers as a plain loop in torch does."""

import copy
import random
import warnings
from typing import ClassVar

import numpy as np
import pytest
import torch
from torch import nn
from torch.nn import functional as F

from aldsgd import (
    DPSGD,
    Algorithm,
    AllReduce,
    ConfigError,
    Data,
    DecentralizedOptimizer,
    Exchange,
    Gossip,
    LocalSGD,
    Pairs,
    Step,
    load,
    load_model,
)
from aldsgd.asynchronous import Asynchronous
from aldsgd.graphs import line
from aldsgd.method.algorithm import Averaged, Wrapper
from aldsgd.method.step import Given
from aldsgd.network.clocks import Clock
from aldsgd.training.settings import Settings
from aldsgd.training.start_run import train, trainer_for
from aldsgd.workers.saved_models import fitted
from tests.helpers.small_data import INPUTS, LABELS

DATA = Data.from_arrays(INPUTS, LABELS, INPUTS, LABELS)


def alone(build, steps=3, lr=0.1):
    """A model after so many steps along the gradient of all samples."""
    model = build().train()
    optimizer = torch.optim.SGD([p for p in model.parameters() if p.requires_grad], lr=lr)
    for _ in range(steps):
        optimizer.zero_grad()
        F.cross_entropy(model(INPUTS), LABELS).backward()
        optimizer.step()
    return model


def together(build):
    """The result of workers that take the same steps: each sees its whole shard, and all have the mean after it."""
    return train(AllReduce(3), build, DATA, epochs=3, batch=16, lr=0.1, weight_decay=0.0, start="same")


def assert_same(one, two):
    torch.testing.assert_close(one.state_dict(), two.state_dict(), rtol=1e-4, atol=1e-5)


def test_an_optimizer_of_other_parameters_is_refused():
    other = nn.Linear(4, 3)
    with pytest.raises(ConfigError, match="other parameters than those of the worker"):
        train(AllReduce(2), lambda: nn.Linear(4, 3), DATA, optimizer=lambda _, lr: torch.optim.SGD(other.parameters()))


class Still(nn.Sequential):
    """Its BatchNorm never trains."""

    def __init__(self):
        torch.manual_seed(0)
        super().__init__(nn.Linear(4, 5), nn.BatchNorm1d(5), nn.Linear(5, 3))

    def train(self, mode=True):
        super().train(mode)
        self[1].eval()
        return self


class Merging(nn.Module):
    """A frozen layer and a trained difference, which is part of its weight while the model is tested, as in LoRA."""

    def __init__(self):
        super().__init__()
        torch.manual_seed(0)
        self.weight, self.merged = nn.Parameter(torch.randn(3, 4), requires_grad=False), False
        self.change = nn.Parameter(torch.randn(3, 4))

    def train(self, mode=True):
        super().train(mode)
        if self.merged == mode:
            self.weight.data += (-1 if mode else 1) * self.change.data
            self.merged = not mode
        return self

    def forward(self, inputs):
        return F.linear(inputs, self.weight if self.merged else self.weight + self.change)


class Taught(nn.Module):
    """A frozen teacher follows who learns."""

    def __init__(self):
        super().__init__()
        torch.manual_seed(0)
        self.learner = nn.Linear(4, 3)
        self.teacher = copy.deepcopy(self.learner).requires_grad_(False)

    def forward(self, inputs):
        if self.training:
            for own, new in zip(self.teacher.parameters(), self.learner.parameters(), strict=True):
                own.data = 0.5 * own.data + 0.5 * new.data
        return self.learner(inputs) + self.teacher(inputs)


@pytest.mark.parametrize("build", [Still, Merging, Taught])
def test_a_model_trains_as_in_a_plain_loop(build):
    result, expected = together(build), alone(build)
    for module in result.workers.modules:
        assert_same(module, expected)
    model = build().train()
    before = copy.deepcopy(model.state_dict())
    optimizer = torch.optim.SGD([p for p in model.parameters() if p.requires_grad], lr=0.1)
    DecentralizedOptimizer(optimizer, model, AllReduce(1)).evaluate(lambda model: model(INPUTS).sum())
    torch.testing.assert_close(model.state_dict(), before)
    assert model.training and not getattr(model, "merged", False)


def test_a_teacher_is_averaged_and_kept_in_checkpoints(tmp_path):
    settings = Settings(epochs=2, batch=4, lr=0.5)
    trainer = trainer_for(DPSGD(line(3)), Taught, DATA, settings)
    result = trainer.run(checkpoints=tmp_path, checkpoint_every=1)
    teachers = [module.teacher.weight for module in result.workers.modules]
    assert not torch.equal(teachers[0], teachers[2])
    torch.testing.assert_close(result.average["teacher.weight"], sum(teachers) / 3)
    again = trainer_for(DPSGD(line(3)), Taught, DATA, settings).run(checkpoints=tmp_path, checkpoint_every=1)
    for one, two in zip(result.workers.modules, again.workers.modules, strict=True):
        torch.testing.assert_close(one.state_dict(), two.state_dict(), rtol=0, atol=0)


class Linked(nn.Module):
    """Inputs that are linked, and weights in eight bits."""

    def __init__(self):
        super().__init__()
        self.own = nn.Linear(4, 3)
        self.register_buffer("links", torch.eye(4).roll(1, 0).to_sparse())
        self.register_buffer("fixed", torch.ones(3).to(torch.float8_e4m3fn))

    def forward(self, inputs):
        return self.own((self.links @ inputs.T).T) * self.fixed.float()


def test_buffers_may_be_sparse_or_of_few_bits(tmp_path):
    for epochs in (1, 2):
        trainer = trainer_for(DPSGD(line(3)), Linked, DATA, Settings(epochs=epochs, batch=4, lr=0.1))
        result = trainer.run(checkpoints=tmp_path, checkpoint_every=1)
    assert torch.equal(result.average["links"].to_dense(), torch.eye(4).roll(1, 0))


def test_a_trained_model_trains_on_in_the_units_of_training(tmp_path):
    rows = [f"{a},{b},{500.5 + 100 * a - 50 * b}" for a in range(10) for b in range(10)]
    (tmp_path / "rent.csv").write_text("\n".join(["rooms,age,rent", *rows]))
    data, how = load(f"table:{tmp_path / 'rent.csv'},rent"), dict(batch=4, weight_decay=0.0)
    first = train(AllReduce(2), lambda: nn.Linear(2, 1), data, epochs=5, lr=0.1, **how)
    model = first.averaged_model()
    again = train(AllReduce(2), lambda: copy.deepcopy(model), data, epochs=1, lr=0.0, **how)
    assert again.final["averaged_r2"] == pytest.approx(first.final["averaged_r2"])
    with pytest.raises(ConfigError, match="in the units of other targets"):
        train(AllReduce(2), lambda: copy.deepcopy(model), data, loss=F.mse_loss, **how)


class Potential(nn.Module):
    """Gives forces, the slope of an energy, and so takes gradients also where it is tested."""

    def __init__(self):
        super().__init__()
        self.energy = nn.Sequential(nn.Linear(4, 8), nn.Tanh(), nn.Linear(8, 1))

    def forward(self, places):
        (slope,) = torch.autograd.grad(self.energy(places.requires_grad_()).sum(), places, create_graph=self.training)
        return -slope


def test_a_model_that_takes_gradients_itself_can_be_tested(tmp_path):
    data = Data.from_arrays(INPUTS, -INPUTS, INPUTS, -INPUTS)
    result = train(AllReduce(2), Potential, data, epochs=20, batch=8, lr=0.05, optimizer="adam")
    assert result.final["averaged_r2"] == result.final["worst_r2"] > 0.8
    model = result.workers.modules[0]
    saved = load_model(result.save(tmp_path), 0, Potential)
    torch.testing.assert_close(saved(INPUTS), model(INPUTS.clone()).detach())
    optimizer = DecentralizedOptimizer(torch.optim.SGD(model.parameters()), model, AllReduce(1))
    found = optimizer.evaluate(lambda model: F.mse_loss(model(INPUTS.clone()), -INPUTS))
    assert found.averaged == pytest.approx(F.mse_loss(model(INPUTS.clone()), -INPUTS).item())


def test_what_is_trained_stays_so_amid_a_run():
    models = []

    def build():
        models.append(nn.Sequential(nn.Linear(4, 5), nn.Linear(5, 3)))
        return models[-1]

    def freeze(rows):
        for model in models:
            model[0].requires_grad_(False)

    with pytest.raises(ConfigError, match="frozen or unfrozen during the run"):
        train(AllReduce(2), build, DATA, epochs=2, on_record=freeze)


def test_groups_of_parameters_may_come_to_one_rate():
    """As where a cosine ends at zero, also with a rate for each worker."""

    def optimizer(parameters, lr):
        weight, bias = parameters
        return torch.optim.SGD([{"params": [weight]}, {"params": [bias], "lr": lr / 10}], lr=lr)

    how = dict(epochs=2, batch=8, schedule="cosine", optimizer=optimizer)
    one, each = (train(AllReduce(2), lambda: nn.Linear(4, 3), DATA, lr=lr, **how) for lr in (0.1, [0.1, 0.1]))
    assert torch.equal(one.workers.parameters, each.workers.parameters)


class Growing(nn.Module):
    """A loss that grows with its calls, by a running mean that it changes in place."""

    calls = 0

    def __init__(self):
        super().__init__()
        self.register_buffer("mean", torch.ones(()))

    def forward(self, outputs, targets):
        self.calls += 1
        self.mean.mul_(1.5)
        return self.calls * self.mean * F.cross_entropy(outputs, targets)


def test_a_loss_remembers_the_steps_of_one_worker(tmp_path):
    """Neither those of another, nor tests."""
    loss, expected, own = Growing(), Growing(), nn.Linear(4, 3)
    first = copy.deepcopy(own.state_dict())
    optimizer = torch.optim.SGD(own.parameters(), lr=0.01)
    for _ in range(3):
        optimizer.zero_grad()
        expected(own(INPUTS), LABELS).backward()
        optimizer.step()
    trainer = trainer_for(
        Averaged(AllReduce(3)),
        lambda: fitted(nn.Linear(4, 3), first, ""),
        DATA,
        Settings(epochs=3, batch=16, lr=0.01, weight_decay=0.0),
        loss,
    )
    with pytest.warns(UserWarning, match="checkpoints do not hold calls, mean, which the model or the loss changes"):
        result = trainer.run(checkpoints=tmp_path)
    assert_same(result.workers.modules[2], own)
    assert loss.calls == 3 and loss.mean == expected.mean


def test_a_trained_model_belongs_to_its_user():
    """As after a plain loop whose gradients were set to zero: it shares no memory with the others."""
    result = train(DPSGD(line(3)), lambda: nn.Linear(4, 3), DATA, epochs=1)
    for p in result.workers.modules[1].parameters():
        assert p.untyped_storage().nbytes() == p.nbytes and p.grad is None


def test_what_a_model_keeps_beside_tensors_is_left_to_it(tmp_path):
    class Noted(nn.Linear):
        def get_extra_state(self):
            return {"note": "mine"}

        def set_extra_state(self, state):
            self.note = state["note"]

    result = train(AllReduce(2), lambda: Noted(4, 3), DATA, epochs=1)
    assert result.averaged_model().note == "mine"
    with pytest.raises(ConfigError, match="_extra_state of the model is a dict, and saved models hold tensors alone"):
        result.save(tmp_path)


class Half(Wrapper):
    """Goes half of the way to the mean."""

    own: ClassVar = {"y": "row"}

    def update(self, step, state, gradients, local):
        local(gradients)
        state.y.copy_(state.x)
        yield from step.after
        state.x.lerp_(state.y, 0.5)


class HalfAnew(Half):
    """The same as one would write it first."""

    def update(self, step, state, gradients, local):
        local(gradients)
        state.y = state.x
        yield from step.after
        state.x = 0.5 * state.x + 0.5 * state.y


def test_a_method_may_change_its_tensors_or_give_others():
    first, second, gossip = (
        train(method, lambda: nn.Linear(4, 3), DATA, epochs=1, batch=8).workers.modules[0].weight
        for method in (Half(DPSGD(line(2))), HalfAnew(DPSGD(line(2))), DPSGD(line(2)))
    )
    torch.testing.assert_close(first, second)
    assert (first - gossip).abs().max() > 1e-3
    model = nn.Linear(4, 3)
    expected = alone(lambda: copy.deepcopy(model), 1)
    method = HalfAnew(Averaged(AllReduce(1)))
    optimizer = DecentralizedOptimizer(torch.optim.SGD(model.parameters(), lr=0.1), model, method)
    F.cross_entropy(model(INPUTS), LABELS).backward()
    optimizer.step()
    assert_same(model, expected)


@pytest.mark.filterwarnings("ignore:.*no model was exchanged")
def test_a_method_that_remembers_without_a_word_is_told_of():
    class Heavy(Algorithm):
        n, memory = 2, 0

        def update(self, step, state, gradients, local):
            self.memory = 0.9 * self.memory + gradients
            local(self.memory)
            yield from step.after

    with pytest.warns(UserWarning, match="Heavy changes its memory while it trains"):
        train(Heavy(), lambda: nn.Linear(4, 3), DATA, epochs=1)


class Remembers(DPSGD):
    """Momentum that is kept in one place or another."""

    def __init__(self, graphs, where):
        super().__init__(graphs)
        self.where, self._last, self.kept, self.draws = where, 0, {}, np.random.default_rng(0)

    def update(self, step, state, gradients, local):
        if self.where == "_last":
            gradients = self._last = 0.9 * self._last + gradients
        if self.where == "kept":
            gradients = self.kept["m"] = 0.9 * self.kept.get("m", 0) + gradients
        if self.where == "draws":
            gradients = gradients * self.draws.uniform()
        if self.where == "m":
            gradients = state.m = 0.9 * getattr(state, "m", 0) + gradients
        local(gradients)
        yield from step.after


@pytest.mark.parametrize(
    ("where", "said"),
    [(name, f"changes its {name} while it trains") for name in ("_last", "kept", "draws")]
    + [("m", "keeps m in its state without declaring it"), ("nowhere", None)],
)
def test_wherever_a_method_keeps_something_a_run_that_goes_on_lacks_it(where, said):
    with warnings.catch_warnings(record=True) as caught:
        warnings.simplefilter("always")
        train(Remembers(line(2), where), lambda: nn.Linear(4, 3), DATA, epochs=1, batch=8)
    assert [said in str(one.message) for one in caught] == ([True] if said else [])


@pytest.mark.parametrize(("where", "said"), [("kept", "changes its kept"), ("m", "keeps m in"), ("nowhere", None)])
def test_a_loop_that_saves_is_told_what_a_method_keeps_elsewhere(where, said):
    model, method = nn.Linear(4, 3), Remembers(line(2), where)
    vars(method).update(n=1, step=lambda t: Step())
    optimizer = DecentralizedOptimizer(torch.optim.SGD(model.parameters(), lr=0.1), model, method)
    with warnings.catch_warnings(record=True) as caught:
        warnings.simplefilter("always")
        for _ in range(2):
            model(INPUTS).sum().backward()
            optimizer.step()
            optimizer.state_dict()
    assert [said in str(one.message) for one in caught] == ([True] if said else [])


def test_a_loop_may_change_an_option_of_a_method_as_it_goes_on(recwarn):
    model, method = nn.Linear(4, 3), LocalSGD(1, tau=2)
    optimizer = DecentralizedOptimizer(torch.optim.SGD(model.parameters(), lr=0.1), model, method)
    for method.tau in (2, 3):
        model(INPUTS).sum().backward()
        optimizer.step()
        optimizer.state_dict()
    assert not [one for one in recwarn if "tau" in str(one.message)]


@pytest.mark.parametrize("draw", [lambda: torch.rand(1).item(), np.random.rand], ids=["torch", "numpy"])
def test_a_seed_fixes_all_that_a_method_draws_also_where_it_goes_on(draw, tmp_path):
    class Noisy(DPSGD):
        def update(self, step, state, gradients, local):
            local(gradients * (1 + draw()))
            yield from step.after

    def run(stop=lambda rows: None, **kept):
        draw()
        settings = Settings(epochs=3, batch=8)
        trainer = trainer_for(Noisy(line(2)), lambda: nn.Linear(4, 3), DATA, settings)
        return trainer.run(stop, **kept).workers.parameters

    def stop(rows):
        if rows[-1]["epoch"] == 3:
            raise KeyboardInterrupt

    whole = run()
    with pytest.raises(KeyboardInterrupt):
        run(stop, checkpoints=tmp_path, checkpoint_every=1)
    assert torch.equal(whole, run(checkpoints=tmp_path, checkpoint_every=1))


def test_a_second_gradient_that_no_step_declares_is_counted():
    class Again(DPSGD):
        def update(self, step, state, gradients, local):
            local(local.again())
            yield from step.after

    twice, once = (train(kind(line(2)), lambda: nn.Linear(4, 3), DATA, epochs=2, batch=8) for kind in (Again, DPSGD))
    assert twice.final["modelled_compute_s"] == pytest.approx(2 * once.final["modelled_compute_s"])


def test_asynchronous_workers_that_stand_still_are_told_of():
    class Once(Asynchronous):
        n = 2

        def finished(self, i, gradient, net):
            net.move(i, gradient)

    with pytest.raises(ConfigError, match="from epoch 1 on no worker of Once computes any more"):
        train(Once(), lambda: nn.Linear(4, 3), DATA, epochs=3, batch=8)


@pytest.mark.parametrize(
    ("later", "said"),
    [
        (lambda: None, "Later.step gave NoneType"),
        (lambda: Step(after=Exchange(AllReduce(3))), "an all-reduce of 3 workers among 4"),
        (lambda: Step(after=Exchange(AllReduce(4), payload="momentum")), "sends 'momentum', which its state does not"),
        (lambda: Step(acting=(True, False, True, False)), "must hold the numbers of the workers that act"),
        (lambda: Step(acting=(1, 4)), "names others than the workers 0..3"),
    ],
)
def test_a_step_that_makes_no_sense_is_refused_whenever_it_comes(later, said):
    class Later(Algorithm):
        n = 4

        def step(self, t):
            return later() if t == 2 else Step()

    with pytest.raises(ConfigError, match=said):
        train(Later(), lambda: nn.Linear(4, 3), DATA, epochs=1, batch=4)


def test_who_acts_and_what_travels_are_given_as_sequences_of_any_kind():
    listed = Step(after=Exchange(AllReduce(4), payload=["x"]), acting=np.array([0, 2]))
    assert listed == Step(after=Exchange(AllReduce(4), payload="x"), acting=(0, 2)) and hash(listed)


def test_a_momentum_that_a_method_passes_over_is_rejected():
    class ByHand(DPSGD):
        def update(self, step, state, gradients, local):
            state.x.sub_(local.lr * gradients)
            yield from step.after

    with pytest.raises(ConfigError, match="ByHand updates the workers without the local optimizer"):
        train(ByHand(line(2)), lambda: nn.Linear(4, 3), DATA, epochs=1, momentum=0.9)
    with warnings.catch_warnings():
        warnings.simplefilter("error")
        train(ByHand(line(2)), lambda: nn.Linear(4, 3), DATA, epochs=1)


@pytest.mark.parametrize("kind", [np.array, list, torch.tensor])
def test_a_rule_takes_a_matrix_of_any_kind(kind):
    W = [[0.75, 0.25], [0.25, 0.75]]

    class Own(Algorithm):
        n = 2

        def step(self, t):
            return Step(after=Exchange(Pairs([[(0, 1)]]), Given(kind(W))))

    own, gossip = (
        train(method, lambda: nn.Linear(4, 3), DATA, epochs=1, batch=8).workers.parameters
        for method in (Own(), DPSGD(line(2), matrix=W))
    )
    assert torch.equal(own, gossip)


def test_weights_that_only_share_memory_are_refused():
    """``train`` would part them, and an exchange in a loop of one's own would come twice."""

    def tied():
        model = nn.Sequential(nn.Linear(4, 4), nn.Linear(4, 4))
        model[1].weight.data = model[0].weight.data
        return model

    with pytest.raises(ConfigError, match="two parameters share their memory"):
        train(AllReduce(2), tied, DATA)
    model = tied()
    with pytest.raises(ConfigError, match="make them one: a.weight = b.weight"):
        DecentralizedOptimizer(torch.optim.SGD(model.parameters()), model, AllReduce(1))


def test_gradients_that_are_switched_off_are_named():
    with torch.no_grad(), pytest.raises(ConfigError, match="train outside of torch.no_grad"):
        train(AllReduce(2), lambda: nn.Linear(4, 3), DATA, epochs=1)


class Skipping(nn.Linear):
    """Leaves out a part at random, by whatever numbers it is given."""

    def __init__(self, draw):
        super().__init__(4, 3)
        self.draw = draw

    def forward(self, inputs):
        return super().forward(inputs) * (1 + self.draw() if self.training else 1)


@pytest.mark.parametrize("draw", [random.random, np.random.rand], ids=["python", "numpy"])
def test_a_seed_fixes_all_that_a_model_draws(draw):
    def trained():
        return train(DPSGD(line(2)), lambda: Skipping(draw), DATA, epochs=2, batch=8).workers.parameters

    before = random.getstate(), np.random.get_state()[2]
    assert torch.equal(trained(), trained())
    assert before == (random.getstate(), np.random.get_state()[2])


@pytest.mark.filterwarnings("ignore:.*changes its own while it trains")
def test_a_method_that_follows_from_more_than_t_is_told_of():
    class Pairwise(Algorithm):
        def __init__(self, n, own=None):
            self.n, self.own = n, own

        def step(self, t):
            draw = self.own or np.random.default_rng(t)
            i, j = draw.choice(self.n, 2, replace=False)
            return Step(after=Exchange(Pairs((((int(i), int(j)),),)), Gossip(0.5)))

    with warnings.catch_warnings():
        warnings.simplefilter("error")
        train(Pairwise(np.int64(40)), lambda: nn.Linear(4, 3), DATA, epochs=1, batch=1)
    for clock in (None, Clock()):
        with pytest.warns(UserWarning, match="is not reproducible"):
            train(Pairwise(40, np.random.default_rng(0)), lambda: nn.Linear(4, 3), DATA, epochs=1, batch=1, clock=clock)
