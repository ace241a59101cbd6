"""The first lines of a command, which say what it is about to train or show."""

from collections.abc import Iterable, Sequence

from aldsgd.tables.words import describe_runs, listed
from experiments.running.configuration import RunConfig
from experiments.running.wrapping import wrapped


def print_heading(name: str, configs: Sequence[RunConfig]) -> None:
    print(wrapped(f"{name}: {describe_runs(configs) if configs else 'no runs'}"), flush=True)


def print_edits(configs: Iterable[RunConfig]) -> None:
    """Say that a command's runs are those of edited code, if an edited file matters for any of them."""
    if files := sorted({file for config in configs for file in config.edited_files}):
        print(wrapped(f"Runs of your edited code ({listed(files)}). Those of the unedited code are kept."), flush=True)
