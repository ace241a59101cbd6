"""Does AL-DSGD need fewer bytes to reach a given accuracy? (claim C6)

Shows test accuracy against the bytes that all workers have sent, for D-PSGD, MATCHA and AL-DSGD on
top of each. Each comparison is made twice: with the baselines that we believe the authors used, and
on equal terms (D-PSGD uses every edge, and all methods use the same graphs). These are the CIFAR-10
runs of final_accuracy. AL-DSGD adds only 4 bytes to each message of its base algorithm, so it saves
bytes only if it reaches an accuracy in fewer steps.

    python -m experiments.communication                 table and figure from results/
    python -m experiments.communication --data DIR      first train what is missing
    python -m experiments.communication --lambda-n 0.1  try another coefficient

--list gives the running times. --details adds the study communication_extended, in
experiments/studies/extended/communication.py.
"""

import sys
from collections.abc import Iterator
from pathlib import Path

if not __package__:  # started by its path instead of with python -m
    sys.path.insert(0, str(Path(__file__).resolve().parents[1]))

import pandas as pd

from aldsgd.logs import (
    GAINS,
    RUN,
    curves,
    final_values,
    first_at_target,
    over_workers,
    target_accuracy,
    with_gains,
)
from aldsgd.tables.cells import Table
from aldsgd.tables.means import GAIN, Column
from aldsgd.tables.targets import describe_lost_target, describe_target
from experiments.cli.study_command import main
from experiments.report.paper.answers import bytes_answer
from experiments.report.paper.workers import OVER_BASE, method_lines, paper_table
from experiments.settings import CIFAR10, MID_SEEDS
from experiments.shared.comparisons import four_methods
from experiments.shared.trials import Trial
from experiments.study.definition import Study


def trials(preset: str) -> Iterator[Trial]:
    yield from four_methods(CIFAR10[preset])


def table(log: pd.DataFrame) -> Table:
    """Return the bytes that a method sends in all, and until its mean worker first reaches a target accuracy."""
    points = over_workers(curves(log))
    target = target_accuracy(points)
    reached = first_at_target(points, target).set_index(RUN)["logical_bytes"]
    runs = with_gains(final_values(log).join(reached.rename("reached"), on=RUN))

    unit, size = ("GB", 1e9) if runs["logical_bytes"].max() >= 5e9 else ("MB", 1e6)
    total, to_target = f"{unit} in total", f"{unit} to first reach the target"
    runs = runs.rename(columns={"logical_bytes": total, "reached": to_target})
    runs = runs.rename(columns={"mean": "mean worker", "worst": "worst worker"})
    columns = {total: Column(1 / size), to_target: Column(1 / size, interval=True, is_cost=True)}
    columns |= dict.fromkeys(("mean worker", "worst worker"), Column(100, interval=True))
    notes = [describe_target(points), describe_lost_target(points, target)]
    if log["original"].ne("").any():  # a user's variant
        columns, notes = columns | dict.fromkeys(GAINS, GAIN), [*notes, OVER_BASE]
    if pd.isna(target):
        del columns[to_target]
    subject = "Bytes sent by all workers together, and test accuracy (%) after the last epoch."
    return paper_table("Communication", log, method_lines(runs, columns), subject, *notes)


STUDY = Study(
    name="communication",
    output="paper_communication",
    trials=trials,
    seeds=MID_SEEDS,
    table=table,
    verdicts=bytes_answer,
    figures=["figures.paper.communication"],
    full_size_first=True,
)

if __name__ == "__main__":
    main(STUDY, __doc__)
