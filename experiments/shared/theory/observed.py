"""Leaders that occurred: the mixing matrices of real AL-DSGD runs, and what they did."""

import math
from collections.abc import Sequence
from functools import partial

import numpy as np

from aldsgd import DPSGD, MATCHA
from aldsgd.al_dsgd import ALDSGD
from aldsgd.data.datasets import load
from aldsgd.graphs import parse_set
from aldsgd.network.one_process import LocalNetwork
from aldsgd.theory.intervals import rate_of_choices
from aldsgd.theory.mixing import GossipStep
from aldsgd.theory.orders import Leading
from aldsgd.theory.quadratics import leader_mixer
from aldsgd.theory.spectra import disagreement_basis, disagreement_part
from aldsgd.theory.trajectories import leaders_at
from aldsgd.training.settings import Settings
from aldsgd.training.trainer import Trainer
from aldsgd.workers import models


class Watched(LocalNetwork):
    """A network that keeps of each step the product of the matrices it mixed with, the last of them, and how far that
    one moved the mean of the workers: C_t B_t where a force comes first, and C_t. A step begins with ``begin``."""

    def __init__(self, n: int):
        super().__init__(n)
        self.seen: list[tuple[np.ndarray, np.ndarray, float]] = []

    def begin(self) -> None:
        self.seen.append((np.eye(self.n), np.eye(self.n), 0.0))

    def mix(self, models, rows, hood, codec=None):
        before = models.double()
        mean = before.mean(dim=0)
        distance = (before - mean).square().sum().item() / self.n
        super().mix(models, rows, hood, codec)
        matrix = np.zeros((self.n, self.n))
        matrix[hood.row, hood.col] = rows.double()
        moved = (models.double().mean(dim=0) - mean).norm().item()
        self.seen[-1] = matrix @ self.seen[-1][0], matrix, moved / math.sqrt(max(distance, 1e-300))


def observe(
    level: str, count: int, core: str, coefficients, seed: int, epochs: int = 20, **leading
) -> tuple[dict, np.ndarray]:
    """Train AL-DSGD on the digits (MLP, 8 workers, the quickstart's settings) and describe the matrices that occurred,
    C_t, or C_t B_t where the force comes first; leading: order, force_scale and period of ``ALDSGD``. Returns them with
    the largest ||x_i - x_leader|| over workers and both leaders (T,), of the models as each step finds them. Keys:

    steps. column_rms: root mean square of column sums less one. largest_column. drift, drift_bound: of C_t, root mean
    square of ||mean after - mean before|| / sqrt(||(I - J) X||^2/n), measured, and sqrt(n) ||v||, v = (C^T 1 - 1)/n,
    its bound at each C_t; worst_ratio: the largest ratio of the two. rate: per-step rate of the product that occurred
    (squared). independent_rate: of the same C_t drawn independently, in mean square, which a single run seldom reaches.
    averaged: 1/||pi||^2, how many workers' noise the consensus averages, over entry times in the run's first half.
    degree_leads: share of workers whose maximum-degree leader is another worker. repeats: share of workers whose best
    leader is the same worker as a period of the graphs before.
    """
    data = load("digits")
    graphs = parse_set(f"paper:{level}", count, 8)
    inner = DPSGD(graphs) if core == "dpsgd" else MATCHA(graphs, 0.5, seed)
    algorithm = ALDSGD(inner, *coefficients, **leading)
    build = partial(models.build, "mlp", data.outputs, data.shape)
    watched = Watched(8)
    trainer = Trainer(algorithm, build, data, Settings(epochs=epochs, lr=0.1, seed=seed), network=watched)
    trainer.choose_engine()  # its self-check computes gradients that belong to no step
    seen, compute = [], trainer.workers.compute_gradients

    def measured(inputs, targets, step, which=None):
        watched.begin()
        losses = compute(inputs, targets, step, which)
        seen.append(leaders_at(trainer, step, losses))
        return losses

    trainer.workers.compute_gradients = measured
    for epoch in range(epochs):
        trainer.train_epoch(epoch)
    best, largest, distances = map(np.stack, zip(*seen, strict=True))
    matrices, last, drifts = map(np.stack, zip(*watched.seen, strict=True))
    sums = matrices.sum(axis=1)
    bounds = np.linalg.norm(last.sum(axis=1) - 1, axis=1) / math.sqrt(8)
    period = math.lcm(count, algorithm.period)
    found = {
        "steps": len(matrices),
        "column_rms": float(np.sqrt(np.mean((sums - 1) ** 2))),
        "largest_column": float(sums.max()),
        "drift": float(np.sqrt(np.mean(drifts**2))),
        "drift_bound": float(np.sqrt(np.mean(bounds**2))),
        "worst_ratio": float((drifts[bounds > 0] / bounds[bounds > 0]).max(initial=0.0)),
        "rate": product_rate(matrices),
        "independent_rate": rate_of_choices([matrices[phase::period] for phase in range(period)], range(period)),
        "averaged": observed_averaging(matrices, last),
        "degree_leads": float(np.mean(largest != np.arange(8))),
        "repeats": float(np.mean(best[count:] == best[:-count])),
    }
    return found, distances


def product_rate(matrices: np.ndarray) -> float:
    """||(I - J) C_t ... C_1||_F^2 per step, (T, n, n) in the order of time, rescaled on the way."""
    product, log = np.eye(matrices.shape[-1] - 1), 0.0
    for part in disagreement_part(matrices):
        product = part @ product
        size = np.linalg.norm(product)
        product, log = product / size, log + math.log(size)
    return math.exp(2 * log / len(matrices))


def random_rate(schedule: Sequence[GossipStep], leading: Leading, steps: int, runs: int = 200) -> float:
    """The mean of ``product_rate`` over runs of so many steps in which losses are in random order.

    A single run seldom reaches the rate in mean square (``orders.led_rate``), to which few slow ones contribute
    most: this is what one run is to be compared with.
    """
    mixer, rng, basis = leader_mixer([*schedule], leading), np.random.default_rng(0), disagreement_basis(schedule[0].n)
    x, log = np.repeat(basis[None], runs, axis=0), np.zeros(runs)
    for t in range(steps):
        x = mixer(t, x, np.zeros(1), None, rng)
        x -= x.mean(axis=1, keepdims=True)
        size = np.maximum(np.linalg.norm(x, axis=(1, 2)), 1e-300)
        x, log = x / size[:, None, None], log + np.log(size)
    return float(np.exp(2 * log / steps).mean())


def observed_averaging(matrices: np.ndarray, last: np.ndarray) -> float:
    """1 / mean ||C_t^T pi_t||^2 over noise entering in the first half of the run, through ``last`` = C_t (T, n, n);
    pi_t = M_(t+1)^T ... M_T^T 1/n of the steps' products M (T, n, n)."""
    n = matrices.shape[-1]
    weights, sizes = np.full(n, 1 / n), []
    for t in range(len(matrices) - 1, -1, -1):
        if t < len(matrices) // 2:
            sizes.append(float(np.square(last[t].T @ weights).sum()))
        weights = matrices[t].T @ weights
    return 1 / float(np.mean(sizes))
