"""Train what a study's command lacks, and then show it."""

import re
from dataclasses import replace
from pathlib import Path

from aldsgd.support.errors import ConfigError, amount
from experiments.cli.request import Action, Request
from experiments.cli.run_lists import RunList, asks_for_more_than_logs, complete_runs, distinct, lacking_runs
from experiments.cli.showing import announce, show_request
from experiments.cli.training import check_data_folder, train
from experiments.running.command import Session
from experiments.running.configuration import Planned
from experiments.running.download_hint import print_download_hint
from experiments.running.gpus import check_gpus
from experiments.running.options import launched
from experiments.running.record import named_code
from experiments.running.runner import NOTHING_TO_TRAIN


def train_and_show(request: Request, session: Session) -> None:
    """Train the missing runs and print the tables. If the data is absent, print what is recorded before the error."""
    if not _needs_runner(request):
        announce(request)
        print(NOTHING_TO_TRAIN)
        print_download_hint((config for *_, config in request.run_lists[0].runs), request.execution)
        show_request(request)
        return
    check_gpus(request.execution)
    announce(request)
    try:
        _train(session, request)
    except ConfigError as error:
        if re.match(r"no \S+ data in ", str(error)) and launched() == 1:
            show_request(replace(request, action=Action.SHOW), only_tables=True)
        if str(error).startswith("no cifar") and not request.study.is_listed:
            error.args = (f"{error}. To try it without any download, use --preset cpu --dataset digits",)
        raise
    show_request(request)


def _own_lists(request: Request) -> list[RunList]:
    """Return the runs that belong in the user's folder, for each study that has any. The others are recorded."""
    own_lists = []
    for run_list in request.run_lists:
        folder, *recorded = request.folders[run_list.name]
        if folder == request.own_folder:
            own_lists.append(replace(run_list, runs=lacking_runs(run_list.runs, recorded)))
    return own_lists


def runs_to_store(request: Request) -> list[Planned]:
    return distinct(run for run_list in _own_lists(request) for run in run_list.runs)


def _lists_to_store(request: Request) -> list[RunList]:
    """Return the list by which tables and figures find the runs. Changed runs of the paper's tables need none."""
    return [] if request.is_changed and not request.studies[-1].is_listed else _own_lists(request)[-1:]


def _needs_runner(request: Request) -> bool:
    """Return whether there is a run to train, a list to store, or anything else that the runner must report."""
    options, runs = request.options, runs_to_store(request)
    # Under a launcher, the processes may see different folders, so none of them can decide this alone.
    if _lists_to_store(request) or asks_for_more_than_logs(options) or launched() > 1:
        return True
    if request.execution.engine != "auto" or Path(request.own_folder, "states").is_dir():
        return True  # the runner checks the engines of the stored runs, and repairs their final states
    if any("data" in named_code(vars(config)) for *_, config in runs):
        return True  # the runner compares the samples of records that have no beginning
    return len(complete_runs(runs, request.own_folder)) < len(runs)


def _train(session: Session, request: Request) -> None:
    """Train the missing runs, and store the list of the last study."""
    study, runs = request.study, runs_to_store(request)
    if request.changes.on_digits:
        seeds = amount(len(request.seeds or ()), "seed")
        print(
            f"No --data was given, so this trains on the bundled digits, with {seeds} (--seeds chooses others).\n"
            "For CIFAR-10, add --data DIR, and --download if DIR does not have it yet."
        )
    check_data_folder(runs, request.execution)
    of_table = {config.key for *_, config in request.run_lists[0].runs}
    extended = [run for run in runs if run[2].key not in of_table]
    if len(complete_runs(extended, request.own_folder)) < len(extended):
        count = amount(len(runs) - len(extended), "run")
        print(f"The table's {count} come first. The extended study (--details) adds {len(extended)}.")
    lists, logs = _lists_to_store(request), [] if request.is_changed else [(study, request.preset)]
    if request.is_changed:
        from experiments.cli.effects import remember_changes

        remember_changes(request)  # now, so that the folder's page also shows an interrupted command
    train(session, study.name, runs, request.execution, lists=lists, logs=logs, skip_absent_data=True)
