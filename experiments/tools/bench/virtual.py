"""Measure the overhead of simulating asynchronous training in virtual time.

    python -m experiments.tools.bench.virtual

It takes 2 minutes on one CPU core, and measures:
- the time per gradient of 8 workers under ADSGD with exponential computation times, compared with
  synchronous D-PSGD (combine while adapting), for cnn and mlp on digits (target: at most 1.25 times
  as long for cnn). This is the median of rounds that alternate between the two;
- the gradients per second of 512 MLP workers on a ring under ADSGD (target: at least 5,000). A
  separate, profiled epoch splits the time into gradients, mixing, the local optimizer, copies of
  models and the event queue;
- the peak number of model copies in memory, by the number of workers (target: at most 4 per
  worker).

All times are CPU times. Other programs affect them little, but still compete for caches and memory.
"""

import heapq
import statistics
import time
from collections.abc import Iterator
from contextlib import ExitStack
from dataclasses import replace
from types import SimpleNamespace
from unittest import mock

import torch

from aldsgd.asynchronous import events
from aldsgd.asynchronous.mailbox import Versions
from aldsgd.data.datasets import load
from aldsgd.data.shards import steps_per_epoch
from aldsgd.training.start_run import trainer_for
from experiments.running.command import Session, command
from experiments.running.configuration import RunConfig
from experiments.running.options import Parser, positive
from experiments.tools.bench.common import measure, place, row

BASE = RunConfig(graph="ring", lr=0.05, epochs=100, bn_images=16)
#: Of the committed table.
ROUNDS = 5


def trainer(config: RunConfig):
    """The run of a configuration on digits, which are repeated until each worker has ten batches."""
    data = load("digits")
    copies = -(-10 * config.workers * config.batch // len(data.train_inputs))
    inputs, targets = data.train_inputs, data.train_targets
    data = replace(data, train_inputs=inputs.repeat(copies, 1, 1, 1), train_targets=targets.repeat(copies))
    steps = steps_per_epoch(len(data.train_inputs), config.workers, config.batch)
    return trainer_for(config.algorithm(steps), config.build(data), data, config.settings())


def per_gradient(run, epoch: int) -> float:
    """CPU seconds of a gradient in one epoch."""
    before, began = finished(run, epoch), time.process_time()
    run.train_epoch(epoch)
    return (time.process_time() - began) / (finished(run, epoch + 1) - before)


def finished(run, epoch: int) -> int:
    """Gradients of all workers so far."""
    return sum(run.stepper.events.count) if hasattr(run.stepper, "events") else epoch * run.steps * run.algorithm.n


def shares(run, epoch: int) -> dict[str, float]:
    """Share of the CPU time of one epoch that each part of the engine takes, without what it calls of the others."""
    heap = SimpleNamespace(heappush=heapq.heappush, heappop=heapq.heappop)  # nobody else's is measured
    parts = {
        "gradients": [(run.stepper.events, "gradients")],
        "mixing": [(events.Events, "mix")],
        "the local rule": [(events.Events, "move")],
        "copies": [(events.Events, "compute"), (Versions, "new")],
        "the heap": [(events.Events, "_at"), (heap, "heappop")],
    }
    spent, stack, last = dict.fromkeys((*parts, "the rest"), 0.0), ["the rest"], [0.0]

    def charge() -> None:
        now = time.process_time()
        spent[stack[-1]] += now - last[0]
        last[0] = now

    def timed(part: str, function):
        def charged(*arguments, **named):
            charge()
            stack.append(part)
            try:
                return function(*arguments, **named)
            finally:
                charge()
                stack.pop()

        return charged

    with ExitStack() as patches:
        patches.enter_context(mock.patch.object(events, "heapq", heap))
        for part, places in parts.items():
            for owner, name in places:
                patches.enter_context(mock.patch.object(owner, name, timed(part, getattr(owner, name))))
        last[0] = time.process_time()
        run.train_epoch(epoch)
        charge()
    return {part: seconds / sum(spent.values()) for part, seconds in spent.items()}


def lines(rounds: int) -> Iterator[dict]:
    """All parts."""
    for model, bar in (("cnn", 1.25), ("mlp", None)):
        base = BASE.but(model=model)
        runs = [trainer(base.but(method="adsgd", times="exponential")), trainer(base.but(method="dpsgd_cwa"))]
        seconds: list[list[float]] = [[], []]
        for epoch in range(rounds + 1):  # the first is a warm-up
            for i in (0, 1) if epoch % 2 else (1, 0):
                seconds[i].append(per_gradient(runs[i], epoch))
        value, reference = (1e6 * statistics.median(s[1:]) for s in seconds)
        yield row(f"{model}, 8 workers, ADSGD / in steps", value, reference, bar, "us CPU a gradient")
    many = trainer(BASE.but(model="mlp", method="adsgd", times="exponential", workers=512))
    rates = [1 / per_gradient(many, epoch) for epoch in range(3)]
    yield row("mlp, 512 workers, ADSGD", statistics.median(rates[1:]), unit="gradients a CPU second")
    for part, share in shares(many, 3).items():
        yield row(f"mlp, 512 workers: {part}", share, unit="of the CPU time")
    for run, n in ((runs[0], 8), (many, 512)):
        yield row(f"rows of messages, {n} workers", run.stepper.events.versions.used, n, 4.0, "rows")


def main(session: Session) -> None:
    p = Parser(description=__doc__)
    p.add_argument("--results", help="folder for the CSV (default: results; with other rounds: my_results)")
    p.add_argument("--rounds", type=positive, default=ROUNDS, help=f"number of timings per median (default: {ROUNDS})")
    options = p.parse_args()
    path = place(options.results, "virtual.csv", part=options.rounds != ROUNDS)
    torch.set_num_threads(1)
    measure(lines(options.rounds), path)


if __name__ == "__main__":
    command(main)
