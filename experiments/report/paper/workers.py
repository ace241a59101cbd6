"""How the paper's tables are arranged, and the table of every worker's final accuracy.

A table has a block for each comparison, and a row for each method. Its numbers come from ``aldsgd/logs.py``.
"""

from collections.abc import Mapping, Sequence
from typing import Any

import pandas as pd

from aldsgd.logs import METHOD, RUN, final_values, last_epoch, mark_borrowed, paired_gains
from aldsgd.tables.cells import WORKER_COLUMNS, Table
from aldsgd.tables.means import ACCURACY, GAIN, Column, Line, describe_seeds, mean_lines, table_of_lines
from aldsgd.tables.setting import block_names, describe_comparisons, describe_setting, listed, span

#: The heading of a gain -> the column that it is a difference of.
GAINS = {"gain, mean": "mean", "gain, worst": "worst"}
FINAL_COLUMNS = {"mean": ACCURACY, "worst": ACCURACY, **dict.fromkeys(GAINS, GAIN)}
WORKERS = f"Final test accuracy (%): the mean over workers, and the worst worker of each run. {WORKER_COLUMNS}"
OVER_BASE = "Gains are in points over the base algorithm in the same block."


def differences(runs: pd.DataFrame, over: str, gains: Mapping[str, str] = GAINS) -> pd.DataFrame:
    """Return each run minus that of the method in the column ``over``, as rows of a table that have only gains."""
    pairs = paired_gains(runs, list(gains.values()), over)
    values = {heading: pairs[column] for heading, column in gains.items()}
    return pairs[[*RUN, "block", "core", "diverged"]].assign(baseline=pairs[over], only_gains=True, **values)


def variant_name(method: str, core: str) -> str:
    """Return the name of the row that has a user's variant minus AL-DSGD."""
    return f"{method.partition(' on ')[0]} minus AL-DSGD{', on MATCHA' * (core == 'matcha')}"


def with_gains(runs: pd.DataFrame, gains: Mapping[str, str] = GAINS) -> pd.DataFrame:
    """Add each run's block, and its gains over its baseline. A user's variant gets further rows, minus AL-DSGD."""
    letters = runs["graphs"].map(lambda count: ", ".join("ABC"[:count]) or "none")
    runs = mark_borrowed(runs).assign(block=block_names, graphs=letters)
    variants = differences(runs[runs["original"].ne(runs["baseline"]) | runs["original"].eq("")], "original", gains)
    variants["method"] = [*map(variant_name, variants["method"], variants["core"])]
    runs = runs.merge(differences(runs, "baseline", gains)[[*RUN, *gains]], "left", RUN)
    return pd.concat([runs, variants], ignore_index=True)


def with_workers(log: pd.DataFrame) -> tuple[pd.DataFrame, dict[str, Column]]:
    """Return the final accuracies of each run with those of its single workers, and the columns that show them."""
    workers = last_epoch(log).pivot(index=RUN, columns="worker", values="test_accuracy").rename(columns=str)
    return final_values(log).join(workers, on=RUN), dict.fromkeys(workers, ACCURACY) | FINAL_COLUMNS


def method_lines(runs: pd.DataFrame, columns: Mapping[str, Column], *keys: str, with_seeds: bool = False) -> list[Line]:
    """Return the blocks of a table, from the frame of ``with_gains``. ``keys`` are further columns of text."""
    return mean_lines(runs, columns, ["method", "graphs", *keys], with_seeds=with_seeds)


def paper_table(name: str, log: pd.DataFrame, lines: Sequence[Line], subject: str, *notes: str, **fields: Any) -> Table:
    """Return a table with a title such as "Convergence: small ResNet, 20 epochs", and a caption that stands alone."""
    title = f"{name}: {listed(log['model'].unique())}, {span(log['epochs'].unique(), 'epoch')}"
    sentences = subject, describe_setting(log), describe_seeds(log, METHOD), describe_comparisons(log), *notes
    return table_of_lines(" ".join(filter(None, sentences)), lines, title=title, **fields)


def workers_table(log: pd.DataFrame) -> Table:
    """Return the final accuracy of each worker, their mean and the worst, and the gains over the baseline."""
    runs, columns = with_workers(log)
    return paper_table("Final accuracy", log, method_lines(with_gains(runs), columns), WORKERS, OVER_BASE)
