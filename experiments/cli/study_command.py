"""The command line of every study: list its runs, or train the missing ones and show the table and the figure."""

import shlex
import sys
from argparse import Namespace
from collections.abc import Sequence
from contextlib import AbstractContextManager, nullcontext
from dataclasses import replace
from functools import partial

from aldsgd.support.errors import ConfigError, amount
from experiments.cli import output
from experiments.cli.absent_data import check_data_folder, is_absent_data
from experiments.cli.arguments import make_parser
from experiments.cli.decision import Action
from experiments.cli.heading import print_edits, print_heading
from experiments.cli.request import Request, read_request
from experiments.cli.showing import show_request
from experiments.cli.training import RunList, asks_for_more_than_logs, complete_runs, distinct, lacking_runs, train
from experiments.report.captions import listed
from experiments.running.command import NOTHING_TO_TRAIN, Session, command
from experiments.running.configuration import named_code
from experiments.running.options import launched
from experiments.running.wrapping import wrapped
from experiments.study.catalogue import extended_studies
from experiments.study.definition import Study
from experiments.study.lookup import Planned, hashing_once
from figures.options import PAGE_WIDTH


def main(study: Study, description: str | None) -> None:
    """Run a study's script. ``description`` is its help text."""
    studies = [study, *extended_studies(study.name)]
    command(partial(run_studies, studies, description or study.name))


@hashing_once()
def run_studies(studies: Sequence[Study], description: str, session: Session, **defaults: object) -> Request:
    """Carry out the command line of a script that consists of these studies, and return what it asked for.

    ``defaults`` replaces the default values of its options.
    """
    parser = make_parser(studies, description, sys.argv[1:])
    parser.set_defaults(**defaults)
    options = parser.parse_args()
    with figure_style(options) as options.figure_width:
        return _carry_out(read_request(studies, options), session)


def figure_style(options: Namespace) -> AbstractContextManager[float]:
    """Read the style file before anything is trained. Without one, matplotlib is not loaded yet."""
    if options.figure_style is None:
        return nullcontext(options.figure_width or PAGE_WIDTH)
    from figures.sheets import requested

    return requested(options.figure_width, options.figure_style)


def _carry_out(request: Request, session: Session) -> Request:
    trains = request.action is Action.TRAIN and _needs_runner(request)
    if trains and request.execution.device != "cpu":
        from experiments.running.gpus import with_working_gpus

        request = replace(request, execution=with_working_gpus(request.execution))
    announce(request)
    if request.action is Action.LIST:
        print_plan(request)
        return request
    if trains:
        _train_or_show_recorded(session, request)
    elif request.action is Action.TRAIN:
        print(NOTHING_TO_TRAIN)
    show_request(request)
    return request


def announce(request: Request) -> None:
    """Print the heading of each preset that will be shown."""
    study, options = request.study, request.options
    changed = request.changes.typed_flags() + (["--workers"] if options.workers else [])
    for preset in request.shown_presets:
        if preset == request.preset:
            configs, point = [config for *_, config in request.run_lists[0].runs], request.changes.points[0]
            is_adapted = bool(point.dataset or point.model or point.epochs)
            print_heading(preset, configs, [study.name], changed=changed, is_adapted=is_adapted)
        elif request.action is Action.SHOW:
            recorded = replace(request, preset=preset).load(request.changes.typed).without_missing_rows()
            print_heading(preset, [row.config for row in recorded.rows], [])
    print_edits(request.edited_files)
    if not request.with_edits:
        files = listed(replace(request, with_edits=True).edited_files)
        print(wrapped(f"Runs of the unedited code. Your edit of {files} has none yet; to train it, run:"))
        print(f"  {request.training_command(request.changes.flags())}")
    elif study.by_label and request.action is Action.SHOW and not (options.preset or options.results):
        print(f"These are recorded results. To retrain, use --results DIR --preset {request.preset}.")


def print_plan(request: Request) -> None:
    """Print every run of the request, and whether it is recorded."""
    study, changes = request.study, request.changes
    first, *others = request.run_lists
    sections = {first.name: first.runs}
    if not study.by_label:
        sections = {}
        for overrides in [*changes.points, *(request.defaults[:1] if changes.axes else [])]:
            overrides.warn_if_unusual()  # in training, AL-DSGD itself warns
            blocks = output.sections_of(request.load(overrides))
            sections |= {heading + changes.point_name(overrides): runs for heading, runs in blocks.items()}
    title = f"Preset {request.preset}" + (f" with {shlex.join(changes.flags())}" if changes else "")
    extended = [run for run_list in others for run in run_list.runs]
    missing = {config.key for each in request.run_lists for *_, config in request.missing_runs(each)}
    print(output.format_plan(title, sections, extended, missing))


def _own_lists(request: Request) -> list[RunList]:
    """Return the runs that belong in the user's folder, for each study that has any. The others are recorded."""
    own_lists = []
    for run_list in request.run_lists:
        folder, *recorded = request.folders[run_list.name]
        if folder == request.own_folder:
            own_lists.append(replace(run_list, runs=lacking_runs(run_list.runs, recorded)))
    return own_lists


def runs_to_store(request: Request) -> list[Planned]:
    return distinct(run for run_list in _own_lists(request) for run in run_list.runs)


def _lists_to_store(request: Request) -> list[RunList]:
    """Return the list by which tables and figures find the runs. Changed runs of the paper's tables need none."""
    return [] if request.is_changed and not request.shown[-1].by_label else _own_lists(request)[-1:]


def _needs_runner(request: Request) -> bool:
    """Return whether there is a run to train, a list to store, or anything else that the runner must report."""
    options, runs = request.options, runs_to_store(request)
    # Under a launcher, the processes may see different folders, so none of them can decide this alone.
    if _lists_to_store(request) or asks_for_more_than_logs(options) or launched() > 1:
        return True
    if any("data" in named_code(vars(config)) for *_, config in runs):
        return True  # the runner checks that the user's function still returns the same samples
    return len(complete_runs(runs, request.own_folder)) < len(runs)


def _train_or_show_recorded(session: Session, request: Request) -> None:
    """Train the missing runs. If their data is absent, print the recorded table before the error."""
    try:
        train_request(session, request)
    except ConfigError as error:
        if is_absent_data(error) and launched() == 1:
            show_request(replace(request, action=Action.SHOW), only_tables=True)
        if str(error).startswith("no cifar") and not request.study.by_label:
            error.args = (f"{error}. {output.WITHOUT_DATA}",)
        raise


def train_request(session: Session, request: Request) -> None:
    """Train the missing runs, and store the list of the last study."""
    study, runs = request.study, runs_to_store(request)
    if request.changes.on_digits:
        seeds = amount(len(request.seeds or ()), "seed")
        print(
            f"No --data was given, so this trains on the bundled digits, with {seeds} (--seeds chooses others).\n"
            "For CIFAR-10, add --data DIR, and --download if DIR does not have it yet."
        )
    check_data_folder(runs, request.execution)
    of_table = {config.key for *_, config in request.run_lists[0].runs}
    extended = [run for run in runs if run[2].key not in of_table]
    if len(complete_runs(extended, request.own_folder)) < len(extended):
        count = amount(len(runs) - len(extended), "run")
        print(f"The table's {count} come first. The extended study (--details) adds {len(extended)}.")
    lists = _lists_to_store(request)
    train(session, study.name, runs, request.execution, lists=lists, skip_absent_data=not study.by_label)
