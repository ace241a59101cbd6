"""Compare the convergence of D-PSGD, MATCHA and AL-DSGD with the bound, on problems whose constants are known.

The problems are quadratics with a common Hessian and chosen smoothness L, strong convexity mu, noise sigma and
dissimilarity zeta (zeta = 1 or 0), and non-convex logistic regression with bounds on its constants. For n workers and K
steps, the learning rate is a constant times sqrt(n/K). The script measures the average squared gradient at the mean
model for 1 to 64 workers and several K, its slopes in K and in n, and the bound of aldsgd.theory.bounds.rate_bound. It
uses exponential graphs and the paper's 53.8 % graph, and includes a variant of AL-DSGD that chooses its leaders on a
second, independent mini-batch. It also compares AL-DSGD's gradient floor on complete graphs with
aldsgd.theory.selection.selection_floor, and exact moments with simulation.

Expected result: D-PSGD has slopes near -1/2 in K and in n, and D-PSGD and MATCHA never exceed the bound. AL-DSGD's
slope in K goes to zero, because the mini-batch that selects a leader also produces its gradient. With a second
mini-batch and identical objectives, it regains D-PSGD's slope. Exact and simulated moments agree.

Command:  python -m experiments.theory.rate
Hardware: two CPU cores. Time: about five minutes.
"""

import math
from collections.abc import Iterator
from itertools import product

import numpy as np

from aldsgd.graphs import complete, exponential, paper_graph, paper_set
from aldsgd.support.statistics import Interval, mean_interval
from aldsgd.theory.bounds import consensus_bound
from aldsgd.theory.leaders import dpsgd_schedule, matcha_schedule
from aldsgd.theory.orders import CORE
from aldsgd.theory.quadratics import Quadratics, leader_mixer, simulate
from aldsgd.theory.selection import selection_floor
from experiments.report.statements import (
    ADDITIVE,
    CONFIRMED,
    LED,
    OPEN,
    PLAIN,
    PROBLEMS,
    REFUTED,
    UNTESTED,
    Case,
    Means,
    Statement,
    at_most,
    by_chance,
    method_name,
    named,
    slope,
    step_limits,
)
from experiments.shared.theory.problems import (
    CONSTANTS,
    DIMENSIONS,
    FACTOR,
    LEADING,
    at_rest,
    bound,
    exact_against_simulated,
    methods,
    problems,
    start_of,
)
from experiments.shared.theory_common import Frame, Frames, script

USES_CLOSED_FORM = True
SEEDS = range(20)
WORKERS = {"smoke": (1, 4), "cpu": (1, 2, 4, 8, 16, 32, 64)}
STEPS = {"smoke": (256, 512), "cpu": (1024, 2048, 4096)}
# The theorem's condition on the step needs more of them on a sparse graph.
PAPER_STEPS = (4096, 16384)
FLOORS = {"smoke": ((2,), (0.1,)), "cpu": ((2, 4, 8, 16, 32), (0.1, 0.03, 0.01))}
TRAJECTORY = (1, 2, 3, 5, 8, 13, 21, 34, 55, 89, 144, 233, 377)


def rates(options) -> tuple[Frame, Frame]:
    """(one line per problem, graph, method, n, K with the interval over runs, the single runs)."""
    import pandas as pd

    rows, single = [], []
    graphs = [("exponential", exponential(n)) for n in WORKERS[options.preset]]
    if options.preset != "smoke":
        graphs.append(("paper:53.8", paper_graph(53.8)))
    for spec, graph in graphs:
        for problem_name, problem in problems(graph.n).items():
            # One scale for every n, so that n alone changes from line to line.
            scale = FACTOR / problems(max(WORKERS[options.preset]))[problem_name].smoothness
            start = start_of(problem_name)
            for method, (mixer, rho, judge) in methods(graph, spec).items():
                for steps in PAPER_STEPS if spec.startswith("paper") else STEPS[options.preset]:
                    eta = scale * math.sqrt(graph.n / steps)
                    claimed = not method.startswith("AL-DSGD")
                    result = simulate(problem, mixer, eta, steps, len(options.seeds), start, options.seeds, judge)
                    values = result["gradient"].mean(axis=1)
                    interval = mean_interval(values)
                    label = {"problem": problem_name, "graph": spec, "method": method, "n": graph.n, "K": steps}
                    rows.append(
                        {
                            **label, "eta": eta, "L": problem.smoothness, "sigma2": problem.sigma2,
                            "zeta2": problem.zeta2, "rho": rho, "claimed": claimed, "mean": interval.mean,
                            "low": interval.low, "high": interval.high, "bound": bound(problem, start, eta, steps, rho),
                            "consensus": result["consensus"].mean(),
                            "exact": mean_exact(problem, eta, steps, start) if claimed else math.nan,
                        }
                    )  # fmt: skip
                    single += [{**label, "seed": s, "value": v} for s, v in zip(options.seeds, values, strict=True)]
            print(f"  {spec}, n = {graph.n}, {problem_name}: done", flush=True)
    return pd.DataFrame(rows), pd.DataFrame(single)


def mean_exact(problem, eta: float, steps: int, start: np.ndarray) -> float:
    """(1/K) sum E||grad F(mean)||^2 on the quadratics when C_t keeps the mean: that of SGD with n-fold batches.

    With a common Hessian the mean's gradient is the mean of the gradients, so the graph does not appear at all.
    """
    if not isinstance(problem, Quadratics):
        return math.nan
    h, total = problem.hessian, 0.0
    offset2 = np.square(start - problem.centres.mean(axis=0))
    for _ in range(steps):
        total += float(h**2 @ offset2)
        offset2 = (1 - eta * h) ** 2 * offset2 + eta**2 * problem.sigma2 / (len(h) * problem.n)
    return total / steps


def all_slopes(rows: Frame, single: Frame) -> Iterator[dict]:
    """Log-log slopes per run with their interval, in K for each n and in n for each K, beside the exact ones."""
    runs = single[single["graph"] == "exponential"].merge(rows[["problem", "graph", "method", "n", "K", "exact"]])
    for fixed, along in (("n", "K"), ("K", "n")):
        for (problem, method, value), own in runs.groupby(["problem", "method", fixed], sort=False):
            # One worker alone has no graph, and the smallest n of leaders is 2: the same n for all methods.
            own = own[own[along] > 1]
            if own[along].nunique() > 1:
                found = slope(own, along, "seed", "value")
                exact = slope(own, along, "seed", "exact").mean if own["exact"].notna().all() else math.nan
                place = {"problem": problem, "method": method, "along": along, "fixed": fixed, "at": value}
                yield place | {"slope": found.mean, "low": found.low, "high": found.high, "exact": exact}


def exact_moments(options) -> list[dict]:
    """The exact moments of every method beside simulated ones."""
    smoke, graph, problem = options.preset == "smoke", paper_graph(53.8), Quadratics.random(8, DIMENSIONS, **CONSTANTS)
    cases = {
        "D-PSGD": (dpsgd_schedule([graph]), CORE),
        "MATCHA": (matcha_schedule([graph], 0.5), CORE),
        "AL-DSGD on D-PSGD": (dpsgd_schedule([graph]), LEADING),
        "AL-DSGD, three graphs": (dpsgd_schedule(paper_set(53.8)), LEADING),
        "AL-DSGD on MATCHA": (matcha_schedule([graph], 0.5), LEADING),
    }
    steps = [k for k in TRAJECTORY if k < 60 or not smoke]
    return exact_against_simulated("method", cases, problem, steps, 200 if smoke else 2000, options.seeds)


def floors(options) -> list[dict]:
    """Where AL-DSGD settles on complete graphs, for smaller and smaller steps."""
    rows = []
    for n, eta, judge in product(*FLOORS[options.preset], ("own", "second")):
        mixer = leader_mixer(dpsgd_schedule([complete(n)]), LEADING)
        floor = selection_floor({n: LEADING.weights[1]}, DIMENSIONS, CONSTANTS["sigma2"])
        seen = mean_interval(at_rest(n, mixer, floor, eta, options.seeds, judge))
        rows.append({"n": n, "eta": eta, "second_draw": judge == "second", "mean": seen.mean, "low": seen.low,
                     "high": seen.high, "floor": floor})  # fmt: skip
    return rows


def tables(options) -> dict[str, list[dict]]:
    rows, single = rates(options)
    return {
        "rate": rows,
        "rate_slopes": list(all_slopes(rows, single)),
        "rate_floor": floors(options),
        "rate_exact": exact_moments(options),
    }


def statements(frames: Frames) -> list[Statement]:
    rows = named(frames["rate"], "{problem}, {method}, {graph}, n = {n}, K = {K}")
    known, floor = named(frames["rate_slopes"], "{problem}, {fixed} = {at}"), named(frames["rate_floor"], "n = {n}")
    claimed, led = (rows[rows["bound"].notna() & (rows["claimed"] == core)] for core in (True, False))

    def recorded(part: Frame, mean: str) -> Means:
        """The intervals that rows hold."""
        return Means({name: Interval(r[mean], r["high"] - r[mean], 0) for name, r in part.iterrows()})

    def together(part: Frame) -> list[Case]:
        """What the graph adds to the bound: with a common Hessian the gradient at the mean does not show it."""
        part = part[part["rho"] > 1e-12]
        most = [consensus_bound(r.eta, r.L, r.sigma2, r.zeta2, r.n, r.rho) for r in part.itertuples()]
        return at_most(part["consensus"] / most, 1)

    def falling(method: str, along: str) -> list[Case]:
        """Slopes nearer to -1/2 than to 0, a floor."""
        return recorded(known[(known["along"] == along) & (known["method"] == method)], "slope").below(-0.25)

    kept, kept_too = (recorded(part, "mean").under(part["bound"]) for part in (claimed, led))
    share, limit, misses = (
        "ratio to the bound",
        "limit relative to the predicted floor",
        "fraction of intervals that miss the exact value",
    )
    return [
        Statement("D-PSGD and MATCHA stay within the convergence bound", share, kept, PROBLEMS, True),
        Statement(
            "The consensus distance of D-PSGD and MATCHA stays within its bound (the last term of the "
            "convergence bound)",
            share,
            together(claimed),
            PROBLEMS,
            True,
        ),
        Statement("AL-DSGD stays within the convergence bound of its base algorithm", share, kept_too, PROBLEMS),
        Statement(
            "The consensus distance of AL-DSGD stays within the bound of its base algorithm",
            share,
            together(led),
            PROBLEMS,
        ),
        *(
            Statement(
                f"{method_name(method)}: in short runs, the squared gradient falls faster than {along}^(-1/4)",
                f"log-log slope (1/√{along} has -0.5)",
                falling(method, along),
                PROBLEMS,
            )
            for method in dict.fromkeys(known["method"])
            for along in "Kn"
        ),
        *beside_the_core(rows[rows["graph"] == "exponential"]),
        Statement(
            "AL-DSGD's squared gradient stops at the floor that `selection_floor` predicts",
            limit,
            step_limits(floor[~floor["second_draw"]]).at(1),
            ADDITIVE,
        ),
        Statement(
            "The squared gradient goes to zero with the learning rate if leaders are chosen on a second mini-batch",
            limit,
            step_limits(floor[floor["second_draw"]]).at(0),
            ADDITIVE,
        ),
        Statement(
            "D-PSGD's exact slopes lie in the measured intervals",
            misses,
            by_chance(named(known.dropna(subset="exact"), "in {along}")),
            ADDITIVE,
            True,
        ),
        Statement(
            "The exact moments agree with simulation",
            misses,
            by_chance(named(frames["rate_exact"], "{method}, {quantity}")),
            ADDITIVE,
            True,
        ),
    ]


def beside_the_core(rows: Frame) -> list[Statement]:
    """AL-DSGD's average squared gradient over D-PSGD's: smaller where intervals are apart at every number of steps,
    larger where they are at any."""
    pairs = rows.pivot(index=["problem", "n", "K"], columns="method", values=["mean", "low", "high"])
    if not {PLAIN, LED} <= set(pairs["mean"].columns):
        return []
    cases = []
    for (problem, n), own in pairs.dropna(subset=[("mean", LED)]).groupby(level=["problem", "n"], sort=False):
        smaller = (own["high"][LED] < own["low"][PLAIN]).all()
        larger = (own["low"][LED] > own["high"][PLAIN]).any()
        word = CONFIRMED if smaller else REFUTED if larger else OPEN
        if own["high"][LED].isna().any():  # one seed
            word = UNTESTED
        cases.append(Case(f"{problem}, n = {n}", word, float((own["mean"][LED] / own["mean"][PLAIN]).max())))
    return [
        Statement(
            "AL-DSGD's average squared gradient is smaller than D-PSGD's at every K", "largest ratio", cases, PROBLEMS
        )
    ]


if __name__ == "__main__":
    script(globals())
