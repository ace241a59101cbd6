"""Test the formulas for staleness, and the bound on how far stale leaders pull the mean model back.

The first part compares the closed forms in experiments/studies/theory/staleness.py with the virtual-time simulator: the
staleness at a parameter server, the number of gradients relative to synchronous training, and the duration of a step.
The second part checks the bound on how far one update of asynchronous AL-DSGD moves the mean model, apart from the
gradient step. It does so for every update of runs on quadratics, with slow workers, link latency and each rule for
handling stale leaders (--age of experiments.run).

Expected result: the closed forms hold exactly when nothing is random, and the bound holds for every update. If
staleness is ignored, the mean model is pulled back further as a worker gets slower.

Command:  python -m experiments.theory.staleness
Hardware: one CPU core. Time: 3 minutes.
"""

from functools import partial
from itertools import product

import numpy as np

from aldsgd.graphs import paper_graph
from aldsgd.network.clocks import Clock
from aldsgd.support.statistics import mean_interval
from aldsgd.theory.leaders import README
from aldsgd.theory.quadratics import Quadratics
from baselines.dpsgd import DPSGD
from baselines.related.async_aldsgd import AsynchronousALDSGD
from baselines.related.async_server import AsynchronousServer
from experiments.report.statements import Case, Statement, at_most, by_chance, each, gaps, named, said
from experiments.shared.theory_common import Frame, Frames, Series, script

USES_CLOSED_FORM = True
WORKERS = {"smoke": (4,), "cpu": (4, 8, 16)}
SLOWER = {"smoke": (5,), "cpu": (2, 5, 20)}
#: Periods of the slowest worker that are counted, after as many as a queue takes to settle.
PERIODS, SETTLED = 8, 2
#: Units with exponential times, and of a run on quadratics.
UNITS, LONG = {"smoke": 200, "cpu": 2000}, {"smoke": 30, "cpu": 60}
#: Units after which no gradient with exponential times is under way any more.
OVER = 60
LEVELS = {"smoke": ("53.8",), "cpu": ("100", "53.8")}
#: Rules of age with their limits.
RULES = {
    "smoke": (("none", 3.0), ("bound", 3.0), ("fade", 3.0)),
    "cpu": (("none", 3.0), *product(("bound", "fade"), (1.0, 3.0, 8.0))),
}
#: Times, how much slower one worker is, and latency in units.
CLOCKS = {
    "smoke": (("constant", 5.0, 2.5),),
    "cpu": (*product(("constant",), (1.0, 5.0, 20.0), (0.0, 2.5)), *product(("exponential",), (1.0, 5.0), (0.0,))),
}


def forms(options) -> list[dict]:
    """One row for each closed form, n, k and, where something is drawn, seed."""
    from aldsgd.asynchronous.events import Events
    from experiments.studies.theory.virtual_time import Uses, engine, waiting

    rows = []

    def row(what, n, k, form, measured, seed=None):
        rows.append({"what": what, "n": n, "k": k, "seed": seed, "form": form, "measured": measured,
                     "difference": measured - form})  # fmt: skip

    for n in WORKERS[options.preset]:
        for k in (1, *SLOWER[options.preset]):
            clock = Clock(stragglers=int(k > 1), slowdown=float(k))
            # Between two gradients of a queue that comes back to itself, so that no use is counted at its edge.
            events = engine(Events, AsynchronousServer(n), np.zeros((n + 1, 1)), clock, 0)
            events.run(SETTLED * k + 0.5)
            before = np.array(events.aged[:n]), sum(events.count)
            events.run((SETTLED + PERIODS) * k + 0.5)
            uses, total = (np.array(events.aged[:n]) - before[0]).T
            made, slow = sum(events.count) - before[1], np.array(events.times.factors) > 1
            others = total[~slow].sum() / uses[~slow].sum()
            if k == 1:
                row("staleness, equal workers", n, k, n - 1, others)
            else:
                row("staleness of the slow worker", n, k, k * (n - 1), total[slow].sum() / uses[slow].sum())
                row("staleness of the others", n, k, n - 2 + 1 / k, others)
            steps = round(PERIODS * k / (waiting(n, clock, 0, PERIODS) / PERIODS))
            row("gradients, of those of workers that wait", n, k, (k * (n - 1) + 1) / n, made / (n * steps))
        for seed in options.seeds:
            clock, units = Clock("exponential"), UNITS[options.preset]
            events = engine(Uses, AsynchronousServer(n), np.zeros((n + 1, 1)), clock, seed)
            events.run(units + OVER)
            # All that began in a time: of those that ended in it the long ones would be missing.
            ages = np.array([staleness for begun, staleness in events.uses if begun <= units])
            row("mean staleness, exponential", n, 1, n - 1, ages.mean(), seed)
            for s, where in ((0, "0"), (n - 1, "n - 1"), (2 * n, "2 n")):
                share = (1 / n) * (1 - 1 / n) ** s
                row(f"share of staleness {where}, exponential", n, 1, share, (ages == s).mean(), seed)
            step = waiting(n, clock, seed, units) / units
            row("units of a step that waits, exponential", n, 1, sum(1 / i for i in range(1, n + 1)), step, seed)
    return rows


def observed(level: str, rule, clock, seed: int, units: int) -> Frame:
    """Every event of one run: models that agree far from the minimum, on quadratics whose workers differ."""
    import pandas as pd

    from experiments.studies.theory.virtual_time import Watched, engine

    graph, (age, limit), (times, slower, latency) = paper_graph(level), rule, clock
    problem = Quadratics.random(graph.n, 6, 1.0, 0.1, sigma2=0.5, zeta2=0.5, seed=seed)
    draw = partial(problem.draw, rng=np.random.default_rng([seed, 1]))
    method = AsynchronousALDSGD(DPSGD(graph), *README, age=age, age_limit=limit)
    virtual = Clock(times, stragglers=int(slower > 1), slowdown=slower)
    events = engine(Watched, method, np.full((graph.n, 6), 10.0), virtual, seed, latency, draw)
    events.run(units)
    return pd.DataFrame(events.seen)


def ratio(part: Series, whole: Series) -> float:
    """The largest of the ratios in which the whole is not zero but for rounding."""
    able = whole > 1e-12
    return float((part[able] / whole[able]).max()) if able.any() else np.nan


def drift(options) -> list[dict]:
    """One row for each graph, rule of age, clock and seed."""
    rows = []
    p = options.preset
    for level, rule, clock, seed in product(LEVELS[p], RULES[p], CLOCKS[p], options.seeds):
        events = observed(level, rule, clock, seed, LONG[p])
        stepped = np.square(events["stepped"]).mean() ** 0.5
        regular = clock[0] == "constant" and rule[0] != "none"
        rows.append(
            {
                "level": level, "age": rule[0], "limit": rule[1], "times": clock[0], "slower": clock[1],
                "latency": clock[2], "seed": seed, "events": len(events),
                "ratio": ratio(events["moved"], events["bound"]),
                "drag_ratio": ratio(events["drag"], events["drag_bound"]),
                "led_ratio": ratio(events["led"], events["led_bound"]),
                "rule_ratio": ratio(events["led"], events["rule_bound"]) if regular else np.nan,
                "excess": float((events["led"] - events["rule_bound"]).max()) if regular else np.nan,
                "beyond": np.square(events["moved"]).mean() ** 0.5 / stepped,
                "drag": np.square(events["drag"]).mean() ** 0.5 / stepped,
                "led": np.square(events["led"]).mean() ** 0.5 / stepped,
                "oldest": events["oldest"].max(), "unlike": events["unlike"].max(),
            }
        )  # fmt: skip
    return rows


def tables(options) -> dict[str, list[dict]]:
    return {"staleness_forms": forms(options), "staleness_drift": drift(options)}


#: What counts as equal, and as no more than a bound, in float64.
EXACT = 1e-9
QUEUE = "A parameter server and n workers, simulated in virtual time"
GOSSIP = "Asynchronous AL-DSGD on D-PSGD, on quadratics that differ between workers"


def queues(rows: Frame) -> list[Statement]:
    """The closed forms: those that hold exactly, and those of something that is drawn."""
    rows = named(rows, "{what}")
    drawn = rows[rows["seed"].notna()].groupby(["name", "n"], sort=False)
    ends = {end: ("measured", lambda seen, end=end: getattr(mean_interval(seen), end)) for end in ("low", "high")}
    return [
        Statement(
            "With constant step times, the staleness and the number of gradients match the closed forms",
            "largest difference",
            at_most(rows[rows["seed"].isna()]["difference"].abs(), EXACT),
            QUEUE,
        ),
        Statement(
            "With exponential step times, the staleness is geometric and a synchronous step takes H_n time units",
            "fraction of intervals that miss the exact value",
            by_chance(drawn.agg(exact=("form", "first"), **ends)),
            QUEUE,
        ),
    ]


def bounds(rows: Frame) -> list[Statement]:
    """The bound on an event, that of a rule of age, and what the rules are good for."""
    regular = rows[rows["excess"].notna()].groupby("rule", sort=False)
    late = rows[(rows["times"] == "constant") & (rows["slower"] > 1)]
    drag = late.groupby(["slower", "latency", "rule", "seed"], sort=False, as_index=False)["led"].mean()
    drag = drag.merge(drag[drag["rule"] == "none"], on=["slower", "latency", "seed"], suffixes=("", "_none"))
    drag = drag[drag["rule"] != "none"].sort_values(["slower", "latency"])
    less = gaps(named(drag, "{rule}, {slower:g} times slower, latency {latency:g}"), "led", "led_none")
    return [
        Statement(
            "Each update moves the mean model by no more than the bound for stale copies",
            "largest ratio to the bound",
            at_most(named(rows, "{rule}, {times} times")["ratio"], 1 + EXACT),
            GOSSIP,
        ),
        Statement(
            "However slow a worker is, the leaders' drag stays within the bound for the age rule",
            "largest ratio to the bound",
            each(regular["rule_ratio"].max(), regular["excess"].max() <= EXACT),
            f"{GOSSIP}, with constant step times",
        ),
        Statement(
            "With one slow worker, an age rule lowers the leaders' drag",
            "change in drag relative to a gradient step",
            less.below(0),
            f"{GOSSIP}, with constant step times",
        ),
    ]


def statements(frames: Frames) -> list[Statement]:
    drift = frames["staleness_drift"]
    limits = drift["limit"].map(" {:g}".format).where(drift["age"] != "none", "")
    drift = drift.assign(rule=drift["age"] + limits)
    young, unlike = drift[drift["age"] == "bound"], float(drift["unlike"].max())
    return [
        *queues(frames["staleness_forms"]),
        *bounds(drift),
        Statement(
            "The simulator uses the derived weights, and no leader exceeds the age limit",
            "largest difference",
            [Case("every event", said(unlike < 1e-12 and (young["oldest"] <= young["limit"]).all()), unlike)],
            GOSSIP,
            True,
        ),
    ]


if __name__ == "__main__":
    script(globals())
