"""AL-DSGD's gains over its base algorithms at preset mid: the tables `dataset_gains` and `sparsity_gains`.

Both are excerpts, for docs/report.md, of the tables of the scripts `final_accuracy` and `sparsity`.
"""

from pathlib import Path

from aldsgd.support.statistics import Interval
from experiments.report.cells import Cell, Table
from experiments.report.paper import wording
from experiments.shared.trials import AUTHORS, EQUAL_TERMS
from experiments.study.catalogue import load_study
from experiments.study.results import MEASURES, Results, Row, worst_worker

ON_DPSGD, ON_MATCHA = "AL-DSGD on D-PSGD", "AL-DSGD on MATCHA"
STATISTICS = "Values are means over seeds, with 95 % confidence intervals."


def load(root: Path, script: str) -> Results:
    """Return the recorded runs of one of the paper's scripts at preset mid."""
    return load_study(script).load(root, "mid")


def recorded_gains(results: Results, label: str, comparison: str, worker: str) -> list[tuple[Row, Interval]]:
    """Return each recorded row of a method in a comparison, with the gain of its "worst" or "mean" worker."""
    rows = [row for row in results.rows if (row.label, row.trial.comparison) == (label, comparison)]
    return [(row, gain) for row in rows if (gain := results.gain(row, MEASURES[worker]))]


def gains_by_level(results: Results, comparison: str, worker: str) -> dict[str, Interval]:
    """Return the gain over D-PSGD at each recorded level of sparsity, such as "53.8 %"."""
    return {wording.level_of(row.config): gain for row, gain in recorded_gains(results, ON_DPSGD, comparison, worker)}


def dataset_gains_table(root: Path) -> Table:
    """Return the gains over D-PSGD and over MATCHA, for each dataset and comparison."""
    results = load(root, "final_accuracy")
    lines: list[wording.Line] = []
    for rows in results.groups:
        gains = {row.label: results.gain(row, worst_worker) for row in rows}
        lines.append(
            {
                "comparison": wording.group_name(results, rows[0]),
                "seeds": Cell(min(len(row.runs) for row in rows)),
                **{label: wording.difference(gains[label]) for label in (ON_DPSGD, ON_MATCHA)},
            }
        )
    subject = (
        "Gain of the worst worker over the base algorithm, in percentage points. AL-DSGD rotates three graphs, except "
        "in the row without rotation."
    )
    return Table.of(f"{subject} {STATISTICS} {wording.setting(results)}", lines)


def sparsity_gains_table(root: Path) -> Table:
    """Return the gains over D-PSGD at each level of sparsity, in both comparisons."""
    results = load(root, "sparsity")
    levels: dict[str, dict[str, Row]] = {}
    for row in results.rows:
        if row.label == ON_DPSGD:
            levels.setdefault(wording.level_of(row.config), {})[row.trial.comparison] = row
    lines: list[wording.Line] = []
    for level, rows in levels.items():
        gains = {name: wording.difference(results.gain(rows[name], worst_worker)) for name in (AUTHORS, EQUAL_TERMS)}
        lines.append({"graphs": level, "seeds": Cell(min(len(row.runs) for row in rows.values())), **gains})
    subject = "Gain of the worst worker in percentage points: AL-DSGD on three graphs minus D-PSGD."
    return Table.of(f"{subject} {STATISTICS} {wording.setting(results)}", lines)
