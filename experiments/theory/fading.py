"""Test whether AL-DSGD behaves like its base algorithm when the coefficients fade with the learning rate.

All four coefficients are multiplied by s, the current learning rate divided by the initial one (see
experiments/shared/theory/fading.py). The first part computes the exact contraction rate, its bound and the drift of
the mean model for s from 1 to 0.001, on the paper's graphs with D-PSGD (one and three graphs) and with MATCHA.

The second part simulates eight workers with mini-batches of 16 while s falls to 0.3, 0.1 and 0.03. It compares D-PSGD
with AL-DSGD, with constant and with fading coefficients. Leaders are chosen by their own mini-batch loss or evaluated
by the receiver. All methods see the same samples. The problems are quadratics with additive noise and logistic
regression with a rare class.

Expected result, written before the run: the contraction rate approaches that of the base algorithm, but not always from
the same side. With constant coefficients, the ratio of the drift to the learning rate stays constant. With fading
coefficients, it falls as s does. At the lowest learning rate, AL-DSGD keeps more than half of its bias and fading
leaders keep less than a quarter. If they keep more, or if AL-DSGD's bias disappears by itself, then fading is not what
removes the bias.

Command:  python -m experiments.theory.fading
Hardware: one CPU core. Time: two minutes.
"""

from itertools import product

import numpy as np

from aldsgd.graphs import complete, paper_graph
from aldsgd.support.statistics import Interval
from aldsgd.theory.leaders import README, compress, dpsgd_schedule, step_terms
from aldsgd.theory.orders import Leading, described, led_rate, period_moments
from aldsgd.theory.quadratics import Quadratics
from aldsgd.theory.selection import RareClass, selection_floor, selection_weights
from experiments.report.statements import (
    ADDITIVE,
    ANY,
    BELOW_ONE,
    PLAIN,
    RANKS,
    Case,
    Means,
    Statement,
    at_most,
    each,
    intervals,
    label,
    named,
    said,
    slopes,
)
from experiments.shared.theory.fading import (
    RULES,
    contraction_bound,
    drift_bound,
    faded,
    falling,
    safe_share,
    step_norms,
)
from experiments.shared.theory.schedules import LEVELS, schedule_of
from experiments.shared.theory.selection import GROUPS, PARAMETERS, RARE
from experiments.shared.theory_common import Frame, Frames, Tables, script

USES_CLOSED_FORM = True
SEEDS = range(10)
#: Scales of the coefficients; 0 is the core.
SCALES = (0.0, 0.001, *np.linspace(0.05, 1, 20).round(2).tolist())
#: Of the rate, one stage each.
SHARES = {"smoke": (1.0, 0.3), "cpu": (1.0, 0.3, 0.1, 0.03)}
GRAPHS = {"complete": complete(8), "53.8": paper_graph(53.8)}
#: Problem -> first rate, and how long a stage is in units of one over the rate.
FIRST = {"quadratics": 0.2, "rare class": 0.8}
UNITS = {"quadratics": {"smoke": 4, "cpu": 40}, "rare class": {"smoke": 8, "cpu": 200}}
RUNS = 4  # of each seed
REPEATS = 3  # independent samples of groups for a mixture's minimiser


def mixing(preset: str) -> list[dict]:
    """One row for each schedule and scale: the exact rate, the bound of one step, and what the mean drifts."""
    rows = []
    for level, (core, graphs) in product(LEVELS[preset], (("dpsgd", 1), ("dpsgd", 3), ("matcha", 1))):
        steps = schedule_of(core, level, graphs)
        first = steps[0]
        terms = compress(step_terms(first))
        for s in SCALES:
            weights = faded(README, s)
            alone = described(period_moments([first], Leading(weights)))
            lam, kappa = step_norms(terms, first.alpha, weights)
            rows.append({
                "core": core, "level": level, "graphs": graphs, "s": s,
                "rate": led_rate(steps, Leading(weights)), "one_step": alone["one_step"],
                "bound": contraction_bound(lam, kappa, weights[0]), "lead": 1 - weights[0],
                "lam": lam, "kappa": kappa, "safe": safe_share(lam, kappa, README),
                "drift": alone["drift"], "drift_bound": drift_bound(first.graph, README, s),
            })  # fmt: skip
    return rows


def targets(preset: str, problem: RareClass) -> list[dict]:
    """Where the mixture of each scale is least, as a share of the way from the minimiser of F to that at s = 1."""
    rows = []
    for graph, topology in GRAPHS.items():
        schedule = dpsgd_schedule([topology])
        for repeat in range(REPEATS):
            ends = [problem.mixture_minimiser(selection_weights(schedule, Leading(faded(README, s))), GROUPS[preset],
                                              repeat) for s in SHARES[preset]]  # fmt: skip
            ways = [end - problem.minimiser for end in ends]
            for s, way in zip(SHARES[preset], ways, strict=True):
                rows.append({"graph": graph, "s": s, "repeat": repeat,
                             "share": float(way @ ways[0] / (ways[0] @ ways[0])),
                             **dict(zip(PARAMETERS, ways[0], strict=True))})  # fmt: skip
    return rows


def rests(options, problems: dict, ways: dict[str, np.ndarray]) -> list[dict]:
    """One row for each problem, graph, rule, stage and run: squared gradient, force, and the share of the way to the
    mixture at s = 1, from where the core is with the same samples."""
    rows, preset = [], options.preset
    for name, problem in problems.items():
        rare = name == "rare class"
        start = problem.minimiser if rare else np.zeros(len(problem.hessian))
        for graph, topology in GRAPHS.items():
            core, way = None, ways[graph] if rare else np.full(len(start), np.nan)
            for rule_name, rule in RULES.items():
                found = falling(
                    problem, topology, README, rule, FIRST[name], SHARES[preset], UNITS[name][preset],
                    RUNS * len(options.seeds), start, options.seeds,
                )  # fmt: skip
                core = core or found
                for s, own, plain in zip(SHARES[preset], found, core, strict=True):
                    weights = selection_weights(dpsgd_schedule([topology]), Leading(faded(README, s)))
                    for k, share in enumerate((own["mean"] - plain["mean"]) @ way / (way @ way)):
                        rows.append({
                            "problem": name, "graph": graph, "method": rule_name, "s": s, "run": k, "share": share,
                            "gradient2": own["gradient"][k], "force": own["force"][k],
                            "consensus": own["consensus"][k], "largest": own["largest"],
                            "recall": problem.recall(own["mean"][k]) if rare else np.nan,
                            "floor": np.nan if rare else selection_floor(weights, len(start), problem.sigma2),
                        })  # fmt: skip
            print(f"  {name}, {graph}: done", flush=True)
    return rows


def tables(options) -> Tables:
    import pandas as pd

    rare = RareClass.random(8)
    problems = {"quadratics": Quadratics(np.ones(10), np.zeros((8, 10)), 10.0), "rare class": rare}
    aims = pd.DataFrame(targets(options.preset, rare))
    ways = {graph: own[[*PARAMETERS]].mean().to_numpy() for graph, own in aims[aims["s"] == 1].groupby("graph")}
    return {
        "fading_mixing": mixing(options.preset),
        "fading_targets": aims,
        "fading_rest": rests(options, problems, ways),
    }


#: Rules with constant coefficients -> the same, fading.
PAIRS = {"AL-DSGD": "AL-DSGD, fading", "AL-DSGD, receiver judges": "fading leaders"}
FADES, CONSTANT = tuple(PAIRS.values()), tuple(PAIRS)


def statements(frames: Frames) -> list[Statement]:
    """Of the script, in the order in which its page shows them."""
    rows, rest = named(frames["fading_mixing"], label), frames["fading_rest"]
    return [*contraction(rows), *moved_means(rows, rest), *at_low_rates(rest), *bias(rest, frames["fading_targets"])]


def contraction(rows: Frame) -> list[Statement]:
    """How fast the workers agree, from s = 1 to the core."""
    rates = rows.pivot_table("rate", "name", "s", sort=False).sort_index(axis=1)
    core, most, ends, steps = rates[0.0], rates.max(axis=1), rates.iloc[:, [0, -1]].max(axis=1), np.diff(rates)
    tight = named(rows, "every schedule and s").eval("one_step / bound")
    return [
        Statement(
            "As s goes to zero, r approaches the r of the base algorithm",
            "difference at the smallest s",
            at_most(abs(rates.iloc[:, 1] - core), 0.01),
            RANKS,
        ),
        Statement(
            "The workers reach consensus at every s if they do so without leaders",
            "largest r",
            at_most(most[core < BELOW_ONE], BELOW_ONE),
            RANKS,
        ),
        Statement(
            "r changes monotonically with s",
            "smallest r relative to the base algorithm",
            each(rates.min(axis=1) / core, (steps <= 1e-9).all(axis=1) | (steps >= -1e-9).all(axis=1)),
            RANKS,
        ),
        Statement(
            "r never exceeds the larger of its values at s = 0 and s = 1",
            "largest r relative to that value",
            each(most / ends, most <= ends + 1e-9),
            RANKS,
        ),
        Statement(
            "The one-step norm stays within its derived bound",
            "largest ratio to the bound",
            at_most(tight, 1 + 1e-12),
            RANKS,
            True,
        ),
    ]


def moved_means(rows: Frame, rest: Frame) -> list[Statement]:
    """How far leaders move the mean."""
    led = rows[rows["lead"] > 0]
    alone = led["drift"] / led["lead"]  # what leaders alone do; it hardly depends on s
    over = (alone / alone.where(led["s"] == 1).groupby("name").transform("max")).groupby("name", sort=False)
    fading, constant = (by_rule(rest, rules, "{problem}, {graph}, {method}", "force") for rules in (FADES, CONSTANT))
    most = max(float((led["drift"] / led["drift_bound"]).max()), float(rest["largest"].max()))
    both = "Quadratics with additive noise and logistic regression with a rare class"
    return [
        Statement(
            "The mean model drifts in proportion to the leaders' total weight ω",
            "drift divided by ω, relative to s = 1",
            each(over.min(), (over.min() >= 0.9) & (over.max() <= 1.1)),
            RANKS,
        ),
        Statement(
            "With fading leaders, the drift of the mean model divided by η falls as s decreases",
            "log-log slope",
            fading.above(0.5),
            both,
        ),
        Statement(
            "With constant leaders, the drift of the mean model divided by η stays constant",
            "log-log slope",
            constant.judged(within, 0.5),
            both,
        ),
        Statement(
            "The drift of the mean model stays within its derived bound",
            "largest ratio to the bound",
            [Case("every schedule and run", said(most <= 1), most)],
            ANY,
            True,
        ),
    ]


def within(found: Interval, limit: float) -> str:
    """Whether an interval lies nearer to zero than a limit."""
    return said(abs(found.mean) + found.half_width < limit)


def by_rule(rest: Frame, rules: tuple[str, ...], name: str, column: str) -> Means:
    """Interval over runs of the log-log slope of a column in s, for the cases of these rules."""
    return slopes(named(rest[rest["method"].isin(rules)], name), "s", "run", column)


def at_low_rates(rest: Frame) -> list[Statement]:
    """Where additive noise leaves the squared gradient as the rate falls."""
    own = rest[rest["problem"] == "quadratics"]
    fading, constant, receiver = (
        by_rule(own, rules, "{graph}, {method}", "gradient2") for rules in ((PLAIN, *FADES), CONSTANT[:1], CONSTANT[1:])
    )
    return [
        Statement(
            "With fading leaders or no leaders, the squared gradient falls faster than √η",
            "log-log slope",
            fading.above(0.5),
            ADDITIVE,
        ),
        Statement(
            "With constant leaders chosen by their own mini-batch loss, the squared gradient falls more slowly than √η",
            "log-log slope",
            constant.below(0.5),
            ADDITIVE,
        ),
        Statement(
            "With constant leaders evaluated by the receiver, the squared gradient falls faster than √η",
            "log-log slope",
            receiver.above(0.5),
            ADDITIVE,
        ),
    ]


def bias(rest: Frame, targets: Frame) -> list[Statement]:
    """How far from its core a rule rests, in units of the way from the minimiser of F to that of the mixture."""
    own, stage = rest[rest["problem"] == "rare class"], "{graph}, s {s:.3g}"
    lowest = named(own[own["s"] == own["s"].min()], "{graph}")
    last = {method: intervals(shares) for method, shares in lowest.groupby("method")["share"]}
    on_the_way = intervals(named(own[own["method"] == "AL-DSGD, fading"], stage)["share"])
    aims = named(targets, stage).groupby("name")["share"].mean()
    share = "relative bias at the lowest η"
    return [
        Statement(
            "At the lowest learning rate, AL-DSGD keeps more than half of its bias",
            share,
            last["AL-DSGD"].above(0.5),
            RARE,
        ),
        Statement(
            "With fading leaders, less than a quarter of the bias remains",
            share,
            last[FADES[0]].judged(within, 0.25),
            RARE,
        ),
        Statement(
            "With fading leaders evaluated by the receiver, less than a quarter of the bias remains",
            share,
            last[FADES[1]].judged(within, 0.25),
            RARE,
        ),
        Statement(
            "At each s, training settles at the minimum of the mixture for that s",
            "relative bias",
            on_the_way.at(aims),
            RARE,
        ),
        Statement(
            "With constant leaders evaluated by the receiver, there is no bias", share, last[CONSTANT[1]].at(0), RARE
        ),
    ]


if __name__ == "__main__":
    script(globals())
