"""Claim: leaders whose coefficients follow the rate become their core, in contraction, in drift, and in where it rests.

Topic:    Theory: what do leaders do that fade with the rate?
What:     aldsgd/theory/fading.py. Exact rates under random loss ranks as coefficients are scaled by s from 1 to 0.001,
          on the paper's graphs (D-PSGD on one and on three, MATCHA), with the bound that is derived; by how much the
          mean moves. One run whose rate falls to 0.3, 0.1 and 0.03 of the first (float64, eight workers, batches of
          16): D-PSGD, AL-DSGD with constant coefficients and with fading ones, judged by its own batch and by the
          receiver, the same samples for all; on quadratics with additive noise, and on logistic regression with a rare
          class, where the leaders of ``experiments.theory_selection`` rest elsewhere than their core.
Command:  python -m experiments.theory_fading
Hardware: one CPU core. Time: two minutes.
Expect:   written before the run. The rate goes to the core's, but not always from one side. The force on the mean, over
          the rate, stays with constant coefficients and falls with s with fading ones. At the lowest rate AL-DSGD keeps
          more than half of its distance from where its core rests, fading leaders less than a quarter of it. If they
          keep more, or AL-DSGD's goes away by itself, fading is not what brings them there.
"""

import numpy as np

from aldsgd.graphs import Topology, complete, paper_graph, paper_set
from aldsgd.support.statistics import Interval
from aldsgd.theory.fading import RULES, contraction_bound, drift_bound, faded, falling, safe_share, step_norms
from aldsgd.theory.leaders import (
    README,
    GossipStep,
    column_moments,
    combine,
    compress,
    dpsgd_schedule,
    matcha_schedule,
    mean_matrix,
    mean_square_radius,
    one_step_norm,
    operator,
    step_terms,
)
from aldsgd.theory.orders import Leading
from aldsgd.theory.quadratics import Quadratics
from aldsgd.theory.selection import RareClass, selection_floor, selection_weights
from experiments.report.statements import (
    ADDITIVE,
    ANY,
    BELOW_ONE,
    PLACE,
    PLAIN,
    RANKS,
    Case,
    Frames,
    Statement,
    above,
    at,
    below,
    intervals,
    label,
    number,
    said,
    slopes,
)
from experiments.shared.theory_common import Frame, Tables, script
from experiments.theory_selection import RARE

SEEDS = range(10)
LEVELS = {"smoke": (53.8,), "cpu": (100, 84.6, 69.2, 53.8, 38.5)}
#: Scales of the coefficients; 0 is the core.
SCALES = (0.0, 0.001, *np.linspace(0.05, 1, 20).round(2).tolist())
#: Of the rate, one stage each.
SHARES = {"smoke": (1.0, 0.3), "cpu": (1.0, 0.3, 0.1, 0.03)}
GRAPHS = {"complete": complete(8), "53.8": paper_graph(53.8)}
#: Problem -> first rate, and how long a stage is in units of one over the rate.
FIRST = {"quadratics": 0.2, "rare class": 0.8}
UNITS = {"quadratics": {"smoke": 4, "cpu": 40}, "rare class": {"smoke": 8, "cpu": 200}}
RUNS = 4  # of each seed
GROUPS = {"smoke": 500, "cpu": 20_000}
REPEATS = 3  # independent samples of groups for a mixture's minimiser


def schedules(preset: str) -> dict[tuple[str, float, int], list[GossipStep]]:
    """(core, level, graphs) -> a period of steps."""
    found = {}
    for level in LEVELS[preset]:
        found["dpsgd", level, 1] = dpsgd_schedule([paper_graph(level)])
        found["dpsgd", level, 3] = dpsgd_schedule(paper_set(level, 3))
        found["matcha", level, 1] = matcha_schedule([paper_graph(level)], 0.5)
    return found


def mixing(preset: str) -> list[dict]:
    """One row for each schedule and scale: the exact rate, the bound of one step, and what the mean drifts."""
    rows = []
    for (core, level, graphs), steps in schedules(preset).items():
        whole = [step_terms(step) for step in steps]
        terms = [compress(own) for own in whole]
        first, graph = steps[0], Topology(8, steps[0].events[-1][1])  # of MATCHA: with all edges, which is its worst
        for s in SCALES:
            weights = faded(README, s)
            moments = [combine(own, step.alpha, weights) for own, step in zip(terms, steps, strict=True)]
            lam, kappa = step_norms(terms[0], first.alpha, weights)
            drift = column_moments(combine(whole[0], first.alpha, weights), mean_matrix(first, weights))["drift"]
            rows.append({
                "core": core, "level": level, "graphs": graphs, "s": s,
                "rate": mean_square_radius([operator(own) for own in moments]),
                "one_step": one_step_norm(moments[0]),
                "bound": contraction_bound(lam, kappa, weights[0]), "lead": 1 - weights[0],
                "lam": lam, "kappa": kappa, "safe": safe_share(lam, kappa, README),
                "drift": drift, "drift_bound": drift_bound(graph, README, s),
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
                             **dict(zip(("along", "across", "intercept"), ways[0], strict=True))})  # fmt: skip
    return rows


def rests(options, problems: dict, ways: dict[str, np.ndarray]) -> list[dict]:
    """One row for each problem, graph, rule, stage and run: squared gradient, force, and the share of the way to the
    mixture at s = 1, from where the core is with the same samples."""
    rows, preset = [], options.preset
    for name, problem in problems.items():
        rare = name == "rare class"
        start = problem.minimiser if rare else np.zeros(len(problem.hessian))
        for graph, topology in GRAPHS.items():
            core = None
            for rule_name, rule in RULES.items():
                found = falling(
                    problem, topology, README, rule, FIRST[name], SHARES[preset], UNITS[name][preset],
                    RUNS * len(options.seeds), start, options.seeds,
                )  # fmt: skip
                core = core or found
                for s, own, plain in zip(SHARES[preset], found, core, strict=True):
                    weights = selection_weights(dpsgd_schedule([topology]), Leading(faded(README, s)))
                    way = ways.get(graph) if rare else None
                    shares = (
                        (own["mean"] - plain["mean"]) @ way / (way @ way) if rare else np.full(len(own["mean"]), np.nan)
                    )
                    for k, share in enumerate(shares):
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
    ways = {graph: own[["along", "across", "intercept"]].mean().to_numpy()
            for graph, own in aims[aims["s"] == 1].groupby("graph")}  # fmt: skip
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
    return [*contraction(frames["fading_mixing"]), *moved_means(frames["fading_mixing"], frames["fading_rest"]),
            *at_low_rates(frames["fading_rest"]), *bias(frames["fading_rest"], frames["fading_targets"])]  # fmt: skip


def contraction(rows: Frame) -> list[Statement]:
    """How fast the workers agree, from s = 1 to the core."""
    curves = {label(own.iloc[0]): own.set_index("s")["rate"].sort_index()
              for _, own in rows.groupby(PLACE, sort=False)}  # fmt: skip
    agree = {name: curve for name, curve in curves.items() if curve[0] < BELOW_ONE}
    steps = {name: np.diff(curve) for name, curve in curves.items()}
    tight = float((rows["one_step"] / rows["bound"]).max())
    return [
        Statement("As leaders fade, the rate of agreement goes to the core's", "difference at the smallest s",
                  [Case(name, said(abs(c.iloc[1] - c[0]) < 0.01), abs(c.iloc[1] - c[0])) for name, c in curves.items()],
                  RANKS),
        Statement("On the way the workers agree, where the core's do", "largest rate",
                  [Case(name, said(c.max() < BELOW_ONE), c.max()) for name, c in agree.items()], RANKS),
        Statement("It goes there monotonically", "least rate over the core's",
                  [Case(name, said((steps[name] <= 1e-9).all() or (steps[name] >= -1e-9).all()), c.min() / c[0])
                   for name, c in curves.items()], RANKS),
        Statement("It is never slower than at both ends", "largest rate over that of the slower end",
                  [Case(name, said(c.max() <= max(c[0], c.iloc[-1]) + 1e-9), c.max() / max(c[0], c.iloc[-1]))
                   for name, c in curves.items()], RANKS),
        Statement("One step contracts no worse than its bound", "largest norm over the bound",
                  [Case("every schedule and s", said(tight <= 1 + 1e-12), tight)], RANKS, True),
    ]  # fmt: skip


def moved_means(rows: Frame, rest: Frame) -> list[Statement]:
    """How far leaders move the mean."""
    led = rows[rows["lead"] > 0]
    alone = led["drift"] / led["lead"]  # what leaders alone do; it hardly depends on s
    over = alone / alone.where(led["s"] == 1).groupby([led[name] for name in PLACE]).transform("max")
    forces = by_rule(rest[rest["method"] != PLAIN], ["problem", "graph", "method"], "force")
    most = max(float((led["drift"] / led["drift_bound"]).max()), float(rest["largest"].max()))
    both = "Quadratics with additive noise; logistic regression with a rare class"
    return [
        Statement("The mean moves in proportion to the weight of the leaders", "move over that weight, at s = 1 one",
                  [Case(label(own.iloc[0]), said(abs(over[own.index] - 1).max() <= 0.1), over[own.index].min())
                   for _, own in led.groupby(PLACE, sort=False)], RANKS),
        Statement("Over the rate, the force of fading leaders falls with s", "log-log slope",
                  [Case(name, above(found, 0.5), found) for name, found in forces.items() if name.endswith(FADES)],
                  both),
        Statement("and that of constant ones stays", "log-log slope",
                  [Case(name, said(abs(found.mean) + found.half_width < 0.5), found)
                   for name, found in forces.items() if not name.endswith(FADES)], both),
        Statement("The mean moves by no more than its bound",
                  "largest share of the bound", [Case("every schedule and run", said(most <= 1), most)], ANY, True),
    ]  # fmt: skip


def by_rule(rest: Frame, keys: list[str], column: str) -> dict[str, Interval]:
    """Interval over runs of the log-log slope of a column in s."""
    return {", ".join(key): slopes(own, "s", "run", column) for key, own in rest.groupby(keys, sort=False)}


def at_low_rates(rest: Frame) -> list[Statement]:
    """Where additive noise leaves the squared gradient as the rate falls."""
    own = rest[rest["problem"] == "quadratics"]
    found = by_rule(own, ["graph", "method"], "gradient2")

    def cases(*methods: str, stops: bool = False) -> list[Case]:
        chosen = {name: slope for name, slope in found.items() if name.partition(", ")[2] in methods}
        return [Case(name, (below if stops else above)(slope, 0.5), slope) for name, slope in chosen.items()]

    return [
        Statement("The squared gradient falls faster than the root of the rate where leaders fade, as without leaders",
                  "log-log slope", cases(PLAIN, *FADES), ADDITIVE),
        Statement("With constant ones, judged by their own batch, it falls more slowly than the root of the rate",
                  "log-log slope",
                  cases(CONSTANT[0], stops=True), ADDITIVE),
        Statement("Judged by the receiver it falls faster even with constant ones", "log-log slope",
                  cases(CONSTANT[1]), ADDITIVE),
    ]  # fmt: skip


def bias(rest: Frame, targets: Frame) -> list[Statement]:
    """How far from its core a rule rests, in units of the way from the minimiser of F to that of the mixture."""
    own = rest[(rest["problem"] == "rare class") & (rest["method"] != PLAIN)]
    found = intervals(own, ["graph", "method", "s"], "share")
    aims = targets.groupby(["graph", "s"])["share"].mean()
    least = own["s"].min()

    def at_last(method: str) -> dict[str, Interval]:
        return {graph: one for (graph, name, s), one in found.items() if name == method and s == least}

    share = "share of the way at the lowest rate"

    def little(method: str) -> list[Case]:
        return [Case(graph, said(-0.25 < one.low and one.high < 0.25), one) for graph, one in at_last(method).items()]

    return [
        Statement("At the lowest rate AL-DSGD keeps more than half of its bias", share,
                  [Case(graph, above(one, 0.5), one) for graph, one in at_last("AL-DSGD").items()], RARE),
        Statement("Fading leaves less than a quarter of it", share, little("AL-DSGD, fading"), RARE),
        Statement("and so does the repository's own rule, judged by the receiver as well", share,
                  little("fading leaders"), RARE),
        Statement("On the way it rests where the mixture of s is least", "share of the way",
                  [Case(f"{graph}, s {number(s)}", at(one, aims[graph, s]), one)
                   for (graph, name, s), one in found.items() if name == "AL-DSGD, fading"], RARE),
        Statement("Judged by the receiver with constant leaders there is no bias", share,
                  [Case(graph, at(one, 0), one) for graph, one in at_last(CONSTANT[1]).items()], RARE),
    ]  # fmt: skip


if __name__ == "__main__":
    script(globals())
