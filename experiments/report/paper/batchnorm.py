"""Whether the verdicts on speed (C7) and bytes (C6) depend on BatchNorm, by the rule of docs/preregistration.md."""

import math
from pathlib import Path
from statistics import fmean

from aldsgd.records.listings import MissingRuns
from aldsgd.records.runs import Run
from aldsgd.support.statistics import verdict
from aldsgd.tables.cells import Table
from experiments.report.captions import brief
from experiments.report.paper import wording
from experiments.report.paper.communication import TARGET_SHARE, bytes_to_stay
from experiments.report.runs import Experiment
from experiments.shared.scales import MID, MID_SEEDS
from experiments.study.measures import bytes_sent
from experiments.study.results import Results

COMPARISON = "both kinds of BatchNorm statistics"
BASELINE, CONTROL, AL_DSGD = "authors' D-PSGD (baseline)", "authors' D-PSGD (control)", "AL-DSGD on authors' D-PSGD"
#: Only evaluations on the whole test set log both kinds, so the test set is the part that the curves of ``MID`` use.
_BASELINE = MID.but(method="dpsgd_released", graph="paper:100", also=("fresh",), test_images=2000, interim_images=None)
CONFIGS = {
    BASELINE: _BASELINE,
    CONTROL: _BASELINE.but(graphs=2),
    AL_DSGD: _BASELINE.but(graphs=2, method="aldsgd", core="dpsgd_released"),
}
KEYS = {config.but(seed=seed).key for config in CONFIGS.values() for seed in MID_SEEDS["mid"]}


def _line(runs: Results, statistics: str, prefix: str) -> wording.Line:
    """Return the line for one kind of statistics, whose columns in the logs begin with ``prefix``."""
    baseline, control, al_dsgd = map(runs.of, (BASELINE, CONTROL, AL_DSGD))
    accuracy = f"{prefix}mean_accuracy"
    target = TARGET_SHARE * fmean(baseline.values(lambda run: run.final[accuracy]).values())

    def average_accuracy(run: Run) -> float:
        return float(run.series(accuracy).mean())

    def bytes_to_target(run: Run) -> float:
        sent = bytes_to_stay(run, target, accuracy)
        return bytes_sent(run) if math.isnan(sent) else sent

    def lag(run: Run) -> float:
        return float((run.series(f"{prefix}averaged_accuracy") - run.series(f"{prefix}worst_accuracy"))[:10].mean())

    lead, extra_bytes = al_dsgd.less(control, average_accuracy), al_dsgd.less(baseline, bytes_to_target)
    return {
        "statistics": statistics,
        "lag": wording.estimate(al_dsgd.interval(lag), spread=True),
        "lead over the baseline": wording.difference(al_dsgd.less(baseline, average_accuracy)),
        "lead over the control": wording.difference(lead),
        "faster (C7)": "yes" if verdict(lead) == "better" else "no",
        "extra MB": wording.estimate(extra_bytes, scale=1e-6, digits=0, spread=True),
        "saves bytes (C6)": "yes" if verdict(extra_bytes, higher_is_better=False) == "better" else "no",
    }


def statistics_table(root: Path) -> Table:
    runs = Experiment(root, "convergence.mid", whole=True).under(COMPARISON)
    if not runs:
        raise MissingRuns("this table needs the runs of convergence --details at preset mid")
    caption = (
        "AL-DSGD with each worker's own BatchNorm statistics, and with re-estimated ones. The lag is the averaged "
        "model minus the worst worker, averaged over epochs 1 to 10. A lead is that of the mean worker, averaged over "
        "all epochs. Both are in points. Extra bytes are those beyond the baseline's, until the mean worker stays "
        f"above 95 % of the baseline's final accuracy. {brief([runs])}; ± gives the 95 % interval."
    )
    return Table.of(caption, [_line(runs, "own", ""), _line(runs, "re-estimated", "fresh_")])
