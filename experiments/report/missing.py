"""Tell the user which runs a table or a figure lacks, what they cost, and how to train them."""

import sys
from collections.abc import Sequence
from pathlib import Path

from aldsgd.support.commands import call
from aldsgd.support.errors import amount
from experiments.running.configuration import RunConfig
from experiments.running.options import Execution
from experiments.running.wrapping import wrapped
from experiments.study.catalogue import BUNDLED, paper_studies, studies_of
from experiments.study.definition import Study
from experiments.study.listed_study import ListedStudy
from experiments.study.results import Results, distinct_runs


def training_hint(
    missing: Sequence[RunConfig], preset: str, command: str, execution: Execution | None = None, *, subject: str = ""
) -> str:
    """Return the lines that count the missing runs, and give their hours and the command that trains them."""
    from experiments.running.cost import describe_cost  # which a complete table does not need

    count = f"Not recorded yet at preset {preset}: {amount(len(missing), 'run')}."
    sentences = subject, count, describe_cost(missing, execution), "To train (or to list, with --list), run:"
    return f"{wrapped(' '.join(filter(None, sentences)))}\n  {command}"


def warn_of_missing_runs(study: Study, results: Results, state: str = "is incomplete") -> None:
    """Print the hint for a user's folder. Most of our full-size runs are missing, and only the captions say so."""
    if not results.num_missing or results.folder.resolve() == BUNDLED.resolve():
        return
    missing = [row.config.but(seed=seed) for row, seed in distinct_runs(results.rows) if seed not in row.runs]
    data = ["--data", "DIR"] if any(config.dataset != "digits" for config in missing) else []
    command = call(study.name, "--preset", results.preset, *data, results=results.folder)
    print(training_hint(missing, results.preset, command, subject=f"{study.output} {state}."), file=sys.stderr)


def warn_of_incomplete_table(name: str, folder: Path) -> None:
    """Do the same for the table NAME or NAME.PRESET, if a study plans its runs."""
    output, _, preset = name.partition(".")
    for study in studies_of(output):
        if study.output == output and not isinstance(study, ListedStudy):
            warn_of_missing_runs(study, study.load(folder, preset or None))


def warn_of_begun_studies(shown: Sequence[Study], folder: Path) -> None:
    """Name those of the paper's studies that have runs of their own, but too few to be among those shown."""
    outputs = {study.output for study in shown}
    if left_out := [study for study in paper_studies() if study.output not in outputs]:
        keys = {run.key for study in shown for *_, run in study.load(folder)}
        for study in left_out:
            if any(run.key not in keys for *_, run in study.load(folder)):
                warn_of_missing_runs(study, study.load(folder), "is left out")
