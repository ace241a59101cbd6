"""check_assumptions on sequences of matrices: against a direct simulation, and from every kind of source."""

import csv
import io
import itertools
import re
import sys
from functools import reduce

import networkx as nx
import numpy as np
import pytest
import torch
from scipy import sparse

from aldsgd import ConfigError
from aldsgd.graphs import paper_graph, ring, schedules
from aldsgd.theory import leader_rows
from aldsgd.theory.assumptions import check_assumptions
from aldsgd.theory.sequence import ProbeResult
from aldsgd.theory.setting import Setting
from aldsgd.theory.spectra import period_contraction
from baselines.dpsgd import DPSGD, ReleasedDPSGD
from experiments.check_assumptions import main
from experiments.running.configuration import RunConfig
from tests.helpers.stepping import matrices as matrices_in_training

pytestmark = pytest.mark.filterwarnings("ignore:assumed")
HYPERCUBE = [(np.eye(8) + np.eye(8)[np.arange(8) ^ bit]) / 2 for bit in (1, 2, 4)]


@pytest.fixture
def without_leaders(monkeypatch):
    monkeypatch.setattr(leader_rows, "LONGEST_PERIOD", 0)


def ring_matrix(n):
    return sum(np.roll(np.eye(n), shift, 1) for shift in (-1, 0, 1)) / 3


def random_schedule(seed):
    """Return a schedule and its written form. Odd seeds are directed, and some are split, oscillating or rounded."""
    rng = np.random.default_rng(seed)
    n, period = int(rng.integers(4, 11)), int(rng.integers(1, 5))
    side = rng.permutation(n) % 2
    allowed = {0: side[:, None] == side, 1: side[:, None] != side}.get(seed % 5, True)
    weights = rng.uniform(0.3, 1, (period, n, n)) * (rng.random((period, n, n)) < 0.5 / period) * allowed
    if seed % 10 == 1:
        weights += 0.2 * allowed  # bipartite, without self-weights
    elif seed % 2:
        weights += np.eye(n)
    else:
        weights = weights + weights.transpose(0, 2, 1)
        weights += np.eye(n) * (weights.sum(axis=2).max() + 0.5 - weights.sum(axis=2, keepdims=True))
    exact = weights / weights.sum(axis=2, keepdims=True)
    return exact, exact.round(int(rng.integers(4, 9))) if seed % 3 == 0 else exact


def simulated_rate(matrices, periods=1500):
    x, growth = np.random.default_rng(0).standard_normal((matrices.shape[1], 8)), []
    for _ in range(periods):
        for matrix in matrices:
            x = matrix @ x
        x -= x.mean(axis=0)
        growth.append(np.linalg.norm(x))
        x /= growth[-1]
    return np.exp(2 * np.log(growth[periods // 2 :]).mean() / len(matrices))


def block_factor(matrices, tau):
    n, steps = len(matrices[0]), itertools.cycle(matrices)
    blocks = [reduce(lambda x, w: w @ x, itertools.islice(steps, tau)) for _ in matrices]
    return max(np.linalg.norm((np.eye(n) - 1 / n) @ block, 2) ** 2 for block in blocks)


@pytest.mark.parametrize("seed", range(100))
def test_groups_and_rates_agree_with_a_simulation(seed, without_leaders):
    exact, written = random_schedule(seed)
    setting, heard = Setting(matrix=written), np.eye(exact.shape[1], dtype=bool)
    checks = check_assumptions(setting)
    for matrix in list(exact) * len(heard):
        heard |= matrix @ heard > 0
    assert {tuple(group) for group in setting.groups.members} == {tuple(np.flatnonzero(row)) for row in heard & heard.T}
    assert checks["connected"].holds == heard.all()
    assert checks["w_columns"].holds == np.allclose(exact.sum(axis=1), 1)
    rate = simulated_rate(exact)
    assert checks["base_rate"].low == pytest.approx(rate, abs=3e-3)
    assert checks["spectral_gap"].low == pytest.approx(1 - rate**0.5, abs=3e-3)
    assert checks["base_rate"].holds == checks["tau"].holds == (rate < 1 - 1e-6)
    if checks["tau"].holds:
        tau = next(tau for tau in itertools.count(1) if block_factor(exact, tau) < 1 - 1e-9)
        assert checks["tau"].low == tau
        assert checks["tau_factor"].low == pytest.approx(block_factor(exact, tau), abs=1e-3)
    else:
        assert checks["base_rate"].low >= 1 and period_contraction(exact)["radius"] >= 1


@pytest.mark.parametrize("name, workers", [("one_peer", 8), ("base:2", 6), ("base:3", 7), ("hypercube", 4)])
def test_finite_time_schedules_are_exact_after_one_period_however_they_are_written(name, workers, without_leaders):
    exact = Setting(graph=name, workers=workers).matrices
    sources = [{"graph": name, "workers": workers}, {"graph": schedules.parse(name, workers)}]
    for source in (*sources, {"matrix": exact.astype(np.float32)}, {"matrix": exact.round(4)}):
        checks = check_assumptions(**source)
        assert checks["exact_consensus"].value.startswith("exact after one period") and checks["base_rate"].low == 0


def test_a_fast_decay_is_not_called_exact(without_leaders):
    assert not check_assumptions(graph="one_peer", workers=6)["exact_consensus"].holds
    checks = check_assumptions(matrix=[ring_matrix(4)] * 500)
    assert not checks["exact_consensus"].holds and checks["base_rate"].low == pytest.approx(1 / 9)


def reusing_one_array(t, buffer=np.zeros((8, 8))):  # noqa: B008
    buffer[:] = HYPERCUBE[t % 3]
    return buffer


@pytest.mark.parametrize(
    "source",
    [
        np.array(HYPERCUBE).tolist(),
        torch.tensor(np.array(HYPERCUBE), requires_grad=True),
        [torch.tensor(matrix).float().to_sparse() for matrix in HYPERCUBE],
        tuple(map(sparse.csr_array, HYPERCUBE)),
        reusing_one_array,
        HYPERCUBE.__getitem__,
    ],
)
def test_every_source_gives_the_same_sequence(source):
    assert np.array_equal(Setting(matrix=source, steps=100).matrices, HYPERCUBE)


def test_a_warm_up_does_not_hide_a_disconnection():
    def at(t):
        return HYPERCUBE[t % (3 if t < 50 else 2)]

    setting = Setting(matrix=ProbeResult(np.array([at(t) for t in range(1024)])))
    assert setting.groups.members == [[0, 1, 2, 3], [4, 5, 6, 7]] and "Earlier steps differ" in setting.notes[0]
    connected = check_assumptions(matrix=at, steps=2000, leaders=False)["connected"]
    assert connected.holds is False and connected.value.endswith("in steps 50 to 1999")


def test_a_random_schedule_is_estimated_in_mean_square():
    checks = check_assumptions(graph="matching", workers=8, steps=4096)
    assert (
        checks["base_rate"].method == "estimate"
        and 0.35 < checks["base_rate"].low < 3 / 7 < checks["base_rate"].high < 0.5
    )
    assert checks["rho"].low == pytest.approx(3 / 7, abs=0.06)
    assert checks["tau"].low == 1 and not checks["exact_consensus"].holds


def test_the_papers_setting_contracts_over_three_steps_and_matcha_over_one():
    setting = Setting()
    checks, matcha = check_assumptions(setting), check_assumptions(graph=ring(5), base="matcha", steps=4096)
    assert checks["tau"].low == 3 and block_factor(setting.matrices, 2) == pytest.approx(1)
    assert checks["tau_factor"].low == pytest.approx(block_factor(setting.matrices, 3))
    assert matcha["tau"].low == 1 and matcha["tau_factor"].low == pytest.approx(matcha["rho"].low)


def test_direction_is_respected():
    checks = check_assumptions(matrix=[[1, 0, 0], [0.5, 0.25, 0.25], [0, 0.5, 0.5]])
    assert checks["connected"].value == "2 groups: {0}, {1, 2}; nothing from another group reaches {0}"
    assert checks["base_rate"].holds and not checks["connected"].holds


def test_push_sum_gets_its_spectral_gap():
    matrix = np.array([[0.5, 0.5, 0], [0, 0.5, 0.5], [0.25, 0, 0.75]]).T
    gap = check_assumptions(matrix=matrix)["spectral_gap"]
    assert gap.low == pytest.approx(1 - np.sort(abs(np.linalg.eigvals(matrix)))[-2]) and "push-sum" in gap.value


@pytest.mark.parametrize("noise", [1e-13, 1e-9, 1e-5])
def test_a_solvers_zeros_are_not_edges_unless_asked_for(noise):
    matrix = np.kron(np.eye(2), ring_matrix(4)) + noise * np.random.default_rng(0).uniform(-1, 1, (8, 8))
    setting = Setting(matrix=matrix)
    assert len(setting.groups.members) == 2 and "solver" in setting.notes[0]
    assert np.allclose(setting.matrices.sum(axis=1), 1, rtol=0, atol=1e-10)
    assert Setting(matrix=matrix, zero_below=0).groups.connected


@pytest.mark.parametrize("decimals", [2, 3, 4, 8])
def test_rounding_is_undone_and_reported(decimals):
    with pytest.warns(UserWarning, match="were rounded"):
        assert check_assumptions(matrix=ring_matrix(4).round(decimals))["rho"].low == pytest.approx(1 / 9)


@pytest.mark.parametrize("factor", [1, 0.9, 0.9951, 1.05])
def test_weights_that_rounding_does_not_explain_stay_as_they_are(factor):
    setting = Setting(matrix=factor * ring_matrix(5))
    assert np.array_equal(setting.matrices[0], factor * ring_matrix(5)) and not setting.notes


@pytest.mark.parametrize("name, options", [("gt", {}), ("local_sgd", {"tau": 3, "inner": "dpsgd"}), ("allreduce", {})])
def test_a_methods_matrices_are_those_of_training(name, options):
    found = Setting(method=name, method_options=options, graph="ring", workers=5).matrices
    method = RunConfig(method=name, graph="ring", workers=5, **options).algorithm(10)
    assert np.allclose([*found, *found], matrices_in_training(method, 2 * len(found)))


def test_an_instance_is_compared_with_its_own_graph():
    setting, graph = Setting(method=ReleasedDPSGD(paper_graph("100"))), paper_graph("100")
    assert setting.groups.members[0] == [0, 4] and setting.unused_edges == sorted(sum(graph.matchings[2:], ()))


@pytest.mark.parametrize(
    "name, reason",
    [
        ("choco", "compresses"),
        ("mgrawa", "memory that changes its weights"),
        ("dppf", "not linear"),
        ("diloco", "momentum"),
        ("d2", "update rule"),
        ("adpsgd", "asynchronous"),
    ],
)
def test_averaging_that_is_not_a_sequence_of_matrices_is_unknown_with_the_reason(name, reason, capsys):
    with pytest.raises(SystemExit, match="1"):
        main(arguments=["--method", name, "--steps", "4096"])
    assert re.search(f"Consensus: +unknown, because .*{reason}", " ".join(capsys.readouterr().out.split()))


def test_a_graph_may_be_a_path_or_come_from_networkx_and_dropped_weights_are_named(tmp_path):
    np.savetxt(tmp_path / "w.txt", 0.6 * ring_matrix(4))
    with pytest.warns(UserWarning, match="it has weights"):
        setting = Setting(graph=tmp_path / "w.txt")
        assert np.allclose(setting.matrices, Setting(graph=nx.cycle_graph(4)).matrices)
    assert "--matrix" in setting.notes[0]


@pytest.mark.parametrize("source", ["--matrix 0.txt --matrix 1.txt", "--matrix halved:at", "--method halved:Halves"])
def test_the_command_names_the_groups_and_the_unused_edges(source, tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)
    monkeypatch.syspath_prepend(tmp_path)
    for t, matrix in enumerate([np.kron(np.eye(2), np.full((2, 2), 0.5)), np.eye(4)]):
        np.savetxt(f"{t}.txt", matrix)
    (tmp_path / "halved.py").write_text("""
import numpy as np
from aldsgd import Algorithm, Exchange, Gossip, Pairs, Step

STEPS = [np.loadtxt(f"{t}.txt") for t in (0, 1)]

def at(t):
    return STEPS[t % 2]

class Halves(Algorithm):
    def __init__(self, n):
        self.n = n

    def step(self, t):
        return Step(after=Exchange(Pairs([[(0, 1), (2, 3)]]), Gossip(0.5)))
""")
    with pytest.raises(SystemExit, match="1"):
        main(arguments=[*source.split(), "--graph", "ring", "--workers", "4", "--steps", "100"])
    connected, edges = capsys.readouterr().out.splitlines()[1:3]
    assert connected.endswith("NO, there are 2 groups: {0, 1}, {2, 3}") and edges.endswith("2 of 4 unused: 0-3, 1-2")


@pytest.mark.parametrize("form", ["table", "csv"])
def test_symbols_are_spelled_out_in_a_legacy_encoding(form, monkeypatch):
    monkeypatch.setattr(sys, "stdout", io.TextIOWrapper(io.BytesIO(), encoding="ascii"))
    main(arguments=["--graph", "ring", "--workers", "4", "--format", form])
    assert b"rho < 1 at every step" in sys.stdout.buffer.getvalue()


def test_the_constants_of_a_saved_model_enter_the_step_size_condition(tmp_path, monkeypatch, capsys):
    from experiments import run
    from experiments.running.command import Session

    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(sys, "argv", "run --model logistic --epochs 2 --save-models saved --results runs".split())
    run.main(Session())

    def step_size(*arguments):
        capsys.readouterr()
        main(arguments=[*"--graph ring --workers 4 --train-images 80 --format csv".split(), *map(str, arguments)])
        output, notes = capsys.readouterr()
        assert "local estimates for logistic on digits" in notes
        return next(row for row in csv.DictReader(io.StringIO(output)) if row["key"] == "step_size")

    initial = step_size("--model", "logistic", "--sigma", 7)
    trained = step_size("--saved-model", next((tmp_path / "saved").rglob("model.json")).parent)
    assert float(initial["sigma"]) == 7 and float(trained["gap"]) < float(initial["gap"])
    assert float(trained["low"]) == pytest.approx(0.5 / float(trained["smoothness"]))


def fading(t):
    return np.eye(8) + (ring_matrix(8) - np.eye(8)) / (t + 1) ** 2


@pytest.mark.parametrize(
    "at, holds, text",
    [
        (lambda t: HYPERCUBE[t % (3 if t < 3000 else 2)], False, "r = 1 in steps 3002 to 4095"),
        (lambda t: HYPERCUBE[t % 2 if t % 1000 else 2], True, "r = 0"),
        (fading, None, "weights keep shrinking"),
    ],
)
def test_a_function_of_the_step_is_judged_over_the_whole_run(at, holds, text):
    rate = check_assumptions(matrix=at, steps=4096, leaders=False)["base_rate"]
    assert rate.holds is holds and text in rate.value


def test_a_probe_whose_weights_change_gets_no_rate():
    rate = check_assumptions(matrix=ProbeResult(np.array([fading(t) for t in range(1024)])))["base_rate"]
    assert rate.holds is None and "changes over time" in rate.value


def test_a_function_with_its_period_is_a_list_and_an_iterator_is_rejected():
    assert np.array_equal(Setting(matrix=reusing_one_array, period=3).matrices, HYPERCUBE)
    with pytest.raises(ConfigError, match="the matrix W"):
        check_assumptions(matrix=itertools.cycle(HYPERCUBE))


@pytest.mark.parametrize("dtype", [torch.float16, torch.bfloat16])
def test_half_precision_counts_as_rounding(dtype):
    assert np.allclose(Setting(matrix=torch.tensor(ring_matrix(5)).to(dtype)).matrices, ring_matrix(5), atol=1e-12)


def test_a_linear_update_rule_is_part_of_the_matrix():
    class Relaxed(DPSGD):
        def update(self, step, state, gradients, local):
            before = state.x.clone()
            yield from step.after
            state.x.lerp_(before, 0.25)

    assert np.allclose(Setting(method=Relaxed(ring(4))).matrices, [0.25 * np.eye(4) + 0.75 * ring_matrix(4)])
