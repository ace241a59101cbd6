"""What workers in loops of their own must have alike: whole models, buffers, optimizers."""

import pytest
import torch
import torch.distributed as dist
from torch import nn
from torch.nn import functional as F

from aldsgd import ConfigError
from tests.helpers import launched
from tests.helpers.small_data import INPUTS, LABELS
from tests.helpers.wrapped_optimizer import wrapped


def test_a_part_of_a_model_is_no_model():
    kind = type("FullyShardedDataParallel", (nn.Linear,), {"__module__": "torch.distributed.fsdp.api"})
    model = nn.Sequential(kind(4, 3))
    with pytest.raises(ConfigError, match="each process holds a part of the model"):
        wrapped(torch.optim.SGD(model.parameters(), lr=0.1), model)


def test_a_process_group_for_other_devices_is_told_of():
    dist.init_process_group("cuda:gloo", store=dist.HashStore(), rank=0, world_size=1)
    try:
        model = nn.Linear(4, 3)
        with pytest.raises(ConfigError, match='the model is on cpu.* does not support.*"cpu:gloo,cuda:nccl"'):
            wrapped(torch.optim.SGD(model.parameters(), lr=0.1), model)
    finally:
        dist.destroy_process_group()


#: A schedule-free optimizer steps from two points, and what is tested follows from both: sites whose data differ agree.
TWO_POINTS = """
import torch
import torch.distributed as dist
from aldsgd import DPSGD, DecentralizedOptimizer
from aldsgd.graphs import line


class Free(torch.optim.Optimizer):
    def __init__(self, parameters):
        super().__init__(parameters, {"lr": 0.5, "train_mode": False, "k": 0})

    @torch.no_grad()
    def turn(self, train, weight):
        for p, state in self.state.items():
            p.lerp_(state["z"], weight)
        self.param_groups[0]["train_mode"] = train

    def train(self):
        self.turn(True, 0.1)

    def eval(self):
        self.turn(False, 1 - 1 / 0.9)

    @torch.no_grad()
    def step(self, closure=None):
        (group,) = self.param_groups
        assert group["train_mode"]
        group["k"] += 1
        for p in group["params"]:
            if p.grad is not None:
                z = self.state[p].setdefault("z", p.detach().clone())
                p.lerp_(z, 1 / group["k"])
                p.add_(p.grad, alpha=group["lr"] * (0.9 * (1 - 1 / group["k"]) - 1))
                z.sub_(p.grad, alpha=group["lr"])


dist.init_process_group("gloo")
rank = dist.get_rank()
torch.manual_seed(0)
states = []
for steps in (10, 10):
    model = torch.nn.Linear(1, 1, bias=False)
    optimizer = DecentralizedOptimizer(Free(model.parameters()), model, DPSGD(line(2)))
    for part, state in zip((model, optimizer), states):
        part.load_state_dict(state)
    optimizer.train()
    for t in range(steps):
        optimizer.zero_grad()
        if t or rank:  # at first one of them has no gradient
            (model.weight - 2 * rank).square().sum().div(2).backward()
        optimizer.step()
    optimizer.eval()
    states = [model.state_dict(), optimizer.state_dict()]
found = optimizer.evaluate(lambda model: model.weight.sum())
assert optimizer.taken == optimizer.param_groups[0]["k"] == 20
assert all(abs(weight - 1) < 0.1 for weight in found.workers), found
"""


def test_an_optimizer_with_modes_but_one_point_begins_with_its_first_step():
    found = []
    for wrap in (lambda optimizer, model: optimizer, wrapped):
        torch.manual_seed(0)
        model = nn.Linear(4, 3)
        # The first step leaves dampening out.
        sgd = torch.optim.SGD(model.parameters(), lr=0.1, momentum=0.9, dampening=0.5)
        sgd.param_groups[0]["train_mode"] = True
        optimizer = wrap(sgd, model)
        F.cross_entropy(model(INPUTS), LABELS).backward()
        optimizer.step()
        found.append(model.weight)
    assert torch.equal(*found)


def test_schedule_free_optimizers_without_a_mode_among_their_options_have_two_points_as_well():
    class Looking(torch.optim.Optimizer):
        """Has no mode, since it looks at the loss from the other point."""

        def __init__(self, optimizer):
            super().__init__(optimizer.param_groups, {"weight_lr_power": 2.0})

        def step(self, closure):
            for p in self.param_groups[0]["params"]:
                self.state[p].setdefault("z", p.detach().clone())

    class Around(torch.optim.SGD):
        """Keeps its mode to itself, and not among the options of its groups."""

        def __init__(self, optimizer):
            super().__init__(optimizer.param_groups)
            self.optimizer, self.train_mode = optimizer, False

    for kind in (Looking, Around):
        model = nn.Linear(4, 3)
        row = wrapped(kind(torch.optim.SGD(model.parameters(), lr=0.1)), model).row[0]
        assert len(row) == 2 * 15 and torch.equal(row[:15], row[15:])


@pytest.mark.long
def test_both_points_of_a_schedule_free_optimizer_are_exchanged(tmp_path):
    done = launched.launch(tmp_path, TWO_POINTS, 2)
    assert done.returncode == 0 and "the model differs from the one saved" not in done.stderr, done.stderr


#: Buffers of every kind begin alike; one grows with the longest batch; and a model that differs is named at once.
BUFFERS = """
import warnings

import torch
import torch.distributed as dist
from aldsgd import DPSGD, ConfigError, DecentralizedOptimizer, LocalSGD
from aldsgd.graphs import line

dist.init_process_group("gloo")
rank = dist.get_rank()


def made(**held):
    model = torch.nn.Linear(4, 3)
    for name, value in held.items():
        if isinstance(value, torch.nn.Parameter):
            model.register_parameter(name, value)
        else:
            model.register_buffer(name, value)
    return model, DecentralizedOptimizer(torch.optim.SGD(model.parameters(), lr=0.1), model, DPSGD(line(2)))


kinds = (torch.int16, torch.bool, torch.complex64, torch.float8_e4m3fn, torch.bfloat16, torch.float64)
buffers = {f"of_{kind}".replace(".", "_"): torch.full((2,), 1 - rank).to(kind) for kind in kinds}
model, optimizer = made(**buffers, links=torch.eye(3).to_sparse(), mean=torch.zeros(2), table=torch.ones(2))
assert all((getattr(model, name).to(torch.complex64) == 1).all() for name in buffers)
model.mean += rank
model.table = torch.ones(3 + rank)
with warnings.catch_warnings(record=True) as said, optimizer.averaged():
    assert (model.mean == 0.5).all() and len(model.table) == 3 + rank
assert [str(each.message).split()[0] for each in said] == ["table"], said
names = ("one", "two")[:: 1 - 2 * rank]  # as from a set
model, _ = made(**{name: torch.full((2,), name == "one" and not rank) for name in names})
assert model.one.all() and not model.two.any()
models = "the processes hold different models: "
for other, error_of in (
    ({"more": torch.ones(rank + 1)}, models + "more "),
    ({"links": (torch.eye(3) * (rank + 1)).to_sparse()}, models + "links "),
    ({name: torch.nn.Parameter(torch.ones(1)) for name in names}, "different things: parameter 2 '[1] "),
):
    try:
        made(**other)
    except ConfigError as error:
        assert error_of in str(error), error
    else:
        raise AssertionError(other)
try:
    DecentralizedOptimizer(torch.optim.SGD(model.parameters(), lr=0.1), model, LocalSGD(2, tau=20 + rank))
except ConfigError as error:
    assert "different things: method.tau 21 here, 20 there; give" in str(error), error
else:
    raise AssertionError("a period of its own")
"""


@pytest.mark.long
def test_buffers_of_every_kind_begin_alike(tmp_path):
    done = launched.launch(tmp_path, BUFFERS, 2)
    assert done.returncode == 0, done.stderr
