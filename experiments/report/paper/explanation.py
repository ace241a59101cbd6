"""The report's tables for the two tests of our explanation: the corrected baseline, and the size of a group."""

from pathlib import Path

from aldsgd.records.listings import MissingRuns
from aldsgd.records.runs import Run
from experiments.report.captions import listed
from experiments.report.cells import Cell, Table
from experiments.report.paper import wording
from experiments.report.paper.communication import bytes_sent
from experiments.report.paper.full_size import PREDICTED, SPARSE_BASELINE, accuracy_by_group_size, select_rows
from experiments.report.paper.main_result import AL_DSGD, CONTROL, EVERY_EDGE
from experiments.running.configuration import from_record
from experiments.shared.setups.paper import islands
from experiments.study.catalogue import load_study
from experiments.study.results import worst_worker

SETTING = "CIFAR-10, the paper's ResNet-50, 200 epochs, one seed."


def load_preregistered_runs(root: Path, script: str, *labels: str) -> dict[str, Run]:
    """Return label -> seed 0 of that row at preset paper."""
    rows = select_rows(load_study(script).load(root, "paper"), *labels)
    if missing := [f'"{row.label}"' for row in rows if 0 not in row.runs]:
        raise MissingRuns(f"this table needs seed 0 of {listed(missing)} from {script} at preset paper")
    return {row.label: row.runs[0] for row in rows}


def corrected_baseline_table(root: Path) -> Table:
    """Return the accuracy and the traffic of the three runs that connect all workers of the dense graph."""
    runs = load_preregistered_runs(root, "main_result", AL_DSGD, CONTROL, EVERY_EDGE)
    lines = [
        {
            "method": wording.method_label(label, from_record(run.config)),
            "worst worker": Cell(100 * worst_worker(run), "{:.2f}".format),
            "GB sent": Cell(bytes_sent(run) / 1e9, "{:.0f}".format),
            "bytes relative to AL-DSGD": Cell(bytes_sent(run) / bytes_sent(runs[AL_DSGD]), "{:.1f}".format),
        }
        for label, run in runs.items()
    ]
    subject = "Final test accuracy (%) on the 100 % graphs, and the bytes sent by all workers together."
    return Table.of(f"{subject} {SETTING}", lines)


def group_size_table(root: Path) -> Table:
    """Return the predicted and the measured accuracy for each size of connected group on the sparse graph."""
    (run,) = load_preregistered_runs(root, "final_accuracy", SPARSE_BASELINE).values()
    measured, groups = accuracy_by_group_size(run), islands(run.config)
    lines = [
        {
            "workers": listed(sorted(worker for group in groups if len(group) == size for worker in group)),
            "group size": Cell(size),
            "predicted": Cell(band.centre),
            "tolerance": Cell(band.tolerance),
            "measured": Cell(100 * measured[size], "{:.2f}".format),
        }
        for size, band in PREDICTED.items()
    ]
    return Table.of(f"Mean final test accuracy (%) with the authors' D-PSGD on graph A at 53.8 %. {SETTING}", lines)
