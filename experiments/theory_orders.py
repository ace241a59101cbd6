"""Claim: what the theory says of the released order, at every step, holds for the printed order and for longer periods.

Topic:    Theory: is it the same for the order printed in the paper?
What:     both orders (the printed one with its force as it is and times eta = 0.1), leaders at every, every second and
          every fortieth step (the released code's default), on the paper's graphs and every core: agreement, drift of
          the mean and the noise averaged, exact under random loss ranks. The same of real runs on the digits, with how
          far the leaders are, over which the force pulls. Slopes in K and the bound, quadratics with additive noise and
          non-convex logistic regression, own losses and a second draw. Where they stop with additive noise, on complete
          graphs and on the paper's 53.8 % graph. Exact moments against simulation.
Command:  python -m experiments.theory_orders
Hardware: one CPU core. Time: about a minute.
Expect:   all agree where their core does; with the force times eta or a long period nearly as the core alone. The floor
          follows the weight of the best worker in C: c1 in the printed order, over the period of the leaders.
"""

from __future__ import annotations

import math
from typing import Any

import numpy as np

from aldsgd.graphs import complete, exponential, paper_graph, parse_set
from aldsgd.support.statistics import mean_interval
from aldsgd.theory.bounds import largest_step, rate_bound
from aldsgd.theory.leaders import (
    README,
    column_moments,
    compress,
    dpsgd_schedule,
    mean_square_radius,
    one_step_norm,
    operator,
    period_norm,
)
from aldsgd.theory.orders import Leading, noise_influence, period_moments
from aldsgd.theory.quadratics import Logistic, Quadratics, leader_mixer, simulate
from aldsgd.theory.selection import selection_floor, selection_weights
from aldsgd.theory.spectra import fastest_rho, spectrum
from experiments.report.statements import (
    ADDITIVE,
    BELOW_ONE,
    DIGITS,
    PLACE,
    RANKS,
    Case,
    Frames,
    Statement,
    at,
    below,
    by_chance,
    each,
    gaps,
    intervals,
    label,
    slopes,
)
from experiments.shared.theory_common import Frame, script
from experiments.theory_leader_mixing import CORES, LEVELS
from experiments.theory_rate import exact_against_simulated

ETA = 0.1
#: (order, what the force is multiplied by, period of the leaders) by name.
WAYS = {
    "released": ("released", 1.0, 1),
    "printed": ("printed", 1.0, 1),
    "printed, force times eta": ("printed", ETA, 1),
    "released, every 2nd": ("released", 1.0, 2),
    "printed, every 2nd": ("printed", 1.0, 2),
    "released, every 40th": ("released", 1.0, 40),
    "printed, every 40th": ("printed", 1.0, 40),
}
SHORT = ("printed", "printed, force times eta", "released, every 2nd", "printed, every 2nd")
COMPARED = ("printed", "released, every 2nd")  # whose rates are simulated
STEPS = {"smoke": (64, 128), "cpu": (1024, 2048, 4096)}
CONSTANTS: dict[str, Any] = {"smoothness": 1.0, "mu": 0.1, "sigma2": 4.0}
DIMENSIONS = 10
FLOORS = {"smoke": (0.4, 0.2), "cpu": (0.02, 0.01)}


def leading(name: str, eta: float = ETA) -> Leading:
    """The way of this name; a force times eta with this one."""
    order, scale, period = WAYS[name]
    if order == "released":
        return Leading.released(*README, period=period)
    return Leading.printed(*README, scale=1.0 if scale == 1 else eta, period=period)


def mixing(options) -> list[dict]:
    """Agreement, drift and averaging, exact."""
    rows, smoke = [], options.preset == "smoke"
    for level in LEVELS[options.preset]:
        for count in (1,) if smoke else (1, 3):
            graphs = parse_set(f"paper:{level}", count, 8)
            for core, schedule_of in CORES.items():
                schedule = schedule_of(graphs)
                for way in WAYS:
                    moments = period_moments(schedule, leading(way))
                    small = [compress(moment.state) for moment in moments]
                    operators = [operator(moment) for moment in small]
                    rate = mean_square_radius(operators)
                    led = [column_moments(moment.state, moment.mean) for moment in moments]
                    entry = [column_moments(moment.noise, moment.entry) for moment in moments]
                    rows.append(
                        {
                            "core": core, "level": level, "graphs": count, "way": way, "period": len(moments),
                            "rate": rate, "one_step": max(map(one_step_norm, small)), "period_norm":
                            period_norm(operators), "drift": max(found["drift"] for found in led),
                            "entry_rms": max(found["column_rms"] for found in entry),
                            "averaged": 1 / noise_influence(moments),
                        }
                    )  # fmt: skip
            print(f"  {level} %, {count} graphs: done", flush=True)
    return rows


def observed(options) -> list[dict]:
    """Real runs on the digits."""
    from experiments.theory_observed import observe, random_rate

    rows, epochs = [], 2 if options.preset == "smoke" else 20
    for way in ("released", *SHORT):
        order, scale, period = WAYS[way]
        settings = {"order": order, "force_scale": "one" if scale == 1 else "lr", "period": period}
        for seed in options.seeds:
            found, distances = observe("53.8", 1, "dpsgd", README, seed, epochs, **settings)
            # The first quarter starts from strangers.
            _, early, _, late = np.array_split(distances, 4)
            found["random_rate"] = random_rate(dpsgd_schedule([paper_graph("53.8")]), leading(way), found["steps"])
            rows.append({"level": "53.8", "graphs": 1, "way": way, "seed": seed, **found,
                         "distance_early": early.max(), "distance_late": late.max()})  # fmt: skip
        print(f"  runs, {way}: done", flush=True)
    return rows


def rates(options) -> list[dict]:
    """(1/K) sum ||grad F(mean)||^2 of every run."""
    rows = []
    n, graph = 8, exponential(8)
    schedule, rho = dpsgd_schedule([graph]), fastest_rho(spectrum(graph))
    problems = {
        "quadratics": (Quadratics.random(n, DIMENSIONS, zeta2=0.0, **CONSTANTS), np.full(DIMENSIONS, 0.5)),
        "logistic": (Logistic.random(n, DIMENSIONS), np.zeros(DIMENSIONS)),
    }
    for problem_name, (problem, start) in problems.items():
        for way in COMPARED:
            for judge in ("own", "second"):
                for steps in STEPS[options.preset]:
                    eta = 0.4 / problem.smoothness * math.sqrt(n / steps)
                    mixer = leader_mixer(schedule, leading(way, eta))
                    seen = simulate(problem, mixer, eta, steps, len(options.seeds), start, options.seeds, judge)
                    bound = math.nan
                    if eta <= largest_step(problem.smoothness, rho):
                        constants = (problem.smoothness, problem.sigma2, problem.zeta2, n, rho)
                        bound = rate_bound(float(problem.gap(start)), eta, steps, *constants)
                    for seed, value in zip(options.seeds, seen["gradient"].mean(axis=1), strict=True):
                        rows.append({"problem": problem_name, "n": n, "way": way, "judge": judge, "K": steps,
                                     "eta": eta, "seed": seed, "value": value, "bound": bound})  # fmt: skip
    return rows


def floors(options) -> list[dict]:
    """Squared gradient once settled, additive noise, equal objectives, H = I, for two steps, of every run."""
    rows = []
    for name, graph in {"complete": complete(8), "53.8": paper_graph(53.8)}.items():
        schedule = dpsgd_schedule([graph])
        problem = Quadratics(np.ones(DIMENSIONS), np.zeros((8, DIMENSIONS)), CONSTANTS["sigma2"])
        for way in ("released", *SHORT):
            floor = selection_floor(selection_weights(schedule, leading(way, 0.0)), DIMENSIONS, CONSTANTS["sigma2"])
            start = np.full(DIMENSIONS, math.sqrt(floor / DIMENSIONS))
            for eta in FLOORS[options.preset]:
                settled = round(10 / eta)
                mixer = leader_mixer(schedule, leading(way, eta))
                seen = simulate(problem, mixer, eta, 4 * settled, len(options.seeds), start, options.seeds)
                for seed, value in zip(options.seeds, seen["gradient"][:, settled:].mean(axis=1), strict=True):
                    rows.append({"graph": name, "way": way, "eta": eta, "seed": seed, "value": value,
                                 "floor": floor})  # fmt: skip
    return rows


def exact(options) -> list[dict]:
    """The exact moments beside simulated ones."""
    problem, runs = Quadratics.random(8, DIMENSIONS, zeta2=1.0, **CONSTANTS), 100 if options.preset == "smoke" else 1000
    schedule, steps = dpsgd_schedule([paper_graph(53.8)]), (1, 2, 5, 13, 34, 89)
    ways = {way: (schedule, leading(way)) for way in SHORT}
    return exact_against_simulated("way", ways, problem, steps, runs, options.seeds)


def tables(options) -> dict[str, list[dict]]:
    made = {"mixing": mixing, "runs": observed, "rate": rates, "floor": floors, "exact": exact}
    return {f"orders_{name}": make(options) for name, make in made.items()}


def statements(frames: Frames) -> list[Statement]:
    import pandas as pd

    rows, runs, exact = frames["orders_mixing"], frames["orders_runs"], frames["orders_exact"]
    released = rows[rows["way"] == "released"].set_index(PLACE)
    own = released.loc[pd.MultiIndex.from_frame(rows[PLACE])]
    rows = rows.assign(
        name=[f"{label(row)}, {row['way']}" for _, row in rows.iterrows()],
        of_released=own["rate"].to_numpy(),
        averaged_released=own["averaged"].to_numpy(),
    )
    printed = rows[(rows["way"] == "printed") & (rows["rate"] < BELOW_ONE)]
    random = runs.groupby("way")["random_rate"].mean() if "random_rate" in runs else {}  # not in earlier tables
    seen, apart = intervals(runs, "way", "rate"), gaps(runs, "way", "distance_late", "distance_early")
    return [
        Statement("In every order and period the workers agree exactly where the released order's do", "rate per step",
                  each(rows, (rows["rate"] < BELOW_ONE) == (rows["of_released"] < BELOW_ONE), rows["rate"]), RANKS),
        Statement("The printed order agrees no slower than the released one", "rate over the released order's",
                  each(printed, printed["rate"] <= printed["of_released"] + 1e-9,
                       printed["rate"] / printed["of_released"]), RANKS),
        Statement("Where it agrees, each single step contracts", "norm",
                  each(printed, printed["one_step"] < 1, printed["one_step"]), RANKS),
        Statement("It averages the noise of no fewer workers than the released one", "workers averaged, of 8",
                  each(printed, printed["averaged"] >= printed["averaged_released"] - 1e-9, printed["averaged"]),
                  RANKS),
        Statement("The mean of the workers is kept, in every order and period",
                  "largest move in roots of the consensus distance",
                  each(rows, rows["drift"] < 1e-7, rows["drift"]), RANKS),
        Statement("In real runs they agree faster than in runs in which the order of losses is random", "rate per step",
                  [Case(way, below(found, random[way]), found) for way, found in seen.items() if way in random],
                  DIGITS),
        Statement("The largest distance to a leader falls from the second quarter to the last", "change",
                  [Case(way, below(found), found) for way, found in apart.items()], DIGITS),
        *rates_of_orders(frames["orders_rate"]),
        Statement("The squared gradient stops at the floor that `selection_floor` predicts for the order and period",
                  "limit over the floor", limits_of_orders(frames["orders_floor"]), ADDITIVE),
        Statement("Exact moments are what simulation shows", "share of intervals that miss them",
                  [by_chance(str(way), own) for way, own in exact.groupby("way", sort=False)], ADDITIVE, True),
    ]  # fmt: skip


def rates_of_orders(rate: Frame) -> list[Statement]:
    """Slopes in the number of steps, and the bound of the core."""
    falls, bounds = [], []
    for (problem, way, judge), g in rate.groupby(["problem", "way", "judge"], sort=False):
        name = f"{problem}, {way}, {'own losses' if judge == 'own' else 'a second draw'}"
        found = slopes(g, "K", "seed", "value")
        falls.append(Case(name, below(found, -0.25), found))
        for steps, k in g[g["bound"].notna()].groupby("K"):
            value, bound = mean_interval(k["value"].to_numpy()), k["bound"].iloc[0]
            bounds.append(Case(f"{name}, K {steps}", below(value, bound), value.mean / bound))
    problems = f"{ADDITIVE}; non-convex logistic regression"
    return [
        Statement("In short runs the squared gradient falls faster than K^(-1/4)", "log-log slope, -0.5 for 1/√K",
                  falls, problems),
        Statement("They obey the bound that is proved for their core alone", "mean over the bound", bounds, problems),
    ]  # fmt: skip


def limits_of_orders(floor: Frame) -> list[Case]:
    """Continued linearly from the two smallest steps to zero, seed by seed, over the predicted floor."""
    cases = []
    for (graph, way), g in floor.groupby(["graph", "way"], sort=False):
        table = g.pivot(index="eta", columns="seed", values="value").sort_index()
        small, large = table.index[:2]
        values = (large * table.iloc[0] - small * table.iloc[1]) / (large - small) / g["floor"].iloc[0]
        found = mean_interval(values.to_numpy())
        cases.append(Case(f"{graph}, {way}", at(found, 1), found))
    return cases


if __name__ == "__main__":
    script(__name__)
