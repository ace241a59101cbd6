"""The engine of virtual time on small problems: how stale copies are, and how far an event moves the mean."""

from bisect import bisect_right
from collections.abc import Callable
from types import SimpleNamespace
from typing import Any

import numpy as np
import torch

from aldsgd.asynchronous import Asynchronous
from aldsgd.asynchronous.events import Events
from aldsgd.graphs.links import AllReduce, Link
from aldsgd.method.iteration import started
from aldsgd.method.step import Exchange, Meter, Step
from aldsgd.network.clocks import Clock, ComputeTimes, SynchronousClock
from aldsgd.training.settings import Settings
from aldsgd.workers.optimizer import LocalRule
from experiments.studies.theory.staleness import led, most_drag


def engine(
    kind: type[Events], method: Asynchronous, x: Any, clock: Clock, seed: int, latency: float = 0.0,
    draw: Callable = lambda x: (np.zeros(x.shape[:2]), np.zeros_like(x)),
) -> Any:  # fmt: skip
    """An engine of workers and centres that start at x (n + c, P): steps at rate 0.1, a unit a second.

    Steps have the default weight decay of ``Settings``.
    draw: models (1, n, P) -> (losses, gradients), as of the problems of ``quadratics``.
    """
    n, state = method.n, started(method, torch.as_tensor(x, dtype=torch.float64).clone(), (len(x[0]),))
    movers = range(n, len(x)) if method.centre_moves else range(n)
    rules = [LocalRule(state.x[i : i + 1], [0], Settings(lr=0.1), 1) if i in movers else None for i in range(len(x))]
    workers: Any = SimpleNamespace(parameters=state.x[:n].clone(), gradients=torch.zeros_like(state.x[:n]))

    def compute(which: list[int]) -> list[float]:
        (losses,), (gradients,) = draw(workers.parameters.numpy()[None])
        workers.gradients[which] = torch.from_numpy(gradients[which])
        return losses[which].tolist()

    times, link = ComputeTimes(clock, n, seed, 1, 1.0), Link(latency, 1e300)
    events = kind(method, state, rules, times, link, compute, workers)
    events.start()
    return events


def waiting(n: int, clock: Clock, seed: int, steps: int) -> float:
    """Units of so many steps of n workers that wait for each other."""
    times = ComputeTimes(clock, n, seed, 1, 1.0)
    found = SynchronousClock(n, 0, times, Meter({"x": (1, 4)}, n, Link()), Link(0.0, 1e300))
    for _ in range(steps):
        found.now = found.after(Step(after=(Exchange(AllReduce(n)),)))
    return found.now.ready[0]


class Uses(Events):
    """An engine that keeps each use, (when its gradient began, staleness)."""

    def __init__(self, *arguments: Any):
        super().__init__(*arguments)
        self.uses: list[tuple[float, int]] = []

    def note(self, i: int, staleness: int) -> None:
        super().note(i, staleness)
        self.uses.append((self.begun[i], staleness))


class Watched(Events):
    """An engine that measures what each event of asynchronous AL-DSGD does to the mean of the models.

    Attributes: seen: one dictionary for each event. times_of, path, gone: of each worker, when it moved, its model
    then, and how far it went.
    """

    def __init__(self, *arguments: Any):
        super().__init__(*arguments)
        self.seen: list[dict] = []
        self.times_of = [[-1.0] for _ in range(self.n)]
        self.path, self.gone = [[row.numpy().copy()] for row in self.x], [[0.0] for _ in range(self.n)]

    def mix(self, i: int, sources: Any, weights: Any) -> None:
        before = self.x.numpy().mean(axis=0)
        self.seen.append(self.expected(i, sources, weights))
        super().mix(i, sources, weights)
        self.seen[-1]["moved"] = float(np.linalg.norm(self.x.numpy().mean(axis=0) - before))

    def move(self, row: int, direction: torch.Tensor, since: Any = None) -> None:
        mixed = self.x[row].numpy().copy()
        super().move(row, direction, since)
        model = self.x[row].numpy().copy()
        self.seen[-1]["stepped"] = float(np.linalg.norm(model - mixed)) / self.n
        self.times_of[row].append(self.now)
        self.gone[row].append(float(np.linalg.norm(model - self.path[row][-1])))
        self.path[row].append(model)

    def expected(self, i: int, sources: Any, weights: Any) -> dict:
        """What the bound says of the event of worker i that is about to mix, and the drag in it."""
        method: Any = self.method
        n, own = self.n, self.path[i][-1]
        box = [self.box[i][j] for j in sources if j in self.box[i]]
        own_times = self.times_of[i]
        since = [len(own_times) - bisect_right(own_times, m.stamp) for m in box]
        since[0] = 0  # its own model
        then = np.array([self.path[i][-1 - m] for m in since])
        apart = np.linalg.norm(np.array([self.carried(m).numpy() for m in box]) - then, axis=1)
        far = max(self.gone[i][len(own_times) - max(since) :], default=0.0)
        absent = sum(w for j, w in zip(sources, weights, strict=True) if j not in self.box[i])
        used = np.array([w for j, w in zip(sources, weights, strict=True) if j in self.box[i]])
        used[0] += absent
        ages = [0.0] + [self.now - m.stamp for m in box[1:]]
        losses = [self.loss[i]] + [m.loss for m in box[1:]]
        degrees = [len(sources) - 1] + [int(m.degree) for m in box[1:]]
        best, largest, (a, b, c) = led(losses, degrees, ages, method.own, method.age, method.limit)
        heard, weighed, _ = method.table(self.count[i] - 1)
        gossip = dict(zip(heard[i], weighed[i], strict=True))
        built = np.array([a * gossip[m.source] for m in box])
        built[0] += a * sum(w for j, w in gossip.items() if j not in self.box[i])
        built[best] += b
        built[largest] += c
        others = np.abs(used[1:])
        drag = used[1:] @ (own - then[1:]) if len(box) > 1 else np.zeros_like(own)
        dragged = b * (own - then[best]) + c * (own - then[largest])
        return {
            "bound": float(others @ (apart[1:] + np.array(since[1:]) * far)) / n,
            "drag": float(np.linalg.norm(drag)) / n,
            "drag_bound": float(others @ np.array(since[1:])) * far / n,
            "led": float(np.linalg.norm(dragged)) / n,
            "led_bound": (b * since[best] + c * since[largest]) * far / n,
            "rule_bound": most_drag(method.own, method.age, method.limit) * far / n if far else 0.0,
            "oldest": max(ages[best], ages[largest]),
            "unlike": float(np.abs(used - built).max()),
        }
