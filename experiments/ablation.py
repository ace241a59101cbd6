"""Which part of AL-DSGD produces its gain? (the mechanisms behind claims C1, C2 and C5)

The paper credits three mechanisms: extra averaging weights for two leaders, a pull toward them,
and rotating graphs. This script switches on the weights, the pull, each leader and the rotation
separately, on CIFAR-10 with 8 workers on the 53.8 % graphs.

    python -m experiments.ablation                 table and figure from results/
    python -m experiments.ablation --data DIR      first train what is missing
    python -m experiments.ablation --lambda-n 0.1  another coefficient; parts that are off stay off

--list gives the running times. --details adds the study ablation_extended, in
experiments/studies/extended/ablation.py.
"""

import sys
from collections.abc import Iterator
from pathlib import Path

if not __package__:  # started by its path instead of with python -m
    sys.path.insert(0, str(Path(__file__).resolve().parents[1]))

import pandas as pd

from aldsgd.logs import final_values, gain_rows, with_gains
from aldsgd.tables.cells import Table, heading_row
from aldsgd.tables.setting import block_names
from experiments.cli.study_command import main
from experiments.report.paper.answers import ablation_answer
from experiments.report.paper.workers import FINAL_COLUMNS, method_lines, paper_table
from experiments.settings import CIFAR10, MID_SEEDS
from experiments.shared.comparisons import ROTATING
from experiments.shared.trials import AUTHORS, EQUAL_TERMS, EQUAL_TERMS_ONE_GRAPH, Trial
from experiments.study.definition import Study

#: Label -> the coefficients that are switched off. c1 and c2 are the weights, p1 and p2 the forces; c1 and p1 belong
#: to the best worker, c2 and p2 to the maximum-degree worker.
SWITCHED_OFF = {
    "weights only": ("p1", "p2"),
    "force only": ("c1", "c2"),
    "best worker only": ("c2", "p2"),
    "maximum-degree worker only": ("c1", "p1"),
    "AL-DSGD": (),
}


def trials(preset: str) -> Iterator[Trial]:
    base = CIFAR10[preset]

    dpsgd, al_dsgd = base.but(method="dpsgd_released"), base.but(method="aldsgd", core="dpsgd_released")
    yield Trial("D-PSGD", dpsgd, AUTHORS)
    yield Trial("leaders only", al_dsgd, AUTHORS, baseline="D-PSGD")
    yield Trial("rotation only", dpsgd.but(graphs=ROTATING), AUTHORS, baseline="D-PSGD")
    yield Trial("AL-DSGD", al_dsgd.but(graphs=ROTATING), AUTHORS, baseline="D-PSGD")

    dpsgd, al_dsgd = base.but(method="dpsgd"), base.but(method="aldsgd", core="dpsgd")
    yield Trial("D-PSGD", dpsgd.but(graphs=ROTATING), EQUAL_TERMS)
    for label, coefficients in SWITCHED_OFF.items():
        config = al_dsgd.but(graphs=ROTATING, **dict.fromkeys(coefficients, 0.0))
        yield Trial(label, config, EQUAL_TERMS, baseline="D-PSGD")

    yield Trial("D-PSGD", dpsgd, EQUAL_TERMS_ONE_GRAPH)
    yield Trial("AL-DSGD", al_dsgd, EQUAL_TERMS_ONE_GRAPH, baseline="D-PSGD")


def table(log: pd.DataFrame) -> Table:
    """Return the final accuracies, their gains over the first row of each block, and what rotation adds."""
    runs = final_values(log)
    for heading, names in {"weights": ["c1", "c2"], "pulls": ["p1", "p2"]}.items():
        runs[heading] = [
            ", ".join(f"{value:g}" for value in pair if pd.notna(value)) for pair in runs[names].to_numpy()
        ]
    runs = with_gains(runs)
    # The single parts of AL-DSGD are our runs, and not the authors'.
    runs["block"] = block_names(runs).replace("As the authors compare", "Added to the authors' D-PSGD")
    lines = method_lines(runs, FINAL_COLUMNS, "weights", "pulls")
    if rotation := method_lines(gain_of_rotation(runs), FINAL_COLUMNS):
        lines += [heading_row("method", "Rotation on equal terms: three graphs minus graph A"), *rotation]

    subject = "Final test accuracy (%) of the mean and the worst worker with single parts of AL-DSGD switched on."
    notes = (
        "Gains are in points over the first row of the block. "
        "Any pair of coefficients begins with the lowest-loss leader's. An isolated worker has no leader."
    )
    return paper_table("Ablation", log, lines, subject, notes, secondary=["weights", "pulls"])


def gain_of_rotation(runs: pd.DataFrame) -> pd.DataFrame:
    """Return each method on equal terms minus the same method on graph A alone, paired by seed."""
    runs = runs.dropna(subset="key").assign(fixed=runs["method"] + " on graph A")
    fixed = runs[runs["comparison"] == EQUAL_TERMS_ONE_GRAPH]
    fixed = fixed.assign(comparison=EQUAL_TERMS, method=fixed["fixed"], fixed="")
    pairs = gain_rows(pd.concat([runs[runs["comparison"] == EQUAL_TERMS], fixed]), "fixed")
    return pairs.reindex(columns=runs.columns).assign(block="")


STUDY = Study(
    name="ablation",
    output="paper_ablation",
    trials=trials,
    seeds=MID_SEEDS,
    table=table,
    verdicts=ablation_answer,
    verdict_preset="mid",
    figures=["figures.paper.ablation"],
)

if __name__ == "__main__":
    main(STUDY, __doc__)
