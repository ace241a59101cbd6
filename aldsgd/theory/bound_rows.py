"""The checks on the convergence bounds of ``bounds``: which of them a base algorithm meets, and their best value."""

from collections.abc import Callable
from functools import partial
from typing import NamedTuple

from aldsgd.theory.bounds import largest_step, largest_window_step, rate_bound, window_rate_bound
from aldsgd.theory.check_options import CONSTANTS
from aldsgd.theory.contraction import AT_MOST_ONE
from aldsgd.theory.rounding import in_full, round_down, round_inward, round_up
from aldsgd.theory.setting import Setting
from aldsgd.theory.verdicts import Result, undefined
from aldsgd.theory.windows import WindowSearch, format_factor

WRONG_UPDATE = undefined("it needs the update W (X - ηG)", False)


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


def check_bound(setting: Setting, search: WindowSearch, results: dict[str, Result]) -> dict[str, Result]:
    """The rows on the step size and on the bound. Of the bounds that apply, they take the best one."""
    if obstacle := _find_obstacle(setting, results):
        return dict.fromkeys(("step_size", "bound"), obstacle)
    rho, rate = results["rho"], results["base_rate"]
    bounds, is_complete = [], False
    if results["w_symmetric"].holds and rho.holds:
        bounds.append(Bound("from ρ", partial(largest_step, rho=rho.low), partial(rate_bound, rho=rho.low)))
    if results["tau"].holds:
        windows, is_complete = search.useful(rate.low if len(setting.phases) == 1 else 0.0)
        for tau, q in windows:
            step, value = (partial(function, tau=tau, q=q) for function in (largest_window_step, window_rate_bound))
            shortest = int(results["tau"].low)
            reason = f", which gives a better bound than the shortest block, τ = {shortest}" * (tau > shortest)
            bounds.append(Bound(f"from τ = {tau} and q = {format_factor(q)}{reason}", step, value))
    if not bounds:
        missing = undefined("it needs contraction over τ steps", False)
        return dict.fromkeys(("step_size", "bound"), missing if results["tau"].holds is False else results["tau"])
    method = "estimate" if any(phase.is_sample for phase in setting.phases) else "exact"
    flags = ", ".join(f"--{name}" for name in CONSTANTS if getattr(setting, name) is None)
    no_value = undefined(f"its value needs the constants of your problem ({flags})")
    if setting.smoothness is None:
        widest = max(bounds, key=lambda bound: bound.largest_step(1.0))
        needs = f"it needs ηL ≤ {in_full(round_down(widest.largest_step(1.0)))}; {widest.name}"
        return {"step_size": Result(needs, None, method="none"), "bound": no_value}

    limit = max(bound.largest_step(setting.smoothness) for bound in bounds)
    _, printed_limit = round_inward(0.0, limit, setting.lr, 3)
    comparison = f"η = {in_full(setting.lr)}; the bound needs η ≤ {in_full(printed_limit)}"
    allowed: bool | None = bool(setting.lr <= limit)
    # Even with q = 0, a longer block allows no more than this.
    if not (allowed or is_complete) and setting.lr <= largest_window_step(setting.smoothness, search.tried + 1, 0.0):
        allowed, comparison = None, f"{comparison}, unless blocks longer than {max(search.tried, 1)} allow more"
    step_size = Result(comparison, allowed, limit, method=method)
    if setting.gap is None or setting.sigma is None or setting.zeta is None:
        return {"step_size": step_size, "bound": no_value._replace(holds=allowed)}

    lr = setting.lr if allowed else printed_limit
    constants = setting.smoothness, setting.sigma**2, setting.zeta**2, setting.worker_count
    best, name = min(
        (bound.value(setting.gap, lr, setting.steps, *constants), bound.name)
        for bound in bounds
        if lr <= bound.largest_step(setting.smoothness)
    )
    text = f"mean ‖∇F‖² ≤ {round_up(best):g}" + ("" if allowed else f" if η is lowered to {in_full(lr)}")
    return {"step_size": step_size, "bound": Result(f"{text}; {name}", allowed, best, method=method)}


def _find_obstacle(setting: Setting, results: dict[str, Result]) -> Result | None:
    """Return the result that rules out both bounds, or leaves them open, if there is one."""
    if not (results["w_rows"].holds and results["w_columns"].holds):
        return undefined("it needs a W whose rows and columns sum to 1", False)
    if setting.matrix is None and setting.base_reading and not setting.base_reading.behaviour.steps_then_mixes:
        return WRONG_UPDATE
    if results["connected"].holds is False and len(setting.phases) == 1:
        return undefined("it needs connected workers", False)
    if (rho := results["rho"]).holds is None:
        return rho
    if rho.low > AT_MOST_ONE:
        return undefined("it needs ρ ≤ 1", False if rho.method == "exact" else None)
    if (sequence := setting.sequence).first_step:
        is_sample = sequence.is_sample and not sequence.is_after_split
        return undefined("only a sample of the steps was read" if is_sample else "the first steps differ from the rest")
    if setting.parts:
        return undefined("it needs one W for the whole model")
    return None
