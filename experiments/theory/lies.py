"""Measure how much influence a worker gains by lying about its loss.

On each of the paper's graphs, each worker in turn is the attacker and sends a wrong model. If that model is off by d
and one step moves the mean of the honest workers by kappa * d, the attacker's influence is kappa. The script compares
the formulas in experiments/studies/theory/lies.py with the library's own steps, for D-PSGD and for AL-DSGD with a true
and with a false loss. It also counts the steps until the attacker has pulled the honest workers halfway to its model,
the steps until it has affected all of them, and the number of faulty neighbours that each defence withstands.

Expected result: lying always gives more influence than reporting the true loss. It gives more than under D-PSGD if
b + c s > (1 - a) alpha. Here alpha is the edge weight, and a, b and c are the weights of the gossip average, the
lowest-loss leader and the highest-degree leader. s is the fraction of the attacker's neighbours that have it as their
highest-degree leader.

Command:  python -m experiments.theory.lies
Hardware: one CPU core. Time: under a minute.
"""

import numpy as np

from aldsgd.al_dsgd import ALDSGD
from aldsgd.graphs import Topology, paper_graph
from aldsgd.theory.leaders import README, pulls
from baselines.dpsgd import DPSGD
from experiments.report.statements import Case, Statement, at_most, each, named, said
from experiments.shared.theory_common import Frames, script
from experiments.studies.theory.lies import WAYS, factor, hops, mean_matrix, share, stubborn

USES_CLOSED_FORM = True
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
    from aldsgd.theory.gossip import BareStepper
    from aldsgd.training.settings import Settings

    core = DPSGD(graph)
    algorithm = core if way == "D-PSGD" else ALDSGD(core, *README)
    x, found = torch.zeros(graph.n, 1, dtype=torch.float64), []
    step = BareStepper(algorithm, x, Settings(lr=0.0))
    network, fault = step.network, Fault("stopped", (attacker,), lies=way == "AL-DSGD, lie")
    step.network = FaultyNetwork(network, step.state, ["x"], fault, Defence(), seed)
    step.network.kept["x"][attacker], step.network.when["x"][attacker] = 1.0, 0.0
    for t, losses in enumerate(np.random.default_rng(seed).random((steps, graph.n)) + 0.1):
        network.step = t
        if again:
            x.zero_()
        step(t, torch.from_numpy(losses), torch.zeros_like(x))
        found.append(x.numpy().copy())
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


GRAPHS = "The paper's graphs, with each worker in turn as the attacker"
HONEST = "Defences: trimmed mean, median and clipping"


def statements(frames: Frames) -> list[Statement]:
    attacks, points = named(frames["lies_attacks"], "{level} %"), frames["lies_breakdown"]
    points = named(points[points["defence"] != "none"], "{defence}, {level} %")
    plain, truth, lie = (attacks[attacks["way"] == way] for way in WAYS)
    certain = attacks[attacks["way"] != "AL-DSGD, truth"]
    error = float(np.abs(certain["share"] - certain["measured"]).max())
    closed = float(np.abs(lie["factor"] - lie["share"] / plain["share"]).max())
    # Of all attackers at a level, the least favourable ratio.
    gain, over_truth = ((lie["share"] / other["share"]).groupby("name", sort=False).min() for other in (plain, truth))
    sooner = (lie["half"] / plain["half"]).groupby("name", sort=False).max()
    missed = named(attacks, "every attacker").eval("abs(hops - hops_measured)")
    return [
        Statement(
            "A lying attacker has more influence under AL-DSGD than under D-PSGD",
            "smallest ratio of influence in one step",
            each(gain, gain > 1),
            GRAPHS,
        ),
        Statement(
            "Under AL-DSGD, an attacker has more influence if it lies about its loss than if it reports the true loss",
            "smallest ratio of influence in one step",
            each(over_truth, over_truth > 1),
            GRAPHS,
        ),
        Statement(
            "An attacker that always sends the same model pulls the honest workers halfway to it in fewer steps"
            " than under D-PSGD",
            "largest ratio to D-PSGD's number of steps",
            each(sooner, sooner < 1),
            GRAPHS,
        ),
        Statement(
            "The attack reaches the farthest worker after as many steps as there are edges on the shortest path",
            "largest difference",
            at_most(missed, 0),
            GRAPHS,
        ),
        Statement(
            "With a defence, every worker withstands one faulty neighbour",
            "workers (of 8) that withstand it",
            each(points["withstand_1"], points["withstand_1"] == points["workers"]),
            HONEST,
        ),
        Statement(
            "With a defence, every worker still uses the models of its neighbours",
            "isolated workers",
            at_most(points["alone"], 0),
            HONEST,
        ),
        Statement(
            "The measured influence equals the derived formula",
            "largest difference",
            [Case("every attacker", said(error < 1e-12 and closed < 1e-8), error)],
            GRAPHS,
            True,
        ),
    ]


if __name__ == "__main__":
    script(globals())
