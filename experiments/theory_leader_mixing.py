"""Claim: AL-DSGD's mixing matrices bring the workers together although their columns do not sum to one.

Topic:    Theory: do leaders' mixing matrices bring workers together?
What:     for the paper's graphs, on every core: column sums, one-step norm, the per-step rate that decides, the norm
          over a period, drift of the mean, and how many workers' noise the consensus averages, by three models of who
          leads. Random loss ranks: exact, in closed form. Adversarial: all 8! loss orders, with certified bounds
          from both sides (n = 16: a sample of orders, and marked). Observed: the leaders of real runs on digits.
          Then a map of the rate over the weight on both leaders and alpha.
Command:  python -m experiments.theory_leader_mixing [--graph file:PATH ...]
          (theory_spectrum --graph prints the two rates of a graph within seconds; here it gets a row in every table)
Hardware: two CPU cores. Time: about three minutes, most of it certifying the adversarial bounds.
Expect:   columns up to several times one, one-step norms above one on sparse graphs, yet rates below one wherever the
          edges of a period connect all workers, even against an adversary; consensus averages fewer workers than n.
"""

from collections.abc import Iterator, Sequence
from itertools import product

import numpy as np

from aldsgd.graphs import Topology, parse_set
from aldsgd.graphs.weights import metropolis_matrix
from aldsgd.support.statistics import mean_interval
from aldsgd.theory.adversary import (
    ellipsoid_rate,
    fixed_order_rate,
    greedy_rate,
    guaranteed_rate,
    loss_orders,
    reachable_matrices,
    worst_one_step,
)
from aldsgd.theory.leaders import (
    README,
    GossipStep,
    combine,
    compress,
    degree_leaders,
    dpsgd_schedule,
    matcha_schedule,
    mean_square_radius,
    operator,
    period_norm,
    pulls,
    released_schedule,
    step_terms,
)
from aldsgd.theory.orders import Leading, described, period_moments
from experiments.report.statements import (
    ANY,
    BELOW_ONE,
    DIGITS,
    PLACE,
    RANKS,
    UNTESTED,
    Case,
    Frames,
    Statement,
    at,
    below,
    each,
    label,
    said,
)
from experiments.shared.theory_common import Frame, script
from experiments.theory_spectrum import MOST_NEIGHBOURS, add_graph, rates, usable

OPTIONS = add_graph
LEVELS = {"smoke": ("53.8",), "cpu": ("100", "84.6", "69.2", "53.8", "38.5")}
COEFFICIENTS = {
    "core alone": (0.0, 0.0, 0.0, 0.0),
    "README": README,
    "argparse": (0.3, 0.1, 0.1, 0.1),
    "no degree, no force": (0.3, 0.0, 0.0, 0.0),
    "earlier commit": (0.4, 0.1, 0.0, 0.0),
}
CORES = {
    "dpsgd": dpsgd_schedule,
    "matcha": lambda graphs: matcha_schedule(graphs, 0.5),
    "dpsgd_released": released_schedule,
}
ALPHAS = {"smoke": (1.0,), "cpu": (0.5, 1.0, 1.5, 2.0)}  # times the core's own alpha
GRID = {"smoke": 5, "cpu": 10}  # cells per side of the map
RUNS = {"smoke": (("53.8", 1, "dpsgd"),),
        "cpu": tuple((level, count, core) for core in ("dpsgd", "matcha")
                     for level, count in (("100", 1), ("53.8", 1), ("38.5", 3)))}  # fmt: skip
MOST_PAIRS = 400_000


def degree_leads(schedule: list[GossipStep]) -> float:
    """Expected share of workers whose maximum-degree leader is another worker."""
    shares = [
        chance * (degree_leaders(step.n, active) != np.arange(step.n)).mean()
        for step in schedule
        for chance, active in step.events
    ]
    return float(sum(shares) / len(schedule))


def head(core: str, level: str, graphs: Sequence[Topology], coefficients: str, leaders: str, how: str) -> dict:
    """What a line is about."""
    a, b, c = pulls(*COEFFICIENTS[coefficients])
    place = {"core": core, "level": level, "graphs": len(graphs), "workers": graphs[0].n, "coefficients": coefficients}
    return place | {"gossip": a, "best": b, "degree": c, "leaders": leaders, "how": how}


def random_ranks(core: str, level: str, graphs: Sequence[Topology]) -> list[dict]:
    """One line for each set of coefficients, exact."""
    rows, schedule = [], CORES[core](graphs)
    for name, coefficients in COEFFICIENTS.items():
        moments = period_moments(schedule, Leading.released(*coefficients))
        found, operators = described(moments), [operator(compress(own.state)) for own in moments]
        rows.append(
            {
                **head(core, level, graphs, name, "random ranks", "closed form"), "period": found["period"],
                "column_rms": found["entry_rms"], "drift": found["drift"], "one_step": found["one_step"],
                "period_norm": found["period_norm"], "norm_12": period_norm(operators * (12 // len(operators))),
                "degree_leads": degree_leads(schedule), "low": found["rate"], "high": found["rate"],
                "averaged": found["averaged"],
            }
        )  # fmt: skip
    return rows


def adversarial(level: str, graphs: Sequence[Topology], sample: int, most_pairs: int) -> dict:
    """Bounds on the rate of the worst leaders on the D-PSGD core."""
    n = graphs[0].n
    orders, exhaustive = loss_orders(n, sample)
    steps = [reachable_matrices(step, pulls(*README), orders) for step in dpsgd_schedule(graphs)]
    low = greedy_rate(steps)
    how = f"{len(steps[0])} matrices from all {len(orders)} orders" if exhaustive else f"{len(orders)} sampled orders"
    if len(steps) == 1:
        low = max(low, fixed_order_rate(steps[0][:, None]))
    crude, high = max(map(worst_one_step, steps)), np.nan
    if low < BELOW_ONE and exhaustive:
        high = ellipsoid_rate(steps)
        if high >= 1 and len(steps) == 1 and len(steps[0]) ** 2 <= most_pairs:
            pairs = (steps[0][:, None] @ steps[0][None]).reshape(-1, n, n)
            high = min(high, float(np.sqrt(ellipsoid_rate([pairs]))))
            how += ", in pairs"
    sums = np.concatenate([matrices.sum(axis=1) for matrices in steps])
    shift = np.linalg.norm(sums - 1, axis=1).max() / np.sqrt(n)
    found = {"period": len(steps), "column_rms": shift, "drift": shift, "one_step": crude, "low": low, "high": high}
    return head("dpsgd", level, graphs, "README", "adversarial", how) | found


def any_leaders(level: str, graphs: Sequence[Topology]) -> dict:
    """The bound that needs no assumption on losses, for a core with nonnegative (Metropolis) weights."""
    high = guaranteed_rate([metropolis_matrix(graph) for graph in graphs], pulls(*README)[0])
    place = head("dpsgd, Metropolis weights", level, graphs, "README", "any", "bound by nonnegativity")
    return place | {"period": len(graphs), "high": high}


def map_rows(core: str, level: str, graphs: Sequence[Topology], alphas, cells: int) -> Iterator[dict]:
    """The rate under random ranks over the triangle best + degree <= 1."""
    steps = [(compress(step_terms(step)), step.alpha) for step in CORES[core](graphs)]
    for factor, i, j in product(alphas, range(cells + 1), range(cells + 1)):
        if i + j <= cells:
            weights = (1 - (i + j) / cells, i / cells, j / cells)
            rate = mean_square_radius([operator(combine(terms, factor * alpha, weights)) for terms, alpha in steps])
            place = {"core": core, "level": level, "graphs": len(graphs), "alpha_factor": factor}
            yield place | {"best": weights[1], "degree": weights[2], "rate": round(rate, 6)}


def tables(options) -> dict[str, list[dict]]:
    from experiments.theory_observed import observe, random_rate

    preset = options.preset
    smoke = preset == "smoke"
    rows: list[dict] = []
    cells: list[dict] = []
    # First, so that a graph that cannot be used is noticed before any work.
    for spec in options.graph:
        print(rates(spec, usable(spec, options.workers, MOST_NEIGHBOURS)), flush=True)
    sample, pairs = (200, 0) if smoke else (2000, MOST_PAIRS)
    for level in LEVELS[preset]:
        for count in (1,) if smoke else (1, 3):
            graphs = parse_set(f"paper:{level}", count, 8)
            for core in CORES:
                rows += random_ranks(core, level, graphs)
                if core != "dpsgd_released":
                    cells += map_rows(core, level, graphs, ALPHAS[preset], GRID[preset])
            rows.append(adversarial(level, graphs, sample, pairs))
            rows.append(any_leaders(level, graphs))
            print(f"  level {level}, {count} graphs: done", flush=True)
    others = {} if smoke else {"ring": 8, "matcha:1": 16}
    for spec, workers in (others | dict.fromkeys(options.graph, options.workers)).items():
        graphs = parse_set(spec, 1, workers)
        rows += random_ranks("dpsgd", spec, graphs)
        rows.append(adversarial(spec, graphs, sample, pairs))
        rows.append(any_leaders(spec, graphs))
    observed = []
    for level, count, core in RUNS[preset]:
        schedule = CORES[core](parse_set(f"paper:{level}", count, 8))
        for seed in options.seeds:
            found, _ = observe(level, count, core, README, seed, epochs=2 if smoke else 20)
            found["random_rate"] = random_rate(schedule, Leading.released(*README), found["steps"])
            observed.append({"core": core, "level": level, "graphs": count, "seed": seed, **found})
    return {
        "leader_mixing": rows,
        "leader_map": cells,
        "leader_runs": observed,
    }


def statements(frames: Frames) -> list[Statement]:
    rows, runs = frames["leader_mixing"], frames["leader_runs"]
    rows = rows.assign(name=[label(row) for _, row in rows.iterrows()])
    random = rows[rows["leaders"] == "random ranks"]
    readme = random[random["coefficients"] == "README"]
    released = readme[readme["core"] == "dpsgd_released"]
    alone = random[random["coefficients"] == "core alone"].set_index(PLACE)["low"]
    led = random[random["coefficients"] != "core alone"]
    led = led.assign(
        alone=[alone[tuple(row)] for row in led[PLACE].itertuples(index=False)],
        name=led["name"] + ", coefficients " + led["coefficients"],
    )
    connected, agreed = led[led["low"] < BELOW_ONE], readme[readme["low"] < BELOW_ONE]
    own = connected[connected["coefficients"] == "README"]
    bad, sure = rows[rows["leaders"] == "adversarial"], rows[rows["leaders"] == "any"]
    decided = np.where(bad["high"] < 1, said(True), np.where(bad["low"] >= BELOW_ONE, said(False), UNTESTED))
    return [
        Statement("Columns of C_t sum to one", "root mean square error of a column sum",
                  each(readme, readme["column_rms"] < 1e-8, readme["column_rms"]), RANKS),
        Statement("AL-DSGD's workers agree exactly where its core's do", "rate per step",
                  each(led, (led["low"] < BELOW_ONE) == (led["alone"] < BELOW_ONE), led["low"]), RANKS),
        Statement("Leaders make them agree faster than the core alone", "rate over the core's",
                  each(own, own["low"] < own["alone"] - 1e-9, own["low"] / own["alone"]), RANKS),
        Statement("Where they agree, each single step contracts: norm of E[Cᵀ(I − J)C] below one", "norm",
                  each(connected, connected["one_step"] < 1, connected["one_step"]), RANKS),
        Statement("and twelve steps together do", "norm",
                  each(connected, connected["norm_12"] < 1, connected["norm_12"]), RANKS),
        Statement("Every sequence of leaders agrees, however losses are ordered (D-PSGD core)",
                  "least rate of the worst leaders",
                  [Case(*case) for case in zip(bad["name"], map(str, decided), bad["low"], strict=True)], ANY),
        Statement("The same for Metropolis weights, whatever losses depend on", "bound on the rate",
                  each(sure, sure["high"] < BELOW_ONE, sure["high"]), ANY),
        Statement("What they agree on averages the noise of all 8 to 16 workers", "workers averaged",
                  each(agreed, agreed["averaged"] > agreed["workers"] * (1 - 1e-6), agreed["averaged"]), RANKS),
        Statement("On the released schedule the maximum-degree leader is always the worker itself",
                  "share of workers led by another",
                  each(released, released["degree_leads"] == 0, released["degree_leads"]), ANY, True),
        *observed(runs),
    ]  # fmt: skip


def observed(runs: Frame) -> list[Statement]:
    """What the leaders of real runs did."""
    found: dict[str, list[Case]] = {name: [] for name in ("agree", "model", "averaged", "drift", "bound")}
    for key, own in runs.groupby(PLACE, sort=False):
        name, rate = label(dict(zip(PLACE, key, strict=True))), mean_interval(own["rate"])
        averaged, drift, most = mean_interval(own["averaged"]), own["drift"].max(), own["worst_ratio"].max()
        found["agree"].append(Case(name, below(rate, 1), rate))
        if "random_rate" in own:  # not in earlier tables
            random = own["random_rate"].mean()
            found["model"].append(Case(name, below(rate, random), rate.mean / random))
        found["averaged"].append(Case(name, at(averaged, max(8, averaged.mean)), averaged))
        found["drift"].append(Case(name, said(drift < 1e-6), drift))
        found["bound"].append(Case(name, said(most <= 1 + 1e-6), most))
    return [
        Statement("In real runs the workers agree", "rate per step", found["agree"], DIGITS),
        Statement("faster than runs in which the order of losses is random", "rate over theirs", found["model"],
                  DIGITS),
        Statement("What they agree on averages the noise of all 8 workers", "workers averaged", found["averaged"],
                  DIGITS),
        Statement("C_t keeps the mean of the workers", "largest move in roots of the consensus distance",
                  found["drift"], DIGITS),
        Statement("The mean moves by no more than proposition 2 allows", "largest share of the bound",
                  found["bound"], DIGITS, True),
    ]  # fmt: skip


if __name__ == "__main__":
    script(globals())
