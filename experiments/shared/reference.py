"""What every synchronous method does on one small problem: the reference with which codes of others are compared.

``results/reference`` holds it. ``experiments.tools.check`` describes the format, and compares.
"""

import inspect
from collections.abc import Iterator
from importlib import import_module
from typing import Any

import numpy as np
import torch
from aldsgd.baselines.related.d2 import matrix_of

from aldsgd.al_dsgd import ALDSGD
from aldsgd.graphs.links import Arcs, Pairs
from aldsgd.method.algorithm import Algorithm
from aldsgd.method.checks import checked
from aldsgd.method.iteration import advance, started
from aldsgd.network.one_process import LocalNetwork
from aldsgd.workers.optimizer import LocalRule
from baselines.discovery import METHODS, module_of
from experiments.running.configuration import RunConfig

#: Steps that are recorded, and steps of an epoch, of which the schedule of the rate has three.
STEPS, EPOCH = 20, 8
LR = 0.2
BASE = RunConfig(workers=4, graph="star", epochs=3, lr=LR, schedule="cosine", weight_decay=0.0)
#: Of every method that has them, so that there are several exchanges, and something is left out.
OPTIONS = {"tau": 4, "active": 3, "peers": 2, "fragments": 2, "share": 0.5, "top_k": 2}
#: Beside one file for each method.
MORE = {
    "dpsgd_momentum": BASE.but(method="dpsgd", momentum=0.9),
    "dpsgd_cwa_one_peer": BASE.but(method="dpsgd_cwa", graph="hypercube"),
    "choco": BASE.but(method="choco", share=OPTIONS["share"], gamma=0.45),  # as recorded, when this was the default
}


def configurations() -> dict[str, RunConfig]:
    """Name of a file -> what it records."""
    found = {}
    for name, entry in METHODS.items():
        if not entry.asynchronous:
            found[name] = BASE.but(method=name, **{key: OPTIONS[key] for key in entry.defaults if key in OPTIONS})
    return found | MORE


def made_problem(workers: int = 4, shapes: tuple[tuple[int, ...], ...] = ((2, 2), (1,))) -> dict[str, Any]:
    """The problem, in numbers of few digits."""
    rng, size = np.random.default_rng(0), sum(int(np.prod(shape)) for shape in shapes)
    factors = rng.uniform(-0.6, 0.6, (workers, size, size)).round(1)
    return {
        "shapes": shapes,
        "start": rng.normal(size=size).round(2).tolist(),
        "rates": [BASE.rate(EPOCH)(t) * LR for t in range(STEPS)],
        "A": (factors @ factors.transpose(0, 2, 1) + 0.3 * np.eye(size)).round(2).tolist(),
        "b": rng.normal(size=(workers, size)).round(2).tolist(),
        "noise": (0.3 * rng.normal(size=(STEPS + 1, workers, size))).round(2).tolist(),
    }


class Problem:
    """F_i(x) = (x - b_i - z_i)' A_i (x - b_i - z_i) / 2 of worker i, with noise z_i of its own at each step."""

    def __init__(self, numbers: dict[str, Any]):
        self.shapes = [torch.Size(shape) for shape in numbers["shapes"]]
        given = (torch.tensor(numbers[name], dtype=torch.float64) for name in ("start", "A", "b", "noise"))
        self.start, self.A, self.b, self.noise = given

    def gradients(self, x: torch.Tensor, t: int) -> torch.Tensor:
        """(n, P) at the models (n, P)."""
        return torch.einsum("nij,nj->ni", self.A, x - self.b - self.noise[t])

    def losses(self, x: torch.Tensor, t: int) -> torch.Tensor:
        """(n,) at the models (n, P)."""
        return ((x - self.b - self.noise[t]) * self.gradients(x, t)).sum(dim=1) / 2


class Watched(LocalNetwork):
    """Keeps what is sent."""

    def __init__(self, n: int, centres: int = 0):
        super().__init__(n, centres=centres)
        self.sent: list[list] = []

    def mix(self, models: torch.Tensor, rows: torch.Tensor, hood: Any, codec: Any = None) -> None:
        self.sent.append(models.tolist())
        super().mix(models, rows, hood, codec)

    def average(self, models: torch.Tensor) -> None:
        self.sent.append(models.tolist())
        super().average(models)


def trajectory(algorithm: Algorithm, config: RunConfig, problem: Problem) -> Iterator[tuple[list, dict[str, list]]]:
    """Yield all models after each step of a method on the problem, and what was sent in that step, by name."""
    n, centres = algorithm.n, algorithm.centres
    network, x = Watched(n, centres), problem.start.repeat(n + centres, 1)
    state = started(algorithm, x, problem.shapes)
    local = LocalRule(x[:n], range(n), config.settings(), EPOCH, problem.shapes)
    for t in range(STEPS):
        step, network.step, network.sent = algorithm.step(t), t, []
        local.again = lambda t=t: problem.gradients(x[:n], t)  # type: ignore[misc]
        state.receiver = lambda who, models, t=t: torch.stack(
            [problem.losses(model.expand(n, -1), t + 1)[i] for i, model in zip(who, models, strict=True)]
        )
        local.acting = None if step.acting is None else [*step.acting]
        advance(algorithm, step, network, state, problem.gradients(x[:n], t), local, problem.losses(x[:n], t))
        local.next()
        sent: dict[str, list] = {}
        names = [name for exchange in step.exchanges for name in exchange.payload]
        for name, rows in zip(names, network.sent, strict=True):
            sent[f"{name}, again" if name in sent else name] = rows
        yield x.tolist(), sent


def gossip_of(algorithm: Algorithm, t: int) -> list[list[list[float]]]:
    """The matrices of the exchanges between neighbours at step t, of AL-DSGD without its leaders."""
    step = (algorithm.core if isinstance(algorithm, ALDSGD) else algorithm).step(t)
    n = algorithm.n + algorithm.centres
    return [matrix_of(e, n).tolist() for e in step.exchanges if isinstance(e.links, Arcs | Pairs)]


def recorded(name: str, problem: Problem) -> dict[str, Any]:
    """What the file of a method holds."""
    config = configurations()[name]
    algorithm, record = checked(config.algorithm(EPOCH)), config.record()
    matrices: list[list[list[float]]] = []
    links: list[list[int]] = []
    for t in range(STEPS):
        links.append([])
        for matrix in gossip_of(algorithm, t):
            matrices += [matrix] * (matrix not in matrices)
            links[-1].append(matrices.index(matrix))
    steps = list(trajectory(algorithm, config, problem))
    names = dict.fromkeys(key for _, sent in steps for key in sent)
    options = {"momentum"}.union(*(entry.defaults for entry, _ in config.parts))
    return {
        "method": name,
        "rule": inspect.getdoc(import_module(module_of(config.method))),
        "options": {key: record[key] for key in sorted(options & record.keys())},
        "matrices": matrices,
        "links": links,
        "acting": [algorithm.step(t).acting for t in range(STEPS)],
        "models": [models for models, _ in steps],
        "sent": {key: [sent.get(key) for _, sent in steps] for key in names},
    }
