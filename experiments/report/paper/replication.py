"""Whether the small gains over D-PSGD replicate on fresh seeds, by the rule of docs/preregistration.md."""

import math
from dataclasses import replace

import pandas as pd

from aldsgd.logs import final_values, with_gains
from aldsgd.support.statistics import LEVEL, Interval, holm, p_value
from aldsgd.tables.cells import Cell, Table
from aldsgd.tables.means import ACCURACY, GAIN
from experiments.report.paper.workers import method_lines, paper_table

PREREGISTERED_SEEDS = tuple(range(10, 20))
NUM_COMPARISONS = 3


def is_decisive(runs: pd.DataFrame) -> bool:
    """Return whether these are all of the pre-registered runs and no others. Only then does the rule apply."""
    complete = sorted(runs["seed"]) == sorted(PREREGISTERED_SEEDS * (NUM_COMPARISONS + 1))
    return complete and runs["preset"].eq("mid").all() and runs["changes"].eq("").all()


def p_cell(p: float) -> Cell:
    return Cell(None if math.isnan(p) else p, lambda p: "< 0.001" if p < 0.001 else f"{p:.3f}", "\N{EN DASH}")


def replication_table(log: pd.DataFrame) -> Table:
    runs = final_values(log)
    decisive = is_decisive(runs)
    runs = with_gains(runs, {"gain": "worst"}).rename(columns={"worst": "worst worker"}).assign(block="")
    columns = {"worst worker": replace(ACCURACY, digits=2, interval=True), "gain": GAIN}
    lines = method_lines(runs, columns, with_seeds=True)
    cells = {line["method"]: getattr(line["gain"], "value", None) for line in lines}
    gains = {str(method): gain for method, gain in cells.items() if isinstance(gain, Interval)}
    p_values = {method: p_value(gain) if gain.n > 1 else math.nan for method, gain in gains.items()}
    corrected = holm(p_values, max(NUM_COMPARISONS, len(gains)))
    for line in lines:
        if (method := str(line["method"])) in gains:
            replicates = "yes" if gains[method].mean > 0 and corrected[method] < LEVEL else "no"
            line |= {"p value": p_cell(p_values[method]), "Holm's p": p_cell(corrected[method])}
            line["replicates"] = replicates if decisive and not math.isnan(gains[method].mean) else "no verdict"
    subject = "Replication on fresh seeds: the worst worker's test accuracy (%) after the last epoch."
    rule = "A gain over D-PSGD, in points, replicates if a paired t-test gives p < 0.05 after Holm's correction."
    pending = "" if decisive else "The rule applies only to the complete set of 40 pre-registered runs."
    return paper_table("Replication", log, lines, subject, rule, pending)
