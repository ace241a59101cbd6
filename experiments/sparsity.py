"""Is the gain of AL-DSGD largest on sparse graphs? (claims C3 and C5)

Shows the final accuracy against the graphs' total degree at the paper's five levels: 13, 11, 9, 7
and 5. The authors' graphs for the first two levels actually have 12 and 10 edges. AL-DSGD rotates
three graphs and is compared with its base algorithm. Each comparison is made twice: with the
baselines that we believe the authors used, and on equal terms (D-PSGD uses every edge, and all
methods use the same graphs). If the paper is right, the gain grows as the degree falls. Preset mid
leaves out MATCHA, and preset paper adds AL-DSGD on two graphs, as in the authors' command.

    python -m experiments.sparsity                 table and figure from results/
    python -m experiments.sparsity --data DIR      first train what is missing
    python -m experiments.sparsity --lambda-n 0.1  try another coefficient

--list gives the running times. --details adds the study sparsity_extended, in
experiments/studies/extended/sparsity.py. The rules for the three verdicts of preset paper, on the
reported range of gains, are in docs/preregistration.md.
"""

import sys
from collections.abc import Iterator
from functools import partial
from pathlib import Path

if not __package__:  # started by its path instead of with python -m
    sys.path.insert(0, str(Path(__file__).resolve().parents[1]))

import pandas as pd

from aldsgd.logs import final_values, mark_borrowed, paired_gains, pooled, variant_name
from aldsgd.tables.cells import Table, heading_row
from aldsgd.tables.means import GAIN, Column, Line
from aldsgd.tables.setting import level_name
from experiments.cli.study_command import main
from experiments.report.paper.answers import answers, verdicts_of_seed_0
from experiments.report.paper.rules import RANGE_OF_GAINS
from experiments.report.paper.workers import paper_table
from experiments.settings import CIFAR10, LEVELS, MID_SEEDS
from experiments.shared.comparisons import FEW_SEEDS, as_the_authors_compare, on_equal_terms
from experiments.shared.trials import AUTHORS, Trial
from experiments.study.definition import Study

#: The levels that main_result and final_accuracy use. They have all five seeds at preset mid.
SHARED_LEVELS = ("100", "53.8")


def trials(preset: str) -> Iterator[Trial]:
    for level in LEVELS:
        base = CIFAR10[preset].but(graph=f"paper:{level}")
        max_seeds = FEW_SEEDS if preset == "mid" and level not in SHARED_LEVELS else None
        yield from as_the_authors_compare(base, matcha=preset != "mid", max_seeds=max_seeds)
        if preset == "paper":
            two_graphs = base.but(method="aldsgd", core="dpsgd_released", graphs=2)
            yield Trial("AL-DSGD on D-PSGD, two graphs", two_graphs, AUTHORS, baseline="D-PSGD")
        yield from on_equal_terms(base, matcha=preset != "mid", max_seeds=max_seeds)


def table(log: pd.DataFrame) -> Table:
    """Return the final accuracy and the gain over the base algorithm, with a column for each sparsity level."""
    log = pooled(log)
    runs = mark_borrowed(final_values(log))
    runs["level"] = [
        graph if pd.isna(edges) else f"{edges} edges ({level_name(graph)})"
        for edges, graph in zip(runs["edges"], runs["graph"], strict=True)
    ]
    gains = {over: paired_gains(runs, ["worst", "mean"], over) for over in ("baseline", "original")}

    def line(name: str, seeds: pd.Series, column: Column) -> Line:
        return {"method": name} | {level: column.of(seeds[seeds.index == level]) for level in runs["level"].unique()}

    lines = []
    for worker in ("worst", "mean"):
        for comparison, block in runs.groupby("comparison", sort=False):
            lines.append(heading_row("method", f"{worker.capitalize()} worker, {comparison}"))
            for method, own in block.set_index("level").groupby("method", sort=False):
                lines.append(line(method, own[worker], Column(100, interval=True)))
                for over, pairs in gains.items():
                    pairs = pairs[(pairs["comparison"] == comparison) & (pairs["method"] == method)].set_index("level")
                    for other, core in pairs[[over, "core"]].head(1).to_numpy():
                        name = f"gain over {other}" if over == "baseline" else variant_name(method, core)
                        lines.append(line(name, pairs[worker], GAIN))
    subject = "Test accuracy (%) after the last epoch, by the number of edges per graph."
    note = "AL-DSGD rotates three graphs, unless its row says otherwise. The percentages are the authors' names."
    return paper_table("Sparsity", log, lines, subject, "Gains are in points.", note)


STUDY = Study(
    name="sparsity",
    output="paper_sparsity",
    trials=trials,
    seeds=MID_SEEDS,
    table=table,
    verdicts=partial(answers, RANGE_OF_GAINS),
    verdicts_by_seed=partial(verdicts_of_seed_0, RANGE_OF_GAINS),
    figures=["figures.paper.sparsity"],
    full_size_first=True,
)

if __name__ == "__main__":
    main(STUDY, __doc__)
