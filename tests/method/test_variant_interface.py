"""A subclass of ALDSGD trains with its own leaders, coefficients and update, or is rejected with the cause."""

from contextlib import nullcontext

import numpy as np
import pytest
import torch

from aldsgd import ALDSGD, DPSGD, ConfigError, Data, load, train
from aldsgd.graphs import line, paper_graph, ring
from aldsgd.method import leader_variants
from aldsgd.method.algorithm import Wrapper
from aldsgd.method.checks import checked
from aldsgd.method.defaults import set_run_seed
from aldsgd.method.neighbourhood import Neighbourhood
from aldsgd.network.one_process import LocalNetwork
from aldsgd.training.row_check import check_rows_are_independent
from tests.helpers import reference
from tests.helpers.listings import listing
from tests.helpers.stepping import take

GRAPH = paper_graph(53.8)
LOSSES = np.random.default_rng(0).random(8)
ONLY_LOSS_LEADER = {"c1": 1.0, "c2": 0.0, "p1": 0.0, "p2": 0.0}


def matrix_of(method, losses=LOSSES, t=0):
    models = torch.eye(method.n, dtype=torch.float64)
    take(method, t, LocalNetwork(method.n), models, torch.zeros_like(models), 0.1, torch.tensor(losses))
    return models.numpy()


def with_leader(choice, graph=GRAPH, **options):
    return type("Variant", (ALDSGD,), {"loss_leader": choice})(DPSGD(graph), **ONLY_LOSS_LEADER | options)


def softmax(self, table):
    return (-table.losses / 0.3).softmax(dim=1)


def sampled(self, table):
    return table.one_hot(torch.multinomial(softmax(self, table), 1))


def rows_on(workers, method, t=0):
    """Return the entries of C that a process computes if it hosts these workers."""
    exchange = method.step(t).after[0]
    hood = Neighbourhood(8, exchange.links, workers)
    hood.step = t
    return exchange.rule.rows(hood, torch.tensor(LOSSES)[hood.col], 0.1)


@pytest.mark.parametrize("candidates", ["closed", "neighbours"])
def test_both_leaders_can_be_a_softmax(candidates):
    class Both(ALDSGD):
        loss_leader = softmax

        def degree_leader(self, table):
            return table.degrees.softmax(dim=1)

    neighbours = [list(reference.active_neighbours(i, GRAPH.matchings)) for i in range(8)]
    S_N, S_tau = np.zeros((2, 8, 8))
    for i, others in enumerate(neighbours):
        for j in others + [i] * (candidates == "closed"):
            S_N[i, j], S_tau[i, j] = np.exp(-LOSSES[j] / 0.3), np.exp(len(neighbours[j]))
    S_N, S_tau = (S / S.sum(axis=1, keepdims=True) for S in (S_N, S_tau))
    U = 0.6 * matrix_of(DPSGD(GRAPH)) + 0.3 * S_N + 0.1 * S_tau
    B = 0.6 * np.eye(8) + 0.2 * S_N + 0.2 * S_tau
    for order, expected in (("released", 0.6 * U + 0.2 * S_N + 0.2 * S_tau), ("printed", U @ B)):
        method = Both(DPSGD(GRAPH), candidates=candidates, order=order)
        np.testing.assert_allclose(matrix_of(method), expected, rtol=0, atol=1e-12)


def test_the_variant_of_the_guide_has_ten_lines_and_follows_its_equations():
    scope = {}
    exec(source := listing("soft"), scope)
    method = scope["Soft"](DPSGD(GRAPH), temperature=0.3, half_life=2)
    expected = with_leader(softmax, c1=0.3, c2=0.1, p1=0.05, p2=0.05)
    np.testing.assert_allclose(matrix_of(method, t=4), matrix_of(expected), rtol=0, atol=1e-12)
    assert sum(map(bool, source.splitlines())) == 10


def test_a_worker_without_a_candidate_leads_itself():
    method = with_leader(sampled, line(3))
    np.testing.assert_array_equal(matrix_of(method, [np.nan, np.inf, 1.0]), [[1, 0, 0], [0, 0, 1], [0, 0, 1]])


def test_a_choice_runs_once_per_step_and_can_take_the_step():
    steps = []

    def alternating(self, table, t):
        steps.append(t)
        return table.one_hot(torch.full((8,), t % 2))

    method = with_leader(alternating, order="printed")
    assert [matrix_of(method, t=t).trace() for t in range(4)] == [8, 0, 8, 0]
    assert steps == [0, 1, 2, 3] and method.tells_time and not with_leader(softmax).tells_time


def test_a_random_choice_follows_from_the_seed_and_the_step_in_any_process():
    method = with_leader(sampled)
    before = torch.get_rng_state()
    draws = [rows_on(range(8), method, t) for t in range(10)]
    assert torch.equal(torch.get_rng_state(), before)
    assert len({tuple(draw.tolist()) for draw in draws}) == 10
    for t, draw in enumerate(draws):
        assert torch.equal(torch.cat([rows_on(range(3), method, t), rows_on(range(3, 8), method, t)]), draw)
    set_run_seed(method, 1)
    assert not torch.equal(rows_on(range(8), method), draws[0])


def test_a_wrapper_does_not_freeze_a_random_choice():
    wrapped = Wrapper(with_leader(sampled))
    for t in range(3):
        np.testing.assert_array_equal(matrix_of(wrapped, t=t), matrix_of(with_leader(sampled), t=t))


def test_a_choice_that_combines_rows_is_rejected_only_in_several_processes():
    def by_mean(self, table):
        return (-table.losses / table.losses[table.is_candidate].mean()).softmax(dim=1)

    assert rows_on(range(8), with_leader(by_mean)).sum() == pytest.approx(8)
    with pytest.raises(ConfigError, match="by_mean combines the rows of different workers"):
        rows_on(range(4), with_leader(by_mean))


@pytest.mark.parametrize(
    ("choice", "message"),
    [
        (lambda self, table: table.losses.argmin(dim=1), r"returned shape \(8,\); .* table.one_hot"),
        (lambda self, table: None, "returned NoneType"),
        (lambda self, table: table.losses.softmax(dim=1), "weights that are not finite"),
        (lambda self, table: torch.ones_like(table.W).softmax(dim=1), "for neighbours that it lacks"),
        (lambda self, table: 1 / table.losses, "that do not sum to one"),
    ],
)
def test_weights_that_are_no_selection_are_rejected(choice, message):
    with pytest.raises(ConfigError, match=message):
        matrix_of(with_leader(choice))


@pytest.mark.parametrize("scores", [lambda table: table.degrees.clamp(min=0), lambda table: (-table.losses).exp()])
def test_a_run_that_diverges_is_not_blamed_on_its_choice_of_leaders(scores):
    def in_proportion(self, table):
        return scores(table) / scores(table).sum(dim=1, keepdim=True)

    inputs = torch.randn(400, 4, generator=torch.Generator().manual_seed(0))
    data = Data.from_arrays(inputs[:320], inputs[:320].sum(dim=1), inputs[320:], inputs[320:].sum(dim=1))
    with pytest.warns(UserWarning, match="the run diverged|sent values that are not finite"):
        result = train(with_leader(in_proportion), "mlp", data, epochs=3, batch=4, lr=30)
    assert np.isnan(result.final["mean_r2"])


def test_an_update_that_does_not_yield_is_named():
    class Forgetful(ALDSGD):
        def update(self, step, state, gradients, local):
            super().update(step, state, gradients, local)

    with pytest.raises(ConfigError, match="Forgetful.update must yield"):
        train(Forgetful(DPSGD(ring(4))), "mlp", load("digits"), epochs=1)


def test_coefficients_and_the_update_get_the_step():
    class Decaying(ALDSGD):
        def __init__(self, core, half_life=2):
            super().__init__(core)
            self.half_life = half_life

        def coefficients_at(self, t):
            return [value * 0.5 ** (t / self.half_life) for value in super().coefficients_at(t)]

        def update(self, step, state, gradients, local):
            yield from super().update(step, state, gradients, local)
            state.x.mul_(state.t)

    expected = 4 * matrix_of(ALDSGD(DPSGD(GRAPH), c1=0.075, c2=0.025, p1=0.05, p2=0.05))
    np.testing.assert_allclose(matrix_of(Decaying(DPSGD(GRAPH)), t=4), expected, rtol=0, atol=1e-12)


def test_a_state_named_t_stays_the_methods_own():
    class Counting(ALDSGD):
        own = {"t": "number"}

        def update(self, step, state, gradients, local):
            state.t += 3
            state.x.mul_(state.t)
            yield from ()

    np.testing.assert_array_equal(matrix_of(Counting(DPSGD(GRAPH)), t=5), 3 * np.eye(8))


def test_an_edit_of_around_gets_the_step(monkeypatch):
    steps, around = [], ALDSGD.around
    monkeypatch.setattr(leader_variants, "is_edited", lambda *files: True)
    monkeypatch.setattr(leader_variants, "is_overridden", lambda method, name: False)
    monkeypatch.setattr(ALDSGD, "around", lambda self, step, *, t=0: steps.append(t) or around(self, step, t=t))
    ALDSGD(DPSGD(GRAPH)).step(7)
    assert steps[-1] == 7


def sets_before(self, core):
    self.p1 = 0.5
    ALDSGD.__init__(self, core)


def sets_after(self, core):
    ALDSGD.__init__(self, core)
    self.selection = "soft"


@pytest.mark.parametrize(
    ("body", "options", "message"),
    [
        ({"p1": 0.5}, {}, "Variant.p1 is overwritten by the argument p1"),
        ({"p2": lambda self, t: 0.1}, {}, "Variant.p2 is overwritten"),
        ({"__init__": sets_before}, {}, "Variant.p1 is overwritten"),
        ({"__init__": sets_after}, {}, "Variant.selection is never read"),
        ({"shift": 0.3}, {}, "Variant.shift is never read"),
        ({"loss_leaders": softmax}, {}, "never called; did you mean loss_leader"),
        ({"coefficients": lambda self, t: (0, 0, 0, 0)}, {}, "never called; did you mean coefficients_at"),
        ({"loss_leader": softmax}, {"selection": "rank"}, "own loss_leader, so selection='rank' would have no effect"),
        ({"coefficients_at": lambda self, t: (self.c1, 0, 0, 0)}, {"c1": 0.1, "p1": 0.4}, "does not read p1"),
    ],
)
def test_what_would_be_ignored_is_rejected(body, options, message):
    with pytest.raises(ConfigError, match=message):
        type("Variant", (ALDSGD,), body)(DPSGD(GRAPH), **options)


def halved(method):
    return method.c1 / 2, method.c2 / 2, method.p1 / 2, method.p2 / 2


@pytest.mark.parametrize(
    "body",
    [
        {"coefficients_at": lambda self, t: halved(self)},
        {"coefficients_at": lambda self, t: [getattr(self, name) / 2 for name in ("c1", "c2", "p1", "p2")]},
        {"share_at": lambda self, t: 0.5, "get_coefficients": lambda self: (self.c1, self.c2)},
    ],
)
def test_a_variant_may_have_helpers(body, monkeypatch):
    monkeypatch.setattr("aldsgd.tracking.used_variables.is_users_module", lambda name: name == __name__)
    method = type("Variant", (ALDSGD,), body | {"__module__": __name__})(DPSGD(GRAPH), p1=0.4)
    assert [*method.coefficients_at(0)] == [0.15, 0.05, 0.2, 0.1]


def with_counter(share):
    class Counting(ALDSGD):
        calls = 0

        def step(self, t):
            self.calls += 1
            return super().step(t)

        def share_at(self, t):
            return share(self.calls)

    return Counting(DPSGD(GRAPH))


@pytest.mark.parametrize("share", [lambda calls: 0.99**calls, lambda calls: calls > 100, lambda calls: calls % 50 == 0])
def test_a_step_that_depends_on_a_count_of_its_calls_is_rejected(share):
    with pytest.raises(ConfigError, match="changes its calls whenever it is asked for a step"):
        checked(with_counter(share))


def test_a_count_without_effect_is_accepted():
    assert checked(with_counter(lambda calls: 0.5)).calls < 10


@pytest.mark.parametrize(
    ("change", "message"),
    [
        (lambda g, t, local: g[0].neg_(), "treats a row by its position"),
        (lambda g, t, local: g.div_(g.norm() if t > 500 else 1), "combines the rows"),
        (lambda g, t, local: g.mul_((local.workers != 0)[:, None]), None),
        (lambda g, t, local: g.add_(torch.randn_like(g)), None),
        (lambda g, t, local: g.div_(g.norm(dim=1, keepdim=True)), None),
    ],
)
def test_an_update_must_not_depend_on_which_rows_a_process_holds(change, message):
    class Changing(ALDSGD):
        def update(self, step, state, gradients, local):
            change(gradients, state.t, local)
            yield from super().update(step, state, gradients, local)

    with pytest.raises(ConfigError, match=message) if message else nullcontext():
        check_rows_are_independent(Changing(DPSGD(GRAPH)))


def test_the_table_of_a_leader_hook_may_be_named_t():
    expected = matrix_of(with_leader(softmax))
    assert np.array_equal(matrix_of(with_leader(lambda self, t: softmax(self, t))), expected)
    assert np.array_equal(matrix_of(with_leader(staticmethod(lambda t: softmax(None, t)))), expected)


@pytest.mark.parametrize("order", ["released", "printed"])
def test_a_worker_gets_no_weight_as_a_leader_in_a_step_without_leaders(order):
    class Summing(ALDSGD):
        own = {"as_loss_leader": "number", "total": "number"}

        def update(self, step, state, gradients, local):
            yield from super().update(step, state, gradients, local)
            state.total += state.as_loss_leader

    data = load("digits").subset(256, 16)
    result = train(Summing(DPSGD(ring(4)), period=4, order=order), "logistic", data, epochs=1, batch=8, lr=0.1)
    rows = [row for row in result.rows if row["worker"] is not None]
    logged = [row["loss_leader_weight"] for row in rows]
    assert [row["state_total"] for row in rows] == logged and sum(logged) > 0
