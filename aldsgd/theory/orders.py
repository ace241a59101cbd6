"""Both orders of AL-DSGD, and leaders at some steps only, in one form, with exact moments under random loss ranks.

With S_N the selection of the best and S_tau that of the maximum-degree worker, a step in which leaders act is

    X <- C (B X - eta G),   C = a W + b S_N + c S_tau,   B = I - f (I - S_N) - h (I - S_tau),

the same selections in both. Released order: B = I and (a, b, c) of ``leaders.pulls``. Printed order: the force comes
first, (a, b, c) = (1 - c1 - c2, c1, c2), and (f, h) = s (p1, p2) with s = 1 or eta (``aldsgd.al_dsgd``). Between such
steps there is gossip alone, X <- W (X - eta G). So disagreement is mapped by M = C B, gradients only by C.

Random loss ranks as in ``leaders``, whose closed form gives the moments where B = I. Else C B holds products of
selections, for which it is not enough: the moments are sums over the distinct choices that all n! orders make, each
with its share of them, exact too.
"""

import math
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from functools import reduce
from typing import NamedTuple

import numpy as np

from aldsgd.support.errors import ConfigError, brief
from aldsgd.theory.leaders import (
    check_workers,
    column_moments,
    combine,
    compress,
    influence,
    mean_matrix,
    mean_square_radius,
    operator,
    period_norm,
    pulls,
    settled,
    step_terms,
)
from aldsgd.theory.mixing import GossipStep, Outcomes, selection


@dataclass(frozen=True)
class Leading:
    """The coefficients of the leaders in the update X <- C (B X - eta G). The default has no leaders.

    W is the mixing matrix of the base algorithm. S_N selects the lowest-loss leader and S_tau the highest-degree one.

    Attributes:
        weights: (a, b, c) in C = a W + b S_N + c S_tau.
        force: (f, h) in B = I - f (I - S_N) - h (I - S_tau).
        period: Leaders act at every ``period``-th step.
    """

    weights: tuple[float, float, float] = (1.0, 0.0, 0.0)
    force: tuple[float, float] = (0.0, 0.0)
    period: int = 1

    def __post_init__(self) -> None:
        if len(self.weights) != 3 or not abs(sum(self.weights) - 1) <= 1e-9:
            raise ConfigError(
                f"{self.weights} are not weights of W, S_N and S_tau, which sum to one: give pulls(c1, c2, p1, p2)"
            )

    @classmethod
    def released(cls, c1: float, c2: float, p1: float, p2: float, period: int = 1) -> "Leading":
        """Averaging, then the force."""
        return cls(pulls(c1, c2, p1, p2), period=period)

    @classmethod
    def printed(cls, c1: float, c2: float, p1: float, p2: float, scale: float = 1.0, period: int = 1) -> "Leading":
        """The force, times ``scale`` (1 or eta), then averaging."""
        return cls((1 - c1 - c2, c1, c2), (scale * p1, scale * p2), period)

    def matrices(self, gossip: np.ndarray, best: np.ndarray, largest: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
        """(B, C) of a step in which leaders act, for W, S_N and S_tau (..., n, n)."""
        (a, b, c), (f, h) = self.weights, self.force
        eye = np.eye(gossip.shape[-1])
        return eye - f * (eye - best) - h * (eye - largest), a * gossip + b * best + c * largest

    def mixing_matrices(self, step: GossipStep, outcomes: Outcomes) -> np.ndarray:
        """C B of each outcome of a step, (D, n, n)."""
        gossip = np.eye(step.n) - step.alpha * step.laplacians(outcomes)
        force, averaging = self.matrices(gossip, selection(outcomes.best), selection(outcomes.largest))
        return averaging @ force if any(self.force) else averaging


#: No leaders at all.
CORE = Leading()


class Moments(NamedTuple):
    """Of one step, M = C B. Second moments as [i, k, j, l]: ``state`` E[M_ik M_jl], ``cross`` E[M_ik C_jl], ``noise``
    E[C_ik C_jl]; ``mean`` E[M], ``entry`` E[C], both (n, n)."""

    state: np.ndarray
    cross: np.ndarray
    noise: np.ndarray
    mean: np.ndarray
    entry: np.ndarray


def step_moments(step: GossipStep, leading: Leading) -> Moments:
    """Exact moments of a step with these leaders; where a force comes first, n <= 8."""
    if not any(leading.force):  # M = C, whose moments have a closed form
        moment, mean = combine(step_terms(step), step.alpha, leading.weights), mean_matrix(step, leading.weights)
        return Moments(moment, moment, moment, mean, mean)
    outcomes = step.all_outcomes()
    m, c = (each.mixing_matrices(step, outcomes) for each in (leading, Leading(leading.weights)))
    p = outcomes.probability
    state, cross, noise = (np.tensordot(p[:, None, None] * one, two, (0, 0)) for one, two in ((m, m), (m, c), (c, c)))
    return Moments(state, cross, noise, np.tensordot(p, m, 1), np.tensordot(p, c, 1))


def period_moments(schedule: Sequence[GossipStep], leading: Leading) -> list[Moments]:
    """Moments of every step of the joint period of the schedule and the leaders, in the order of time."""
    return over_period(schedule, leading, step_moments)


def step_mean(step: GossipStep, leading: Leading) -> np.ndarray:
    """E[M] (n, n) of a step with these leaders; where no force comes first, of any number of workers."""
    return step_moments(step, leading).mean if any(leading.force) else mean_matrix(step, leading.weights)


def over_period[T](schedule: Sequence[GossipStep], leading: Leading, of: Callable[[GossipStep, Leading], T]) -> list[T]:
    """What ``of`` makes of every step of the joint period, each different one once; some are without leaders."""
    if not (isinstance(schedule, Sequence) and schedule and all(isinstance(step, GossipStep) for step in schedule)):
        raise ConfigError(f"{brief(schedule)} is not a schedule: use dpsgd_schedule(graph, matrix=W) for a custom W")
    check_workers(schedule[0].n, schedule)
    period = math.lcm(len(schedule), leading.period)
    turns = [(schedule[t % len(schedule)], CORE if t % leading.period else leading) for t in range(period)]
    made = {turn: of(*turn) for turn in dict.fromkeys(turns)}
    return [made[turn] for turn in turns]


def led_rate(schedule: Sequence[GossipStep], leading: Leading) -> float:
    """Return the mean-square contraction rate per step when the losses are in random order.

    The workers reach consensus if it is below one.
    """
    return mean_square_radius(
        over_period(schedule, leading, lambda step, how: operator(compress(step_moments(step, how).state)))
    )


def perron_weights(schedule: Sequence[GossipStep], leading: Leading) -> list[np.ndarray]:
    """pi_t (n,) for each step of the joint period: what is added to worker i after step t adds pi_t,i to the final
    agreement.

    Products of M tend to 1 pi^T, and in expectation, the draws being independent, pi_(t-1)^T = pi_t^T E[M_t]: the left
    eigenvector of the period's product of E[M] to the eigenvalue one. Entries sum to one. Raises ConfigError where the
    workers do not agree on one model.
    """
    means = over_period(schedule, leading, step_mean)
    found = [settled(reduce(np.matmul, [mean.T for mean in means]))]
    if np.isnan(found[0]).any():
        raise ConfigError(
            "the workers never reach consensus: use a connected graph, or rotating graphs whose union is connected"
        )
    for mean in reversed(means[1:]):
        found.append(found[-1] @ mean)
    return found[::-1]


def described(moments: Sequence[Moments]) -> dict[str, float]:
    """What a period does to disagreement and to the mean, under the names of docs/theory/results.md."""
    operators = [operator(compress(own.state)) for own in moments]
    return {
        "period": len(moments),
        "rate": mean_square_radius(operators),
        "one_step": max(period_norm([each]) for each in operators),
        "period_norm": period_norm(operators),
        "drift": max(column_moments(own.state, own.mean)["drift"] for own in moments),
        "entry_rms": max(column_moments(own.noise, own.entry)["column_rms"] for own in moments),
        # Noise enters with the gradients, so it meets E[C_t^T pi pi^T C_t].
        "averaged": 1 / influence([operator(own.state) for own in moments], [operator(own.noise) for own in moments]),
    }
