"""Start R processes on this machine for one job: ``python -m tests.helpers.processes JOB R FOLDER``.

The processes are forked from one that has imported torch, which is much faster than R launches. Rank 0 leaves arrays
in FOLDER. Exit codes of all ranks are written to FOLDER/codes.json.
"""

import json
import os
import signal
import socket
import subprocess
import sys
import time
import warnings
from dataclasses import dataclass, replace
from pathlib import Path

import numpy as np
import torch
from torch import nn

from aldsgd.al_dsgd import ALDSGD
from aldsgd.data.datasets import load
from aldsgd.graphs import complete, line, paper_set, ring, star
from aldsgd.graphs.links import Arcs, Broadcast, Pairs, Reduce
from aldsgd.method.algorithm import Algorithm
from aldsgd.method.codecs import Sparse
from aldsgd.method.step import Exchange, Gossip, Step
from aldsgd.network.one_process import LocalNetwork
from aldsgd.network.processes import ProcessNetwork
from aldsgd.network.world import World, join
from aldsgd.support.errors import ConfigError
from aldsgd.training.settings import Settings
from aldsgd.training.trainer import Trainer
from baselines.allreduce import AllReduce
from baselines.dpsgd import DPSGD
from experiments.running.command import command
from tests.helpers import warm
from tests.helpers.compared import CONFIGURATIONS, compared_on, trained
from tests.helpers.gpu_ranks import simulated_gpus
from tests.helpers.own_loop import own_loop
from tests.helpers.peer_jobs import peers, peers_resumed
from tests.helpers.stepping import rule, state_of, take

ROOT = Path(__file__).resolve().parents[2]


def equality(world: World, folder: Path) -> None:
    for name, config in compared_on(world.size).items():
        found = trained(config, world)
        if world.rank == 0:
            np.savez(folder / f"{name}.npz", **found)


@dataclass
class Scheduled(Algorithm):
    """Plain gossip over a schedule: a function of the step."""

    n: int
    schedule: object

    def step(self, t):
        return Step(after=Exchange(Pairs(self.schedule(t)), Gossip(0.2)))


class Everything(Algorithm):
    """No method: every kind of link in turn, on models, a row, and a number for each worker, with two centres."""

    n, centres, state = 8, 2, {"y": "row", "w": "number"}

    def begin(self, state):
        state.y.copy_(state.x)
        state.w.fill_(1.0)

    def step(self, t):
        far = tuple(((i, (i + 2 ** (t % 3)) % 8)) for i in range(8))
        groups = ((0, 1, 2, 3), (4, 5, 6, 7)) if t % 2 else (tuple(range(8)),)
        return (
            Step(after=Exchange(Arcs((far,)), Gossip(0.5), ("x", "w"))),
            Step(before=Exchange(Pairs(ring(8).matchings), Gossip(0.3), ("y",)), acting=(0, 3, 5)),
            Step(after=Exchange(Broadcast(groups, tuple(group[t % 4] for group in groups)), Gossip(0.2))),
            Step(after=Exchange(Broadcast(groups), Gossip(0.4)), losses="all"),
            Step(after=Exchange(Reduce(groups, tuple(group[t % 4] for group in groups)), Gossip(0.1), ("x", "y"))),
            Step(after=Exchange(Pairs(tuple(((i, 8),) for i in range(8))), Gossip(0.05)), losses="links"),
            Step(after=Exchange(Broadcast(((*range(8), 9),), (9,)), Gossip(0.1))),
            Step(after=Exchange(Pairs(paper_set(100, 1)[0].matchings), Gossip(0.2), ("y",), Sparse(5))),
        )[t % 8]

    def update(self, step, state, gradients, local):
        yield from super().update(step, state, gradients, local)
        kept = state.y.abs().topk(5, dim=1)
        state.y.copy_(torch.zeros_like(state.y).scatter_(1, kept.indices, state.y.gather(1, kept.indices)) + 0.0)


def sometimes(t):
    return paper_set(100, 1)[0].matchings[t % 3 : t % 3 + 2] if t % 3 else ()


def random_matchings(t):
    rng = np.random.default_rng([7, t])
    matchings = []
    for _ in range(rng.integers(0, 4)):
        order = rng.permutation(8)
        matchings.append(tuple((int(a), int(b)) for a, b in order[: 2 * rng.integers(0, 5)].reshape(-1, 2)))
    seen, kept = set(), []
    for matching in matchings:
        fresh = tuple(edge for edge in matching if tuple(sorted(edge)) not in seen)
        seen |= {tuple(sorted(edge)) for edge in fresh}
        kept.append(fresh)
    return tuple(kept)


def graph_algorithm(name: str) -> Algorithm:
    graphs = {"ring": ring(8), "line": line(8), "star": star(8), "complete": complete(8)}
    if name in graphs:
        return ALDSGD(DPSGD(graphs[name]), order="printed" if name == "complete" else "released")
    if name == "everything":
        return Everything()
    if name == "disconnected":
        return ALDSGD(DPSGD(paper_set(38.5, 3)[0], allow_disconnected=True))
    return ALDSGD(Scheduled(8, {"sometimes_none": sometimes, "random": random_matchings}[name]))


def walk(name: str, hosting: LocalNetwork) -> np.ndarray:
    """Steps toward one point per worker, with losses that make leaders change; all models (8 + c, 33) on rank 0."""
    algorithm, hosted, data = graph_algorithm(name), list(hosting.hosted), len(hosting.workers)
    rng = np.random.default_rng(0)
    start, goal = (torch.tensor(rng.normal(size=(8 + algorithm.centres, 33)))[hosted] for _ in range(2))
    models, delays = start.clone(), np.random.default_rng(hosting.rank)
    state, local = (
        state_of(algorithm, models),
        rule(models, hosting, 0.1, momentum=0.5 if name == "everything" else 0.0),
    )
    for t in range(200 if name == "random" else 60):
        hosting.step = t
        if hosting.size > 1 and delays.random() < 0.1:
            time.sleep(0.002)
        losses = (models - goal)[:data].square().sum(dim=1)
        acting = algorithm.step(t).acting
        local.acting = None if acting is None else [i for i, worker in enumerate(hosting.workers) if worker in acting]
        take(algorithm, t, hosting, models, (models - goal)[:data], 0.1, losses, state, local)
    found = [torch.cat([getattr(state, name) for name in ("x", *algorithm.state)], dim=1)]
    rows = range(8 + algorithm.centres)
    return torch.stack([hosting.bring(w, [found[0][w - hosted[0] if w in hosted else 0]])[0] for w in rows]).numpy()


def graphs(world: World, folder: Path, names: str) -> None:
    for name in names.split(","):
        models = walk(name, ProcessNetwork(8, world, graph_algorithm(name).centres))
        if world.rank == 0:
            np.save(folder / f"{name}.npy", models)


def zoo(world: World, folder: Path) -> None:
    """Every model of the zoo, its workers spread over the processes."""
    from aldsgd.workers import evaluation
    from tests.helpers import zoo

    evaluation.TEST_BATCH = 3  # so that the processes share the 20 test samples of the averaged model
    for name in zoo.MODELS:
        hosting = ProcessNetwork(zoo.WORKERS, world)
        trainer, rows = zoo.trained(name, network=hosting)
        parameters = [hosting.bring(i, [trainer.stepper.tensors(i)["x"]])[0].clone() for i in range(zoo.WORKERS)]
        if world.rank == 0:
            np.savez(folder / f"{name}.npz", parameters=torch.stack(parameters).numpy(), numbers=zoo.numbers(rows))


def unlike(world: World, folder: Path) -> None:
    """Rank 1 has something else than rank 0 before the first step, one thing after another; at last another model."""
    digits = load("digits").subset(64, 10)
    other, version = replace(digits, train_targets=digits.train_targets.flip(0)), np.__version__
    halves = [np.arange(32), np.arange(32, 64)]
    cases = {
        "other data": (other, {}, {}),
        "training samples 60": (digits.subset(60, 10), dict(split="iid"), {}),
        "other shards": (digits, dict(split=halves[::-1]), {}),
        "lr 0.2 here, 0.1 there": (digits, dict(lr=0.2), {}),
        "version of numpy '1.0'": (digits, {}, {}),
        "checkpoint_every 3 here, 2 there": (digits, {}, dict(checkpoint_every=3)),
    }
    for name, (data, changes, how) in cases.items():
        if world.rank == 0:
            data, changes, how = digits, {}, {}
        np.__version__ = "1.0.3" if world.rank and "numpy" in name else version
        settings = Settings(**dict(epochs=1, lr=0.1, split=halves) | changes)
        trainer = Trainer(DPSGD(line(2)), lambda: scaled(1), data, settings, network=ProcessNetwork(2, world))
        try:
            trainer.run(checkpoints=folder / "run", **dict(checkpoint_every=2) | how)
        except ConfigError as error:
            assert name in str(error) and "(on rank 1)" in str(error), (name, str(error))
        else:
            raise AssertionError(f"not noticed: {name}")
    hosting = ProcessNetwork(8, world)
    Trainer(DPSGD(ring(8)), lambda: scaled(world.rank + 1), digits, Settings(), network=hosting).run()


def scaled(factor: float) -> nn.Module:
    model = nn.Sequential(nn.Flatten(), nn.Linear(64, 10))
    model[1].weight.data.mul_(factor)
    return model


def lost(world: World, folder: Path, how: str, method: str) -> None:
    """Rank 2 is stopped or killed at step 5."""
    hosting = ProcessNetwork(8, world)
    algorithm = AllReduce(8) if method == "allreduce" else DPSGD(ring(8))
    models = torch.zeros(len(hosting.workers), 1000)
    for t in range(10):
        hosting.step = t
        if t == 5 and world.rank == 2:
            os.kill(os.getpid(), {"stop": signal.SIGSTOP, "kill": signal.SIGKILL}[how])
        take(algorithm, t, hosting, models, models.clone(), 0.1, torch.zeros(len(models)))


def wrong(world: World, folder: Path, when: str) -> None:
    """Rank 1 alone finds a mistake of the user: before training, or in its midst."""

    def check():
        if world.rank == 1:
            raise ConfigError("this cannot be done; do that")

    if when == "before":
        world.together(check)
    hosting = ProcessNetwork(8, world)
    models = torch.zeros(len(hosting.workers), 1000)
    for t in range(10):
        if t == 5:
            check()
        take(DPSGD(ring(8)), t, hosting, models, models.clone(), 0.1, torch.zeros(len(models)))


def uneven(world: World, folder: Path) -> None:
    world.together(lambda: ProcessNetwork(8, world))


def apart(world: World, folder: Path) -> None:
    """The processes do not get as far as this."""


JOBS = {
    "equality": equality,
    "graphs": graphs,
    "lost": lost,
    "own_loop": own_loop,
    "peers": peers,
    "peers_resumed": peers_resumed,
    "wrong": wrong,
    "uneven": uneven,
    "apart": apart,
    "zoo": zoo,
    "unlike": unlike,
}


def launch(job: str, size: int, folder: Path, limit: float = 60, **extra: str) -> subprocess.CompletedProcess:
    """Run a job in an interpreter that forks ``size`` processes, with ``extra`` in their environment."""
    return warm.run(["-m", "tests.helpers.processes", job, size, folder], ROOT, limit, **extra)


def prepare_once() -> None:
    """What every process would otherwise solve and load for itself."""
    for config in CONFIGURATIONS.values():
        load(config.dataset).subset(config.train_images, config.test_images)
        config.algorithm(5)


def free_port() -> int:
    with socket.socket() as probe:
        probe.bind(("127.0.0.1", 0))
        return probe.getsockname()[1]


def work(job: str, session, timeout: float, folder: Path, arguments: list[str]) -> None:
    if job == "simulated_gpus":  # it joins by itself
        simulated_gpus(session, timeout, folder, *arguments)
        return
    with join("cpu", timeout) as session.world:
        JOBS[job](session.world, folder, *arguments)


def main() -> None:
    (job, *arguments), size, folder = sys.argv[1].split(":"), int(sys.argv[2]), Path(sys.argv[3])
    os.environ |= {"WORLD_SIZE": str(size), "MASTER_ADDR": "127.0.0.1", "MASTER_PORT": str(free_port())}
    timeout = 4.0 if job in ("lost", "peers_resumed") or arguments[1:] == ["killed"] else 40.0
    if job == "equality":
        prepare_once()
    children = {}
    for rank in range(size):
        child = os.fork()
        if child == 0:
            os.environ["RANK"] = str(rank)
            warnings.simplefilter("ignore")
            command(lambda session: work(job, session, timeout, folder, arguments))
            sys.exit(0)
        children[child] = rank
    codes = {}
    while children:
        child, status = os.waitpid(-1, 0)
        codes[children.pop(child)] = os.waitstatus_to_exitcode(status)
        # A stopped process never ends by itself.
        if arguments[:1] == ["stop"] and list(children.values()) == [2]:
            os.kill(next(iter(children)), signal.SIGKILL)
    (folder / "codes.json").write_text(json.dumps([codes[rank] for rank in range(size)]))


if __name__ == "__main__":
    main()
