"""Whether the verdicts on speed (C7) and bytes (C6) depend on BatchNorm, by the rule of docs/preregistration.md.

The runs of this study also repeat the small ResNet's main result with another engine.
"""

from collections.abc import Iterable
from dataclasses import replace
from pathlib import Path

import pandas as pd

from aldsgd.logs import drop_epochs, first_at_target, over_workers, pooled, target_accuracy
from aldsgd.records.listings import MissingRuns
from aldsgd.support.statistics import Interval, verdict
from aldsgd.tables.cells import Estimate, Table
from aldsgd.tables.means import GAIN, Column, Line, table_of_lines
from aldsgd.tables.setting import span
from experiments.running.configuration import RunConfig
from experiments.settings import MID, MID_SEEDS, PAPER
from experiments.shared.trials import Trial
from experiments.study.log import keys_apart, planned_log

COMPARISON = "both kinds of BatchNorm statistics"
BASELINE, CONTROL, AL_DSGD = "authors' D-PSGD (baseline)", "authors' D-PSGD (control)", "AL-DSGD on authors' D-PSGD"
#: Only evaluations on the whole test set log both kinds, so the test set is the part that the curves of ``MID`` use.
BOTH_KINDS = MID.but(also=("fresh",), test_images=2000, interim_images=None)
#: A kind of statistics -> how its columns begin.
_KINDS = {"own": "", "re-estimated": "fresh_"}


def three_runs(base: RunConfig) -> dict[str, RunConfig]:
    baseline = base.but(method="dpsgd_released", graph="paper:100")
    al_dsgd = baseline.but(graphs=2, method="aldsgd", core="dpsgd_released")
    return {BASELINE: baseline, CONTROL: baseline.but(graphs=2), AL_DSGD: al_dsgd}


KEYS = {config.but(seed=seed).key for config in three_runs(BOTH_KINDS).values() for seed in MID_SEEDS["mid"]}


def _complete_seeds(root: Path, base: RunConfig, column: str = "mean_accuracy") -> pd.DataFrame:
    """Return the evaluations of the seeds in which all three runs log a column."""
    plan = [(Trial(label, config, COMPARISON), MID_SEEDS["mid"]) for label, config in three_runs(base).items()]
    log = pooled(planned_log(plan, [root], full=True, apart=keys_apart([root])))
    log = log[log.groupby("key")[column].transform("count") > 0] if column in log else log[:0]
    return over_workers(log[log.groupby("seed")["method"].transform("nunique") == len(plan)])


def _by_seed(points: pd.DataFrame, values: pd.Series) -> pd.DataFrame:
    """Return the mean of each run's values, with a row for each seed and a column for each method."""
    return values.groupby([points["seed"], points["method"]]).mean(skipna=False).unstack()


def _holds(difference: Estimate, *, higher_is_better: bool = True) -> str:
    assert isinstance(difference.value, Interval)
    if "diverged" in str(difference):
        return "no verdict"
    return "yes" if verdict(difference.value, higher_is_better) == "better" else "no"


def _lines(points: pd.DataFrame, *, is_judged: bool) -> Iterable[Line]:
    for kind, prefix in _KINDS.items():
        points = points.assign(mean=points[f"{prefix}mean_accuracy"])
        early = points[points["epoch"] <= drop_epochs(points)[0]]
        lag = _by_seed(early, early[f"{prefix}averaged_accuracy"] - early[f"{prefix}worst_accuracy"])
        average = _by_seed(points, points["mean"])
        target = target_accuracy(points[points["method"] == BASELINE])
        costs = first_at_target(points, target, stays=True).set_index("key")
        # A run that misses the target counts with all its bytes.
        sent = costs["logical_bytes"].fillna(points.groupby("key")["logical_bytes"].max().astype(float))
        sent = _by_seed(costs, sent.mask(costs["diverged"] | pd.isna(target)))
        lead = GAIN.of(average[AL_DSGD] - average[CONTROL])
        extra = replace(GAIN, scale=1e-6, digits=0, unit="MB").of(sent[AL_DSGD] - sent[BASELINE])
        yield {
            "statistics": kind if is_judged else f"{kind}, full size",
            "lag": Column(100, interval=True).of(lag[AL_DSGD]),
            "lead over the baseline": GAIN.of(average[AL_DSGD] - average[BASELINE]),
            "lead over the control": lead,
            "leaders faster (C7)": _holds(lead) if is_judged else "no verdict",
            "extra MB": extra,
            "saves bytes (C6)": _holds(extra, higher_is_better=False) if is_judged else "no verdict",
        }


def statistics_table(root: Path) -> Table:
    """Return the small ResNet's verdicts, and the same numbers for the full-size runs that log both kinds."""
    small, full_size = (_complete_seeds(root, base, "fresh_mean_accuracy") for base in (BOTH_KINDS, PAPER))
    if small["seed"].nunique() < len(MID_SEEDS["mid"]):
        raise MissingRuns("this table needs the runs of convergence --details at preset mid")
    lines = list(_lines(small, is_judged=True))
    setting = "CIFAR-10, small ResNet, 8 workers, 20 epochs, 5 seeds"
    if not full_size.empty:
        lines += _lines(full_size, is_judged=False)
        setting += f"; at full size, {span([full_size['seed'].nunique()], 'seed')} with both kinds"
    caption = (
        "AL-DSGD with each worker's own BatchNorm statistics, and with re-estimated ones. The lag is the averaged "
        "model minus the worst worker, averaged until the learning rate drops. A lead is that of the mean worker, "
        "averaged over all epochs. Both are in points. Extra bytes are those beyond the baseline's, until the mean "
        f"worker stays above 95 % of the baseline's final accuracy. {setting}; ± gives the 95 % interval."
    )
    return table_of_lines(caption, lines)


def repetition_table(root: Path) -> Table:
    """Return the worst worker in the first runs of the small ResNet's main result, and in their repetition."""
    parts = {"first runs": _complete_seeds(root, MID), "repetition": _complete_seeds(root, BOTH_KINDS)}
    if any(part.empty for part in parts.values()):
        raise MissingRuns("this table needs the runs of main_result and of convergence --details at preset mid")
    worst = pd.concat(parts, names=["part"]).pivot_table("worst", "seed", ["part", "epoch", "method"], dropna=False)
    lines: list[Line] = []
    for method in (BASELINE, CONTROL, AL_DSGD):
        cells = {part: Column(100, 2, interval=True).of(worst[part, 19, method]) for part in parts}
        change = GAIN.of(worst["repetition", 19, method] - worst["first runs", 19, method])
        lines.append({"method": f"{method}, epoch 19", **cells, "change": change})
    for epoch in (19, 20):
        leaders = {part: GAIN.of(worst[part, epoch, AL_DSGD] - worst[part, epoch, CONTROL]) for part in parts}
        lines.append({"method": f"AL-DSGD minus control, epoch {epoch}", **leaders})
    engines = ", and ".join(f"the {name} used {' or '.join(part['engine'].unique())}" for name, part in parts.items())
    caption = (
        "The worst worker's test accuracy (%) with the small ResNet on the 100 % graphs, and differences in points, "
        f"paired over {span([len(worst)], 'seed')} with 95 % intervals. As their engine, {engines}. The code's "
        "versions differ too, and this comparison was not pre-registered. Epoch 19 is the last that both evaluate on "
        "the same 2,000 test images."
    )
    return table_of_lines(caption, lines)
