"""Tell the user which runs a table or a figure lacks, what they cost, and how to train them."""

import sys
from collections.abc import Sequence
from pathlib import Path

import pandas as pd

from aldsgd.records.listings import MissingRuns
from aldsgd.support.commands import call
from aldsgd.support.errors import amount
from experiments.running.configuration import RunConfig
from experiments.running.options import Execution
from experiments.running.wrapping import wrapped
from experiments.study.catalogue import BUNDLED, load_log, study_named
from experiments.study.definition import Study
from experiments.study.lookup import missing_configs


def training_hint(
    missing: Sequence[RunConfig], preset: str, command: str, execution: Execution | None = None, *, subject: str = ""
) -> str:
    """Return the lines that count the missing runs, and give their hours and the command that trains them."""
    from experiments.running.cost import describe_cost  # which a complete table does not need

    count = f"Not recorded yet at preset {preset}: {amount(len(missing), 'run')}."
    sentences = subject, count, describe_cost(missing, execution), "To train (or to list, with --list), run:"
    return f"{wrapped(' '.join(filter(None, sentences)))}\n  {command}"


def _hint_for(study: Study, preset: str, folder: Path, subject: str) -> str:
    missing = missing_configs([study.plan(preset)], [folder])
    data = ["--data", "DIR"] if any(config.dataset != "digits" for config in missing) else []
    command = call(study.name, "--preset", preset, *data, results=folder)
    return training_hint(missing, preset, command, subject=subject)


def require_log(name: str, folder: Path, preset: str | None = None) -> pd.DataFrame:
    """Return a study's log. Raises MissingRuns, with the cost and the command of its runs, if the folder has none."""
    study = study_named(name)
    if (log := load_log(name, folder, preset)).empty:
        preset, message = preset or study.default_preset(folder), f"no run of {study.output} is recorded in {folder}"
        if study.seeds:  # and otherwise, no script trains it
            message = " ".join(_hint_for(study, preset, folder, f"{message}.").split())
        raise MissingRuns(message)
    return log


def warn_of_missing_runs(study: Study, log: pd.DataFrame, folder: Path) -> None:
    """Print the hint for a user's folder. Most of our full-size runs are missing, and only the captions say so."""
    if log["missing_runs"].any() and log["preset"].iloc[0] in study.seeds and folder.resolve() != BUNDLED.resolve():
        print(_hint_for(study, log["preset"].iloc[0], folder, f"{study.output} is incomplete."), file=sys.stderr)
