"""Whether the small gains over D-PSGD replicate on fresh seeds, by the rule of docs/preregistration.md."""

import math

from aldsgd.support.statistics import LEVEL, holm, p_value
from aldsgd.tables.cells import Cell, Table
from experiments.report.paper import wording
from experiments.study.results import Results

PREREGISTERED_SEEDS = tuple(range(10, 20))
NUM_COMPARISONS = 3


def is_decisive(results: Results) -> bool:
    """Return whether these are all of the pre-registered runs and no others. Only then does the rule apply."""
    complete = all(sorted(row.runs) == list(PREREGISTERED_SEEDS) for row in results.rows)
    return complete and results.preset == "mid" and not results.changes


def p_cell(p: float) -> Cell:
    def text(value: float) -> str:
        return "< 0.001" if value < 0.001 else f"{value:.3f}"

    return Cell(None if math.isnan(p) else p, text, wording.NOT_RECORDED)


def replication_table(results: Results) -> Table:
    gains = {row.label: results.gain(row, "worst") for row in results.rows if row.trial.baseline}
    p_values = {label: p_value(gain) if gain and gain.n > 1 else math.nan for label, gain in gains.items()}
    corrected, decisive = holm(p_values, max(NUM_COMPARISONS, len(gains))), is_decisive(results)
    lines = []
    for row in results.rows:
        line = wording.row_head(row)
        line["seeds"] = Cell(len(row.runs))
        line["worst worker"] = wording.estimate(row.interval("worst"), digits=2, spread=True)
        if row.label in gains:
            gain, p = gains[row.label], corrected[row.label]
            replicates = gain is not None and gain.mean > 0 and p < LEVEL
            line |= {"gain": wording.difference(gain), "p value": p_cell(p_values[row.label]), "Holm's p": p_cell(p)}
            line["replicates"] = ("yes" if replicates else "no") if decisive else "no verdict"
        lines.append(line)
    subject = "Replication on fresh seeds: the worst worker's test accuracy (%) after the last epoch."
    rule = "A gain over D-PSGD, in points, replicates if a paired t-test gives p < 0.05 after Holm's correction."
    pending = "" if decisive else "The rule applies only to the complete set of 40 pre-registered runs."
    return wording.study_table("", results, lines, subject, rule, pending)
