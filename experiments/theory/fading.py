"""Claim: leaders whose coefficients follow the rate become their core, in contraction, in drift, and in where it rests.

What:     aldsgd/theory/fading.py. Exact rates under random loss ranks as coefficients are scaled by s from 1 to 0.001,
          on the paper's graphs (D-PSGD on one and on three, MATCHA), with the bound that is derived; by how much the
          mean moves. One run whose rate falls to 0.3, 0.1 and 0.03 of the first (float64, eight workers, batches of
          16): D-PSGD, AL-DSGD with constant coefficients and with fading ones, judged by its own batch and by the
          receiver, the same samples for all; on quadratics with additive noise, and on logistic regression with a rare
          class, where the leaders of ``theory_selection`` rest elsewhere than their core.
Command:  python -m experiments.theory.fading
Hardware: one CPU core. Time: two minutes.
Expect:   written before the run. The rate goes to the core's, but not always from one side. The force on the mean, over
          the rate, stays with constant coefficients and falls with s with fading ones. At the lowest rate AL-DSGD keeps
          more than half of its distance from where its core rests, fading leaders less than a quarter of it. If they
          keep more, or AL-DSGD's goes away by itself, fading is not what brings them there.
"""

from itertools import product

import numpy as np

from aldsgd.graphs import Topology, complete, paper_graph
from aldsgd.support.statistics import Interval
from aldsgd.theory.fading import RULES, contraction_bound, drift_bound, faded, falling, safe_share, step_norms
from aldsgd.theory.leaders import README, agreement_rate, compress, dpsgd_schedule, step_terms
from aldsgd.theory.orders import Leading, described, period_moments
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
from experiments.shared.theory.schedules import LEVELS, schedule_of
from experiments.shared.theory.selection import GROUPS, PARAMETERS, RARE
from experiments.shared.theory_common import Frame, Frames, Tables, script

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
        first, graph = steps[0], Topology(8, steps[0].events[-1][1])  # of MATCHA: with all edges, which is its worst
        terms = compress(step_terms(first))
        for s in SCALES:
            weights = faded(README, s)
            alone = described(period_moments([first], Leading(weights)))
            lam, kappa = step_norms(terms, first.alpha, weights)
            rows.append({
                "core": core, "level": level, "graphs": graphs, "s": s,
                "rate": agreement_rate(steps, weights), "one_step": alone["one_step"],
                "bound": contraction_bound(lam, kappa, weights[0]), "lead": 1 - weights[0],
                "lam": lam, "kappa": kappa, "safe": safe_share(lam, kappa, README),
                "drift": alone["drift"], "drift_bound": drift_bound(graph, README, s),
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
        Statement("As leaders fade, the rate of agreement goes to the core's", "difference at the smallest s",
                  at_most(abs(rates.iloc[:, 1] - core), 0.01), RANKS),
        Statement("On the way the workers agree, where the core's do", "largest rate",
                  at_most(most[core < BELOW_ONE], BELOW_ONE), RANKS),
        Statement("It goes there monotonically", "least rate over the core's",
                  each(rates.min(axis=1) / core, (steps <= 1e-9).all(axis=1) | (steps >= -1e-9).all(axis=1)), RANKS),
        Statement("It is never slower than at both ends", "largest rate over that of the slower end",
                  each(most / ends, most <= ends + 1e-9), RANKS),
        Statement("One step contracts no worse than its bound", "largest norm over the bound",
                  at_most(tight, 1 + 1e-12), RANKS, True),
    ]  # fmt: skip


def moved_means(rows: Frame, rest: Frame) -> list[Statement]:
    """How far leaders move the mean."""
    led = rows[rows["lead"] > 0]
    alone = led["drift"] / led["lead"]  # what leaders alone do; it hardly depends on s
    over = (alone / alone.where(led["s"] == 1).groupby("name").transform("max")).groupby("name", sort=False)
    fading, constant = (by_rule(rest, rules, "{problem}, {graph}, {method}", "force") for rules in (FADES, CONSTANT))
    most = max(float((led["drift"] / led["drift_bound"]).max()), float(rest["largest"].max()))
    both = "Quadratics with additive noise; logistic regression with a rare class"
    return [
        Statement("The mean moves in proportion to the weight of the leaders", "move over that weight, at s = 1 one",
                  each(over.min(), (over.min() >= 0.9) & (over.max() <= 1.1)), RANKS),
        Statement("Over the rate, the force of fading leaders falls with s", "log-log slope",
                  fading.above(0.5), both),
        Statement("and that of constant ones stays", "log-log slope", constant.judged(within, 0.5), both),
        Statement("The mean moves by no more than its bound",
                  "largest share of the bound", [Case("every schedule and run", said(most <= 1), most)], ANY, True),
    ]  # fmt: skip


def within(found: Interval, limit: float) -> str:
    """Whether an interval lies nearer to zero than a limit."""
    return said(abs(found.mean) + found.half_width < limit)


def by_rule(rest: Frame, rules: tuple[str, ...], name: str, column: str) -> Means:
    """Interval over runs of the log-log slope of a column in s, for the cases of these rules."""
    return slopes(named(rest[rest["method"].isin(rules)], name), "s", "run", column)


def at_low_rates(rest: Frame) -> list[Statement]:
    """Where additive noise leaves the squared gradient as the rate falls."""
    own = rest[rest["problem"] == "quadratics"]
    fading, constant, receiver = (by_rule(own, rules, "{graph}, {method}", "gradient2")
                                  for rules in ((PLAIN, *FADES), CONSTANT[:1], CONSTANT[1:]))  # fmt: skip
    return [
        Statement("The squared gradient falls faster than the root of the rate where leaders fade, as without leaders",
                  "log-log slope", fading.above(0.5), ADDITIVE),
        Statement("With constant ones, judged by their own batch, it falls more slowly than the root of the rate",
                  "log-log slope", constant.below(0.5), ADDITIVE),
        Statement("Judged by the receiver it falls faster even with constant ones", "log-log slope",
                  receiver.above(0.5), ADDITIVE),
    ]  # fmt: skip


def bias(rest: Frame, targets: Frame) -> list[Statement]:
    """How far from its core a rule rests, in units of the way from the minimiser of F to that of the mixture."""
    own, stage = rest[rest["problem"] == "rare class"], "{graph}, s {s:.3g}"
    lowest = named(own[own["s"] == own["s"].min()], "{graph}")
    last = {method: intervals(shares) for method, shares in lowest.groupby("method")["share"]}
    on_the_way = intervals(named(own[own["method"] == "AL-DSGD, fading"], stage)["share"])
    aims = named(targets, stage).groupby("name")["share"].mean()
    share = "share of the way at the lowest rate"
    return [
        Statement("At the lowest rate AL-DSGD keeps more than half of its bias", share,
                  last["AL-DSGD"].above(0.5), RARE),
        Statement("Fading leaves less than a quarter of it", share, last[FADES[0]].judged(within, 0.25), RARE),
        Statement("and so does the repository's own rule, judged by the receiver as well", share,
                  last[FADES[1]].judged(within, 0.25), RARE),
        Statement("On the way it rests where the mixture of s is least", "share of the way", on_the_way.at(aims),
                  RARE),
        Statement("Judged by the receiver with constant leaders there is no bias", share,
                  last[CONSTANT[1]].at(0), RARE),
    ]  # fmt: skip


if __name__ == "__main__":
    script(globals())
