"""Measure communication between processes on one machine, compared with plain PyTorch and decent-dp.

    python -m experiments.tools.bench --network

Run it on two idle CPU cores. Each process uses one thread. It takes about 5 minutes (2 with
--quick). The comparison with decent-dp needs ``pip install decent-dp``. It measures:
- an exchange over one edge in both directions, compared with a bare isend and irecv of the same
  bytes (target: at most 1.15 times as long, for 11.2 M and 23.5 M parameters) and with pickled
  objects;
- a training step of D-PSGD on a ring compared with decent-dp, and of all-reduce compared with
  DistributedDataParallel, with the same model, batches, processes and final loss (target: at most
  1.05 times as long);
- 8 workers in one process, compared with 8 processes.

--own-loop measures the training step on two processes with ``DecentralizedOptimizer`` in a plain
training loop (target: no slower than DistributedDataParallel). Each time is the median of at least
5 repeats, which alternate between the candidates.
"""

import argparse
import importlib.util
import warnings
from collections.abc import Callable, Iterable, Iterator

import torch
import torch.distributed as dist
from torch import nn
from torch.nn.functional import cross_entropy

from aldsgd.graphs import line, ring
from aldsgd.graphs.links import Pairs
from aldsgd.method.algorithm import Algorithm
from aldsgd.method.step import Exchange, Gossip, Step
from aldsgd.network.one_process import LocalNetwork
from aldsgd.network.processes import ProcessNetwork
from aldsgd.network.world import World
from aldsgd.own_loop import DecentralizedOptimizer
from aldsgd.support.errors import ConfigError
from aldsgd.training.settings import Settings
from aldsgd.workers.virtual_workers import initial_model
from baselines.allreduce import AllReduce
from baselines.dpsgd import DPSGD
from experiments.tools.bench.common import Steps, batches, measure, medians, model_of, place, row
from experiments.tools.bench.ranks import on_ranks

LR, DECAY = 0.01, 5e-4
PROCESSES = 4
STEPS = {False: 10, True: 5}
# Rounding grows fiftyfold a step in a fresh narrow ResNet-50; after these steps two runs of one method still agree.
COMPARED = 3
SIZES = {11_200_000: 1.15, 23_500_000: 1.15, 545_930: None}
MODELS = {"narrow ResNet-50 (0.55 M)": "resnet50_narrow", "MLP (11.0 M)": "wide_mlp"}


def built(name: str) -> nn.Module:
    """A model; "wide_mlp" has 11.0 M parameters and little arithmetic, so that the exchange shows."""
    if name != "wide_mlp":
        return model_of(name)
    return nn.Sequential(
        nn.Flatten(), nn.Linear(3072, 2816), nn.ReLU(), nn.Linear(2816, 800), nn.ReLU(), nn.Linear(800, 10)
    )


class OnePeerRing(Algorithm):
    """The ring of decent-dp: one matching a step, in turn, W = 1/2 and 1/2, mixed while the gradient is computed."""

    def __init__(self, n: int):
        matchings = ring(n).matchings if n > 2 else 2 * line(n).matchings
        self.n, self.halves = n, [Step(before=Exchange(Pairs((half,)), Gossip(0.5))) for half in matchings]

    def step(self, t):
        # decent-dp counts its second step twice.
        return self.halves[(t + (t > 1)) % 2]


def ours(model: str, algorithm: Algorithm, world: World) -> Steps:
    """Steps of this repository, as the trainer takes them."""
    network = ProcessNetwork(algorithm.n, world) if world.size > 1 else LocalNetwork(algorithm.n)
    images, labels = (part[list(network.workers)] for part in batches(algorithm.n))
    settings = Settings(lr=LR, weight_decay=DECAY)
    return Steps(lambda: built(model), algorithm, images, labels, settings, network, start="same", engine="loop")


class Plain:
    """A plain training loop: of a module that is ``wrap``ped, and with what ``optimizer`` makes of it where the wrapper
    does not step in its backward hooks, as decent-dp does."""

    def __init__(
        self,
        model: str,
        world: World,
        wrap: Callable[[nn.Module], nn.Module] = lambda module: module,
        optimizer: Callable[[nn.Module], torch.optim.Optimizer] = lambda module: None,
    ):
        module = initial_model(lambda: built(model), 0, 0)
        self.module, self.optimizer = wrap(module), optimizer(module)
        self.images, self.labels = (part[world.rank] for part in batches(world.size))

    def __call__(self) -> float:
        if self.optimizer:
            self.optimizer.zero_grad()
        loss = cross_entropy(self.module(self.images), self.labels)
        loss.backward()
        if self.optimizer:
            self.optimizer.step()
        return loss.item()


def sgd(module: nn.Module) -> torch.optim.Optimizer:
    return torch.optim.SGD(module.parameters(), lr=LR, weight_decay=DECAY)


def own_loop(model: str, algorithm: Algorithm, world: World) -> Plain:
    """Steps of this repository in a loop of one's own."""
    return Plain(model, world, optimizer=lambda module: DecentralizedOptimizer(sgd(module), module, algorithm))


def decent_dp(module: nn.Module) -> nn.Module:
    from decent_dp.ddp import DecentralizedDataParallel

    def optimizer(named):
        return torch.optim.SGD([parameter for _, parameter in named], lr=LR, weight_decay=DECAY)

    return DecentralizedDataParallel(module, optimizer, topology="ring", _local_world_size=dist.get_world_size())


def distributed_data_parallel(module: nn.Module) -> nn.Module:
    with warnings.catch_warnings():
        warnings.simplefilter("ignore", FutureWarning)  # newer versions of PyTorch rename the argument
        # Running statistics are not sent by the others either.
        return nn.parallel.DistributedDataParallel(module, broadcast_buffers=False)


def transfer(world: World, repeats: int) -> list[dict]:
    """One edge, both ways, between two processes."""
    found, network = [], ProcessNetwork(2, world)
    hood, peer = network.neighbourhood(Pairs((((0, 1),),))), 1 - world.rank
    for size, bar in SIZES.items():
        mine, theirs = torch.randn(1, size), torch.empty(size)
        (crossing,) = hood.crossings

        def sent(mine=mine, crossing=crossing):
            network._wait(network._send(crossing, mine, network._buffer("receive", 1, mine)))

        def mixed(mine=mine):
            network.mix(mine, hood.gossip(0.5), hood)

        def bare(mine=mine, theirs=theirs):
            works = [dist.isend(mine[0], peer), dist.irecv(theirs, peer)]
            for work in works:
                work.wait()

        def pickled(mine=mine):
            incoming = [None]
            for sender in (0, 1):
                if sender == world.rank:
                    dist.send_object_list([mine[0]], peer)
                else:
                    dist.recv_object_list(incoming, peer)

        seconds = medians({"ours": sent, "mixed": mixed, "bare": bare, "pickled": pickled}, repeats, dist.barrier)
        name = f"{size / 1e6:.2f} M float32"
        found += [
            row(f"edge both ways, {name} / bare isend, irecv", seconds["ours"], seconds["bare"], bar),
            row(f"edge and mixing, {name} / bare", seconds["mixed"], seconds["bare"]),
            row(f"send_object_list, {name} / bare", seconds["pickled"], seconds["bare"]),
        ]
    return found


def steps(world: World, repeats: int, count: int, ours: Callable) -> list[tuple[dict, list[float], list[float]]]:
    """Training steps of ``ours`` beside decent-dp and DistributedDataParallel, timed ``count`` at a time: the row of
    each pair, and the losses of both after the first steps and at the end."""
    found, n = [], world.size
    pairs = {
        "ring D-PSGD / decent-dp": (OnePeerRing, (decent_dp,), 1.05),
        "all-reduce / DDP": (AllReduce, (distributed_data_parallel, sgd), 1.0 if ours is own_loop else 1.05),
    }
    if importlib.util.find_spec("decent_dp") is None:
        if world.rank == 0:
            print(
                "decent-dp is not installed, its rows are left out; install it with: pip install decent-dp", flush=True
            )
        del pairs["ring D-PSGD / decent-dp"]
    for model_name, model in MODELS.items():
        for name, (method, theirs, bar) in pairs.items():
            runners = {"ours": ours(model, method(n), world), "theirs": Plain(model, world, *theirs)}
            first = losses_after(COMPARED, runners.values())
            seconds = medians(runners, repeats, dist.barrier, count)
            timed = row(f"step, {name}, {model_name}", seconds["ours"], seconds["theirs"], bar)
            found.append((timed, first, losses_after(count, runners.values())))
    return found


def losses_after(count: int, runners: Iterable[Callable[[], float]]) -> list[float]:
    """The loss of each after so many further steps, mean over the processes."""
    losses = torch.tensor([[step() for _ in range(count)][-1] for step in runners])
    dist.all_reduce(losses)
    return (losses / dist.get_world_size()).tolist()


def hosting(world: World, repeats: int, count: int) -> dict[str, float]:
    """Model -> seconds of a step of 8 workers on the 8-ring, in this world's processes."""
    found, together = {}, dist.barrier if world.size > 1 else lambda: None
    for name, model in MODELS.items():
        found |= medians({name: ours(model, DPSGD(ring(8)), world)}, repeats, together, count)
    return found


def compared(size: int, repeats: int, count: int, ours: Callable) -> Iterator[dict]:
    """The rows of ``steps`` on so many processes. Raises ConfigError where the two sides have other losses."""
    for timed, (own, theirs), final in on_ranks(size, steps, repeats, count, ours):
        yield timed
        what = timed["what"]
        print(f"loss after {COMPARED} steps, {what.removeprefix('step, ')}: {own:.6f} / {theirs:.6f}", flush=True)
        print("final loss: {:.4f} / {:.4f}".format(*final), flush=True)
        if abs(own - theirs) > 1e-3 * abs(theirs):
            raise ConfigError(f"{what}: the two do not compute the same, so their times do not compare")


def lines(repeats: int, count: int) -> Iterator[dict]:
    """All parts."""
    yield from on_ranks(2, transfer, repeats)
    yield from compared(PROCESSES, repeats, count, ours)
    one, many = on_ranks(1, hosting, repeats, count, threads=2), on_ranks(8, hosting, repeats, count)
    for name in one:
        yield row(f"8 workers, one process / 8 processes, {name}", one[name], many[name])


def run(options: argparse.Namespace) -> None:
    """Print the table and write ``bench/network.csv``. ``options``: repeats, results, quick, and own_loop: nothing but
    steps of a plain loop, into ``bench/own_loop.csv``."""
    path = place(options.results, "own_loop.csv" if options.own_loop else "network.csv")
    timing = options.repeats, STEPS[options.quick]
    measure(compared(2, *timing, own_loop) if options.own_loop else lines(*timing), path)
