"""The bound for schedules that contract over tau steps, against exact expected trajectories."""

import itertools
import math

import numpy as np
import pytest

from aldsgd import ConfigError
from aldsgd.graphs import Rotation, paper_set, ring
from aldsgd.theory import bounds, timeline
from aldsgd.theory.assumptions import check_assumptions
from aldsgd.theory.orders import CORE, period_moments
from aldsgd.theory.quadratics import Quadratics, exact_trajectory
from aldsgd.theory.sequence import ProbeResult
from aldsgd.theory.setting import Setting
from aldsgd.theory.windows import WindowSearch
from baselines.dpsgd import ReleasedDPSGD
from tests.helpers.stepping import matrices

pytestmark = pytest.mark.filterwarnings("ignore:assumed")
CONSTANTS = {"smoothness": 1.0, "sigma": 1.0, "zeta": 1.0, "gap": 1.0, "lr": 0.001}
STEPS = 150


def random_schedule(seed, rng):
    """The authors' schedule, local SGD, one-peer graphs, MATCHA, random pairs, or mixtures of permutations."""
    n, period = int(rng.integers(3, 7)), int(rng.integers(2, 6))
    eye = np.eye(n)
    match seed % 6:
        case 0:
            return Setting(
                graph=f"paper:{rng.choice(['100', '84.6', '69.2'])}", graphs=2 + seed % 4 // 2, base="authors", steps=1
            )
        case 1:
            mixing = np.full((n, n), 1 / n) if seed % 4 == 1 else Setting(graph=ring(n), steps=1).matrices[0]
            return Setting(matrix=[*[eye] * (period - 1), mixing], period=period)
        case 2:
            return Setting(graph="one_peer", workers=n, steps=1)
        case 3:
            return Setting(graph=ring(5), base="matcha", budget=0.2 * period, steps=1)
        case 4:
            order = rng.permutation(n)
            differences = [eye[i] - eye[j] for i, j in itertools.pairwise(order)]
            return Setting(matrix=[eye - rng.uniform(0.2, 0.8) * np.outer(d, d) for d in differences], period=n - 1)
    steps = [(eye[rng.permutation(n)] + eye[rng.permutation(n)]) / 2 for _ in range(period)]
    return Setting(matrix=[*steps, (eye + np.roll(eye, 1, 0)) / 2], period=period + 1)


def ratios(seed):
    """Return the bounds on the consensus distance and on the gradient, each divided by its true value."""
    rng = np.random.default_rng(seed)
    setting = random_schedule(seed, rng)
    n, (tau, q) = setting.worker_count, WindowSearch(setting).first
    sigma2, zeta2 = [(1.0, 0.0), (0.0, 1.0), rng.uniform(0, 4, 2)][seed // 6 % 3]
    smoothness = 10 ** rng.uniform(-1, 1)
    problem = Quadratics.random(n, int(rng.integers(1, 4)), smoothness, smoothness / 4, sigma2, zeta2, seed)
    eta = bounds.largest_window_step(smoothness, tau, q) * rng.choice([1.0, 0.3, 0.03])
    start = rng.standard_normal(len(problem.hessian)) * rng.choice([0.0, 0.1, 3.0])
    gradients, distances = exact_trajectory(problem, period_moments(setting.schedule, CORE), eta, STEPS, start)
    constants = smoothness, sigma2, zeta2, n, tau, q
    distance = bounds.window_consensus_bound(eta, *constants)
    gradient = bounds.window_rate_bound(float(problem.gap(start)), eta, STEPS, *constants)
    # Where a true value is zero, only rounding is left of it.
    return (distance + 1e-13) / max(distances.max(), 1e-13), (gradient + 1e-13) / max(gradients[:-1].mean(), 1e-13)


@pytest.mark.long
def test_the_bound_holds_on_exact_expected_trajectories(monkeypatch):
    monkeypatch.setattr(timeline, "LEAST_STEPS", 128)
    smallest = np.min([ratios(seed) for seed in range(240)], axis=0)
    print(f"smallest ratio to the true value: consensus distance {smallest[0]:.3f}, gradient {smallest[1]:.3f}")
    assert (smallest >= 1).all() and (smallest < 2).all()


@pytest.mark.parametrize("tau, q", [(1, 0.5), (2, 0.0), (3, 0.66), (5, 0.9)])
def test_the_sums_count_the_whole_blocks_in_the_worst_window(tau, q):
    fewest = [
        min(len(range(-(-first // tau), (first + length) // tau)) for first in range(tau)) for length in range(1, 4000)
    ]
    assert bounds.window_sums(tau, q) == pytest.approx([sum(root**k for k in fewest) for root in (math.sqrt(q), q)])


def test_blocks_of_one_step_allow_the_learning_rate_of_the_other_bound():
    for rho in (0.0, 0.01, 0.5, 0.99):
        assert bounds.largest_window_step(3.0, 1, rho) == pytest.approx(bounds.largest_step(3.0, rho))
    with pytest.raises(ConfigError, match="where the bound is proved"):
        bounds.window_consensus_bound(0.1, 1.0, 1.0, 1.0, 8, 3, 0.66)


@pytest.mark.parametrize(
    "options, tau",
    [
        ({}, 4),
        ({"method": "local_sgd", "method_options": {"tau": 4}}, 4),
        ({"graph": "one_peer", "workers": 8}, 3),
    ],
)
def test_the_checker_applies_it_where_a_single_step_does_not_contract(options, tau):
    checks = check_assumptions(leaders=False, **options, **CONSTANTS)
    assert checks["rho"].holds is False and checks["bound"].holds and f"from τ = {tau} " in checks["bound"].value


def test_the_factor_of_the_authors_schedule_covers_the_restarts_of_its_epochs():
    steps = matrices(ReleasedDPSGD(paper_set("100", 2), Rotation(2, "released", 391)), 3 * 782)
    blocks = (third @ second @ first - 1 / 8 for first, second, third in itertools.batched(steps, 3, strict=True))
    q = max(np.linalg.norm(block, 2) ** 2 for block in blocks)
    checks = check_assumptions(rotation="released", leaders=False, **CONSTANTS)
    assert (checks["tau"].low, checks["tau_factor"].low) == pytest.approx((3, q))
    assert checks["bound"].low <= bounds.window_rate_bound(1, 0.001, 78200, 1, 1, 1, 8, 3, q)


@pytest.mark.parametrize(
    "options",
    [
        {"method": "aldsgd"},
        {"method": "dpsgd_cwa"},
        {"method": "gt"},
        {"matrix": [np.eye(2), [[-0.1, 1.1], [1.1, -0.1]], np.full((2, 2), 0.5)]},
    ],
)
def test_it_is_not_claimed_for_leaders_other_updates_or_steps_that_expand(options):
    graph = {} if "matrix" in options else {"graph": "ring", "workers": 4}
    checks = check_assumptions(**graph, **options, **CONSTANTS, steps=4096)
    assert checks["consensus"].holds and checks["method_bound"].holds is False


def test_it_is_not_claimed_for_steps_that_it_has_not_seen():
    eye, mean, rng = np.eye(4), np.full((4, 4), 0.25), np.random.default_rng(0)
    slow, fast = ProbeResult(np.array(([eye] * 7 + [mean]) * 8)), ProbeResult(np.array([eye, (eye + mean) / 2] * 32))
    late = [eye] * 500 + [share * eye + (1 - share) * mean for share in rng.uniform(0.2, 0.8, 1500)]
    assert check_assumptions(matrix=fast, leaders=False, **CONSTANTS)["bound"].holds
    for options in ({"matrix": fast._replace(parts=(fast, slow))}, {"matrix": late}):
        assert not check_assumptions(leaders=False, **options, **CONSTANTS)["bound"].holds
