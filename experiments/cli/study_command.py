"""The command line of every study: list its runs, or train the missing ones and show the table and the figure."""

import re
import sys
from argparse import Namespace
from collections.abc import Sequence
from contextlib import AbstractContextManager, nullcontext
from dataclasses import replace
from functools import partial
from pathlib import Path

from aldsgd.plots.options import OWN_FIGURES, add_style_options
from aldsgd.plots.widths import PAGE_WIDTH
from aldsgd.records.log_files import is_bundled
from aldsgd.support.commands import registry
from aldsgd.support.errors import ConfigError, amount
from aldsgd.support.forked import reporting
from experiments.cli.changes import add_method_options, add_override_options
from experiments.cli.request import Action, Request, read_request
from experiments.cli.run_lists import add_list_options, asks_for_more_than_logs, complete_runs, distinct
from experiments.cli.showing import announce, show_request
from experiments.running.command import Session, command
from experiments.running.configuration import Planned
from experiments.running.download_hint import print_download_hint
from experiments.running.options import RECORDED, Parser, add_wide, launched, parser
from experiments.running.record import named_code
from experiments.study.catalogue import refresh_logs, write_log
from experiments.study.definition import Study
from experiments.study.lookup import loading_once


def make_parser(study: Study, description: str, given: Sequence[str] = ()) -> Parser:
    """Return the parser of a study's script, with the options of the methods that the ``given`` arguments name."""
    arguments = parser(description, None, preset=RECORDED, jobs=True, extend=True, presets=study.seeds)
    arguments.set_defaults(details=False)
    add_override_options(arguments)
    output = arguments.add_argument_group("output")
    output.add_argument("--show", action="store_true", help="show the recorded results; train nothing")
    add_list_options(output)
    default = "write neither" if study.full_log else f"that of --results, else {OWN_FIGURES}"
    output.add_argument("--out", metavar="DIR", help=f"folder for the figure and the LaTeX table (default: {default})")
    if study.name in registry() and registry()[study.name].extended:
        by_seed = "; also print the pre-registered verdicts by seed" * bool(study.verdicts_by_seed)
        details = f"also train and show the extended study, which has more methods{by_seed}"
        output.add_argument("--details", action="store_true", help=details)
    add_wide(output)
    add_method_options(arguments, given)
    add_style_options(arguments)
    return arguments


def main(study: Study, description: str | None) -> None:
    """Run a study's script. ``description`` is its help text."""
    command(partial(run_study, study, description or study.name))


@loading_once()
def run_study(study: Study, description: str, session: Session, **defaults: object) -> Request:
    """Carry out the command line of a study's script, and return what it asked for.

    ``defaults`` replaces the default values of its options.
    """
    arguments = make_parser(study, description, sys.argv[1:])
    arguments.set_defaults(**defaults)
    options = arguments.parse_args()
    options.list |= options.measure
    with figure_style(options) as options.figure_width:
        with reporting():
            request = read_request(study, options)
        if request.action is not Action.TRAIN and request.execution.download:
            print_download_hint(request.configs, request.execution)
        # Each action loads only its own code, so that showing a recorded table is quick.
        if request.action is Action.LIST:
            from experiments.cli.listing import print_plan

            announce(request)
            print_plan(request)
            for extended in request.extended:
                print("\nExtended study:")
                print_plan(extended)
        elif request.action is Action.TRAIN:
            _train(request, session)
            show_request(request)
        else:
            with reporting():
                announce(request)
                if options.results and not is_bundled(options.results):
                    refresh_logs(
                        options.results, [(study, each.preset) for each in request.presets if not each.is_changed]
                    )
                show_request(request)
    return request


def _needs_runner(request: Request, runs: Sequence[Planned]) -> bool:
    """Return whether there is a run to train, or anything else that the runner must report."""
    # Under a launcher, the processes may see different folders, so none of them can decide this alone.
    if asks_for_more_than_logs(request.options) or launched() > 1:
        return True
    if request.execution.engine != "auto" or Path(request.own_folder, "states").is_dir():
        return True  # the runner checks the engines of the stored runs, and repairs their final states
    if any("data" in named_code(vars(config)) for *_, config in runs):
        return True  # the runner compares the samples of records that have no beginning
    return len(complete_runs(runs, request.own_folder)) < len(runs)


def _train(request: Request, session: Session) -> None:
    """Train the missing runs. If the data is absent, print what is recorded before the error."""
    from experiments.cli.training import check_data_folder, train_requests
    from experiments.running.gpus import check_gpus
    from experiments.running.runner import NOTHING_TO_TRAIN

    storing = [each for each in (request, *request.extended) if each.stores_runs]
    runs = distinct(run for each in storing for run in each.to_store(each.runs))
    if not storing or (request.is_changed and not _needs_runner(request, runs)):
        announce(request)
        print(NOTHING_TO_TRAIN)
        print_download_hint(request.configs, request.execution)
        return
    check_gpus(request.execution)
    announce(request)
    if request.changes.on_digits:
        seeds = amount(len(request.seeds or ()), "seed")
        print(
            f"No --data was given, so this trains on the bundled digits, with {seeds} (--seeds chooses others).\n"
            "For CIFAR-10, add --data DIR, and --download if DIR does not have it yet."
        )
    try:
        check_data_folder(runs, request.execution)
        train_requests(session, request.study.name, storing, runs, skip_absent_data=True)
    except ConfigError as error:
        if re.match(r"no \S+ data in ", str(error)) and launched() == 1:
            show_request(replace(request, action=Action.SHOW), only_tables=True)
        if str(error).startswith("no cifar"):
            error.args = (f"{error}. To try it without any download, use --preset cpu --dataset digits",)
        raise
    if request.folders[1:] and not (request.is_changed or request.study.full_log):  # a table's log has all its runs
        write_log(request.own_folder, f"{request.study.name}.{request.preset}", replace(request, seeds=None).log)


def figure_style(options: Namespace) -> AbstractContextManager[float]:
    """Read the style file before anything is trained. Without one, matplotlib is not loaded yet."""
    if options.figure_style is None:
        return nullcontext(options.figure_width or PAGE_WIDTH)
    from aldsgd.plots.sheets import requested

    return requested(options.figure_width, options.figure_style)
