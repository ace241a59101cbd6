"""What each part of AL-DSGD adds to the final accuracy."""

from aldsgd.records.listings import MissingRuns
from aldsgd.tables.cells import Cell, Label, Table
from experiments.report.paper import wording
from experiments.report.paper.workers import gain_cells, result_cells
from experiments.shared.trials import AUTHORS, EQUAL_TERMS, EQUAL_TERMS_ONE_GRAPH, is_variant
from experiments.study.results import Results, Row

#: Column title -> the coefficients for the lowest-loss leader and for the highest-degree leader.
COEFFICIENT_COLUMNS = {"weights": ("c1", "c2"), "forces": ("p1", "p2")}
ABLATION_QUESTION = "Which part of AL-DSGD matters?"


def name_block(name: str) -> str:
    """Reword the name of the first block, whose single parts of AL-DSGD are our runs and not the authors'."""
    return name.replace(wording.capitalized(AUTHORS), "Added to the authors' D-PSGD")


def coefficient_cells(row: Row) -> dict[str, Cell | str]:
    has_leaders, record = row.config.method == "aldsgd" or is_variant(row.config), row.config.record()
    return {
        title: ", ".join(f"{record[name]:g}" for name in names if record[name] is not None) if has_leaders else ""
        for title, names in COEFFICIENT_COLUMNS.items()
    }


def rotation_pairs(results: Results) -> list[tuple[Row, Row]]:
    """Return (with rotation, without) for each method that was trained both ways on equal terms."""
    fixed_rows = [row for row in results.rows if row.trial.comparison == EQUAL_TERMS_ONE_GRAPH]
    pairs = [(results.find(fixed.label, EQUAL_TERMS), fixed) for fixed in fixed_rows]
    return [(rotating, fixed) for rotating, fixed in pairs if rotating is not None]


def describe_parts(results: Results) -> str:
    """Return what rotation and the leaders change at preset mid. Raises MissingRuns if either is not recorded."""
    rows = [results.find("rotation only", AUTHORS), results.find("AL-DSGD", EQUAL_TERMS)]
    rotation, leaders = (results.gain(row, "worst") if row else None for row in rows)
    if rotation is None or leaders is None:
        raise MissingRuns("the ablation is not recorded at preset mid")
    return (
        f"With the small ResNet, adding rotation to the authors' D-PSGD changes the worst worker's accuracy by "
        f"{wording.difference(rotation)} points, and adding the leaders to a D-PSGD that connects all workers changes "
        f"it by {wording.difference(leaders)}."
    )


def ablation_answer(results: Results) -> list[str]:
    try:
        return [f"{ABLATION_QUESTION} {describe_parts(results)}"]
    except MissingRuns:
        return []


def ablation_table(results: Results) -> Table:
    results = results.without_missing_rows()
    lines: list[wording.Line] = []

    def line_of(row: Row) -> wording.Line:
        return wording.row_head(row) | coefficient_cells(row) | result_cells(results, row)

    for rows in results.groups:
        block = wording.block(results, rows, wording.with_pairs(results, rows, line_of))
        heading = str(block[0]["method"])
        lines += [{"method": Label(heading, name_block(heading))}, *block[1:]]
    if pairs := rotation_pairs(results):
        lines.append(wording.heading("Rotation on equal terms: three graphs minus graph A"))
    for rotating, fixed in pairs:
        lines.append({"method": wording.row_label(rotating), **gain_cells(rotating, fixed)})
    subject = "Final test accuracy (%) of the mean and the worst worker with single parts of AL-DSGD switched on."
    notes = (
        "Gains are in points over the first row of the block. "
        "Any pair of coefficients begins with the lowest-loss leader's. An isolated worker has no leader."
    )
    table = wording.study_table("Ablation", results, lines, subject, notes)
    return table._replace(secondary=list(COEFFICIENT_COLUMNS))
