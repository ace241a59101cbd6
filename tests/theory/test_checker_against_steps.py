"""No verdict, rate or bound of the checker is contradicted by the steps that training takes."""

import itertools
import re
import zlib
from dataclasses import replace
from functools import reduce

import numpy as np
import pytest
import torch
from aldsgd.baselines.discovery import METHODS

from aldsgd import ALDSGD, DPSGD, MATCHA, ConfigError, Exchange, Gossip, Pairs, Step
from aldsgd.graphs import paper_graph, ring, schedules
from aldsgd.graphs.links import Arcs
from aldsgd.method.algorithm import Wrapper
from aldsgd.method.step import Given
from aldsgd.network.one_process import LocalNetwork
from aldsgd.theory import led_matrices, short_training, timeline
from aldsgd.theory.assumptions import check_assumptions
from aldsgd.theory.description import describe
from aldsgd.theory.setting import Setting
from experiments.running.configuration import RunConfig
from tests.helpers.stepping import rule, state_of, take

pytestmark = [pytest.mark.long, pytest.mark.filterwarnings("ignore")]
WORKERS, EPOCHS, STEPS_PER_EPOCH, LR = 4, 2, 391, 0.002
STEPS = EPOCHS * STEPS_PER_EPOCH
#: With these constants, the bound on the gradient is also one on the consensus distance.
CONSTANTS = {"smoothness": 1, "sigma": 0, "zeta": 1, "gap": 0, "lr": LR, "steps": STEPS}
ROUNDING = 1e-24
#: The values from which each option is drawn. The other options keep their defaults.
VALUES = {
    "tau": (1, 2, 4, 12),
    "tau_local": (1, 2),
    "groups": (1, 2),
    "slow_workers": (0, 0, 1),
    "pull": (0.0, 0.1, 0.5, 1.0),
    "prox": (0.0, 0.1),
    "beta": (0.2, 0.43, 0.9),
    "weights": ("equal", "metropolis"),
    "budget": (0.3, 0.7),
    "peers": (1, 2),
    "active": (3,),
    "post_epoch": (0, 1),
    "late": (1.0, 0.5),
    "merge": (False, True),
    "mu": (0.0, 0.5),
    "start_epoch": (0, 1),
    "timing": ("constant", "late"),
    "period": (1, 1, 3),
    "p1": (0.0, 0.2, 0.6),
    "c1": (0.0, 0.3),
    "order": ("released", "printed"),
    "judge": ("batch", "average", "random", "none", "receiver"),
    "selection": ("argmin", "argmin", "soft"),
}
SYNCHRONOUS = [name for name, entry in METHODS.items() if not entry.asynchronous]
#: The methods whose options change most get further draws.
DRAWS = [(name, 0) for name in SYNCHRONOUS]
DRAWS += [(name, seed) for name in ("aldsgd", "local_sgd", "lsgd", "easgd") for seed in (1, 2, 3)]


@pytest.fixture(autouse=True)
def small_samples(monkeypatch):
    monkeypatch.setattr(led_matrices, "RUNS", 256)
    monkeypatch.setattr(timeline, "LEAST_STEPS", STEPS)


def run(method, x, gradients_at):
    """Yield t before each step and after the last, so that the caller can read and set the models x."""
    generator = torch.Generator().manual_seed(0)
    network, state = LocalNetwork(method.n, centres=method.centres), state_of(method, x)
    local = rule(x[: method.n], network, LR, weight_decay=0.0)
    local.again = lambda: gradients_at(x[:WORKERS])
    state.receiver = lambda workers, _: torch.rand(len(workers), generator=generator, dtype=x.dtype)
    for t in range(STEPS):
        yield t
        local.acting = None if (acting := method.step(t).acting) is None else list(acting)
        state.second = losses = torch.rand(WORKERS, generator=generator, dtype=x.dtype)
        take(method, t, network, x, gradients_at(x[:WORKERS]), LR, losses, state, local)
    yield STEPS


def distance(x):
    return float((x - x.mean(dim=0)).square().sum()) / len(x)


def first_step(check):
    """Return the first of the steps that a verdict names."""
    return int(found[1]) if (found := re.search(r"in steps (\d+) to", check.value)) else 0


def compare_without_gradients(checks, method):
    """The workers get new models when the phase begins that the verdict is about."""
    rate, start = checks["consensus"], first_step(checks["consensus"])
    rows = WORKERS + method.centres
    x, distances, largest_move = torch.eye(rows, dtype=torch.float64), [], 0.0
    mean, heard = x[:WORKERS].mean(dim=0), torch.eye(WORKERS, dtype=torch.bool)
    for t in run(method, x, torch.zeros_like):
        largest_move = max(largest_move, float((x[:WORKERS].mean(dim=0) - mean).abs().max()))
        if t == start:
            x.copy_(torch.eye(rows))
        if t >= start:
            distances.append(distance(x))
            heard |= x[:WORKERS, :WORKERS] != 0
        mean = x[:WORKERS].mean(dim=0)
    distances, elapsed = np.array(distances) / distances[0], np.arange(len(distances))

    assert checks["mean_preserved"].holds in (None, largest_move < 1e-9)
    if checks["connected"].holds is False:
        assert not heard.all()
    if rate.holds is False:
        assert not distances[-1] < 1e-3
    if rate.holds:
        # A period may pass before a rate shows, and a single run may lie above the mean.
        assert (distances <= 100 * rate.high ** np.maximum(elapsed - 16.0, 0) + ROUNDING).all()
        visible = np.flatnonzero(distances > ROUNDING)[-1]
        if rate.low > 0 and rate.method == "exact" and checks["random_rate"].method == "none" and visible > 48:
            assert distances[visible] ** (1 / visible) > 0.8 * rate.low


def compare_with_bound(bound, method):
    """The gradients are x/2 +- clip(x/2 + 1, -1, 1), so L = zeta = 1, and all workers start at the minimum."""
    signs = torch.tensor([[1.0], [1.0], [-1.0], [-1.0]], dtype=torch.float64)
    x, gradients, distances = torch.zeros(WORKERS, 1, dtype=torch.float64), [], []
    for _ in run(method, x, lambda x: x / 2 + signs * (x / 2 + 1).clamp(-1, 1)):
        gradients.append(float(x.mean() / 2) ** 2)
        distances.append(distance(x))
    # The bound is on an expectation, which one run of a random method may exceed at its worst step.
    is_random = bound.method == "estimate" or isinstance(method, MATCHA)
    assert max(np.mean(gradients), np.mean(distances) if is_random else max(distances)) <= bound.low + ROUNDING


def compare(setting, method):
    checks = check_assumptions(setting, leaders=setting.is_judged_by_c)
    compare_without_gradients(checks, method)
    if checks["method_bound"].holds:
        compare_with_bound(checks["method_bound"], method)
    return checks


def draw_method(name, seed):
    """Return drawn options, a graph, and the method as a run builds it."""
    rng = np.random.default_rng([seed, zlib.crc32(name.encode())])
    for _ in range(100):
        options = {key: VALUES[key][rng.integers(len(VALUES[key]))] for key in METHODS[name].defaults if key in VALUES}
        graph = {"graph": str(rng.choice(["ring", "line", "star"]))} if METHODS[name].graph else {}
        try:
            config = RunConfig(method=name, workers=WORKERS, epochs=EPOCHS, options=options, **graph)
            return options, graph, config.algorithm(STEPS_PER_EPOCH)
        except ConfigError:  # the options do not fit together
            continue
    raise AssertionError(f"no options were found for {name}")


@pytest.mark.parametrize("name, seed", DRAWS)
def test_a_built_in_method_does_what_the_checker_says(name, seed):
    options, graph, method = draw_method(name, seed)
    compare(Setting(method=name, method_options=options, workers=WORKERS, **graph, **CONSTANTS), method)


LATE = STEPS - 200
HALVES = Step(after=Exchange(Pairs([[(0, 1), (2, 3)]]), Gossip(0.5)))
BIASED = Step(after=Exchange(Pairs([[(0, 1)]]), Given([[1, 0, 0, 0], [0.5, 0.5, 0, 0], [0, 0, 1, 0], [0, 0, 0, 1]])))


def changing(base, steps, other):
    """Return a method that takes the step ``other(its own step, t)`` in these steps."""

    class Changing(base):
        def step(self, t):
            return other(super().step(t), t) if t in steps else super().step(t)

    return Changing(ring(WORKERS))


def heavier(step, _):
    return Step(after=replace(step.after[0], rule=Gossip(0.52)))


class Stopping(DPSGD):
    """Only its update knows about the change."""

    def update(self, step, state, gradients, local):
        before = state.x - local.lr * gradients
        yield from super().update(step, state, gradients, local)
        if state.t >= LATE:
            state.x.copy_(before)


class Decaying(ALDSGD):
    def coefficients_at(self, t):
        return [value * 0.5 ** (t / 50) for value in super().coefficients_at(t)]


class Turning(ALDSGD):
    def loss_leader(self, table, t):
        losses = table.losses if t < LATE else (-table.losses).where(table.is_candidate, torch.inf)
        return table.one_hot(losses.argmin(dim=1))


#: Name -> the method, and the verdicts on consensus, on the mean and on the bound.
VARIANTS = {
    "splits": (lambda: changing(DPSGD, range(LATE, 10**6), lambda *_: HALVES), False, True, False),
    "diverges": (lambda: changing(DPSGD, range(LATE, 10**6), heavier), False, True, False),
    "diverges for a while": (lambda: changing(DPSGD, range(200, 500), heavier), None, True, False),
    "pauses": (lambda: changing(DPSGD, range(LATE, LATE + 20), lambda *_: Step()), True, True, True),
    "one biased step": (lambda: changing(DPSGD, range(3, 4), lambda *_: BIASED), True, False, False),
    "mixes rarely": (
        lambda: changing(DPSGD, range(LATE, 10**6), lambda s, t: Step() if t % 8 else s),
        True,
        True,
        True,
    ),
    "MATCHA splits": (lambda: changing(MATCHA, range(LATE, 10**6), lambda *_: HALVES), False, True, None),
    "stops in its update": (lambda: Stopping(ring(WORKERS)), False, True, False),
    "leaders overshoot": (lambda: ALDSGD(DPSGD(ring(4)), p1=lambda t: 0.2 + 2.8 * (t >= LATE)), False, False, False),
    "leaders decay": (lambda: Decaying(DPSGD(ring(WORKERS))), True, False, False),
    "the worst leads": (lambda: Turning(DPSGD(ring(WORKERS))), True, False, False),
}


@pytest.mark.parametrize("name", VARIANTS)
def test_a_variant_that_changes_late_does_what_the_checker_says(name):
    build, *expected = VARIANTS[name]
    checks = compare(Setting(method=build(), **CONSTANTS), build())
    assert [checks[key].holds for key in ("consensus", "mean_preserved", "method_bound")] == expected


class Relaxed(Wrapper):
    own, moves = {"y": "row"}, True

    def update(self, step, state, gradients, local):
        local(gradients)
        state.y.copy_(state.x)
        yield from step.after
        state.x.lerp_(state.y, 0.5)


class Soft(ALDSGD):
    def loss_leader(self, table):
        return (-table.losses / 0.1).softmax(dim=1)


class Smoothed(Decaying):
    own, scores = {"smooth": "number"}, "smooth"

    def update(self, step, state, gradients, local):
        state.smooth[:, 0].lerp_(state.losses, 0.1)
        yield from super().update(step, state, gradients, local)


class Relative(ALDSGD):
    """The leader's loss is lowest compared with its own running mean."""

    own = {"usual": "number"}

    def loss_leader(self, table):
        ratio = table.losses / table.numbers["usual"].clamp_min(1e-8)
        return table.one_hot(torch.where(table.is_candidate, ratio, torch.inf).argmin(dim=1))

    def update(self, step, state, gradients, local):
        state.usual[:, 0].lerp_(state.losses, 1.0 if state.t == 0 else 0.1)
        yield from super().update(step, state, gradients, local)


class Rested(ALDSGD):
    """Both leaders are soft, and prefer the workers that have not led for long."""

    own = {"idle": "number", "calls": "number", "as_degree_leader": "number"}

    def loss_leader(self, table):
        return (table.numbers["idle"] / (1 + table.numbers["calls"]) - table.losses).softmax(dim=1)

    def degree_leader(self, table):
        return table.one_hot((table.degrees * (1 + table.numbers["idle"])).argmax(dim=1))

    def update(self, step, state, gradients, local):
        yield from super().update(step, state, gradients, local)
        state.idle, state.calls = (state.idle + 1) * (state.as_degree_leader == 0), state.calls + 1


def step_with_leaders(by_loss, by_degree, **options):
    """Return the real step on a ring in which the workers follow these columns of their tables."""
    hooks = {"loss_leader": lambda _, table: table.one_hot(torch.tensor(by_loss))}
    if by_degree is not None:
        hooks["degree_leader"] = lambda _, table: table.one_hot(torch.tensor(by_degree))
    return real_steps(type("Fixed", (ALDSGD,), hooks)(DPSGD(ring(WORKERS)), **options), [0], ORDERS[:1])[0, 0]


@pytest.mark.parametrize(
    "kind, options", [(Relative, {}), (Relative, {"order": "printed"}), (Relative, {"period": 3}), (Rested, {})]
)
def test_numbers_that_only_choose_leaders_get_the_verdict_for_any_leaders(kind, options):
    checks = compare(Setting(method=kind(DPSGD(ring(4)), **options), **CONSTANTS), kind(DPSGD(ring(4)), **options))
    assert [checks[key].holds for key in ("connected", "consensus", "mean_preserved")] == [True, True, False]
    assert checks["random_rate"].method == "none"
    if "period" not in options:  # no leaders that stay for ever do worse, even those that no order of losses gives
        columns = list(itertools.product(range(3), repeat=WORKERS))
        steps = [step_with_leaders(each, each if kind is Rested else None, **options) for each in columns]
        assert max(radius([CENTRE @ step]) ** 2 for step in steps) <= checks["consensus"].high + 1e-9


def test_leaders_from_numbers_get_no_yes_if_some_of_them_keep_the_workers_apart():
    options = {"c1": 1.0, "c2": 0.0, "p1": 0.0, "p2": 0.0}
    assert np.array_equal(step_with_leaders((0, 0, 0, 0), None, **options), EYE)
    consensus = check_assumptions(Setting(method=Relative(DPSGD(ring(4)), **options), **CONSTANTS))["consensus"]
    assert consensus.holds is None and "keep the workers apart" in consensus.value


def on_matrices(matrices):
    """Return D-PSGD in which each worker receives the models to which it gives a weight."""
    arcs = ([[(j, i)] for i, j in np.argwhere(matrix).tolist() if i != j] for matrix in matrices)
    exchanges = [Exchange(Arcs(rounds), Given(matrix)) for rounds, matrix in zip(arcs, matrices, strict=True)]
    return DPSGD(schedules.in_turn("given", WORKERS, exchanges))


EYE, CENTRE = np.eye(WORKERS), np.eye(WORKERS) - 1 / WORKERS
ORDERS = [np.array(order) / WORKERS for order in itertools.permutations(range(WORKERS))]
ONE_WAY = [EYE + np.diag([0.5, 0.25, 0.5, 0.75]) @ (np.roll(EYE, hop, 1) - EYE) for hop in (1, 2, 1)]
TWO_WAY = [EYE - ring(WORKERS).matching_laplacians[k] * weight for k, weight in ((0, 0.3), (1, 0.45))]
#: Name -> the method that trains, the period of its edges, and the options of the check unless it gets that method.
SUBJECTS = {
    "directed": (lambda: DPSGD(schedules.one_peer(4)), 2, {"graph": "one_peer", "workers": 4}),
    "leaders, directed": (lambda: ALDSGD(DPSGD(schedules.one_peer(4))), 2, {}),
    "given": (lambda: on_matrices(TWO_WAY), 2, {"matrix": TWO_WAY, "graph": "complete"}),
    "given, directed": (lambda: on_matrices(ONE_WAY), 3, {"matrix": ONE_WAY}),
    "leaders, given": (lambda: ALDSGD(on_matrices(TWO_WAY)), 2, {"matrix": TWO_WAY, "w_n": 0.3}),
    "leaders, given, directed": (lambda: ALDSGD(on_matrices(ONE_WAY)), 3, {"matrix": ONE_WAY, "w_n": 0.3}),
    "leaders": (lambda: ALDSGD(DPSGD(ring(4))), 1, {}),
    "own update": (lambda: Relaxed(DPSGD(ring(4))), 1, {}),
    "leaders, own update": (lambda: ALDSGD(Relaxed(DPSGD(ring(4)))), 1, {}),
    "fading": (lambda: Decaying(DPSGD(ring(4))), 1, {"method": Decaying, "graph": ring(4)}),
    "fading, directed": (lambda: Decaying(DPSGD(schedules.one_peer(4))), 2, {}),
    "fading, soft": (lambda: Soft(DPSGD(ring(4)), share=lambda t: 0.98**t), 1, {}),
    "fading, with a memory": (lambda: Smoothed(DPSGD(ring(4))), 1, {}),
    "rising, then fading": (lambda: ALDSGD(DPSGD(ring(4)), share=lambda t: min(t / 300, 0.99 ** (t - 300))), 1, {}),
}


def real_steps(method, times, losses=ORDERS):
    """Return what each step makes of the identity for each vector of losses, (times, losses, n, n)."""
    x = torch.eye(WORKERS, dtype=torch.float64)
    network, state = LocalNetwork(method.n, centres=method.centres), state_of(method, x)
    local = rule(x[: method.n], network, LR, weight_decay=0.0)

    def matrix(t, losses):
        x.copy_(torch.eye(WORKERS))
        for name in method.state:
            getattr(state, name).zero_()
        take(method, t, network, x, torch.zeros_like(x), LR, torch.tensor(losses), state, local)
        return x.numpy().copy()

    return np.array([[matrix(t, each) for each in losses] for t in times])


def radius(factors):
    return np.abs(np.linalg.eigvals(reduce(np.matmul, factors[::-1]))).max() ** (1 / len(factors))


def mean_square_rate(steps):
    return radius([np.mean([np.kron(part, part) for part in CENTRE @ step], axis=0) for step in steps])


def check_range(check, rate_at):
    """Each end contracts, and a slightly larger value does not, unless the search ended there."""
    assert max(rate_at(check.low + 0.01), rate_at(check.high)) < 1
    assert "tested" in check.value or rate_at(1.01 * check.high) > 1


def measure_base(checks, method, period, alpha):
    """Return the number of each row on W."""
    W = real_steps(method, range(period), ORDERS[:1])[:, 0]

    def factor(tau):
        blocks = (W[np.arange(k * tau, (k + 1) * tau) % period][::-1] for k in range(period))
        return max(np.linalg.norm(CENTRE @ reduce(np.matmul, block), 2) ** 2 for block in blocks)

    rate = radius(CENTRE @ W) ** 2
    tau = next(tau for tau in itertools.count(1) if factor(tau) < 1 - 1e-9)
    check_range(checks["base_alpha_range"], lambda other: radius(CENTRE @ (EYE + (W - EYE) * other / alpha)))
    if checks["bound"].holds:
        compare_with_bound(checks["bound"], method)
    roots = {k: factor(k) ** 0.5 for k in range(tau, 40) if factor(k) < 1 - 1e-9}
    drift = min(2 * (k - 1) + k * root / (1 - root) for k, root in roots.items())  # A of THEORY.md
    return {
        "w_symmetric": np.abs(W - W.mT).max(),
        "w_rows": np.abs(W.sum(axis=2) - 1).max(),
        "w_columns": np.abs(W.sum(axis=1) - 1).max(),
        "w_nonnegative": W.min(),
        "rho": factor(1),
        "base_rate": rate,
        "spectral_gap": 1 - rate**0.5,
        "exact_consensus": next((k for k in range(1, 8) if factor(k) < ROUNDING), None),
        "tau": tau,
        "tau_factor": factor(tau),
        "step_size": 1 / max(1, 4 * drift),
    }


def measure_leaders(checks, setting, method, period, alpha):
    """Return the numbers of the rows on C at the start, in the middle and at the end of the run."""
    rng = np.random.default_rng(0)
    losses = rng.random((256, WORKERS)) if method.has_own_leaders else ORDERS
    starts = (0, 300, STEPS - period) if method.tells_time else (0,)
    stretches = [real_steps(method, range(start, start + period), losses) for start in starts]
    rates = list(map(mean_square_rate, stretches))
    picks = rng.integers(len(losses), size=(max(period, 2), 20_000))
    played = max(radius([CENTRE @ steps[t % period, k] for t, k in enumerate(picks)]) ** 2 for steps in stretches)
    worst, rate = checks["worst_rate"], checks["random_rate"]
    # Random play stays below the upper bound, and comes close to the lower one.
    assert max(rates) - 0.1 <= worst.low <= played + 0.1 and played <= worst.high + 1e-9
    if rate.method == "none":
        assert checks["consensus"].holds and played <= checks["consensus"].high
    elif method.tells_time:
        assert min(rates) - 0.2 < rate.low <= min(rates) + 0.01 and max(rates) - 0.01 <= rate.high < max(rates) + 0.2
    if checks["alpha_range"].method != "none":
        W = real_steps(method.core, range(period), ORDERS[:1])[:, 0]

        def rate_with(core, **coefficients):
            return mean_square_rate(real_steps(ALDSGD(core, **coefficients), range(period)))

        check_range(checks["alpha_range"], lambda a: rate_with(on_matrices(EYE + (W - EYE) * a / alpha)))
        shares = {"c1": 0.38 / 0.64, "c2": 0.26 / 0.64, "p1": 0, "p2": 0}
        check_range(checks["weight_range"], lambda w: rate_with(method.core, **{k: w * v for k, v in shares.items()}))

    c1, c2, p1, p2 = np.array([method.coefficients_at(t) for t in range(STEPS)]).T
    printed = re.findall(r"= ([\d.e-]+)(?: to ([\d.]+))?", describe(setting)[2])
    for (low, high), values in zip(printed, (c1, c2, p1, p2, 1 - (1 - c1 - c2) * (1 - p1 - p2)), strict=True):
        assert (float(low), float(high or low)) == pytest.approx((values.min(), values.max()), abs=1e-3)
    steps = stretches[0]
    if method.tells_time:  # one draw for each step of the run
        steps = np.concatenate([real_steps(method, [t], rng.random((1, WORKERS))) for t in range(STEPS)])
    columns = np.sqrt(np.square(steps.sum(axis=2) - 1).mean())
    found = {"mixing_rows": np.abs(steps.sum(axis=3) - 1).max(), "mixing_columns": columns, "mean_preserved": columns}
    return found | ({} if method.tells_time else dict.fromkeys(("random_rate", "consensus"), rates[0]))


@pytest.mark.parametrize("name", SUBJECTS)
def test_every_printed_number_is_that_of_the_real_steps(name):
    build, period, options = SUBJECTS[name]
    setting, method = Setting(**options or {"method": build()}, **CONSTANTS), build()
    checks, has_leaders = check_assumptions(setting), isinstance(method, ALDSGD)
    base = method.core if has_leaders else method
    (alpha,) = getattr(base, "alphas", None) or [1.0]  # without an edge weight, alpha is a factor on the weights
    assert setting.alphas == list(getattr(base, "alphas", []))
    real = measure_base(checks, base, period, alpha)
    compared = {"base_alpha_range", "bound"}
    if has_leaders:
        real |= measure_leaders(checks, setting, method, period, alpha)
        compared |= {"alpha_range", "weight_range", "worst_rate", "random_rate", "consensus"}
    else:
        real |= {
            "consensus": real["base_rate"],
            "mean_preserved": real["w_columns"],
            "method_bound": checks["bound"].low,
        }
    weights = np.abs(real_steps(method, range(period))).sum(axis=(0, 1))
    edges = [edge for graph in setting.intended_graphs for edge in graph.edges]
    real["edges_used"] = sum(not (weights + weights.T)[edge] for edge in edges)
    real["connected"] = real["steady"] = int(np.linalg.matrix_power(weights, WORKERS).all())
    printed = {key: check for key, check in checks.items() if not np.isnan(check.low)}
    assert printed.keys() <= real.keys() | compared
    for key in printed.keys() & real.keys():
        tolerance = 0.1 * real[key] + 1e-6 if printed[key].method == "estimate" else 1e-6
        assert (printed[key].low, printed[key].high) == pytest.approx((real[key],) * 2, abs=tolerance), key
    assert checks["consensus"].holds
    compare_without_gradients(checks, method)


def pulling(pull, core=None):
    return ALDSGD(core or DPSGD(ring(4)), p1=pull, p2=0.3)


#: Name -> a method that drives the workers apart in the first steps, although its long run or random losses may not.
OVERSHOOTING = {
    "fades slowly": lambda: Soft(DPSGD(paper_graph("100")), p1=lambda t: 1.5 * 0.5 ** (t / 1e9), p2=1.5),
    "fades at once": lambda: pulling(lambda t: 0.2 + 9 * 0.9**t),
    "at first": lambda: pulling(lambda t: 4 if t < 20 else 0.2),
    "in turns": lambda: pulling(lambda t: 4 if t % 100 < 10 else 0.2),
    "between two windows": lambda: pulling(lambda t: 0.2 * 0.999**t + 2.5 * (160 <= t < 180)),
    "on MATCHA": lambda: pulling(1.0, MATCHA(ring(12), seed=0)),
    "without leaders": lambda: changing(
        DPSGD,
        [t for t in range(4096) if t % 100 < 10],
        lambda step, _: Step(after=replace(step.after[0], rule=Gossip(1.0))),
    ),
}


@pytest.mark.parametrize("name", OVERSHOOTING)
def test_no_yes_stands_above_a_figure_in_which_the_workers_drift_apart(name):
    distance = short_training.train_briefly(OVERSHOOTING[name](), 0.4).measured.distance
    assert distance.max() > 100 * distance[0]
    assert not check_assumptions(method=OVERSHOOTING[name](), steps=4096)["consensus"].holds
