"""Does AL-DSGD converge in fewer epochs than D-PSGD and MATCHA? (claims C7 and C8)

Shows the worst worker's training loss and test accuracy against epochs, for D-PSGD, MATCHA and
AL-DSGD on top of each. Each comparison is made twice: with the baselines that we believe the
authors used, and on equal terms (D-PSGD uses every edge, and all methods use the same graphs).
These are the CIFAR-10 runs of final_accuracy. If the paper is right, AL-DSGD's loss lies below that
of its base algorithm, and its accuracy above.

    python -m experiments.convergence                 table and figure from results/
    python -m experiments.convergence --data DIR      first train what is missing
    python -m experiments.convergence --lambda-n 0.1  try another coefficient

--list gives the running times. --details adds the study convergence_extended, in
experiments/studies/extended/convergence.py.
"""

import sys
from collections.abc import Iterator
from pathlib import Path

if not __package__:  # started by its path instead of with python -m
    sys.path.insert(0, str(Path(__file__).resolve().parents[1]))

import pandas as pd

from aldsgd.logs import RUN, curves, final_values, over_workers, with_gains
from aldsgd.tables.cells import Table
from aldsgd.tables.means import ACCURACY, GAIN, Column
from aldsgd.tables.setting import describe_test_images
from experiments.cli.study_command import main
from experiments.report.paper.answers import speed_answer
from experiments.report.paper.workers import OVER_BASE, method_lines, paper_table
from experiments.settings import CIFAR10, MID_SEEDS
from experiments.shared.comparisons import four_methods
from experiments.shared.trials import Trial
from experiments.study.definition import Study


def trials(preset: str) -> Iterator[Trial]:
    yield from four_methods(CIFAR10[preset])


def table(log: pd.DataFrame) -> Table:
    """Return the worst worker's loss and accuracy after a quarter of the training and at its end, and on average."""
    points = over_workers(curves(log)).pivot(index=RUN, columns="epoch", values=["worst_loss", "worst", "diverged"])
    epochs = points["diverged"].dropna(axis="columns").columns  # those at which every run was evaluated
    shown = list(dict.fromkeys(epochs[max(0, round(share * len(epochs)) - 1)] for share in (0.25, 1)))
    losses = {f"train loss, epoch {epoch}": points["worst_loss", epoch] for epoch in shown}
    accuracies = {f"accuracy, epoch {epoch}": points["worst", epoch] for epoch in shown}
    accuracies["accuracy averaged over epochs"] = points["worst"][epochs].mean(axis="columns", skipna=False)

    runs = final_values(log).join(pd.DataFrame(losses | accuracies), on=RUN)
    runs = with_gains(runs, {"gain in average": "accuracy averaged over epochs"})
    columns = dict.fromkeys(losses, Column(digits=3)) | dict.fromkeys(accuracies, ACCURACY) | {"gain in average": GAIN}
    subject = (
        "Training loss and test accuracy (%) of the worst worker at the given epochs: the highest loss and the "
        "lowest accuracy of any worker."
    )
    early = [f"{quantity}, epoch {epoch}" for epoch in shown[:-1] for quantity in ("train loss", "accuracy")]
    lines = method_lines(runs, columns)
    return paper_table("Convergence", log, lines, subject, describe_test_images(log), OVER_BASE, secondary=early)


STUDY = Study(
    name="convergence",
    output="paper_convergence",
    trials=trials,
    seeds=MID_SEEDS,
    table=table,
    verdicts=speed_answer,
    figures=["figures.paper.convergence"],
    full_size_first=True,
)

if __name__ == "__main__":
    main(STUDY, __doc__)
