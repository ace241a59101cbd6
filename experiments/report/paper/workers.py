"""The table of every worker's final accuracy, and the columns that the other tables share with it."""

from functools import partial

from aldsgd.records.runs import Run
from aldsgd.tables.cells import WORKER_COLUMNS, Cell, Table
from experiments.report.paper import wording
from experiments.study.results import Measure, Results, Row

SUBJECT = f"Final test accuracy (%): the mean over workers, and the worst worker of each run. {WORKER_COLUMNS}"
#: The accuracies that the paper's tables show, in percent and with its gain. Add "averaged" for the averaged model.
ACCURACIES = ("mean", "worst")


def one_worker(worker: int) -> Measure:
    """Return the measure of one worker's final test accuracy."""

    def accuracy(run: Run) -> float:
        return run.ends("test_accuracy")[worker]

    return accuracy


def gain_cells(row: Row, baseline: Row | None) -> dict[str, Cell | str]:
    """Return a row's gains over a baseline, which are blank if there is none."""
    return {f"gain, {name}": wording.difference(row.minus(baseline, name)) if baseline else "" for name in ACCURACIES}


def result_cells(results: Results, row: Row) -> dict[str, Cell | str]:
    """Return a row's final accuracies, and their gains over its baseline."""
    accuracies = {name: wording.estimate(row.interval(name)) for name in ACCURACIES}
    return accuracies | gain_cells(row, results.baseline_of(row))


def worker_line(results: Results, row: Row) -> wording.Line:
    """Return a line of the tables of ``final_accuracy``, ``main_result`` and ``baseline_audit``.

    A further column is one more entry, such as ``"consensus": mean_only(row.interval("consensus"))`` with ``mean_only``
    from ``aldsgd.tables.cells``. ``experiments.study.measures.VALUES`` has the names of the measures.
    """
    workers = {str(worker): wording.estimate(row.interval(one_worker(worker))) for worker in range(row.config.workers)}
    return {**wording.row_head(row), **workers, **result_cells(results, row)}


def workers_table(results: Results) -> Table:
    results = results.without_missing_rows()
    lines = wording.blocks(results, partial(worker_line, results))
    return wording.study_table("Final accuracy", results, lines, SUBJECT, wording.GAINS)
