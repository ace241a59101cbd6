"""A training loop of one's own in several processes, beside ``aldsgd.train`` on the same batches."""

from functools import partial
from pathlib import Path

import numpy as np
import torch
from torch import nn

from aldsgd.data.datasets import load
from aldsgd.network.world import World
from aldsgd.own_loop import DecentralizedOptimizer
from aldsgd.training.gradients import batch_of
from aldsgd.training.trainer import Trainer
from aldsgd.workers.virtual_workers import initial_model
from experiments.running.configuration import RunConfig

STEPS = 20
BASE = RunConfig(model="mlp", precision="float64", lr=0.05, weight_decay=0.0, start="same", batch=8, epochs=1)
SGD, ADAMW = torch.optim.SGD, partial(torch.optim.AdamW, weight_decay=0.1)
#: Name -> (run, what makes the optimizer in one's own loop).
CASES = {
    "dpsgd": (BASE.but(method="dpsgd"), SGD),
    "dpsgd_cwa": (BASE.but(method="dpsgd_cwa"), SGD),
    "matcha": (BASE.but(method="matcha"), SGD),
    "aldsgd": (BASE.but(method="aldsgd"), SGD),
    "aldsgd_printed": (BASE.but(method="aldsgd", order="printed", force_scale="lr"), SGD),
    "one_peer": (BASE.but(method="dpsgd", graph="one_peer"), SGD),
    "gradient_tracking": (BASE.but(method="gt"), SGD),
    "lsgd": (BASE.but(method="lsgd", tau=2), SGD),
    "choco": (BASE.but(method="choco"), SGD),
    "exact_diffusion": (BASE.but(method="edm"), SGD),  # corrects the model between its move and the exchange
    "gasloc": (BASE.but(method="gasloc", tau=3, graph="matching"), SGD),
    "demo": (BASE.but(method="demo", lr=0.005), SGD),
    "mgrawa": (BASE.but(method="mgrawa", tau=3), SGD),
    "allreduce": (BASE.but(method="allreduce"), SGD),
    "momentum": (BASE.but(method="aldsgd", momentum=0.9, nesterov=True), partial(SGD, momentum=0.9, nesterov=True)),
    "adamw": (BASE.but(method="aldsgd", optimizer="adamw", lr=0.01, weight_decay=0.1), ADAMW),
}


def trainer_of(config: RunConfig) -> Trainer:
    data = load("digits").subset(config.workers * config.batch * STEPS, 50)
    return Trainer(config.algorithm(STEPS), config.build(data), data, config.settings())


def own_loop(world: World, folder: Path, names: str) -> None:
    """For each case rank 0 leaves the largest difference between both ways, that of the bytes sent, and that between
    workers."""
    found = {}
    for name in names.split(","):
        config, optimizer = CASES[name]
        graph = config.graph if config.graph == "one_peer" else "ring" if world.size > 2 else "line"
        config = config.but(workers=world.size, graph=graph)
        trainer = trainer_of(config)
        model = initial_model(config.build(trainer.data), config.seed, world.rank).double()  # rank 0's is for all
        own = DecentralizedOptimizer(optimizer(model.parameters(), lr=config.lr), model, trainer.algorithm)
        index = trainer.batches.epoch(0, [world.rank]).index[0]
        for batch in index:
            inputs, targets = batch_of(trainer.data, torch.float64, batch[None])
            own.zero_grad()
            loss = nn.functional.cross_entropy(model(inputs[0]), targets[0])
            loss.backward()
            own.step(loss=loss)
        everyone = [own.network.bring(worker, [own.row[0]])[0].clone() for worker in range(world.size)]
        if world.rank == 0:
            trainer = trainer_of(config)
            trainer.train_epoch(0)
            found[name] = [
                (torch.stack(everyone) - trainer.workers.parameters).abs().max().item(),
                own.meter.bytes - trainer.stepper.meter.bytes,
                (torch.stack(everyone) - everyone[0]).abs().max().item(),
            ]
    if world.rank == 0:
        np.savez(folder / "own_loop.npz", **found)
