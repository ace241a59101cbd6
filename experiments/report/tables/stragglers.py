"""The tables of the study ``stragglers``."""

import math
from collections.abc import Mapping

import numpy as np

from aldsgd.support.statistics import mean_interval, position
from experiments.report.cells import Cell
from experiments.report.columns import MEAN, WORST, Column, Row, by_label
from experiments.report.runs import Experiment, Runs
from experiments.running.configuration import DEFAULTS
from experiments.shared.scales import FORMS
from experiments.shared.setups.asynchronous import BOUNDED


def factor_of(config: Mapping) -> float | None:
    """How many times slower one worker is, 1 where none is; None where times are drawn, or more workers are slow."""
    if config.get("times"):
        return None
    return {0: 1.0, 1: config.get("slowdown", DEFAULTS["slowdown"])}.get(config.get("stragglers", 0))


def gains(runs: Experiment, variant: str, other: str) -> dict[float, dict[int, float]]:
    """factor -> seed -> what a method has more than another with one worker so many times slower, ascending."""
    found = {}
    for number, config in runs.conditions.items():
        own, theirs = (runs.select(variant=each, condition=number) for each in (variant, other))
        if (factor := factor_of(config)) is not None and (gain := own.minus(theirs, "mean")):
            found[factor] = gain
    return dict(sorted(found.items()))


def crossing(factors: list[float], differences: list[float]) -> float | None:
    """The factor at which a difference, linear in its logarithm, last passes zero upwards; 1 where it never is below,
    None where it ends there."""
    behind = [i for i, difference in enumerate(differences) if difference <= 0]
    if not behind:
        return factors[0]
    if (i := behind[-1]) == len(factors) - 1:
        return None
    share = -differences[i] / (differences[i + 1] - differences[i])
    return math.exp(math.log(factors[i]) + share * (math.log(factors[i + 1]) - math.log(factors[i])))


def overtaking(by_factor: dict[float, dict[int, float]]) -> tuple[float | None, list[float | None]]:
    """(the factor from which on the interval over seeds stays above zero, the crossing of each seed)."""
    first, factors = None, list(by_factor)
    for factor in reversed(factors):
        if position(mean_interval(list(by_factor[factor].values()))) != "above":
            break
        first = factor
    seeds = set.intersection(*map(set, by_factor.values())) if by_factor else set()
    return first, [crossing(factors, [by_factor[k][seed] for k in factors]) for seed in sorted(seeds)]


def sentence(runs: Experiment, variant: str) -> str:
    """At which factor a method overtakes its synchronous form, in words."""
    first, found = overtaking(gains(runs, variant, FORMS[variant]))
    start = "at none of the factors" if first is None else f"from {first:g} times on"
    never = sum(k is None for k in found)
    if never or not found:
        return f"{variant} {start} ({never} of {len(found)} seeds end behind)"
    log = mean_interval(list(np.log(found)))
    spread = "" if log.n == 1 else f" ({math.exp(log.low):.2f} to {math.exp(log.high):.2f})"
    return f"{variant} {start}, passing at {math.exp(log.mean):.2f}{spread}"


def waiting(row: Row) -> Runs:
    """The synchronous form of a method under the same condition."""
    return row.beside(FORMS.get(row.variant))


def leaderless(row: Row) -> Runs:
    """The same without leaders, of what has them: ADSGD under the same condition."""
    return row.beside("ADSGD") if row.variant.startswith(BOUNDED) else Runs(())


def gradients(runs: Runs) -> float | None:
    """Gradients of all workers together, the mean over seeds."""
    return float(np.mean([entry.run.final["gradients"] for entry in runs])) if runs else None


GRADIENTS = Column("gradients", lambda row: Cell(gradients(row.own), "{:.0f}".format))


def note(runs: Experiment) -> str:
    told = [sentence(runs, variant) for variant in runs.variants if variant in FORMS]
    return (
        "All runs of a condition have the same virtual time. Gradients are counted over all workers. If one worker "
        f"is k times slower, each method overtakes its synchronous form as follows: {'; '.join(told)}. 'From k times "
        "on' means that the interval of the difference lies above zero at that k and at every larger one. 'Passing' "
        "is the k at which the difference, interpolated in log k for each seed, last crosses zero, or the smallest "
        "k that was run if the method is never behind."
    )


table = by_label(
    [
        GRADIENTS, MEAN, WORST,
        Column.less("mean, less its synchronous form's", waiting, "mean", name="mean gain on waiting"),
        Column.less("mean, less ADSGD's", leaderless, "mean"),
    ],
    note,
)  # fmt: skip
