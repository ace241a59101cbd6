"""A user's reruns beside the project's recorded runs, with the scatter that the project's seeds show."""

import math
from collections.abc import Iterable
from pathlib import Path

import pandas as pd

from aldsgd.logs import t_interval
from aldsgd.records.runs import Run
from aldsgd.records.same_data import data_conflict
from aldsgd.tables.cells import Table
from aldsgd.tables.curves import Quantity
from aldsgd.tables.paired import Measure, paired_table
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
    wanted = pd.DataFrame(planned, columns=["method", "seed", "config"])
    wanted = wanted[~wanted["config"].map(lambda config: config.key).duplicated()]  # several rows may share a run
    all_ours = find_runs([*wanted["config"]], [recorded])
    if (runs := wanted.assign(run=find_runs([*wanted["config"]], [folder]), ours=all_ours).dropna()).empty:
        return None
    quantity, seeds = Quantity.of(runs["run"]), sorted({*_RECORDED_SEEDS, *runs["seed"]})

    def worst(run: Run) -> float:
        return math.nan if run.has_diverged[-1] else quantity.scale * run.final[quantity.columns["worst"]]

    runs = runs.assign(yours=runs["run"].map(worst), recorded=runs["ours"].map(worst))
    rows = {}
    for method, own in runs.groupby("method"):
        found = find_runs([own["config"].iloc[0].but(seed=seed) for seed in seeds], [recorded])
        ours = pd.Series([worst(run) for run in found if run])
        difference, bound = (own["yours"] - own["recorded"]).mean(skipna=False), scatter(ours, len(own))
        verdict = "not measured" if len(ours) < 2 else "yes" if abs(difference) <= bound else "NO"
        verdict = "diverged" if math.isnan(difference) or ours.hasnans else verdict
        rows[method] = {"difference": difference, "scatter": bound, "within it": verdict}
        # Our early records have no hash of their data, so our other runs of the experiment stand in for them.
        if data_conflict([*filter(None, all_ours), *own["run"]]):
            rows[method] = {"within it": "other data"}
    runs = runs.assign(diverged=runs["yours"].isna()).join(pd.DataFrame.from_dict(rows, orient="index"), on="method")
    forms = {"yours": "{:.2f}", "recorded": "{:.2f}", "difference": "{:+z.2f}", "scatter": "±{:.2f}", "within it": "{}"}
    caption = _CAPTION.format(metric=quantity.label) + _OTHER_DATA * int(runs["within it"].eq("other data").any())
    measures = [Measure(name, name, form=form) for name, form in forms.items()]
    return paired_table(runs, measures, caption, with_seeds=True, title="Your rerun beside our record")
