"""Claim: a worker that lies about its loss gains influence over its neighbours, by a factor that can be worked out.

Topic:    Theory: what does a worker gain that lies about its loss?
What:     on each of the paper's graphs, for every worker as the attacker: by what share of its deviation it moves the
          honest mean in one step, with D-PSGD and with AL-DSGD that it tells the truth or a lie, derived in
          aldsgd/theory/lies.py and measured with steps of the library; how many steps an attacker that always sends
          the same row needs to draw the honest half the way, and to reach everybody; how many faulty neighbours each
          defence withstands there.
Command:  python -m experiments.theory_lies
Hardware: one CPU core. Time: under a minute.
Expect:   the lie is worth more than the truth everywhere, and more than D-PSGD where B + C s > (1 - A) alpha.
"""

import numpy as np

from aldsgd.al_dsgd import ALDSGD
from aldsgd.graphs import Topology, paper_graph
from aldsgd.method.iteration import advance, started
from aldsgd.theory.leaders import README, pulls
from aldsgd.theory.lies import WAYS, factor, hops, mean_matrix, share, stubborn
from baselines.dpsgd import DPSGD
from experiments.report.statements import Case, Frames, Statement, each, said
from experiments.shared.theory_common import Series, script

LEVELS = {"smoke": ("53.8",), "cpu": ("100", "84.6", "69.2", "53.8")}
#: Steps from which the share is measured, each with losses drawn anew, where the attacker tells the truth.
DRAWS = {"smoke": 20, "cpu": 100}
DEFENCES = ("none", "trimmed", "median", "clip")


def walked(graph: Topology, attacker: int, way: str, steps: int, seed: int, again: bool) -> np.ndarray:
    """Models (steps, n, 1) of the library after each step without gradients, from agreement at 0, where the attacker
    always sends 1; ``again``: from agreement before each step."""
    import torch

    from aldsgd.network.defences import Defence
    from aldsgd.network.faults import Fault
    from aldsgd.network.faulty_network import FaultyNetwork
    from aldsgd.network.one_process import LocalNetwork
    from aldsgd.training.settings import Settings
    from aldsgd.workers.optimizer import LocalRule

    core = DPSGD(graph)
    algorithm = core if way == "D-PSGD" else ALDSGD(core, *README)
    network, found = LocalNetwork(graph.n), []
    state = started(algorithm, torch.zeros(graph.n, 1, dtype=torch.float64), (1,))
    fault = Fault("stopped", (attacker,), lies=way == "AL-DSGD, lie")
    distrust = FaultyNetwork(network, state, ["x"], fault, Defence(), seed)
    distrust.kept["x"][attacker], distrust.when["x"][attacker] = 1.0, 0.0
    local = LocalRule(state.x, network.workers, Settings(lr=0.0), steps=1)
    losses = np.random.default_rng(seed).random((steps, graph.n)) + 0.1
    for t in range(steps):
        network.step = t
        if again:
            state.x.zero_()
        step = algorithm.step(t)
        advance(algorithm, step, distrust, state, torch.zeros_like(state.x), local, torch.from_numpy(losses[t]))
        found.append(state.x.numpy().copy())
    return np.stack(found)


def attacks(options) -> list[dict]:
    """One row for each graph, attacker and way to be heard."""
    weights, rows = pulls(*README), []
    for level in LEVELS[options.preset]:
        graph = paper_graph(level)
        for attacker in range(graph.n):
            honest = np.delete(np.arange(graph.n), attacker)
            for way in WAYS:
                matrix = mean_matrix(graph, attacker, way, weights)
                draws = DRAWS[options.preset] if way == "AL-DSGD, truth" else 1  # else nothing depends on them
                moved = [
                    walked(graph, attacker, way, draws, seed, again=True)[:, honest, 0].mean() for seed in options.seeds
                ]
                rate, half = stubborn(matrix, attacker)
                walk = walked(graph, attacker, way, 2 * half + 20, options.seeds[0], again=False)[:, honest, 0]
                arrived = (walk > 0).argmax(axis=0) + 1
                rows.append(
                    {
                        "level": level, "attacker": attacker, "degree": int(graph.degrees[attacker]), "way": way,
                        "share": share(matrix, attacker), "measured": float(np.mean(moved)),
                        "factor": factor(graph, attacker, weights) if way == "AL-DSGD, lie" else np.nan,
                        "rate": rate, "half": half, "half_measured": int((walk.mean(axis=1) >= 0.5).argmax()) + 1,
                        "hops": int(hops(graph, attacker).max()), "hops_measured": int(arrived.max()),
                    }
                )  # fmt: skip
    return rows


def breakdowns(options) -> list[dict]:
    """One row for each graph and defence: how many workers withstand so many faulty neighbours, or hear nobody."""
    from aldsgd.network.defences import breakdown

    rows = []
    for level in LEVELS[options.preset]:
        degrees = paper_graph(level).degrees.tolist()
        for kind in DEFENCES:
            points = [breakdown(kind, degree) for degree in degrees]
            rows.append(
                {
                    "level": level, "defence": kind, "workers": len(degrees),
                    "withstand_1": sum(point >= 1 for point in points),
                    "withstand_2": sum(point >= min(2, d) for point, d in zip(points, degrees, strict=True)),
                    "alone": sum(kind == "trimmed" and degree <= 2 for degree in degrees),
                }
            )  # fmt: skip
    return rows


def tables(options) -> dict[str, list[dict]]:
    return {"lies_attacks": attacks(options), "lies_breakdown": breakdowns(options)}


GRAPHS = "The paper's graphs, every worker as the attacker"
HONEST = "Coordinates within the range of the honest, with clipping moved within a bound"


def statements(frames: Frames) -> list[Statement]:
    attacks, points = frames["lies_attacks"], frames["lies_breakdown"]
    points = points[points["defence"] != "none"]
    points = points.assign(name=points["defence"] + ", " + points["level"] + " %")
    by_way = {way: rows.set_index(["level", "attacker"]) for way, rows in attacks.groupby("way", sort=False)}
    lie, truth, plain = (by_way[way] for way in ("AL-DSGD, lie", "AL-DSGD, truth", "D-PSGD"))
    certain = attacks[attacks["way"] != "AL-DSGD, truth"]
    error = float(np.abs(certain["share"] - certain["measured"]).max())
    closed = float(np.abs(lie["factor"] - lie["share"] / plain["share"]).max())

    def by_level(ratio: Series, more: bool) -> list[Case]:
        """Of every attacker at a level; the least favourable ratio."""
        groups = ratio.groupby(level="level", sort=False)
        ends = groups.min() if more else groups.max()
        return [Case(f"{level} %", said(end > 1 if more else end < 1), end) for level, end in ends.items()]

    return [
        Statement("The lie gains influence over D-PSGD, whoever lies", "least factor in one step",
                  by_level(lie["share"] / plain["share"], True), GRAPHS),
        Statement("and over the truth", "least factor in one step", by_level(lie["share"] / truth["share"], True),
                  GRAPHS),
        Statement("An attacker that always sends the same draws the honest half the way sooner than under D-PSGD",
                  "largest ratio of steps", by_level(lie["half"] / plain["half"], False), GRAPHS),
        Statement("It reaches the farthest worker after as many steps as there are links between", "largest difference",
                  [Case("every attacker", said((attacks["hops"] == attacks["hops_measured"]).all()),
                        (attacks["hops"] - attacks["hops_measured"]).abs().max())], GRAPHS),
        Statement("Trimmed mean, median and clipping: every worker withstands one faulty neighbour",
                  "workers that do, of 8",
                  each(points, points["withstand_1"] == points["workers"], points["withstand_1"]), HONEST),
        Statement("and still receives from others", "workers that do not",
                  each(points, points["alone"] == 0, points["alone"]), HONEST),
        Statement("One step moves the honest mean by the share that is derived", "largest difference",
                  [Case("every attacker", said(error < 1e-12 and closed < 1e-8), error)], GRAPHS, True),
    ]  # fmt: skip


if __name__ == "__main__":
    script(globals())
