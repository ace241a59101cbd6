"""Carry out ``experiments.run --methods``: search, choose, retrain, and show one table and one figure."""

import shlex
import time
import warnings
from argparse import Namespace
from collections.abc import Mapping, Sequence
from functools import partial
from pathlib import Path

from aldsgd.plots import sheets
from aldsgd.plots.options import OWN_FIGURES, output_folder
from aldsgd.records.runs import Run
from aldsgd.records.same_data import check_same_data
from aldsgd.records.store import RunStore, check_folder
from aldsgd.support.as_python import digest
from aldsgd.tables.words import describe_runs
from aldsgd.tuning.comparison import Comparison
from aldsgd.tuning.planning import OF_ONE_METHOD
from aldsgd.tuning.search import DIVERGENCE_WARNINGS, Job, Scores, Search
from aldsgd.tuning.tables import describe_spaces, main_table, search_table, trials_table
from experiments.cli import output, training
from experiments.cli.heading import print_edits
from experiments.cli.run_lists import complete_runs
from experiments.cli.tuning_options import read_problems, read_search
from experiments.report.layouts import print_table
from experiments.running.command import Session
from experiments.running.configuration import Planned, RunConfig
from experiments.running.dispatch import LeftToOthers
from experiments.running.forecast import announce
from experiments.running.gpus import check_gpus
from experiments.running.options import OWN, Execution, execution
from experiments.running.runner import as_present
from experiments.running.wrapping import wrapped
from experiments.study.overrides import as_flags

#: After so many seconds of waiting, a command tries the missing runs again, in case the other command has ended.
RETRY_SECONDS = 30


def compare_methods(session: Session, options: Namespace) -> None:
    """Train the runs that the results folder lacks, so that the same command resumes after an interruption."""
    problems, by_problem = read_problems(options)
    check_gpus(how := execution(options, OWN))
    folder = Path(options.out or options.results or OWN_FIGURES)
    with sheets.requested(options.figure_width, options.figure_style) as width:
        search = read_search(options, problems, by_problem, how)
        methods = [method for own in by_problem for method in own]
        configs = {each.key: method.config for each, method in zip(search.contenders, methods, strict=True)}
        if not options.lists_only:
            check_folder(output_folder(folder), folder, "out")
        trials = _plan(search.jobs(), configs, how, search.validation)
        _print_plan(search, configs, trials, how, lists_only=bool(options.lists_only))
        if options.lists_only:
            return

        runs = _train(session, "search", trials, how)
        scores = Scores.of(search, runs)
        print()
        print_table(trials_table(scores))
        print()

        final = _plan(search.final_jobs(scores.chosen), configs, how)
        comparison = Comparison(scores, scores.arrange(_train(session, "final runs", final, how)))
        print()
        print_table(main_table(scores, comparison.runs, with_bytes=bool(options.with_bytes)))
        print()
        print_table(search_table(scores, comparison.runs))
        _print_chosen(scores)

        # The name follows from the runs, so no other comparison replaces these files.
        keys = [run.key for by_seed in comparison.runs.values() for run in by_seed.values()]
        keys += [] if search.names == ["lr"] else [run.key for run in runs]
        keys += [] if search.rank_by == "mean" else [search.rank_by]
        destination = output.Destination(folder=folder, strict=True)
        name = folder / f"tuned_{digest(repr(keys))[:8]}"
        destination.pending.append(partial(comparison.save, name, width, with_bytes=bool(options.with_bytes)))
        output.write_pending(destination)


def _plan(
    jobs: Sequence[Job], configs: Mapping[str, RunConfig], how: Execution, validation: int | None = None
) -> list[Planned]:
    """Return the runs of the code as it is now. They keep their keys if the user edits a file during the training."""
    planned = [
        (job.name, job.seed, configs[job.contender.key].but(**job.options, seed=job.seed, validation=validation))
        for job in jobs
    ]
    for *_, config in (present := as_present(planned, how)):
        config.hold()
    return present


def _train(session: Session, name: str, planned: Sequence[Planned], how: Execution) -> list[Run]:
    """Return the runs. Commands on one results folder share them, and each waits for those that another is training."""
    while True:
        try:
            with warnings.catch_warnings():
                warnings.filterwarnings("ignore", DIVERGENCE_WARNINGS)
                training.train(session, name, planned, how)
            break
        except LeftToOthers as stop:
            if how.time_limit is not None and time.perf_counter() > session.started + how.time_limit:
                raise
            print(f"{stop}; waiting", flush=True)
            for _ in range(RETRY_SECONDS):
                if len(complete_runs(planned, str(how.results))) < len(planned):
                    time.sleep(1)
    stored = RunStore(str(how.results)).found({config.key for *_, config in planned})
    check_same_data(stored.values(), "remove those of one copy, and train them again")
    return [stored[config.key] for *_, config in planned]


def _print_plan(
    search: Search, configs: Mapping[str, RunConfig], trials: list[Planned], how: Execution, *, lists_only: bool
) -> None:
    """Print the setting, and the cost of both stages. Until the search is done, first trials stand for the best."""
    print(f"Setting: {describe_runs(list(configs.values()))}")
    print_edits(config for *_, config in trials)
    print("The trials have these values:", *map(wrapped, describe_spaces(search)), sep="\n")
    stored = RunStore(str(how.results)).found(keys := [config.key for *_, config in trials])
    if stored.keys() < {*keys}:
        chosen = {each.key: each.points[0] for each in search.contenders}
    elif lists_only:
        chosen = Scores.of(search, [stored[key] for key in keys]).chosen
    else:
        return
    announce("search and final runs", [*trials, *_plan(search.final_jobs(chosen), configs, how)], how)


def _print_chosen(scores: Scores) -> None:
    print("\nThe chosen values as options, for experiments.run or experiments.check_assumptions:")
    for job in scores.search.final_jobs(scores.chosen)[: len(scores.chosen)]:
        values = {"method": job.contender.method, **job.options}
        # The checker rejects these, and a shell skips what follows the #.
        of_training = {name: values.pop(name) for name in OF_ONE_METHOD if name in values and name != "lr"}
        comment = f"  # to train, add {shlex.join(as_flags(of_training))}" if of_training else ""
        problem = f"  # {job.contender.problem}" if job.contender.problem else ""
        print(f"  {shlex.join(as_flags(values))}{comment}{problem}")
