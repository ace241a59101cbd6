"""The command line of every study: list its runs, or train the missing ones and show the table and the figure."""

import shlex
import sys
from argparse import Namespace
from collections.abc import Sequence
from contextlib import AbstractContextManager, nullcontext
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import Any

from aldsgd.support import attempt
from aldsgd.support.commands import call
from aldsgd.support.errors import ConfigError, amount
from experiments.cli import output
from experiments.cli.absent_data import check_data_folder
from experiments.cli.arguments import make_parser
from experiments.cli.decision import Action
from experiments.cli.heading import print_heading
from experiments.cli.override_options import add_method_options
from experiments.cli.request import Request, adds_runs, data_is_named, read_request
from experiments.cli.training import RunList, complete_runs, distinct, plan_command, train
from experiments.running.command import Session, command
from experiments.running.gpus import with_working_gpus
from experiments.running.options import launched
from experiments.running.runner import NOTHING_TO_TRAIN
from experiments.study.catalogue import RESULTS, default_folder, extended_studies
from experiments.study.changed import ChangedExperiment
from experiments.study.definition import Study
from experiments.study.lookup import Planned, find_runs
from experiments.study.overrides import Overrides
from experiments.study.results import Results
from figures.options import PAGE_WIDTH, add_style_options

NO_RECORDED_RUNS = (
    "note: the recorded runs are not here. The package includes only those of the paper's experiments; run this "
    "command in a clone of the repository to print its table without training."
)


def main(study: Study, description: str | None) -> None:
    """Run a study's script. ``description`` is its help text."""
    studies = [study, *extended_studies(study.name)]
    command(partial(run_studies, studies, description or study.name))


def run_studies(studies: Sequence[Study], description: str, session: Session, **defaults: object) -> Request:
    """Carry out the command line of a script that consists of these studies, and return what it asked for.

    ``defaults`` replaces the default values of its options.
    """
    parser = make_parser(studies, description)
    parser.set_defaults(**defaults)
    if not studies[0].fixed:
        add_method_options(parser, sys.argv[1:])
    add_style_options(parser)
    options = parser.parse_args()
    with _figure_style(options) as options.figure_width:
        return _carry_out(read_request(studies, options), session)


def _figure_style(options: Namespace) -> AbstractContextManager[float]:
    """Read the style file before anything is trained. Without one, matplotlib is not loaded yet."""
    if options.figure_style is None:
        return nullcontext(options.figure_width or PAGE_WIDTH)
    from figures.sheets import requested

    return requested(options.figure_width, options.figure_style)


def _carry_out(request: Request, session: Session) -> Request:
    run_lists = plan(request)
    if request.action is Action.TRAIN and request.execution.device != "cpu" and _needs_runner(request, run_lists):
        request = replace(request, execution=with_working_gpus(request.execution))
    announce(request, run_lists[0])
    if request.action is Action.LIST:
        print_plan(request, run_lists)
        return request
    if request.action is Action.TRAIN:
        train_request(session, request, run_lists)
        _remember_changes(request)
    for study, run_list in zip(request.shown, run_lists, strict=False):
        print()
        if study.fixed:
            show_stored_list(request, study, run_list)
        else:
            show_rows(request)
    return request


def plan(request: Request) -> list[RunList]:
    return plan_command(request.studies, request.preset, request.folders[0], **request.selection)


def announce(request: Request, run_list: RunList) -> None:
    study, options = request.study, request.options
    changed = [
        word for word in replace(request.typed, methods=None, method_options={}).flags() if word.startswith("--")
    ]
    changed += ["--workers"] if options.workers else []
    for preset in request.shown_presets:
        if preset == request.preset:
            print_heading(preset, [config for _, _, config in run_list.runs], [study.name], changed=changed)
        elif request.action is Action.SHOW:
            recorded = replace(request, preset=preset).load().without_missing_rows()
            print_heading(preset, [row.config for row in recorded.rows], [])
    if not study.fixed or options.preset or options.results:
        return
    if request.action is Action.SHOW:
        print(f"These are recorded results. To retrain, use --results DIR --preset {request.preset}.")
    elif not (options.seeds or options.data or options.workers or Path(RESULTS, "experiments").is_dir()):
        print(NO_RECORDED_RUNS, file=sys.stderr)


def print_plan(request: Request, run_lists: Sequence[RunList]) -> None:
    request.overrides.warn_if_unusual()  # in training, AL-DSGD itself warns
    first, *others = run_lists
    sections = {first.name: first.runs} if request.study.fixed else output.sections_of(request.load())
    changes = f" with {shlex.join(request.overrides.flags())}" if request.overrides else ""
    extended = [run for run_list in others for run in run_list.runs]
    print(output.format_plan(f"Preset {request.preset}{changes}", sections, extended, request.folders))


def _asks_question(typed: Overrides) -> bool:
    """Return whether a change calls for a comparison with the default.

    Fewer epochs are usually meant to save time, and a dataset needs its own model and learning rate.
    """
    return bool(typed.coefficients or typed.method_options or typed.settings or (typed.lr and not typed.dataset))


def _trains_defaults(request: Request) -> bool:
    """Return whether the default setting is trained too. On the digits, that takes seconds."""
    return _asks_question(request.typed) and request.overrides.dataset == "digits"


def runs_to_store(request: Request, run_lists: Sequence[RunList]) -> list[Planned]:
    """Return the runs that the results folder needs: those of the lists, unless another folder provides them."""
    if _trains_defaults(request):
        run_lists = [*run_lists, *(run_list for default in request.with_defaults()[:1] for run_list in plan(default))]
    runs = distinct(run for run_list in run_lists for run in run_list.runs)
    elsewhere = find_runs([config for _, _, config in runs], request.folders[1:])
    return [run for run, found in zip(runs, elsewhere, strict=True) if found is None]


def entries_at(request: Request, preset: str) -> list[Planned]:
    """Return the runs that the same request would have at another preset, for the runner's estimates of time."""
    other = replace(request, preset=preset)
    return runs_to_store(other, plan(other))


def _needs_runner(request: Request, run_lists: Sequence[RunList]) -> bool:
    """Return whether there is a run to train, a list to store, or anything else that the runner must report."""
    options, runs = request.options, runs_to_store(request, run_lists)
    needs_list = not request.overrides and (options.results or request.shown[-1].fixed)
    # Under a launcher, the processes may see different folders, so none of them can decide this alone.
    if needs_list or options.save_models or options.tensorboard or launched() > 1:
        return True
    return len(complete_runs(runs, request.folders[0])) < len(runs)


def train_request(session: Session, request: Request, run_lists: Sequence[RunList]) -> None:
    """Train the missing runs and store the list of the last study. Changed settings store no list."""
    study, options = request.study, request.options
    runs, lists = runs_to_store(request, run_lists), [] if request.overrides else run_lists[-1:]
    complete = len(complete_runs(runs, request.folders[0])) == len(runs)
    if not _needs_runner(request, run_lists):
        if data_is_named(options):
            print(NOTHING_TO_TRAIN)
        return
    if request.moved_to_digits:
        print_digits_notice(request)
    session.presets = {preset: partial(entries_at, request, preset) for preset in study.seeds}
    try:
        check_data_folder(runs, request.execution)
        own = len(distinct(run_lists[0].runs))
        if len(run_lists) > 1 and len(runs) > own and not complete:
            print(
                f"The table's {amount(own, 'run')} come first. The extended study (--details) adds {len(runs) - own}."
            )
        train(session, study.name, runs, request.execution, lists=lists, skip_absent_data=not study.fixed)
    except ConfigError as error:
        if str(error).startswith("no cifar") and not study.fixed:
            error.args = (f"{error}. {output.WITHOUT_DATA}",)
        raise


def _remember_changes(request: Request) -> None:
    """Store the changed settings beside their runs, so that the folder's page can show this experiment."""
    folder = Path(request.folders[0])
    if request.study.fixed or not adds_runs(request.study, request.overrides, request.preset) or not folder.is_dir():
        return
    ChangedExperiment(
        name=output.file_stem(request.study, request.load()),
        script=request.study.name,
        preset=request.preset,
        overrides=request.overrides,
        defaults=[default.overrides for default in request.with_defaults()],
        change_note=request.change_note(),
        seeds=request.options.seeds,
        link=request.options.link,
        uses_recorded_runs=len(request.folders) > 1,
    ).store(folder)


def print_digits_notice(request: Request) -> None:
    seeds = amount(len(request.options.seeds), "seed")
    print(
        f"No --data was given, so this trains on the bundled digits, with {seeds} (--seeds chooses others).\n"
        "For CIFAR-10, add --data DIR, and --download if DIR does not have it yet."
    )


def show_rows(request: Request) -> None:
    """Print the verdicts and the tables of the first study."""
    print_verdicts(request)
    for index, preset in enumerate(request.shown_presets):
        if index:
            print()
        results = show_preset(replace(request, preset=preset))
        if preset == request.preset and results.missing() and not request.options.show:
            attempt.record_exit_code(2)  # a job that found no data to train on has not succeeded


def print_verdicts(request: Request) -> None:
    study, preset = request.study, request.study.verdict_preset
    if not study.verdicts or request.overrides or preset not in study.seeds:
        return
    judged = study.load(request.options.results or default_folder([study], preset), preset)
    if preset in request.shown_presets:
        output.print_paragraphs(study.verdicts(judged))
    elif judged.has_runs and request.preset != "smoke":
        notice = f"The verdicts use only preset {preset}. The table below shows preset {request.preset}."
        output.print_paragraphs([*study.verdicts(judged), notice])


def _output_options(options: Namespace) -> dict[str, Any]:
    out = options.out or options.results
    return {"wide": options.wide, "out": out, "strict": bool(options.out), "width": options.figure_width}


def show_preset(request: Request) -> Results:
    """Print the table of one preset, say how to train its missing runs, and return its results."""
    options, results = request.options, request.load()
    output.show(request.study, results, **_output_options(options))
    print_effect(request, results)
    if results.missing():
        print(f"\n{output.missing_runs(results, request.training_command())}")
    return results


def print_effect(request: Request, results: Results) -> None:
    """Compare a changed setting with the closest recorded default, and say how to train what that lacks."""
    candidates = request.with_defaults()
    for default in candidates:
        defaults = default.load()
        if output.show_effect(request.study, results, defaults, **_output_options(request.options)):
            break
    else:
        if not (candidates and _asks_question(request.typed) and results.has_runs):
            return
        default, defaults = candidates[0], candidates[0].load()
    unaffected = {row.config.key for row in results.rows}
    if any(row.missing_seeds and row.config.key not in unaffected for row in defaults.rows):
        print(f"\nTo compare with the default setting, train it and repeat this command: {default.training_command()}")


def show_stored_list(request: Request, study: Study, run_list: RunList) -> None:
    """Print the table of a fixed study. Preset long is shown as far as it is recorded."""
    folder, options = request.folders[0], request.options
    complete = complete_runs(run_list.runs, folder) if request.preset == "long" else run_list.runs
    if request.preset == "long" and not study.load(folder, "long").listed:
        run_list.write(folder)  # such runs are usually trained one by one, with experiments.run
    if complete:
        recorded = study.load(folder)
        if recorded.preset != request.preset or request.preset == "long":
            recorded = study.load(folder, request.preset)
        output.show(
            study, recorded, wide=options.wide, out=options.out, strict=bool(options.out), width=options.figure_width
        )
    if len(complete) < len(run_list.runs):
        print(output.missing_long_runs(study.name, [run for run in run_list.runs if run not in complete]))
    if study is request.study and request.execution.results != RESULTS and not options.out:
        print(f"figure: {call('figures', '--only', study.output, '--results', folder)}", file=sys.stderr)
