"""Speed and bytes of the runs with the paper's network (claims C6 and C7). No pre-registered rule judges them."""

import math
from pathlib import Path

import pandas as pd

from aldsgd.logs import describe_missing, drop_epochs, first_at_target, target_accuracy
from aldsgd.records.listings import MissingRuns
from aldsgd.tables.cells import Table
from aldsgd.tables.means import ACCURACY, Column, mean_lines, table_of_lines
from aldsgd.tables.setting import level_name, listed
from experiments.report.paper.full_size import BASELINES, TRIALS, FullSizeRuns, describe_runs
from experiments.report.paper.rules import Verdict
from experiments.settings import SEEDS

WHOLE_TRAINING = (1, 200)
#: The baseline that sets a target accuracy -> the runs whose curves are shown, on the same level of graphs.
_SHOWN = {
    "baseline": ("baseline", "al_dsgd", "control", "every_edge"),
    "sparse_baseline": ("sparse_baseline", "sparse_al_dsgd", "sparse_matcha", "sparse_on_matcha"),
}
#: A run of AL-DSGD -> the baseline that sets the target for it and for its base algorithm.
BYTE_COMPARISONS = {"al_dsgd": "baseline", "sparse_al_dsgd": "sparse_baseline", "sparse_on_matcha": "sparse_baseline"}


def compared_costs(runs: FullSizeRuns) -> list[pd.DataFrame]:
    """Return the cost of first reaching the target, and that of staying above it, for the runs that are compared."""
    points = pd.concat(
        runs.paired(name, BASELINES[name]).curves(each).assign(target=target_accuracy(runs.curves(reference)))
        for name, reference in BYTE_COMPARISONS.items()
        for each in (name, BASELINES[name])
    )
    return [first_at_target(points, points["target"], stays) for stays in (False, True)]


def mean_bytes(costs: pd.DataFrame) -> pd.Series:
    """Return the mean over the seeds of each name. A missed target has an infinite cost."""
    return costs["logical_bytes"].fillna(math.inf).groupby(costs["name"]).mean()


def _ratios(costs: pd.DataFrame) -> list[float]:
    sent = mean_bytes(costs)
    pairs = [(sent[name], sent[BASELINES[name]]) for name in BYTE_COMPARISONS]
    return [ours if math.isinf(ours) else round(ours / base, 2) for ours, base in pairs]


def judge_bytes(runs: FullSizeRuns) -> Verdict:
    """Compare AL-DSGD with its base algorithm. The curves are noisy, so a saving must hold for both measures."""
    reach, stay = compared_costs(runs)
    ratios = _ratios(stay)
    savings = sum(max(both) < 1 for both in zip(_ratios(reach), ratios, strict=True))
    ratio = " to ".join(f"{each:.2f}" for each in sorted({min(ratios), max(ratios)}))
    evidence = (
        f"AL-DSGD sends {ratio} times as many bytes as its base algorithm until its accuracy stays above a target."
    )
    after_drop = drop_epochs(runs.log)[0] + TRIALS["baseline"].config.eval_every
    if stay["epoch"].eq(after_drop).all():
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
    runs = FullSizeRuns.load(root)
    levels = [
        pd.concat(runs.recorded[name, seed] for name in names for seed in runs.seeds(name))
        for baseline, names in _SHOWN.items()
        if runs.seeds(baseline)
    ]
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
        runs[heading] = first_at_target(points, points["target"], stays).set_index("key")["logical_bytes"]
    gigabytes = Column(1e-9, digits=0, is_cost=runs["target"].notna().all())
    columns = dict.fromkeys(models, ACCURACY) | {"training loss": Column(digits=3)}
    subject = (
        "Test accuracy (%) and the workers' mean training loss, averaged over the evaluations at every fifth epoch "
        "and over the seeds. The bytes of all workers are counted until the mean worker first reaches a target, and "
        "until it stays above it."
    )
    columns |= {"GB to reach": gigabytes, "GB to stay": gigabytes}
    lines = mean_lines(runs, columns, ("graphs", "method"), with_seeds=True)
    return table_of_lines(f"{subject} {describe_curves(points)}", lines)
