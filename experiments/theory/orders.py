"""Claim: what the theory says of the released order, at every step, holds for the printed order and for longer periods.

What:     both orders (the printed one with its force as it is and times eta = 0.1), leaders at every, every second and
          every fortieth step (the released code's default), on the paper's graphs and every core: agreement, drift of
          the mean and the noise averaged, exact under random loss ranks. The same of real runs on the digits, with how
          far the leaders are, over which the force pulls. Slopes in K and the bound, quadratics with additive noise and
          non-convex logistic regression, own losses and a second draw. Where they stop with additive noise, on complete
          graphs and on the paper's 53.8 % graph. Exact moments against simulation.
Command:  python -m experiments.theory.orders
Hardware: one CPU core. Time: about a minute.
Expect:   all agree where their core does; with the force times eta or a long period nearly as the core alone. The floor
          follows the weight of the best worker in C: c1 in the printed order, over the period of the leaders.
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
        Statement("In every order and period the workers agree exactly where the released order's do", "rate per step",
                  each(rows["rate"], (rows["rate"] < BELOW_ONE) == (rows["rate_released"] < BELOW_ONE)), RANKS),
        Statement("The printed order agrees no slower than the released one", "rate over the released order's",
                  each(rate / released, rate <= released + 1e-9), RANKS),
        Statement("Where it agrees, each single step contracts", "norm",
                  each(printed["one_step"], printed["one_step"] < 1), RANKS),
        Statement("It averages the noise of no fewer workers than the released one", "workers averaged, of 8",
                  each(printed["averaged"], printed["averaged"] >= printed["averaged_released"] - 1e-9), RANKS),
        Statement("The mean of the workers is kept, in every order and period",
                  "largest move in roots of the consensus distance", at_most(rows["drift"], 1e-7), RANKS),
        Statement("In real runs they agree faster than in runs in which the order of losses is random", "rate per step",
                  faster, DIGITS),
        Statement("The largest distance to a leader falls from the second quarter to the last", "change",
                  gaps(runs, "distance_late", "distance_early").below(0), DIGITS),
        *rates_of_orders(frames["orders_rate"]),
        Statement("The squared gradient stops at the floor that `selection_floor` predicts for the order and period",
                  "limit over the floor", limits_of_orders(named(frames["orders_floor"], "{graph}, {way}")), ADDITIVE),
        Statement("Exact moments are what simulation shows", "share of intervals that miss them",
                  by_chance(named(frames["orders_exact"], "{way}")), ADDITIVE, True),
    ]  # fmt: skip


def rates_of_orders(rate: Frame) -> list[Statement]:
    """Slopes in the number of steps, and the bound of the core."""
    rate = named(rate.assign(judge=rate["judge"].map(JUDGES)), "{problem}, {way}, {judge}")
    bounded = named(rate.dropna(subset="bound"), "{name}, K {K}")
    return [
        Statement("In short runs the squared gradient falls faster than K^(-1/4)", "log-log slope, -0.5 for 1/√K",
                  slopes(rate, "K", "seed", "value").below(-0.25), PROBLEMS),
        Statement("They obey the bound that is proved for their core alone", "mean over the bound",
                  intervals(bounded["value"]).under(bounded.groupby("name")["bound"].first()), PROBLEMS),
    ]  # fmt: skip


def limits_of_orders(floor: Frame) -> list[Case]:
    """Continued linearly from the two smallest steps to zero, seed by seed, over the predicted floor."""
    small, large = sorted(set(floor["eta"]))[:2]
    low, high = (floor[floor["eta"] == eta] for eta in (small, large))
    return intervals((large * low["value"] - small * high["value"]) / (large - small) / low["floor"]).at(1)


if __name__ == "__main__":
    script(globals())
