"""The table `sparsity`, and the measures of claims C3 and C5."""

from pathlib import Path

from experiments.report.captions import caption, words
from experiments.report.cells import UNKNOWN, Cell, Table, Unit, mean_only
from experiments.report.runs import LED, REFERENCE, Experiment, Runs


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
