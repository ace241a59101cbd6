"""Claim (C3, C5): the gain is largest on sparse graphs, and rotating graphs cost no more communication.

Topic:    What the paper claims: is the gain largest on sparse graphs? (C3, C5)
What:     the paper's five levels of sparsity x one, two or three rotating graphs x D-PSGD, MATCHA and AL-DSGD on each.
          D-PSGD and MATCHA rotate too, so that what the leaders add and what the rotation adds are told apart. A single
          38.5 % graph leaves workers isolated: those runs allow it, and MATCHA activates all matchings alike there.
          cpu: as ``convergence`` (CIFAR-10 cut to 6,000 images, 8 epochs). mid: D-PSGD and AL-DSGD on one and three
          graphs of 100 % and 38.5 %, all of CIFAR-10, three convolutions, 12 epochs, each at its own best rate on that
          level. paper: 200 epochs of all of it.
Alone:    one worker with all the images reaches 63.3 % (mid, three convolutions, 12 epochs; ``alone``).
Command:  python -m experiments.sparsity --data DIR
Hardware: one CPU core; 300 runs of about 13 s each, 65 minutes (60 of them are shared with other experiments). mid:
          40 runs of about 2 minutes.
Expect:   where the paper is right, a gain that grows from 100 % to 38.5 %, at equal bytes for one, two, three graphs.
"""

from collections.abc import Mapping
from pathlib import Path

import numpy as np

from aldsgd.graphs import parse_set
from aldsgd.graphs.paper import PAPER
from aldsgd.support.errors import amount
from aldsgd.support.statistics import over_seeds, paired_by_seed
from experiments.report.captions import caption, words
from experiments.report.cells import UNKNOWN, Cell, Table, Unit, mean_only
from experiments.report.claims import Claim, Measure
from experiments.report.primary_comparisons import ONE, gain_of_leaders
from experiments.report.runs import LED, REFERENCE, Experiment, Runs, mean_by_seed
from experiments.running.configuration import RunConfig
from experiments.running.script import script
from experiments.shared.rates import own_rate
from experiments.shared.scales import CIFAR10, LEVELS, MID_CNN, MID_SEEDS, Entry, method

SEEDS = MID_SEEDS

COMPARED = ("D-PSGD", "MATCHA", "AL-DSGD on D-PSGD", "AL-DSGD on MATCHA")


def cell(base: RunConfig, label: str, level: str, graphs: int) -> RunConfig:
    """One method at one level with this many graphs; only a set on which workers cannot agree is let through."""
    alone = level == "38.5" and graphs == 1
    return method(base, label).but(graph=f"paper:{level}", graphs=graphs, disconnected=alone)


def of_graphs(label: str, graphs: int) -> str:
    """What ``experiments.own_rates`` calls a method on so many graphs."""
    return {"AL-DSGD on D-PSGD": "AL-DSGD, three graphs"}.get(label, f"{label}, three graphs") if graphs == 3 else label


def configurations(preset: str, seed: int) -> list[Entry]:
    """Every cell, labelled "MATCHA, 2 graphs, 69.2 %"; in preset mid the densest and the sparsest, D-PSGD and AL-DSGD,
    each at its own rate there."""
    if preset == "mid":
        base = MID_CNN.but(seed=seed)
        return [
            (
                f"{label}, {amount(graphs, 'graph')}, {level} %",
                cell(base, label, level, graphs).but(lr=own_rate(f"cnn, {level} %", of_graphs(label, graphs))),
                level,
            )
            for level in ("100", "38.5")
            for graphs in (1, 3)
            for label in ("D-PSGD", "AL-DSGD on D-PSGD")
        ]
    base = CIFAR10[preset].but(seed=seed)
    return [
        (f"{label}, {amount(graphs, 'graph')}, {level} %", cell(base, label, level, graphs))
        for level in LEVELS
        for graphs in (1, 2, 3)
        for label in COMPARED
    ]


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
        "Accuracy of the worst worker. Leaders: AL-DSGD less its core on the same graphs; rotation: D-PSGD less D-PSGD "
        "on one graph; both: AL-DSGD less D-PSGD on one graph."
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
                shown=f"{met[0]:.2f} neighbours a worker with one graph, {met[1]:.2f} with three, bytes {more:+z.2f} % "
                f"({len(seeds)} seeds)",
                counted=met[1] > met[0] and more < 0.5,
            )
        )  # fmt: skip
    return measures


def pairs(graph: str, graphs: int) -> set:
    """Pairs of workers that exchange at some time."""
    return {edge for one in parse_set(graph, graphs) for edge in one.edges}


PAPER_CLAIMS = (
    Claim("C3", "The gain is largest in sparse topologies and small in dense ones.", "public summary", "sparsity",
          sparse_gain, "what leaders add to the worst worker on the same three graphs, sparse ones minus the densest"),
    Claim("C5", "Dynamic graphs reach more neighbours without more communication.", "abstract", "sparsity", neighbours,
          "how many different neighbours a worker has with one graph, and with three, and the bytes sent; counted, not "
          "sampled"),
)  # fmt: skip


if __name__ == "__main__":
    script(__file__, __doc__, configurations, SEEDS, table=table)
