"""Temporary: the rows of the main result, for the last users of ``Results``."""

from experiments.report.paper.full_size import AL_DSGD, BASELINE, CONTROL, EVERY_EDGE
from experiments.shared.trials import AUTHORS
from experiments.study.results import Results, Row


def preregistered_rows(results: Results) -> dict[str, Row]:
    """Return the baseline, AL-DSGD and the control, as far as the results have these rows."""
    rows = {label: results.find(label, AUTHORS) for label in (BASELINE, AL_DSGD, CONTROL)}
    return {label: row for label, row in rows.items() if row is not None}


def headline_rows(results: Results) -> list[Row]:
    """Return the baseline, AL-DSGD and the control, followed by the corrected baseline if it is recorded."""
    rows, corrected = list(preregistered_rows(results).values()), results.find(EVERY_EDGE, AUTHORS)
    return [*rows, corrected] if corrected and corrected.runs else rows
