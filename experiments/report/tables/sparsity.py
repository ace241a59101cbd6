"""The table `sparsity`, and the measures of claims C3 and C5."""

from collections.abc import Mapping
from pathlib import Path

import numpy as np

from aldsgd.graphs import parse_set
from aldsgd.graphs.paper import PAPER
from aldsgd.support.statistics import over_seeds, paired_by_seed
from experiments.report.captions import caption, words
from experiments.report.cells import UNKNOWN, Cell, Table, Unit, mean_only
from experiments.report.claims import Claim, Measure
from experiments.report.primary_comparisons import ONE, gain_of_leaders
from experiments.report.runs import LED, REFERENCE, Experiment, Runs, mean_by_seed


def table(root: Path, name: str) -> Table:
    """Leaders (same graphs) and rotation (same method) told apart, at each level."""
    runs = Experiment(root, name)
    unit, rows = Unit.of(runs), []
    for graph in runs.field("graph"):
        level = runs.select(graph=graph)
        alone = level.select(family=REFERENCE, graphs=1)
        for graphs in sorted(runs.field("graphs")):
            cells = {family: level.select(family=family, graphs=graphs) for family in runs.families}
            plain, ours = cells.get(REFERENCE, Runs(())), cells.get(LED, Runs(()))
            rows.append(
                {
                    "level": f"{graph.removeprefix('paper:')} %",
                    "graphs": Cell(graphs),
                    **{family: unit.show(cell.interval("worst"), UNKNOWN) for family, cell in cells.items()},
                    **{
                        f"leaders, on {core}": unit.gain(cells[family].less(cells.get(core, Runs(())), "worst"))
                        for family, core in runs.cores.items()
                    },
                    "rotation alone": unit.gain(plain.less(alone, "worst")),
                    "both": unit.gain(ours.less(alone, "worst")),
                    f"{REFERENCE}'s MB": mean_only(plain.interval("megabytes")),
                    "AL-DSGD's MB": mean_only(ours.interval("megabytes")),
                }
            )
    note = (
        "Accuracy of the worst worker. Leaders: AL-DSGD minus its base algorithm on the same graphs. Rotation "
        "alone: D-PSGD minus D-PSGD on one graph. Both: AL-DSGD minus D-PSGD on one graph."
    )
    titles = {"gain of leaders": f"leaders, on {REFERENCE}", "gain of rotation": "rotation alone"}
    return Table.of(caption(runs, note, words(unit)), rows, titles)


def sparse_gain(runs: Mapping[str, Experiment]) -> list[Measure]:
    """What leaders add to the worst worker on the same three graphs: sparse ones minus the densest, and each alone."""
    sparsity = runs["sparsity"]
    found = {level: gain_of_leaders(sparsity, level) for level in PAPER}
    trained = [level for level in PAPER if found[level]]
    dense, *sparser = trained if len(trained) > 1 else PAPER
    sparse = mean_by_seed([found[level] for level in sparser])
    many = f"mean gain at {sparser[0]} to {sparser[-1]} %" if len(sparser) > 1 else f"gain at {sparser[0]} %"
    larger = paired_by_seed(sparse, found[dense])
    return [
        Measure(f"{many}, minus the gain at {dense} %", larger, None, gain=over_seeds(sparse)),
        *(Measure(f"gain at {level} %", over_seeds(own), None) for level, own in found.items() if own),
    ]


def neighbours(runs: Mapping[str, Experiment]) -> list[Measure]:
    """Different neighbours of a worker over three graphs, and the bytes that they cost."""
    measures = []
    for level in PAPER:
        own = runs["sparsity"].select(graph=f"paper:{level}")
        one, three = (own.select(family=ONE, graphs=k).values("megabytes") for k in (1, 3))
        seeds = sorted(set(one) & set(three))
        if not seeds:
            continue
        met = [len(pairs(f"paper:{level}", graphs)) / 4 for graphs in (1, 3)]  # 2 ends of an edge, 8 workers
        more = 100 * float(np.mean([three[seed] / one[seed] - 1 for seed in seeds]))
        measures.append(
            Measure(
                f"{level} % graph", None, None, unit="%",
                shown=f"{met[0]:.2f} neighbours per worker with one graph, {met[1]:.2f} with three, "
                f"bytes {more:+z.2f} % "
                f"({len(seeds)} seeds)",
                counted=met[1] > met[0] and more < 0.5,
            )
        )  # fmt: skip
    return measures


def pairs(graph: str, graphs: int) -> set:
    """Pairs of workers that exchange at some time."""
    return {edge for one in parse_set(graph, graphs) for edge in one.edges}


PAPER_CLAIMS = (
    Claim(
        "C3",
        "The gain is largest on sparse graphs and small on dense ones.",
        "A public summary.",
        "sparsity",
        sparse_gain,
        "what the leaders add to the worst worker on the same three graphs, for sparse graphs minus the densest",
    ),
    Claim(
        "C5",
        "Rotating graphs reach more neighbours without more communication.",
        "The abstract.",
        "sparsity",
        neighbours,
        "the number of distinct neighbours per worker with one graph and with three, and the bytes sent. These are "
        "counted, not sampled",
    ),
)
