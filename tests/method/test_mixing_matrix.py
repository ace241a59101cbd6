"""D-PSGD trains with the matrices whose sums the checker accepts, and they preserve the workers' mean."""

import cvxpy as cp
import numpy as np
import pandas as pd
import pytest
import scipy.sparse
import torch

from aldsgd import DPSGD, ConfigError
from aldsgd.graphs import paper_graph, ring
from aldsgd.graphs.weights import metropolis_matrix
from aldsgd.network.one_process import LocalNetwork
from aldsgd.theory.assumptions import check_assumptions
from aldsgd.theory.setting import Setting
from tests.helpers.stepping import take

GRAPH = paper_graph(100)
W = metropolis_matrix(GRAPH)
NOISE = np.random.default_rng(0).standard_normal((8, 8))


def trained_matrix(method):
    models = torch.eye(method.n, dtype=torch.float64)
    take(method, 0, LocalNetwork(method.n), models, torch.zeros_like(models), 0.1, torch.zeros(method.n))
    return models.numpy()


def fastest_mixing(solver):
    matrix = cp.Variable((8, 8))
    constraints = [matrix == matrix.T, cp.sum(matrix, axis=1) == 1, matrix[W == 0] == 0]
    cp.Problem(cp.Minimize(cp.sigma_max(matrix - 1 / 8)), constraints).solve(solver)
    return matrix


ACCEPTED = {
    "float32": lambda: torch.tensor(W, dtype=torch.float32),
    "float16": lambda: W.astype(np.float16),
    "bfloat16": lambda: torch.tensor(W, dtype=torch.bfloat16),
    "with a gradient": lambda: torch.tensor(W, requires_grad=True),
    "sparse": lambda: scipy.sparse.csr_array(W),
    "four decimals": lambda: W.round(4).tolist(),
    "noise on the edges": lambda: W + 1e-7 * NOISE * (W != 0),
    "noise everywhere": lambda: W + 1e-6 * NOISE,
    "invisible noise": lambda: W + 1e-11 * NOISE,
    "SCS": lambda: fastest_mixing("SCS").value,
    "Clarabel": lambda: fastest_mixing("CLARABEL"),
}


@pytest.mark.parametrize("name", ACCEPTED)
def test_an_imprecise_matrix_trains_as_the_checker_judges_it_and_keeps_the_mean(name):
    matrix = ACCEPTED[name]()
    setting = Setting(matrix=matrix, graph=GRAPH)
    checks, trained = check_assumptions(setting, leaders=False), trained_matrix(DPSGD(GRAPH, matrix=matrix))
    assert checks["mean_preserved"].holds and checks["consensus"].holds
    np.testing.assert_allclose(trained, setting.matrices[0], rtol=0, atol=1e-8)
    np.testing.assert_allclose(np.linalg.matrix_power(trained, 100_000), np.full((8, 8), 1 / 8), rtol=1e-6)


def test_a_precise_matrix_is_used_as_it_is_even_with_a_tiny_or_a_one_way_weight():
    weak = np.array([[0.5, 0.5, 0, 0], [0.5, 0.5 - 1e-5, 1e-5, 0], [0, 1e-5, 0.5 - 1e-5, 0.5], [0, 0, 0.5, 0.5]])
    for matrix in (weak, (np.eye(4) + np.roll(np.eye(4), 1, 0)) / 2):
        assert np.array_equal(trained_matrix(DPSGD(ring(4), matrix=matrix)), matrix)


@pytest.mark.parametrize(
    "error, message, key",
    [
        (np.diag([0, 0, 1e-3, 0]), "row 2 of the mixing matrix sums to 1.001;", "w_rows"),
        (1e-3 * np.outer([0, 1, 0, 0], [1, -2, 1, 0]), "column 1 of the mixing matrix sums to 0.998;", "w_columns"),
        (0.1 * np.outer([1, 0, -1, 0], [-1, 0, 1, 0]), "between workers 0 and 2, which no edge joins", "edges_used"),
    ],
)
def test_training_and_the_checker_find_the_same_fault(error, message, key):
    matrix = metropolis_matrix(ring(4)) + error
    assert check_assumptions(Setting(matrix=matrix, graph=ring(4)), leaders=False)[key].holds is False
    with pytest.raises(ConfigError, match=message):
        DPSGD(ring(4), matrix=matrix)


@pytest.mark.parametrize(
    "matrix, message",
    [
        (W[:2], r"square, not of shape \(2, 8\)"),
        (W[0], r"square, not of shape \(8,\)"),
        (W[:0, :0], r"square, not of shape \(0, 0\)"),
        (W + np.diag([0] * 7 + [np.inf]), "row 7 .* not finite"),
        (W + np.diag([0, np.nan] + [0] * 6), "row 1 .* not finite"),
        (W + 0j, "real numbers"),
        (W.astype(str), "real numbers"),
        (W.astype(object), "real numbers"),
        ([*W.tolist()[:7], [1.0]], "real numbers"),
        (pd.DataFrame(W), r"give frame.to_numpy\(\), in the order of the workers"),
    ],
)
def test_what_is_no_matrix_is_rejected(matrix, message):
    with pytest.raises(ConfigError, match=message):
        DPSGD(GRAPH, matrix=matrix)
