"""Final accuracy against the total degree of the communication graph."""

from aldsgd.graphs import parse
from aldsgd.tables.cells import Label, Table
from experiments.report.paper import wording
from experiments.report.paper.main_seeds import pooled
from experiments.running.configuration import RunConfig
from experiments.study.results import Results, Row

#: The authors name a level by its total degree as a percentage of this one.
FULL_DEGREE = 13
DEGREE_NOTE = "AL-DSGD rotates three graphs, unless its row says otherwise. The percentages are the authors' names."
#: The row of preset paper with the two rotating graphs of the authors' command.
TWO_GRAPHS = "AL-DSGD on D-PSGD, two graphs"


def num_edges(config: RunConfig) -> int:
    return len(parse(config.graph, config.workers).edges)


def series(results: Results) -> dict[str, dict[str, list[Row]]]:
    """Return comparison -> method -> its rows from the densest graph to the sparsest."""
    comparisons: dict[str, dict[str, list[Row]]] = {}
    for row in results.rows:
        comparisons.setdefault(row.trial.comparison, {}).setdefault(row.label, []).append(row)
    return comparisons


def degree_name(config: RunConfig) -> str:
    """Return the CSV column of a sparsity level, such as "degree 7 (53.8 %)". Tables show the number of edges."""
    if not config.graph.startswith("paper:"):
        return wording.level_of(config)
    percent = float(config.graph.split(":")[1].removesuffix("%"))
    return f"degree {round(FULL_DEGREE * percent / 100)} ({wording.level_of(config)})"


def sparsity_table(results: Results) -> Table:
    results = pooled(results).without_missing_rows()
    levels = {degree_name(row.config): row.config for row in results.rows}
    blank = dict.fromkeys(levels, "")  # keeps the levels in order if some runs are missing
    lines: list[wording.Line] = []
    for name in ("worst", "mean"):
        for comparison, methods in series(results).items():
            lines.append(wording.heading(f"{name.capitalize()} worker, {comparison}"))
            for rows in methods.values():
                cells = {degree_name(row.config): wording.estimate(row.interval(name), spread=True) for row in rows}
                lines.append({"method": wording.row_label(rows[0]), **blank, **cells})
                if baselines := [baseline for row in rows if (baseline := results.baseline_of(row))]:
                    compared = [row for row in rows if results.baseline_of(row)]
                    gains = {degree_name(row.config): wording.difference(results.gain(row, name)) for row in compared}
                    over = wording.row_label(baselines[0])
                    lines.append({"method": Label(f"gain over {over}", f"gain over {over.shown}"), **gains})
                if pairs := [pair for row in rows if (pair := wording.against_original(results, row))]:
                    gains = {degree_name(row.config): wording.difference(results.gain(row, name)) for row in pairs}
                    lines.append({"method": wording.pair_label(pairs[0]), **gains})
    subject = "Test accuracy (%) after the last epoch, by the number of edges per graph."
    shown = {title: f"{num_edges(config)} edges ({wording.level_of(config)})" for title, config in levels.items()}
    return wording.study_table("Sparsity", results, lines, subject, "Gains are in points.", DEGREE_NOTE, shown=shown)
