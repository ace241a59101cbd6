"""Momentum and drift correction on gossip: each method against a plain transcription, and what it conserves."""

import warnings

import numpy as np
import pytest
import torch

from aldsgd.al_dsgd import ALDSGD
from aldsgd.graphs import Rotation, complete, paper_graph, ring
from aldsgd.support.errors import ConfigError
from baselines.allreduce import AllReduce
from baselines.dpsgd import DPSGD
from baselines.matcha import MATCHA
from baselines.related.beer import BEER
from baselines.related.d2 import D2, matrix_of
from baselines.related.decentlam import DecentLaM
from baselines.related.demuon import DeMuon
from baselines.related.dsgd_ac import AdaptiveConsensus
from baselines.related.exact_diffusion import ExactDiffusion
from baselines.related.gradient_tracking import GradientTracking
from baselines.related.kgt import KGT
from baselines.related.local_sgd import LocalSteps
from baselines.related.momentum_tracking import MomentumTracking
from baselines.related.quasi_global import QuasiGlobal
from baselines.single import Single
from experiments.running.configuration import RunConfig
from tests.helpers import reference
from tests.helpers.quadratics import Quadratics, end, gossip, random_graph, walk

# The transcriptions of the equations use equal weights.
pytestmark = pytest.mark.filterwarnings("ignore:.*may diverge")

CLOSE = dict(rtol=0, atol=1e-12)
SLOWLY = dict(schedule="cosine", warmup=3)  # a rate that changes at every step, first up, then down


# Plain transcriptions: one step of (x, memory) with W as a function of rows


def qg(x, memory, g, eta, W, t, beta=0.8):
    m = memory.get("m", 0 * x)
    new = W(x - eta * (beta * m + g))
    return new, {"m": beta * m + (1 - beta) * (x - new) / eta}


def qg_nesterov(x, memory, g, eta, W, t, beta=0.9):
    m = memory.get("m", 0 * x)
    new = W(x - eta * (g + beta * (beta * m + g)))
    return new, {"m": 0.9 * m + 0.1 * (x - new) / eta}


def decentlam(x, memory, g, eta, W, t, beta=0.8):
    m = beta * memory.get("m", 0 * x) + (x - W(x - eta * g)) / eta
    return x - eta * m, {"m": m}


def gt_cta(x, memory, g, eta, W, t):
    y = g if t == 0 else W(memory["y"]) + g - memory["g"]
    return W(x) - eta * y, {"y": y, "g": g}


def gt_atc(x, memory, g, eta, W, t):
    y = g if t == 0 else memory["mixed y"] + g - memory["g"]
    return W(x - eta * y), {"mixed y": W(y), "g": g}


def ed(x, memory, g, eta, W, t):
    y = x - eta * g
    z = x + y - (memory["y"] if t else x)
    return (z + W(z)) / 2, {"y": y}


def edm(x, memory, g, eta, W, t, beta=0.8):
    m = beta * memory.get("m", 0 * x) + (1 - beta) * g
    new, kept = ed(x, memory, m, eta, W, t)
    return new, {**kept, "m": m}


def d2(x, memory, g, eta, W, t):
    """As the paper has it, the old step with its own rate."""
    new = W(x - eta * g) if t == 0 else W(2 * x - memory["x"] - eta * g + memory["step"])
    return new, {"x": x, "step": eta * g}


def mt(x, memory, g, eta, W, t, beta=0.8):
    c = W(memory["c - m"]) + memory["m"] if t else (g - g.mean(axis=0)) / (1 - beta)
    m = beta * (memory["m"] if t else c) + g
    assert np.abs(c.sum(axis=0)).max() < 1e-11
    return W(x) - eta * (m - c), {"c - m": c - m, "m": m}


def demuon(x, memory, g, eta, W, t, beta=0.8):
    """Of models that are one vector."""
    old = memory.get("m", 0 * x)
    m = beta * old + (1 - beta) * g
    v = W(memory.get("v", 0 * x) + m - old)
    return W(x - eta * v / np.linalg.norm(v, axis=1, keepdims=True)), {"m": m, "v": v}


def adaptive(x, memory, g, eta, W, t, power=3):
    start = eta if t == 5 else memory.get("start")
    gamma = 1 if t < 5 else (eta / start) ** power
    return (1 - gamma) * x + gamma * W(x) - eta * g, {"start": start}


METHODS = {
    "qg": (lambda core: QuasiGlobal(core, 0.8), qg),
    "qg_nesterov": (lambda core: QuasiGlobal(core, form="nesterov"), qg_nesterov),
    "decentlam": (lambda core: DecentLaM(core, 0.8), decentlam),
    "gt_cta": (GradientTracking, gt_cta),
    "gt_atc": (lambda core: GradientTracking(core, "adapt_then_combine"), gt_atc),
    "kgt, one local step": (lambda core: KGT(core, 1), gt_atc),
    "ed": (ExactDiffusion, ed),
    "edm": (lambda core: ExactDiffusion(core, 0.8), edm),
    "d2": (D2, d2),
    "mt": (lambda core: MomentumTracking(core, 0.8), mt),
    "demuon": (lambda core: DeMuon(core, 0.8), demuon),
    "adaptive": (lambda core: AdaptiveConsensus(core, 3, start=5), adaptive),
}


@pytest.mark.long
@pytest.mark.parametrize("seed", range(3))
@pytest.mark.parametrize("name", list(METHODS))
def test_every_method_equals_its_transcription(name, seed):
    make, slow = METHODS[name]
    graphs, problem = (random_graph(7, seed), random_graph(7, seed + 10)), Quadratics(7, seed=seed)
    weights = "metropolis" if name == "d2" else "equal"
    core = DPSGD(graphs, weights=weights)
    algorithm = make(core)
    x, memory = problem.start, {}
    for t, _, _, rate, after in walk(algorithm, problem, **SLOWLY):
        graph = graphs[t % 2]
        if name == "d2":  # Metropolis weights, written out
            W = matrix_of(core.step(t).after[0], 7)
            mix = lambda rows, W=W: np.stack([sum(W[i, j] * rows[j] for j in range(7)) for i in range(7)])  # noqa: E731
        else:
            mix = gossip(core.alphas[t % 2], graph.matchings)
        x, memory = slow(x, memory, problem.gradient(x, t), rate, mix, t)
        np.testing.assert_allclose(after["x"], x, **CLOSE)


@pytest.mark.parametrize("name", list(METHODS))
def test_rates_of_their_own_move_each_worker_by_its_own(name):
    make, slow = METHODS[name]
    graph, problem, rates = random_graph(5, 1), Quadratics(5, seed=1), np.linspace(0.02, 0.1, 5)
    core = DPSGD(graph, weights="metropolis")
    W = matrix_of(core.step(0).after[0], 5)
    x, memory = problem.start, {}
    for t, *_, after in walk(make(core), problem, lr=rates, steps=12):
        x, memory = slow(x, memory, problem.gradient(x, t), rates[:, None], lambda rows: W @ rows, t)
        np.testing.assert_allclose(after["x"], x, **CLOSE)


def orthogonal(part, shape):
    """One tensor's step, with its singular vectors and singular values near one."""
    sides = [side for side in shape if side > 1]
    if len(sides) < 2:
        return part / np.linalg.norm(part)
    Y = part.reshape(sides[0], -1) / (np.linalg.norm(part) + 1e-7)
    for _ in range(5):  # from either side
        A = Y @ Y.T if len(Y) <= Y.shape[1] else Y.T @ Y
        P = -4.775 * A + 2.0315 * A @ A
        Y = 3.4445 * Y + (P @ Y if len(Y) <= Y.shape[1] else Y @ P)
    return Y.ravel()


def test_demuon_takes_every_tensor_in_its_shape():
    shapes = [torch.Size(shape) for shape in ((2, 5), (5,), (1,), (4, 3), (3, 1, 2, 2), (1, 4))]
    ends = np.cumsum([0, *(shape.numel() for shape in shapes)])
    problem, core = Quadratics(5, p=int(ends[-1]), seed=1), DPSGD(random_graph(5, 1), weights="equal")
    W, x, m, v = gossip(core.alphas[0], core.graphs[0].matchings), problem.start, 0.0, 0 * problem.start
    for t, *_, eta, after in walk(DeMuon(core, 0.6), problem, shapes=shapes, **SLOWLY):
        new = 0.6 * m + 0.4 * problem.gradient(x, t)
        v, m = W(v + new - m), new
        pieces = [[orthogonal(row[a:b], s) for a, b, s in zip(ends, ends[1:], shapes, strict=False)] for row in v]
        x = W(x - eta * np.array([np.concatenate(row) for row in pieces]))
        np.testing.assert_allclose(after["x"], x, **CLOSE)
        np.testing.assert_allclose(after["v"].mean(axis=0), m.mean(axis=0), **CLOSE)
    matrix = v[0][: ends[1]].reshape(2, 5)
    left, _, right = np.linalg.svd(matrix, full_matrices=False)
    values = left.T @ orthogonal(v[0][: ends[1]], (2, 5)).reshape(2, 5) @ right.T
    np.testing.assert_allclose(values, np.diag(values.diagonal()), rtol=0, atol=1e-9)
    assert 0.5 < values.diagonal().min() <= values.diagonal().max() < 1.3


def test_demuon_takes_local_steps():
    problem, core = Quadratics(5), DPSGD(random_graph(5, 1))
    for t, before, _, eta, after in walk(LocalSteps(DeMuon(core), 3, merge=8), problem, 9):
        moved = np.linalg.norm(after["x"] - before["x"], axis=1)
        assert t % 3 == 2 or np.allclose(moved, eta, rtol=0, atol=1e-12)
    np.testing.assert_allclose(after["x"], np.tile(after["x"][0], (5, 1)), **CLOSE)


# Identities


def test_without_momentum_quasi_global_and_decentlam_are_dpsgd():
    core, problem = DPSGD(random_graph(6, 2)), Quadratics(6)
    for algorithm in (QuasiGlobal(core, 0.0), QuasiGlobal(core, 0.0, "nesterov"), DecentLaM(core, 0.0)):
        np.testing.assert_allclose(end(algorithm, problem, **SLOWLY), end(core, problem, **SLOWLY), **CLOSE)


def test_quasi_global_alone_follows_its_closed_recurrence_and_is_not_sgd():
    """W = I: m <- (beta + (1 - beta) beta) m + (1 - beta) g."""
    problem, beta, m = Quadratics(3), 0.8, 0.0
    core = DPSGD(ring(3), matrix=np.eye(3), allow_disconnected=True)
    for _, before, g, rate, after in walk(QuasiGlobal(core, beta), problem):
        np.testing.assert_allclose(after["x"], before["x"] - rate * (beta * m + g), **CLOSE)
        m = (beta + (1 - beta) * beta) * m + (1 - beta) * g
        np.testing.assert_allclose(after["m"], m, **CLOSE)
    sgd, heavy = end(Single(3), problem), end(Single(3), problem, momentum=beta)
    assert min(np.abs(end(QuasiGlobal(core, beta), problem) - other).max() for other in (sgd, heavy)) > 1e-2


@pytest.mark.parametrize("form", ["combine_while_adapt", "adapt_then_combine"])
def test_the_tracker_has_the_mean_of_the_gradients_at_every_step(form):
    core = MATCHA(paper_graph(84.6), 0.5, seed=1)
    mixed = form == "combine_while_adapt"
    for _, _, g, _, after in walk(GradientTracking(core, form), Quadratics(8)):
        np.testing.assert_allclose(after["y"].mean(axis=0), g.mean(axis=0), **CLOSE)
        assert mixed or np.abs(after["y"] - g).max() > 1e-3


def test_momentum_tracking_starts_from_the_mean_gradient_and_keeps_the_mean_momentum():
    problem, core = Quadratics(7, seed=3), DPSGD(random_graph(7, 3), weights="equal")
    m = 0.0
    for t, _, g, _, after in walk(MomentumTracking(core, 0.8), problem):
        m = 0.8 * m + g.mean(axis=0)
        np.testing.assert_allclose(after["y"].mean(axis=0), m, **CLOSE)
        if t == 0:
            np.testing.assert_allclose(after["y"], np.tile(g.mean(axis=0), (7, 1)), **CLOSE)
    # beta = 0: gradient tracking from that start.
    mix, y, old = gossip(core.alphas[0], core.graphs[0].matchings), None, None
    x = problem.start
    for t, *_, rate, after in walk(MomentumTracking(core, 0.0), problem):
        g = problem.gradient(x, t)
        y = np.tile(g.mean(axis=0), (7, 1)) if t == 0 else mix(y) + g - old
        x, old = mix(x) - rate * y, g
        np.testing.assert_allclose(after["x"], x, **CLOSE)


def test_exact_diffusion_is_d2_with_the_lazy_matrix():
    graph, problem = random_graph(6, 4), Quadratics(6, seed=4)
    core = DPSGD(graph)
    lazy = (np.eye(6) + matrix_of(core.step(0).after[0], 6)) / 2
    np.testing.assert_allclose(
        end(ExactDiffusion(core), problem, **SLOWLY), end(D2(DPSGD(graph, matrix=lazy)), problem, **SLOWLY), **CLOSE
    )


@pytest.mark.long
def test_corrected_methods_reach_the_optimum_with_a_constant_rate_and_dpsgd_does_not():
    problem, graph = Quadratics(6, seed=5, noise=0.0), random_graph(6, 5)
    core = DPSGD(graph, weights="metropolis")
    methods = [GradientTracking(core), GradientTracking(core, "adapt_then_combine"), ExactDiffusion(core), D2(core),
               ExactDiffusion(core, 0.8), MomentumTracking(core, 0.5), KGT(core, 3)]  # fmt: skip
    for algorithm in methods:
        last = end(algorithm, problem, 1500, lr=0.05, schedule="constant")[-1]
        np.testing.assert_allclose(last, np.tile(problem.optimum, (6, 1)), rtol=0, atol=1e-9, err_msg=str(algorithm))
    for algorithm in (core, QuasiGlobal(core), DecentLaM(core)):
        last = end(algorithm, problem, 1500, lr=0.05, schedule="constant")[-1]
        assert np.abs(last - problem.optimum).max() > 1e-3


def test_on_the_complete_graph_only_some_are_all_reduce():
    """W = J, a common start: D2 and the adapt-then-combine form are, the others are not."""
    n = 5
    problem, core = Quadratics(n), DPSGD(complete(n))
    start = np.tile(problem.start[:1], (n, 1))
    expected = end(AllReduce(n), problem, start=start)
    for algorithm in (D2(core), GradientTracking(core, "adapt_then_combine")):
        np.testing.assert_allclose(end(algorithm, problem, start=start), expected, **CLOSE)
    for algorithm in (GradientTracking(core), ExactDiffusion(core), MomentumTracking(core, 0.0)):
        assert np.abs(end(algorithm, problem, start=start) - expected).max() > 1e-2


def test_adaptive_consensus_is_dpsgd_at_a_constant_rate_or_power_zero_and_keeps_the_mean():
    core, problem = DPSGD(random_graph(6, 6)), Quadratics(6, seed=6)
    plain = DPSGD(core.graphs, form="combine_while_adapt")
    constant = dict(schedule="constant")
    np.testing.assert_allclose(
        end(AdaptiveConsensus(core), problem, **constant), end(plain, problem, **constant), **CLOSE
    )
    np.testing.assert_allclose(
        end(AdaptiveConsensus(core, 0.0), problem, **SLOWLY), end(plain, problem, **SLOWLY), **CLOSE
    )
    spread = []
    for _, before, g, rate, after in walk(AdaptiveConsensus(core, 3.0, start=5), problem, **SLOWLY):
        np.testing.assert_allclose(after["x"].mean(axis=0), (before["x"] - rate * g).mean(axis=0), **CLOSE)
        spread.append(np.abs(after["x"] - after["x"].mean(axis=0)).max())
    assert max(spread[20:]) < max(spread[:5])
    assert np.isfinite(end(AdaptiveConsensus(core), problem, lr=0.0)).all()
    warm = dict(schedule="cosine", warmup=10)  # gossip is whole until the rate falls
    found, expected = end(AdaptiveConsensus(core), problem, **warm), end(plain, problem, **warm)
    np.testing.assert_allclose(found[:10], expected[:10], **CLOSE)
    assert np.abs(found[-1] - expected[-1]).max() > 1e-3


# Wiring


def test_quasi_global_momentum_under_leaders_is_what_the_equations_say():
    graph, problem = paper_graph(84.6), Quadratics(8)
    core = DPSGD(graph)
    algorithm = ALDSGD(QuasiGlobal(core, 0.8))
    x, m = problem.start, 0 * problem.start
    for t, _, _, eta, after in walk(algorithm, problem, **SLOWLY):
        direction = 0.8 * m + problem.gradient(x, t)
        new = reference.released_step(
            x, direction, np.zeros(8), graph.matchings, core.alphas[0], eta, 0.3, 0.1, 0.2, 0.2
        )
        x, m = new, 0.8 * m + 0.2 * (x - new) / eta
        np.testing.assert_allclose(after["x"], x, **CLOSE)


@pytest.mark.parametrize("start", [0, 5])
def test_adaptive_consensus_under_leaders_is_what_the_equations_say(start):
    """X <- (1 - gamma) X + gamma C X - eta G, C from the losses at X; with c = p = 0 it is DSGD-AC."""
    graph, problem = paper_graph(84.6), Quadratics(8)
    core = DPSGD(graph, weights="equal")
    x, first, rates = problem.start, None, dict(schedule="cosine", warmup=3 if start else 0)
    for t, _, _, eta, after in walk(ALDSGD(AdaptiveConsensus(core, 3, start)), problem, **rates):
        first = eta if t >= start and not first else first
        gamma = (eta / first) ** 3 if first else 1
        led = reference.released_step(x, 0 * x, np.zeros(8), graph.matchings, core.alphas[0], eta, 0.3, 0.1, 0.2, 0.2)
        x = (1 - gamma) * x + gamma * led - eta * problem.gradient(x, t)
        np.testing.assert_allclose(after["x"], x, **CLOSE)
    none = dict.fromkeys(("c1", "c2", "p1", "p2"), 0.0)
    alone = AdaptiveConsensus(core, 3, start)
    np.testing.assert_allclose(end(ALDSGD(alone, **none), problem, **rates), end(alone, problem, **rates), **CLOSE)
    with pytest.raises(ConfigError, match="mixes before its gradient step"):
        ALDSGD(alone, order="printed")


def test_d2_refuses_what_it_diverges_on_and_does_diverge_there():
    for level in ("100", "84.6", "69.2", "53.8"):
        with pytest.raises(ConfigError, match=r"smallest eigenvalue of W is -0\.[789]\d*, and D2 diverges") as caught:
            D2(DPSGD(paper_graph(level), weights="equal"))
        assert "\n" not in str(caught.value)
        D2(DPSGD(paper_graph(level), weights="metropolis"))
    with pytest.raises(ConfigError, match="-0.333"):  # exactly -1/3
        D2(DPSGD(ring(8), weights="metropolis"))
    with pytest.raises(ConfigError, match="D2"):
        RunConfig(method="d2", options={"weights": "equal"}).algorithm(10)
    problem, core = Quadratics(8, noise=0.0), DPSGD(paper_graph(100), weights="equal")

    class Unchecked(D2):
        def around(self, step):
            return step

    assert np.abs(end(Unchecked(core), problem, 100)[-1]).max() > 1e3
    assert np.abs(end(ExactDiffusion(core), problem, 100)[-1]).max() < 10


@pytest.mark.parametrize(
    "make, message",
    [
        (lambda: QuasiGlobal(DPSGD(ring(4)), 1.0), "beta = 1.0 is not a valid momentum"),
        (lambda: QuasiGlobal(DPSGD(ring(4)), form="adam"), "heavy_ball, nesterov"),
        (lambda: QuasiGlobal(ring(4)), "wrap a gossip method, as in QuasiGlobal"),
        (lambda: QuasiGlobal(AllReduce(4)), "does not mix exactly once"),
        (lambda: GradientTracking(QuasiGlobal(DPSGD(ring(4)))), "has its own update rule"),
        (lambda: GradientTracking(DPSGD(ring(4)), "sideways"), "combine_while_adapt"),
        (lambda: ALDSGD(GradientTracking(DPSGD(ring(4)))), "does not mix exactly once"),
        (lambda: AdaptiveConsensus(DPSGD(ring(4)), -1), "power = -1"),
        (lambda: end(QuasiGlobal(DPSGD(ring(4))), Quadratics(4), lr=0.0), "divides by the learning rate"),
        (lambda: end(DecentLaM(DPSGD(ring(4))), Quadratics(4), lr=[0.1, 0.1, 0.0, 0.1]), "divides by the learning"),
    ],
)
def test_what_does_not_fit_is_one_sentence(make, message):
    with pytest.raises(ConfigError, match=message) as caught:
        make()
    assert "\n" not in str(caught.value)


@pytest.mark.parametrize(
    "name, rows",
    [("qg", 1), ("decentlam", 1), ("edm", 1), ("d2", 1), ("dsgd_ac", 1), ("gt", 2), ("mt", 2), ("demuon", 2)],
)
def test_bytes_are_those_of_the_rows_that_are_sent(name, rows):
    """53.8 %: seven edges, both ways. Momentum tracking sends one row and an all-reduce first."""
    from aldsgd.graphs.links import Link
    from aldsgd.method.step import Meter

    algorithm = RunConfig(method=name).algorithm(10)
    meter = Meter({tensor: (100, 4) for tensor in ("x", *algorithm.state)}, 8, Link())
    for t in range(5):
        meter.count(algorithm.step(t))
    first = 14 * 400 + 2 * 7 * 400 if name == "mt" else rows * 14 * 400
    assert meter.bytes == first + 4 * rows * 14 * 400


def test_methods_run_from_their_names():
    for options in (dict(method="edm", beta=0.0), dict(method="qg", form="nesterov"), dict(core="qg", beta=0.5)):
        config = RunConfig().but(**options)
        assert config.record()["beta"] == options.get("beta", 0.9)
        config.algorithm(10)
    assert Rotation(3).count == len(RunConfig(method="gt", graphs=3).algorithm(10).core.graphs)
    assert torch.get_default_dtype() == torch.float32


POSITIVE = ("dpsgd_cwa", "gt", "mt", "demuon", "dsgd_ac", "kgt", "choco", "beer", "motef")


@pytest.mark.parametrize("name", POSITIVE)
def test_what_diverges_with_weights_below_zero_has_none_by_its_name(name):
    with warnings.catch_warnings():
        warnings.simplefilter("error")
        algorithm = RunConfig(method=name).algorithm(10)
    step = getattr(algorithm, "core", algorithm).step(0)
    assert matrix_of(step.exchanges[0], 8).min() >= 0
    assert RunConfig(method=name, weights="equal").record()["weights"] == "equal"


@pytest.mark.parametrize("make", [GradientTracking, DeMuon, KGT, AdaptiveConsensus, lambda core: BEER(core, None)])
def test_python_says_what_to_write_where_a_core_has_weights_below_zero(make):
    with pytest.warns(UserWarning, match=r"-0\.32 of its own model here; take DPSGD\(graph, weights='met") as told:
        make(DPSGD(paper_graph(53.8), weights="equal"))
    assert [warning.filename for warning in told] == [__file__]
    with warnings.catch_warnings():
        warnings.simplefilter("error")
        make(DPSGD(paper_graph(53.8)))
