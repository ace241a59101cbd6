"""Measure how D-PSGD and AL-DSGD scale from 8 to 4,096 workers.

The library's own algorithms run on rings, tori, exponential graphs and random graphs with Metropolis weights. The
script counts the steps until averaging alone (with random leaders) reduces the consensus distance to 1 %, and until the
workers' mean excess loss falls to 1 % on noisy quadratics and to 10 % on logistic regression. A run that reaches the
step limit first is marked as censored (its true count is higher). It also records the consensus distance and the time
per exchange.

Expected result: the time per exchange is proportional to the number of edges. The steps to consensus hardly depend
on n on exponential graphs, and exceed the limit on rings. AL-DSGD needs more steps when noise has to be averaged.

Command:  python -m experiments.theory.scaling
Hardware: two CPU cores. Time: three to ten minutes, depending on the processor.
"""

import math

import numpy as np

from aldsgd.al_dsgd import ALDSGD
from aldsgd.graphs import Topology, erdos_renyi, exponential, ring, torus
from aldsgd.graphs.weights import metropolis_matrix
from aldsgd.support.statistics import Interval, paired_interval
from baselines.dpsgd import DPSGD
from experiments.report.statements import (
    ADDITIVE,
    BELOW_ONE,
    LED,
    PLAIN,
    Case,
    Means,
    Statement,
    at_most,
    named,
)
from experiments.shared.theory_common import Frame, Frames, script

SEEDS = range(3)
WORKERS = {"smoke": (8, 32), "cpu": (8, 32, 128, 512, 1024, 4096)}
K_MAX = {"smoke": 60, "cpu": 300}
REPEATS = {"smoke": 5, "cpu": 50}


def torus_sides(n: int) -> tuple[int, int]:
    """The two sides of n workers, as square as n allows."""
    rows = max(side for side in range(1, math.isqrt(n) + 1) if n % side == 0)
    return rows, n // rows


def graphs(n: int) -> dict[str, Topology]:
    degree = 2 * math.log2(n)
    return {
        "ring": ring(n),
        "torus": torus(*torus_sides(n)),
        "exponential": exponential(n),
        "erdos_renyi, mean degree 2 log2 n": erdos_renyi(n, min(1.0, degree / (n - 1)), seed=0),
    }


def metropolis_rho(graph: Topology) -> float:
    """rho of Metropolis weights: the square of W's second largest eigenvalue in absolute value."""
    values = np.linalg.eigvalsh(metropolis_matrix(graph))
    return float(max(abs(values[0]), abs(values[-2])) ** 2)


def tables(options) -> dict[str, list[dict]]:
    from experiments.studies.theory.many_workers import PROBLEMS, cost, one_run

    rows, costs = [], []
    k_max = K_MAX[options.preset]
    for n in WORKERS[options.preset]:
        for name, graph in graphs(n).items():
            # A disconnected graph cannot reach consensus. Random graphs are measured up to 1024 workers.
            if not graph.is_connected or (name.startswith("erdos") and n > 1024):
                continue
            rho = metropolis_rho(graph)
            core = DPSGD(graph, weights="metropolis")
            for method, algorithm in ((PLAIN, core), (LED, ALDSGD(core))):
                label = {"graph": name, "method": method, "n": n, "edges": len(graph.edges)}
                costs.append({**label, "entries": n + 2 * len(graph.edges),
                              "seconds": cost(algorithm, REPEATS[options.preset])})  # fmt: skip
                for problem, build in PROBLEMS.items():
                    for seed in options.seeds:
                        found = one_run(algorithm, build(n, seed), k_max)
                        rows.append({**label, "problem": problem, "seed": seed, "rho": rho, "k_max": k_max,
                                     "censored": math.isnan(found["iterations"]), **found})  # fmt: skip
        print(f"  n = {n}: done", flush=True)
    return {"scaling": rows, "scaling_cost": costs}


GOSSIP = "Averaging without gradients, with random leaders"


def statements(frames: Frames) -> list[Statement]:
    rows, costs = frames["scaling"], frames["scaling_cost"]
    found = []
    large = costs[costs["n"] >= 128]
    if len(large) > 3:
        own = named(large, "{method}").groupby("name", sort=False)[["entries", "seconds"]]
        powers = own.apply(lambda g: np.polyfit(np.log(g["entries"]), np.log(g["seconds"]), 1)[0])
        found.append(
            Statement(
                "With 128 or more workers, the time per exchange grows no faster than the number of edges",
                "log-log slope",
                at_most(powers, 1),
                GOSSIP,
                True,
            )
        )
    gossip = rows[(rows["problem"] == "agreement") & (rows["method"] == PLAIN) & rows["rho"].between(1e-12, BELOW_ONE)]
    gossip = named(gossip, "{graph}, n = {n}, seed {seed}")
    needed = np.ceil(math.log(0.01) / np.log(gossip["rho"]))
    shares = (gossip["iterations"] / needed)[~gossip["censored"] | (needed <= gossip["k_max"])]
    found.append(
        Statement(
            "D-PSGD reduces the consensus distance to 1 % within log(0.01) / log(ρ) steps",
            "steps relative to this limit",
            at_most(shares, 1),
            GOSSIP,
            True,
        )
    )
    for problem, what, on in (
        ("agreement", "reduces the consensus distance to 1 %", GOSSIP),
        ("quadratics", "reduces the excess loss to 1 %", ADDITIVE),
        ("logistic", "reduces the excess loss to 10 %", "Logistic regression"),
    ):
        part = rows[rows["problem"] == problem].assign(taken=lambda frame: frame["iterations"].fillna(np.inf))
        taken = part.pivot_table(index=["graph", "n", "seed"], columns="method", values="taken", sort=False)
        if {PLAIN, LED} <= set(taken.columns):
            found.append(
                Statement(
                    f"AL-DSGD {what} in fewer steps than D-PSGD", "AL-DSGD's steps minus D-PSGD's", sooner(taken), on
                )
            )
    noisy = named(rows[rows["problem"] == "quadratics"], "{graph}, {method}")
    changes = Means()
    for name, own in noisy.groupby("name", sort=False):
        values = own.pivot_table(index="seed", columns="n", values="consensus")
        changes[name] = paired_interval(values.iloc[:, -1], values.get(32, values.iloc[:, 0]))
    found.append(
        Statement(
            "With 32 or more workers, adding workers lowers the consensus distance",
            "change in consensus distance",
            changes.below(0),
            ADDITIVE,
        )
    )
    return found


def sooner(taken: Frame) -> list[Case]:
    """Iterations of AL-DSGD minus D-PSGD's for each graph and n; infinite where a run never came there, and left out
    where none of either did."""
    found = Means()
    for (graph, n), own in taken.groupby(level=["graph", "n"], sort=False):
        core, led = own[PLAIN], own[LED]
        ended = np.isfinite(core).all(), np.isfinite(led).all()
        if all(ended):
            found[f"{graph}, n = {n}"] = paired_interval(led, core)
        elif any(ended):
            found[f"{graph}, n = {n}"] = Interval(math.inf if ended[0] else -math.inf, math.nan, len(own))
    return found.below(0)


if __name__ == "__main__":
    script(globals())
