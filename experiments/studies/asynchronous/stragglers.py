"""With slow workers, do asynchronous methods beat synchronous ones in the same simulated time?

    python -m experiments.studies.asynchronous.stragglers --data DIR

One of eight workers is 1.5 to 10 times slower than the others, or all computation times are
exponentially distributed. Each synchronous method is compared with its asynchronous forms:
- D-PSGD (in its combine-while-adapting form, which mixes before the gradient step) with ADSGD,
  SWIFT, AD-PSGD and A2CiD2;
- all-reduce with an asynchronous parameter server and DOWNPOUR;
- AL-DSGD with asynchronous AL-DSGD, with and without a limit on the staleness of leaders;
- LSGD, EASGD and EAMSGD each with its own asynchronous form.

Every run gets the simulated time that undisturbed workers need for the given number of epochs. All
methods use D-PSGD's learning rate, or a tenth of it if momentum makes their updates ten times as
large. They use Metropolis weights: with equal weights the mixing matrix has an eigenvalue near -1,
and combining while adapting diverges at this learning rate.

Preset cpu trains an MLP on 3,000 Fashion-MNIST images for 4 epochs, with five seeds. Preset paper
adds two cases: one worker that is five times slower, and two slow workers.

Pre-registered rule, on the final mean worker accuracy, paired by seed:
- An asynchronous method has overtaken its synchronous form at slowdown k if the 95 % interval of
  their difference lies above zero with one worker k times slower, and at every larger k that was
  run.
- The break-even slowdown is where the difference, interpolated linearly in log k, last crosses
  zero. It is computed per seed, and its confidence interval is computed on a log scale.
- Take asynchronous AL-DSGD with no staleness limit, and subtract ADSGD. Stale leaders help if the
  interval of this difference lies above zero, and hurt if it lies below.

Pre-registered expectation: break-even at a slowdown between 1.5 and 3, and no gain from leaders.

Cost: one CPU core; 510 runs of about 1 s.
"""

import math

import numpy as np
import pandas as pd

from aldsgd.support.statistics import mean_interval, position
from aldsgd.tables.paired import Measure, differences
from experiments.report.study_table import MEAN, WORST, by_label, study_runs, versus
from experiments.running.configuration import DEFAULTS, RunConfig
from experiments.running.script import script
from experiments.settings import PAPER, SMOKE
from experiments.shared.scales import CPU_FASHION, ONE, Entry, method

CPU = CPU_FASHION.but(
    train_images=3000, test_images=1000, epochs=4, lr_drops=((2, 0.1), (3, 0.1)), eval_every=1, interim_images=200
)
BASES = {"smoke": SMOKE, "cpu": CPU, "paper": PAPER}
WAITING = "D-PSGD, combine while adapting"
#: Asynchronous method -> the synchronous method that it is a form of.
FORMS = {
    "ADSGD": WAITING, "SWIFT": WAITING, "AD-PSGD": WAITING, "asynchronous server": "all-reduce",
    "asynchronous AL-DSGD": ONE, "asynchronous AL-DSGD, any age": ONE, "A2CiD2": WAITING, "DOWNPOUR": "all-reduce",
    "LSGD, unequal steps": "LSGD", "asynchronous EASGD": "EASGD", "asynchronous EAMSGD": "EAMSGD",
}  # fmt: skip
METHODS = (*dict.fromkeys(FORMS.values()), *FORMS)
#: The methods that preset smoke leaves out.
FURTHER = (
    "SWIFT", "asynchronous AL-DSGD", "A2CiD2", "DOWNPOUR", "LSGD", "LSGD, unequal steps", "EASGD",
    "asynchronous EASGD", "EAMSGD", "asynchronous EAMSGD",
)  # fmt: skip
#: How many times slower one worker is.
FACTORS = (1.5, 2.0, 3.0, 10.0)
SYNCHRONOUS = versus(variant=lambda runs: runs["variant"].map(lambda variant: FORMS.get(variant, "")))
WITHOUT_LEADERS = versus(variant=lambda runs: np.where(runs["algorithm"] == "async_aldsgd", "ADSGD", ""))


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
    """Return a method in virtual time. Momentum makes steps ten times as large, so it gets a smaller learning rate."""
    made = method(base, label)
    weights = {"weights": "metropolis"} if made.uses_graph and label != "AD-PSGD" else {}
    has_momentum = made.momentum > 0 or made.method in ("eamsgd", "async_eamsgd")
    return made.but(virtual=label not in FORMS, lr=base.lr / (10 if has_momentum else 1), **weights)


def configurations(preset: str, seed: int) -> list[Entry]:
    """Every method under every condition, labelled "ADSGD, 1 slow, 3 x"."""
    return [
        (f"{label}, {name}", timed(BASES[preset].but(seed=seed, **changes), label), name)
        for name, changes in conditions(preset).items()
        for label in METHODS
        if preset != "smoke" or label not in FURTHER
    ]


def gains(runs: pd.DataFrame, variant: str) -> dict[float, dict[int, float]]:
    """Return one worker's slowdown, ascending -> seed -> the mean worker's gain over the synchronous form."""
    found: dict[float, dict[int, float]] = {}
    for row in differences(runs, "mean", SYNCHRONOUS).query("variant == @variant").itertuples():
        record = row.run.config
        slowdown = {0: 1.0, 1: record.get("slowdown", DEFAULTS["slowdown"])}.get(record.get("stragglers", 0))
        if slowdown and not record.get("times"):
            found.setdefault(slowdown, {})[row.seed] = row.value
    return dict(sorted(found.items()))


def crossing(factors: list[float], gains: list[float]) -> float | None:
    """The factor at which a difference, linear in its logarithm, last passes zero upwards; 1 where it never is below,
    None where it ends there."""
    behind = [i for i, gain in enumerate(gains) if not gain > 0]  # so is a run that diverged
    if not behind:
        return factors[0]
    if (i := behind[-1]) == len(factors) - 1:
        return None
    share = 1 if math.isnan(gains[i]) else -gains[i] / (gains[i + 1] - gains[i])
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


def sentence(runs: pd.DataFrame, variant: str) -> str:
    """At which factor a method overtakes its synchronous form, in words."""
    first, found = overtaking(gains(runs, variant))
    start = "at none of the factors" if first is None else f"from {first:g} times on"
    never = sum(k is None for k in found)
    if never or not found:
        return f"{variant} {start} ({never} of {len(found)} seeds end behind)"
    log = mean_interval(list(np.log(found)))
    spread = "" if log.n == 1 else f" ({math.exp(log.low):.2f} to {math.exp(log.high):.2f})"
    return f"{variant} {start}, passing at {math.exp(log.mean):.2f}{spread}"


def note(log: pd.DataFrame) -> str:
    runs = study_runs(log)
    told = [sentence(runs, variant) for variant in runs["variant"].unique() if variant in FORMS]
    return (
        "All runs of a condition have the same virtual time. Gradients are counted over all workers. If one worker "
        f"is k times slower, each method overtakes its synchronous form as follows: {'; '.join(told)}. 'From k times "
        "on' means that the interval of the difference lies above zero at that k and at every larger one. 'Passing' "
        "is the k at which the difference, interpolated in log k for each seed, last crosses zero, or the smallest "
        "k that was run if the method is never behind."
    )


table = by_label(
    [
        Measure("gradients", "gradients", form="{:.0f}"),
        MEAN,
        WORST,
        Measure("mean worker, minus its synchronous form", "mean", SYNCHRONOUS),
        Measure("mean worker, minus ADSGD", "mean", WITHOUT_LEADERS),
    ],
    note,
    plotted=(MEAN.heading, WORST.heading),
)


if __name__ == "__main__":
    script(__file__, __doc__, configurations, table=table)
