"""Print what a study's command has found: its tables, its answers, and the effect of what the user changed."""

from dataclasses import replace
from pathlib import Path

from aldsgd.plots.options import OWN_FIGURES
from aldsgd.records.log_files import is_bundled
from aldsgd.support.commands import registry
from aldsgd.tables.words import listed
from experiments.cli import output
from experiments.cli.heading import print_edits, print_heading
from experiments.cli.request import Action, Request
from experiments.report.missing import training_hint
from experiments.running.cost import describe_cost
from experiments.running.wrapping import wrapped
from experiments.study.catalogue import default_folder
from experiments.study.overrides import flag_of


def announce(request: Request) -> None:
    """Print the heading of each preset that will be shown."""
    options = request.options
    for each in request.presets:
        if each is request:
            is_adapted = request.changes.points[0].keys() & {"dataset", "model", "epochs"}
            print_heading(f"{'Adapted from preset' if is_adapted else 'Preset'} {request.preset}", request.configs)
            _print_readme_setting(request)
        elif request.action is Action.SHOW:
            missing = {(label, seed) for label, seed, _ in each.missing}
            print_heading(f"Preset {each.preset}", [run[2] for run in each.runs if run[:2] not in missing])
    print_edits(request.configs)
    if not request.with_edits:
        edited = replace(request, with_edits=True)
        print(
            wrapped(
                f"Runs of the unedited code. Your edit of {listed(edited.edited_files)} has none yet; to train it, run:"
            )
        )
        print(f"  {request.training_command(request.changes.flags())}")
        print(wrapped(describe_cost([config for config in edited.configs if config.edited_files], request.execution)))
    elif request.action is Action.SHOW and not (options.preset or options.results or options.show):
        print(f"These are recorded results. To retrain, use --results DIR --preset {request.preset}.")
        print(wrapped(describe_cost(request.configs, request.execution)))


def _print_readme_setting(request: Request) -> None:
    """If the README's results of this script have another setting, say how to select it."""
    changed = [flag_of(name) for name in (*request.changes.typed, *request.changes.swept) if name != "methods"]
    script = registry().get(request.study.name)
    if script and script.readme_presets and (changed or request.preset not in script.readme_presets):
        presets, without = " or ".join(script.readme_presets), f" without {listed(changed)}" if changed else ""
        print(wrapped(f"For the README's setting of {script.name}, use --preset {presets}{without}."), flush=True)


def show_request(request: Request, *, only_tables: bool = False) -> None:
    """Print the tables of a request. Unless ``only_tables``, write their files and say how to train what they lack."""
    options = request.options
    results = None if options.show and options.results and is_bundled(options.results) else options.results
    folder = None if only_tables else Path(options.out or results or OWN_FIGURES)
    destination = output.Destination(
        folder=folder, strict=bool(options.out), wide=options.wide, width=options.figure_width
    )
    judged = {each.preset: each for each in request.presets}.get(request.study.verdict_preset, request.presets[-1])
    for each in (*request.presets, *request.extended):
        print()
        _show_table(each, destination)
        if each is judged:
            _print_answers(each)
        if not only_tables and (missing := [config for *_, config in each.missing]):
            command = each.training_command(each.changes.flags())
            print("", training_hint(missing, each.preset, command, each.execution), sep="\n")
    if request.action is Action.TRAIN and request.preset != "smoke":
        from experiments.cli.reruns import print_reruns  # which showing our own runs does not need

        print_reruns(request.runs, request.own_folder)
    output.write_pending(destination)


def _show_table(request: Request, destination: output.Destination) -> None:
    study = request.study
    if request.is_changed:
        from experiments.cli.effects import show_changes

        show_changes(request, destination)
        return
    if (log := request.log()).empty and not (request.seeds or request.options.link):
        log = study.load(request.folders[0], request.preset)  # the folder may have the log of an earlier script
    if not log.empty:
        output.show(study, log, destination, output.file_stem(study.output, request.preset, seeds=request.seeds or ()))


def _print_answers(request: Request) -> None:
    """Print the answers below the table of a request, from all recorded seeds of the preset that they are made for."""
    study, preset = request.study, request.study.verdict_preset
    if not study.verdicts or request.is_changed or preset not in study.seeds or request.preset == "smoke":
        return
    if preset == request.preset:
        folders, notice = (replace(request, seeds=None) if request.seeds else request).folders, []
    else:
        folders = [request.options.results or default_folder([study], preset)]
        notice = [f"The answers below use only preset {preset}, and not preset {request.preset}."]
    judged = study.load_log(folders, preset)
    if not judged.empty and (answers := study.verdicts(judged)):
        by_seed = study.verdicts_by_seed(judged) if request.options.details and study.verdicts_by_seed else []
        print(*(f"\n{wrapped(paragraph)}" for paragraph in (*notice, *answers, *by_seed)), sep="\n")
