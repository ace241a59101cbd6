"""Every term of both convergence bounds is needed: without it, one of these exact trajectories exceeds the bound.

Each problem has two workers and one parameter. Its smoothness is L = 2, so that a missing factor L shows too.
"""

from collections.abc import Callable
from pathlib import Path
from typing import NamedTuple

import numpy as np
import pytest

from aldsgd.theory import bounds
from aldsgd.theory.assumptions import check_assumptions
from experiments.theory.pages import best_window

L, STEPS = 2.0, 1000
SIDES, MEAN = np.array([1.0, -1.0]), np.full((2, 2), 0.5)


class Problem(NamedTuple):
    """``gradient`` maps both models to both gradients. With noise, it must be linear, with the slope ``curvature``."""

    gradient: Callable
    zeta2: float = 0.0
    sigma2: float = 0.0
    curvature: float = 0.0
    start: float = 0.0
    gap: float = 0.0


NOISE = Problem(np.zeros_like, sigma2=3.0)
OPPOSITE_SLOPES = Problem(lambda x: 3 * SIDES, zeta2=9.0)
#: Negative curvature drives the workers further apart, the further apart they are.
REPELLING = Problem(lambda x: 3 * SIDES - L * x.clip(-1, 1), zeta2=9.0)
FAR_START = Problem(lambda x: L * x, start=3.0, gap=L * 9 / 2)
NOISE_AT_MINIMUM = Problem(lambda x: L * x, sigma2=3.0, curvature=L)
#: The workers start at the minimum of F. Their curvatures differ, so their distance moves the mean away from it.
UNEQUAL_CURVATURES = Problem(lambda x: L * (x + SIDES * (1 + np.sin(x))) / 2, zeta2=L**2)


def exact_values(problem, eta, tau, q):
    """Return the largest expected consensus distance, and the expected squared gradient averaged over the steps.

    One step of each block contracts by q: in turn the first and the last, which leaves the longest time between two.
    """
    x, covariance, distances, squares = np.full(2, problem.start), np.zeros((2, 2)), [], []
    for t in range(STEPS):
        squares.append(problem.gradient(MEAN @ x).mean() ** 2 + problem.curvature**2 * covariance.mean())
        W = MEAN + np.sqrt(q) * (np.eye(2) - MEAN) if t % (2 * tau) in (0, 2 * tau - 1) else np.eye(2)
        x = W @ (x - eta * problem.gradient(x))
        covariance = W @ ((1 - eta * problem.curvature) ** 2 * covariance + eta**2 * problem.sigma2 * np.eye(2)) @ W
        distances.append(x.var() + np.trace(covariance) / 2 - covariance.mean())
    return max(distances), np.mean(squares)


@pytest.mark.parametrize(
    "problem, tau, q, share",
    [
        (NOISE, 1, 0.5, 0.01),
        (NOISE, 5, 0.0, 0.01),
        (OPPOSITE_SLOPES, 1, 0.5, 0.01),
        (OPPOSITE_SLOPES, 5, 0.0, 0.01),
        (REPELLING, 1, 0.5, 1.0),
    ],
)
def test_the_window_bound_on_the_consensus_distance_is_attained(problem, tau, q, share):
    eta = share * bounds.largest_window_step(L, tau, q)
    distance, _ = exact_values(problem, eta, tau, q)
    bound = bounds.window_consensus_bound(eta, L, problem.sigma2, problem.zeta2, 2, tau, q)
    assert 0.99 * bound <= distance <= bound * (1 + 1e-9)


@pytest.mark.parametrize("problem, rho, least", [(NOISE, 0.01, 0.6), (NOISE, 0.8, 0.3), (REPELLING, 0.8, 0.99)])
def test_the_first_bound_on_the_consensus_distance_is_nearly_attained(problem, rho, least):
    eta = bounds.largest_step(L, rho)
    distance, _ = exact_values(problem, eta, 1, rho)
    bound = bounds.consensus_bound(eta, L, problem.sigma2, problem.zeta2, 2, rho)
    assert least * bound <= distance <= bound * (1 + 1e-9)


@pytest.mark.parametrize(
    "problem, tau, q, least",
    [
        (FAR_START, 1, 0.0, 0.99),
        (NOISE_AT_MINIMUM, 1, 0.0, 0.99),
        (UNEQUAL_CURVATURES, 1, 0.5, 0.01),
        (UNEQUAL_CURVATURES, 5, 0.0, 0.001),
    ],
)
def test_each_term_of_the_gradient_bounds_is_alone_on_one_problem(problem, tau, q, least):
    eta = bounds.largest_window_step(L, tau, q)
    _, squared_gradient = exact_values(problem, eta, tau, q)
    constants = problem.gap, eta, STEPS, L, problem.sigma2, problem.zeta2, 2
    found = [bounds.window_rate_bound(*constants, tau, q), *([bounds.rate_bound(*constants, q)] if tau == 1 else [])]
    for bound in found:
        assert 0 < least * bound <= squared_gradient <= bound * (1 + 1e-9)


def test_the_window_bound_by_hand():
    """With tau = 3 and q = 1/4, A = 4 + 3 and B = 4 + 1."""
    distance = (0.01 * (np.sqrt(5 * 2.4 * 0.75) + 7 * 3) / (1 - 0.01 * L * 7)) ** 2
    expected = 2 * 5 / (0.01 * 100) + 0.01 * L * 2.4 / 4 + L**2 * distance
    assert bounds.window_rate_bound(5.0, 0.01, 100, L, 2.4, 9.0, 4, 3, 0.25) == pytest.approx(expected)


def test_the_limit_in_the_page_is_that_of_the_checker():
    limit = best_window(Path()).rpartition("allow ")[2]
    assert limit.startswith("ηL ≤ 0.0") and limit in check_assumptions(leaders=False)["step_size"].value
