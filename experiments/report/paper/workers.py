"""How the paper's tables are arranged, and the table of every worker's final accuracy.

A table has a block for each comparison, and a row for each method. Its numbers come from ``aldsgd/logs.py``.
"""

from collections.abc import Mapping, Sequence
from typing import Any

import pandas as pd

from aldsgd.logs import GAINS, METHOD, with_gains, with_workers
from aldsgd.tables.cells import WORKER_COLUMNS, Table
from aldsgd.tables.means import ACCURACY, GAIN, Column, Line, describe_seeds, mean_lines, table_of_lines
from aldsgd.tables.setting import block_names, describe_comparisons, describe_setting, listed, span

FINAL_COLUMNS = {"mean": ACCURACY, "worst": ACCURACY, **dict.fromkeys(GAINS, GAIN)}
WORKERS = f"Final test accuracy (%): the mean over workers, and the worst worker of each run. {WORKER_COLUMNS}"
OVER_BASE = "Gains are in points over the base algorithm in the same block."


def worker_columns(runs: pd.DataFrame) -> dict[str, Column]:
    """Return the columns of the single workers, and then ``FINAL_COLUMNS``."""
    return {name: ACCURACY for name in runs if name.isdecimal()} | FINAL_COLUMNS


def method_lines(runs: pd.DataFrame, columns: Mapping[str, Column], *keys: str, with_seeds: bool = False) -> list[Line]:
    """Return the means over seeds, in blocks that a column ``block`` may name. ``keys`` are further columns of text."""
    if runs.empty:
        return []
    letters = runs["graphs"].map(lambda count: ", ".join("ABC"[: int(count)]) or "none", na_action="ignore")
    runs = runs.assign(block=runs.get("block", block_names), graphs=letters)
    return mean_lines(runs, columns, ["method", "graphs", *keys], with_seeds=with_seeds)


def apart_lines(runs: pd.DataFrame, columns: Mapping[str, Column]) -> list[Line]:
    """Return the block of the runs that may not be pooled with seed 0, if there are any."""
    if (apart := runs[runs["apart"]]).empty:
        return []
    names = apart[["method", "baseline"]].map(lambda name: name and f"{name}, further seeds")
    apart = with_gains(apart.assign(**names)).assign(block="GPU runs that differ from seed 0")
    return method_lines(apart, columns, with_seeds=True)


def paper_table(name: str, log: pd.DataFrame, lines: Sequence[Line], subject: str, *notes: str, **fields: Any) -> Table:
    """Return a table with a title such as "Convergence: small ResNet, 20 epochs", and a caption that stands alone."""
    title = f"{name}: {listed(log['model'].unique())}, {span(log['epochs'].unique(), 'epoch')}"
    sentences = subject, describe_setting(log), describe_seeds(log, METHOD), describe_comparisons(log), *notes
    return table_of_lines(" ".join(filter(None, sentences)), lines, title=title, **fields)


def workers_table(log: pd.DataFrame) -> Table:
    """Return the final accuracy of each worker, their mean and the worst, and the gains over the baseline."""
    runs = with_gains(with_workers(log))
    return paper_table("Final accuracy", log, method_lines(runs, worker_columns(runs)), WORKERS, OVER_BASE)
