"""After training, print the user's runs beside the project's recorded runs of the same configurations."""

from collections.abc import Iterator, Sequence
from pathlib import Path

from experiments.cli.request import Request
from experiments.running.configuration import Planned
from experiments.shared.trials import block_names, method_name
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


def print_reruns_of_study(request: Request) -> None:
    """Do the same for the table of a study's script."""
    runs = request.run_lists[0].runs if request.study.is_listed else [*_named_as_in_table(request)]
    print_reruns(runs, request.own_folder)


def _named_as_in_table(request: Request) -> Iterator[Planned]:
    changes = request.changes
    for overrides in (*changes.points, *(request.defaults[:1] if changes.trains_default else ())):
        plan = request.plan(overrides)
        blocks = block_names(trial for trial, _ in plan)
        for trial, seeds in plan:
            label = f"{blocks[trial.group]}: {method_name(trial)}{changes.point_name(overrides)}"
            yield from ((label, seed, trial.config.but(seed=seed)) for seed in seeds)
