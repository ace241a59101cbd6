"""Extends ``sparsity`` with one, two and three graphs, with the bytes that each method sends.

This tests claim C5. Preset mid uses the small CNN at two levels, with tuned learning rates.
"""

from itertools import product

import pandas as pd

from aldsgd.tables.cells import UNKNOWN, Cell, Table
from aldsgd.tables.means import Column, Line, table_of_lines
from aldsgd.tables.setting import describe_setting, level_name
from experiments.report.evaluations import JUDGED_GAIN, PERCENT, cell_of, difference, interval_of, select, values
from experiments.report.study_table import describe_values, study_runs, title_of
from experiments.settings import CIFAR10, LEVELS, MID_SEEDS
from experiments.shared.rates import own_rate
from experiments.shared.scales import CONTROL, DPSGD, MID_CNN, ONE, THREE, Entry
from experiments.shared.setups.paper import on_level

SEEDS = MID_SEEDS
COMPARED = ("D-PSGD", "MATCHA", "AL-DSGD on D-PSGD", "AL-DSGD on MATCHA")


def configurations(preset: str, seed: int) -> list[Entry]:
    """Return the runs, labelled like "MATCHA, 2 graphs, 69.2 %"."""
    if preset != "mid":
        base = CIFAR10[preset].but(seed=seed)
        return [on_level(base, name, level, graphs) for level, graphs, name in product(LEVELS, (1, 2, 3), COMPARED)]
    variants = {(DPSGD, 1): DPSGD, (ONE, 1): ONE, (DPSGD, 3): CONTROL, (ONE, 3): THREE}
    return [
        (*on_level(MID_CNN.but(seed=seed, lr=own_rate(f"cnn, {level} %", variant)), name, level, graphs), level)
        for level in ("100", "38.5")
        for (name, graphs), variant in variants.items()
    ]


def table(log: pd.DataFrame) -> Table:
    """Return a line for each level and number of graphs, which separates the effects of leaders and of rotation."""

    def gain(ours: pd.DataFrame, theirs: pd.DataFrame) -> Cell:
        return cell_of(None if ours is theirs else difference(ours, theirs, "worst"), JUDGED_GAIN, missing="")

    runs, lines = study_runs(log), list[Line]()
    families = [family for family in COMPARED if runs["family"].eq(family).any()]
    for graph, num_graphs in product(runs["graph"].unique(), sorted(runs["graphs"].unique())):
        own = {family: select(runs, graph=graph, graphs=num_graphs, family=family) for family in COMPARED}
        one_graph = own[DPSGD] if num_graphs == 1 else select(runs, graph=graph, graphs=1, family=DPSGD)
        line: Line = {"level": level_name(graph), "graphs": Cell(int(num_graphs))}
        line |= {
            family: cell_of(interval_of(values(own[family], "worst")), PERCENT, missing=UNKNOWN) for family in families
        }
        for base in (base for base in (DPSGD, "MATCHA") if f"AL-DSGD on {base}" in families):
            line[f"leaders, on {base}"] = gain(own[f"AL-DSGD on {base}"], own[base])
        line |= {"rotation alone": gain(own[DPSGD], one_graph), "both": gain(own[ONE], one_graph)}
        for heading, family in {"D-PSGD's MB": DPSGD, "AL-DSGD's MB": ONE}.items():
            line[heading] = Column(digits=None).of(own[family]["megabytes"].mask(own[family]["diverged"]))
        lines.append(line)
    note = (
        "Accuracy of the worst worker. Leaders: AL-DSGD minus its base algorithm on the same graphs. Rotation "
        "alone: D-PSGD minus D-PSGD on one graph. Both: AL-DSGD minus D-PSGD on one graph."
    )
    caption = f"{describe_setting(log)} {note} {describe_values(runs)}"
    plotted = DPSGD, "leaders, on D-PSGD", "rotation alone"
    return table_of_lines(caption, lines, title=title_of(log), plotted=plotted, concise=False)
