"""check_assumptions against an independent NumPy computation and against simulation, and its command line."""

import csv
import dataclasses
import io
import itertools
import math
import re
import subprocess
import sys
from functools import cache, partial, reduce
from pathlib import Path

import numpy as np
import pytest
import torch

from aldsgd.al_dsgd import ALDSGD
from aldsgd.graphs import KNOWN, Topology, paper_graph, paper_set, ring
from aldsgd.graphs.weights import matcha_weights, metropolis_matrix
from aldsgd.theory import contraction
from aldsgd.theory.assumptions import ASSUMPTIONS, check_assumptions
from aldsgd.theory.description import describe
from aldsgd.theory.gossip import products
from aldsgd.theory.orders import Leading
from aldsgd.theory.rounding import round_inward
from aldsgd.theory.setting import Setting
from experiments.check_assumptions import main
from experiments.cli.checker_output import as_text, rate_map
from experiments.running.command import command
from experiments.running.configuration import RunConfig

LEVELS = ("100", "84.6", "69.2", "53.8", "38.5")
DEFAULTS = {"w_n": 0.3, "w_tau": 0.1, "lambda_n": 0.2, "lambda_tau": 0.2, "order": "released", "lr": 0.4}
CONSTANTS = {"smoothness": 1.0, "sigma": 1.0, "zeta": 1.0, "gap": 1.0, "steps": 4096}
checked = cache(partial(check_assumptions, method="aldsgd", **CONSTANTS))


# The reference below follows the update equations and takes only the edge lists and MATCHA's solution from the library.


def laplacian_of(n, edges):
    laplacian = np.zeros((n, n))
    for i, j in edges:
        laplacian[[i, j, i, j], [i, j, j, i]] += 1, 1, -1, -1
    return laplacian


@cache
def all_orders(n):
    return np.array(list(itertools.permutations(range(n))))


@cache
def leaders_of(n, edges):
    """(chances, S_N for each distinct choice, S_tau), from all n! orders of the losses."""
    near = [[i, *(a + b - i for a, b in edges if i in (a, b))] for i in range(n)]
    best = np.column_stack([np.array(own)[all_orders(n)[:, own].argmin(axis=1)] for own in near])
    _, first, counts = np.unique(best @ 10 ** np.arange(n), return_index=True, return_counts=True)
    largest = [own[np.argmax([len(near[k]) for k in own])] for own in near]
    return counts / counts.sum(), np.eye(n)[best[first]], np.eye(n)[largest]


class Reference:
    """A period of steps; each is a list of (chance, active edges)."""

    def __init__(self, graphs, base="dpsgd", alpha=None, **coefficients):
        self.n, self.coefficients = graphs[0].n, DEFAULTS | coefficients
        if base == "dpsgd":
            self.steps = [[(1.0, graph.edges)] for graph in graphs]
        elif base == "authors":
            turns = [(0, 0), (0, 1)] if len(graphs) == 1 else [(0, 1), (1, 1), (0, 0), (1, 0)]
            self.steps = [[(1.0, graphs[graph].matchings[matching])] for graph, matching in turns]
        else:
            (graph,) = graphs
            solution = matcha_weights(graph, 0.5)
            p, alpha = np.array(solution.probabilities), alpha or solution.alpha
            subsets = itertools.product((False, True), repeat=len(p))
            events = [
                (np.where(on, p, 1 - p).prod(), sum(itertools.compress(graph.matchings, on), ())) for on in subsets
            ]
            self.steps = [[event for event in events if event[0] > 0]]
        spectrum = np.linalg.eigvalsh(laplacian_of(self.n, graphs[0].edges))
        self.alpha = alpha or 2 / (spectrum[spectrum > 1e-9][0] + spectrum[-1])

    def gossip(self, edges, alpha=None):
        return np.eye(self.n) - (self.alpha if alpha is None else alpha) * laplacian_of(self.n, edges)

    def matrices(self, step, alpha=None, **changes):
        """(chances, mixing matrices) of one step."""
        w_n, w_tau, lambda_n, lambda_tau, order, lr = (self.coefficients | changes).values()
        chances, matrices, eye = [], [], np.eye(self.n)
        for chance, edges in step:
            shares, best, largest = leaders_of(self.n, edges)
            mixed = (1 - w_n - w_tau) * self.gossip(edges, alpha) + w_n * best + w_tau * largest
            if order == "released":
                mixed = mixed - lambda_n * (mixed - best) - lambda_tau * (mixed - largest)
            else:
                mixed = mixed @ (eye - lr * lambda_n * (eye - best) - lr * lambda_tau * (eye - largest))
            chances.append(chance * shares)
            matrices.append(mixed)
        return np.concatenate(chances), np.concatenate(matrices)

    def rate(self, alpha=None, **changes):
        n, maps = self.n, []
        for step in self.steps:
            chances, matrices = self.matrices(step, alpha, **changes)
            flat = ((np.eye(n) - 1 / n) @ matrices).reshape(len(chances), -1)
            maps.append(((flat.T * chances) @ flat).reshape(n, n, n, n).transpose(0, 2, 1, 3).reshape(n * n, n * n))
        return np.abs(np.linalg.eigvals(reduce(np.matmul, maps[::-1]))).max() ** (1 / len(maps))

    def block_factors(self, longest):
        """Yield each tau with the largest expected factor of a block of tau steps of the base algorithm."""
        period = len(self.steps)
        steps = [[(p, self.gossip(edges)) for p, edges in step] for step in self.steps]
        moments = [np.eye(self.n) - 1 / self.n] * period
        for tau in range(1, longest + 1):
            moments = [sum(p * w.T @ moments[(t + 1) % period] @ w for p, w in steps[t]) for t in range(period)]
            yield tau, max(np.linalg.norm(moments[k * tau % period], 2) for k in range(period))

    def simulate(self, alpha, steps=600, runs=300, **changes):
        """log10 of the factor by which the mean consensus distance changes over the second half of a simulation.

        Rare runs dominate that mean, so runs are resampled in proportion to their distance after every step.
        """
        rng = np.random.default_rng(0)
        outcomes = [self.matrices(step, alpha, **changes) for step in self.steps]
        x, growth = rng.standard_normal((runs, self.n)), []
        for t in range(steps):
            chances, matrices = outcomes[t % len(outcomes)]
            x = np.einsum("rij,rj->ri", matrices[rng.choice(len(chances), runs, p=chances)], x)
            x -= x.mean(axis=1, keepdims=True)
            distances = np.square(x).sum(axis=1)
            growth.append(math.log10(distances.mean()))
            kept = rng.choice(runs, runs, p=distances / distances.sum())
            x = x[kept] / np.sqrt(distances[kept, None])
        return sum(growth[steps // 2 :])


NO_LEADERS = dict.fromkeys(("w_n", "w_tau", "lambda_n", "lambda_tau"), 0.0)


def advised_lr(checks):
    return float(re.search(r"lowered to ([^;]+)", checks["bound"].value)[1])


def compare(checks, reference):
    n, events = reference.n, [event for step in reference.steps for event in step]
    for key in ("w_symmetric", "w_rows", "w_columns", "mixing_rows"):
        assert checks[key].holds and checks[key].low < 1e-12
    smallest = min(reference.gossip(edges).min() for _, edges in events)
    assert checks["w_nonnegative"].low == pytest.approx(smallest, abs=1e-9)
    squares = [
        sum(p * reference.gossip(edges) @ reference.gossip(edges) for p, edges in step) for step in reference.steps
    ]
    rho = max(np.abs(np.linalg.eigvalsh(square - 1 / n)).max() for square in squares)
    assert checks["rho"].low == pytest.approx(rho, abs=1e-7)
    groups = (np.linalg.eigvalsh(sum(laplacian_of(n, edges) for _, edges in events)) < 1e-9).sum()
    assert checks["connected"].low == groups and checks["connected"].holds == (groups == 1)

    outcomes = [reference.matrices(step) for step in reference.steps]
    variance = np.mean([chances @ np.square(matrices.sum(axis=1) - 1).mean(axis=1) for chances, matrices in outcomes])
    assert checks["mixing_columns"].low == pytest.approx(math.sqrt(variance), abs=1e-7)
    assert checks["base_rate"].low == pytest.approx(reference.rate(**NO_LEADERS), abs=1e-4)
    assert checks["random_rate"].low == pytest.approx(reference.rate(), abs=1e-4)

    # No sequence of leaders may exceed the upper bound: try random ones, repeated for ever.
    worst = checks["worst_rate"]
    assert checks["random_rate"].low <= worst.low <= worst.high
    if all(len(step) == 1 for step in reference.steps):
        rng = np.random.default_rng(0)
        drawn = [matrices[rng.integers(len(matrices), size=100)] for _, matrices in outcomes]
        periods = (np.eye(n) - 1 / n) @ reduce(np.matmul, drawn[::-1])
        assert np.abs(np.linalg.eigvals(periods)).max() ** (2 / len(drawn)) <= worst.high + 1e-6

    for key, changes in (("base_alpha_range", NO_LEADERS), ("alpha_range", {})):
        end = checks[key].high
        if groups > 1:
            assert math.isnan(end) and checks[key].holds is False
        else:
            assert reference.rate(0.999 * end, **changes) < 1 < reference.rate(1.001 * end, **changes)

    if groups > 1 or rho > 1 + 1e-9:
        assert math.isnan(checks["bound"].low) and checks["bound"].holds is False
        return
    sums = [
        (2 * (tau - 1) + tau * q**0.5 / (1 - q**0.5), 2 * (tau - 1) + tau * q / (1 - q))
        for tau, q in reference.block_factors(80)
        if q < 1 - 1e-9
    ]
    lr, limit = reference.coefficients["lr"], max(1 / max(1, 4 * drift) for drift, _ in sums)
    if lr > limit:
        lr = advised_lr(checks)
        assert 0.99 * limit <= lr <= limit * (1 + 1e-6)
    distances = [
        (lr * (math.sqrt(noise * (1 - 1 / n)) + drift) / (1 - lr * drift)) ** 2
        for drift, noise in sums
        if 4 * lr * drift <= 1 + 1e-9
    ]
    if rho < 1 - 1e-9 and 4 * lr * math.sqrt(rho) <= (slack := 1 - math.sqrt(rho)) + 1e-9:
        distances.append(rho * lr**2 * (4 * (1 - 1 / n) / (3 * slack) + 16 / (9 * slack**2)))
    bound = 2 / (lr * 4096) + lr / n + min(distances)
    assert (checks["step_size"].low, checks["bound"].low) == pytest.approx((limit, bound), rel=1e-5)
    assert checks["step_size"].holds == checks["bound"].holds == (reference.coefficients["lr"] <= limit)


@pytest.mark.long
@pytest.mark.parametrize(
    "level, base, count",
    [
        *itertools.product(LEVELS, ["dpsgd", "authors"], [1]),
        *itertools.product(["100", "38.5"], ["authors"], [2]),
        *itertools.product(["69.2", "38.5"], ["dpsgd"], [3]),
        *itertools.product(["53.8", "38.5"], ["matcha"], [1]),
    ],
)
def test_the_papers_graphs_agree_with_numpy(level, base, count):
    compare(checked(graph=f"paper:{level}", base=base, graphs=count), Reference(paper_set(level, count), base))


@pytest.mark.long
@pytest.mark.parametrize("seed", range(24))
def test_random_graphs_and_coefficients_agree_with_numpy(seed):
    rng = np.random.default_rng(seed)
    n = int(rng.integers(4, 8))
    edges = [pair for pair in itertools.combinations(range(n), 2) if pair == (0, 1) or rng.random() < 0.55]
    graph = Topology.from_edges(n, edges)
    options = dict(zip(NO_LEADERS, rng.uniform(0, 0.4, 4).tolist(), strict=True))
    options |= {"order": ("released", "printed")[seed % 2], "lr": float(10 ** rng.uniform(-2.5, 0))}
    options["alpha"] = float(rng.uniform(0.05, 0.6)) if seed % 3 else None
    scale = "lr" if seed % 2 else None
    compare(check_assumptions(graph=graph, force_scale=scale, **options, **CONSTANTS), Reference([graph], **options))


@pytest.mark.long
@pytest.mark.parametrize(
    "level, base, count", [("100", "authors", 2), ("100", "dpsgd", 1), ("38.5", "dpsgd", 3), ("53.8", "matcha", 1)]
)
def test_simulation_reaches_consensus_just_inside_the_range_of_alpha_and_diverges_just_outside(level, base, count):
    checks = checked(graph=f"paper:{level}", base=base, graphs=count)
    reference = Reference(paper_set(level, count), base)
    for key, changes in (("base_alpha_range", NO_LEADERS), ("alpha_range", {})):
        printed_end = float(checks[key].value.split()[-1])
        assert reference.simulate(0.98 * printed_end, **changes) < -2
        assert reference.simulate(1.02 * printed_end, **changes) > 2


def test_the_range_of_the_leaders_weight_ends_where_the_rate_is_one():
    checks = check_assumptions(graph="paper:100", alpha=0.45, w_n=0.15, w_tau=0.05, lambda_n=0, lambda_tau=0)
    reference, start = Reference(paper_set("100", 1), alpha=0.45), checks["weight_range"].low
    rates = [
        reference.rate(**NO_LEADERS | {"w_n": 0.75 * w, "w_tau": 0.25 * w}) for w in (0.999 * start, 1.001 * start)
    ]
    assert start > 0.2 and rates[0] > 1 > rates[1] and checks["weight_range"].holds is False


@pytest.mark.parametrize("seed", range(8))
def test_the_printed_limits_pass_the_check(seed):
    rng = np.random.default_rng(seed)
    edges = {(0, 1), (1, 2), (2, 3), *(pair for pair in itertools.combinations(range(4), 2) if rng.random() < 0.3)}
    options = CONSTANTS | {"graph": Topology.from_edges(4, sorted(edges)), "smoothness": rng.uniform(3, 30)}
    options |= dict(zip(NO_LEADERS, rng.uniform(0, 0.2, 4).tolist(), strict=True))
    checks = check_assumptions(**options)

    lowered = check_assumptions(**options, lr=advised_lr(checks))
    assert checks["step_size"].value == f"η = 0.4; the bound needs η ≤ {advised_lr(checks)}"
    assert lowered["step_size"].holds and lowered["bound"].low == checks["bound"].low
    assert lowered["bound"].low <= float(re.search(r"≤ ([^;]+)", lowered["bound"].value)[1])

    for key in ("base_alpha_range", "alpha_range"):
        for alpha in (float(checks[key].value.split()[-1]), checks[key].high):
            again = check_assumptions(**options, alpha=alpha)[key]
            assert again.holds and alpha <= float(again.value.split()[-1])


def test_a_range_is_rounded_inward_without_becoming_empty_or_losing_the_current_value():
    assert round_inward(0.123412, 0.411454, 0.3, 4) == (0.1235, 0.4114)
    assert round_inward(0.0, 0.026887, 0.02688, 3) == (0.0, 0.02688)
    assert round_inward(0.41141, 0.41148, 0.3, 4) == (0.41141, 0.41148)
    assert round_inward(0.0, math.inf, 0.3, 4) == (0.0, math.inf)


def test_ranges_say_which_ends_they_include():
    checks = check_assumptions(graph=ring(4), method="aldsgd")
    assert checks["base_alpha_range"].value == "0 < α ≤ 0.4999"
    assert checks["alpha_range"].value.startswith("0 ≤ α ≤ ")  # the leaders alone bring the workers together
    assert checks["weight_range"].value == "0 ≤ ω ≤ 1, the whole range tested"
    too_large = check_assumptions(graph=ring(4), alpha=0.6, method="aldsgd")["weight_range"]
    assert re.fullmatch(r"0\.\d+ ≤ ω ≤ 1, the largest value tested", too_large.value)


def test_the_answer_comes_first_and_only_failing_rows_are_explained():
    setting = Setting(graph=ring(4), lr=0.01)
    checks = check_assumptions(setting)
    text = as_text(setting, checks, width=400)
    labels = [line.partition(":")[0] for line in text.splitlines()[:6]]
    assert labels == ["Method", "Connected", "Edges", "Mean preserved", "Consensus", "Spectral gap"]
    assert [key for key, check in checks.items() if check.consequence in text] == []
    assert "AL-DSGD" not in text.partition("\n")[2] and "w_N" not in text and checks["random_rate"].method == "none"
    setting = Setting(graph=ring(4), lr=0.01, method="aldsgd")
    assert "NO is expected with leaders. Mixing moves" in as_text(setting, check_assumptions(setting), width=400)


@pytest.mark.parametrize(
    "options, expected",
    [
        ({"graph": Topology.from_edges(3, [(0, 1)])}, "NO, there are 2 groups: {0, 1}, {2}"),
        ({"graph": ring(4), "alpha": 0.6, **NO_LEADERS}, "NO, the differences grow (r = 1.96)"),
        ({"matrix": [[0.5, 0.4], [0.4, 0.5]]}, "not computed, because row 0 of W sums to 0.9"),
    ],
)
def test_the_answer_says_why_there_is_no_consensus(options, expected):
    setting = Setting(**options)
    assert expected in as_text(setting, check_assumptions(setting)).split("\n\n")[0]


@pytest.mark.parametrize("prefix", ["", "file:"])
@pytest.mark.parametrize("first, numbering", [(0, ""), (1, " numbered from 1")])
def test_a_graph_file_is_described_with_its_own_numbers(tmp_path, prefix, first, numbering):
    path = tmp_path / "lab.csv"
    path.write_text("source,target\n" + "".join(f"{i + first},{j + first}\n" for i, j in [(0, 1), (1, 2), (3, 4)]))
    setting = Setting(graph=f"{prefix}{path}")
    assert describe(setting)[0].endswith(f"(5 workers{numbering}, 3 edges)")
    assert check_assumptions(setting)["connected"].value.startswith(f"workers {3 + first} and {4 + first} are")


@pytest.mark.parametrize("graph, workers", [("ring", 8), ("one_peer", 8), ("erdos_renyi:0.9", 8), ("torus:3x3", 9)])
def test_a_graph_without_a_size_has_the_workers_of_a_run(graph, workers):
    assert Setting(graph=graph).worker_count == workers


def test_the_help_and_the_error_list_the_same_graphs(capsys):
    for arguments in (["--help", "all"], ["--graph", "rign"], ["--graph", "ring:4"]):
        with pytest.raises(SystemExit):
            command(partial(main, arguments=arguments))
        output = " ".join("".join(capsys.readouterr()).split())
        assert KNOWN in output and "hypercube" in output


def test_the_default_schedule_is_the_one_that_training_runs():
    method = RunConfig(method="dpsgd_released", graph="paper:100", graphs=2).algorithm(391)
    expected = reduce(np.matmul, [step.gossip for step in reversed(Setting().schedule)])
    assert np.allclose(products(method, 4)[-1], expected)
    assert Setting().leading == Leading.released(*ALDSGD(method).coefficients_at(0))


def test_the_authors_schedule_on_graph_a_disconnects_workers_0_and_4():
    connected = check_assumptions(graph="paper:100:A", base="authors")["connected"]
    assert connected.value == "workers 0 and 4 are disconnected from the other 6" and connected.holds is False


@pytest.mark.parametrize("level, low, high", [("100", 0.714, 0.847), ("84.6", 0.793, 0.923)])
def test_worst_case_bounds_are_close_to_those_of_the_semidefinite_solver(level, low, high):
    worst = checked(graph=f"paper:{level}", base="dpsgd", graphs=1)["worst_rate"]
    assert worst.holds and (worst.low, worst.high) == pytest.approx((low, high), abs=0.02)


@pytest.mark.parametrize(
    "options", [{"graph": "paper:53.8", "w_n": 0.3}, {"graph": "paper:100", "base": "matcha", "order": "printed"}, {}]
)
def test_the_estimate_is_close_to_the_exact_value(monkeypatch, options):
    setting = Setting(**options, steps=4096)
    weights, alphas = setting.leading.weights, (None, 2.5 * setting.schedule[0].alpha)
    exact = contraction.Contraction(setting.schedule, setting.leading.force)
    expected = [exact.rate(weights, alpha) for alpha in alphas]
    monkeypatch.setattr(contraction.Contraction, "is_exact", lambda *_: False)
    assert [exact.rate(weights, alpha) for alpha in alphas] == pytest.approx(expected, rel=0.03)


@pytest.mark.long
def test_a_large_graph_is_estimated_and_says_so():
    setting = Setting(graph="ring", workers=20, method="aldsgd")
    checks = check_assumptions(setting)
    assert checks["random_rate"].method == "estimate" and checks["random_rate"].value.endswith("(estimate)")
    assert checks["base_alpha_range"].method == "search" and checks["base_alpha_range"].high == pytest.approx(0.5, 1e-4)
    assert checks["random_rate"].low < checks["random_rate"].high < 1
    assert "its 99 % interval" in " ".join(as_text(setting, checks).split())


def test_a_custom_matrix_is_checked_and_not_rejected():
    graph = paper_graph("53.8")
    metropolis = check_assumptions(matrix=torch.tensor(metropolis_matrix(graph)), w_n=0.3)
    assert metropolis["w_nonnegative"].holds and metropolis["worst_rate"].holds
    directed = check_assumptions(matrix=[[0.5, 0.5, 0], [0, 0.5, 0.5], [0.25, 0, 0.75]])
    assert directed["w_rows"].holds and directed["base_rate"].holds
    assert [directed[key].holds for key in ("w_symmetric", "w_columns", "bound")] == [False] * 3
    leaking = check_assumptions(matrix=[[0.5, 0.4], [0.4, 0.5]], w_n=0.3)
    assert leaking["w_rows"].low == pytest.approx(0.1) and leaking["random_rate"].holds is None


@pytest.mark.parametrize(
    "options",
    [
        {"graph": "complete", "workers": 2},
        {"graph": "complete", "workers": 5, **NO_LEADERS},
        {"graph": ring(5), "alpha": 0},
        {"graph": ring(5), "w_n": 1, "w_tau": 0},
        {"graph": ring(5), "graphs": 4, "alpha": 1000, "w_n": 1000, "lambda_n": 1000, "lr": 1000, "order": "printed"},
        {"graph": ring(5), "base": "matcha", "budget": 1, "steps": 1},
    ],
)
@pytest.mark.filterwarnings("error")
def test_extreme_settings_give_a_verdict(options):
    checks = check_assumptions(method="aldsgd", **options)
    assert list(checks) == list(ASSUMPTIONS) and math.isfinite(checks["random_rate"].low)
    assert checks["random_rate"].holds == (checks["random_rate"].low < 1 - 1e-9)


def test_csv_has_the_values_of_the_function_and_both_spellings_work(capsys):
    expected = check_assumptions(graph="ring", workers=5, w_n=0.1, w_tau=0.2, lambda_n=0.05, lambda_tau=0.15)
    for flags in (("--w-n", "--w-tau", "--lambda-n", "--lambda-tau"), ("--c1", "--c2", "--p1", "--p2")):
        values = itertools.chain(*zip(flags, ("0.1", "0.2", "0.05", "0.15"), strict=True))
        main(arguments=["--graph", "ring", "--workers", "5", "--format", "csv", *values])
        rows = list(csv.DictReader(io.StringIO(capsys.readouterr().out)))
        assert [(row["key"], row["value"]) for row in rows] == [(key, one.value) for key, one in expected.items()]
        assert [float(row["high"] or "nan") for row in rows] == pytest.approx(
            [one.high for one in expected.values()], nan_ok=True
        )
        settings = {(row["graph"], row["workers"], row["base"], row["w_tau"], row["lr"]) for row in rows}
        assert settings == {("ring", "5", "dpsgd", "0.2", "0.4")} and float(rows[0]["alpha"]) == pytest.approx(0.4)
        assert {field.name for field in dataclasses.fields(Setting)} <= set(rows[0])


def test_the_figure_shows_the_rates_of_the_table(tmp_path, capsys):
    setting = Setting(method="aldsgd", graph="ring", workers=4)
    checks = check_assumptions(setting)
    alphas, omegas, rates = rate_map(setting, checks)
    assert omegas[0] == 0 and rates[0] == pytest.approx(np.maximum((1 - 2 * alphas) ** 2, (1 - 4 * alphas) ** 2))
    main(arguments=[*"--method aldsgd --graph ring --workers 4 --figure".split(), str(tmp_path / "map.svg")])
    picture = (tmp_path / "map.svg").read_text(encoding="utf-8")
    assert f"chosen setting: {checks['random_rate'].value}" in picture
    assert "w_N = 0.3, w_τ = 0.1, λ_N = 0.2, λ_τ = 0.2" in picture
    assert "Assumption" in capsys.readouterr().out


@pytest.mark.parametrize(
    "arguments, message",
    [
        ("--alpha -1", "alpha must be a number from 0"),
        ("--w-n nan", "--w-n nan cannot be read"),
        ("--lr 0", "lr must be a number"),
        ("--steps 0", "steps must be a number"),
        ("--graphs 0", "graphs = 0"),
        ("--graphs 4", "1 to 3 graphs"),
        ("--dirichlet-alpha 0.1", "give --model"),
        ("--graph ring --workers 100000", "2 to 1024 workers"),
        ("--graph ring --workers 65 --base matcha", "at most 64 workers"),
        ("--graph torus:9x9 --method matcha", "at most 64 workers"),
        ("--graph one_peer --workers 4 --budget 0.3", "leave out --budget"),
        ("--method dpsgd --budget 0.3", "leave out --budget"),
        ("--graph ring --workers 1000 --graphs 20", "up to 16 rotating graphs"),
        ("--graph ring --workers 4 --exact-weights", "leave out --period"),
        ("--graph one_peer --graph ring --workers 4", "does not rotate"),
        ("--matrix w.txt --method gt", "leave out --matrix"),
        ("--matrix w.txt --period 2", "leave out --period"),
        ("--matrix w.txt --workers 4", "3 workers, not 4"),
        ("--matrix math:log", "fails at step 0"),
        ("--method gt --period 4", "leave out --period"),
        ("--method local_sgd --method-option tua=3", "not an option of local_sgd"),
        ("--method local_sgd --method-option tau=x", "whole number"),
        ("--method os:sep", "not a method class"),
        ("--batch 4", "give --model"),
        ("--saved-model w.txt", "add --model and --dataset"),
        ("--graph file:missing.txt", "missing.txt"),
        ("--graph line --workers 2 --base authors", "two matchings"),
        ("--base ring", "unknown base algorithm"),
        ("--budget 0.5", "add --base matcha"),
        ("--base matcha --budget 2", "must be in (0, 1]"),
        ("--force-scale lr", "add --order printed"),
        ("--matrix w.txt --alpha 0.1", "leave out --alpha"),
        ("--matrix w.txt --graph paper:100", "8 workers"),
        ("--matrix header.txt", "line 1 of header.txt: 'a' is not a number"),
        ("--matrix ragged.txt", "line 2 of ragged.txt has 1 entries"),
        ("--matrix missing.txt", "cannot be read"),
        ("--figure map.txt", "must end in"),
        ("--report page.tex", "must end in .html"),
        ("--method aldsgd --p1 0.1 --method-option p1=0.3", "given twice"),
        ("--method aldsgd --base authors --method-option core=matcha", "given twice"),
        ("--method lgd --p1 0.1", "has its own leaders"),
    ],
)
def test_impossible_input_gets_one_line(monkeypatch, tmp_path, capsys, arguments, message):
    monkeypatch.chdir(tmp_path)
    Path("w.txt").write_text("1/3 1/3 1/3\n" * 3)
    Path("header.txt").write_text("a,b\n0,1\n")
    Path("ragged.txt").write_text("1 0\n1\n")
    with pytest.raises(SystemExit) as stop:
        command(lambda session: main(session, arguments.split()))
    error = capsys.readouterr().err
    assert stop.value.code == 2 and message in error and error.count("\n") == 1


@pytest.mark.long
def test_a_matrix_is_checked_without_loading_torch(tmp_path):
    (tmp_path / "w.txt").write_text("1/3 1/3 1/3\n" * 3)
    code = "import sys; from experiments.check_assumptions import main; main(); sys.exit('torch' in sys.modules)"
    words = [sys.executable, "-c", code, "--matrix", tmp_path / "w.txt"]
    done = subprocess.run(words, cwd=Path(__file__).parents[2], capture_output=True, check=True)
    assert b"r < 1 without leaders" in done.stdout
