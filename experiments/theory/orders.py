"""Test whether the results for the released order also hold for the printed order and for less frequent leaders.

The released order, that of the authors' code, averages and then pulls toward the leaders. The printed order, which we
know from summaries of the paper, pulls first. It is tested with the pull unscaled and scaled by a learning rate of 0.1.

Leaders act at every step, every second step or every fortieth step (the default of the authors' code). For the paper's
graphs and every base algorithm, the script computes the exact contraction rate with random leaders, the drift of the
mean model and the effective number of workers over which gradient noise is averaged. It measures the same in real runs
on the digits data set, along with the distance to the leaders.

On quadratics with additive noise and on non-convex logistic regression, it compares the convergence rate with the
bound, with leaders chosen on the training mini-batch or on a second one. It also measures the floor (the limit of the
squared gradient as the learning rate goes to zero) on complete graphs and the paper's 53.8 % graph, and compares exact
moments with simulation.

Expected result: every variant reaches consensus when its base algorithm does. With a scaled pull or infrequent leaders,
it behaves almost like the base algorithm. The floor depends on the weight of the lowest-loss leader in the mixing
matrix C (w_N in the printed order), divided by the number of steps between leader updates.

Command:  python -m experiments.theory.orders
Hardware: one CPU core. Time: about a minute.
"""

import math
from itertools import product

import numpy as np

from aldsgd.graphs import complete, exponential, paper_graph
from aldsgd.theory.leaders import README, dpsgd_schedule
from aldsgd.theory.orders import described, period_moments
from aldsgd.theory.quadratics import leader_mixer, simulate
from aldsgd.theory.selection import selection_floor, selection_weights
from aldsgd.theory.spectra import fastest_rho, spectrum
from experiments.report.statements import (
    ADDITIVE,
    BELOW_ONE,
    DIGITS,
    PLACE,
    PROBLEMS,
    RANKS,
    Case,
    Statement,
    at_most,
    by_chance,
    each,
    gaps,
    intervals,
    label,
    named,
    slopes,
)
from experiments.shared.theory.problems import (
    CONSTANTS,
    DIMENSIONS,
    FACTOR,
    at_rest,
    bound,
    exact_against_simulated,
    problems,
    start_of,
)
from experiments.shared.theory.schedules import CORES, LEVELS, schedule_of
from experiments.shared.theory.selection import JUDGES, leading_of
from experiments.shared.theory_common import Frame, Frames, script

USES_CLOSED_FORM = True
ETA = 0.1
#: Order, as ``leading_of`` takes it, and period of the leaders by name.
WAYS = {
    "released": ("released", 1),
    "printed": ("printed", 1),
    "printed, force times eta": ("printed, eta", 1),
    "released, every 2nd": ("released", 2),
    "printed, every 2nd": ("printed", 2),
    "released, every 40th": ("released", 40),
    "printed, every 40th": ("printed", 40),
}
SHORT = ("printed", "printed, force times eta", "released, every 2nd", "printed, every 2nd")
COMPARED = ("printed", "released, every 2nd")  # whose rates are simulated
STEPS = {"smoke": (64, 128), "cpu": (1024, 2048, 4096)}
FLOORS = {"smoke": (0.4, 0.2), "cpu": (0.02, 0.01)}


def mixing(options) -> list[dict]:
    """Agreement, drift and averaging, exact."""
    rows = []
    for level, count in product(LEVELS[options.preset], (1,) if options.preset == "smoke" else (1, 3)):
        for core, way in product(CORES, WAYS):
            found = described(period_moments(schedule_of(core, level, count), leading_of(*WAYS[way], ETA)))
            rows.append({"core": core, "level": level, "graphs": count, "way": way, **found})
        print(f"  {level} %, {count} graphs: done", flush=True)
    return rows


def observed(options) -> list[dict]:
    """Real runs on the digits."""
    from experiments.shared.theory.observed import observe, random_rate

    rows, epochs, schedule = [], 2 if options.preset == "smoke" else 20, dpsgd_schedule([paper_graph("53.8")])
    for way in ("released", *SHORT):
        (order, _, scaled), period = WAYS[way][0].partition(", "), WAYS[way][1]
        settings = {"order": order, "force_scale": "lr" if scaled else "one", "period": period}
        for seed in options.seeds:
            found, distances = observe("53.8", 1, "dpsgd", README, seed, epochs, **settings)
            # The first quarter starts from strangers.
            _, early, _, late = np.array_split(distances, 4)
            found["random_rate"] = random_rate(schedule, leading_of(*WAYS[way], ETA), found["steps"])
            rows.append({"level": "53.8", "graphs": 1, "way": way, "seed": seed, **found,
                         "distance_early": early.max(), "distance_late": late.max()})  # fmt: skip
        print(f"  runs, {way}: done", flush=True)
    return rows


def rates(options) -> list[dict]:
    """(1/K) sum ||grad F(mean)||^2 of every run."""
    rows, graph = [], exponential(8)
    schedule, rho = dpsgd_schedule([graph]), fastest_rho(spectrum(graph))
    for name, known in {"quadratics": "quadratics, zeta = 0", "logistic": "logistic"}.items():
        problem, start = problems(graph.n)[known], start_of(known)
        for way, judge, steps in product(COMPARED, JUDGES, STEPS[options.preset]):
            eta = FACTOR / problem.smoothness * math.sqrt(graph.n / steps)
            mixer = leader_mixer(schedule, leading_of(*WAYS[way], eta))
            seen = simulate(problem, mixer, eta, steps, len(options.seeds), start, options.seeds, judge)
            place = {"problem": name, "n": graph.n, "way": way, "judge": judge, "K": steps, "eta": eta}
            for seed, value in zip(options.seeds, seen["gradient"].mean(axis=1), strict=True):
                rows.append(place | {"seed": seed, "value": value, "bound": bound(problem, start, eta, steps, rho)})
    return rows


def floors(options) -> list[dict]:
    """Squared gradient once settled, additive noise, equal objectives, H = I, for two steps, of every run."""
    rows = []
    for name, graph in {"complete": complete(8), "53.8": paper_graph(53.8)}.items():
        schedule = dpsgd_schedule([graph])
        for way, eta in product(("released", *SHORT), FLOORS[options.preset]):
            weights = selection_weights(schedule, leading_of(*WAYS[way], 0.0))
            floor = selection_floor(weights, DIMENSIONS, CONSTANTS["sigma2"])
            values = at_rest(8, leader_mixer(schedule, leading_of(*WAYS[way], eta)), floor, eta, options.seeds)
            for seed, value in zip(options.seeds, values, strict=True):
                rows.append({"graph": name, "way": way, "eta": eta, "seed": seed, "value": value, "floor": floor})
    return rows


def exact(options) -> list[dict]:
    """The exact moments beside simulated ones."""
    problem, runs = problems(8)["quadratics"], 100 if options.preset == "smoke" else 1000
    schedule, steps = dpsgd_schedule([paper_graph(53.8)]), (1, 2, 5, 13, 34, 89)
    ways = {way: (schedule, leading_of(*WAYS[way], ETA)) for way in SHORT}
    return exact_against_simulated("way", ways, problem, steps, runs, options.seeds)


def tables(options) -> dict[str, list[dict]]:
    made = {"mixing": mixing, "runs": observed, "rate": rates, "floor": floors, "exact": exact}
    return {f"orders_{name}": make(options) for name, make in made.items()}


def statements(frames: Frames) -> list[Statement]:
    rows, runs = frames["orders_mixing"], named(frames["orders_runs"], "{way}")
    rows = rows.merge(rows[rows["way"] == "released"], on=PLACE, suffixes=("", "_released"))
    rows = named(rows, lambda row: f"{label(row)}, {row['way']}")
    printed = rows[(rows["way"] == "printed") & (rows["rate"] < BELOW_ONE)]
    rate, released = printed["rate"], printed["rate_released"]
    # Earlier tables have no rate of random orders.
    faster = intervals(runs["rate"]).below(runs.groupby("name")["random_rate"].mean()) if "random_rate" in runs else []
    return [
        Statement(
            "Whether the workers reach consensus depends neither on the order of the update nor on how often "
            "leaders act",
            "r",
            each(rows["rate"], (rows["rate"] < BELOW_ONE) == (rows["rate_released"] < BELOW_ONE)),
            RANKS,
        ),
        Statement(
            "The printed order reaches consensus at least as fast as the released order",
            "r relative to the released order",
            each(rate / released, rate <= released + 1e-9),
            RANKS,
        ),
        Statement(
            "If r < 1 in the printed order, every single step contracts",
            "one-step norm",
            each(printed["one_step"], printed["one_step"] < 1),
            RANKS,
        ),
        Statement(
            "The printed order averages the noise of at least as many workers as the released order",
            "effective number of workers (of 8)",
            each(printed["averaged"], printed["averaged"] >= printed["averaged_released"] - 1e-9),
            RANKS,
        ),
        Statement(
            "Each variant preserves the mean model",
            "largest drift relative to √(consensus distance)",
            at_most(rows["drift"], 1e-7),
            RANKS,
        ),
        Statement("Real training reaches consensus faster than runs with random leaders", "r", faster, DIGITS),
        Statement(
            "The largest distance from a worker to its leader decreases from the second to the last quarter of "
            "training",
            "change in distance",
            gaps(runs, "distance_late", "distance_early").below(0),
            DIGITS,
        ),
        *rates_of_orders(frames["orders_rate"]),
        Statement(
            "The squared gradient stops at the floor that `selection_floor` predicts for each variant",
            "limit relative to the prediction",
            limits_of_orders(named(frames["orders_floor"], "{graph}, {way}")),
            ADDITIVE,
        ),
        Statement(
            "The exact moments agree with simulation",
            "fraction of intervals that miss the exact value",
            by_chance(named(frames["orders_exact"], "{way}")),
            ADDITIVE,
            True,
        ),
    ]


def rates_of_orders(rate: Frame) -> list[Statement]:
    """Slopes in the number of steps, and the bound of the core."""
    rate = named(rate.assign(judge=rate["judge"].map(JUDGES)), "{problem}, {way}, {judge}")
    bounded = named(rate.dropna(subset="bound"), "{name}, K = {K}")
    return [
        Statement(
            "In short runs, the squared gradient falls faster than K^(-1/4)",
            "log-log slope (1/√K has -0.5)",
            slopes(rate, "K", "seed", "value").below(-0.25),
            PROBLEMS,
        ),
        Statement(
            "The variants stay within the bound that is proved for their base algorithm",
            "ratio to the bound",
            intervals(bounded["value"]).under(bounded.groupby("name")["bound"].first()),
            PROBLEMS,
        ),
    ]


def limits_of_orders(floor: Frame) -> list[Case]:
    """Continued linearly from the two smallest steps to zero, seed by seed, over the predicted floor."""
    small, large = sorted(set(floor["eta"]))[:2]
    low, high = (floor[floor["eta"] == eta] for eta in (small, large))
    return intervals((large * low["value"] - small * high["value"]) / (large - small) / low["floor"]).at(1)


if __name__ == "__main__":
    script(globals())
