"""Closed forms of graphs, schedules and bounds, and what bad input is told."""

import math
import re
from pathlib import Path

import networkx as nx
import numpy as np
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from aldsgd.graphs import (
    Rotation,
    Topology,
    complete,
    erdos_renyi,
    line,
    paper_graph,
    paper_set,
    ring,
    star,
)  # fmt: skip
from aldsgd.graphs.weights import equal_weight_alpha, matcha_weights, metropolis_matrix
from aldsgd.support.errors import ConfigError
from aldsgd.theory import bounds, spectra
from aldsgd.theory.leaders import (
    combine,
    dpsgd_schedule,
    matcha_schedule,
    operator,
    step_terms,
)  # fmt: skip
from aldsgd.theory.mixing import GossipStep, base_schedule
from aldsgd.theory.orders import CORE, Leading, led_rate, period_moments
from aldsgd.theory.quadratics import exact_trajectory
from baselines.dpsgd import DPSGD, ReleasedDPSGD
from tests.helpers.reference import consensus_recursion


@pytest.mark.parametrize("n", [3, 4, 7, 8, 13])
def test_spectra_in_closed_form(n):
    k = np.arange(n)
    assert np.allclose(spectra.spectrum(ring(n)), np.sort(2 - 2 * np.cos(2 * np.pi * k / n)))
    assert np.allclose(spectra.spectrum(complete(n)), [0] + [n] * (n - 1))
    assert np.allclose(spectra.spectrum(line(n)), 2 - 2 * np.cos(np.pi * k / n))
    assert np.allclose(spectra.spectrum(star(n)), [0] + [1] * (n - 2) + [n])


@pytest.mark.parametrize("n", [4, 8, 12])
def test_rho_of_the_even_ring(n):
    low = 2 - 2 * math.cos(2 * math.pi / n)
    expected = ((4 - low) / (4 + low)) ** 2
    w = GossipStep(ring(n), equal_weight_alpha(ring(n).laplacian)).gossip
    assert spectra.fastest_rho(spectra.spectrum(ring(n))) == pytest.approx(expected)
    assert spectra.period_contraction(w)["norm"] == pytest.approx(expected)
    assert spectra.period_contraction([w])["radius"] == pytest.approx(expected)
    assert spectra.period_contraction([w] * 3)["norm"] == pytest.approx(expected**3)


def test_no_alpha_beats_the_best_one():
    graph = erdos_renyi(9, 0.5, seed=3)
    best = spectra.fastest_rho(spectra.spectrum(graph))
    tried = [
        spectra.period_contraction(GossipStep(graph, alpha).gossip)["norm"] for alpha in np.linspace(0.01, 0.6, 300)
    ]
    assert best <= min(tried) + 1e-12 and min(tried) == pytest.approx(best, abs=5e-3)


@pytest.mark.parametrize("graph", [paper_graph(53.8), ring(8), star(6)])
def test_matcha_at_budget_one_is_dpsgd_with_the_best_alpha(graph):
    weights = matcha_weights(graph, 1.0)
    assert weights.rho == pytest.approx(spectra.fastest_rho(spectra.spectrum(graph)), abs=1e-7)
    (step,) = matcha_schedule([graph], 1.0)
    assert step.graph == graph and not step.is_random


def test_a_disconnected_graph_never_agrees():
    graph = paper_graph(38.5)
    for rule in ("nonzero", "released"):
        (step,) = dpsgd_schedule([graph], rule=rule)
        w = step.gossip
        found = spectra.period_contraction([w, w])
        assert [found[key] for key in ("norm", "rate", "radius")] == pytest.approx([1, 1, 1])
    assert spectra.groups_of_matrices([w]).members == [[0, 1, 2, 3, 5, 6], [4], [7]]
    together = [s.gossip for s in dpsgd_schedule(paper_set(38.5))]
    assert spectra.period_contraction(together)["radius"] < 0.8


def test_the_released_schedule_cuts_workers_0_and_4_off():
    matrices = [step.gossip for step in base_schedule([paper_graph(100)], "authors")]
    assert spectra.groups_of_matrices(matrices).members == [[0, 4], [1, 2, 3, 5, 6, 7]]


@pytest.mark.parametrize(
    "count, order", [(1, "uniform"), (2, "uniform"), (3, "uniform"), (2, "released"), (3, "released")]
)
def test_schedules_are_those_of_the_methods(count, order):
    graphs = paper_set(69.2, count)
    rotation = Rotation(count, order, 6)
    period = 6
    method = DPSGD(graphs, rotation)
    for t, step in enumerate(dpsgd_schedule(graphs, rotation, period)):
        assert step.graph.matchings == method.step(t).links.matchings and not step.is_random
        assert step.alpha == method.alphas[rotation.at(t)]
    if order == "uniform":
        released = ReleasedDPSGD(graphs)
        schedule = base_schedule(graphs, "authors")
        for t in range(12):
            assert schedule[t % len(schedule)].graph.matchings == released.step(t).links.matchings


def test_the_released_order_agrees_over_an_epoch():
    graphs = paper_set(38.5)
    b, a, _, c, _ = (GossipStep(graphs[i], equal_weight_alpha(graphs[i].laplacian)).gossip for i in (1, 0, 1, 2, 1))
    radius = abs(np.linalg.eigvals(b @ c @ b @ a @ b - 1 / 8)).max()
    assert led_rate(dpsgd_schedule(graphs, Rotation(3, "released", 5)), CORE) == pytest.approx(radius ** (2 / 5))
    long = dpsgd_schedule(graphs, Rotation(3, "released", 3000))  # whose product is below any float
    assert led_rate(long, CORE) == pytest.approx(led_rate(dpsgd_schedule(graphs, Rotation(3, "released", 6)), CORE))
    with pytest.raises(ConfigError, match="of 2 graphs, but 3"):
        dpsgd_schedule(graphs, Rotation(2))


def test_a_matrix_of_ones_own():
    graph = star(5)
    w = metropolis_matrix(graph)  # 1 - 1/5 is its second eigenvalue
    assert spectra.period_contraction(w) == spectra.period_contraction(w.tolist()) == spectra.period_contraction([w])
    assert spectra.period_contraction(w)["rate"] == pytest.approx(0.64)
    assert led_rate(dpsgd_schedule(graph, matrix=w), CORE) == pytest.approx(0.64)
    both = dpsgd_schedule(graph, matrix=w) + dpsgd_schedule(complete(5), matrix=np.full((5, 5), 0.2))
    assert led_rate(both, CORE) == pytest.approx(0, abs=1e-7)
    for matrix, message in ((np.eye(4), r"shape \(5, 5\)"), (np.full((5, 5), 0.2), "no edge joins")):
        with pytest.raises(ConfigError, match=message):
            dpsgd_schedule(graph, matrix=matrix)
    with pytest.raises(ConfigError, match=r"dpsgd_schedule\(graph, matrix=W\)"):
        led_rate(w, CORE)


def test_push_sum_agrees_at_the_rate_of_the_transpose():
    rng = np.random.default_rng(1)
    one, two, three = (m / m.sum(axis=0) for m in rng.random((3, 4, 4)) + np.eye(4))
    with pytest.raises(ConfigError, match="give its transpose, and several in reverse order"):
        spectra.period_contraction([one, two, three])
    found = spectra.period_contraction([three.T, two.T, one.T])["radius"]
    second = np.sort(abs(np.linalg.eigvals(three @ two @ one)))[-2]
    assert found == pytest.approx(second ** (2 / 3))


def test_one_worker_and_no_links():
    found = [spectra.fastest_rho(spectra.spectrum(Topology(n, ()))) for n in (1, 3)]
    found += [led_rate(dpsgd_schedule(Topology(n, ())), CORE) for n in (1, 3)]
    assert found == pytest.approx([0, 1, 0, 1])


def test_products_of_a_period_are_in_the_order_of_time():
    rng = np.random.default_rng(0)
    first, second = (m / m.sum(axis=1, keepdims=True) for m in rng.random((2, 4, 4)))
    norm = spectra.period_contraction([first, second])["norm"]
    assert norm == pytest.approx(np.linalg.norm((np.eye(4) - 0.25) @ second @ first, 2) ** 2)
    assert norm != pytest.approx(spectra.period_contraction([second, first])["norm"])


def test_finite_time_averaging_is_seen():
    halves = [GossipStep(Topology(4, (matching,)), 0.5).gossip for matching in (((0, 1), (2, 3)), ((0, 2), (1, 3)))]
    assert spectra.period_contraction(halves)["norm"] == pytest.approx(0, abs=1e-30)


@pytest.mark.parametrize("decay", [0.0, 0.5, 0.99])
def test_effective_neighbours(decay):
    n = 6
    for w, expected in ((np.eye(n), 1), (np.full((n, n), 1 / n), n)):
        assert spectra.effective_neighbours(np.kron(w, w), decay) == pytest.approx(expected)
    w = metropolis_matrix(ring(n))
    values = np.linalg.eigvalsh(w) ** 2
    expected = 1 / ((1 - decay) * np.mean(values / (1 - decay * values)))
    assert spectra.effective_neighbours(np.kron(w, w), decay) == pytest.approx(expected)
    (step,) = dpsgd_schedule([complete(n)])
    moment = operator(combine(step_terms(step), step.alpha, (1, 0, 0))).T
    assert spectra.effective_neighbours(moment, decay) == pytest.approx(n)


def test_variance_that_grows_without_end_is_not_a_number():
    w = GossipStep(ring(4), 0.9).gossip
    assert math.isnan(spectra.effective_neighbours(np.kron(w, w), 0.9))


rates = st.floats(0.01, 0.99)


@settings(deadline=None, max_examples=60)
@given(rho=rates, part=st.floats(0.05, 1), sigma2=st.floats(0, 10), zeta2=st.floats(0, 10), n=st.integers(2, 64))
def test_the_closed_bound_covers_the_recursion(rho, part, sigma2, zeta2, n):
    smoothness = 2.0
    eta = part * bounds.largest_step(smoothness, rho)
    recursion = consensus_recursion(eta, smoothness, sigma2, zeta2, n, rho, 300)
    assert recursion[0] == 0 and (np.diff(recursion) >= -1e-12).all()
    assert recursion[-1] <= bounds.consensus_bound(eta, smoothness, sigma2, zeta2, n, rho) * (1 + 1e-9)


def test_bounds_by_hand():
    assert bounds.largest_step(2.0, 0.0) == 0.5
    assert bounds.largest_step(1.0, 0.25) == pytest.approx(0.25)
    assert consensus_recursion(0.1, 1.0, 3.0, 0.0, 4, 0.5, 1)[1] == pytest.approx(0.5 * 0.01 * 3 * 0.75)
    # The complete graph has no network term.
    assert bounds.rate_bound(2.0, 0.1, 100, 1.0, 4.0, 9.0, 8, 0.0) == pytest.approx(4 / 10 + 0.1 * 4 / 8)
    assert bounds.consensus_bound(0.1, 1.0, 3.0, 9.0, 4, 0.25) == pytest.approx(0.0025 * (4 * 2.25 / 1.5 + 144 / 2.25))


def test_numbers_of_ones_own():
    """The listing of docs/theory_checks.md, by hand: L has the eigenvalues 0, 2, 4 and 4."""
    page = (Path(__file__).parents[2] / "docs" / "theory_checks.md").read_text(encoding="utf-8")
    scope: dict = {}
    exec(re.search(r"<!-- listing: theory -->\n```python\n(.*?)```", page, re.DOTALL).group(1), scope)
    problem, rho = scope["problem"], scope["rho"]
    assert rho == pytest.approx(1 / 9) and problem.zeta2 == pytest.approx((1 + 1 + 1 + 1) / 4)
    assert problem.gap(scope["start"]) == pytest.approx((9 + 4.5) / 2)
    bound = 2 * 6.75 / 50 + 0.05 / 4 + 0.0025 / 9 * (4 * 0.75 / 2 + 16 / 4)
    assert bounds.rate_bound(6.75, 0.05, 1000, *scope["constants"]) == pytest.approx(bound)
    exact, _ = exact_trajectory(problem, period_moments(scope["schedule"], CORE), 0.05, 999, scope["start"])
    offsets, total = np.array([9.0, 9.0]), 0.0
    for _ in range(1000):  # SGD with a variance of 1 / 4
        total += np.array([1, 0.25]) @ offsets
        offsets = (1 - 0.05 * np.array([1, 0.5])) ** 2 * offsets + 0.0025 / 8
    assert exact.mean() == pytest.approx(total / 1000) and exact.mean() < bound


def test_bad_input_is_named():
    with pytest.raises(ConfigError, match="row 1 .* does not sum to one"):
        spectra.period_contraction([[1, 0], [0.5, 0.4]])
    with pytest.raises(ConfigError, match="row 0 .* does not sum to one"):
        spectra.period_contraction([[np.nan, 0], [0.5, 0.5]])
    with pytest.raises(ConfigError, match="square"):
        spectra.period_contraction(np.ones((2, 3)) / 3)
    with pytest.raises(ConfigError, match=r"\[2, 3\]"):
        spectra.period_contraction([np.eye(2), np.eye(3)])
    with pytest.raises(ConfigError, match="one size"):
        spectra.period_contraction([])
    with pytest.raises(ConfigError, match="rho"):
        bounds.largest_step(1.0, 1.0)
    with pytest.raises(ConfigError, match="step"):
        bounds.consensus_bound(0.9, 1.0, 1.0, 1.0, 4, 0.5)
    for wrong, message in ({"gap": -1.0}, "gap"), ({"steps": 0}, "steps"), ({"sigma2": math.nan}, "sigma2"), (
        {"smoothness": 0.0}, "smoothness above 0"
    ):  # fmt: skip
        constants = {"gap": 1.0, "eta": 0.1, "steps": 9, "smoothness": 1.0, "sigma2": 1.0, "zeta2": 1.0, "n": 4}
        with pytest.raises(ConfigError, match=message):
            bounds.rate_bound(**constants | wrong, rho=0.1)
    with pytest.raises(ConfigError, match="same number of workers, not 4, 5"):
        dpsgd_schedule([ring(4), ring(5)])
    with pytest.raises(ConfigError, match="65 workers are too many .* up to 64"):
        led_rate(dpsgd_schedule(ring(65)), CORE)
    with pytest.raises(ConfigError, match="a step has 5 workers instead of 4"):
        led_rate(dpsgd_schedule(ring(4)) + dpsgd_schedule(ring(5)), CORE)
    with pytest.raises(ConfigError, match="given as Graph, not as a Topology"):
        dpsgd_schedule(nx.path_graph(3))
    with pytest.raises(ConfigError, match="two matchings"):
        base_schedule([line(2)], "authors")
    with pytest.raises(ConfigError, match="19 matchings"):
        matcha_schedule(star(20), 0.5)
    with pytest.raises(ConfigError, match="sum to one"):
        Leading((0.3, 0.1, 0.2))
