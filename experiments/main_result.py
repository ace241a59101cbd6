"""Does the announced gain reproduce, and where does it come from? (claims C1 and C2)

The authors announce that AL-DSGD improves CIFAR-10 accuracy over D-PSGD by 5.8 points for the
worst worker and by 2.1 points for the output model. This script compares three runs on the
100 % graphs, all with the D-PSGD schedule of the authors' code:

    baseline   D-PSGD on graph A, where that schedule disconnects workers 0 and 4
    AL-DSGD    on graphs A and B, which connect all workers
    control    D-PSGD on graphs A and B, that is, AL-DSGD without its leaders

The paper's actual baseline is unknown, so this pairing is our conjecture. A second block compares
the methods on equal terms: D-PSGD uses every edge, and all methods use the same graphs. Preset
paper adds the corrected baseline, which uses every edge of graph A. The answers below the table
apply the rules of docs/preregistration.md to all recorded seeds of that preset.

    python -m experiments.main_result                 table, figure and answers from results/
    python -m experiments.main_result --data DIR      first train what is missing
    python -m experiments.main_result --lambda-n 0.1  try another coefficient

--list gives the running times. --details adds the study main_result_extended, in
experiments/studies/extended/main_result.py.
"""

import sys
from collections.abc import Iterator
from functools import partial
from pathlib import Path

if not __package__:  # started by its path instead of with python -m
    sys.path.insert(0, str(Path(__file__).resolve().parents[1]))

import pandas as pd

from aldsgd.logs import METHOD, gain_rows, pooled, with_gains, with_workers
from aldsgd.tables.cells import Cell, Table, heading_row
from aldsgd.tables.means import Line
from experiments.cli.study_command import main
from experiments.report.paper.answers import main_answers, main_verdicts_by_seed
from experiments.report.paper.full_size import AL_DSGD, ANNOUNCED, BASELINE, CONTROL, EVERY_EDGE
from experiments.report.paper.workers import WORKERS, apart_lines, method_lines, paper_table, worker_columns
from experiments.settings import CIFAR10, MID_SEEDS
from experiments.shared.comparisons import on_equal_terms
from experiments.shared.trials import AUTHORS, Trial
from experiments.study.definition import Study

SEEDS = MID_SEEDS | {"long": (0,)}
#: The setting to which the announced gains and the outside check refer.
PAPERS_TASK = {"dataset": "CIFAR-10", "split": "iid", "graph": "paper:100", "model": "narrow ResNet-50", "epochs": 200}
#: The workers that the authors' schedule disconnects from the others on graph A.
DISCONNECTED = (0, 4)
THIRD_PARTY_LOG = Path(__file__).resolve().parents[1] / "results" / "reported" / "released_code.csv"
CONTROL_ROW = "authors' D-PSGD (control)"
OUR_ROWS = {
    CONTROL_ROW: "The control is AL-DSGD without its leaders.",
    "D-PSGD (every edge)": "The row with every edge is our correction of the baseline.",
}


def trials(preset: str) -> Iterator[Trial]:
    base = CIFAR10[preset].but(graph="paper:100")
    yield Trial(BASELINE, base.but(method="dpsgd_released", graphs=1), AUTHORS)
    yield Trial(AL_DSGD, base.but(method="aldsgd", core="dpsgd_released", graphs=2), AUTHORS, baseline=BASELINE)
    yield Trial(CONTROL, base.but(method="dpsgd_released", graphs=2), AUTHORS, baseline=BASELINE)
    if preset == "paper":
        yield Trial(EVERY_EDGE, base.but(method="dpsgd", graphs=1), AUTHORS, baseline=BASELINE)
    if preset != "long":
        yield from on_equal_terms(base, matcha=False)


def table(log: pd.DataFrame) -> Table:
    """Return each worker's final accuracy and the gains: the authors' pair, our controls, and on equal terms."""
    runs = with_workers(log)
    columns = worker_columns(runs)
    log, runs, apart = pooled(log), with_gains(pooled(runs)), apart_lines(runs, columns)
    with_seeds = bool(apart) or log.groupby(METHOD)["seed"].agg(frozenset).nunique() > 1
    lines_of = partial(method_lines, columns=columns, with_seeds=with_seeds)
    has_papers_task = (log[list(PAPERS_TASK)] == pd.Series(PAPERS_TASK)).all(axis=None)

    authors, equal_terms = runs[runs["comparison"] == AUTHORS], runs[runs["comparison"] != AUTHORS]
    is_ours = authors["method"].str.startswith(tuple(OUR_ROWS))
    lines = lines_of(pd.concat([authors[~is_ours], authors[is_ours], minus_control(authors)]))
    after_pair = 1 + authors.loc[~is_ours, "method"].nunique()
    if is_ours.any():
        lines.insert(after_pair, heading_row("method", "Our controls"))
    lines += lines_of(equal_terms)
    notes = [f"Gains are in points over the baseline{', or on equal terms over D-PSGD' * (not equal_terms.empty)}."]
    notes += ["A gain uses the seeds that both of its rows have."] * with_seeds
    notes += [note for method, note in OUR_ROWS.items() if log["method"].eq(method).any()]

    if apart:
        lines += apart
        notes.append("The block of GPU runs has means over its seeds, and is kept apart by a pre-registered rule.")
    if has_papers_task:
        announced = {f"gain, {name}": Cell(points, "{:+.1f}".format) for name, points in ANNOUNCED.items()}
        lines.insert(after_pair, {"method": "announced gain", **announced})
        lines += outside_check()
        notes.append("The outside check ran the authors' AL-DSGD on graph A alone, so two workers stay disconnected.")
    return paper_table("Main result", log, lines, WORKERS, *notes)


def minus_control(runs: pd.DataFrame) -> pd.DataFrame:
    """Return what the leaders add to the rotation: AL-DSGD minus the control, paired by seed."""
    control = next((method for method in runs["method"] if method.startswith(CONTROL_ROW)), "")
    runs = runs.assign(control=runs["algorithm"].map({"aldsgd": control}).fillna(""))
    return gain_rows(runs, "control").assign(method="AL-DSGD minus control")


def outside_check() -> list[Line]:
    """Return the final accuracies (%) in a third party's log, which is stored as the means of two groups."""
    last = pd.read_csv(THIRD_PARTY_LOG, comment="#").iloc[-1]
    workers = {str(worker): last["workers_0_and_4" if worker in DISCONNECTED else "other_six"] for worker in range(8)}
    accuracies = workers | {"mean": sum(workers.values()) / len(workers)}
    cells = {heading: Cell(float(value), "{:.1f}".format) for heading, value in accuracies.items()}
    heading = heading_row("method", "Outside check: a third party's full-size run, as two group means (1 seed)")
    return [heading, {"method": "AL-DSGD, their code", "graphs": "A", **cells}]


STUDY = Study(
    name="main_result",
    trials=trials,
    seeds=SEEDS,
    table=table,
    verdicts=main_answers,
    verdicts_by_seed=main_verdicts_by_seed,
    figures=["figures.paper.main_result"],
)

if __name__ == "__main__":
    main(STUDY, __doc__)
