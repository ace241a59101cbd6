"""The command line of every study: list its runs, or train the missing ones and show the table and the figure."""

import sys
from argparse import Namespace
from collections.abc import Sequence
from contextlib import AbstractContextManager, nullcontext
from functools import partial

from aldsgd.plots.options import OWN_FIGURES, add_style_options
from aldsgd.plots.widths import PAGE_WIDTH
from aldsgd.support.forked import reporting
from experiments.cli.changes import add_method_options, add_override_options
from experiments.cli.request import Action, Request, read_request
from experiments.cli.run_lists import add_list_options
from experiments.cli.showing import announce, show_request
from experiments.running.command import Session, command
from experiments.running.download_hint import print_download_hint
from experiments.running.options import OWN, RECORDED, Parser, add_wide, parser, positive
from experiments.study.catalogue import has_extended
from experiments.study.definition import Study
from experiments.study.lookup import loading_once


def make_parser(study: Study, description: str, given: Sequence[str] = ()) -> Parser:
    """Return the parser of a study's script, with the options of the methods that the ``given`` arguments name."""
    extended, is_listed = has_extended(study), study.is_listed
    arguments = parser(description, None, preset=RECORDED, jobs=True, extend=not is_listed, presets=study.seeds)
    arguments.set_defaults(details=False, extend=None)
    if not is_listed:
        add_override_options(arguments)
    resized = "number of workers; a ring replaces the paper's 8-worker graphs"
    alone = "; without --methods or another changed setting, this trains the extended study" * extended
    stored = f"; the runs are then stored in {OWN}/workers_N" * (is_listed or extended)
    arguments.add_argument_group("workers").add_argument("--workers", type=positive, help=resized + alone + stored)

    output = arguments.add_argument_group("output")
    output.add_argument("--show", action="store_true", help="show the recorded results; train nothing")
    add_list_options(output)
    default = "write neither" if is_listed else f"that of --results, else {OWN_FIGURES}"
    output.add_argument("--out", metavar="DIR", help=f"folder for the figure and the LaTeX table (default: {default})")
    if extended:
        by_seed = "; also print the pre-registered verdicts by seed" * bool(study.verdicts_by_seed)
        details = f"also train and show the extended study, which has more methods{by_seed}"
        output.add_argument("--details", action="store_true", help=details)
    add_wide(output)
    if not is_listed:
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
            print_download_hint((config for *_, config in request.run_lists[0].runs), request.execution)
        # Each action loads only its own code, so that showing a recorded table is quick.
        if request.action is Action.LIST:
            from experiments.cli.listing import print_plan

            announce(request)
            print_plan(request)
        elif request.action is Action.TRAIN:
            from experiments.cli.study_training import train_and_show

            train_and_show(request, session)
        else:
            with reporting():
                announce(request)
                show_request(request)
    return request


def figure_style(options: Namespace) -> AbstractContextManager[float]:
    """Read the style file before anything is trained. Without one, matplotlib is not loaded yet."""
    if options.figure_style is None:
        return nullcontext(options.figure_width or PAGE_WIDTH)
    from aldsgd.plots.sheets import requested

    return requested(options.figure_width, options.figure_style)
