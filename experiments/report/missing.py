"""Tell the user which runs a table or a figure lacks, what they cost, and how to train them."""

import sys
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path

from aldsgd.records.listings import MissingRuns
from aldsgd.support.commands import call
from aldsgd.support.errors import amount
from experiments.running.configuration import RunConfig
from experiments.running.options import Execution
from experiments.running.wrapping import wrapped
from experiments.study.catalogue import BUNDLED, paper_studies, study_named
from experiments.study.definition import Study
from experiments.study.lookup import find_runs
from experiments.study.results import Results, distinct_runs


def training_hint(
    missing: Sequence[RunConfig], preset: str, command: str, execution: Execution | None = None, *, subject: str = ""
) -> str:
    """Return the lines that count the missing runs, and give their hours and the command that trains them."""
    from experiments.running.cost import describe_cost  # which a complete table does not need

    count = f"Not recorded yet at preset {preset}: {amount(len(missing), 'run')}."
    sentences = subject, count, describe_cost(missing, execution), "To train (or to list, with --list), run:"
    return f"{wrapped(' '.join(filter(None, sentences)))}\n  {command}"


def _cost_of_missing_runs(study: Study, preset: str, folder: Path) -> str:
    from experiments.running.cost import describe_cost

    planned = [run.config for run in study.planned_runs(preset)]
    return describe_cost(config for config, run in zip(planned, find_runs(planned, [folder]), strict=True) if not run)


@contextmanager
def adding_training_time(study: Study, folder: Path, preset: str = "") -> Iterator[None]:
    """Add the time of the missing runs to an error that ends with their command, as a comment of the shell."""
    try:
        yield
    except MissingRuns as error:
        if study.seeds and (preset := preset or study.load(folder).preset) in study.seeds:
            if cost := _cost_of_missing_runs(study, preset, folder):
                raise MissingRuns(f"{error}  # {cost}") from None
        raise


def training_hint_for(study: Study, results: Results, subject: str = "") -> str:
    """Return ``training_hint`` for the runs that a study's results lack."""
    missing = [row.config.but(seed=seed) for row, seed in distinct_runs(results.rows) if seed not in row.runs]
    data = ["--data", "DIR"] if any(config.dataset != "digits" for config in missing) else []
    command = call(study.name, "--preset", results.preset, *data, results=results.folder)
    return training_hint(missing, results.preset, command, subject=subject)


def warn_of_missing_runs(study: Study, results: Results, state: str = "is incomplete") -> None:
    """Print the hint for a user's folder. Most of our full-size runs are missing, and only the captions say so."""
    if results.num_missing and results.folder.resolve() != BUNDLED.resolve():
        print(training_hint_for(study, results, f"{study.output} {state}."), file=sys.stderr)


def warn_of_incomplete_table(name: str, folder: Path) -> None:
    """Do the same for the table NAME or NAME.PRESET, if a study plans its runs."""
    output, _, preset = name.partition(".")
    study = study_named(output)
    if study.output == output and not study.is_listed:
        warn_of_missing_runs(study, study.load(folder, preset or None))


def warn_of_begun_studies(shown: Sequence[Study], folder: Path) -> None:
    """Name those of the paper's studies that have runs of their own, but too few to be among those shown."""
    outputs = {study.output for study in shown}
    if left_out := [study for study in paper_studies() if study.output not in outputs]:
        keys = {run.key for study in shown for *_, run in study.load(folder)}
        for study in left_out:
            if any(run.key not in keys for *_, run in study.load(folder)):
                warn_of_missing_runs(study, study.load(folder), "is left out")
