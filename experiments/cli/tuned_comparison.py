"""Carry out ``experiments.run --methods``: search, choose, retrain, and show one table and one figure."""

import re
import shlex
import time
import warnings
from argparse import Namespace
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from functools import partial
from pathlib import Path
from typing import Any

from aldsgd.method.ranges import Range
from aldsgd.plots import sheets
from aldsgd.records.runs import Run
from aldsgd.records.same_data import check_same_data
from aldsgd.records.store import RunStore
from aldsgd.support.as_python import digest
from aldsgd.support.errors import amount
from aldsgd.tables.words import describe_runs, listed
from aldsgd.tuning.comparison import Comparison
from aldsgd.tuning.planning import OF_ONE_METHOD
from aldsgd.tuning.search import DIVERGENCE_WARNINGS, Job, Scores, Search
from aldsgd.tuning.tables import describe_spaces, main_table, search_table, trials_table
from experiments.cli import output, training
from experiments.cli.heading import print_edits
from experiments.cli.run_lists import complete_runs, lacking_runs
from experiments.cli.tuning_options import read_problems, read_search
from experiments.report.layouts import print_table
from experiments.report.paper.effect import effect_table
from experiments.running.command import Session
from experiments.running.configuration import Planned, RunConfig
from experiments.running.dispatch import LeftToOthers
from experiments.running.forecast import announce
from experiments.running.gpus import check_gpus
from experiments.running.options import OWN, Execution, execution
from experiments.running.runner import as_present
from experiments.running.wrapping import wrapped
from experiments.shared.trials import Trial
from experiments.study.earlier_version import against_earlier_version
from experiments.study.overrides import as_flags
from experiments.study.results import Results, Row
from figures import style
from figures.options import OWN_FIGURES

#: After so many seconds of waiting, a command tries the missing runs again, in case the other command has ended.
RETRY_SECONDS = 30


def compare_methods(session: Session, options: Namespace) -> None:
    """Train the runs that the results folder lacks, so that the same command resumes after an interruption."""
    problems = read_problems(options)
    check_gpus(how := execution(options, OWN))
    folder = Path(options.out or options.results or OWN_FIGURES)
    with sheets.requested(options.figure_width, options.figure_style) as width:
        search = read_search(options, problems, how)
        methods = [method for problem in problems.values() for method in problem.methods]
        configs = {each.key: method.config for each, method in zip(search.contenders, methods, strict=True)}
        style.check_out(folder)
        trials = _as_held(_plan(search.jobs(), configs, validation=search.validation), how)
        _print_plan(search, configs, trials, how)

        runs = _train(session, "search", trials, how)
        scores = Scores.of(search, runs)
        print()
        print_table(trials_table(scores))
        print()

        final = _as_held(_plan(search.final_jobs(scores.chosen), configs), how)
        comparison = Comparison(scores, scores.arrange(_train(session, "final runs", final, how)))
        print()
        print_table(main_table(scores, comparison.runs))
        print()
        print_table(search_table(scores, comparison.runs))
        _print_chosen(scores)
        _print_edges(scores)
        _print_effect_of_edit(comparison, final, how)

        # The name follows from the runs, so no other comparison replaces these files.
        keys = [run.key for by_seed in comparison.runs.values() for run in by_seed.values()]
        keys += [] if search.names == ["lr"] else [run.key for run in runs]
        keys += [] if search.rank_by == "mean" else [search.rank_by]
        destination = output.Destination(folder=folder, strict=True)
        destination.pending.append(partial(comparison.save, folder / f"tuned_{digest(repr(keys))[:8]}", width))
        output.write_pending(destination)


def _plan(jobs: Sequence[Job], configs: Mapping[str, RunConfig], validation: int | None = None) -> list[Planned]:
    return [
        (job.name, job.seed, configs[job.contender.key].but(**job.options, seed=job.seed, validation=validation))
        for job in jobs
    ]


def _as_held(planned: list[Planned], how: Execution) -> list[Planned]:
    """Return the runs of the code as it is now. They keep their keys if the user edits a file during the training."""
    planned = as_present(planned, how)
    for *_, config in planned:
        config.hold()
    return planned


@contextmanager
def _without_divergence_warnings() -> Iterator[None]:
    """A filter would not reach the warnings that worker processes pass on."""
    show = warnings.showwarning

    def show_others(message: Warning | str, *others: Any) -> None:
        if not re.match(DIVERGENCE_WARNINGS, str(message)):
            show(message, *others)

    with warnings.catch_warnings():
        warnings.showwarning = show_others  # type: ignore[assignment]
        yield


def _train(session: Session, name: str, planned: Sequence[Planned], how: Execution) -> list[Run]:
    """Return the runs. Commands on one results folder share them, and each waits for those that another is training."""
    while True:
        try:
            with _without_divergence_warnings():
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


def _print_plan(search: Search, configs: Mapping[str, RunConfig], trials: list[Planned], how: Execution) -> None:
    """Print the setting, and the cost of both stages. The first trial of each method stands in for its best one."""
    final = _plan(search.final_jobs({each.key: each.points[0] for each in search.contenders}), configs)
    print(f"Setting: {describe_runs(list(configs.values()))}")
    print_edits(config for *_, config in trials)
    problems = f"{len(search.problems)} problems, " * (len(search.problems) > 1)
    plan = (
        f"The search has {amount(len(trials), 'run')}: {problems}{len(search.methods)} methods, up to {search.budget} "
        "trials and "
        f"{amount(len(search.tuning_seeds), 'seed')}, evaluated on {search.validation:,} held-out training samples. "
        f"Then {amount(len(final), 'final run')} use all training samples and the test set."
    )
    print(wrapped(plan), "These values are tried:", *map(wrapped, describe_spaces(search)), sep="\n")
    if search.names != ["lr"]:
        print("To fix an option, give it one value, as in --w-n 0.3, or as w-n=0.3 after one method.")
    elif any(part.ranges for config in configs.values() for part, _ in config.parts):
        print("Only the learning rate is searched; --trials N also searches the methods' own options.")
    if lacking_runs(trials, [str(how.results)]):
        announce("search and final runs", [*trials, *final], how)


def _print_chosen(scores: Scores) -> None:
    print("\nThe chosen values as options, for experiments.run or experiments.check_assumptions:")
    for job in scores.search.final_jobs(scores.chosen)[: len(scores.chosen)]:
        values = {"method": job.contender.method, **job.options}
        # The checker rejects these, and a shell skips what follows the #.
        of_training = {name: values.pop(name) for name in OF_ONE_METHOD if name in values and name != "lr"}
        comment = f"  # to train, add {shlex.join(as_flags(of_training))}" if of_training else ""
        problem = f"  # {job.contender.problem}" if job.contender.problem else ""
        print(f"  {shlex.join(as_flags(values))}{comment}{problem}")


def _print_edges(scores: Scores) -> None:
    at_edge = [each for each in scores.search.contenders if "lr" in scores.at_edge(each)]
    if not at_edge:
        return
    axes = [each.space["lr"] for each in at_edge]
    ends = [end for axis in axes for end in ((axis.low, axis.high) if isinstance(axis, Range) else axis)]
    is_lowest = [scores.chosen[each.key]["lr"] ** 2 < min(ends) * max(ends) for each in at_edge]
    rates = [min(ends) / 2] * any(is_lowest) + sorted({*ends}) + [max(ends) * 2] * (not all(is_lowest))
    wider = f"{rates[0]:g}..{rates[-1]:g}:log" if isinstance(axes[0], Range) else " ".join(f"{r:g}" for r in rates)
    labels = listed(dict.fromkeys(each.label for each in at_edge))
    note = f"The best learning rate of {labels} is at the edge of the search. To widen it, repeat the command with"
    print(f"\n{wrapped(note)}\n  --lr {wider}")


def _print_effect_of_edit(comparison: Comparison, final: Sequence[Planned], how: Execution) -> None:
    """Compare the final runs of custom code with those of its earlier version, if that had the same choices."""
    # Rows are paired only on one graph, so a method that uses none gets the name of the others' graph.
    contenders = {each.key: each for each in comparison.scores.search.contenders}
    planned = [(contenders[key], config) for key, (*_, config) in zip(comparison.runs, final, strict=False)]
    graphs = {each.problem: config.graph for each, config in planned if config.uses_graph}
    first, rows = comparison.scores.search.methods[0].label, []
    for each, config in planned:
        on_graph, runs = config.but(graph=graphs.get(each.problem, RunConfig.graph)), comparison.runs[each.key]
        trial = Trial(each.label, on_graph, each.problem, baseline=None if each.label == first else first)
        rows.append(Row(trial, [*runs], runs))
    results = Results("", rows)
    if of_edit := against_earlier_version(results, str(how.results)):
        print()
        print_table(effect_table(of_edit))
