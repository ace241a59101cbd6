"""The checker reads a whole run, says "yes" and "NO" only where they are shown, and gives "unknown" its true reason."""

import itertools
from functools import reduce

import numpy as np
import pytest

from aldsgd import ALDSGD, DPSGD, MATCHA
from aldsgd.graphs import Topology, paper_graph, ring
from aldsgd.network import one_process
from aldsgd.theory import bounds, led_matrices, timeline, worst_case
from aldsgd.theory.assumptions import check_assumptions
from aldsgd.theory.samples import looks_independent
from aldsgd.theory.setting import Setting
from experiments.cli.checker_summary import summarise

pytestmark = pytest.mark.filterwarnings("ignore:assumed")
CONSTANTS = {"smoothness": 1, "sigma": 1, "zeta": 1, "gap": 1}
SHORT = {"graph": "ring", "workers": 4, "steps": 4096}


@pytest.fixture(autouse=True)
def small_samples(monkeypatch):
    monkeypatch.setattr(led_matrices, "RUNS", 512)


def ring_matrix(n):
    return sum(np.roll(np.eye(n), shift, 1) for shift in (-1, 0, 1)) / 3


def matching(seed, n=8):
    matrix = np.eye(n) / 2
    for i, j in np.random.default_rng(seed).permutation(n).reshape(-1, 2):
        matrix[i, j] = matrix[j, i] = 0.5
    return matrix


def phases_of(step_at, steps, size=1):
    found = timeline.read_timeline(step_at, steps, form_of=lambda step: step[0], size=size)
    return [(phase.steps.start, phase.steps.stop, phase.period) for phase in found.phases]


@pytest.mark.parametrize(
    "step_at, expected",
    [
        (lambda t: "ab"[t % 391 % 2], [(0, 5000, 391)]),
        (lambda t: "ab"[t < 100 or (t - 99) % 16 == 0], [(0, 100, 1), (100, 5000, 16)]),
        (lambda t: "ab"[3000 <= t < 3005], [(0, 3000, 1), (3000, 3005, 1), (3005, 5000, 1)]),
        (lambda t: "c" if t == 4999 else "ab"[t % 2], [(0, 4999, 2), (4999, 5000, 1)]),
        (lambda t: ("a", t * t % 10007) if t < 4000 else "b", [(0, 4000, 0), (4000, 5000, 1)]),
    ],
)
def test_a_run_is_cut_where_its_pattern_changes(step_at, expected):
    assert phases_of(step_at, 5000) == expected


def test_steps_that_are_too_many_to_read_are_sampled():
    size = timeline.READING_BUDGETS[0] // 2000
    assert phases_of(lambda t: "ab"[t % 2], 10**9, size) == [(0, 10**9, 2)]
    assert phases_of(lambda t: "ab"[t >= 9000], 10**9, size) == [(0, 9000, 1), (9000, 10**9, 1)]
    assert phases_of(lambda t: "ab"[t == 10**9 - 1], 10**9, size)[-1][1:] == (10**9, 0)


def test_what_changes_after_the_run_does_not_count():
    assert phases_of(lambda t: "ab"[t >= 2000], 1000) == [(0, 1000, 1)]
    assert phases_of(lambda t: (t,), 1000) == [(0, 1000, 0)]


def test_a_short_run_is_named_as_it_was_given():
    assert check_assumptions(graph="ring", steps=60, leaders=False)["steady"].value == "one phase, steps 0 to 59"


def test_post_local_sgd_gets_the_bound_of_its_local_steps():
    options = {"method": "local_sgd", "method_options": {"tau": 16, "post_epoch": 3}, "steps": 4096}
    checks = check_assumptions(**options, **CONSTANTS, lr=0.001, leaders=False)
    assert checks["steady"].value == "steps 0 to 1172: r = 0; steps 1173 to 4095: r = 0"
    assert (checks["rho"].holds, checks["tau"].low, checks["tau_factor"].value) == (False, 16, "factor 0")
    assert checks["bound"].low == pytest.approx(bounds.window_rate_bound(1, 0.001, 4096, 1, 1, 1, 8, 16, 0))


@pytest.mark.parametrize(
    "method, options, connected",
    [
        ("local_sgd", {"tau": 1, "late": 0.5}, True),
        ("diloco", {"tau": 1000}, True),
        ("local_sgd", {"tau": 3000}, None),
        ("local_sgd", {"late": 0.0, "merge": True}, None),
        ("local_sgd", {"late": 0.0}, False),
    ],
)
def test_rare_or_late_exchanges_are_no_split(method, options, connected):
    checks = check_assumptions(method=method, method_options=options, steps=4301, leaders=False)
    assert checks["connected"].holds is connected


@pytest.mark.parametrize("seed", range(4))
def test_the_factor_of_a_run_with_phases_is_that_of_its_worst_block(seed):
    rng = np.random.default_rng(seed)
    ends = np.sort(rng.choice(np.arange(300, 1500, 301), 2, replace=False)) + rng.integers(7, size=2)
    periods = [[*(matching([seed, k, t], 6) for t in range(rng.integers(1, 5))), ring_matrix(6)] for k in range(3)]

    def at(t):
        period = periods[np.searchsorted(ends, t, side="right")]
        return period[t % len(period)]

    def factor(tau):
        blocks = zip(*[map(at, range(2000))] * tau, strict=False)
        return max(np.linalg.norm(reduce(np.matmul, block[::-1]) - 1 / 6, 2) ** 2 for block in blocks)

    checks = check_assumptions(matrix=at, steps=2000, leaders=False)
    tau = next(tau for tau in itertools.count(1) if factor(tau) < 1 - 1e-9)
    assert (checks["steady"].low, checks["tau"].low, checks["tau_factor"].low) == pytest.approx((3, tau, factor(tau)))


def test_the_best_block_length_gives_the_limit_on_the_learning_rate():
    matrices = [ring_matrix(16)] * 7 + [np.full((16, 16), 1 / 16)]
    checks = check_assumptions(matrix=matrices, **CONSTANTS, lr=0.015, leaders=False)
    assert checks["tau"].low == 1 and checks["bound"].holds and "from τ = 8 and q = 0," in checks["bound"].value
    assert checks["step_size"].low == pytest.approx(1 / (4 * 14))


def test_rho_is_the_factor_on_the_distance_where_the_columns_do_not_sum_to_one():
    edges = np.eye(8)
    edges[0] = edges[:, 0] = 1
    rho = check_assumptions(matrix=edges / edges.sum(axis=1, keepdims=True), leaders=False)["rho"]
    assert rho.holds and rho.low == pytest.approx(0.25)
    assert check_assumptions(matrix=0.5 * ring_matrix(4), leaders=False)["rho"].holds is None


@pytest.mark.parametrize("kept, is_independent", [(1, True), (2, False), (16, False)])
def test_a_matching_that_is_kept_is_not_independent(kept, is_independent):
    assert looks_independent(np.array([matching(t // kept) for t in range(512)])) == is_independent


def test_only_independent_random_steps_get_a_bound():
    options = {"steps": 4096, "leaders": False, "lr": 0.001, **CONSTANTS}
    checks = check_assumptions(graph="matching", workers=8, **options)
    assert checks["bound"].holds and checks["bound"].method == "estimate"
    checks = check_assumptions(matrix=lambda t: matching(t // 16), **options)
    assert checks["consensus"].holds and [checks[key].holds for key in ("rho", "tau", "bound")] == [None] * 3
    assert "neither repeat nor are independent" in checks["bound"].value


def test_an_edit_of_the_product_with_w_is_seen(monkeypatch):
    monkeypatch.setattr(one_process, "mix_rows", lambda *_: None)
    checks = check_assumptions(**SHORT, leaders=False)
    assert checks["connected"].holds is checks["consensus"].holds is checks["bound"].holds is False


@pytest.mark.parametrize(
    "options, connected", [({"alpha": 0.0, "w_n": 0.3}, True), ({"lambda_tau": 1.0, "lambda_n": 0.0}, False)]
)
def test_the_groups_are_those_of_the_matrices_with_leaders(options, connected):
    checks = check_assumptions(**SHORT, **options)
    assert checks["connected"].holds is checks["consensus"].holds is connected


def test_the_phases_of_a_variant_are_named_although_its_leaders_are_left_out():
    checks = check_assumptions(**SHORT, method="aldsgd", method_options={"timing": "late"}, leaders=False)
    assert checks["connected"].holds and checks["steady"].low == 2


@pytest.mark.filterwarnings("ignore:.*is more than 1")
def test_the_worst_case_is_played_over_the_restarts_of_a_period():
    checks = check_assumptions(**SHORT, method="aldsgd", method_options={"period": 2, "p1": 9.0})
    assert checks["worst_rate"].holds is False and checks["worst_rate"].low > checks["random_rate"].low


def test_edges_that_a_method_uses_outside_its_graph_are_named():
    edges = check_assumptions(**SHORT, method="allreduce", leaders=False)["edges_used"]
    assert edges.holds is False and edges.value.endswith("2 used but NOT in the graph: 0-2, 1-3")


@pytest.mark.parametrize("half_life", [2, 200])
def test_leaders_that_decay_are_judged_while_they_act(half_life):
    checks = check_assumptions(method=ALDSGD(DPSGD(ring(4)), share=lambda t: 0.5 ** (t / half_life)), steps=4096)
    assert checks["consensus"].holds and checks["mean_preserved"].holds is False
    assert checks["worst_rate"].holds is None and 0.5 < checks["worst_rate"].low < 0.61  # that of step 0


@pytest.mark.parametrize("beta, tau", [(0.43, 16), (1.4, 1), (1.7, 2)])
def test_easgd_has_the_rate_of_its_two_modes(beta, tau):
    rate = check_assumptions(method="easgd", method_options={"beta": beta, "tau": tau}, **SHORT)["consensus"]
    expected = max(abs(1 - beta / 4), abs(1 - beta / 4 - beta)) ** (2 / tau)
    assert (rate.low, rate.high) == pytest.approx((expected, expected)) and rate.holds == (expected < 1)


@pytest.mark.parametrize("pull, prox", [(0.1, 0.1), (0.5, 0.0), (0.0, 0.0)])
def test_lsgd_contracts_by_its_pulls_whoever_leads(pull, prox):
    checks = check_assumptions(method="lsgd", method_options={"pull": pull, "prox": prox, "tau": 4}, **SHORT)
    expected = (1 - prox / 4) ** 2 * (1 - pull) ** (2 / 4)
    assert checks["consensus"].holds == checks["connected"].holds == (expected < 1)
    if expected < 1:
        assert checks["worst_rate"].low <= expected + 1e-9 and expected - 1e-9 <= checks["consensus"].high
        assert checks["consensus"].high < 1 - 0.5 * (1 - expected)


class Smoothed(ALDSGD):
    own, scores = {"smooth": "number"}, "smooth"

    def update(self, step, state, gradients, local):
        state.smooth[:, 0].lerp_(state.losses, 0.1)
        yield from super().update(step, state, gradients, local)


@pytest.mark.parametrize("options", [{}, {"candidates": "neighbours"}])
def test_a_memory_that_only_picks_leaders_gets_the_verdict_of_the_worst_case(options):
    checks = check_assumptions(method=Smoothed(DPSGD(ring(5)), **options), steps=4096)
    plain = check_assumptions(method=ALDSGD(DPSGD(ring(5)), **options), steps=4096)
    assert checks["consensus"].holds and checks["random_rate"].holds is None
    assert checks["consensus"].low == 0 and plain["worst_rate"].low <= checks["consensus"].high < 1


@pytest.mark.parametrize("core", [lambda: DPSGD(paper_graph("100")), lambda: MATCHA(ring(5), budget=0.9)])
def test_such_a_memory_gets_the_closed_form_of_its_base(core):
    setting = Setting(method=Smoothed(core()), steps=4096)
    assert setting.has_closed_form and check_assumptions(setting)["consensus"].holds


@pytest.mark.parametrize("core", [lambda: DPSGD(ring(5)), lambda: MATCHA(ring(5), budget=0.9)])
def test_such_a_memory_gets_a_verdict_with_a_schedule_and_weighted_leaders_too(core):
    method = Smoothed(core(), selection="soft", share=lambda t: 0.99**t)
    assert check_assumptions(method=method, steps=300)["consensus"].holds


@pytest.mark.filterwarnings("ignore:.*is more than 1")
def test_such_a_memory_gets_no_only_from_separate_groups():
    overshooting = check_assumptions(method=Smoothed(DPSGD(ring(4)), p1=3.0), steps=4096)["consensus"]
    assert overshooting.holds is None and "some sequences of leaders" in overshooting.value
    halves = DPSGD(Topology.from_edges(4, [(0, 1), (2, 3)]), allow_disconnected=True)
    assert check_assumptions(method=Smoothed(halves), steps=4096)["consensus"].holds is False


@pytest.mark.parametrize("seed", range(5))
def test_no_product_of_the_choices_exceeds_their_upper_bounds(seed):
    weights = np.random.default_rng(seed).uniform(-0.1, 1, (2, 3, 4, 4)) ** 3
    choices, period = list(weights / weights.sum(axis=3, keepdims=True)), [0, 1, 1]
    products = (reduce(np.matmul, steps[::-1]) for steps in itertools.product(*(choices[k] for k in 2 * period)))
    worst = max(np.abs(np.linalg.eigvals((np.eye(4) - 1 / 4) @ product)).max() ** (2 / 6) for product in products)
    assert worst <= min(worst_case.pairwise_bound(choices, period), worst_case.listed_upper_bound(choices, period))


@pytest.mark.parametrize("graph, keeps_mean", [("star", False), ("ring", True)])
def test_push_sum_reaches_consensus_and_moves_the_mean_on_an_irregular_graph(graph, keeps_mean):
    setting = Setting(**SHORT | {"graph": graph}, method="sgp")
    checks = check_assumptions(setting, leaders=False)
    answer = summarise(setting, checks)
    edges = np.eye(4) + (setting.intended_graphs[0].laplacian < 0)
    assert checks["consensus"].low == pytest.approx(np.sort(abs(np.linalg.eigvals(edges / edges.sum(axis=0))))[-2] ** 2)
    assert answer["Consensus"].startswith("yes") and checks["mean_preserved"].holds is keeps_mean
    assert answer["Mean preserved"].startswith("yes" if keeps_mean else "NO")
