"""Test problems, methods and the convergence bound of the checks of convergence rates."""

import math
from collections.abc import Sequence
from functools import partial
from typing import Any

import numpy as np

from aldsgd.graphs import Topology
from aldsgd.graphs.weights import matcha_weights
from aldsgd.support.statistics import mean_interval
from aldsgd.theory.bounds import largest_step, rate_bound
from aldsgd.theory.leaders import README, dpsgd_schedule, matcha_schedule
from aldsgd.theory.mixing import GossipStep
from aldsgd.theory.orders import CORE, Leading, period_moments
from aldsgd.theory.quadratics import Logistic, Mixer, Quadratics, exact_trajectory, leader_mixer, simulate
from aldsgd.theory.spectra import fastest_rho, spectrum

CONSTANTS: dict[str, Any] = {"smoothness": 1.0, "mu": 0.1, "sigma2": 4.0, "zeta2": 1.0}
DIMENSIONS = 10
FACTOR = 0.4  # c of eta = c sqrt(n/K), in units of 1/L
LEADING = Leading.released(*README)


def problems(n: int) -> dict:
    quadratics = partial(Quadratics.random, n, DIMENSIONS, **CONSTANTS)
    return {
        "quadratics": quadratics(),
        "quadratics, zeta = 0": quadratics(zeta2=0.0),
        "logistic": Logistic.random(n, DIMENSIONS),
    }


def start_of(name: str) -> np.ndarray:
    """Where start and noise weigh about the same on the quadratics; at zero, as is usual, for logistic regression."""
    return np.full(DIMENSIONS, 0.0 if name == "logistic" else 0.5)


def methods(graph: Topology, spec: str) -> dict:
    """(mixer, rho of its core, what leaders are judged by) by name."""
    schedule, rho = dpsgd_schedule([graph]), fastest_rho(spectrum(graph))
    found = {"D-PSGD": (leader_mixer(schedule, CORE), rho, "own")}
    if spec.startswith("paper"):
        for name, leading in (("MATCHA", CORE), ("AL-DSGD on MATCHA", LEADING)):
            found[name] = (leader_mixer(matcha_schedule([graph], 0.5), leading), matcha_weights(graph, 0.5).rho, "own")
    if graph.n > 1:
        found["AL-DSGD on D-PSGD"] = (leader_mixer(schedule, LEADING), rho, "own")
        found["AL-DSGD, losses of a second draw"] = (leader_mixer(schedule, LEADING), rho, "second")
    return found


def bound(problem, start: np.ndarray, eta: float, steps: int, rho: float) -> float:
    """``rate_bound`` of a run; NaN where its step is so large that the theorem is silent."""
    if eta > largest_step(problem.smoothness, rho):
        return math.nan
    constants = problem.smoothness, problem.sigma2, problem.zeta2, problem.n, rho
    return rate_bound(float(problem.gap(start)), eta, steps, *constants)


def exact_against_simulated(
    kind: str, cases: dict[str, tuple[list[GossipStep], Leading]], problem, steps: Sequence[int], runs: int, seeds
) -> list[dict]:
    """E||grad F(mean)||^2 and consensus distance at some steps: recursion beside the interval of the simulated mean.
    kind: what the cases are, the column of their names."""
    start, eta, rows = np.full(DIMENSIONS, 0.5), 0.1, []
    for name, (schedule, leading) in cases.items():
        exact = exact_trajectory(problem, period_moments(schedule, leading), eta, max(steps), start)
        result = simulate(problem, leader_mixer(schedule, leading), eta, max(steps) + 1, runs, start, seeds, "random")
        for quantity, values in zip(("gradient", "consensus"), exact, strict=True):
            for k in steps:
                seen = mean_interval(result[quantity][:, k])
                rows.append({kind: name, "quantity": quantity, "step": k, "exact": values[k], "simulated": seen.mean,
                             "low": seen.low, "high": seen.high, "runs": runs})  # fmt: skip
    return rows


def at_rest(n: int, mixer: Mixer, floor: float, eta: float, seeds: list[int], judge: str = "own") -> np.ndarray:
    """The squared gradient of each run once it has settled, from the predicted floor: equal objectives, H = I."""
    problem = Quadratics(np.ones(DIMENSIONS), np.zeros((n, DIMENSIONS)), CONSTANTS["sigma2"])
    start, settled = np.full(DIMENSIONS, math.sqrt(floor / DIMENSIONS)), round(10 / eta)
    seen = simulate(problem, mixer, eta, 4 * settled, len(seeds), start, seeds, judge)
    return seen["gradient"][:, settled:].mean(axis=1)


def settled_gradient(problem, name: str, mixer: Mixer, eta: float, seeds: Sequence[int], judge: str) -> dict:
    """Run for 80 / eta steps and summarise the squared gradient at the mean model over the second half of the run."""
    steps = round(80 / eta)
    result = simulate(problem, mixer, eta, steps, len(seeds), start_of(name), seeds, judge, every=4)
    third_quarter, last_quarter = np.array_split(result["gradient"], 4, axis=1)[2:]
    interval = mean_interval((third_quarter.mean(axis=1) + last_quarter.mean(axis=1)) / 2)
    summary = {"mean": interval.mean, "low": interval.low, "high": interval.high}
    return {"n": problem.n, "eta": eta, "K": steps, **summary, "still": last_quarter.mean() / third_quarter.mean()}
