"""MATCHA's two convex problems. ``aldsgd.graphs.weights.matcha_weights`` rounds and caches their solutions."""

import warnings
from collections.abc import Callable
from typing import Any

import numpy as np

from aldsgd.graphs.topology import Topology
from aldsgd.support.cache import cache_dir
from aldsgd.support.errors import ConfigError

SOLVER_TOLERANCE = 1e-6


def best_probabilities(topology: Topology, budget: float) -> np.ndarray:
    """argmax of lambda_2(sum_j p_j L_j) on a connected graph, (M,)."""
    count = len(topology.matchings)
    if count < 2:
        return np.full(count, budget)
    cp = _cvxpy()
    white, eigenvalues = _whitened(topology, topology.laplacian)
    laplacians = white.T @ topology.matching_laplacians @ white
    # In units of the budget and of lambda_2 of the whole graph: small budgets and long lines are then as well
    # conditioned as any other.
    share, gain = cp.Variable(count, nonneg=True), cp.Variable()
    mean = sum(share[j] * laplacian for j, laplacian in enumerate(laplacians))
    constraints = [mean - gain * np.diag(eigenvalues[0] / eigenvalues) >> 0]
    constraints += [cp.sum(share) <= count, share <= 1 / budget]

    def error() -> float:
        whole = np.tensordot(share.value, topology.matching_laplacians, 1)
        return abs(np.linalg.eigvalsh(whole)[1] / eigenvalues[0] - gain.value)

    _solve_accurately(cp.Problem(cp.Maximize(gain), constraints), error, "probabilities")
    return budget * share.value


def best_alpha(topology: Topology, mean: np.ndarray, second: np.ndarray) -> float:
    """argmin of rho over alpha, on the vectors that sum to zero over every component.

    MATCHA's problem: minimise s with (1 - s) I - 2 a Lbar - J + b (Lbar^2 + 2 Ltil) <= 0 and a^2 <= b. On a
    connected graph those vectors are the whole disagreement space, where J drops out. ``mean`` is Lbar, and ``second``
    is E[L^2].
    """
    if not topology.edges:
        return 0.0
    cp = _cvxpy()
    white, eigenvalues = _whitened(topology, mean)
    # gain = (1 - s) / lambda_2(Lbar), for the same reason as above.
    a, b, gain = (cp.Variable(nonneg=True) for _ in range(3))
    bound = 2 * a * np.eye(len(eigenvalues)) - b * (white.T @ second @ white)
    bound -= gain * np.diag(eigenvalues[0] / eigenvalues)
    problem = cp.Problem(cp.Maximize(gain), [bound >> 0, cp.square(a) <= b])

    def error() -> float:
        drop = np.linalg.eigvalsh(2 * a.value * mean - a.value**2 * second)[-len(eigenvalues)]
        return abs(drop / eigenvalues[0] - gain.value)

    try:
        _solve_accurately(problem, error, "step")
    except ConfigError:  # alone, the step can be found by search; recorded runs have the solver's digits
        return _searched_alpha(mean, second, len(eigenvalues))
    return float(a.value)


def _searched_alpha(mean: np.ndarray, second: np.ndarray, agreeing: int) -> float:
    """argmin over alpha of the largest eigenvalue of I - 2 alpha Lbar + alpha^2 E[L^2], a convex function, on the
    ``agreeing`` directions in which Lbar is not zero."""
    from scipy.optimize import minimize_scalar

    eigenvalues, vectors = np.linalg.eigh(mean)
    basis = vectors[:, -agreeing:]
    first, square = basis.T @ mean @ basis, basis.T @ second @ basis
    found = minimize_scalar(
        lambda alpha: np.linalg.eigvalsh(alpha**2 * square - 2 * alpha * first)[-1],
        bounds=(0, 2 / eigenvalues[-1]),
        method="bounded",
        options={"xatol": 1e-12},
    )
    return float(found.x)


def _whitened(topology: Topology, laplacian: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
    """(T, lambda) with T^T laplacian T = I and T^T T = diag(1 / lambda), lambda > 0 ascending.

    The columns of T, (n, n - components), span the vectors that sum to zero over every component of the graph.
    """
    eigenvalues, vectors = np.linalg.eigh(laplacian)
    zeros = len(topology.components())
    return vectors[:, zeros:] / np.sqrt(eigenvalues[zeros:]), eigenvalues[zeros:]


def _solve_accurately(problem: Any, error: Callable[[], float], what: str) -> None:
    """Solve with Clarabel, else SCS; accept only a solution called optimal whose objective is the real one.

    error: how far the reported objective is from the one recomputed at the solution. Raises ConfigError otherwise.
    """
    cp = _cvxpy()
    outcomes = []
    for solver, options in (
        (cp.CLARABEL, {}),
        (cp.SCS, {"eps_abs": 1e-9, "eps_rel": 1e-9, "max_iters": 100_000}),
    ):
        try:
            with warnings.catch_warnings():
                # cvxpy warns of an inaccurate solution; it is refused below.
                warnings.simplefilter("ignore", UserWarning)
                problem.solve(solver=solver, **options)
        except cp.error.SolverError as failure:
            outcomes.append(f"{solver} failed ({str(failure).splitlines()[0]})")
            continue
        if problem.status == cp.OPTIMAL and error() <= SOLVER_TOLERANCE:
            return
        outcomes.append(f"{solver} ended {problem.status}")
    raise ConfigError(
        f"MATCHA's {what} could not be solved accurately: {', '.join(outcomes)}; use another budget or graph"
    )


def _cvxpy() -> Any:
    try:
        import cvxpy
    except ImportError as error:
        raise ConfigError(
            f"MATCHA's weights need cvxpy, which is missing here ({error}): install it, or copy the folder "
            f"{cache_dir() / 'matcha'} from a machine that has solved this graph and budget"
        ) from error
    return cvxpy
