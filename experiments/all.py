"""Train the missing runs of one preset, for all experiments or for selected ones. The paper's six come first.

A run that several experiments share is trained once. After Ctrl-C, --time-limit or a crash, the same command
resumes from the checkpoints. A run that fails is reported at the end and does not stop the others.

examples:
  python -m experiments.all --paper --preset mid --data DIR --results my_results    our six experiments
  python -m experiments.all --preset cpu --list        show the complete and missing runs, and the time needed
  python -m experiments.all --preset cpu --data DIR --results my_results
  python -m experiments.all --preset cpu --data DIR --results my_results --only sparsity ablation

On two CPU cores, preset smoke takes about a minute, and cpu and mid take many hours. At preset paper, choose
experiments with --paper or --only, and look at --list first. Afterwards, paper_tables.py prints the tables and
figures.all draws the figures.
"""

import sys
from argparse import Namespace
from collections.abc import Mapping, Sequence
from dataclasses import replace
from functools import partial
from pathlib import Path

if not __package__:  # started by its path instead of with python -m
    sys.path.insert(0, str(Path(__file__).resolve().parents[1]))

from aldsgd.records.store import RunStore
from aldsgd.support.commands import registry
from aldsgd.support.errors import ConfigError
from experiments.cli.heading import print_edits, print_heading
from experiments.cli.run_lists import (
    RunList,
    add_list_options,
    distinct,
    lacking_runs,
    plan_command,
    reuses_recorded_runs,
)
from experiments.cli.training import train
from experiments.running.command import Session, command
from experiments.running.configuration import Planned
from experiments.running.cost import by_seed, format_costs
from experiments.running.download_hint import print_download_hint
from experiments.running.gpus import check_gpus
from experiments.running.options import execution, launched, parser
from experiments.running.versions.present import present
from experiments.shared.rates import NoRate
from experiments.study.catalogue import default_folder, paper_studies, study_named, with_extended
from experiments.study.definition import Study
from experiments.study.lookup import loading_once

Runs = Sequence[Planned]


def select_studies(only: Sequence[str] | None = None, *, paper: bool = False) -> list[Study]:
    """Return the studies to train, the paper's first. Raises ConfigError if ``only`` has an unknown name."""
    studies = paper_studies()
    if not paper:
        studies += [study for name in registry() for study in with_extended(study_named(name)) if study.in_all]
    known = {study.name: study for study in studies}
    wanted = {study_named(name).name: name for name in only or ()}
    for name in wanted.keys() - known.keys():
        raise ConfigError(f"--only: invalid choice: {wanted[name]!r}; choose from {', '.join(known)}")
    return [study for name, study in known.items() if not only or name in wanted]


def plan_studies(studies: Sequence[Study], options: Namespace, folder: str) -> tuple[list[RunList], list[str]]:
    """Return the runs of each study, and a note for each one that cannot be trained at this preset."""
    run_lists, notes = [], []
    selection = {"seeds": options.seeds, "link": options.link, "adapt": partial(present, folder=folder)}
    for study in studies:
        if options.preset not in study.seeds:
            notes.append(f"{study.name} is left out: it has no preset {options.preset}")
            continue
        try:
            run_lists += plan_command([study], options.preset, folder, **selection)
        except NoRate as error:
            notes.append(f"{study.name} is left out: {error}")
    return run_lists, notes


def labelled(entries: Mapping[str, Runs]) -> list[Planned]:
    """Return every run once, with the name of the first study that needs it before its label."""
    runs = [(f"{name}: {label}", seed, config) for name, own in entries.items() for label, seed, config in own]
    for _, _, config in runs:
        config.hold()
    return distinct(runs)


def not_recorded(run_list: RunList, study: Study, recorded: str) -> RunList:
    """Return the runs that the project's results do not provide. A stored list of runs cannot span two folders."""
    if study.is_listed:
        return replace(run_list, runs=[]) if run_list.is_stored_in(recorded) else run_list
    return replace(run_list, runs=lacking_runs(run_list.runs, [recorded]))


def summary(totals: Mapping[str, int], run_lists: Sequence[RunList], missing: Runs) -> list[str]:
    """Return a line per experiment that says how many of its runs are complete."""
    keys, lines = {config.key for _, _, config in missing}, []
    for each in run_lists:
        left = len(keys & {config.key for _, _, config in each.runs})
        lines.append(f"  {each.name:24s} {totals[each.name] - left:5} of {totals[each.name]} runs")
    return lines


@loading_once()
def main(session: Session) -> None:
    arguments = parser(__doc__, None, jobs=True)
    arguments.add_argument(
        "--paper",
        action="store_true",
        help="train only the runs of our six experiments' tables; --preset gives their size",
    )
    arguments.add_argument("--only", nargs="+", metavar="EXPERIMENT", help="train only these, such as sparsity")
    add_list_options(arguments)
    options = arguments.parse_args()
    options.list |= options.measure
    if launched() > 1:
        raise ConfigError(
            "under a launcher, every process would train all runs: start this command without one, and use --jobs"
        )
    how = execution(options)
    if not options.list:
        check_gpus(how)
    if not how.all_cores:
        how = replace(how, threads=how.threads or 1)  # its runs are in a pool even with --jobs 1
    studies = {study.output: study for study in select_studies(options.only, paper=options.paper)}
    run_lists, notes = plan_studies([*studies.values()], options, str(how.results))
    configs = [config for _, _, config in labelled({each.name: each.runs for each in run_lists})]
    print_heading(f"Preset {options.preset}", configs)
    print_edits(configs)

    totals = {each.name: len(distinct(each.runs)) for each in run_lists}
    folders = [str(how.results)]
    if reuses_recorded_runs(options, how):
        folders.insert(0, default_folder())
        run_lists = [not_recorded(each, studies[each.name], folders[0]) for each in run_lists]
    runs = labelled({each.name: each.runs for each in run_lists})
    missing = [run for run in runs if RunStore(how.results).load(run[2].record()) is None]
    print(*notes, f"Results in {' and '.join(folders)}:", *summary(totals, run_lists, missing), sep="\n")
    if options.list or not missing:
        print(format_costs(by_seed([config for _, _, config in missing]), how, measure=options.measure))
    if options.list or not runs:
        print_download_hint(configs, how)
        return
    # The paper's tables find their runs without a list, so a command that trains nothing does not add one.
    paper = {study.output for study in paper_studies()}
    lists = [each for each in run_lists if missing or each.name not in paper]
    logs = [(studies[each.name], each.preset) for each in run_lists if not each.edited_files]
    train(session, "all", runs, how, lists=lists, logs=logs, list_if_interrupted=True, isolate=True)


if __name__ == "__main__":
    command(main)
