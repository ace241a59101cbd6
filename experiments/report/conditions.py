"""The sentences of a caption on how the data is split, and on what else a difference between runs includes."""

import pandas as pd

from aldsgd.records.runs import Run
from aldsgd.tables.setting import describe_setting, listed
from aldsgd.tables.words import describe_split
from experiments.running.arithmetic import differences

#: Where the size of that rounding is measured: the table ``engine_accuracy``.
KNOWN_ROUNDING = (
    "Rounding alone can move a worker's accuracy in one run by more than a point; docs/running.md has the measurement."
)


def describe_conditions(log: pd.DataFrame) -> str:
    """Return the setting of a full log, whose runs may have any split."""
    return f"{describe_setting(log)} Data: {describe_split(run.config for run in log.drop_duplicates('key')['run'])}."


def paired_runs(runs: pd.DataFrame, over: str = "baseline") -> list[tuple[Run, Run]]:
    """Return each run with the other run that is subtracted from it."""
    partners = runs[["method", "seed", "run"]].set_axis([over, "seed", "partner"], axis=1)
    pairs = runs[runs[over] != runs["method"]].merge(partners, on=[over, "seed"])
    return list(zip(pairs["run"], pairs["partner"], strict=True))


def rounding_note(pairs: list[tuple[Run, Run]], subject: str = "differences") -> str:
    """Return the sentences for paired differences that are not due to their cause alone, or nothing if they are."""
    if not (causes := differences(pairs)):
        return ""
    return f"The {subject} include rounding, since the paired runs differ in the {listed(causes)}. {KNOWN_ROUNDING}"
