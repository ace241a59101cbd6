"""Whatever an optimizer asks for, and whatever workers have apart, in a loop of one's own."""

import copy
import sys
import warnings
from types import SimpleNamespace

import pytest
import torch
from torch import nn
from torch.nn import functional as F
from torch.nn.utils import prune

from aldsgd import (
    DPSGD,
    AllReduce,
    ConfigError,
    DecentralizedOptimizer,
)
from aldsgd.graphs import line
from aldsgd.own_loop.frameworks import ToldOptimizer, told
from aldsgd.own_loop.one_worker import Alone
from aldsgd.workers.torch_optimizer import followed
from baselines.related.exact_diffusion import ExactDiffusion
from tests.helpers import launched
from tests.helpers.small_data import INPUTS, LABELS
from tests.helpers.wrapped_optimizer import wrapped


class Sharp(torch.optim.SGD):
    """Sharpness-aware: climbs along the gradients that are there, looks at the loss from there, and steps from here."""

    @torch.no_grad()
    def step(self, closure):
        parameters = self.param_groups[0]["params"]
        climbs = [0.5 * p.grad for p in parameters]
        torch._foreach_add_(parameters, climbs)
        self.zero_grad()
        with torch.enable_grad():
            closure()
        torch._foreach_sub_(parameters, climbs)
        super().step()


def test_a_closure_is_the_optimizers_to_call():
    found = []
    for wrap in (lambda optimizer, model: optimizer, wrapped):
        torch.manual_seed(0)
        model = nn.Linear(4, 3)
        optimizer = wrap(Sharp(model.parameters(), lr=0.1), model)

        def closure(model=model):
            loss = F.cross_entropy(model(INPUTS), LABELS)
            loss.backward()
            return loss

        for _ in range(3):
            optimizer.zero_grad()
            closure()
            optimizer.step(closure)
        found.append(model)
    torch.testing.assert_close(found[0].state_dict(), found[1].state_dict())
    closure()
    with pytest.raises(ConfigError, match="or at another point"):
        wrapped(Sharp(model.parameters(), lr=0.1), model, ExactDiffusion(DPSGD(line(1)))).step(closure)


def test_what_would_pass_the_exchange_by_is_refused():
    class Halves(torch.optim.SGD):
        def second_step(self):
            self.step()

    model = nn.Linear(4, 3)
    optimizer = wrapped(Halves(model.parameters(), lr=0.1), model)
    assert not hasattr(optimizer, "second_step")
    with pytest.raises(AttributeError, match="without an exchange"):
        optimizer.second_step()
    with pytest.raises(ConfigError, match="wrap it only once"):
        wrapped(optimizer, model)
    with pytest.raises(ConfigError, match=r"step\(loss=loss\)"):
        optimizer.step(torch.tensor(1.0))
    with pytest.raises(ConfigError, match="the loss has 2 numbers"):
        optimizer.step(loss=torch.ones(2))
    with pytest.raises(ConfigError, match="returns a dict, which is not one number"):
        optimizer.evaluate(lambda model: {"loss": 1.0})
    model.weight.data = torch.zeros(3, 5)
    with pytest.raises(ConfigError, match="the model was resized"):
        optimizer.step()


def test_calibration_draws_nothing_from_training():
    model = nn.Sequential(nn.Linear(4, 3), nn.BatchNorm1d(3), nn.Dropout())
    optimizer, before = wrapped(torch.optim.SGD(model.parameters()), model), torch.get_rng_state()
    optimizer.evaluate(lambda model: model(INPUTS).sum(), calibration=[INPUTS])
    assert torch.equal(torch.get_rng_state(), before)


def test_calibration_takes_batches_by_name_as_the_model_does():
    class Named(nn.Sequential):
        def forward(self, *, pixels, labels=None):
            return super().forward(pixels)

    model = Named(nn.BatchNorm1d(4), nn.Linear(4, 3))
    optimizer = wrapped(torch.optim.SGD(model.parameters()), model)
    with optimizer.averaged(calibration=[{"labels": LABELS, "pixels": INPUTS}]) as averaged:
        torch.testing.assert_close(averaged[0].running_mean, INPUTS.mean(0))
        averaged(pixels=INPUTS)
    assert not model[0].running_mean.any()


@pytest.mark.parametrize(("sent", "said"), [(0, "no model was exchanged in 4 steps"), (8, None)])
def test_a_loop_whose_workers_never_exchange_is_told_of(sent, said, monkeypatch, recwarn):
    class Owner:
        world, meter = SimpleNamespace(size=2, rank=0), SimpleNamespace(bytes=sent)
        algorithm = SimpleNamespace(meets_nobody=False)

    monkeypatch.delattr(sys, "last_value", raising=False)
    owner = Owner()
    alone = Alone(owner)
    for _ in range(4):
        alone.count(owner)
    del owner
    assert [said in str(warning.message) for warning in recwarn] == [True] * (said is not None)


def test_a_step_of_rate_and_gradient_zero_is_a_step():
    model = nn.Linear(4, 3)
    optimizer = wrapped(torch.optim.SGD(model.parameters(), lr=0.0), model)
    (0 * model(INPUTS).sum()).backward()
    optimizer.step()
    assert optimizer.taken == 1


def test_a_framework_tells_each_optimizer_of_its_own_loss():
    """The two networks of a GAN: what the first loses is no loss of the second."""
    maker, judge = nn.Linear(2, 4), nn.Linear(4, 1)
    both = [ToldOptimizer(torch.optim.SGD(model.parameters(), lr=0.1), model, AllReduce(1)) for model in (maker, judge)]
    heard = []
    for _ in range(2):
        for place, made in enumerate((maker(torch.ones(3, 2)), maker(torch.ones(3, 2)).detach())):
            judge.requires_grad_(place == 1)
            loss = judge(made).mean() + 10 * (place + 1)
            with told(both, loss.detach()):
                loss.backward()
            heard.append(both[place].observed == loss)
            both[place].step()
            both[place].zero_grad()
    assert all(heard)


class Slow(torch.optim.SGD):
    """Saves more than an optimizer of torch, as Lookahead does."""

    def state_dict(self):
        return super().state_dict() | {"slow_state": self.param_groups[0]["lr"]}

    def load_state_dict(self, state):
        self.slow = state["slow_state"]
        super().load_state_dict(state)


class Inside(Slow):
    """Saves no groups, but those of an optimizer inside."""

    def state_dict(self):
        return {"inside": super().state_dict()}

    def load_state_dict(self, state):
        assert [*state] == ["inside"]
        super().load_state_dict(state["inside"])


@pytest.mark.parametrize("kind", [Slow, Inside])
def test_an_optimizer_gets_all_that_it_has_saved(kind):
    model = nn.Linear(4, 3)
    optimizer = wrapped(kind(model.parameters(), lr=0.1), model)
    optimizer.step()
    again = wrapped(kind(model.parameters(), lr=0.5), model)
    again.load_state_dict(optimizer.state_dict())
    assert (again.taken, again.slow, again.param_groups[0]["lr"]) == (1, 0.1, 0.1)
    with pytest.raises(ConfigError, match="the state of another optimizer"):
        again.load_state_dict({"model": model.state_dict(), "optimizer": optimizer.state_dict()})


def test_a_parameter_in_the_place_of_a_trained_one_is_told_of():
    model = nn.Sequential(nn.Linear(4, 3), nn.Linear(3, 3), nn.Linear(3, 3))
    optimizer = wrapped(torch.optim.SGD(model.parameters(), lr=0.1), model)
    prune.random_unstructured(model[0], "weight", 0.5)  # keeps the parameter under another name
    del model[2]
    optimizer.evaluate(lambda model: model(INPUTS).sum())
    model[1].load_state_dict(copy.deepcopy(model[1].state_dict()), assign=True)
    with pytest.raises(ConfigError, match="'1.weight' of the model is no longer what this optimizer trains"):
        optimizer.evaluate(lambda model: model(INPUTS).sum())


#: A criterion with parameters begins alike; at rate 0 one worker has no gradient; the loop itself moves a teacher.
APART = """
import copy

import torch
import torch.distributed as dist
from aldsgd import DPSGD, DecentralizedOptimizer
from aldsgd.graphs import line
from torch.nn.utils.parametrizations import spectral_norm


def everyone(value):
    found = [torch.empty_like(value) for _ in range(2)]
    dist.all_gather(found, value.detach().clone())
    return torch.stack(found)


dist.init_process_group("gloo")
rank = dist.get_rank()
torch.manual_seed(rank)
model = torch.nn.ModuleDict({"learner": spectral_norm(torch.nn.Linear(4, 3)), "fixed": torch.nn.Linear(4, 3)})
model["teacher"] = torch.nn.Linear(4, 3)
model["fixed"].requires_grad_(False), model["teacher"].requires_grad_(False)
centres = torch.nn.Linear(3, 2)
trained = [*model["learner"].parameters(), *centres.parameters()]
plain = torch.optim.SGD(trained, lr=0.0)
plain.slow = [[p.detach().clone() for p in trained]]  # as Lookahead has them
optimizer = DecentralizedOptimizer(plain, model, DPSGD(line(2)))
assert all(map(torch.equal, plain.slow[0], trained))
first, second = everyone(centres.weight)
assert torch.equal(first, second)
for t in range(3):
    optimizer.zero_grad()
    centres.bias.requires_grad_(t < 2 or rank == 0)  # one worker alone freezes it
    (centres(model["learner"](torch.randn(8, 4))).square().mean() * (t or rank)).backward()
    optimizer.step()
    model["teacher"].weight.data = model["teacher"].weight.data + rank
    optimizer.param_groups[0]["lr"] = 0.1
teachers = everyone(model["teacher"].weight)
with optimizer.averaged():
    torch.testing.assert_close(model["teacher"].weight, teachers.mean(0))
    model.eval()
    norm = torch.linalg.matrix_norm(model["learner"].weight, 2).item()
    assert abs(norm - 1) < 1e-3, norm
assert torch.equal(model["teacher"].weight, teachers[rank])
travelled = sum(p.numel() for p in trained) + 12  # the teacher's weight
assert optimizer.evaluating == 2 * 8 * travelled, "what is the same everywhere stays at home"
"""


def test_copies_that_an_optimizer_has_made_follow_the_weights():
    model = torch.nn.Linear(4, 3).to(torch.bfloat16)
    inner = torch.optim.Adam(model.parameters())
    model(torch.ones(1, 4, dtype=torch.bfloat16)).sum().backward()
    inner.step()
    for p in model.parameters():
        inner.state[p]["full"] = p.detach().float()
    before = copy.deepcopy(inner.state_dict()["state"][0])
    with followed(inner), torch.no_grad():
        model.weight.mul_(2)
    after = inner.state_dict()["state"][0]
    assert torch.equal(after["full"], 2 * before["full"]) and torch.equal(after["exp_avg"], before["exp_avg"])


def test_an_optimizer_that_no_exchange_reaches_is_refused():
    class Full(torch.optim.SGD):
        """Steps from copies in full precision."""

        def __init__(self, parameters):
            super().__init__(parameters, lr=0.1)
            self.full = [p.detach().float() for p in self.param_groups[0]["params"]]

        def step(self):
            for p, full in zip(self.param_groups[0]["params"], self.full, strict=True):
                p.data.copy_(full.sub_(0.1 * p.grad))

    model = torch.nn.Linear(4, 3).to(torch.bfloat16)
    optimizer = wrapped(Full(model.parameters()), model)
    model(torch.ones(1, 4, dtype=torch.bfloat16)).sum().backward()
    with pytest.raises(ConfigError, match="its own copies of the weights in full precision"):
        optimizer.step()


def test_a_state_knows_its_model():
    def made():
        model = torch.nn.Linear(4, 3)
        return model, wrapped(torch.optim.SGD(model.parameters(), lr=0.1), model)

    (model, first), (same, second), (_, third) = made(), made(), made()
    first.step()
    same.load_state_dict(model.state_dict())
    for optimizer in (second, third):
        optimizer.load_state_dict(first.state_dict())
    with warnings.catch_warnings():
        warnings.simplefilter("error")
        second.step()
    with pytest.raises(ConfigError, match="the model differs from the one saved with this optimizer state"):
        third.step()


@pytest.mark.filterwarnings("error", "ignore::ResourceWarning")  # of files that other tests left open
def test_a_step_is_not_for_the_compiler():
    model = nn.Linear(4, 3)
    optimizer = wrapped(torch.optim.SGD(model.parameters(), lr=0.1), model)
    F.cross_entropy(model(INPUTS), LABELS).backward()
    expected = model.weight - 0.1 * model.weight.grad
    torch.compile(optimizer.step, backend="eager")()
    assert torch.equal(model.weight, expected) and optimizer.taken == 1


def test_a_state_of_another_model_is_refused():
    optimizers = [
        wrapped(torch.optim.SGD(model.parameters(), lr=0.1), model, ExactDiffusion(DPSGD(line(1))))
        for model in (nn.Linear(4, 3), nn.Linear(4, 2))
    ]
    optimizers[0].step()
    with pytest.raises(ConfigError, match="the state of an optimizer of another model"):
        optimizers[1].load_state_dict(optimizers[0].state_dict())


def test_hooks_of_torch_are_called():
    model, seen = torch.nn.Linear(4, 3), []
    optimizer = DecentralizedOptimizer(torch.optim.SGD(model.parameters()), model, AllReduce(1))
    names = (
        "step_pre",
        "step_post",
        "state_dict_pre",
        "state_dict_post",
        "load_state_dict_pre",
        "load_state_dict_post",
    )
    for name in names:
        getattr(optimizer, f"register_{name}_hook")(lambda *_, name=name: seen.append(name))
    optimizer.step()
    optimizer.load_state_dict(optimizer.state_dict())
    assert seen == list(names)


@pytest.mark.long
def test_what_workers_have_apart_is_known(tmp_path):
    done = launched.launch(tmp_path, APART, 2)
    assert done.returncode == 0, done.stderr


#: As after DistributedDataParallel, everybody goes on from what rank 0 has saved.
SAVED_BY_ONE = """
import torch
import torch.distributed as dist
from aldsgd import DPSGD, DecentralizedOptimizer
from aldsgd.graphs import line
from baselines.related.gradient_tracking import GradientTracking

dist.init_process_group("gloo")
rank = dist.get_rank()


def trained(steps, states=()):
    model = torch.nn.Linear(1, 1, bias=False)
    method = GradientTracking(DPSGD(line(2), weights="metropolis"))
    optimizer = DecentralizedOptimizer(torch.optim.SGD(model.parameters(), lr=0.2), model, method)
    for part, state in zip((model, optimizer), states):
        part.load_state_dict(state)
    for _ in range(steps):
        optimizer.zero_grad()
        ((rank + 1) / 4 * (model.weight - 4 * rank).square()).sum().backward()
        optimizer.step()
    return model, optimizer


states = [[part.state_dict() for part in trained(3)]]
states[0][1]["param_groups"][0]["decentralized"]["method"]["sum9"] = torch.ones(1)  # as RelaySGD has among more workers
dist.broadcast_object_list(states, 0)
model, _ = trained(60, states[0])
assert abs(model.weight.item() - 8 / 3) < 1e-3, model.weight  # where the gradients add up to nothing
"""


@pytest.mark.long
def test_a_state_knows_its_worker(tmp_path):
    done = launched.launch(tmp_path, SAVED_BY_ONE, 2)
    assert done.returncode == 0, done.stderr
    assert (
        done.stderr.count("has loaded the state of another worker: GradientTracking resets its per-worker state") == 1
    )
