"""The helpers of ``all``, ``paper_grid``, ``script()`` and their output in version 0.6."""

from argparse import Namespace
from collections.abc import Iterable, Sequence
from dataclasses import replace
from importlib import import_module
from types import ModuleType, SimpleNamespace

from aldsgd.records.store import RunStore
from aldsgd.support.commands import find, registry
from experiments import all as all_command
from experiments import paper_grid
from experiments.cli import output
from experiments.cli.request import matches_stored_list
from experiments.cli.training import RunList, complete_runs, plan_command
from experiments.report.columns import Maker, methods
from experiments.report.layouts import print_table
from experiments.report.terminal import GAP
from experiments.running.forecast import Forecast, missing_runs
from experiments.running.options import Execution
from experiments.running.recorded_times import Clock
from experiments.running.runner import train_in_pool
from experiments.study.catalogue import RESULTS, listed_study, load_study, script_modules
from experiments.study.definition import Configurations, Study
from experiments.study.lookup import Planned
from experiments.study.results import Results


def tables_of(name: str) -> dict:
    study = load_study(name)
    return {study.output: study.recorded_table, **vars(import_module(registry()[name].report)).get("TABLES", {})}


#: The ``TABLES`` of each of the paper's scripts, which included the table of its ``STUDY``.
SCRIPT_TABLES = SimpleNamespace(
    **{name: tables_of(name) for name, script in registry().items() if f"figures.paper.{name}" in script.figures}
)


def experiments() -> dict[str, ModuleType]:
    return {name: module for name, module in script_modules().items() if listed_study(name).in_all}


def plan(names: Iterable[str], options: Namespace) -> dict[str, list[Planned]]:
    commands = {name: [replace(listed_study(name), last=())] for name in names}
    plans, notes = all_command.plan_commands(commands, options, RESULTS)
    for note in notes:
        print(note)
    return {name: list(run_list.runs) for name, (run_list,) in plans.items()}


def missing(entries: dict[str, list[Planned]], store: RunStore) -> list[Planned]:
    return missing_runs(store, all_command.labelled(entries))


def listed_name(name: str) -> str:
    """Return the name under which an experiment's runs are listed, given either of its names."""
    script = find(name)
    return script.listed_as if script else name


def write_lists(entries: dict[str, list[Planned]], store: RunStore, preset: str) -> None:
    for name, runs in entries.items():
        (declared,) = plan_command([listed_study(name)], preset, str(store.root), seeds=[0])
        replace(declared, runs=runs).write(str(store.root))


def train(
    tasks: list[Planned],
    clock: Clock,
    how: Execution,
    *,
    started: float | None = None,
    forecast: Forecast | None = None,
) -> None:
    train_in_pool(tasks, how, forecast or Forecast(tasks, how, prior=clock), started=started)


def list_complete_runs(options: Namespace, folder: str) -> None:
    paper_grid.grid_list(options, folder).write(folder)


def recorded(name: str, options: Namespace, configurations: Configurations) -> str | None:
    if any((options.results, options.seeds, options.link, options.save_models, options.tensorboard)):
        return None
    preset = listed_study(name).load(RESULTS).preset
    study = Study.from_configurations(configurations, name=name, seeds={preset: ()}, table=methods)
    return preset if matches_stored_list(study, RESULTS, preset) else None


def print_recorded(table: Maker, name: str, entries: Sequence[Planned], wide: bool | None) -> None:
    if complete := complete_runs(entries, RESULTS):
        if not listed_study(name).load(RESULTS, "long").listed:
            RunList(name, "long", entries).write(RESULTS)
        print_table(table, f"{name}.long", RESULTS, wide)
    if absent := [entry for entry in entries if entry not in complete]:
        print(output.missing_long_runs(name, absent))


def run_list(results: Results, further: Sequence[Planned], folder: str) -> str:
    changes = f" with {results.changes}" if results.changes else ""
    return output.format_plan(f"Preset {results.preset}{changes}", output.sections_of(results), further, [folder])


def column_blocks(widths: list[int], line_width: int) -> list[list[int]]:
    """Split the column indices into blocks that fit a line. Each block starts with the first column."""
    blocks = [[0]]
    for column in range(1, len(widths)):
        used = sum(widths[index] + len(GAP) for index in blocks[-1])
        if used + widths[column] > line_width and len(blocks[-1]) > 1:
            blocks.append([0])
        blocks[-1].append(column)
    return blocks
