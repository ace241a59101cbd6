"""Speed and bytes of the runs with the paper's network (claims C6 and C7). No pre-registered rule judges them."""

import math
from pathlib import Path

import pandas as pd

from aldsgd.logs import describe_missing, drop_epochs
from aldsgd.records.listings import MissingRuns
from aldsgd.tables.cells import Table
from aldsgd.tables.means import ACCURACY, Column, means_table
from aldsgd.tables.setting import level_name, listed
from aldsgd.tables.targets import first_at_target, target_accuracy
from experiments.report.paper.full_size import TRIALS, FullSizeRuns, describe_runs
from experiments.report.paper.rules import Verdict
from experiments.settings import SEEDS

WHOLE_TRAINING = (1, 200)
#: The baseline that sets a target accuracy -> the runs whose curves are shown, on the same level of graphs.
_SHOWN = {
    "baseline": ("baseline", "al_dsgd", "control", "every_edge"),
    "sparse_baseline": ("sparse_baseline", "sparse_al_dsgd", "sparse_matcha", "sparse_on_matcha"),
}
#: A run of AL-DSGD -> that of its base algorithm, and the baseline that sets their target.
BYTE_COMPARISONS = {
    "al_dsgd": ("baseline", "baseline"),
    "sparse_al_dsgd": ("sparse_baseline", "sparse_baseline"),
    "sparse_on_matcha": ("sparse_matcha", "sparse_baseline"),
}


def costs_to_target(runs: FullSizeRuns, name: str, *, stays: bool) -> list[pd.DataFrame]:
    """Return the epoch and the bytes at which each seed reaches the target, for AL-DSGD and for its base algorithm."""
    base, reference = BYTE_COMPARISONS[name]
    target, both = target_accuracy(runs.curves(reference)), runs.paired(name, base)
    return [first_at_target(both.curves(each), target, stays=stays) for each in (name, base)]


def _divide_costs(al_dsgd: pd.DataFrame, base: pd.DataFrame) -> float:
    """Return the ratio of the mean bytes. NaN stands for a missed target, whose cost is infinite."""
    ours, other = (costs["logical_bytes"].mean(skipna=False) for costs in (al_dsgd, base))
    if math.isnan(ours):
        return math.inf
    return 0.0 if math.isnan(other) else round(ours / other, 2)


def judge_bytes(runs: FullSizeRuns) -> Verdict:
    """Compare AL-DSGD with its base algorithm. The curves are noisy, so a saving must hold for both measures."""
    reach, stay = ([costs_to_target(runs, name, stays=stays) for name in BYTE_COMPARISONS] for stays in (False, True))
    ratios = [_divide_costs(*costs) for costs in stay]
    savings = sum(max(_divide_costs(*costs), ratio) < 1 for costs, ratio in zip(reach, ratios, strict=True))
    ratio = " to ".join(f"{each:.2f}" for each in sorted({min(ratios), max(ratios)}))
    evidence = (
        f"AL-DSGD sends {ratio} times as many bytes as its base algorithm until its accuracy stays above a target."
    )
    after_drop = drop_epochs(runs.points)[0] + TRIALS["baseline"].config.eval_every
    if all(costs["epoch"].eq(after_drop).all() for pair in stay for costs in pair):
        evidence += " All runs cross it when the learning rate drops, so other targets can rank them differently."
    return Verdict(f"It saves bytes in {savings} of {len(ratios)} comparisons" if savings else "No saving", evidence)


def judge_speed(runs: FullSizeRuns) -> Verdict:
    """Compare AL-DSGD with the control, which differs from it only in the leaders."""
    both = runs.paired("al_dsgd", "control")
    ours, control = (round(both.accuracy(name, epochs=WHOLE_TRAINING).mean(), 1) for name in ("al_dsgd", "control"))
    return Verdict(
        "The leaders speed up training" if ours > control else "No speed-up from the leaders",
        f"Averaged over training, the mean worker has {ours} % with AL-DSGD, and {control} % in the control, which "
        "rotates without leaders.",
    )


def shown_curves(root: Path) -> pd.DataFrame:
    """Return the evaluations on each ``level`` of graphs whose baseline is recorded, with its ``target``."""
    points = FullSizeRuns.load(root).points
    levels = [points[points["name"].isin(names)] for baseline, names in _SHOWN.items() if baseline in {*points["name"]}]
    if not levels:
        raise MissingRuns("the full-size curves need the runs of main_result or final_accuracy at preset paper")
    shown = pd.concat(level.assign(target=target_accuracy(level)) for level in levels)
    planned = len(levels) * len(_SHOWN["baseline"]) * len(SEEDS["paper"])
    missing = planned - shown["key"][shown["seed"].isin(SEEDS["paper"])].nunique()
    return shown.assign(level=shown["graph"].map(level_name), planned_runs=planned, missing_runs=missing)


def describe_missing_curves(root: Path) -> str:
    return describe_missing(shown_curves(root))


def describe_curves(points: pd.DataFrame) -> str:
    """Return the sentences on the target and on the runs."""
    targets = listed(
        f"{'undefined' if math.isnan(target) else f'{100 * target:.1f} %'} on the {level} graphs"
        for level, target in points.groupby("level", sort=False)["target"].first().items()
    )
    target = f"The target is {targets}, which is 95 % of the baseline's final accuracy."
    return f"{target} {describe_runs(points)} {describe_missing(points)}".strip()


def curves_table(root: Path) -> Table:
    points, models = shown_curves(root), {"mean worker": "mean", "worst worker": "worst", "averaged model": "averaged"}
    by_run = points.groupby("key", sort=False)
    runs = by_run[["level", "method", "seed", "diverged", "target"]].last().rename(columns={"level": "graphs"})
    runs[list(models)] = by_run[list(models.values())].mean()
    runs["training loss"] = FullSizeRuns.load(root).log.groupby("key")["train_loss"].mean()
    for heading, stays in {"GB to reach": False, "GB to stay": True}.items():
        costs = first_at_target(points.assign(above=points["mean"] - points["target"]), 0, "above", stays=stays)
        runs[heading] = costs.set_index("key")["logical_bytes"]
    gigabytes = Column(1e-9, digits=0, is_cost=runs["target"].notna().all())
    columns = dict.fromkeys(models, ACCURACY) | {"training loss": Column(digits=3)}
    subject = (
        "Test accuracy (%) and the workers' mean training loss, averaged over the evaluations at every fifth epoch "
        "and over the seeds. The bytes of all workers are counted until the mean worker first reaches a target, and "
        "until it stays above it."
    )
    columns |= {"GB to reach": gigabytes, "GB to stay": gigabytes}
    return means_table(runs, columns, f"{subject} {describe_curves(points)}", ("graphs", "method"), with_seeds=True)
