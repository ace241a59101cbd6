"""The short tables and the single numbers that README.md and docs/report.md quote."""

from collections.abc import Callable, Mapping
from functools import partial
from pathlib import Path

import pandas as pd

from aldsgd.logs import final_values, paired_gains, pooled, with_gains
from aldsgd.records.listings import MissingRuns
from aldsgd.tables.cells import Cell, Table
from aldsgd.tables.means import GAIN, Line, mean_lines, table_of_lines
from aldsgd.tables.setting import describe_setting, level_name, listed, span
from experiments.report.paper import rules
from experiments.report.paper.full_size import ANNOUNCED, TRIALS, FullSizeRuns, describe_runs
from experiments.report.paper.leader_effects import count_verdicts
from experiments.report.paper.workers import FINAL_COLUMNS, apart_lines, method_lines
from experiments.shared.setups.paper import islands
from experiments.shared.trials import AUTHORS, EQUAL_TERMS, method_name
from experiments.study.catalogue import load_log

_STATISTICS = "Values are means over seeds, with 95 % confidence intervals."
_GAINS = f"Gain in test accuracy over the baseline, in percentage points. {_STATISTICS}"


def _recorded_log(script: str, root: Path, preset: str) -> pd.DataFrame:
    if (log := load_log(script, root, preset)).empty:
        raise MissingRuns(f"this table needs the runs of {script} at preset {preset}")
    return log


def main_headline_table(root: Path) -> Table:
    """Return the pre-registered rows without the columns of single workers, for the README and quickstart."""
    log = _recorded_log("main_result", root, "paper")
    runs = final_values(log[log["comparison"] == AUTHORS])
    with_seeds = runs["seed"].nunique() > 1
    lines = method_lines(with_gains(pooled(runs)).assign(block=""), FINAL_COLUMNS, with_seeds=with_seeds)
    announced = {f"gain, {worker}": Cell(points, "{:+.1f}".format) for worker, points in ANNOUNCED.items()}
    lines.append({"method": "announced gain", **announced})
    lines += apart_lines(runs, FINAL_COLUMNS)
    caption = (
        "Test accuracy (%) with the narrow ResNet-50 on CIFAR-10 after 200 epochs: the mean over workers, the worst "
        "worker, and their gains over the baseline in percentage points. The control is AL-DSGD without its leaders, "
        "so it keeps the rotation."
    )
    if with_seeds:
        caption += (
            " Values are means over seeds, and ± gives the 95 % interval. A gain uses the seeds that both of its rows "
            "have."
        )
    return table_of_lines(caption, lines)


def _gain_lines(root: Path, columns: Mapping[str, str]) -> list[Line]:
    """Return the gains of AL-DSGD and of the control at each preset. ``columns`` maps a measure to its heading."""
    runs = pd.concat(final_values(pooled(load_log("main_result", root, preset))) for preset in ("paper", "mid", "long"))
    is_shown = runs["comparison"].eq(AUTHORS) & runs["algorithm"].ne("dpsgd")
    gains = paired_gains(runs[is_shown], list(columns), by=["preset"]).rename(columns=columns)
    network = gains["model"].mask(gains["preset"] == "paper", "the paper's ResNet-50")
    gains["setting"] = network + ", " + gains["epochs"].astype(str) + " epochs"
    return mean_lines(gains, dict.fromkeys(columns.values(), GAIN), ("setting", "method"), with_seeds=True)


def main_gains_table(root: Path) -> Table:
    """Return the gains of the worst and of the mean worker, below the announced ones."""
    columns = {"worst": "worst worker", "mean": "mean over workers"}
    announced = {heading: Cell(ANNOUNCED[worker], "{:+.1f}".format) for worker, heading in columns.items()}
    head: Line = {"setting": "reported by the authors", "method": "AL-DSGD", "seeds": ""}
    return table_of_lines(_GAINS, [head | announced, *_gain_lines(root, columns)])


def main_averaged_table(root: Path) -> Table:
    """Return the gains of the averaged model, which is the other reading of the authors' "output model"."""
    return table_of_lines(_GAINS, _gain_lines(root, {"averaged": "averaged model"}))


def corrected_baseline_table(root: Path) -> Table:
    """Return the accuracy and the traffic of the three runs that connect all workers of the dense graph."""
    names = ("al_dsgd", "control", "every_edge")
    runs = FullSizeRuns.load(root).paired(*names)
    lines = [
        {
            "method": method_name(TRIALS[name]),
            "worst worker": Cell(float(runs.accuracy(name, "worst").mean()), "{:.2f}".format),
            "GB sent": Cell(runs.bytes_sent(name) / 1e9, "{:.0f}".format),
            "bytes relative to AL-DSGD": Cell(runs.bytes_sent(name) / runs.bytes_sent("al_dsgd"), "{:.1f}".format),
        }
        for name in names
    ]
    subject = "Final test accuracy (%) on the 100 % graphs, and the bytes sent by all workers together."
    return Table.of(f"{subject} {describe_runs(runs.curves('every_edge'))}", lines)


def group_size_table(root: Path) -> Table:
    """Return the predicted and the measured accuracy for each size of connected group on the sparse graph."""
    runs, groups = FullSizeRuns.load(root), islands(TRIALS["sparse_baseline"].config.record())
    lines = [
        {
            "workers": listed(sorted(worker for group in groups if len(group) == size for worker in group)),
            "group size": Cell(size),
            "predicted": Cell(predicted),
            "tolerance": Cell(tolerance),
            "measured": Cell(float(runs.by_group_size("sparse_baseline")[size]), "{:.2f}".format),
        }
        for size, (predicted, tolerance) in rules.PREDICTED.items()
    ]
    subject = "Mean final test accuracy (%) with the authors' D-PSGD on graph A at 53.8 %."
    return Table.of(f"{subject} {describe_runs(runs.curves('sparse_baseline'))}", lines)


def sparsity_gains_table(root: Path) -> Table:
    """Return the small ResNet's gains over D-PSGD at each level of sparsity."""
    log = _recorded_log("sparsity", root, "mid")
    lines: list[Line] = []
    for graph, gains in paired_gains(final_values(log), ["worst", "mean"]).groupby("graph", sort=False):
        authors, equal_terms = (gains[gains["comparison"] == comparison] for comparison in (AUTHORS, EQUAL_TERMS))
        lines.append(
            {
                "graphs": level_name(str(graph)),
                "seeds": Cell(min(len(authors), len(equal_terms))),
                AUTHORS: GAIN.of(authors["worst"]),
                EQUAL_TERMS: GAIN.of(equal_terms["worst"]),
                f"mean worker, {AUTHORS}": GAIN.of(authors["mean"]),
            }
        )
    subject = "AL-DSGD on three graphs minus D-PSGD in percentage points, for the worst worker unless stated."
    return table_of_lines(f"{subject} {_STATISTICS} {describe_setting(log)}", lines)


def _gain(root: Path, name: str, worker: str, over: str = "", first_epoch: int = 200) -> str:
    return GAIN.write(FullSizeRuns.load(root).gain(name, worker, over, (first_epoch, 200)))


def _leads_by_seed(root: Path, *, last_epoch: int) -> str:
    """Return each seed's lead of AL-DSGD's mean worker over the baseline's, averaged over the evaluations."""
    return listed(f"{lead:+z.2f}" for lead in FullSizeRuns.load(root).gains("al_dsgd", epochs=(1, last_epoch)))


def _lags(root: Path, *, name: str) -> str:
    """Return the averaged model minus the worst worker, in points, at each drop of the learning rate and at the end."""
    points = FullSizeRuns.load(root).curves(name)
    lags = 100 * (points["averaged"] - points["worst"]).groupby(points["epoch"]).mean()
    return listed(f"{lags[epoch]:.1f}" for epoch in (100, 150, 200))


def _describe_main_seeds(root: Path) -> str:
    """Return what the gains of AL-DSGD and of the control in `main_gains` are made from, for "These are ..."."""
    counts = [len(FullSizeRuns.load(root).seeds("baseline", name)) for name in ("al_dsgd", "control")]
    return f"means over {span(counts)} seeds, with 95 % intervals" if max(counts) > 1 else "single runs"


def _seeds_on_a_gpu(root: Path) -> str:
    log = FullSizeRuns.load(root).log
    seeds = sorted(log["seed"][log["device"] != "cpu"].unique())
    return f"seed{'s' * (len(seeds) > 1)} {listed(seeds)}" if seeds else "no seed"


def _leaders_verdict(root: Path) -> str:
    return rules.apply(rules.FURTHER, FullSizeRuns.load(root))[rules.LEADERS_QUESTION].outcome


NUMBERS: dict[str, Callable[[Path], str]] = {
    "seeds of the main result": _describe_main_seeds,
    "seeds on a GPU": _seeds_on_a_gpu,
    "verdict on the leaders": _leaders_verdict,
    "lag of AL-DSGD": partial(_lags, name="al_dsgd"),
    "lag of the control": partial(_lags, name="control"),
    "leads": partial(_leads_by_seed, last_epoch=200),
    "early leads": partial(_leads_by_seed, last_epoch=100),
    "gain at the upper end": partial(_gain, name="medium_al_dsgd", worker="mean"),
    "worst worker's gain at the upper end": partial(_gain, name="medium_al_dsgd", worker="worst"),
    "gain on the sparse graph": partial(_gain, name="sparse_al_dsgd", worker="mean"),
    "gain over MATCHA": partial(_gain, name="sparse_on_matcha", worker="mean"),
    "gain over MATCHA on the sparsest graph": partial(_gain, name="sparsest_on_matcha", worker="mean"),
    # The last ten evaluations.
    "late gain over the control": partial(_gain, name="al_dsgd", worker="worst", over="control", first_epoch=155),
    "comparisons with and without leaders": count_verdicts,
}
