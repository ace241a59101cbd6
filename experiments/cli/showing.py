"""Print what a study's command has found: its verdicts, its tables, and the effect of what the user changed."""

from dataclasses import replace
from pathlib import Path

from experiments.cli import output
from experiments.cli.arguments import FIGURE_FOLDER
from experiments.cli.decision import Action
from experiments.cli.request import Request
from experiments.cli.training import RunList
from experiments.study.catalogue import default_folder
from experiments.study.definition import Study


def show_request(request: Request, *, only_tables: bool = False) -> None:
    """Print the tables of a request. Unless ``only_tables``, write their files and say how to train what they lack."""
    print()
    print_verdicts(request)
    requests = [
        request if preset == request.preset else replace(request, preset=preset) for preset in request.shown_presets
    ]
    tables = [(each, each.study) for each in requests] + [(request, study) for study in request.shown[1:]]
    for index, (each, study) in enumerate(tables):
        if index:
            print()
        run_list = next(run_list for run_list in each.run_lists if run_list.name == study.output)
        destination = _destination(each, study)
        _show_study(each, study, run_list, replace(destination, folder=None) if only_tables else destination)
        if not only_tables:
            _print_missing_runs(each, study, run_list)


def _destination(request: Request, study: Study) -> output.Destination:
    """Return where the files go. Those of a side study are written only on request."""
    options = request.options
    folder = options.out or (None if study.by_label else options.results or FIGURE_FOLDER)
    return output.Destination(
        folder=folder and Path(folder), strict=bool(options.out), wide=options.wide, width=options.figure_width
    )


def _show_study(request: Request, study: Study, run_list: RunList, destination: output.Destination) -> None:
    if request.changes:
        from experiments.cli.effects import show_changes

        return show_changes(request, study, destination)
    results = request.load(study, request.changes.typed)
    if study.by_label and request.preset == "long" and request.options.results and not results.listed:
        run_list.write(request.own_folder)  # such runs are usually trained one by one, with experiments.run
        results = request.load(study, request.changes.typed)
    if results.has_runs:
        output.show(study, results, destination)


def _print_missing_runs(request: Request, study: Study, run_list: RunList) -> None:
    if study.by_label and request.action is Action.TRAIN:
        return
    if missing := request.missing_runs(run_list):
        print(
            f"\n{output.missing_runs(len(missing), request.preset, request.training_command(request.changes.flags()))}"
        )


def print_verdicts(request: Request) -> None:
    study, preset = request.study, request.study.verdict_preset
    if not study.verdicts or request.changes or preset not in study.seeds:
        return
    judged = study.load(request.options.results or default_folder([study], preset), preset)
    if preset in request.shown_presets:
        output.print_paragraphs(study.verdicts(judged))
    elif judged.has_runs and request.preset != "smoke":
        notice = f"The verdicts use only preset {preset}. The table below shows preset {request.preset}."
        output.print_paragraphs([*study.verdicts(judged), notice])
