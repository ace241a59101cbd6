"""Print what a study's command has found: its tables, its answers, and the effect of what the user changed."""

from argparse import Namespace
from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path

from aldsgd.plots.options import OWN_FIGURES
from aldsgd.records.listings import lists
from aldsgd.records.log_files import is_bundled
from aldsgd.support.commands import find
from aldsgd.tables.words import listed
from experiments.cli import output
from experiments.cli.heading import print_edits, print_heading
from experiments.cli.request import Action, Request
from experiments.report.missing import training_hint
from experiments.running.configuration import Planned
from experiments.running.cost import describe_cost
from experiments.running.wrapping import wrapped
from experiments.study.catalogue import default_folder, refresh_logs, write_log
from experiments.study.definition import Study
from experiments.study.overrides import flag_of


def announce(request: Request) -> None:
    """Print the heading of each preset that will be shown."""
    options = request.options
    for preset in request.shown_presets:
        if preset == request.preset:
            is_adapted = request.changes.points[0].keys() & {"dataset", "model", "epochs"}
            name = f"Adapted from preset {preset}" if is_adapted else f"Preset {preset}"
            print_heading(name, [config for *_, config in request.run_lists[0].runs])
            _print_readme_setting(request)
        elif request.action is Action.SHOW:
            other = replace(request, preset=preset)
            missing = {config.key for *_, config in other.missing_runs(other.run_lists[0])}
            print_heading(f"Preset {preset}", [run[2] for run in other.run_lists[0].runs if run[2].key not in missing])
    print_edits(config for run_list in request.run_lists for *_, config in run_list.runs)
    if not request.with_edits:
        files = listed(replace(request, with_edits=True).edited_files)
        print(wrapped(f"Runs of the unedited code. Your edit of {files} has none yet; to train it, run:"))
        print(f"  {request.training_command(request.changes.flags())}")
        edited = replace(request, with_edits=True).run_lists[0].runs
        print(wrapped(_cost_of([run for run in edited if run[2].edited_files], request)))
    elif request.action is Action.SHOW and not (options.preset or options.results or options.show):
        print(f"These are recorded results. To retrain, use --results DIR --preset {request.preset}.")
        print(wrapped(_cost_of(request.run_lists[0].runs, request)))


def _cost_of(runs: Sequence[Planned], request: Request) -> str:
    return describe_cost([config for *_, config in runs], request.execution)


def _print_readme_setting(request: Request) -> None:
    """If the README's results of this script have another setting, say how to select it."""
    names = [*request.changes.typed, *request.changes.swept, *(["workers"] if request.options.workers else [])]
    changed, script = [flag_of(name) for name in names if name != "methods"], find(request.study.name)
    if script and script.readme_presets and (changed or request.preset not in script.readme_presets):
        presets, without = " or ".join(script.readme_presets), f" without {listed(changed)}" if changed else ""
        print(wrapped(f"For the README's setting of {script.name}, use --preset {presets}{without}."), flush=True)


def show_request(request: Request, *, only_tables: bool = False) -> None:
    """Print the tables of a request. Unless ``only_tables``, write their files and say how to train what they lack."""
    if request.preset == "long" and request.options.results and not is_bundled(request.own_folder):
        _list_long_runs(request)
    print()
    requests = [
        request if preset == request.preset else replace(request, preset=preset) for preset in request.shown_presets
    ]
    _write_logs(request, requests)
    tables = [(each, each.study) for each in requests] + [(request, study) for study in request.studies[1:]]
    destination = _destination(request.options, writes=not only_tables)
    judged = next((each for each in requests if each.preset == request.study.verdict_preset), requests[-1])
    for index, (each, study) in enumerate(tables):
        if index:
            print()
        _show_study(each, study, destination)
        if each is judged and study is request.study:
            _print_answers(each)
        if not only_tables:
            _print_missing_runs(each, study)
    if request.action is Action.TRAIN and request.preset != "smoke":
        from experiments.cli.reruns import print_reruns_of_study  # which showing our own runs does not need

        print_reruns_of_study(request)
    output.write_pending(destination)


def _write_logs(request: Request, shown: Sequence[Request]) -> None:
    """Bring the logs of the user's folder up to date. That of a table with our runs in it has these too."""
    study, folder = request.study, request.own_folder
    folders, may_write = request.folders[study.output], request.action is Action.TRAIN or not is_bundled(folder)
    if folders[0] != folder or not may_write or not (request.action is Action.TRAIN or request.options.results):
        return
    refresh_logs(folder, [] if request.is_changed else [(study, each.preset) for each in shown])
    if folders[1:] and not request.is_changed:
        write_log(folder, f"{study.name}.{request.preset}", lambda: replace(request, seeds=None).log({}))


def _destination(options: Namespace, *, writes: bool) -> output.Destination:
    results = None if options.show and options.results and is_bundled(options.results) else options.results
    folder = Path(options.out or results or OWN_FIGURES) if writes else None
    return output.Destination(folder=folder, strict=bool(options.out), wide=options.wide, width=options.figure_width)


def _show_study(request: Request, study: Study, destination: output.Destination) -> None:
    if request.is_changed and study is request.study:
        from experiments.cli.effects import show_changes

        show_changes(request, destination)
    elif study.is_listed:
        stored = replace(study, output=request.run_list_of(study).stored_name)
        if not (log := stored.load_log(request.folders[study.output], request.preset)).empty:
            output.show(stored, log, destination)
    elif not (log := request.log(request.changes.typed)).empty:
        output.show(study, log, destination, request.seeds or ())


def _list_long_runs(request: Request) -> None:
    """Store the list of preset long, whose runs are usually trained one by one with ``experiments.run``."""
    run_list = request.run_lists[-1]
    if not request.changes and request.preset not in lists(request.own_folder, run_list.stored_name):
        run_list.write(request.own_folder)


def _print_missing_runs(request: Request, study: Study) -> None:
    if missing := request.missing_runs(request.run_list_of(study)):
        configs, command = [config for *_, config in missing], request.training_command(request.changes.flags())
        print("", training_hint(configs, request.preset, command, request.execution), sep="\n")


def _print_answers(request: Request) -> None:
    """Print the answers below the table of a request, from all recorded seeds of the preset that they are made for."""
    study, preset = request.study, request.study.verdict_preset
    if not study.verdicts or request.is_changed or preset not in study.seeds or request.preset == "smoke":
        return
    if preset == request.preset:
        folders, notice = replace(request, seeds=None).folders[study.output], []
    else:
        folders = [request.options.results or default_folder([study], preset)]
        notice = [f"The answers below use only preset {preset}, and not preset {request.preset}."]
    judged = study.load_log(folders, preset)
    if not judged.empty and (answers := study.verdicts(judged)):
        by_seed = study.verdicts_by_seed(judged) if request.options.details and study.verdicts_by_seed else []
        print(*(f"\n{wrapped(paragraph)}" for paragraph in (*notice, *answers, *by_seed)), sep="\n")
