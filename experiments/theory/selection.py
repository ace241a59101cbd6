"""Test whether AL-DSGD minimises a mixture of the mean loss F and the expected smallest mini-batch loss.

Eight workers with the same data and mini-batches of 16 solve a logistic regression with one rare class. The script
compares where the mean model settles with the minimum of F and with the minimum of the mixture
(aldsgd.theory.selection). It covers the complete graph, the paper's 53.8 % graph with D-PSGD and with MATCHA, and three
rotating 38.5 % graphs. It also tries both orders of the update, leaders at every second step, and small and large
learning rates. Leaders are chosen by their own mini-batch loss (as in AL-DSGD), by a second mini-batch, by a running
average (weight 0.9 on the past), or at random.

It also compares the trajectory of the mean model with SGD on the mixture and on F, measures the recall of the rare
class on ten data sets, and runs least squares, where all these minima coincide.

Expected result: AL-DSGD settles at the minimum of the mixture, where the recall of the rare class is lower. With a
second mini-batch or random leaders it settles at the minimum of F. With a running average it settles between the two
minima. Least squares converges to its minimum.

Command:  python -m experiments.theory.selection
Hardware: one CPU core. Time: about a minute.
"""

from pathlib import Path

import numpy as np

from aldsgd.graphs import complete, paper_graph, paper_set
from aldsgd.tables.cells import Cell, Table
from aldsgd.tables.means import Column
from aldsgd.theory import records
from aldsgd.theory.leaders import README, dpsgd_schedule, matcha_schedule
from aldsgd.theory.orders import CORE, Leading
from aldsgd.theory.quadratics import Mixer, leader_mixer, simulate
from aldsgd.theory.selection import LeastSquares, RareClass, agreeing, selection_weights
from experiments.report.statements import Statement, each, gaps, intervals, named, slopes
from experiments.shared.theory.selection import GROUPS, JUDGES, PARAMETERS, RARE, leading_of
from experiments.shared.theory_common import Frame, Frames, script

USES_CLOSED_FORM = True
SEEDS = range(10)
GRAPHS = {
    "complete": lambda: dpsgd_schedule([complete(8)]),
    "53.8": lambda: dpsgd_schedule([paper_graph(53.8)]),
    "53.8, MATCHA": lambda: matcha_schedule([paper_graph(53.8)], 0.5),
    "38.5 x 3": lambda: dpsgd_schedule(paper_set(38.5)),
}
OWN = {"AL-DSGD": ("released", 1, "own"), "printed order": ("printed", 1, "own")}
OTHERS = {
    "printed order, force times eta": ("printed, eta", 1, "own"),
    "every second step": ("released", 2, "own"),
    "running average": ("released", 1, "running"),
    "second draw": ("released", 1, "second"),
    "random leaders": ("released", 1, "random"),
    "D-PSGD": ("none", 1, "own"),
}
ETAS = {"smoke": (0.4,), "cpu": (0.1, 0.4, 1.6)}
ONE = (0.4,)  # the step for what is only compared
EVERYWHERE = {"smoke": ("complete",), "cpu": tuple(GRAPHS)}
COMPARED = {"smoke": ("complete",), "cpu": ("complete", "53.8")}  # graphs for every way to judge
STEPS = {"smoke": 200, "cpu": 4_000}
REPEATS = 5  # independent samples of groups for the mixture's minimiser
RUNS = {"smoke": 20, "cpu": 200}  # of a trajectory
SETS = {"smoke": 2, "cpu": 10}  # data sets drawn for the rare class; the first is that of all else
THINNED = 4
SQUARES = (0.1, 0.03, 0.01)


def described(problem: RareClass, x: np.ndarray) -> dict:
    """A model (3,): its parameters, the rare class's recall and mean loss, and ||grad F||^2."""
    found = dict(zip(PARAMETERS, x, strict=True), recall=problem.recall(x))
    return found | {"rare_loss": problem.losses(x)[problem.rare].mean(), "gradient2": float(problem.gradient_norm2(x))}


def rest(problem: RareClass, mixer: Mixer, eta: float, steps: int, seeds: list[int], judge: str) -> np.ndarray:
    """Where the mean of the workers settles, a model (3,) for each seed, averaged over all but the first quarter."""
    found = simulate(problem, mixer, eta, steps, len(seeds), problem.minimiser, seeds, judge, THINNED)["mean"]
    return found[:, found.shape[1] // 4 :].mean(axis=1)


def data_sets(options) -> list[dict]:
    """What becomes of the rare class on data sets drawn anew, mean over the seeds."""
    import pandas as pd

    rows, (eta,) = [], ONE
    for number in range(SETS[options.preset]):
        problem = RareClass.random(8, seed=number)
        for graph in COMPARED[options.preset]:
            for method, leading in (("AL-DSGD", Leading.released(*README)), ("D-PSGD", CORE)):
                mixer = leader_mixer(GRAPHS[graph](), leading)
                models = rest(problem, mixer, eta, STEPS[options.preset], options.seeds, "own")
                found = pd.DataFrame([described(problem, x) for x in models]).mean()
                rows.append({"graph": graph, "method": method, "data_set": number, "eta": eta,
                             **found[["recall", "rare_loss"]]})  # fmt: skip
    return rows


def settled(options, problem: RareClass) -> tuple[list[dict], list[dict]]:
    """(where every run settles, the minimisers it is compared with)."""
    preset, seeds = options.preset, options.seeds
    points, targets = [], [{"graph": "", "method": "F", "repeat": 0, **described(problem, problem.minimiser)}]
    for graph in EVERYWHERE[preset]:
        schedule, ends = GRAPHS[graph](), {}
        for method, (order, period, judge) in {**OWN, **(OTHERS if graph in COMPARED[preset] else {})}.items():
            if judge == "own" and order != "none":
                weights = selection_weights(schedule, leading_of(order, period, 0.0))
                found = [problem.mixture_minimiser(weights, GROUPS[preset], k) for k in range(REPEATS)]
                ends[method] = np.mean(found, axis=0)
                shown = "; ".join(f"{size}: {weight:.4f}" for size, weight in weights.items())
                targets += [{"graph": graph, "method": method, "repeat": k, "weights": shown,
                             **described(problem, x)} for k, x in enumerate(found)]  # fmt: skip
            # What does not follow its own draw is measured on the way that the released order goes.
            way = ends.get(method, ends["AL-DSGD"]) - problem.minimiser
            for eta in ETAS[preset] if method in OWN else ONE:
                mixer, steps = leader_mixer(schedule, leading_of(order, period, eta)), STEPS[preset]
                for seed, x in zip(seeds, rest(problem, mixer, eta, steps, seeds, judge), strict=True):
                    off = x - problem.minimiser
                    share = float(off @ way / (way @ way))
                    points.append({"graph": graph, "method": method, "judge": judge, "eta": eta, "seed": seed,
                                   "share": share, "off": float(np.linalg.norm(off - share * way)
                                                                / np.linalg.norm(way)),
                                   **described(problem, x)})  # fmt: skip
        print(f"  {graph}: done", flush=True)
    return points, targets


def trajectories(options, problem: RareClass, targets: list[dict]) -> list[dict]:
    """Mean trajectories from zero: AL-DSGD, SGD on the mixture and on F, with the same batches; distances over that
    between the two minimisers."""
    rows, start = [], np.zeros(3)
    for graph in COMPARED[options.preset]:
        schedule, leading = GRAPHS[graph](), Leading.released(*README)
        own = [row for row in targets if (row["graph"], row["method"]) == (graph, "AL-DSGD")]
        end = np.mean([[row[name] for name in PARAMETERS] for row in own], axis=0)
        scale = np.linalg.norm(end - problem.minimiser)
        mixers = {
            "AL-DSGD": leader_mixer(schedule, leading),
            "mixture": agreeing(schedule, leading),
            "F": agreeing(schedule, CORE),
        }
        for eta in ETAS[options.preset]:
            steps = round(40 / eta)
            found = {name: simulate(problem, mixer, eta, steps, RUNS[options.preset], start, options.seeds,
                                    every=max(1, steps // 50))["mean"].mean(axis=0)
                     for name, mixer in mixers.items()}  # fmt: skip
            for k in range(len(found["F"])):
                gap = {f"{a} to {b}": float(np.linalg.norm(found[a][k] - found[b][k]) / scale)
                       for a, b in (("AL-DSGD", "mixture"), ("AL-DSGD", "F"), ("mixture", "F"))}  # fmt: skip
                rows.append({"graph": graph, "eta": eta, "step": k * max(1, steps // 50), **gap})
    return rows


def squares(options) -> list[dict]:
    """||grad F||^2 of the mean on least squares, once settled, for smaller and smaller steps."""
    problem, rows = LeastSquares(8, 10, 4), []
    mixer = leader_mixer(dpsgd_schedule([complete(8)]), Leading.released(*README))
    for eta in SQUARES[: 1 if options.preset == "smoke" else None]:
        steps = round(40 / eta)
        for judge in JUDGES:
            seen = simulate(problem, mixer, eta, steps, len(options.seeds), np.zeros(10), options.seeds, judge)
            for seed, value in zip(options.seeds, seen["gradient"][:, steps // 4 :].mean(axis=1), strict=True):
                rows.append({"eta": eta, "judge": judge, "seed": seed, "gradient2": value})
    return rows


def tables(options) -> dict[str, list[dict]]:
    problem = RareClass.random(8)
    points, targets = settled(options, problem)
    return {
        "selection_points": points,
        "selection_targets": targets,
        "selection_sets": data_sets(options),
        "selection_trajectory": trajectories(options, problem, targets),
        "selection_squares": squares(options),
    }


#: The ways of leading whose leaders follow the draw that makes the gradient.
FOLLOWS = ("AL-DSGD", "printed order", "printed order, force times eta", "every second step")


def statements(frames: Frames) -> list[Statement]:
    points = named(frames["selection_points"], "{method}, {graph}, η = {eta:g}")
    largest, follows = points["eta"].max(), points[points["method"].isin(FOLLOWS)]
    small, large = follows[follows["eta"] < largest], follows[follows["eta"] == largest]
    blind = points[points["method"].isin(("second draw", "random leaders", "D-PSGD"))]
    paths = named(frames["selection_trajectory"], "{graph}, η = {eta:g}").groupby("name", sort=False)
    mixture, plain = paths["AL-DSGD to mixture"].max(), paths["AL-DSGD to F"].max()
    squares = slopes(named(frames["selection_squares"], lambda row: JUDGES[row["judge"]]), "eta", "seed", "gradient2")
    share = "relative bias"
    return [
        Statement(
            "With a small learning rate, AL-DSGD settles at the minimum of the mixture of proposition 3",
            share,
            intervals(small["share"]).at(1),
            RARE,
        ),
        Statement(
            "Single runs end near the line between the two minima, within a fifth of its length",
            "distance from the line relative to its length",
            intervals(small["off"]).below(0.2),
            RARE,
        ),
        Statement(
            f"AL-DSGD also settles at that minimum with the largest learning rate, η = {largest:g}",
            share,
            intervals(large["share"]).at(1),
            RARE,
        ),
        Statement(
            "Training settles at the minimum of F with leaders chosen on a second mini-batch, with random "
            "leaders, and without leaders",
            share,
            intervals(blind["share"]).at(0),
            RARE,
        ),
        Statement(
            "Training settles at the minimum of F with leaders chosen by a running average of the losses",
            share,
            intervals(points[points["method"] == "running average"]["share"]).at(0),
            RARE,
        ),
        *(rare_class(frames["selection_sets"]) if "selection_sets" in frames else ()),  # earlier tables have none
        Statement(
            "SGD on the mixture follows AL-DSGD's mean trajectory more closely than SGD on F does",
            "largest distance relative to SGD on F",
            each(mixture / plain, mixture < plain),
            RARE,
        ),
        # A slope nearer to 1, in proportion, than to 0, a floor.
        Statement(
            "The squared gradient falls in proportion to η, even with leaders chosen by their own mini-batch loss",
            "log-log slope",
            squares.above(0.5),
            "Least squares with label noise",
        ),
    ]


def rare_class(sets: Frame) -> list[Statement]:
    """What the mixture costs the rare class, over data sets drawn anew."""
    table = named(sets, "{graph}").pivot_table(["recall", "rare_loss"], ["name", "data_set"], "method", sort=False)
    recall, loss = (gaps(table[column], "AL-DSGD", "D-PSGD") for column in ("recall", "rare_loss"))
    return [
        Statement(
            "AL-DSGD has a lower recall on the rare class than D-PSGD", "difference in recall", recall.below(0), RARE
        ),
        Statement("AL-DSGD has a higher loss on the rare class than D-PSGD", "difference in loss", loss.above(0), RARE),
    ]


def found_rare_class(root: Path) -> Table:
    """One row a graph, over data sets."""
    sets = records.read(root, "theory_selection")[1]["selection_sets"]
    rows = []
    for graph, own in sets.groupby("graph", sort=False):
        recall = 100 * own.pivot(index="data_set", columns="method", values="recall")
        lost = recall["AL-DSGD"] - recall["D-PSGD"]
        rows.append(
            {
                "graph": graph if graph == "complete" else f"{graph} %",
                **{f"{who}'s recall (%)": Cell(recall[who].mean(), "{:.1f}".format) for who in ("D-PSGD", "AL-DSGD")},
                "difference (points)": Column(digits=2, interval=True, over="D-PSGD").of(lost),
                "range over the data sets": f"{lost.max():.1f} to {lost.min():.1f}",
            }
        )
    count = sets["data_set"].nunique()
    caption = f"Recall of a rare class in logistic regression, on {count} synthetic data sets."
    return Table.of(caption, rows)


if __name__ == "__main__":
    script(globals())
