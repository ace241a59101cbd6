"""RelaySGD: against the transcription of its authors' description, worker by worker and message by message."""

from collections import defaultdict

import networkx as nx
import numpy as np
import pytest

from aldsgd.graphs import Topology, line, paper_graph, paper_set, ring, star
from aldsgd.support.errors import ConfigError
from baselines.allreduce import AllReduce
from baselines.dpsgd import DPSGD
from baselines.related.relaysgd import RelaySGD, spanning_tree
from experiments.running.configuration import RunConfig
from tests.helpers.local_steps import CLOSE, SLOWLY, spent
from tests.helpers.quadratics import Quadratics, end, walk


@pytest.mark.parametrize("graph", [*(nx.random_labeled_tree(7, seed=seed) for seed in range(3)), nx.star_graph(6)])
def test_relaysgd_equals_its_transcription(graph):
    n, problem = 7, Quadratics(7)
    x, messages, counts = problem.start, defaultdict(float), defaultdict(int)
    for t, *_, eta, after in walk(RelaySGD(Topology.from_networkx(graph)), problem, **SLOWLY):
        x = x - eta * problem.gradient(x, t)
        sent, counted = defaultdict(float), defaultdict(int)
        for i in graph:
            for j in graph[i]:
                sent[i, j] = x[i] + sum(messages[k, i] for k in graph[i] if k != j)
                counted[i, j] = 1 + sum(counts[k, i] for k in graph[i] if k != j)
        messages, counts = sent, counted
        x = np.stack(
            [
                ((n - sum(counts[j, i] for j in graph[i])) * x[i] + sum(messages[j, i] for j in graph[i])) / n
                for i in range(n)
            ]
        )
        np.testing.assert_allclose(after["x"], x, **CLOSE)


def test_of_two_workers_it_is_an_all_reduce_and_one_trains_alone():
    for n in (1, 2):
        found, expected = end(RelaySGD(line(n)), Quadratics(n)), end(AllReduce(n), Quadratics(n))
        np.testing.assert_allclose(found, expected, **CLOSE)


def test_a_model_arrives_after_as_many_steps_as_it_is_far():
    for t, *_, after in walk(RelaySGD(line(6)), Quadratics(6), 8):
        counts = sum(after[name] for name in after if name.startswith("count"))[:, 0]
        near = [sum(0 < abs(i - j) <= t + 1 for j in range(6)) for i in range(6)]
        assert counts.tolist() == near and (t < 4) == (min(near) < 5)


def test_data_that_differ_do_no_harm():
    problem = Quadratics(6, noise=0.0)
    slow = dict(lr=0.05, schedule="constant")
    last = end(RelaySGD(ring(6)), problem, 700, **slow)[-1]
    np.testing.assert_allclose(last, np.tile(problem.optimum, (6, 1)), rtol=0, atol=1e-4)
    assert np.abs(end(DPSGD(ring(6)), problem, 300, **slow)[-1] - problem.optimum).max() > 1e-3


def test_of_a_graph_with_cycles_a_tree_is_left():
    for graph in (ring(8), paper_graph(100), star(5), paper_graph(53.8)):
        tree = spanning_tree(graph)
        assert nx.is_tree(tree.to_networkx()) and set(tree.edges) <= set(graph.edges) and tree.n == graph.n
        assert len(tree.matchings) == max(tree.degrees)
        # A row and a number over each edge, both ways.
        assert spent(RelaySGD(graph), 3, numbers=1) == 3 * 2 * (graph.n - 1) * 2 * 4


@pytest.mark.parametrize(
    "make, message",
    [
        (lambda: RelaySGD(paper_set(100, 2)), "over a single tree"),
        (lambda: RunConfig(method="relaysgd", graphs=3).algorithm(5), "over a single tree"),
        (lambda: RelaySGD(Topology.from_edges(4, [(0, 1), (2, 3)])), "not connected"),
    ],
)
def test_what_does_not_fit_is_one_sentence(make, message):
    with pytest.raises(ConfigError, match=message) as caught:
        make()
    assert "\n" not in str(caught.value)
