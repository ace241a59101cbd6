"""The sentences of a caption on the setting of any runs, and on what else a difference between runs includes."""

import pandas as pd

from aldsgd.records.runs import Run
from aldsgd.support.errors import plain
from aldsgd.tables.setting import describe_setting, listed
from aldsgd.tables.words import describe_split
from experiments.running.arithmetic import differences

#: Where the size of that rounding is measured: the table ``engine_accuracy``.
KNOWN_ROUNDING = (
    "Rounding alone can move a worker's accuracy in one run by more than a point; docs/running.md has the measurement."
)
#: A caption describes at most this many settings, and names at most this many methods for each.
MOST_DESCRIBED = 4


def describe_conditions(log: pd.DataFrame) -> str:
    """Return the setting of a full log, whose runs may have any split."""
    return f"{describe_setting(log)} Data: {describe_split(run.config for run in log.drop_duplicates('key')['run'])}."


def _describe_method(log: pd.DataFrame) -> str:
    run = log["run"].iloc[0]
    setting = run.meta.get("about") or describe_setting(log)
    if not run.on_curve.all():
        setting += f" The test curves use {run.config['interim_images']:,} samples, and the last epoch uses all."
    return setting


def describe_each_setting(log: pd.DataFrame) -> str:
    """Return the settings of methods that may have nothing in common. LaTeX cannot set a caption of any length."""
    by_setting: dict[str, list[str]] = {}
    for method, own in log.groupby("method", sort=False):
        by_setting.setdefault(_describe_method(own), []).append(plain(str(method))[:80])
    if len(by_setting) == 1:
        return next(iter(by_setting))
    sentences = []
    for setting, names in list(by_setting.items())[:MOST_DESCRIBED]:
        more = f" and {len(names) - MOST_DESCRIBED} more" * (len(names) > MOST_DESCRIBED)
        sentences.append(f"{'; '.join(names[:MOST_DESCRIBED])}{more}: {setting}")
    return " ".join(sentences) + " The other runs have other settings." * (len(by_setting) > MOST_DESCRIBED)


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
