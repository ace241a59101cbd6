"""The short tables and the single numbers that README.md and docs/report.md quote."""

from collections.abc import Callable, Mapping
from functools import partial
from pathlib import Path

from aldsgd.records.runs import Run
from aldsgd.tables.cells import Cell, Label, Table
from aldsgd.tables.words import listed, span
from experiments.report.paper import further_seeds, wording
from experiments.report.paper.full_size import FullSizeRuns, describe_setting, mean_by_group_size
from experiments.report.paper.leader_effects import count_verdicts
from experiments.report.paper.main_result import (
    AL_DSGD,
    ANNOUNCED,
    BASELINE,
    CONTROL,
    headline_table,
    preregistered_rows,
)
from experiments.report.paper.main_seeds import MainSeeds, pooled
from experiments.report.paper.rules import PREDICTED
from experiments.shared.setups.paper import islands
from experiments.shared.trials import AUTHORS, EQUAL_TERMS
from experiments.study.catalogue import load_study
from experiments.study.measures import bytes_sent

_STATISTICS = "Values are means over seeds, with 95 % confidence intervals."
_GAINS = f"Gain in test accuracy over the baseline, in percentage points. {_STATISTICS}"


def main_headline_table(root: Path) -> Table:
    return headline_table(load_study("main_result").load(root, "paper"))


def _gain_lines(root: Path, columns: Mapping[str, str]) -> list[wording.Line]:
    """Return the gains of AL-DSGD and of the control at each preset. ``columns`` maps a title to what it measures."""
    lines: list[wording.Line] = []
    for preset in ("paper", "mid", "long"):
        results = pooled(load_study("main_result").load(root, preset))
        for label, name in {AL_DSGD: "AL-DSGD", CONTROL: "control (no leaders)"}.items():
            row, baseline = results.find(label, AUTHORS), results.find(BASELINE, AUTHORS)
            if row and baseline and (seeds := row.runs.keys() & baseline.runs.keys()):
                network = "the paper's ResNet-50" if preset == "paper" else wording.model_of(row.config)
                head: wording.Line = {
                    "setting": f"{network}, {row.config.epochs} epochs",
                    "method": Label(name, wording.name_of(row)),
                    "seeds": Cell(len(seeds)),
                }
                gains = {title: wording.difference(results.gain(row, value)) for title, value in columns.items()}
                lines.append({**head, **gains})
    return lines


def main_gains_table(root: Path) -> Table:
    """Return the gains of the worst and of the mean worker, below the announced ones."""
    columns = {"worst worker": "worst", "mean over workers": "mean"}
    announced = {title: Cell(ANNOUNCED[worker], "{:+.1f}".format) for title, worker in columns.items()}
    head: wording.Line = {"setting": "reported by the authors", "method": "AL-DSGD", "seeds": ""}
    return Table.of(_GAINS, [{**head, **announced}, *_gain_lines(root, columns)])


def main_averaged_table(root: Path) -> Table:
    """Return the gains of the averaged model, which is the other reading of the authors' "output model"."""
    return Table.of(_GAINS, _gain_lines(root, {"averaged model": "averaged"}))


def corrected_baseline_table(root: Path) -> Table:
    """Return the accuracy and the traffic of the three runs that connect all workers of the dense graph."""
    names = ("al_dsgd", "control", "every_edge")
    runs = FullSizeRuns.load(root).paired(*names)
    sent = {name: runs.mean(name, bytes_sent) for name in names}
    lines = [
        {
            "method": wording.row_label(runs.row(name)),
            "worst worker": Cell(runs.accuracy(name, "worst"), "{:.2f}".format),
            "GB sent": Cell(sent[name] / 1e9, "{:.0f}".format),
            "bytes relative to AL-DSGD": Cell(sent[name] / sent["al_dsgd"], "{:.1f}".format),
        }
        for name in names
    ]
    subject = "Final test accuracy (%) on the 100 % graphs, and the bytes sent by all workers together."
    return Table.of(f"{subject} {describe_setting([runs.row('every_edge')])}", lines)


def group_size_table(root: Path) -> Table:
    """Return the predicted and the measured accuracy for each size of connected group on the sparse graph."""
    row = FullSizeRuns.load(root).row("sparse_baseline")
    measured, groups = mean_by_group_size(row), islands(row.record)
    lines = [
        {
            "workers": listed(sorted(worker for group in groups if len(group) == size for worker in group)),
            "group size": Cell(size),
            "predicted": Cell(predicted),
            "tolerance": Cell(tolerance),
            "measured": Cell(measured[size], "{:.2f}".format),
        }
        for size, (predicted, tolerance) in PREDICTED.items()
    ]
    subject = "Mean final test accuracy (%) with the authors' D-PSGD on graph A at 53.8 %."
    return Table.of(f"{subject} {describe_setting([row])}", lines)


def sparsity_gains_table(root: Path) -> Table:
    """Return the small ResNet's gains over D-PSGD at each level of sparsity."""
    results = load_study("sparsity").load(root, "mid")
    al_dsgd = [row for row in results.rows if row.config.method == "aldsgd"]
    by_place = {(wording.level_of(row.config), row.trial.comparison): row for row in al_dsgd}
    lines: list[wording.Line] = []
    for level in dict.fromkeys(level for level, _ in by_place):
        authors, equal_terms = by_place[level, AUTHORS], by_place[level, EQUAL_TERMS]
        lines.append(
            {
                "graphs": level,
                "seeds": Cell(min(len(authors.runs), len(equal_terms.runs))),
                AUTHORS: wording.difference(results.gain(authors, "worst")),
                EQUAL_TERMS: wording.difference(results.gain(equal_terms, "worst")),
                f"mean worker, {AUTHORS}": wording.difference(results.gain(authors, "mean")),
            }
        )
    subject = "AL-DSGD on three graphs minus D-PSGD in percentage points, for the worst worker unless stated."
    return Table.of(f"{subject} {_STATISTICS} {wording.setting(results)}", lines)


def _final_gain(root: Path, *, name: str, worker: str) -> str:
    return wording.signed(FullSizeRuns.load(root).gain(name, worker))


def _late_gain_over_control(root: Path) -> str:
    """Return AL-DSGD's worst worker minus the control's, in points, averaged over the last ten evaluations."""

    def late_accuracy(run: Run) -> float:
        return 100 * run.curve["worst_accuracy"].tail(10).mean()

    return wording.signed(FullSizeRuns.load(root).difference("al_dsgd", "control", late_accuracy))


def _leads_by_seed(root: Path, *, last_epoch: int) -> str:
    """Return each seed's lead of AL-DSGD's mean worker over the baseline's, averaged over the evaluations."""

    def accuracy(run: Run) -> float:
        return 100 * run.curve.loc[run.curve["epoch"] <= last_epoch, "mean_accuracy"].mean()

    both = FullSizeRuns.load(root).paired("al_dsgd", "baseline")
    ours, baseline = (both.row(name).values(accuracy) for name in ("al_dsgd", "baseline"))
    return listed(f"{ours[seed] - baseline[seed]:+z.2f}" for seed in sorted(ours))


def _lags(root: Path, *, name: str) -> str:
    """Return the averaged model minus the worst worker, in points, at each drop of the learning rate and at the end."""

    def lag(epoch: int, run: Run) -> float:
        row = run.curve.set_index("epoch").loc[epoch]
        return 100 * (row["averaged_accuracy"] - row["worst_accuracy"])

    runs = FullSizeRuns.load(root)
    return listed(f"{runs.mean(name, partial(lag, epoch)):.1f}" for epoch in (100, 150, 200))


def _leaders_verdict(root: Path) -> str:
    return further_seeds.answer(further_seeds.LEADERS_QUESTION, MainSeeds.load(root)).outcome


def _describe_main_seeds(root: Path) -> str:
    """Return what the gains of AL-DSGD and of the control in `main_gains` are made from, for "These are ..."."""
    results = pooled(load_study("main_result").load(root, "paper"))
    counts = [gain.n for row in preregistered_rows(results).values() if (gain := results.gain(row, "worst"))]
    return f"means over {span(counts)} seeds, with 95 % intervals" if max(counts, default=1) > 1 else "single runs"


NUMBERS: dict[str, Callable[[Path], str]] = {
    "seeds of the main result": _describe_main_seeds,
    "verdict on the leaders": _leaders_verdict,
    "lag of AL-DSGD": partial(_lags, name="al_dsgd"),
    "lag of the control": partial(_lags, name="control"),
    "leads": partial(_leads_by_seed, last_epoch=200),
    "early leads": partial(_leads_by_seed, last_epoch=100),
    "gain at the upper end": partial(_final_gain, name="medium_al_dsgd", worker="mean"),
    "worst worker's gain at the upper end": partial(_final_gain, name="medium_al_dsgd", worker="worst"),
    "gain over MATCHA on the sparsest graph": partial(_final_gain, name="sparsest_on_matcha", worker="mean"),
    "late gain over the control": _late_gain_over_control,
    "comparisons with and without leaders": count_verdicts,
}
