"""The modelled time of a training step on given network links, and the model's known error."""

import csv
from collections.abc import Sequence
from pathlib import Path

from aldsgd.graphs.links import Link
from aldsgd.method.algorithm import Algorithm
from aldsgd.method.iteration import widths
from aldsgd.method.step import Meter
from aldsgd.network.clocks import Clock, ComputeTimes, SynchronousClock
from experiments.running.configuration import RunConfig

#: Times of DiLoCo that others measured; its head says who.
MEASURED = Path(__file__).resolve().parents[2] / "results" / "reported" / "diloco_measured.csv"


def waiting_clock(
    algorithm: Algorithm, parameters: int, step: float, links: Sequence[Link], size: int = 4
) -> SynchronousClock:
    """The clock of workers that are equally fast and wait for one another, with the meter of what they send; arguments
    as for ``planned``. size: bytes of a number."""
    meter = Meter({name: (width, size) for name, width in widths(algorithm, parameters).items()}, algorithm.n, links[0])
    times = ComputeTimes(Clock(), algorithm.n, 0, 1, step)
    return SynchronousClock(algorithm.n, 0, times, meter, links)


def modelled(
    algorithm: Algorithm, period: int, parameters: int, step: float, links: Sequence[Link]
) -> tuple[float, float]:
    """(bytes sent by all workers, seconds) of a step in the long run: the mean over the second ``period``, since
    the first exchange of some methods sends more. A message takes as long as over the slower link of its two ends."""
    clock, ended = waiting_clock(algorithm, parameters, step, links), 0.0
    for t in range(2 * period):
        if t == period:
            ended = max(clock.now.ready)
        clock.now = clock.after(algorithm.step(t))
        if t >= period:
            clock.meter.count(algorithm.step(t))
    return clock.meter.bytes / period, step * (max(clock.now.ready) - ended) / period


def usual_link(speed: float) -> Link:
    """A link of so many bytes a second, of which no latency is known."""
    return Link(1e-5 if speed >= 1.25e9 else 1e-3, speed)


def errors() -> list[tuple[float, float]]:
    """(Mb/s, measured over modelled seconds a step) of each run of ``MEASURED``; none where that is not installed."""
    lines = MEASURED.read_text(encoding="utf-8").splitlines() if MEASURED.exists() else []
    found = []
    for run in csv.DictReader(line for line in lines if not line.startswith("#")):
        step, tau, megabits = float(run["compute_s"]) / int(run["steps"]), int(run["tau"]), float(run["megabits"])
        links = [usual_link(megabits * 1e6 / 8)] * int(run["workers"])
        measured = step + float(run["waiting_s"]) / int(run["exchanges"]) / tau
        diloco = RunConfig(workers=len(links), method="diloco").but(tau=tau).algorithm(tau)
        found.append((megabits, measured / modelled(diloco, tau, int(run["parameters"]), step, links)[1]))
    return found
