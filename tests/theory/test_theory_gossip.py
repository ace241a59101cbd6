"""Schedules and drift correctors where the answer is known, against plain matrices, and how they are judged."""

import sys
from pathlib import Path

import numpy as np
import pandas as pd
import pytest
import torch

from aldsgd.al_dsgd import ALDSGD
from aldsgd.graphs import paper_graph, ring
from aldsgd.graphs.schedules import hypercube
from aldsgd.graphs.weights import gossip_matrix
from aldsgd.theory import records
from aldsgd.theory.gossip import Unlike, left, moved, products, rest
from baselines.dpsgd import DPSGD
from baselines.related.exact_diffusion import ExactDiffusion
from experiments.report.statements import CONFIRMED, REFUTED, UNTESTED
from experiments.shared import theory_common
from experiments.studies.theory.many_workers import one_run
from experiments.theory import gossip as theory_gossip
from experiments.theory.gossip import statements as gossip_statements
from tests.helpers.studies import script_modules

ROOT = Path(__file__).parents[2]


def test_products_are_those_of_the_matrices():
    graph = paper_graph(53.8)
    core = DPSGD(graph)
    w = gossip_matrix(graph, core.alphas[0])
    one, two = products(core, 2)
    np.testing.assert_allclose(one, w, rtol=0, atol=1e-15)
    np.testing.assert_allclose(two, w @ w, rtol=0, atol=1e-15)
    J = np.full((8, 8), 1 / 8)
    assert left(two) == pytest.approx(np.square(two - J).sum() / 7) and moved(two) < 1e-30
    assert left(np.eye(8)) == pytest.approx(1) and left(J) < 1e-30 and moved(np.eye(8)[[0] * 8]) == pytest.approx(7)


def test_leaders_of_a_product_are_drawn_from_its_seed():
    def end(seed):
        return products(ALDSGD(DPSGD(hypercube(8))), 3, seed)[-1]

    np.testing.assert_array_equal(end(1), end(1))
    np.testing.assert_allclose(end(1).sum(axis=1), 1)  # rows average, columns need not
    assert moved(end(1)) > 1e-3 < np.abs(end(1) - end(2)).max()


def test_where_dpsgd_rests_is_a_linear_system():
    """x = W (x - eta h (x - a)), for all workers at once."""
    problem, graph, eta = Unlike.random(8, 3, 1.0, 0.2, 4), ring(8), 0.1
    w = gossip_matrix(graph, DPSGD(graph).alphas[0])
    x = np.empty((8, 3))
    for k in range(3):
        h, a = problem.curvatures[:, k], problem.centres[:, k]
        x[:, k] = np.linalg.solve(np.eye(8) - w @ np.diag(1 - eta * h), w @ (eta * h * a))
    found = rest(DPSGD(graph), problem, eta, 4000)
    assert found.rested
    assert found.mean == pytest.approx(np.square(x.mean(axis=0) - problem.minimum).sum(), rel=1e-9)
    assert found.worst == pytest.approx(np.square(x - problem.minimum).sum(axis=1).max(), rel=1e-9)
    assert rest(ExactDiffusion(DPSGD(graph)), problem, eta, 4000).worst < 1e-20
    assert np.isinf(rest(DPSGD(graph), problem, 4.0, 4000).worst)


@pytest.mark.long
def test_the_script_and_its_verdicts(tmp_path, monkeypatch):
    monkeypatch.setattr(theory_gossip, "METHODS", {m: theory_gossip.METHODS[m] for m in ("D-PSGD", "AL-DSGD", "D2")})
    monkeypatch.setitem(theory_gossip.DRAWS, "smoke", 20)
    monkeypatch.setattr(sys, "argv", ["theory_gossip", "--preset", "smoke", "--seeds", "0", "--results", str(tmp_path)])
    theory_common.main(vars(theory_gossip))
    _, frames = records.read(tmp_path, "theory_gossip")
    found = {s.text: s.verdict for s in gossip_statements(frames)}
    exact = (
        "The hypercube, one-peer, Base-2 and Base-3 schedules average exactly in one period, starting at the first step"
    )
    assert found[exact] == "confirmed"
    frames["gossip_agreement"].loc[lambda rows: rows["schedule"] == "one_peer", "start"] = 1e-3
    assert {s.text: s.verdict for s in gossip_statements(frames)}[
        exact
    ] == "confirmed in 3 of 4 cases. Refuted for: one_peer, 8 workers"
    rest_ = frames["gossip_rest"]
    assert rest_[rest_["refused"].astype(bool)]["method"].unique().tolist() == ["D2"]
    aldsgd = "AL-DSGD: the mean model converges to the minimum of F"
    assert found[aldsgd] == "refuted"
    rest_.loc[rest_["method"] == "AL-DSGD", "mean"] = 0.0
    assert {s.text: s.verdict for s in gossip_statements(frames)}[aldsgd] == "confirmed"
    assert isinstance(rest_, pd.DataFrame)


def test_a_run_that_still_moves_refutes_nothing():
    rows = [("D2", 1e-25, True), ("exact diffusion", 1e-18, False), ("gradient tracking", np.inf, False)]
    place = {"graph": "ring", "weights": "equal", "eta": 0.1, "refused": False}
    frame = pd.DataFrame([place | {"method": name, "worst": far, "rested": done} for name, far, done in rows])
    words = {
        one.text.partition(":")[0]: one.verdict for one in theory_gossip.resting(frame.assign(mean=frame["worst"]))
    }
    assert words["D2"] == CONFIRMED and words["exact diffusion"] == UNTESTED and words["gradient tracking"] == REFUTED


def test_many_workers_minimise_the_stated_objective_and_no_weight_decay():
    """Workers that stand at the optimum of a problem without noise stay there."""

    class Flat:
        target, eta, start = 0.0, 0.1, torch.ones(4, 2)

        def draw(self, x):
            return torch.zeros(4), torch.zeros(4, 2)

        def excess(self, x):
            return float(x.mean())

    assert one_run(DPSGD(ring(4)), Flat(), 50)["excess"] == pytest.approx(1, abs=1e-5)


@pytest.mark.parametrize("record", sorted((ROOT / "results" / "theory").glob("*.json")), ids=lambda path: path.stem)
def test_the_bare_command_of_a_script_makes_its_committed_tables_again(record):
    """With other default options than the recorded ones it would refuse to replace them."""
    p = theory_common.parser(vars(script_modules()[record.stem]))
    assert theory_common.unlike(ROOT / "results", record.stem, p.parse_args([]), p) == ""
