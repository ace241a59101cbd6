"""Choose the convergence bounds of ``bounds`` whose assumptions on W a schedule meets."""

import math
from collections.abc import Callable, Sequence
from functools import partial
from typing import NamedTuple

import numpy as np

from aldsgd.theory.bounds import largest_step, largest_window_step, rate_bound, window_rate_bound
from aldsgd.theory.consensus import shortest_contracting_window
from aldsgd.theory.contraction import AT_MOST_ONE, BELOW_ONE
from aldsgd.theory.mixing import STEPS_PER_EPOCH, GossipStep, distinct
from aldsgd.theory.rounding import round_up
from aldsgd.theory.sequence import most_steps
from aldsgd.theory.setting import Setting


class Bound(NamedTuple):
    """A convergence bound with the constants of one schedule.

    Attributes:
        name: Which bound this is, in a few words.
        largest_step: L -> the largest learning rate that it allows.
        value: (gap, eta, steps, L, sigma2, zeta2, n) -> the bound on the average squared gradient.
    """

    name: str
    largest_step: Callable[[float], float]
    value: Callable[..., float]


def contracting_window(setting: Setting) -> tuple[int, float]:
    """Return the smallest tau over which the base algorithm contracts, and its factor, which is infinite for none."""
    if setting.sequence is None:
        return _window_of_steps(setting.schedule)
    return shortest_contracting_window(setting.matrices, is_sample=setting.sequence.looks_independent)


def _window_of_steps(steps: Sequence[GossipStep]) -> tuple[int, float]:
    if not any(step.is_random for step in steps):
        return shortest_contracting_window(np.array([step.gossip for step in steps]))
    moments = {step: step.mean_and_deviations() for step in distinct(steps)}
    means, deviations = zip(*(moments[step] for step in steps), strict=True)
    return shortest_contracting_window(np.array(means), deviations)


def applicable_bounds(
    setting: Setting, rho: float, window: tuple[int, float] | None, *, is_symmetric: bool
) -> list[Bound]:
    """List the bounds for a connected base algorithm X <- W (X - eta G), whose W has rows and columns that sum to 1.

    Args:
        rho: The largest factor by which one step multiplies the consensus distance.
        window: The result of ``contracting_window``, or None if no block of steps contracts.
    """
    bounds = []
    if is_symmetric and rho < BELOW_ONE:
        bounds.append(Bound("from ρ", partial(largest_step, rho=rho), partial(rate_bound, rho=rho)))
    if window is not None and rho <= AT_MOST_ONE:
        tau, q = _with_restarts(setting, window)
        if q < BELOW_ONE:
            name = f"from τ = {tau} and q = {round_up(q, 3 - min(int(math.log10(1 - q)), 0)):.10g}"
            step, value = (partial(function, tau=tau, q=q) for function in (largest_window_step, window_rate_bound))
            bounds.append(Bound(name, step, value))
    return bounds


def _with_restarts(setting: Setting, window: tuple[int, float]) -> tuple[int, float]:
    """The authors' rotation restarts with each of the paper's epochs, and a block across that may contract less."""
    if setting.matrix is not None or setting.rotation_name != "released" or len(setting.topologies) == 1:
        return window
    if setting.sequence is not None:
        # Below leaders, the base algorithm is built with epochs that have no such block.
        return (window[0], math.inf) if setting.has_leaders else window
    if 2 * STEPS_PER_EPOCH > most_steps(setting.worker_count):
        return window[0], math.inf
    return _window_of_steps(setting.base_steps(STEPS_PER_EPOCH))
