"""The optimizer for a training loop of one's own does what ``aldsgd.train`` does, and says what it cannot do."""

import copy
import re
from types import SimpleNamespace

import numpy as np
import pytest
import torch
import torch.distributed as dist
from torch import nn

from aldsgd import ALDSGD, DPSGD, AllReduce, ConfigError, DecentralizedOptimizer, Topology, own_loop
from aldsgd.graphs import line, ring
from aldsgd.method.algorithm import Algorithm
from aldsgd.network.processes import ProcessNetwork
from aldsgd.network.world import World
from baselines.related.dfedsam import DFedSAM
from baselines.related.easgd import EASGD
from baselines.related.quasi_global import QuasiGlobal
from baselines.related.wasgd import WASGD
from tests.helpers import launched, warm
from tests.helpers.listings import listing
from tests.helpers.own_loop import CASES
from tests.helpers.processes import ROOT, launch

pytestmark = pytest.mark.long

FEW = "dpsgd_cwa,aldsgd,choco"


@pytest.mark.parametrize("size, names", [(2, FEW), (4, ",".join(CASES))])
def test_equals_train_on_the_same_batches(size, names, tmp_path):
    done = launch(f"own_loop:{names}", size, tmp_path, 300)
    assert done.returncode == 0, done.stderr
    found = np.load(tmp_path / "own_loop.npz")
    assert set(found) == set(names.split(","))
    for name, (difference, sent, _) in found.items():
        assert difference < 1e-10 and sent == 0, name
    assert found["aldsgd"][2] > 1e-6  # the workers are not one model


def test_the_listing_of_the_docs_trains_under_torchrun(tmp_path):
    (tmp_path / "mine.py").write_text(listing("own_loop"))
    command = ["-m", "torch.distributed.run", "--standalone", "--nproc_per_node", "3", "mine.py"]
    done = warm.run(command, tmp_path, PYTHONPATH=str(ROOT))
    assert done.returncode == 0, done.stderr
    worst, averaged = map(float, re.fullmatch(r"worst (\S+), averaged (\S+), \S+ MB sent\n", done.stdout).groups())
    assert 0.4 < worst <= 1 and averaged > 0.8  # chance is 0.1, and the order of the samples is drawn anew each time


def test_a_killed_process_is_started_again_and_all_go_on_as_if_undisturbed(tmp_path):
    script = listing("resume")
    script = f"import torch; torch.manual_seed(0)\n{script}"  # both begin with the same model
    undisturbed, killed = tmp_path / "undisturbed", tmp_path / "killed"
    done = launched.launch(undisturbed, script, 3)
    assert done.returncode == 0, done.stderr
    done = launched.torchrun(killed, script, 3, "--max-restarts", "1", LOST="1:11")
    assert done.returncode == 0 and "exitcode: -9" in done.stderr, done.stderr
    for rank in range(3):
        expected, found = (np.load(folder / f"{rank}.npz")["mixed"] for folder in (undisturbed, killed))
        assert len(found) == len(expected) - 8  # an epoch was kept
        np.testing.assert_array_equal(found[-1], expected[-1])


AVERAGED = """
rank = float(os.environ["RANK"])
model.weight.data.fill_(rank)
with optimizer.averaged() as average:
    assert average.weight.eq(0.5).all()
assert model.weight.eq(rank).all()
"""


def test_local_steps_send_nothing_in_between(tmp_path):
    done = launched.launch(tmp_path, listing("local_steps") + AVERAGED, 2)
    assert done.returncode == 0, done.stderr
    # Five outer steps, the first with Z as well, of 21 numbers between two; and their mean in float64.
    error, *sent = re.fullmatch(r"error (\S+), (\d+) bytes sent, and (\d+) to evaluate\n", done.stdout).groups()
    assert float(error) < 0.9 and sent == [str(6 * 2 * 21 * 4), str(2 * 21 * 8)]


#: Rank 1 has MORE batches than rank 0.
SCRIPT = """
import os
import torch
from aldsgd import DPSGD, DecentralizedOptimizer
from aldsgd.graphs import line

rank = int(os.environ["RANK"])
model = torch.nn.Linear(3, 1)
optimizer = DecentralizedOptimizer(torch.optim.SGD(model.parameters(), lr=0.1), model, DPSGD(line(2)))
for inputs in torch.randn(5 + MORE * rank, 8, 3):
    optimizer.zero_grad()
    model(inputs).square().mean().backward()
    optimizer.step()
"""
EVALUATE = "optimizer.evaluate(lambda _: 0.0)"
ADVICE = "give every process as many batches, as a DistributedSampler does, or a RandomSampler with num_samples"
WAITED = "PeerError: at step {} rank {} waited for rank {}, {}; " + own_loop.GO_ON
SHORT = WAITED.format(5, 1, 0, f"but rank 0 took only 5 steps: {ADVICE}")
APART = f"ConfigError: rank 0 evaluates after 5 steps, and rank 1 {{}}; {ADVICE}, and evaluate on all"
ALL = "load states on every process, or on none"
LOADED = [
    f"ConfigError: rank 0 loads a state after 5 steps, and rank 1 takes 6; {ALL}",
    WAITED.format(5, 1, 0, f"but rank 0 loads a state: {ALL}"),
]
ALIKE = "add, freeze and thaw them on every process alike"
MORE_ALONE = """
if rank == 0: optimizer.add_param_group({"params": torch.nn.Parameter(torch.ones(1))})
optimizer.step()
"""
TRAINED = [
    f"ConfigError: rank 0 trains other parameters after 5 steps, and rank 1 takes 6; {ALIKE}",
    WAITED.format(5, 1, 0, f"but rank 0 trains other parameters: {ALIKE}"),
]


@pytest.mark.parametrize(
    "more, last, lost, said",
    [
        (1, "", "", [SHORT]),
        (1, EVALUATE, "", [APART.format("takes 6"), SHORT]),
        (0, f"if rank == 0: {EVALUATE}", "", [APART.format("has ended")]),
        (0, "", "1:3", [WAITED.format(3, 0, 1, "whose connection was lost")]),
        (1, "if rank == 0: optimizer.load_state_dict(optimizer.state_dict())", "", LOADED),
        (0, MORE_ALONE, "", TRAINED),
    ],
    ids=["uneven", "uneven before an evaluation", "evaluates alone", "killed", "loads alone", "trains more alone"],
)
def test_who_waits_in_vain_ends_with_a_sentence(more, last, lost, said, tmp_path):
    done = launched.launch(tmp_path, SCRIPT.replace("MORE", str(more)) + last, 2, LOST=lost)
    assert done.returncode, done.stderr
    assert sorted(re.findall(r"aldsgd\.[\w.]+\.((?:Peer|Config)Error: .*)$", done.stderr, re.MULTILINE)) == said


def test_a_worker_whose_model_is_lost_says_so(tmp_path):
    lost = SCRIPT.replace("MORE", "0").replace(
        "zero_grad()", "zero_grad()\n    model.weight.data[:, rank:] /= 1 - rank"
    )
    done = launched.launch(tmp_path, lost, 2)
    assert done.returncode == 0, done.stderr
    assert re.findall("Warning: (.*), so the other workers", done.stderr) == [
        "at step 1 the model of rank 1 holds values that are not finite"
    ]


#: Here a model travels while its gradient is computed, from the first forward pass of a step on.
AHEAD = """
import copy
import torch
from aldsgd import DPSGD, DecentralizedOptimizer
from aldsgd.graphs import line


def trained(disturbed):
    torch.manual_seed(0)
    model = torch.nn.Sequential(torch.nn.Linear(300, 300), torch.nn.ReLU(), torch.nn.Linear(300, 1))
    algorithm = DPSGD(line(2), form="combine_while_adapt")
    optimizer = DecentralizedOptimizer(torch.optim.SGD(model.parameters(), lr=0.1), model, algorithm)
    rank = optimizer.world.rank
    batches = torch.randn(6, 8, 300, generator=torch.Generator().manual_seed(rank))
    called = torch.compile(model, backend="eager") if disturbed else model
    for t, batch in enumerate(batches):
        if disturbed and t == 3:
            kept = copy.deepcopy((model.state_dict(), optimizer.state_dict()))
            for p in model.parameters():
                p.data.mul_(2)  # as if it had been trained on
            if rank == 0:
                model(batch).sum().backward()  # told to the neighbour, who tells nothing
            model.load_state_dict(kept[0])
            optimizer.load_state_dict(kept[1])
        if disturbed:
            other = copy.deepcopy(model)
            other(batch)
            model.eval()(batch)
            model.train()(batch)
            weights = [p.detach().clone() for p in model.parameters()]
            with torch.no_grad():
                for p in model.parameters():
                    p.add_(1)  # as where a model is tried that is not trained
                called(batch)
                for p, own in zip(model.parameters(), weights):
                    p.copy_(own)
        optimizer.zero_grad()
        called(batch).square().mean().backward()
        optimizer.step()
    if disturbed and rank == 0:
        model(batch).sum().backward()  # and then ends
    return optimizer.row


expected = trained(disturbed=False)
assert torch.equal(trained(disturbed=True), expected)
"""


def test_a_model_that_travels_ahead_is_the_one_of_its_step(tmp_path):
    done = launched.launch(tmp_path, AHEAD, 2)
    assert done.returncode == 0, done.stderr


@pytest.mark.parametrize("algorithm", [ALDSGD(DPSGD(line(2))), DPSGD(line(2)), AllReduce(2)])
@pytest.mark.filterwarnings("ignore:Synchronization debug mode is a prototype")
def test_no_step_waits_for_the_device(algorithm, gpu, monkeypatch):
    """A process whose neighbour echoes what it says, and at last sends what is no number, which nobody takes."""
    factor = 1.0

    def echo(self, sends, receives):
        for (slot, _), (row, _) in zip(receives, sends, strict=True):
            torch.mul(row, factor, out=slot)
        return []

    monkeypatch.setattr(World, "_beat", lambda self: None)
    monkeypatch.setattr(World, "compare", lambda *_: None)
    monkeypatch.setattr(World, "compare_source", lambda *_: None)
    monkeypatch.setattr(own_loop, "meet", lambda *_: World("cuda", 0, 2, store=object()))
    monkeypatch.setattr(ProcessNetwork, "_fly", echo)
    monkeypatch.setattr(dist, "all_reduce", lambda total, async_op: SimpleNamespace(wait=lambda: total.mul_(2)))
    inputs, targets = torch.randn(8, 4).to("cuda"), torch.zeros(8, dtype=torch.int64).to("cuda")
    model = nn.Linear(4, 3).to("cuda")
    sgd = torch.optim.SGD(model.parameters(), lr=0.1, momentum=0.9)
    optimizer = DecentralizedOptimizer(sgd, model, algorithm, synchronise=False)
    before = optimizer.row.clone()
    for mode in ("default", "default", "error", "error"):
        torch.cuda.set_sync_debug_mode(mode)
        factor = torch.nan if mode == "error" else 1.0
        optimizer.zero_grad()
        loss = nn.functional.cross_entropy(model(inputs), targets)
        loss.backward()
        optimizer.step(loss=None if type(algorithm) is DPSGD else loss)
    torch.cuda.set_sync_debug_mode("default")
    assert optimizer.row.isfinite().all() and not torch.equal(optimizer.row, before)


@pytest.fixture
def model():
    torch.manual_seed(0)
    return nn.Sequential(nn.Linear(4, 3), nn.BatchNorm1d(3), nn.Linear(3, 2))


def stepped(model, optimizer, steps, **how):
    inputs, targets = torch.randn(8, 4), torch.randint(2, (8,))
    for _ in range(steps):
        optimizer.zero_grad()
        loss = nn.functional.cross_entropy(model(inputs), targets)
        loss.backward()
        optimizer.step(**how)
    return torch.cat([p.detach().reshape(-1) for p in model.parameters()])


def alone(model, **options):
    return DecentralizedOptimizer(torch.optim.SGD(model.parameters(), **options), model, AllReduce(1))


def test_schedulers_change_the_rate_of_what_is_wrapped(model):
    optimizer = alone(model, lr=0.1)
    schedule = torch.optim.lr_scheduler.StepLR(optimizer, 1, gamma=0.1)
    before = stepped(model, optimizer, 1)
    schedule.step()
    assert optimizer.optimizer.param_groups[0]["lr"] == pytest.approx(0.01)
    assert not torch.equal(stepped(model, optimizer, 1), before)


def test_a_scaler_whose_gradients_overflow_skips_the_move_alone(model):
    optimizer = alone(model, lr=0.1)
    scaler = torch.amp.GradScaler("cpu", init_scale=8.0)
    inputs, targets = torch.randn(8, 4), torch.randint(2, (8,))
    start = optimizer.row.clone()
    for factor in (float("inf"), 1.0):
        optimizer.zero_grad()
        scaler.scale(factor * nn.functional.cross_entropy(model(inputs), targets)).backward()
        expected = start - 0.1 * torch.cat([p.grad.reshape(-1) for p in model.parameters()]) / scaler.get_scale()
        scaler.step(optimizer)
        scaler.update()
        torch.testing.assert_close(optimizer.row, start if factor > 1 else expected)
    assert optimizer.taken == 2


def test_goes_on_from_its_state(model):
    optimizer = alone(model, lr=0.1, momentum=0.9)
    stepped(model, optimizer, 3)
    kept, weights = copy.deepcopy((optimizer.state_dict(), model.state_dict()))
    torch.manual_seed(1)
    expected = stepped(model, optimizer, 2)
    again = alone(model, lr=0.5, momentum=0.9)
    model.load_state_dict(weights)
    again.load_state_dict(kept)
    torch.manual_seed(1)
    assert torch.equal(stepped(model, again, 2), expected) and again.taken == 5
    with pytest.raises(ConfigError, match="another optimizer"):
        again.load_state_dict(torch.optim.SGD(model.parameters()).state_dict())


@pytest.mark.filterwarnings("error")
def test_a_state_without_steps_is_for_any_model(model):
    optimizer = alone(model, lr=0.1)
    optimizer.load_state_dict(optimizer.state_dict())  # as Accelerate does
    nn.init.ones_(model[0].weight)  # as where pretrained weights are loaded then
    stepped(model, optimizer, 1)


def test_parameters_that_were_moved_still_travel(model):
    optimizer = alone(model, lr=0.1)
    for p in model.parameters():
        p.data = p.data.clone()
    stepped(model, optimizer, 1)
    assert torch.equal(optimizer.row[0, :12].view(3, 4), model[0].weight)
    model[0].weight.data.zero_()
    assert not optimizer.row[0, :12].any()
    model.double()
    with pytest.raises(ConfigError, match="moved or converted"):
        optimizer.step(loss=0.0)


def test_evaluates_workers_and_their_average(model):
    optimizer = alone(model, lr=0.1)
    stepped(model, optimizer, 2)
    batches = [torch.randn(16, 4) for _ in range(3)]
    found = optimizer.evaluate(lambda m: m(batches[0]).sum().item())
    assert found.averaged == pytest.approx(found.workers[0]) == found.mean == found.worst()
    anew = optimizer.evaluate(lambda m: m(batches[0]).sum().item(), calibration=batches)
    assert anew.workers == found.workers and anew.averaged != pytest.approx(found.averaged)
    assert model.training and optimizer.evaluate(lambda m: m(batches[0]).sum().item()) == found


@pytest.mark.parametrize(
    "algorithm, said",
    [
        (lambda: DPSGD(ring(8)), "8 workers on 1 processes"),
        (lambda: EASGD(8), "centre"),
        (lambda: ALDSGD(DPSGD(ring(8)), judge="second"), "needs batches beside"),
        (lambda: DFedSAM(DPSGD(ring(8))), "a second gradient at another model"),
    ],
)
def test_refuses_what_does_not_fit_one_worker_a_process(model, algorithm, said):
    with pytest.raises(ConfigError, match=said):
        DecentralizedOptimizer(torch.optim.SGD(model.parameters()), model, algorithm())


def test_refuses_a_model_whose_gradients_are_averaged_anyway(model):
    dist.init_process_group("gloo", store=dist.HashStore(), rank=0, world_size=1)
    try:
        optimizer, wrapped = alone(model, lr=0.1), nn.parallel.DistributedDataParallel(model)
        with pytest.raises(ConfigError, match="DistributedDataParallel averages"):
            stepped(wrapped, optimizer, 1)
    finally:
        dist.destroy_process_group()


def test_exchanges_what_is_trained_later_and_refuses_what_was_replaced(model):
    model[0].weight.requires_grad_(False)
    optimizer = alone(model, lr=0.1)
    stepped(model, optimizer, 1)
    assert optimizer.row.shape[1] == 3 + 6 + 8
    model[0].requires_grad_(True), model[2].requires_grad_(False)
    model.append(nn.Linear(2, 2))
    optimizer.add_param_group({"params": model[3].parameters(), "lr": 0.01})
    stepped(model, optimizer, 1)
    assert optimizer.row.shape[1] == sum(p.numel() for p in model.parameters())
    model[3] = nn.Linear(2, 2)
    with pytest.raises(ConfigError, match="'3.weight' of the model is no longer what this optimizer trains"):
        stepped(model, optimizer, 1)


def test_a_worker_that_skips_a_step_keeps_what_the_method_remembers(model):
    method = QuasiGlobal(DPSGD(Topology.from_edges(1, [])))
    optimizer = DecentralizedOptimizer(torch.optim.AdamW(model.parameters()), model, method)
    scaler = torch.amp.GradScaler("cpu", init_scale=8.0)
    for factor in (1.0, 1.0, float("inf")):
        before = copy.deepcopy((optimizer.state_dict(), model.state_dict()))
        optimizer.zero_grad()
        scaler.scale(factor * model(torch.ones(4, 4)).square().sum()).backward()
        scaler.step(optimizer)
        scaler.update()
    after, own = optimizer.state_dict(), before[0]["param_groups"][0]["decentralized"]
    torch.testing.assert_close(after["state"], before[0]["state"], rtol=0, atol=0)
    assert torch.equal(after["param_groups"][0]["decentralized"]["method"]["m"], own["method"]["m"])
    assert torch.equal(model[0].weight, before[1]["0.weight"]) and optimizer.taken == 3


class Twice(Algorithm):
    n = 1

    def update(self, step, state, gradients, local):
        local(2 * gradients)
        yield from step.after


def test_a_fused_optimizer_moves_along_a_direction_in_any_memory_format():
    model = nn.Conv2d(3, 4, 2).to(memory_format=torch.channels_last)
    sgd = torch.optim.SGD(model.parameters(), lr=0.1, fused=True)
    optimizer = DecentralizedOptimizer(sgd, model, Twice())
    model(torch.randn(2, 3, 4, 4)).square().sum().backward()
    expected = model.weight - 0.2 * model.weight.grad
    optimizer.step()
    torch.testing.assert_close(model.weight, expected)


def test_leaders_hear_the_loss_of_all_parts_of_a_step(model, monkeypatch):
    heard = []
    monkeypatch.setattr(own_loop, "advance", lambda *given: heard.append(given[-1].item()))
    optimizer = alone(model, lr=0.1)
    for part in (1.0, torch.tensor(2.0)):
        optimizer.observe(part)
    optimizer.step()
    optimizer.step(loss=4.0)
    assert heard == [3.0, 4.0]


@pytest.mark.parametrize("method", [lambda: WASGD(1, tau=2), lambda: ALDSGD(DPSGD(Topology(1, ())), judge="average")])
def test_methods_that_compare_losses_ask_for_them(model, method):
    """Without them some would follow rank 0 alone."""
    optimizer = DecentralizedOptimizer(torch.optim.SGD(model.parameters(), lr=0.1), model, method())
    stepped(model, optimizer, 4, loss=1.0)
    with pytest.raises(ConfigError, match=r"step\(loss=loss\)"):
        stepped(model, optimizer, 2)


def test_refuses_what_is_no_optimizer_and_model(model):
    with pytest.raises(ConfigError, match="not Sequential and SGD"):
        DecentralizedOptimizer(model, torch.optim.SGD(model.parameters()), AllReduce(1))


def test_refuses_an_optimizer_that_shares_out_the_move(model):
    kind = type("ZeroRedundancyOptimizer", (torch.optim.SGD,), {"__module__": "torch.distributed.optim"})
    with pytest.raises(ConfigError, match="ZeroRedundancyOptimizer shards .* wrap the optimizer inside it"):
        DecentralizedOptimizer(kind(model.parameters()), model, AllReduce(1))


def test_refuses_parameters_of_another_model(model):
    with pytest.raises(ConfigError, match="not the model's"):
        DecentralizedOptimizer(torch.optim.SGD(nn.Linear(2, 2).parameters()), model, AllReduce(1))


#: Parameters join and are frozen while models travel ahead: all workers agree in the end, on the mean that they had.
JOINING = """
import torch
import torch.distributed as dist
from aldsgd import DPSGD, DecentralizedOptimizer
from aldsgd.graphs import line

model = torch.nn.Sequential(torch.nn.Linear(4, 4).requires_grad_(False), torch.nn.Linear(4, 4))
algorithm = DPSGD(line(3), form="combine_while_adapt")
optimizer = DecentralizedOptimizer(torch.optim.SGD(model.parameters(), lr=0.05), model, algorithm)
draw = torch.Generator().manual_seed(optimizer.world.rank)


def everyone():
    row = torch.cat([p.detach().reshape(-1) for p in model.parameters()])
    rows = [torch.empty_like(row) for _ in range(3)]
    dist.all_gather(rows, row)
    return torch.stack(rows)


for t in range(70):
    if t == 4:
        model[0].requires_grad_(True)
    if t == 8:
        model[1].requires_grad_(False)
        model.append(torch.nn.Linear(4, 1))
        optimizer.add_param_group({"params": model[2].parameters()})
    if t == 12:
        mean = everyone().mean(0)
        for group in optimizer.param_groups:
            group["lr"] = 0.0
    optimizer.zero_grad()
    model(torch.randn(8, 4, generator=draw)).square().mean().backward()
    optimizer.step()
torch.testing.assert_close(everyone(), mean.expand(3, -1), rtol=0, atol=1e-5)
"""


def test_what_joins_or_is_frozen_is_averaged(tmp_path):
    done = launched.launch(tmp_path, JOINING, 3)
    assert done.returncode == 0, done.stderr
