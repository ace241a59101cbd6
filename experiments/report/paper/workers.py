"""The table of every worker's final accuracy, for ``final_accuracy`` and ``baseline_audit``."""

from aldsgd.records.runs import Run
from experiments.report.cells import Cell, Table
from experiments.report.paper import wording
from experiments.study.results import MEASURES, Measure, Results, Row

SUBJECT = "Test accuracy (%) of workers 0 to 7 after the last epoch, their mean, and the worst worker of each run."


def one_worker(worker: int) -> Measure:
    """Return the measure of one worker's final test accuracy."""

    def accuracy(run: Run) -> float:
        return run.ends("test_accuracy")[worker]

    return accuracy


def gain_cells(results: Results, row: Row) -> dict[str, Cell | str]:
    """Return the gains of the mean and the worst worker over the row's baseline; blank for a baseline itself."""
    compared = results.baseline_of(row) is not None
    return {
        f"gain, {name}": wording.difference(results.gain(row, measure)) if compared else ""
        for name, measure in MEASURES.items()
    }


def worker_line(results: Results, row: Row) -> wording.Line:
    workers = {str(worker): wording.estimate(row.interval(one_worker(worker))) for worker in range(row.config.workers)}
    summary = {name: wording.estimate(row.interval(measure)) for name, measure in MEASURES.items()}
    return {**wording.row_head(row), **workers, **summary, **gain_cells(results, row)}


def workers_table(results: Results) -> Table:
    results = results.without_missing_rows()
    lines = []
    for rows in results.groups:
        lines += wording.block(results, rows, [worker_line(results, row) for row in rows])
    return wording.make_table(
        wording.caption(results, SUBJECT, wording.GAINS), lines, title=wording.title("Final accuracy", results)
    )
