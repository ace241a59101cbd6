"""What the processes of tests/helpers/processes.py do for test_peers.py: asynchronous methods in real time."""

import os
import signal
import time
from dataclasses import replace
from pathlib import Path

import numpy as np

from aldsgd.data.datasets import load
from aldsgd.graphs.topology import Topology
from aldsgd.network.processes import ProcessNetwork
from aldsgd.network.world import World
from aldsgd.training.start_run import trainer_for
from baselines.related.adpsgd import ADPSGD
from baselines.related.async_server import AsynchronousServer
from experiments.running.configuration import RunConfig
from tests.helpers.crashing import crash

BASE = RunConfig(model="logistic", batch=16, precision="float64", train_images=640, test_images=100)


def peers(world: World, folder: Path, method: str, killed: str = "") -> None:
    """Real asynchrony on random connected graphs, one worker a process; killed: rank 2 is, at its fifth gradient."""
    found = []
    for seed in range(1 if killed else 3):
        draws = np.random.default_rng(seed)
        edges = {(int(draws.integers(i)), i) for i in range(1, world.size)}
        edges |= {(i, j) for j in range(world.size) for i in range(j) if draws.random() < 0.3}
        graph = Topology.from_edges(world.size, sorted(edges))
        algorithm = ADPSGD(graph, seed) if method == "pairs" else AsynchronousServer(world.size)
        config, hosting = BASE, ProcessNetwork(world.size, world, algorithm.centres)
        settings = replace(config.settings(), real=True, lr=0.0 if method == "pairs" else 0.5, epochs=2)
        data = load(config.dataset).subset(config.train_images, config.test_images)
        trainer = trainer_for(algorithm, config.build(data), data, settings, network=hosting)
        if killed and world.rank == 2:
            compute = trainer.workers.compute_gradients

            def deadly(inputs, targets, step, compute=compute):
                if step == 4:
                    os.kill(os.getpid(), signal.SIGKILL)
                return compute(inputs, targets, step)

            trainer.workers.compute_gradients = deadly
        before = hosting.mean_row(trainer.state.x[:1])
        rows = trainer.run().rows
        drift = (hosting.mean_row(trainer.state.x[:1]) - before).abs().max().item()
        if world.rank == 0:
            last = [rows[-1][name] for name in ("consensus_distance", "train_loss", "logical_bytes")]
            found.append([drift, trainer.stepper.asked, trainer.stepper.refused, *last])
    if world.rank == 0:
        np.save(folder / f"peers_{method}.npy", np.array(found, dtype=float))


def momentum(stepper) -> np.ndarray:
    """That of the server, where it lives."""
    return stepper.tensors(stepper.algorithm.n)["optimizer.momentum_buffer"].numpy().copy()


def peers_resumed(world: World, folder: Path) -> None:
    """A server whose learning rate is zero from the second epoch on, cut off after two of three: its losses, and its
    momentum before and after."""
    data = load(BASE.dataset).subset(BASE.train_images, BASE.test_images)
    settings = replace(BASE.settings(), real=True, lr=0.5, momentum=0.9, lr_drops=((1, 0.0),), epochs=3)

    def trainer():
        algorithm = AsynchronousServer(world.size)
        hosting = ProcessNetwork(world.size, world, algorithm.centres)
        return trainer_for(algorithm, BASE.build(data), data, settings, network=hosting)

    slow = trainer()
    compute, late = slow.workers.compute_gradients, world.timeout + 1

    def once_slow(inputs, targets, step):
        if step == 2 and world.rank == 0:  # for longer than the timeout nobody asks the server anything
            time.sleep(late)
        return compute(inputs, targets, step)

    slow.workers.compute_gradients = once_slow
    crash(slow, folder / "run", 2)
    again = trainer()
    restore, kept = again.stepper.restore_rules, []
    again.stepper.restore_rules = lambda *saved: restore(*saved) or kept.append(momentum(again.stepper))
    rows = again.run(checkpoints=folder / "run").rows
    if world.rank == world.size - 1:
        np.save(folder / "momentum.npy", np.stack([momentum(slow.stepper), *kept]))
    if world.rank == 0:
        np.save(folder / "peers_resumed.npy", [row["test_loss"] for row in rows if row["worker"] == world.size])
