"""No verdict, rate or bound of the checker is contradicted by the steps that training takes."""

import re
import zlib
from dataclasses import replace

import numpy as np
import pytest
import torch
from aldsgd.baselines.discovery import METHODS

from aldsgd import ALDSGD, DPSGD, MATCHA, ConfigError, Exchange, Gossip, Pairs, Step
from aldsgd.graphs import ring
from aldsgd.method.step import Given
from aldsgd.theory import led_matrices, timeline
from aldsgd.theory.assumptions import check_assumptions
from aldsgd.theory.gossip import BareStepper
from aldsgd.theory.setting import Setting
from aldsgd.training.settings import Settings
from experiments.running.configuration import RunConfig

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
    stepper = BareStepper(method, x, Settings(lr=LR, weight_decay=0.0))
    stepper.local.again = lambda: gradients_at(x[:WORKERS])
    stepper.state.receiver = lambda workers, _: torch.rand(len(workers), generator=generator, dtype=x.dtype)
    for t in range(STEPS):
        yield t
        stepper.local.acting = None if (acting := method.step(t).acting) is None else list(acting)
        stepper.state.second = losses = torch.rand(WORKERS, generator=generator, dtype=x.dtype)
        stepper(t, losses, gradients_at(x[:WORKERS]))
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
