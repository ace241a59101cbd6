"""Print what a study's command has found: its verdicts, its tables, and the effect of what the user changed."""

from argparse import Namespace
from dataclasses import replace
from pathlib import Path

from aldsgd.records.listings import lists, shown
from aldsgd.support.commands import find
from aldsgd.support.errors import amount
from experiments.cli import output
from experiments.cli.heading import print_edits, print_heading
from experiments.cli.request import Action, Request
from experiments.cli.run_lists import RunList
from experiments.report.captions import listed
from experiments.running.wrapping import wrapped
from experiments.study.catalogue import default_folder
from experiments.study.definition import Study
from experiments.study.overrides import flag_of
from figures.options import OWN_FIGURES


def announce(request: Request) -> None:
    """Print the heading of each preset that will be shown."""
    study, options = request.study, request.options
    for preset in request.shown_presets:
        if preset == request.preset:
            is_adapted = request.changes.points[0].keys() & {"dataset", "model", "epochs"}
            name = f"Adapted from preset {preset}" if is_adapted else f"Preset {preset}"
            print_heading(name, [config for *_, config in request.run_lists[0].runs])
            _print_readme_setting(request)
        elif request.action is Action.SHOW:
            recorded = replace(request, preset=preset).load(request.changes.typed).without_missing_rows()
            print_heading(f"Preset {preset}", [row.config for row in recorded.rows])
    print_edits(config for run_list in request.run_lists for *_, config in run_list.runs)
    if not request.with_edits:
        files = listed(replace(request, with_edits=True).edited_files)
        print(wrapped(f"Runs of the unedited code. Your edit of {files} has none yet; to train it, run:"))
        print(f"  {request.training_command(request.changes.flags())}")
    elif study.by_label and request.action is Action.SHOW and not (options.preset or options.results):
        print(f"These are recorded results. To retrain, use --results DIR --preset {request.preset}.")


def _print_readme_setting(request: Request) -> None:
    """If the README's results of this script have another setting, say how to select it."""
    names = [*request.changes.typed, *request.changes.swept, *(["workers"] if request.options.workers else [])]
    changed, script = [flag_of(name) for name in names if name != "methods"], find(request.study.name)
    if script and script.readme_presets and (changed or request.preset not in script.readme_presets):
        presets, without = " or ".join(script.readme_presets), f" without {listed(changed)}" if changed else ""
        print(wrapped(f"For the README's setting of {script.name}, use --preset {presets}{without}."), flush=True)


def show_request(request: Request, *, only_tables: bool = False) -> None:
    """Print the tables of a request. Unless ``only_tables``, write their files and say how to train what they lack."""
    print()
    print_verdicts(request)
    requests = [
        request if preset == request.preset else replace(request, preset=preset) for preset in request.shown_presets
    ]
    tables = [(each, each.study) for each in requests] + [(request, study) for study in request.shown[1:]]
    destination = _destination(request.options, writes=not only_tables)
    for index, (each, study) in enumerate(tables):
        if index:
            print()
        run_list = next(run_list for run_list in each.run_lists if run_list.name == study.output)
        _show_study(each, study, run_list, destination)
        if not only_tables:
            _print_missing_runs(each, study, run_list)
    output.write_pending(destination)


def _destination(options: Namespace, *, writes: bool) -> output.Destination:
    folder = Path(options.out or options.results or OWN_FIGURES) if writes else None
    return output.Destination(folder=folder, strict=bool(options.out), wide=options.wide, width=options.figure_width)


def _show_study(request: Request, study: Study, run_list: RunList, destination: output.Destination) -> None:
    if study.by_label:
        _show_stored_list(request, study, run_list, destination)
    if request.is_changed and study is request.study:
        from experiments.cli.effects import show_changes

        show_changes(request, destination)
    elif not study.by_label and (results := request.load(request.changes.typed)).has_runs:
        output.show(study, results, destination)


def _show_stored_list(request: Request, study: Study, run_list: RunList, destination: output.Destination) -> None:
    folder, name = request.folders[study.output][0], run_list.stored_name
    if request.preset == "long" and request.options.results and request.preset not in lists(folder, name):
        run_list.write(folder)  # such runs are usually trained one by one, with experiments.run
    if name != study.output:  # the study's own figure would draw the runs of the unedited code
        study = replace(study, output=name, figures=())
    if not request.options.out:  # the files of a side study are written only on request
        destination = replace(destination, folder=None)
    results = study.load(folder, request.preset)
    if results.has_runs:
        output.show(study, replace(results, name=shown(folder, name, request.preset)), destination)


def _print_missing_runs(request: Request, study: Study, run_list: RunList) -> None:
    if study.by_label and request.action is Action.TRAIN:
        return
    if missing := request.missing_runs(run_list):
        summary = f"Not recorded yet at preset {request.preset}: {amount(len(missing), 'run')}."
        print("", wrapped(f"{summary} To train (or to list, with --list), run:"), sep="\n")
        print(f"  {request.training_command(request.changes.flags())}")


def print_verdicts(request: Request) -> None:
    study, preset = request.study, request.study.verdict_preset
    if not study.verdicts or request.is_changed or preset not in study.seeds:
        return
    judged = study.load(request.options.results or default_folder([study], preset), preset)
    if preset in request.shown_presets:
        output.print_paragraphs(study.verdicts(judged))
    elif judged.has_runs and request.preset != "smoke":
        notice = f"The verdicts use only preset {preset}. The table below shows preset {request.preset}."
        output.print_paragraphs([*study.verdicts(judged), notice])
