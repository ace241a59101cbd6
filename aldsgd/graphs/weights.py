"""Gossip matrices: equal weights, Metropolis, and MATCHA's activation probabilities and step.

Every W here is symmetric with rows and columns that sum to one; entries may be negative, as the papers' own are
(the released alpha gives diagonal entries down to -0.43 on the AL-DSGD paper's 100 % graph).
"""

import contextlib
import hashlib
import json
import math
import numbers
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

import numpy as np

from aldsgd.graphs.topology import Topology
from aldsgd.support.atomic import replace_file
from aldsgd.support.cache import cache_dir
from aldsgd.support.errors import ConfigError, brief

RULES = ("nonzero", "released")
MOST_WORKERS = 64
ROUND_DIGITS = 8


def equal_weight_alpha(laplacian: np.ndarray, rule: str = "nonzero") -> float:
    """Step of W = I - alpha L with the smallest rho: alpha = 2 / (lambda_2 + lambda_max) (Xiao and Boyd 2004).

    laplacian: that of a ``Topology``. On a disconnected graph lambda_2 = 0 and no alpha averages over everyone. Rule
    "nonzero" takes the smallest non-zero eigenvalue, the best alpha inside the components; rule "released" keeps
    lambda_2 = 0 as the released code does, whose W then has an eigenvalue -1 and oscillates even inside a component.
    The rules agree on connected graphs. Without edges alpha is 0. Raises ConfigError for an unknown rule.
    """
    _check_rule(rule)
    eigenvalues = np.linalg.eigvalsh(laplacian)
    nonzero = eigenvalues[eigenvalues > 1e-9 * eigenvalues[-1]]
    if not len(nonzero):
        return 0.0
    is_connected = len(nonzero) == len(eigenvalues) - 1
    low = nonzero[0] if is_connected or rule == "nonzero" else 0.0
    return float(2 / (low + nonzero[-1]))


def metropolis_matrix(topology: Topology) -> np.ndarray:
    """W_ij = 1 / (1 + max(d_i, d_j)) on edges, the diagonal takes the rest; all entries >= 0, float64 (n, n)."""
    w = np.zeros((topology.n, topology.n))
    for i, j in topology.edges:
        w[i, j] = w[j, i] = 1 / (1 + max(topology.degrees[i], topology.degrees[j]))
    return w + np.diag(1 - w.sum(axis=1))


@dataclass(frozen=True)
class MatchaWeights:
    """MATCHA's solution: matching j is active with probability p_j, W = I - alpha (sum of active Laplacians).

    rho = ||E[W^T W] - J||_2, exact for these probabilities and alpha; it is 1 on a disconnected graph.
    """

    probabilities: tuple[float, ...]
    alpha: float
    rho: float
    budget: float
    rule: str


def matcha_weights(topology: Topology, budget: float, rule: str = "nonzero") -> MatchaWeights:
    """Activation probabilities and alpha of MATCHA (Wang et al. 2019, arXiv 1905.09435: two convex problems).

    p maximises lambda_2(sum_j p_j L_j) with sum_j p_j <= budget * M and 0 <= p_j <= 1; alpha minimises rho for
    that p. At budget 1 all matchings are always active: D-PSGD with its best equal weights.

    On a disconnected graph lambda_2 is 0 whatever p is. Then every p_j = budget, and rule "nonzero" minimises rho
    over the complement of the null space of the mean Laplacian, that is inside the components; rule "released"
    keeps the released formula, alpha = 2 / lambda_max of the graph. The rules agree on connected graphs.

    p and alpha are rounded to 8 digits, so that machines agree, and kept in the folder `matcha` of `cache_dir()`
    by n, matchings, budget and rule; p is feasible after rounding. Needs cvxpy where no solution is kept. Raises
    ConfigError for a budget outside (0, 1], more than 64 workers, an unknown rule, a missing cvxpy, or a problem
    that the solvers do not solve to full accuracy.
    """
    _check_rule(rule)
    if not (isinstance(budget, numbers.Real) and 0 < budget <= 1):
        raise ConfigError(f"MATCHA's budget, the share of active matchings, must be in (0, 1], not {brief(budget)}")
    if topology.n > MOST_WORKERS:
        raise ConfigError(
            f"MATCHA's weights are solved for at most {MOST_WORKERS} workers, not {topology.n}: "
            "use a smaller graph or another method"
        )
    problem = {
        "n": topology.n,
        "matchings": [sorted(map(list, matching)) for matching in topology.matchings],
        "budget": float(budget),
        "rule": rule,
        "digits": ROUND_DIGITS,
    }
    path = cache_dir() / "matcha" / f"{_digest(problem)}.json"
    solution = _kept(path, problem)
    if solution is None:
        p, alpha = _solve(topology, float(budget), rule)
        solution = {"problem": problem, "probabilities": p, "alpha": alpha}
        text = json.dumps({**solution, "digest": _digest(solution)})
        # A cache that cannot be written costs the next run some seconds, not this run its result.
        with contextlib.suppress(OSError):
            replace_file(path, lambda temporary: temporary.write_text(text, encoding="utf-8"))
    p, alpha = tuple(solution["probabilities"]), solution["alpha"]
    return MatchaWeights(p, alpha, matcha_rho(topology, p, alpha), float(budget), rule)


def expected_matcha(topology: Topology, p: Sequence[float], alpha: float) -> tuple[np.ndarray, np.ndarray]:
    """(E[W], E[W^T W]), each (n, n), of W = I - alpha sum_j B_j L_j with independent B_j ~ Bernoulli(p_j).

    Exact (MATCHA): E[W] = I - alpha Lbar and E[W^T W] = I - 2 alpha Lbar + alpha^2 (Lbar^2 + 2 Ltil), where
    Lbar = sum_j p_j L_j, Ltil = sum_j p_j (1 - p_j) L_j, because L_j^2 = 2 L_j for a matching.
    """
    mean, second = _moments(topology, p)
    identity = np.eye(topology.n)
    return identity - alpha * mean, identity - 2 * alpha * mean + alpha**2 * second


def matcha_rho(topology: Topology, p: Sequence[float], alpha: float) -> float:
    """||E[W^T W] - J||_2 of MATCHA's random matrix, exact."""
    return float(np.linalg.norm(expected_matcha(topology, p, alpha)[1] - 1 / topology.n, 2))


def square(values, what: str) -> np.ndarray:
    """Return a float64 array (n, n), n >= 1. Raises ConfigError for another shape, text, complex numbers or objects."""
    try:
        array = np.asarray(values)
    except (TypeError, ValueError, RuntimeError):  # torch refuses with RuntimeError and TypeError.
        array = np.asarray(None)
    if array.dtype.kind not in "fiub":
        raise ConfigError(f"{what} must be a plain array of real numbers, not {brief(values)}")
    if array.ndim != 2 or array.shape[0] != array.shape[1] or not array.size:
        raise ConfigError(f"{what} must be square, not of shape {array.shape}")
    return array.astype(float, copy=False)


def _moments(topology: Topology, p: Sequence[float]) -> tuple[np.ndarray, np.ndarray]:
    """Lbar = E[L] and E[L^2] of the active Laplacian L, each (n, n)."""
    p = np.asarray(p, dtype=float)
    mean = np.tensordot(p, topology.matching_laplacians, 1)
    return mean, mean @ mean + 2 * np.tensordot(p * (1 - p), topology.matching_laplacians, 1)


def _solve(topology: Topology, budget: float, rule: str) -> tuple[list[float], float]:
    """Rounded probabilities and alpha."""
    from aldsgd.graphs.matcha_solver import best_alpha, best_probabilities  # which a cached solution does not need

    p = [budget] * len(topology.matchings)
    if budget == 1 or (rule == "released" and not topology.is_connected):
        return p, equal_weight_alpha(topology.laplacian, rule)
    if topology.is_connected:
        p = _rounded(best_probabilities(topology, budget), budget)
        used = tuple(matching for matching, share in zip(topology.matchings, p, strict=True) if share > 0)
        if not Topology(topology.n, used).is_connected:
            raise ConfigError(f"MATCHA's budget {budget} is too small: some workers would never exchange, raise it")
    return p, round(best_alpha(topology, *_moments(topology, p)), ROUND_DIGITS)


def _rounded(p: np.ndarray, budget: float) -> list[float]:
    """p with ROUND_DIGITS digits, still in [0, 1] and within the budget."""
    units = np.rint(np.clip(p, 0, 1) * 10**ROUND_DIGITS).astype(np.int64)
    excess = units.sum() - math.floor(budget * len(p) * 10**ROUND_DIGITS + 1e-3)
    if excess > 0:
        units[units.argmax()] -= excess
    return (units / 10**ROUND_DIGITS).tolist()


def _kept(path: Path, problem: dict) -> dict | None:
    """The solution kept in the cache, or None where there is none, it is damaged, or is of another problem."""
    try:
        kept = json.loads(path.read_text(encoding="utf-8"))
        digest = kept.pop("digest")
    except (OSError, ValueError, KeyError, AttributeError, TypeError):
        return None
    return kept if digest == _digest(kept) and kept["problem"] == problem else None


def _digest(value: dict) -> str:
    return hashlib.sha256(json.dumps(value, sort_keys=True).encode()).hexdigest()


def _check_rule(rule: str) -> None:
    if rule not in RULES:
        raise ConfigError(f"unknown rule {rule!r} for disconnected graphs: use {' or '.join(RULES)}")
