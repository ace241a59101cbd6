"""A user's reruns beside the project's recorded runs, with the scatter that the project's seeds show."""

import math
from collections.abc import Iterable
from pathlib import Path

import pandas as pd

from aldsgd.logs import t_interval
from aldsgd.records.same_data import data_conflict
from aldsgd.tables.cells import Table
from aldsgd.tables.curves import Quantity
from aldsgd.tables.paired import Measure, differences, paired_table
from experiments.running.configuration import Planned
from experiments.study.lookup import find_runs

#: The project's runs of a configuration are looked for among these seeds, and those of the user.
_RECORDED_SEEDS = range(10)
_CAPTION = (
    "The worst worker's final {metric}, averaged over the seeds that you and we both have. Another machine or engine "
    "rounds differently, which changes the course of a run. The scatter is the 95 % range of the difference if each of "
    "your runs had another seed. It is estimated from all our seeds of the configuration, and needs at least two."
)
_OTHER_DATA = (
    ' A row with "other data" is not compared: your copy of the dataset differs from ours in its content or its order.'
)


def scatter(values: pd.Series, num_pairs: int) -> float:
    """Return t s sqrt(2 / k), which bounds the difference of two means of k runs, from the interval t s / sqrt(n)."""
    return t_interval(values)[1] * math.sqrt(len(values)) * math.sqrt(2 / num_pairs)


def rerun_table(planned: Iterable[Planned], folder: Path | str, recorded: Path) -> Table | None:
    """Return a line for each configuration of which both folders have a run, or None if there is none."""
    entries: dict[str, Planned] = {}
    for label, seed, config in planned:
        entries.setdefault(config.key, (label, seed, config))  # a run that several rows share is shown once
    wanted = pd.DataFrame(entries.values(), columns=["method", "seed", "config"])
    all_ours = find_runs([*wanted["config"]], [recorded])
    yours = wanted.assign(run=find_runs([*wanted["config"]], [folder]), ours=all_ours).dropna()
    if yours.empty:
        return None
    seeds = pd.DataFrame({"seed": sorted({*_RECORDED_SEEDS, *yours["seed"]})})
    ours = yours.drop_duplicates("method")[["method", "config"]].merge(seeds, "cross")
    ours["run"] = find_runs([row.config.but(seed=row.seed) for row in ours.itertuples()], [recorded])
    ours = ours.dropna().assign(method=lambda ours: "recorded " + ours["method"], hidden=True, baseline="")
    yours = yours.assign(hidden=False, baseline="recorded " + yours["method"])

    runs, quantity = pd.concat([yours, ours], ignore_index=True), Quantity.of(yours["run"])
    runs["diverged"] = [run.has_diverged[-1] for run in runs["run"]]
    worst = runs["run"].map(lambda run: quantity.scale * run.final[quantity.columns["worst"]])
    runs["yours"] = worst.mask(runs["diverged"])
    pairs = differences(runs, "yours", "baseline")
    rows = {}
    for method, own in pairs.groupby("method"):
        theirs = runs[runs["method"] == own["baseline"].iloc[0]].set_index("seed")["yours"]
        # Our early records have no hash of their data, so our other runs of the experiment stand in for them.
        is_other = bool(data_conflict([*filter(None, all_ours), *own["run"]]))
        difference, bound = own["value"].mean(skipna=False), scatter(theirs, len(own))
        verdict = "not measured" if len(theirs) < 2 else "yes" if abs(difference) <= bound else "NO"
        verdict = "diverged" if math.isnan(difference) or theirs.hasnans else verdict
        rows[method] = {"recorded": theirs[own["seed"]].mean(skipna=False), "within it": "other data"}
        rows[method] |= {} if is_other else {"difference": difference, "scatter": bound, "within it": verdict}
    runs = runs.join(pd.DataFrame.from_dict(rows, orient="index"), on="method")
    forms = {"yours": "{:.2f}", "recorded": "{:.2f}", "difference": "{:+z.2f}", "scatter": "±{:.2f}", "within it": "{}"}
    caption = _CAPTION.format(metric=quantity.label) + _OTHER_DATA * int(runs["within it"].eq("other data").any())
    measures = [Measure(name, name, form=form) for name, form in forms.items()]
    return paired_table(runs, measures, caption, with_seeds=True, title="Your rerun beside our record")
