"""The command line of ``figures.all``. Importing it loads no matplotlib, so that ``--help`` is quick."""

import sys
from pathlib import Path

from aldsgd.plots.options import OUT_HELP, add_style_options, script_parser
from experiments.running.options import Parser

DESCRIPTION = """Draw the figures of all experiments and theory scripts from their recorded results.

Nothing is trained, and no data set is needed. Each figure is written as NAME.pdf for print and NAME.png for the screen.
Its caption is written to NAME.caption.txt and .tex, and its plotted values to NAME.source.csv. Runs that
belong to no experiment, have changed settings or are unfinished are drawn worker by worker into runs.pdf.

examples:
  python -m figures.all                                         every figure, the paper's first
  python -m figures.all --paper                                 the paper's six figures
  python -m figures.all --page                                  the same with their tables, on one page
  python -m figures.all --only sparsity theory_floor            the figures of two scripts
  python -m figures.all --only sparsity.cpu                     from preset cpu instead of the default preset
  python -m figures.all --results my_results --out my_results   from your own runs"""


def parser() -> Parser:
    p = Parser(description=DESCRIPTION)
    p.add_argument("--results", type=Path, help="folder of the runs (default: results)")
    p.add_argument("--out", type=Path, help=OUT_HELP)
    selection = p.add_mutually_exclusive_group()
    selection.add_argument("--paper", action="store_true", help="draw only the paper's six figures")
    selection.add_argument(
        "--page",
        action="store_true",
        help="also write the tables, and index.html with all tables and figures: the paper's six experiments for "
        "the recorded runs, in my_figures/paper, and everything for your own, in my_figures/NAME_OF_YOUR_FOLDER",
    )
    selection.add_argument(
        "--only",
        nargs="+",
        metavar="NAME",
        help="draw only the figures of these scripts; NAME.PRESET selects a preset (default: all but the searches)",
    )
    add_style_options(p)
    return p


def help_first() -> None:
    """End here with the help that ``python -m figures.NAME --help`` asks for: the script itself loads matplotlib."""
    asked = (word.removeprefix("-m") for word in sys.orig_argv)
    if script := next((word for word in asked if word.startswith("figures.")), None):
        p = parser() if script == "figures.all" else script_parser()
        p.prog = f"python -m {script}"
        p.parse_args(["--help"])
