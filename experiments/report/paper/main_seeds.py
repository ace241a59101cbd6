"""Temporary: the pre-registered split by device, for the last users of ``Results``."""

from dataclasses import replace

from experiments.report.paper.full_size import FURTHER_SEEDS  # noqa: F401
from experiments.study.log import keys_apart
from experiments.study.results import Results


def pooled(results: Results) -> Results:
    apart = keys_apart([results.folder])
    rows = [replace(row, runs={s: run for s, run in row.runs.items() if run.key not in apart}) for row in results.rows]
    return replace(results, rows=rows)
