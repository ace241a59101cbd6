"""The table of a learning-rate search, and the rule that picks its best run."""

import pandas as pd

from aldsgd.tables.cells import Table
from aldsgd.tables.curves import Quantity
from aldsgd.tables.paired import Measure, paired_table
from aldsgd.tables.setting import describe_setting
from experiments.report.study_table import study_runs, title_of
from experiments.shared.rates import LONGER


def best_rows(runs: pd.DataFrame, by: list[str]) -> pd.DataFrame:
    """Return the first run of each group's row with the best mean worker. A diverged run counts as an accuracy of 0."""
    score = runs["mean"].fillna(0).groupby(runs["method"]).transform("mean")
    return runs.loc[score.groupby([runs[name] for name in by], sort=False).idxmax()]


def chosen(log: pd.DataFrame) -> dict[tuple[str, str], str]:
    """Return (condition or dataset, method) -> the label with the best mean worker.

    If the best learning rates were tried again at full length, only those runs count.
    """
    runs = study_runs(log)
    runs["place"] = runs["comparison"].where(runs["comparison"] != "", runs["dataset_id"])
    best = best_rows(runs, ["place", "variant"]).set_index(["place", "variant"])["label"].to_dict()
    return {
        (place, variant): label for (place, variant), label in best.items() if (place + LONGER, variant) not in best
    }


def table(log: pd.DataFrame) -> Table:
    """Return every method at every learning rate, with the best of each marked."""
    runs = study_runs(log)
    is_chosen = runs["label"].isin(chosen(log).values())
    runs = runs.assign(configuration=runs["method"], chosen=is_chosen.map({True: "chosen", False: ""}))
    measures = [
        Measure("mean worker", lambda runs: 100 * runs["mean"], form="{:.2f}"),
        Measure("chosen", "chosen", form="{}"),
    ]
    caption = f"{describe_setting(log)} The values are the final {Quantity.of(runs['run']).label}."
    return paired_table(runs, measures, caption, ["configuration"], title=title_of(log), concise=False)
