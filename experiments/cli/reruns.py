"""After training, print the user's runs beside the project's recorded runs of the same configurations."""

from collections.abc import Iterable, Iterator
from pathlib import Path

from experiments.cli.request import Request
from experiments.report.layouts import print_table
from experiments.report.paper import wording
from experiments.report.rerun import rerun_table
from experiments.running.configuration import Planned
from experiments.study.catalogue import BUNDLED


def print_reruns(planned: Iterable[Planned], folder: str) -> None:
    """Print nothing if the project has recorded none of these runs."""
    if Path(folder).resolve() != BUNDLED.resolve() and (table := rerun_table(planned, folder, BUNDLED)):
        print()
        print_table(table)


def print_reruns_of_study(request: Request) -> None:
    """Do the same for the table of a study's script."""
    runs = request.run_lists[0].runs if request.study.is_listed else _named_as_in_table(request)
    print_reruns(runs, request.own_folder)


def _named_as_in_table(request: Request) -> Iterator[Planned]:
    changes = request.changes
    for overrides in (*changes.points, *(request.defaults[:1] if changes.trains_default else ())):
        results = request.load(overrides)
        for row in results.rows:
            method = wording.method_label(row.label, row.config).shown
            label = f"{wording.group_name(results, row)}: {method}{changes.point_name(overrides)}"
            yield from ((label, seed, row.config.but(seed=seed)) for seed in row.seeds)
