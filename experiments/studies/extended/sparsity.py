"""Extends ``sparsity`` with one, two and three graphs, with the bytes that each method sends.

This tests claim C5. Preset mid uses the small CNN at two levels, with tuned learning rates.
"""

from itertools import product

from aldsgd.support.errors import amount
from aldsgd.tables.cells import UNKNOWN, Cell, Table, mean_only
from experiments.report.captions import caption, title_of, words
from experiments.report.runs import LED, REFERENCE, require_runs
from experiments.shared.rates import own_rate
from experiments.shared.scales import CIFAR10, LEVELS, MID_CNN, MID_SEEDS, Entry
from experiments.shared.setups.paper import cell, of_graphs
from experiments.study.results import Results

SEEDS = MID_SEEDS
COMPARED = ("D-PSGD", "MATCHA", "AL-DSGD on D-PSGD", "AL-DSGD on MATCHA")


def configurations(preset: str, seed: int) -> list[Entry]:
    """Return the runs, labelled like "MATCHA, 2 graphs, 69.2 %"."""
    entries: list[Entry] = []
    if preset == "mid":
        for level, num_graphs, name in product(("100", "38.5"), (1, 3), ("D-PSGD", "AL-DSGD on D-PSGD")):
            base = MID_CNN.but(seed=seed, lr=own_rate(f"cnn, {level} %", of_graphs(name, num_graphs)))
            entries.append(
                (f"{name}, {amount(num_graphs, 'graph')}, {level} %", cell(base, name, level, num_graphs), level)
            )
    else:
        base = CIFAR10[preset].but(seed=seed)
        for level, num_graphs, name in product(LEVELS, (1, 2, 3), COMPARED):
            entries.append((f"{name}, {amount(num_graphs, 'graph')}, {level} %", cell(base, name, level, num_graphs)))
    return entries


def table(results: Results) -> Table:
    """Return a line for each level and number of graphs, which separates the effects of leaders and of rotation."""
    require_runs(results)
    unit, rows = results.unit, []
    families = [family for family in COMPARED if results.select(family=family)]
    for graph, num_graphs in product(results.field("graph"), sorted(results.field("graphs"))):
        runs = {family: results.select(graph=graph, graphs=num_graphs, family=family) for family in COMPARED}
        one_graph = results.select(graph=graph, graphs=1, family=REFERENCE)
        rows.append(
            {
                "level": f"{graph.removeprefix('paper:')} %",
                "graphs": Cell(num_graphs),
                **{family: unit.show(runs[family].interval("worst"), UNKNOWN) for family in families},
                **{
                    f"leaders, on {base}": unit.gain(runs[f"AL-DSGD on {base}"].less(runs[base], "worst"))
                    for base in ("D-PSGD", "MATCHA")
                    if f"AL-DSGD on {base}" in families
                },
                "rotation alone": unit.gain(runs[REFERENCE].less(one_graph, "worst")),
                "both": unit.gain(runs[LED].less(one_graph, "worst")),
                "D-PSGD's MB": mean_only(runs[REFERENCE].interval("megabytes")),
                "AL-DSGD's MB": mean_only(runs[LED].interval("megabytes")),
            }
        )
    note = (
        "Accuracy of the worst worker. Leaders: AL-DSGD minus its base algorithm on the same graphs. Rotation "
        "alone: D-PSGD minus D-PSGD on one graph. Both: AL-DSGD minus D-PSGD on one graph."
    )
    titles = {"gain of leaders": "leaders, on D-PSGD", "gain of rotation": "rotation alone"}
    return Table.of(
        caption(results, note, words(unit)), rows, titles, title=title_of(results), plotted=(REFERENCE, *titles)
    )
