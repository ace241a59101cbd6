"""Claim under test: with slow workers, methods that do not wait end ahead of those that do, in the same virtual time.

Topic:    Without waiting: do slow workers cost less if nobody waits?
What:     synchronous methods and their asynchronous forms, where one worker of eight is 1.5 to 10 times slower, or all
          times are exponential. D-PSGD combining while adapting: ADSGD, SWIFT, AD-PSGD, A2CiD2; all-reduce: the
          asynchronous server, DOWNPOUR; AL-DSGD: asynchronous AL-DSGD, with leaders of any age and with a bound on it;
          LSGD, EASGD and EAMSGD: each its own. Each run has the time of as many epochs of unhindered workers. cpu:
          Fashion-MNIST, 3,000 images, an MLP, 4 epochs, five seeds; paper: also five times, and two slow workers. The
          rate is D-PSGD's for all, a tenth of it where momentum multiplies steps by ten. Metropolis weights: combining
          while adapting diverges at this rate with the equal ones, whose matrix has an eigenvalue near -1.
Command:  python -m experiments.stragglers --data DIR
Hardware: one CPU core; 510 runs of about 1 s.
Expect:   written before the runs. Judged by the mean worker at the end. An asynchronous method has overtaken its
          synchronous form at a factor k where the paired 95 % interval of the difference lies above zero at one slow
          worker k times slower, and at every larger k that was run; the factor itself is where the difference, linear
          in log k between those that were run, last passes zero, one per seed, with the interval of its logarithm.
          Leaders that may be old help (or hurt) where the interval of asynchronous AL-DSGD, any age, less ADSGD lies
          above (or below) zero. Likely: overtaken between 1.5 and 3; no gain of leaders.
"""

import math
from collections.abc import Mapping

import numpy as np

from aldsgd.support.statistics import mean_interval, position
from experiments.report.cells import Cell
from experiments.report.columns import MEAN, WORST, Column, Row, by_label
from experiments.report.runs import Experiment, Runs
from experiments.running.configuration import DEFAULTS, RunConfig
from experiments.running.script import script
from experiments.shared.modern_gossip import heavy
from experiments.shared.scales import CPU_FASHION, FORMS, PAPER_CIFAR10, SMOKE, Entry, method

CPU = CPU_FASHION.but(
    train_images=3000, test_images=1000, epochs=4, lr_drops=((2, 0.1), (3, 0.1)), eval_every=1, interim_images=200
)
BASES = {"smoke": SMOKE, "cpu": CPU, "paper": PAPER_CIFAR10}
METHODS = (*dict.fromkeys(FORMS.values()), *FORMS)
#: Left out where seconds count.
FURTHER = (
    "SWIFT", "asynchronous AL-DSGD", "A2CiD2", "DOWNPOUR", "LSGD", "LSGD, unequal steps", "EASGD",
    "asynchronous EASGD", "EAMSGD", "asynchronous EAMSGD",
)  # fmt: skip
#: How many times slower one worker is.
FACTORS = (1.5, 2.0, 3.0, 10.0)


def one_slow(factor: float) -> str:
    """The name of a condition."""
    return f"1 slow, {factor:g} x"


def conditions(preset: str) -> dict[str, dict]:
    """Name -> fields of a run."""
    if preset == "smoke":
        return {one_slow(factor): dict(stragglers=1, slowdown=factor) for factor in FACTORS[2:]}
    found = {"equal times": {}} | {one_slow(factor): dict(stragglers=1, slowdown=factor) for factor in FACTORS}
    if preset == "paper":
        found |= {one_slow(5.0): dict(stragglers=1, slowdown=5.0)}
        found |= {f"2 slow, {factor:g} x": dict(stragglers=2, slowdown=factor) for factor in (3.0, 10.0)}
    return found | {"exponential times": dict(times="exponential")}


def timed(base: RunConfig, label: str) -> RunConfig:
    """A method in virtual time."""
    made = method(base, label)
    weights = {"weights": "metropolis"} if made.uses_graph and label != "AD-PSGD" else {}
    return made.but(virtual=label not in FORMS, lr=base.lr / (10 if heavy(made) else 1), **weights)


def configurations(preset: str, seed: int) -> list[Entry]:
    """Every method under every condition, labelled "ADSGD, 1 slow, 3 x"."""
    return [
        (f"{label}, {name}", timed(BASES[preset].but(seed=seed, **changes), label), name)
        for name, changes in conditions(preset).items()
        for label in METHODS
        if preset != "smoke" or label not in FURTHER
    ]


FADING = "asynchronous AL-DSGD, fading"
BOUNDED = "asynchronous AL-DSGD"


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
        "All runs of a condition have the same virtual time; gradients: of all workers together. One worker k times "
        f"slower, the synchronous form is overtaken by: {'; '.join(told)}. (From: the interval of the difference lies "
        "above zero there and at every larger k; passing: where the difference, linear in log k, last passes zero, one "
        "per seed; the smallest k that was run where it is never behind.)"
    )


table = by_label(
    [
        GRADIENTS, MEAN, WORST,
        Column.less("mean, less its synchronous form's", waiting, "mean", name="mean gain on waiting"),
        Column.less("mean, less ADSGD's", leaderless, "mean"),
    ],
    note,
)  # fmt: skip


if __name__ == "__main__":
    script(__file__, __doc__, configurations, table=table)
