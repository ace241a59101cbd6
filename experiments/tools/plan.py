"""Estimate whether more machines would speed up your training, and which method suits your model and network.

    python -m experiments.tools.plan --parameters 50M --step 0.35 --workers 4 --bandwidth 100Mb/s
    python -m experiments.tools.plan --model mine:build --dataset cifar10 ...    measure your model on this machine
    torchrun --nnodes 2 ... -m experiments.tools.plan --parameters 50M --step 0.35    measure your network

From the model size, the time per step and the network links, this estimates each method's traffic,
its share of time spent waiting, and its throughput relative to a single worker. It then recommends
a method, says how much accuracy that method lost in our recorded runs, and prints the Python code
to use it. It takes seconds.

The times come from the model in aldsgd/graphs/links.py. ``real_links`` checks that model against
emulated networks, and the last row of the table compares it with times that others measured on real
networks.
"""

import argparse
import math
import re
import sys
import time
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

from aldsgd.graphs.links import Link
from aldsgd.support.choices import FORMATS
from aldsgd.support.errors import ConfigError
from experiments.report.captions import brief
from experiments.report.cells import Cell, Table, Unit
from experiments.report.layouts import LAYOUTS, layout
from experiments.report.runs import experiment
from experiments.running.command import Session, command
from experiments.running.configuration import RunConfig
from experiments.running.options import TIMEOUT, Execution, Parser, add_wide, launched, positive
from experiments.running.run_options import named_data
from experiments.shared.step_times import errors, modelled, usual_link

#: Periods of rare exchanges that are tried, the last that of DiLoCo's paper.
PERIODS = (16, 32, 64, 125, 250, 500)
#: As much of the time may be spent waiting; and so many times faster than one worker must all be to be worth it.
WAITING, WORTH = 0.2, 1.2
#: Methods that are compared: label -> fields of the run.
Methods = Mapping[str, Mapping[str, Any]]
EVERY_STEP: Methods = {
    "all-reduce": {"method": "allreduce"},
    "D-PSGD": {"method": "dpsgd"},
    "AL-DSGD": {"method": "aldsgd", "core": "dpsgd"},
    "CHOCO-SGD": {"method": "choco"},
}
#: What a suffix stands for, in sizes and in times.
SIZES = {"": 1, "k": 10**3, "M": 10**6, "G": 10**9, "B": 10**9}
TIMES = {"": 1.0, "s": 1.0, "ms": 1e-3, "us": 1e-6}
#: Option -> how its value is written.
EXAMPLES = {
    "--parameters": "50M or 1.2B", "--step": "0.35 (seconds) or 350ms", "--latency": "1ms",
    "--bandwidth": "100Mb/s (bits) or 12.5MB/s (bytes)",
}  # fmt: skip


def quantity(text: str, suffixes: Mapping[str, float], what: str) -> float:
    """A number with a suffix, or a whole one with commas between thousands, as this command prints it. Raises
    ConfigError for anything else."""
    text = text.replace(",", "") if re.fullmatch(r"\s*\d{1,3}(,\d{3})+\s*", text) and suffixes is SIZES else text
    found = re.fullmatch(r"\s*(\d*\.?\d+(?:e[-+]?\d+)?|\d+\.)\s*([a-zA-Z]*)\s*", text.replace("_", ""))
    if not found or found[2] not in suffixes or not 0 < float(found[1]) < math.inf:
        raise ConfigError(f"{what} {text!r} cannot be read; write a number above zero, such as {EXAMPLES[what]}")
    return float(found[1]) * suffixes[found[2]]


def bandwidth(text: str) -> float:
    """Bytes a second. Raises ConfigError where it is not said whether bits or bytes are meant."""
    found = re.fullmatch(r"([\d.e+-]+\s*[kMG]?)\s*(b|[bB]it|B|[bB]yte)s?\s*(?:/\s*s|ps)", text.strip())
    if not found:
        raise ConfigError(
            f"--bandwidth {text!r} can be bits or bytes, or cannot be read; write {EXAMPLES['--bandwidth']}"
        )
    return quantity(found[1], SIZES, "--bandwidth") / (8 if found[2] in ("b", "bit", "Bit") else 1)


def rare(tau: int) -> Methods:
    """What exchanges every ``tau`` steps."""
    return {
        f"local SGD, every {tau} steps": {"method": "local_sgd", "tau": tau},
        f"DiLoCo, every {tau} steps": {"method": "diloco", "tau": tau},
    }


@dataclass(frozen=True)
class Planned:
    """What a method comes to: bytes that a worker sends a step, and seconds of a step in the long run."""

    label: str
    changes: Mapping[str, Any]
    sent: float
    seconds: float
    step: float
    workers: int

    @property
    def waiting(self) -> float:
        """The share of the time in which workers wait."""
        return max(0.0, 1 - self.step / self.seconds)

    @property
    def speedup(self) -> float:
        """How many times as many samples as one worker alone all get through."""
        return self.workers * self.step / self.seconds


def graph_of(workers: int) -> str:
    """The sparsest usual graph of so many workers."""
    return "ring" if workers > 2 else "line"


def planned(methods: Methods, parameters: int, step: float, links: Sequence[Link]) -> list[Planned]:
    """The modelled costs of each method. step: seconds of a gradient. links: of each worker."""
    n, found = len(links), []
    for label, changes in methods.items():
        config, period = RunConfig(workers=n, graph=graph_of(n)).but(**changes), changes.get("tau", 64)
        sent, seconds = modelled(config.algorithm(period), period, parameters, step, links)
        found.append(Planned(label, changes, sent / n, seconds, step, n))
    return found


def advised(parameters: int, step: float, links: Sequence[Link]) -> tuple[list[Planned], Planned | None]:
    """Every method that is compared, and the one to take; None where one worker alone is as good.

    Taken is what exchanges at every step, all-reduce first, if workers then wait for no more than ``WAITING`` of the
    time; else DiLoCo with the shortest period that keeps to it, or the longest that there is.
    """
    found = planned(EVERY_STEP, parameters, step, links)
    often = next((one for one in found[:2] if one.waiting <= WAITING), None)
    for tau in PERIODS:
        seldom = planned(rare(tau), parameters, step, links)
        best = often or seldom[-1]
        if best.waiting <= WAITING:
            break
    return found + seldom, best if best.speedup >= WORTH else None


def links_of(options: argparse.Namespace, workers: int) -> list[Link]:
    """The link of each worker, as typed. Raises ConfigError for a slow link of no worker."""
    if options.bandwidth is None:
        raise ConfigError("--bandwidth is missing, such as 100Mb/s; torchrun measures it between its processes")
    speed = bandwidth(options.bandwidth)
    latency = quantity(options.latency, TIMES, "--latency") if options.latency else usual_link(speed).latency
    links = [Link(latency, speed)] * workers
    for text in options.slow_link or ():
        worker, _, slower = text.partition("=")
        if not (worker.isdecimal() and int(worker) < workers):
            raise ConfigError(f"--slow-link {text!r} names no worker of 0 to {workers - 1}; write 2=10Mb/s")
        links[int(worker)] = Link(latency, bandwidth(slower))
    return links


def measured_links(timeout: float) -> list[Link]:
    """The link of each process of this job: what it sends to the next while it receives from the one before."""
    import torch
    import torch.distributed as dist

    from aldsgd.network.world import join

    with join("cpu", timeout) as world:

        def seconds(numbers: int) -> torch.Tensor:
            """Of each process, for a message of so many numbers."""
            sent, received = torch.zeros(numbers), torch.empty(numbers)
            dist.barrier()
            started = time.perf_counter()
            works = [
                dist.isend(sent, (world.rank + 1) % world.size),
                dist.irecv(received, (world.rank - 1) % world.size),
            ]
            for work in works:
                work.wait()
            taken = torch.zeros(world.size, dtype=torch.float64)
            taken[world.rank] = time.perf_counter() - started
            dist.all_reduce(taken)
            return taken

        latency = torch.stack([seconds(1) for _ in range(10)]).median(0).values
        numbers = 2**14
        while (taken := seconds(numbers)).max() < LONG_ENOUGH and numbers < 2**28:
            numbers *= 4
    speeds = (4 * numbers / (taken - latency).clamp(min=1e-9)).tolist()
    # A process whose neighbour is slow is not slow itself: the better of its two links.
    return [Link(float(latency[i]), max(speeds[i], speeds[i - 1])) for i in range(len(speeds))]


def told_links(links: Sequence[Link]) -> str:
    """Speed and latency of links, from the least to the most, in units that the options take."""

    def span(values: list[float]) -> str:
        return " to ".join(dict.fromkeys(f"{value:.3g}" for value in (min(values), max(values))))

    speed, latency = span([8e-6 * link.bandwidth for link in links]), span([1e3 * link.latency for link in links])
    return f"{speed} Mb/s, latency {latency} ms"


#: Seconds that a message takes from which its speed can be read.
LONG_ENOUGH = 0.2


def measured_step(options: argparse.Namespace) -> tuple[int, float]:
    """(parameters, seconds of a step) of the model that the options name, trained for a moment on this machine."""
    from experiments.running.one_run import prepare

    dataset = named_data(options) or options.dataset or "digits"
    config = RunConfig(dataset=dataset, model=options.model, batch=options.batch, workers=1, method="single")
    few = dict(train_images=8 * options.batch, test_images=8 * options.batch, epochs=2, lr=0.0)
    trainer = prepare(config.but(**few), Execution(data=options.data, quiet=True))
    rows = [row for row in trainer.run().rows if row.get("seconds_compute") is not None]
    first, last = (row["seconds_compute"] for row in (rows[0], rows[-1]))
    return trainer.workers.parameters.shape[1], (last - first) / trainer.steps


def lines_of(best: Planned) -> list[str]:
    """The lines of Python that take the advice."""
    n, graph, tau = best.workers, graph_of(best.workers), best.changes.get("tau")
    calls = {"allreduce": f"AllReduce({n})", "dpsgd": f"DPSGD({graph}({n}))", "diloco": f"DiLoCo({n}, tau={tau})"}
    made = calls[best.changes["method"]]
    return [
        "# A script outside the checkout finds the package by PYTHONPATH or after pip install.",
        f"from aldsgd import {', '.join(sorted([made.partition('(')[0], 'DecentralizedOptimizer']))}",
        *[f"from aldsgd.graphs import {graph}"] * (graph in made),
        f"optimizer = DecentralizedOptimizer(optimizer, model, {made})",
    ]


def advice(best: Planned | None, found: Sequence[Planned]) -> str:
    """Whether it pays, what to take, and what the choice costs in accuracy where our records say it."""
    most = best or max(found, key=lambda one: one.speedup)
    pays = (
        f"{'A' if best else 'No'} second machine pays here: with {most.label} all {most.workers} workers "
        f"together get through {most.speedup:.2g} times as many samples as one alone."
    )
    if best is None:
        return pays
    said = f"{pays} Take {best.label}: workers wait {best.waiting:.0%} of the time"
    if best.label != found[0].label:
        said += f", with {found[0].label} {found[0].waiting:.0%}"
    if best.label == "all-reduce":
        said += "; PyTorch's DistributedDataParallel, which averages gradients, does as well"
    return f"{said}.{recorded_cost(best)}"


#: Method -> the experiment in which it stands beside all-reduce after as many epochs, and its labels there.
BESIDE = {
    "dpsgd": ("final_accuracy", "D-PSGD, own rate", "all-reduce, own rate"),
    "diloco": ("local_steps", "DiLoCo, tau = 16", "all-reduce"),
}


def recorded_cost(best: Planned) -> str:
    """How far a method ended from all-reduce in the recorded runs, as a sentence; "" where nothing is recorded."""
    name, *labels = BESIDE.get(best.changes["method"], ("",))
    runs = experiment(Path("results"), name) if name else None
    if not runs:
        return ""
    own, reference = (runs.select(label=label) for label in labels)
    if not (own and reference):
        return ""
    difference = Unit.of(runs).gain(own.less(reference, "mean"))
    said = (
        f" After as many epochs {own[0].label} ended {difference} points from all-reduce in our runs ({brief([own])})."
    )
    return said if best.changes.get("tau") in (None, 16) else f"{said} Of longer periods nothing is recorded."


def compared(found: Sequence[Planned], best: Planned | None) -> Table:
    """A row for each method, and DiLoCo's again with the largest error that the model is known to have made."""
    said, shown = advice(best, found), list(found)
    if ratios := [ratio for _, ratio in errors()]:
        diloco, error = found[-1], max(ratios)
        shown.append(replace(diloco, label=f"the same, {error - 1:.0%} longer", seconds=diloco.seconds * error))
        said += f" Last row: the model's largest error in {len(ratios)} runs of DiLoCo that others timed on real links."
    rows = [
        {
            "method": one.label,
            "MB a worker sends a step": Cell(one.sent / 1e6, "{:.3g}".format),
            "seconds a step": Cell(one.seconds, "{:.3g}".format),
            "waiting": Cell(one.waiting, "{:.0%}".format),
            "times one worker": Cell(one.speedup, "{:.2f}".format),
        }
        for one in shown
    ]
    return Table.of(said, rows)


def main(session: Session) -> None:
    p = Parser(description=__doc__)
    p.add_argument("--parameters", metavar="NUMBER", help="number of parameters, such as 50M or 1.2B")
    p.add_argument("--step", metavar="TIME", help="time per step without communication, such as 0.35 or 350ms")
    p.add_argument("--model", help="measure size and step time on this model, named as in experiments.run")
    p.add_argument("--dataset", help="dataset for --model (default: digits)")
    p.add_argument("--data", metavar="DIR", help="folder of the datasets, or any value of --dataset")
    p.add_argument("--batch", type=int, default=16, help="batch size per worker (default: 16)")
    p.add_argument("--workers", type=positive, help="number of workers (default: the processes of torchrun)")
    p.add_argument(
        "--bandwidth", metavar="SPEED", help="bandwidth of a worker's link in each direction: 100Mb/s, 12.5MB/s"
    )
    p.add_argument("--latency", metavar="TIME",
                   help="latency per message (default: 1ms, or 10us at 10 Gb/s and above)")  # fmt: skip
    p.add_argument(
        "--slow-link", nargs="+", metavar="WORKER=SPEED", help="a different bandwidth for one worker, such as 2=10Mb/s"
    )
    p.add_argument("--timeout", type=float, default=TIMEOUT, help="seconds to wait for another process of torchrun")
    p.add_argument("--format", choices=FORMATS, help="how to print the table (default: markdown)")
    add_wide(p)
    options = p.parse_args()
    if (options.model is None) == (options.parameters is None or options.step is None):
        raise ConfigError("give --parameters and --step, or --model to measure both")
    workers = options.workers or launched()
    if workers < 2:
        raise ConfigError("--workers is missing, or below 2: give the number of workers")
    if options.bandwidth is None and launched() > 1:
        if workers != launched() or options.slow_link or options.latency:
            raise ConfigError(
                f"the links between {launched()} processes are measured, without --workers, --slow-link and --latency; "
                "leave these out, or add --bandwidth"
            )
        links = measured_links(options.timeout)
        print(f"measured between the processes: {told_links(links)}", file=sys.stderr if options.format else sys.stdout)
    else:
        links = links_of(options, workers)
    parameters, step = measured_step(options) if options.model else (0, 0.0)
    if options.parameters:
        parameters = round(quantity(options.parameters, SIZES, "--parameters"))
    if options.step:
        step = quantity(options.step, TIMES, "--step")
    if options.model:
        measured = {f"{parameters:,} parameters": options.parameters, f"{step:.3g} s a step": options.step}
        told = ", ".join(what for what, given in measured.items() if not given)
        print(f"measured here: {told}", file=sys.stderr if options.format else sys.stdout)
    found, best = advised(parameters, step, links)
    print(LAYOUTS[options.format or layout(options.wide)](compared(found, best)))
    if options.format is None and best:
        print("\n" + "\n".join(lines_of(best)))


if __name__ == "__main__":
    command(main)
