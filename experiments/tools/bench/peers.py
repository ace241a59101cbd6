"""Check that pairwise averaging between real processes never deadlocks.

    torchrun --nproc_per_node 4 -m experiments.tools.bench.peers

This runs AD-PSGD in real time, with one worker per process, on 200 random connected graphs. Each
graph is a random tree plus every other edge with probability 0.3. Each worker computes 10 gradients
of logistic regression on digits, with learning rate 0. The table shows the seconds taken, the
averaging requests made and declined by all processes, and the change in the sum of the models.

Target: no graph reaches the timeout of 60 s, and the sum changes only by rounding errors.

Cost: 2 minutes with 4 processes on two CPU cores.
"""

import time
from dataclasses import replace

import numpy as np
import torch

from aldsgd.data.datasets import load
from aldsgd.graphs.topology import Topology
from aldsgd.network.processes import ProcessNetwork
from aldsgd.network.world import join
from aldsgd.support.errors import ConfigError
from aldsgd.training.start_run import trainer_for
from baselines.related.adpsgd import ADPSGD
from experiments.running.command import Session, command
from experiments.running.configuration import RunConfig
from experiments.running.options import Parser, positive
from experiments.tools.bench.common import place, save

LIMIT = 60.0


def random_graph(n: int, number: int) -> Topology:
    """A random tree of n workers, and each other pair with probability 0.3."""
    draws = np.random.default_rng(number)
    edges = {(int(draws.integers(i)), i) for i in range(1, n)}
    return Topology.from_edges(n, sorted(edges | {(i, j) for j in range(n) for i in range(j) if draws.random() < 0.3}))


def main(session: Session) -> None:
    p = Parser(description=__doc__.strip())
    p.add_argument("--results", help="folder for the CSV (default: results; with fewer graphs: my_results)")
    p.add_argument("--graphs", type=positive, default=200, help="number of graphs (default: 200)")
    options = p.parse_args()
    path = place(options.results, "peers.csv", part=options.graphs < 200)
    config = RunConfig(model="logistic", batch=16, precision="float64", test_images=100)
    rows = []
    with join("cpu", LIMIT) as session.world:
        world = session.world
        if world.size < 2:
            raise ConfigError("this measures several processes; start it with torchrun --nproc_per_node 4")
        data = load("digits").subset(160 * world.size, 100)
        settings = replace(config.settings(), real=True, lr=0.0)
        for number in range(options.graphs):
            graph, hosting = random_graph(world.size, number), ProcessNetwork(world.size, world)
            run = trainer_for(ADPSGD(graph, number), config.build(data), data, settings, network=hosting)
            before, began = hosting.mean_row(run.state.x), time.perf_counter()
            run.train_epoch(0)
            seconds = time.perf_counter() - began
            moved = (hosting.mean_row(run.state.x) - before).abs().max().item() * world.size
            counts = hosting.gather(torch.tensor([1000.0 * run.stepper.asked + run.stepper.refused]))
            asked, refused = (sum(int(count) for count in part) for part in (counts // 1000, counts % 1000))
            edges = sum(map(len, graph.matchings))
            rows.append({"what": f"graph {number}", "processes": world.size, "edges": edges, "seconds": seconds,
                         "asked": asked, "refused": refused, "sum_moved": moved})  # fmt: skip
        if world.rank == 0:
            save(rows, path)
            slowest, refusals = max(row["seconds"] for row in rows), sum(row["refused"] for row in rows)
            print(f"{len(rows)} graphs, the slowest in {slowest:.2f} s; {refusals} of "
                  f"{sum(row['asked'] for row in rows)} averages refused; the sum of the models moved by "
                  f"{max(row['sum_moved'] for row in rows):.1e} at most")  # fmt: skip
    session.end(0)


if __name__ == "__main__":
    command(main)
