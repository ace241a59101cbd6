"""The command line of every study: list its runs, or train the missing ones and show the table and the figure."""

import sys
from argparse import Namespace
from contextlib import AbstractContextManager, nullcontext
from functools import partial

from experiments.cli.arguments import make_parser
from experiments.cli.request import Action, Request, read_request
from experiments.cli.showing import announce, show_request
from experiments.running.command import Session, command
from experiments.shared.forked import reporting
from experiments.study.definition import Study
from experiments.study.lookup import loading_once
from figures.options import PAGE_WIDTH


def main(study: Study, description: str | None) -> None:
    """Run a study's script. ``description`` is its help text."""
    command(partial(run_study, study, description or study.name))


@loading_once()
def run_study(study: Study, description: str, session: Session, **defaults: object) -> Request:
    """Carry out the command line of a study's script, and return what it asked for.

    ``defaults`` replaces the default values of its options.
    """
    parser = make_parser(study, description, sys.argv[1:])
    parser.set_defaults(**defaults)
    options = parser.parse_args()
    with figure_style(options) as options.figure_width:
        with reporting():
            request = read_request(study, options)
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
    from figures.sheets import requested

    return requested(options.figure_width, options.figure_style)
