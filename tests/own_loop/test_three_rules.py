"""Optimizers start no job, buffers have a rule, and what a module notes while the average is lent stays."""

import copy
import json
from dataclasses import asdict
from types import SimpleNamespace

import numpy as np
import pandas as pd
import pytest
import torch
from torch import nn
from torch.distributed.checkpoint.state_dict import StateDictOptions, get_state_dict, set_state_dict

from aldsgd import DPSGD, AllReduce, DecentralizedOptimizer, GradientTracking, load
from aldsgd.graphs import line
from aldsgd.own_loop.sites import one_table
from tests.helpers import launched

SHARED = """
import copy
import warnings

import torch
import torch.distributed as dist
from aldsgd import DPSGD, DecentralizedOptimizer, LocalSGD, load, train
from aldsgd.graphs import line
from torch import nn

dist.init_process_group("gloo")
rank = dist.get_rank()
torch.manual_seed(rank)


def everyone(value):
    found = [torch.empty_like(value) for _ in range(2)]
    dist.all_gather(found, value.detach().clone())
    return torch.stack(found)


def wrapped(model, method=None, **how):
    trained = [p for p in model.parameters() if p.requires_grad]
    return DecentralizedOptimizer(torch.optim.SGD(trained, lr=0.1), model, method or LocalSGD(2, tau=100), **how)


def step(model, optimizer):
    optimizer.zero_grad()
    model(torch.randn(8, 4)).square().mean().backward()
    optimizer.step()
"""
#: Rounds with an optimizer each, a thawed layer, a new head, a copy and a loaded state; then ``train`` in that group.
STARTS = """
def apart(model):
    return [bool((part[0] != part[1]).any()) for part in map(everyone, model.parameters())]


model = nn.Sequential(nn.Linear(4, 3), nn.Linear(3, 1))
model[0].requires_grad_(False)
optimizer = wrapped(model)
assert apart(model) == [False] * 4
step(model, optimizer)
assert apart(model) == [False, False, True, True]
model[0].requires_grad_(True)
for _ in range(3):  # rounds
    before, optimizer = copy.deepcopy(model.state_dict()), wrapped(model)
    assert all(torch.equal(value, before[name]) for name, value in model.state_dict().items())
    step(model, optimizer)
assert apart(model) == [True] * 4
wrapped(twin := copy.deepcopy(model))
assert apart(twin) == [True] * 4, "a copy goes on"
model.load_state_dict(copy.deepcopy(before), assign=True)
model[1] = nn.Linear(3, 1)
wrapped(model)
assert apart(model) == [True, True, False, False], "only the new head begins alike"
wrapped(model, synchronise=True)
assert apart(model) == [False] * 4
wrapped(other := nn.Linear(4, 1), synchronise=False)
wrapped(other)
assert apart(other) == [True, True]

result = train(DPSGD(line(2)), "mlp", load("digits").subset(32, 10), epochs=1, lr=0.1)
assert dist.is_initialized() and everyone(torch.ones(1)).sum() == 2
assert everyone(torch.tensor(result.final["worst_accuracy"])).diff(dim=0) == 0
"""


@pytest.mark.long
def test_an_optimizer_made_anew_goes_on_with_each_workers_own(tmp_path):
    done = launched.launch(tmp_path, SHARED + STARTS, 2)
    assert done.returncode == 0, done.stderr


#: Between stages layers are swapped and wrapped, and parameters added; rounds are too short for any exchange.
STAGES = """
import gc
import threading

model = nn.Sequential(nn.Linear(4, 3), nn.Linear(3, 1))
step(model, wrapped(model))
own, swapped = [layer.weight.clone() for layer in model], nn.Linear(3, 1)
nn.utils.parametrize.register_parametrization(model[0], "weight", nn.Identity())
swapped.weight, model[1] = model[1].weight, swapped  # as for quantization
model[0].gain = nn.Parameter(torch.randn(3))
wrapped(model)
assert all(torch.equal(layer.weight, weight) for layer, weight in zip(model, own)), "each goes on with its own"
assert torch.equal(*everyone(model[0].gain)) and torch.equal(*everyone(swapped.bias)), "what is new begins alike"
threads = threading.active_count()
for _ in range(4):
    step(model, wrapped(model))
assert threading.active_count() == threads
with warnings.catch_warnings(record=True) as said:
    del model
    gc.collect()
assert ["no model was exchanged in 5 steps" in str(each.message) for each in said] == [True] * (rank == 0)


def rounds(kept):
    torch.manual_seed(rank)
    model = nn.Linear(4, 1)
    for _ in range(3):
        kept(optimizer := wrapped(model, DPSGD(line(2), form="combine_while_adapt"), timeout=60))
        step(model, optimizer), step(model, optimizer)
    return model


model = rounds(lambda optimizer: None)
assert torch.equal(rounds([].append if rank else id).weight, model.weight), "an old optimizer sends nothing ahead"
optimizer = wrapped(model, DPSGD(line(2), form="combine_while_adapt"))
step(model, optimizer)
dist.barrier()
dist.destroy_process_group()
model(torch.ones(4)).backward()
"""


@pytest.mark.long
def test_stages_and_rounds_are_one_job(tmp_path):
    done = launched.launch(tmp_path, SHARED + STAGES, 2)
    assert done.returncode == 0, done.stderr


#: Workers with other data, and one with fewer batches.
BUFFERS = """
class Keeps(nn.Module):
    def __init__(self):
        super().__init__()
        self.norms = nn.Sequential(nn.BatchNorm1d(4), nn.Linear(4, 5), nn.BatchNorm1d(5), nn.Linear(5, 1))
        self.register_buffer("queue", torch.zeros(3))
        self.register_buffer("at", torch.tensor(0))

    def forward(self, x):
        if self.training:
            self.queue.copy_(x[:3, 0])
            self.at += 1 + rank
        return self.norms(x)


model, own = Keeps(), torch.randn(40 + 8 * rank, 4) * (1 + 3 * rank) + 5 * rank
optimizer = wrapped(model, DPSGD(line(2)))
for part in own.split(8)[:5]:
    optimizer.zero_grad()
    model(part).square().mean().backward()
    optimizer.step()
queue, held = everyone(model.queue), copy.deepcopy(model.state_dict())
samples = torch.cat([torch.empty(40, 4), torch.empty(48, 4)])
for r, part in enumerate(samples.split([40, 48])):
    part.copy_(own) if r == rank else None
    dist.broadcast(part, r)
with warnings.catch_warnings(record=True) as said, optimizer.averaged(calibration=own.split(8)):
    assert torch.equal(model.queue, queue[0]) and model.at == 5
    first, inner = model.norms[0], model.norms[1]
    torch.testing.assert_close(first.running_mean, samples.mean(0))
    torch.testing.assert_close(first.running_var, samples.var(0))
    found = everyone(model.norms[2].running_var)
    assert torch.equal(*found)
    expected = inner(nn.functional.batch_norm(samples, samples.mean(0), samples.var(0)) * first.weight + first.bias)
    assert (found[0] / expected.var(0) - 1).abs().max() < 0.3  # its first batches came while the first layer learned
assert [str(each.message).split()[0] for each in said] == ["queue"]
assert all(torch.equal(value, held[name]) for name, value in model.state_dict().items())
try:
    optimizer.evaluate(lambda model: 0.0)
except ValueError as error:
    assert "calibration" in str(error)
else:
    raise AssertionError("the average was evaluated with statistics that do not fit it")


def holding(**buffers):
    part = nn.Module()
    for name, value in buffers.items():
        part.register_buffer(name, value)
    return part


def kinds(rank):
    one = torch.ones(1)
    return nn.ModuleDict({
        "inputs": holding(mean=4 * rank * one, std=(1 + 6 * rank) * one, count=torch.tensor(5.0 + rank)),
        "codes": holding(ema_codes=torch.full((4, 3), 1.0 + rank), ema_sizes=torch.full((4,), 1.0 + rank)),
        "rest": holding(
            mask=torch.eye(2).roll(rank, 1), best=one / (1 - rank), seed=torch.tensor(2**60 + 1 + rank),
            phase=one * 1j + rank, empty=torch.tensor([]), seen=None if rank else one,
        ),
        "layer": nn.Linear(4, 1),
    })


model = kinds(rank)
with warnings.catch_warnings(record=True) as said, wrapped(model, synchronise=False).averaged():
    torch.testing.assert_close(torch.cat([model.inputs.mean, model.inputs.std]), torch.tensor([2.0, 29**0.5]))
    apart = [name for name, value in model.named_buffers() if not torch.equal(value, kinds(0).get_buffer(name))]
    assert apart == ["inputs.mean", "inputs.std"], "all others are the first worker's"
named = [str(each.message).partition(" of the model")[0] for each in said]
assert named == ["rest.seen", "codes.ema_codes, codes.ema_sizes, inputs.count, rest.best, rest.mask"], named
assert all(map(torch.equal, model.buffers(), kinds(rank).buffers()))

norm = nn.BatchNorm1d(4)
norm.running_mean += rank
models = [(nn.Sequential(nn.Linear(4, 4), holding(moving_mean=torch.ones(4) * rank)), "1.moving_mean")]
if hasattr(torch.jit, "script"):  # gone since torch 2.16
    models.append((torch.jit.script(nn.Sequential(norm)), "0.running_mean"))
for model, name in models:
    with warnings.catch_warnings(record=True) as said, wrapped(model, synchronise=False).averaged([torch.eye(4)]):
        pass
    assert str(said[-1].message).startswith(f"{name} of the model stays as pooled from the workers; calibration")
"""


@pytest.mark.long
def test_buffers_become_those_of_all_samples_or_of_one_worker(tmp_path):
    done = launched.launch(tmp_path, SHARED + BUFFERS, 2)
    assert done.returncode == 0, done.stderr


def wrapped(model, method=None):
    return DecentralizedOptimizer(torch.optim.AdamW(model.parameters()), model, method or AllReduce(1))


def test_what_a_module_notes_while_the_average_is_lent_stays():
    model = nn.Sequential(nn.Linear(2, 2), nn.BatchNorm1d(2))
    optimizer, before = wrapped(model), copy.deepcopy(model.state_dict())
    model[1].eval()
    with optimizer.averaged():
        model.best, model[0].scores = 0.9, [1.0]
        model.train()
        model(torch.randn(4, 2))
    optimizer.evaluate(lambda model: setattr(model, "best", model.best + 1) or 0.0)
    assert (model.best, model[0].scores) == (2.9, [1.0])
    assert model.training and not model[1].training
    assert all(torch.equal(value, before[name]) for name, value in model.state_dict().items())


@pytest.mark.parametrize("options", [{"flatten_optimizer_state_dict": True}, {"full_state_dict": True}, {}])
@pytest.mark.parametrize("method", [DPSGD, lambda graph: GradientTracking(DPSGD(graph))])
def test_a_state_loads_with_each_of_torchs_options(options, method):
    def stepped(model, optimizer):
        optimizer.zero_grad()
        model(torch.ones(2, 4)).square().sum().backward()
        optimizer.step()

    options = StateDictOptions(**options)
    model = nn.Sequential(nn.Linear(4, 3), nn.Linear(3, 1))
    optimizer = wrapped(model, method(line(1)))
    stepped(model, optimizer)
    kept = copy.deepcopy(get_state_dict(model, optimizer, options=options))
    stepped(model, optimizer)
    again = nn.Sequential(nn.Linear(4, 3), nn.Linear(3, 1))
    other = wrapped(again, method(line(1)))
    set_state_dict(again, other, model_state_dict=kept[0], optim_state_dict=kept[1], options=options)
    assert other.taken == 1
    stepped(again, other)
    torch.testing.assert_close(again.state_dict(), model.state_dict(), rtol=0, atol=0)


def test_a_state_loads_where_the_first_group_is_empty():
    def made():
        model = nn.Linear(4, 1)
        groups = [{"params": []}, {"params": model.parameters()}]
        return model, DecentralizedOptimizer(torch.optim.AdamW(groups), model, AllReduce(1))

    (model, optimizer), (again, other), options = made(), made(), StateDictOptions(full_state_dict=True)
    model(torch.ones(4)).backward()
    optimizer.step()
    weights, state = get_state_dict(model, optimizer, options=options)
    set_state_dict(again, other, model_state_dict=weights, optim_state_dict=state, options=options)
    assert other.taken == other.state_dict()["taken"] == 1
    assert [*map(id, other.parameters)] == [*map(id, again.parameters())]


#: A worker comes late where torch checks each operation, for which messages have a group of their own.
LATE = """
import os, time
import torch
from aldsgd import DPSGD, DecentralizedOptimizer
from aldsgd.graphs import line

torch.distributed.set_debug_level_from_env()
model = torch.nn.Linear(4, 1)
BEFORE
optimizer = DecentralizedOptimizer(torch.optim.SGD(model.parameters(), lr=0.1), model, DPSGD(line(2)), timeout=3)
optimizer.step()
if os.environ["RANK"] == "1":
    while not os.path.exists("timed_out"):
        time.sleep(0.1)
    os._exit(0)
try:
    optimizer.step()
except RuntimeError as error:
    assert "did not answer within 3 s" in str(error), error
else:
    raise AssertionError
finally:
    open("timed_out", "w").close()
"""


@pytest.mark.long
@pytest.mark.parametrize("before", ["", "torch.distributed.init_process_group('gloo')"], ids=["made here", "there"])
def test_the_time_out_holds_where_torch_looks_at_each_operation(before, tmp_path):
    done = launched.launch(tmp_path, LATE.replace("BEFORE", before), 2, TORCH_DISTRIBUTED_DEBUG="DETAIL")
    assert done.returncode == 0, done.stderr


def test_all_sites_have_the_categories_of_each(tmp_path):
    sites = {"a": ["I21", "I50"], "b": ["i21", "N17"], "c": ["I50", "E11"]}
    tables = []
    for name, codes in sites.items():
        rows = {"age": np.arange(40), "code": codes * 20, "ill": ["yes", "no", "no", "yes"] * 10}
        pd.DataFrame(rows).to_csv(tmp_path / f"{name}.csv", index=False)
        tables.append(load(f"table:{tmp_path / name}.csv", classes=("no", "yes")).table)
    told = [{"code": table.columns[1].values} for table in tables]

    def everyone(own):
        assert own in told  # no number, and no share
        return told

    first = SimpleNamespace(everyone=everyone, first=lambda _: json.dumps(asdict(tables[0])))
    table, *others = [one_table(first, own) for own in tables]
    assert others == [table] * 2 and table.columns[1].values == ("I21", "I50", "N17", "E11")
    data = load(f"table:{tmp_path / 'b'}.csv", classes=("no", "yes"), table=table)
    assert data.train_inputs[:, 1:].unique(dim=0).shape == (2, 4)
    assert {*data.train_inputs[:, 3].tolist()} == {0.0, 1.0}


#: Workers that differ, with libraries that take the processes of a group for replicas of one model.
REPLICAS = """
import torch.distributed.checkpoint as dcp
from torch.distributed.checkpoint.state_dict import get_state_dict, set_state_dict
from torchmetrics import MeanMetric


def built():
    model = nn.Sequential(nn.Linear(4, 3), nn.Linear(3, 1))
    inner = torch.optim.SGD(model.parameters(), lr=0.1, momentum=0.9)
    return model, DecentralizedOptimizer(inner, model, LocalSGD(2, tau=3))


def state_of(model, optimizer):
    return dict(zip(("model", "optimizer"), get_state_dict(model, optimizer), strict=True))


def through_a_metric(model):
    metric = MeanMetric()
    metric.update(model[1].bias)
    return metric.compute()


model, optimizer = built()
for _ in range(4):
    step(model, optimizer)
own = everyone(model[1].bias).flatten().tolist()
assert optimizer.evaluate(through_a_metric).workers == own and own[0] != own[1]

for place, options in (("shared", {}), (f"own-{rank}", {"no_dist": True})):
    dcp.save(state_of(model, optimizer), checkpoint_id=place, **options)
    again, other = built()
    dcp.load(state := state_of(again, other), checkpoint_id=place, **options)
    set_state_dict(again, other, model_state_dict=state["model"], optim_state_dict=state["optimizer"])
    torch.testing.assert_close(again.state_dict(), model.state_dict(), rtol=0, atol=0)
    torch.testing.assert_close(other.state_dict()["state"], optimizer.state_dict()["state"], rtol=0, atol=0)
    step(again, other)
    assert other.taken == 5

dcp.load({"model": again.state_dict()}, checkpoint_id="shared", no_dist=True)
assert again[1].bias.item() == own[0], "a single process gets the first worker's model"
"""


@pytest.mark.long
def test_torchmetrics_and_distributed_checkpoints_keep_the_workers_apart(tmp_path):
    pytest.importorskip("torchmetrics", reason="it comes with Lightning")
    done = launched.launch(tmp_path, SHARED + REPLICAS, 2)
    assert done.returncode == 0, done.stderr
