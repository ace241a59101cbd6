"""Test whether AL-DSGD's mixing matrices lead to consensus although their columns do not sum to one.

For the paper's graphs and every base algorithm, the script computes the column sums, the one-step norm, the contraction
rate, the norm over a period, the drift of the mean model, and the effective number of workers over which gradient noise
is averaged. It also maps the contraction rate over alpha and the weights of the two leaders. Leaders are modelled in
three ways:

    random      the losses are in random order; the result is exact
    worst case  proved bounds from all 8! orders of the losses (for 16 workers, only a sample, marked as such)
    observed    the leaders of real runs on the digits data set

To check a graph of your own, use experiments.check_assumptions.

Expected result: some columns sum to several times one, and one-step norms exceed one on sparse graphs. The contraction
rate is still below one whenever the edges of a period connect all workers, even for worst-case leaders. The consensus
model effectively averages over fewer than n workers.

Command:  python -m experiments.theory.leader_mixing
Hardware: two CPU cores. Time: about three minutes, mostly for the worst-case bounds.
"""

from collections.abc import Iterator, Sequence
from itertools import product

import numpy as np

from aldsgd.graphs import Topology, parse_set
from aldsgd.graphs.weights import metropolis_matrix
from aldsgd.theory.adversary import ellipsoid_rate, fixed_order_rate, greedy_rate, guaranteed_rate
from aldsgd.theory.consensus import one_step_factor
from aldsgd.theory.leaders import (
    README,
    combine,
    compress,
    dpsgd_schedule,
    mean_square_radius,
    operator,
    period_norm,
    pulls,
    step_terms,
)
from aldsgd.theory.mixing import MOST_ENUMERATED, GossipStep, all_orders, base_schedule
from aldsgd.theory.orders import Leading, described, period_moments
from experiments.report.statements import (
    ANY,
    BELOW_ONE,
    DIGITS,
    RANKS,
    Statement,
    at_most,
    each,
    intervals,
    label,
    named,
)
from experiments.shared.theory.schedules import CORES, LEVELS, schedule_of
from experiments.shared.theory_common import Frame, Frames, script

USES_CLOSED_FORM = True
COEFFICIENTS = {
    "core alone": (0.0, 0.0, 0.0, 0.0),
    "README": README,
    "argparse": (0.3, 0.1, 0.1, 0.1),
    "no degree, no force": (0.3, 0.0, 0.0, 0.0),
    "earlier commit": (0.4, 0.1, 0.0, 0.0),
}
ALPHAS = {"smoke": (1.0,), "cpu": (0.5, 1.0, 1.5, 2.0)}  # times the core's own alpha
GRID = {"smoke": 5, "cpu": 10}  # cells per side of the map
RUNS = {"smoke": (("53.8", 1, "dpsgd"),),
        "cpu": tuple((level, count, core) for core in ("dpsgd", "matcha")
                     for level, count in (("100", 1), ("53.8", 1), ("38.5", 3)))}  # fmt: skip
#: Further graphs, with their numbers of workers.
OTHERS = {"smoke": {"torus:3x3": 9}, "cpu": {"ring": 8, "matcha:1": 16}}
MOST_PAIRS = 400_000


def degree_leads(schedule: list[GossipStep]) -> float:
    """Expected share of workers whose maximum-degree leader is another worker."""
    events = [event for step in schedule for event in step.events()]
    shares = [chance * (event.degree_leaders != np.arange(event.n)).mean() for chance, event in events]
    return float(sum(shares) / len(schedule))


def head(core: str, level: str, graphs: Sequence[Topology], coefficients: str, leaders: str, how: str) -> dict:
    """What a line is about."""
    a, b, c = pulls(*COEFFICIENTS[coefficients])
    place = {"core": core, "level": level, "graphs": len(graphs), "workers": graphs[0].n, "coefficients": coefficients}
    return place | {"gossip": a, "best": b, "degree": c, "leaders": leaders, "how": how}


def random_ranks(core: str, level: str, graphs: Sequence[Topology]) -> list[dict]:
    """One line for each set of coefficients, exact."""
    rows, schedule = [], base_schedule(graphs, CORES[core])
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
    n, rng = graphs[0].n, np.random.default_rng(0)
    exhaustive = n <= MOST_ENUMERATED
    orders = all_orders(n) if exhaustive else np.stack([rng.permutation(n) for _ in range(sample)])
    steps = [step.reachable_matrices(pulls(*README), orders) for step in dpsgd_schedule(graphs)]
    low = greedy_rate(steps)
    how = f"{len(steps[0])} matrices from all {len(orders)} orders" if exhaustive else f"{len(orders)} sampled orders"
    if len(steps) == 1:
        low = max(low, fixed_order_rate(steps[0]))
    crude, high = max(map(one_step_factor, steps)), np.nan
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
    steps = [(compress(step_terms(step)), step.alpha) for step in base_schedule(graphs, CORES[core])]
    for factor, i, j in product(alphas, range(cells + 1), range(cells + 1)):
        if i + j <= cells:
            weights = (1 - (i + j) / cells, i / cells, j / cells)
            rate = mean_square_radius([operator(combine(terms, factor * alpha, weights)) for terms, alpha in steps])
            place = {"core": core, "level": level, "graphs": len(graphs), "alpha_factor": factor}
            yield place | {"best": weights[1], "degree": weights[2], "rate": round(rate, 6)}


def tables(options) -> dict[str, list[dict]]:
    from experiments.shared.theory.observed import observe, random_rate

    preset = options.preset
    smoke = preset == "smoke"
    rows: list[dict] = []
    cells: list[dict] = []
    sample, pairs = (200, 0) if smoke else (2000, MOST_PAIRS)
    for level in LEVELS[preset]:
        for count in (1,) if smoke else (1, 3):
            graphs = parse_set(f"paper:{level}", count, 8)
            for core in CORES:
                rows += random_ranks(core, level, graphs)
                if core != "dpsgd_released":
                    cells += map_rows(core, level, graphs, ALPHAS[preset], GRID[preset])
            rows += [adversarial(level, graphs, sample, pairs), any_leaders(level, graphs)]
            print(f"  level {level}, {count} graphs: done", flush=True)
    for spec, workers in OTHERS[preset].items():
        graphs = parse_set(spec, 1, workers)
        rows += random_ranks("dpsgd", spec, graphs)
        rows += [adversarial(spec, graphs, sample, pairs), any_leaders(spec, graphs)]
    observed = []
    for level, count, core in RUNS[preset]:
        schedule = schedule_of(core, level, count)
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
    rows = named(frames["leader_mixing"], label)
    random, bad, sure = (rows[rows["leaders"] == kind] for kind in ("random ranks", "adversarial", "any"))
    readme, alone = (random[random["coefficients"] == name] for name in ("README", "core alone"))
    led = random[random["coefficients"] != "core alone"].assign(alone=alone["low"])
    led = named(led, "{name}, {coefficients} coefficients")
    connected, agreed = led[led["low"] < BELOW_ONE], readme[readme["low"] < BELOW_ONE]
    own = connected[connected["coefficients"] == "README"]
    return [
        Statement("The columns of C sum to 1", "RMS error of a column sum", at_most(readme["column_rms"], 1e-8), RANKS),
        Statement(
            "AL-DSGD reaches consensus if and only if its base algorithm does",
            "r",
            each(led["low"], (led["low"] < BELOW_ONE) == (led["alone"] < BELOW_ONE)),
            RANKS,
        ),
        Statement(
            "AL-DSGD reaches consensus faster than its base algorithm",
            "r relative to the base algorithm",
            each(own["low"] / own["alone"], own["low"] < own["alone"] - 1e-9),
            RANKS,
        ),
        Statement(
            "If r < 1, every single step contracts: the one-step norm ‖E[Cᵀ(I − J)C]‖ is below 1",
            "norm",
            each(connected["one_step"], connected["one_step"] < 1),
            RANKS,
        ),
        Statement(
            "If r < 1, twelve consecutive steps contract",
            "norm",
            each(connected["norm_12"], connected["norm_12"] < 1),
            RANKS,
        ),
        Statement(
            "AL-DSGD on D-PSGD reaches consensus for every sequence of leaders",
            "lower bound on the worst-case r",
            each(bad["low"], bad["high"] < 1, (bad["high"] < 1) | (bad["low"] >= BELOW_ONE)),
            ANY,
        ),
        Statement(
            "With Metropolis weights, AL-DSGD reaches consensus for every sequence of leaders",
            "upper bound on the worst-case r",
            at_most(sure["high"], BELOW_ONE),
            ANY,
        ),
        Statement(
            "The consensus model averages the noise of all workers (8 or 16)",
            "effective number of workers",
            each(agreed["averaged"], agreed["averaged"] > agreed["workers"] * (1 - 1e-6)),
            RANKS,
        ),
        Statement(
            "With the authors' schedule, the highest-degree leader is always the worker itself",
            "fraction of workers led by another",
            at_most(readme[readme["core"] == "dpsgd_released"]["degree_leads"], 0),
            ANY,
            True,
        ),
        *observed(named(frames["leader_runs"], label)),
    ]


def observed(runs: Frame) -> list[Statement]:
    """What the leaders of real runs did."""
    rates, averaged = intervals(runs["rate"]), intervals(runs["averaged"])
    # Earlier tables have no rate of random orders.
    faster = rates.under(runs.groupby("name")["random_rate"].mean()) if "random_rate" in runs else []
    whole = averaged.at({name: max(8, one.mean) for name, one in averaged.items()})
    return [
        Statement("In real training, the workers reach consensus", "r", rates.below(1), DIGITS),
        Statement(
            "Real training reaches consensus faster than runs with random leaders",
            "r relative to random leaders",
            faster,
            DIGITS,
        ),
        Statement(
            "The consensus model averages the noise of all 8 workers", "effective number of workers", whole, DIGITS
        ),
        Statement(
            "C preserves the mean model",
            "largest drift relative to √(consensus distance)",
            at_most(runs["drift"], 1e-6),
            DIGITS,
        ),
        Statement(
            "The drift of the mean model stays within the bound of proposition 2",
            "largest ratio to the bound",
            at_most(runs["worst_ratio"], 1 + 1e-6),
            DIGITS,
            True,
        ),
    ]


if __name__ == "__main__":
    script(globals())
