"""Train the missing runs of a command on the datasets that are there, and store its lists of runs."""

import os
import warnings
from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path

from aldsgd.data.catalogue import IMAGE_SETS
from aldsgd.support.errors import ConfigError, amount
from experiments.cli.request import Request
from experiments.cli.run_lists import RunList, complete_runs, distinct, lacking_runs
from experiments.running import runner
from experiments.running.command import Session
from experiments.running.configuration import Planned
from experiments.running.options import Execution, launched
from experiments.study.catalogue import refresh_logs
from experiments.study.definition import Study
from experiments.study.lookup import forget


def train_requests(
    session: Session, name: str, requests: Sequence[Request], runs: Sequence[Planned], **options: bool
) -> None:
    """Train some runs of these requests, and let the user's folder show them. ``options`` are those of ``train``."""
    lists, logs = [], []
    for request in requests:
        if request.is_changed:
            from experiments.cli.effects import changed_experiment

            # Before the training, so that the folder's page also shows an interrupted command.
            changed_experiment(request).save(request.own_folder)
        else:
            run_list = RunList.of(request.study, request.preset, request.plan())
            lists.append(replace(run_list, runs=request.to_store(run_list.runs)))
            logs.append((request.study, request.preset))
    train(session, name, runs, requests[0].execution, lists=lists, logs=logs, **options)


def train(
    session: Session,
    name: str,
    runs: Sequence[Planned],
    execution: Execution,
    *,
    lists: Sequence[RunList] = (),
    logs: Sequence[tuple[Study, str]] = (),
    list_if_interrupted: bool = False,
    skip_absent_data: bool = False,
    isolate: bool = False,
) -> None:
    """Train the runs that the results folder lacks, each once, and then write the lists and the logs.

    The other arguments are those of ``runner.train_missing``.

    Args:
        lists: The lists of runs to store.
        logs: The (study, preset) whose logs the folder gets, beside those that it has. They are written in any case.
        list_if_interrupted: Also write the lists if the command ends early, provided that it completed a run.
        skip_absent_data: If only some of the datasets can be loaded, skip the runs on the others.
    """
    folder = str(execution.results)
    for _, _, config in (run for run_list in lists for run in run_list.runs):
        config.hold()  # its key must not change if the user edits a source file during training
    complete_before = len(complete_runs(runs, folder)) if list_if_interrupted else 0
    should_list = False
    try:
        runner.train_missing(
            session,
            name,
            distinct(runs),
            execution,
            listed=[(run_list.name, run_list.preset) for run_list in lists],
            select=without_absent_datasets if skip_absent_data else None,
            isolate=isolate,
        )
        should_list = True
    finally:
        if not should_list and list_if_interrupted and (session.world is None or session.world.rank == 0):
            should_list = len(complete_runs(runs, folder)) > complete_before
        for run_list in lists if should_list else ():
            run_list.write(folder)
        forget()
        if session.world is None or session.world.rank == 0:
            refresh_logs(folder, logs)


def check_data_folder(entries: Sequence[Planned], execution: Execution) -> None:
    """Raise ConfigError if every dataset has runs to train from a data folder that does not exist.

    This needs no torch, so it can precede the estimate of time. Several processes leave the error to the runner, which
    ends all of them together.
    """
    folder = execution.data or os.environ.get("ALDSGD_DATA") or "data"
    if execution.download or launched() > 1 or Path(folder).expanduser().exists():
        return
    configs = [config for _, _, config in entries]
    needed = {config.dataset for _, _, config in lacking_runs(entries, [str(execution.results)])}
    if configs and all(config.dataset in needed and config.dataset in IMAGE_SETS for config in configs):
        raise ConfigError(
            f"no {configs[0].dataset} data in {folder}: the folder does not exist; add --download to create "
            "it, or name another folder with --data"
        )


def without_absent_datasets(entries: Sequence[Planned], execution: Execution) -> list[Planned]:
    """Drop the missing runs whose dataset cannot be loaded, with one warning per dataset.

    If that is the case for every dataset, nothing is dropped, so that the runner reports the error.
    """
    datasets = {config.dataset for _, _, config in entries}
    if len(datasets) < 2 or execution.download:
        return list(entries)
    from experiments.running.samples import samples_of  # only here, since it loads torch

    missing = [config for _, _, config in lacking_runs(entries, [str(execution.results)])]
    errors = {}
    for dataset, config in {config.dataset: config for config in missing}.items():
        try:
            samples_of(config, execution)
        except ConfigError as error:
            errors[dataset] = error
    if set(errors) == datasets:
        return list(entries)
    for dataset, reason in errors.items():
        count = sum(config.dataset == dataset for config in missing)
        warnings.warn(f"skipping {amount(count, 'run')} on {dataset}: {reason}", stacklevel=2)
    skipped = {config.key for config in missing if config.dataset in errors}
    return [entry for entry in entries if entry[2].key not in skipped]
