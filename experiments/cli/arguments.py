"""The options of a study's script."""

from collections.abc import Sequence

from experiments.cli.changes import add_method_options, add_override_options
from experiments.running.options import OWN, RECORDED, Parser, add_wide, parser, positive
from experiments.study.catalogue import has_extended
from experiments.study.definition import Study
from figures.options import add_style_options

#: Where the paper's scripts write their figures by default.
FIGURE_FOLDER = "my_figures"


def make_parser(study: Study, description: str, given: Sequence[str] = ()) -> Parser:
    """Return the parser of a study's script, with the options of the methods that the ``given`` arguments name."""
    extended = has_extended(study)
    arguments = parser(description, None, preset=RECORDED, jobs=True, extend=not study.by_label, presets=study.seeds)
    arguments.set_defaults(details=False, workers=None, extend=None)
    if not study.by_label:
        add_override_options(arguments)
    if study.by_label or extended:
        arguments.add_argument(
            "--workers",
            type=positive,
            help=f"train {'the extended study ' if extended else ''}with this many workers; a ring replaces the "
            f"paper's 8-worker graphs, and the runs are stored in {OWN}/workers_N",
        )

    output = arguments.add_argument_group("output")
    output.add_argument("--show", action="store_true", help="show the recorded results; train nothing")
    output.add_argument(
        "--list", action="store_true", help="list the runs and whether they are recorded; train nothing"
    )
    default = "write neither" if study.by_label else f"that of --results, else {FIGURE_FOLDER}"
    output.add_argument("--out", metavar="DIR", help=f"folder for the figure and the LaTeX table (default: {default})")
    if extended:
        output.add_argument("--details", action="store_true", help="also print the table of the extended study")
    add_wide(arguments)
    if not study.by_label:
        add_method_options(arguments, given)
    add_style_options(arguments)
    return arguments
