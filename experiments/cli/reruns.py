"""After training, print the user's runs beside the project's recorded runs of the same configurations."""

from collections.abc import Sequence
from pathlib import Path

from experiments.running.configuration import Planned
from experiments.study.catalogue import BUNDLED
from experiments.study.lookup import find_runs


def print_reruns(planned: Sequence[Planned], folder: str) -> None:
    """Print nothing if the project has recorded none of these runs."""
    if Path(folder).resolve() != BUNDLED.resolve() and any(find_runs([config for *_, config in planned], [BUNDLED])):
        from experiments.report.layouts import print_table  # training needs no pandas
        from experiments.report.rerun import rerun_table

        if table := rerun_table(planned, folder, BUNDLED):
            print()
            print_table(table)
