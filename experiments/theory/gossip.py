"""Test newer gossip schedules and drift corrections, with and without leaders.

For 8, 12 and 16 workers, the script checks whether the hypercube, one-peer and Base-(k+1) schedules average exactly
after one period, how fast each schedule reaches consensus per model sent, and how leaders change that.

It then finds the point that drift-correcting methods, momentum methods and AL-DSGD each converge to, with a constant
learning rate and no noise. The problems are quadratics whose minima and curvatures differ between workers, on the
paper's 53.8 % graph and on a ring, with equal and with Metropolis weights. All steps use the library's own code in
float64.

Expected result: each schedule averages exactly where its paper says so (Base-(k+1) only from the start of its
period), and leaders destroy this property. Only gradient tracking, exact diffusion, D2 and momentum tracking
converge to the minimum.

Command:  python -m experiments.theory.gossip
Hardware: one CPU core. Time: about a minute.
"""

from collections.abc import Callable, Iterator
from itertools import product

import numpy as np

from aldsgd.al_dsgd import ALDSGD
from aldsgd.graphs import Topology, paper_graph, parse, ring
from aldsgd.graphs.links import LINKS
from aldsgd.graphs.schedules import Schedule, base, equidyn, hypercube, one_peer, random_matching
from aldsgd.method.step import Meter
from aldsgd.support.errors import ConfigError
from aldsgd.theory.spectra import disagreement_part, period_contraction
from baselines.allreduce import AllReduce
from baselines.dpsgd import DPSGD, WEIGHTS
from baselines.related.d2 import D2
from baselines.related.decentlam import DecentLaM
from baselines.related.exact_diffusion import ExactDiffusion
from baselines.related.gradient_tracking import GradientTracking
from baselines.related.momentum_tracking import MomentumTracking
from baselines.related.quasi_global import QuasiGlobal
from experiments.report.statements import ANY, PLAIN, RANKS, Statement, at_most, each, intervals, named
from experiments.shared.theory_common import Frame, Frames, script

WORKERS = {"smoke": (8,), "cpu": (8, 12, 16)}
GRAPHS = {8: "paper:53.8", 12: "ring", 16: "torus:4x4"}
#: Steps over which what random schedules leave is averaged.
DRAWS = {"smoke": 200, "cpu": 4000}
#: L and mu of the quadratics, in so many dimensions.
SMOOTHNESS, MU, DIMENSIONS = 1.0, 0.2, 6
ETAS = {"smoke": (0.1,), "cpu": (0.1, 0.03)}
MOST = {"smoke": 2000, "cpu": 6000}

METHODS: dict[str, Callable] = {
    "D-PSGD": lambda core: core,
    "AL-DSGD": ALDSGD,
    "AL-DSGD, printed order": lambda core: ALDSGD(core, order="printed"),
    "QG-DSGDm": QuasiGlobal,
    "DecentLaM": DecentLaM,
    "gradient tracking": GradientTracking,
    "gradient tracking, adapt then combine": lambda core: GradientTracking(core, "adapt_then_combine"),
    "exact diffusion": ExactDiffusion,
    "exact diffusion with momentum": lambda core: ExactDiffusion(core, 0.9),
    "D2": D2,
    "momentum tracking": MomentumTracking,
    "all-reduce": lambda core: AllReduce(core.n),
}


def schedules(n: int, seed: int = 0) -> Iterator[tuple[str, Topology | Schedule]]:
    """The paper's kind of graph, and every schedule that n workers can have."""
    yield GRAPHS[n], parse(GRAPHS[n], n)
    if n & (n - 1) == 0:
        yield "hypercube", hypercube(n)
    yield "one_peer", one_peer(n)
    yield "base:2", base(n)
    yield "base:3", base(n, 2)
    yield "equidyn", equidyn(n, seed)
    yield "matching", random_matching(n, seed)


def models_sent(core: DPSGD, steps: int) -> float:
    """Models that a worker sends at a step, the mean over workers and steps."""
    meter = Meter({"x": (1, 1)}, core.n, LINKS["10gbe"])
    for t in range(steps):
        meter.count(core.step(t))
    return meter.bytes / core.n / steps


def agreement(preset: str) -> list[dict]:
    """How each schedule agrees: over a period, from its start and from any other step; of a random one in the mean."""
    from aldsgd.theory.gossip import matrices

    rows = []
    for n in WORKERS[preset]:
        for name, graph in schedules(n):
            core, draws = DPSGD(graph), DRAWS[preset]
            period = graph.period if isinstance(graph, Schedule) else 1
            row = {"schedule": name, "workers": n, "period": period or 0}
            row["models"] = models_sent(core, period or draws)
            if period:
                steps = matrices(core, 2 * period)
                windows = [period_contraction(steps[k : k + period]) for k in range(period)]
                row |= {"start": windows[0]["norm"], "worst": max(w["norm"] for w in windows),
                        "rate": windows[0]["radius"]}  # fmt: skip
            else:
                mean = sum(w.T @ w for w in matrices(core, draws)) / draws
                row |= {"start": np.nan, "worst": np.nan, "rate": float(np.linalg.norm(disagreement_part(mean), 2))}
            rows.append(row)
    return rows


def led(preset: str, seeds) -> list[dict]:
    """What AL-DSGD leaves of disagreement, and how far it moves the mean, after a period and after four, leaders by
    random losses; a random schedule or a graph over as many steps as a hypercube has."""
    from aldsgd.theory.gossip import left, moved, products

    rows = []
    for n in WORKERS[preset]:
        for name, graph in schedules(n):
            steps = (isinstance(graph, Schedule) and graph.period) or (n - 1).bit_length()
            for method in ("D-PSGD", "AL-DSGD"):
                for seed in seeds if method == "AL-DSGD" or name in ("equidyn", "matching") else seeds[:1]:
                    found = products(METHODS[method](DPSGD(dict(schedules(n, seed))[name])), 4 * steps, seed)
                    rows.append(
                        {"schedule": name, "workers": n, "method": method, "seed": seed, "steps": steps,
                         "left": left(found[steps - 1]), "left_4": left(found[-1]), "moved": moved(found[steps - 1])}
                    )  # fmt: skip
    return rows


def correctors(preset: str, seeds) -> list[dict]:
    """Where every method rests."""
    from aldsgd.theory.gossip import Unlike, rest

    rows, graphs = [], {"paper:53.8": paper_graph(53.8), "ring": ring(8)}
    for graph, weights, eta, seed, method in product(graphs, WEIGHTS, ETAS[preset], seeds, METHODS):
        place = {"graph": graph, "weights": weights, "eta": eta, "seed": seed, "method": method}
        problem = Unlike.random(8, DIMENSIONS, SMOOTHNESS, MU, seed)
        try:
            found = rest(METHODS[method](DPSGD(graphs[graph], weights=weights)), problem, eta, MOST[preset])
            rows.append(place | {"refused": False, **found._asdict()})
        except ConfigError:  # D2 refuses a W with eigenvalues down to -1/3
            rows.append(place | {"refused": True})
    return rows


def tables(options) -> dict[str, list[dict]]:
    return {
        "gossip_agreement": agreement(options.preset),
        "gossip_led": led(options.preset, options.seeds),
        "gossip_rest": correctors(options.preset, options.seeds),
    }


#: Squared norm, or distance, that counts as zero in float64.
EXACT = 1e-20
FINITE = ("hypercube", "one_peer", "base:2", "base:3")
#: Methods that are said to rest at the minimiser of F at any constant rate.
CORRECTORS = ("gradient tracking", "gradient tracking, adapt then combine", "exact diffusion",
              "exact diffusion with momentum", "D2", "momentum tracking")  # fmt: skip
OTHERS = (PLAIN, "QG-DSGDm", "DecentLaM", "AL-DSGD", "AL-DSGD, printed order")
UNLIKE = "Noise-free quadratics whose minima and curvatures differ between workers, at a constant learning rate"


def agreeing(rows: Frame) -> list[Statement]:
    """Exact averaging, and what a schedule does for a model that a worker sends."""
    exact, cases = rows[rows["schedule"].isin(FINITE)], []
    for _, own in rows.groupby("workers"):
        power, changing = own["rate"] ** (1 / own["models"]), own["schedule"].isin((*FINITE, "equidyn", "matching"))
        (once,) = power[~changing]
        cases += each(power[changing] / once, power[changing] < once - 1e-9)
    drawn = rows[rows["schedule"] == "matching"]
    expected = 0.5 - 0.5 / (drawn["workers"] - 1)
    # From it, at 0, to 1/2, at 1; a norm of few draws is too large.
    place = (drawn["rate"] - expected) / (0.5 - expected)
    return [
        *(
            Statement(
                "The hypercube, one-peer, Base-2 and Base-3 schedules average exactly in one period, "
                f"starting at {begun}",
                "remaining squared norm",
                at_most(exact[column], EXACT),
                ANY,
            )
            for column, begun in (("start", "the first step"), ("worst", "any step"))
        ),
        Statement(
            "For the same number of models sent, these schedules and random matchings reach consensus faster than a "
            "fixed tree, ring or torus",
            "remaining consensus distance relative to the fixed graph",
            cases,
            ANY,
        ),
        Statement(
            "A random matching of n workers multiplies the consensus distance by 1/2 − 1/(2(n − 1))",
            "measured factor relative to the prediction",
            each(drawn["rate"] / expected, abs(place) < 0.5, ~place.between(0.5, 1.5)),
            ANY,
            True,
        ),
    ]


def with_leaders(rows: Frame) -> list[Statement]:
    """What AL-DSGD leaves of a schedule's exactness, and how far it moves the mean."""
    led, plain = rows[rows["method"] == "AL-DSGD"], rows[rows["method"] == PLAIN].groupby("name")["left"].mean()
    return [
        Statement(
            "One period ends with a smaller consensus distance with leaders than without",
            "remaining fraction of the consensus distance",
            intervals(led["left"]).below(plain),
            RANKS,
        ),
        Statement(
            "One period with leaders preserves the mean model",
            "squared change in the workers' weights",
            intervals(led["moved"]).below(EXACT),
            RANKS,
        ),
    ]


def resting(rows: Frame) -> list[Statement]:
    """Where methods rest at a constant rate; the largest distance over seeds, infinite where one diverges. A run that
    still moved when it was stopped shows nothing."""
    rows = named(rows, "{graph}, {weights} weights, η = {eta:g}")
    settings, rows = rows.index.nunique(), rows[~rows["refused"].astype(bool)]
    found = []
    for methods, column, who in (
        (CORRECTORS, "worst", "every worker converges"),
        (OTHERS, "mean", "the mean model converges"),
    ):
        for method in methods:
            own = rows[rows["method"] == method]
            far = own[column].groupby("name", sort=False).max()
            ended = (own["rested"].eq(True) | np.isinf(own[column])).groupby("name", sort=False).all()
            cases = each(far, far < EXACT, ended | (far < EXACT))
            allowed = f" (applicable in {len(cases)} of {settings} settings)" * (len(cases) < settings)
            text = f"{method}{allowed}: {who} to the minimum of F"
            found.append(Statement(text, "squared distance to the minimum", cases, UNLIKE))
    return found


def statements(frames: Frames) -> list[Statement]:
    """All of them."""
    plain, led = (named(frames[name], "{schedule}, {workers} workers") for name in ("gossip_agreement", "gossip_led"))
    return [*agreeing(plain), *with_leaders(led), *resting(frames["gossip_rest"])]


if __name__ == "__main__":
    script(globals())
