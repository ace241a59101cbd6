"""Functions of released versions that are gone now, or take other arguments.

The text of each says what to write today: ``aldsgd.compat.names`` warns with it.
"""

import math
import sys
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from functools import partial
from inspect import signature
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import numpy as np
from torch import Tensor

from aldsgd import al_dsgd
from aldsgd.data.tasks import TASKS, Task
from aldsgd.graphs import Topology
from aldsgd.graphs.links import AllReduce, Link, Pairs
from aldsgd.graphs.matchings import Matching
from aldsgd.method import iteration
from aldsgd.method.algorithm import Algorithm
from aldsgd.method.catalogue import Options, arguments_of, built, option
from aldsgd.method.step import LOSS_BYTES, Exchange, Step
from aldsgd.network import one_process
from aldsgd.records import listings
from aldsgd.records.listings import load_experiment, read_experiment
from aldsgd.support.errors import ConfigError, checked_counts
from aldsgd.support.paths import user_path
from aldsgd.theory import leaders, quadratics, selection, spectra
from aldsgd.theory.orders import Leading, Moments
from aldsgd.training.settings import Settings
from aldsgd.workers import evaluation, models
from aldsgd.workers.optimizer import LocalRule

Weights = tuple[float, float, float]


def advance(
    algorithm: Algorithm, step: Step, network: Any, state: Any, *values: Any, second: Any = None, on_next: Any = None,
    **named: Any,
) -> None:  # fmt: skip
    """aldsgd.method.iteration.advance, with second and receiver as parts of the state"""
    for name, value in (("second", second), ("receiver", on_next)):
        if value is not None:
            setattr(state, name, value)
    iteration.advance(algorithm, step, network, state, *values, **named)


def iterate(
    algorithm: Algorithm, t: int, network: Any, parameters: Tensor, gradients: Tensor, lr: float | Tensor,
    losses: Tensor,
) -> None:  # fmt: skip
    """aldsgd.DecentralizedOptimizer, or aldsgd.method.iteration.advance"""
    local = LocalRule(parameters, network.workers, Settings(lr=lr, weight_decay=0.0), steps=1)
    state = iteration.started(algorithm, parameters, (parameters.shape[1],))
    iteration.advance(algorithm, algorithm.step(t), network, state, gradients, local, losses)


def meet(exchange: Exchange, network: Any, state: Any, heard: Any, lr: Any) -> None:
    """aldsgd.method.iteration.carry_out"""
    iteration.carry_out(exchange, network, state, heard, lr)


def model(*values: Any, **named: Any) -> Any:
    """aldsgd.workers.models.build, with outputs in the place of classes"""
    return models.build(*values, **{"outputs" if name == "classes" else name: value for name, value in named.items()})


class Heard(iteration.LeaderScores):
    """aldsgd.method.iteration.LeaderScores"""

    everyone, by = iteration.LeaderScores.of_all, iteration.LeaderScores.over


class LocalNetwork(one_process.LocalNetwork):
    """aldsgd.network.one_process.LocalNetwork, whose average is a function of its own"""

    def judged(self, exchange: Exchange, hood: Any, losses: Tensor | None) -> Tensor | None:
        return losses

    def reported(self, losses: Tensor) -> Tensor:
        return losses

    def mix(self, models: Tensor, rows: Any, *values: Any, **named: Any) -> None:
        if isinstance(rows, str):
            self.average(models)
        elif rows is not None:
            super().mix(models, rows, *values, **named)


class Evaluator(evaluation.Evaluator):
    """aldsgd.workers.evaluation.Evaluator(data, task, policy, bn_images), whose tests are dictionaries"""

    def __new__(cls, data: Any, *values: Any, **named: Any) -> Any:
        later = "task" in named or isinstance((*values, None)[0], Task)
        return evaluation.Evaluator(data, *values, **named) if later else super().__new__(cls)

    def __init__(self, data: Any, policy: str = "reestimated", bn_images: int = 2048):
        super().__init__(data, TASKS["classification"], policy, bn_images)

    def workers(self, *values: Any, **named: Any) -> Any:
        return tuple(super().workers(*values, **named).values())

    def averaged(self, *values: Any, **named: Any) -> Any:
        return tuple(super().averaged(*values, **named).values())


def kind_of(algorithm: Any, t: int) -> Any:
    """algorithm.step(t), whose values are equal where steps are"""
    return algorithm.kind(t)


def exchange_cost(matchings: Sequence[Matching], row_bytes: int, link: Link, with_loss: bool) -> tuple[int, float]:
    """aldsgd.Pairs(matchings).cost(message, link)"""
    return Pairs(tuple(matchings)).cost(row_bytes + LOSS_BYTES * with_loss, link)


def allreduce_cost(n: int, row_bytes: int, link: Link) -> tuple[int, float]:
    """aldsgd.AllReduce(n).cost(message, link)"""
    return AllReduce(n).cost(row_bytes, link)


def best_worker(hood: Any, candidates: str = "closed") -> Tensor:
    """aldsgd.al_dsgd.best_worker(hood, losses, candidates)"""
    return al_dsgd.best_worker(hood, hood.loss, candidates)


def maximum_degree_worker(hood: Any, candidates: str = "closed") -> Tensor:
    """aldsgd.al_dsgd.maximum_degree_worker(hood, losses, candidates)"""
    return al_dsgd.maximum_degree_worker(hood, hood.loss, candidates)


def shards_of(labels: Any, n: int, settings: Any) -> list[np.ndarray]:
    """aldsgd.data.shards.shards_of, of the Data in place of its labels"""
    from aldsgd.data import shards

    data = labels if hasattr(labels, "train_targets") else SimpleNamespace(train_targets=labels)
    return shards.shards_of(data, n, settings)


def algebraic_connectivity(topology: Topology) -> float:
    """aldsgd.theory.spectra.spectrum(topology)[1]"""
    topology.require_connected()
    return float(spectra.spectrum(topology)[1])


def consensus_recursion(
    eta: float, smoothness: float, sigma2: float, zeta2: float, n: int, rho: float, steps: int
) -> np.ndarray:
    """the recursion in the text of aldsgd.theory.bounds.consensus_bound"""
    squares = [0.0]
    for _ in range(steps):
        pull = (1 + eta * smoothness) * math.sqrt(squares[-1]) + eta * math.sqrt(zeta2)
        squares.append(rho * (pull**2 + eta**2 * sigma2 * (1 - 1 / n)))
    return np.array(squares)


def laplacian(n: int, active: leaders.Active) -> np.ndarray:
    """aldsgd.Topology(n, active).laplacian"""
    return Topology(n, active).laplacian


def sample_matrix(step: leaders.GossipStep, weights: Weights, rng: np.random.Generator) -> np.ndarray:
    """aldsgd.theory.leaders.GossipStep.led, with leaders of your choice"""
    active = step.events[rng.choice(len(step.events), p=[chance for chance, _ in step.events])][1]
    [best] = leaders.best_leaders(leaders.closed_neighbourhoods(step.n, active), rng.random((1, step.n)))
    return step.led(active, leaders.selection(best), weights)


def ergodic_coefficient(matrix: np.ndarray) -> float:
    """abs(matrix[:, None] - matrix[None]).sum(axis=2).max() / 2"""
    return float(abs(matrix[:, None] - matrix[None]).sum(axis=2).max() / 2)


def leader_mixer(schedule: list[leaders.GossipStep], weights: Weights, leaders: str = "loss") -> quadratics.Mixer:
    """aldsgd.theory.quadratics.leader_mixer(schedule, Leading(weights))"""
    mix = quadratics.leader_mixer(schedule, Leading(weights))
    return mix if leaders == "loss" else lambda t, x, move, score, rng: mix(t, x, move, None, rng)


def simulate(
    problem: Any, mixer: Callable, eta: float, steps: int, runs: int, start: np.ndarray, seeds: Sequence[int] = (0,),
    fresh: bool = False,
) -> dict:  # fmt: skip
    """aldsgd.theory.quadratics.simulate, with judge="second" for fresh=True, and mixers (t, x, move, score, rng)"""
    mix = mixer
    if len(signature(mixer).parameters) == 4:  # of one's own: (t, x, losses, rng), after the gradient step
        mix = lambda t, x, move, score, rng: mixer(t, x - move, score, rng)  # noqa: E731
    judge = "second" if fresh else "own"
    return quadratics.simulate(problem, mix, eta, steps, runs, start, seeds, judge)


def selection_floor(pull: float, n: int, d: int, sigma2: float) -> float:
    """aldsgd.theory.selection.selection_floor({n: pull}, d, sigma2)"""
    return selection.selection_floor({n: pull}, d, sigma2)


def exact_trajectory(
    problem: quadratics.Quadratics, means: Sequence[np.ndarray], moments: Sequence[np.ndarray], eta: float, steps: int,
    start: np.ndarray,
) -> tuple[np.ndarray, np.ndarray]:  # fmt: skip
    """aldsgd.theory.quadratics.exact_trajectory, with moments of aldsgd.theory.orders.period_moments"""
    squares = [moment.reshape((problem.n,) * 4).transpose(0, 2, 1, 3) for moment in moments]
    both = [Moments(square, square, square, mean, mean) for square, mean in zip(squares, means, strict=True)]
    return quadratics.exact_trajectory(problem, both, eta, steps, start)


def build(o: Any, s: Any, kind: Any = None) -> Any:
    """aldsgd.method.catalogue.built(LSGD, options, setting)"""
    own = sys.modules["aldsgd.baselines.related.lsgd"].LSGD
    return built(kind or own, o, s, arguments_of(own))  # a class derived from it may take *arguments


def compressed(kind: Any, o: Any, s: Any, **own: Any) -> Any:
    """aldsgd.method.catalogue.built(CHOCO, options, setting)"""
    return built(partial(kind, **own), o, s)


def check_beta(beta: float) -> float:
    """baselines.arguments.MethodMomentum as the annotation of an argument"""
    if not (isinstance(beta, int | float) and 0 <= beta < 1):
        raise ConfigError(f"beta = {beta} is not a valid momentum; give a number in [0, 1)")
    return beta


def apart(core: Algorithm, t: int) -> Step:
    """core.step(t)"""
    return core.step(t)


def check_outer(tau: int, nu: float, mu: float) -> None:
    """baselines.arguments.Period, OuterRate and OuterMomentum as annotations of arguments"""
    checked_counts(dict(tau=tau))
    if not nu > 0 or not 0 <= mu < 1:
        raise ConfigError(f"nu = {nu}, mu = {mu}: give nu above 0, mu from 0 to below 1")


@dataclass(frozen=True)
class Coefficients(Options):
    """aldsgd.al_dsgd.C1, C2, P1 and P2 as annotations of arguments"""

    c1: float = option(0.3, "averaging weight of the best neighbour (w_N)")
    c2: float = option(0.1, "averaging weight of the maximum-degree neighbour (w_tau)")
    p1: float = option(0.2, "force toward the best neighbour (lambda_N)")
    p2: float = option(0.2, "force toward the maximum-degree neighbour (lambda_tau)")


def path_of(root: Path | str, name: str, preset: str = "") -> Path:
    """aldsgd.records.listings.path_of(root, name, preset)"""
    first = user_path(root) / "experiments" / f"{name}.json"
    return listings.path_of(root, name, preset) if preset else first


def accuracy_axis(axes: Any, label: str) -> None:
    """figures.style.error_axis, and draw errors"""
    from matplotlib.ticker import FixedLocator

    stretched = (lambda accuracy: -np.log10(100 - np.minimum(accuracy, 99.95)), lambda y: 100 - 10.0**-y)
    axes.set_ylabel(label)
    axes.set_yscale("function", functions=stretched)
    axes.yaxis.set_major_locator(FixedLocator([0, 20, 40, 60, 70, 80, 85, 90, 93, 95, 97, 98, 99, 99.5, 99.8]))
    axes.yaxis.set_major_formatter("{x:g}")


def available(root: Path, name: str) -> tuple[list[Any], int]:
    """experiments.report.runs.Experiment"""
    return load_experiment(root, name, partial=True), len(read_experiment(root, name)["runs"])
