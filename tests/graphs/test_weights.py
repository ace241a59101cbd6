"""Gossip matrices and MATCHA's weights against closed forms, sampling and a second optimiser; and refused input."""

import numpy as np
import pytest
from hypothesis import assume, given, settings
from hypothesis import strategies as st

from aldsgd.graphs import Topology, complete, paper_graph, ring, star
from aldsgd.graphs import weights as mixing
from aldsgd.graphs.weights import (
    equal_weight_alpha,
    matcha_weights,
    metropolis_matrix,
)
from aldsgd.support.errors import ConfigError
from aldsgd.theory.mixing import GossipStep
from aldsgd.theory.spectra import period_contraction
from tests.helpers.graph_cases import LEVELS, simple_graphs

# Fixed matrices


@given(simple_graphs(), st.floats(-2, 2))
@settings(max_examples=100, deadline=None)
def test_sums_and_symmetry(graph, alpha):
    topology = Topology.from_edges(*graph)
    for w in (GossipStep(topology, alpha).gossip, metropolis_matrix(topology)):
        assert np.array_equal(w, w.T)
        assert np.allclose(w.sum(axis=0), 1, rtol=0, atol=1e-12)
        assert np.allclose(w.sum(axis=1), 1, rtol=0, atol=1e-12)
        for i in range(topology.n):
            for j in range(i):
                assert (j, i) in topology.edges or w[i, j] == 0


@given(simple_graphs(most=9))
@settings(max_examples=150, deadline=None)
def test_rho_is_below_one_exactly_on_connected_graphs(graph):
    topology = Topology.from_edges(*graph)
    matrices = [metropolis_matrix(topology)]
    matrices += [GossipStep(topology, equal_weight_alpha(topology.laplacian, rule)).gossip for rule in mixing.RULES]
    for w in matrices:
        if topology.is_connected:
            assert period_contraction(w)["norm"] < 1 - 1e-4
            assert np.allclose(np.linalg.matrix_power(w, 2000), 1 / topology.n, atol=1e-3)
        else:
            assert abs(period_contraction(w)["norm"] - 1) < 1e-12


@given(simple_graphs(most=8))
@settings(max_examples=50, deadline=None)
def test_equal_weight_alpha_is_the_best_one(graph):
    topology = Topology.from_edges(*graph)
    assume(topology.is_connected and topology.n > 1)
    best = equal_weight_alpha(topology.laplacian)
    smallest = period_contraction(GossipStep(topology, best).gossip)["norm"]
    for factor in (0.5, 0.9, 0.999, 1.001, 1.1, 1.5):
        assert period_contraction(GossipStep(topology, factor * best).gossip)["norm"] >= smallest - 1e-12


@pytest.mark.parametrize("n", [3, 4, 8, 11])
def test_ring_closed_form(n):
    # Eigenvalues 2 - 2 cos(2 pi k / n).
    spectrum = sorted(2 - 2 * np.cos(2 * np.pi * k / n) for k in range(n))
    alpha = 2 / (spectrum[1] + spectrum[-1])
    assert equal_weight_alpha(ring(n).laplacian) == pytest.approx(alpha, abs=1e-12)
    assert period_contraction(GossipStep(ring(n), alpha).gossip)["norm"] == pytest.approx(
        (1 - alpha * spectrum[1]) ** 2, abs=1e-12
    )
    # Metropolis on a ring is 1/3 everywhere: eigenvalues (1 + 2 cos) / 3.
    expected = max(((1 + 2 * np.cos(2 * np.pi * k / n)) / 3) ** 2 for k in range(1, n))
    assert period_contraction(metropolis_matrix(ring(n)))["norm"] == pytest.approx(expected, abs=1e-12)


@pytest.mark.parametrize("n", [2, 5, 8])
def test_complete_closed_form(n):
    assert equal_weight_alpha(complete(n).laplacian) == pytest.approx(1 / n, abs=1e-12)
    for w in (GossipStep(complete(n), 1 / n).gossip, metropolis_matrix(complete(n))):
        assert np.allclose(w, 1 / n, rtol=0, atol=1e-15)
        assert period_contraction(w)["norm"] < 1e-12


def test_star_closed_form():
    # Eigenvalues 0, 1 (n - 2 times), n.
    assert equal_weight_alpha(star(9).laplacian) == pytest.approx(2 / 10, abs=1e-12)
    assert period_contraction(GossipStep(star(9), 0.2).gossip)["norm"] == pytest.approx(0.64, abs=1e-12)
    # Metropolis takes the larger degree of a link: the middle worker's 8.
    assert np.allclose(metropolis_matrix(star(9)).diagonal(), [1 / 9] + [8 / 9] * 8, rtol=0, atol=1e-12)


def test_rho_of_a_matrix_that_is_not_symmetric():
    w = np.array([[0.5, 0.5, 0], [0, 0.5, 0.5], [0.5, 0, 0.5]])
    assert period_contraction(w)["norm"] == pytest.approx(np.linalg.svd(w - 1 / 3)[1][0] ** 2, abs=1e-12)


def test_papers_alpha_and_negative_diagonal():
    graph = paper_graph(100)
    w = GossipStep(graph, equal_weight_alpha(graph.laplacian, "released")).gossip
    assert w.diagonal().min() == pytest.approx(-0.43, abs=0.005)
    sparse = paper_graph(38.5)
    assert equal_weight_alpha(sparse.laplacian, "released") == pytest.approx(0.536, abs=0.0005)
    assert equal_weight_alpha(sparse.laplacian) == pytest.approx(0.5, abs=1e-12)
    # The artefact of the released rule: an eigenvalue -1, so workers of one component swap for ever.
    assert np.linalg.eigvalsh(GossipStep(sparse, equal_weight_alpha(sparse.laplacian, "released")).gossip)[
        0
    ] == pytest.approx(-1)
    inside = np.linalg.eigvalsh(GossipStep(sparse, 0.5).gossip)
    assert (inside[0] > -0.9, np.sum(inside > 1 - 1e-9)) == (True, 3)


def test_rules_agree_on_connected_graphs_and_no_edges_give_zero():
    for level in LEVELS[:4]:
        laplacian = paper_graph(level).laplacian
        assert equal_weight_alpha(laplacian, "nonzero") == equal_weight_alpha(laplacian, "released")
    assert equal_weight_alpha(np.zeros((3, 3))) == equal_weight_alpha(np.zeros((1, 1))) == 0


# Refused input


def test_unknown_rule_is_refused():
    for call in (lambda: matcha_weights(ring(4), 0.5, "zero"), lambda: equal_weight_alpha(ring(4).laplacian, "zero")):
        with pytest.raises(ConfigError, match="unknown rule 'zero'.*nonzero or released"):
            call()
