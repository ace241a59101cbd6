"""What changed coefficients did: each affected row minus the same row with the default coefficients."""

from experiments.report.cells import Table
from experiments.report.paper import wording
from experiments.study.results import MEASURES, Results, Row

CAPTION = (
    "Effect of the change: final test accuracy (%) with the default and the changed coefficients, and changed minus "
    "default in percentage points, paired by seed. A ± gives the half-width of the 95 % interval."
)


def effect_line(changed: Row, default: Row) -> wording.Line:
    """Return the line of one method, from the seeds that both rows have."""
    seeds = sorted(changed.runs.keys() & default.runs.keys())
    changed, default = (Row(row.trial, seeds, {seed: row.runs[seed] for seed in seeds}) for row in (changed, default))
    line = wording.row_head(changed)
    for name, measure in MEASURES.items():
        line[f"{name}, default"] = wording.estimate(default.interval(measure))
        line[f"{name}, changed"] = wording.estimate(changed.interval(measure))
        line[f"{name}, effect"] = wording.difference(changed.minus(default, measure))
    return line


def effect_table(changed: Results, defaults: Results) -> Table | None:
    """Return the table of the rows that the change affects, or None if none shares a seed with its default."""
    default_rows = {(row.trial.group, row.label): row for row in defaults.rows}
    lines: list[wording.Line] = []
    for rows in changed.groups:
        pairs = [(row, default_rows[row.trial.group, row.label]) for row in rows]
        block = [
            effect_line(row, default)
            for row, default in pairs
            if row.config.key != default.config.key and row.runs.keys() & default.runs.keys()
        ]
        if block:
            lines += [wording.heading(wording.group_name(changed, rows[0])), *block]
    return wording.make_table(CAPTION, lines) if lines else None
