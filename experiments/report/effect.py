"""The table of a sweep's log: each affected row at each value, and its difference from the default."""

import pandas as pd

from aldsgd.tables.cells import Table
from aldsgd.tables.curves import Quantity, one_row_per_run
from aldsgd.tables.means import ACCURACY, GAIN, describe_seeds
from aldsgd.tables.paired import Measure, paired_table
from aldsgd.tables.setting import describe_comparisons, listed
from aldsgd.tables.words import symbol
from experiments.report.conditions import describe_conditions, paired_runs, rounding_note
from experiments.study.sweep import CODE, value_text

WORKERS = ("mean", "worst")


def effect_name(stem: str, log: pd.DataFrame) -> str:
    """Return the name of a sweep's files, given that of its command's."""
    return f"{stem}_edit_effect" if list(log["values"].iloc[0]) == [CODE] else f"{stem}_effect"


def describe_sweep(log: pd.DataFrame) -> str:
    """Return the sentences that the captions of the table and the figure share."""
    runs = one_row_per_run(log)
    shown, borrowed = runs[~runs["hidden"]], runs[runs["borrowed"]]
    names = borrowed["name"].where(borrowed["hidden"], borrowed["setting"]).unique()
    of_gains = rounding_note(paired_runs(runs), "gains")
    sentences = [
        runs["note"].iloc[0],
        describe_conditions(log),
        describe_seeds(shown, ["method"]),
        describe_comparisons(runs),
        f"The project's recorded runs are used for {listed(names)}." if len(names) else "",
        rounding_note(paired_runs(shown, "default")) or of_gains,
    ]
    return " ".join(filter(None, sentences))


def effect_table(log: pd.DataFrame) -> Table:
    """Return one block for each affected row, with one line for each value."""
    runs = one_row_per_run(log)
    quantity, first = Quantity.of(runs["run"]), runs.iloc[0]
    level, difference = (ACCURACY, GAIN) if quantity.scale == 100 else (None, None)
    measures = [Measure("runs", lambda runs: runs["borrowed"].map({True: "project's runs", False: ""}), form="{}")]
    for worker in WORKERS:
        value = quantity.columns[worker]
        measures.append(Measure(worker, value, form=level))
        measures.append(Measure(f"{worker} minus {first['reference']}", value, "default", difference))
    measures += [Measure(f"gain, {worker}", quantity.columns[worker], "baseline", difference) for worker in WORKERS]

    # A setting may have the name of a column of the log.
    keys = {f"value of {name}": [value_text(own[name]) for own in runs["values"]] for name in first["values"]}
    has_gains = (runs["baseline"] != "").any()
    caption = f"Final {quantity.label} of the mean and the worst worker. Differences are paired by seed. "
    caption += "A gain is over the base algorithm with the same settings. " * int(has_gains) + describe_sweep(log)
    table = paired_table(runs.assign(block=runs["series"], **keys), measures, caption, list(keys), title=first["title"])
    rows = table.rows.rename(columns=dict(zip(keys, map(symbol, first["values"]), strict=True)))
    # One column of a page has room for only one of the gains.
    return table._replace(rows=rows, secondary=[name for name in rows if name == "gain, mean"])
