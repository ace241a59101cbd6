"""Compare recorded runs: print paired differences with confidence intervals, and draw a figure. Nothing is trained.

    python -m experiments.tools.compare
    python -m experiments.tools.compare method=dpsgd,dataset=digits method=aldsgd,dataset=digits,graphs=1

Without arguments, this compares the last run of ``experiments.run`` with similar runs. Otherwise
each argument selects runs, and the first selection is the baseline. A selection is one of:
- a run's file, or the key at the end of its name, which also selects the run's other seeds;
- values of configuration fields, such as method=dpsgd,dataset=digits;
- a method's label in the tables, such as "AL-DSGD, three graphs", optionally followed by fields;
- a results folder, alone or with one of the above, such as FOLDER:method=dpsgd;
- the .csv.part file of an unfinished run, or a folder of logs of the authors' code or of MATCHA's.
  The output then shows every worker. Such a folder by itself is compared with our main result.

Put NAME@ before a selection to label it. Runs are looked up in results, and then in my_results.
"""

import contextlib
import warnings
from functools import partial
from pathlib import Path

from aldsgd.support.choices import AXES, FORMATS
from aldsgd.support.errors import ConfigError
from experiments.report.comparison import fitting, select
from experiments.running.command import Session, command
from experiments.running.options import OWN, Parser, add_wide
from figures.options import add_style_options


def main(session: Session) -> None:
    p = Parser(description=__doc__)
    p.add_argument("runs", nargs="*", metavar="RUNS", help="selections of runs, as described above")
    p.add_argument(
        "--at",
        choices=AXES,
        default="epochs",
        help="budget at which runs are compared, and x-axis of the figure (default: epochs)",
    )
    p.add_argument("--until", type=float, help="size of that budget (default: the largest that every run reached)")
    p.add_argument("--metric", help="metric to compare (default: the first that the runs have)")
    p.add_argument("--results", type=Path, help="folder of the runs (default: results, then my_results)")
    p.add_argument("--format", choices=FORMATS, help="how to print the table (default: markdown)")
    add_wide(p)
    p.add_argument(
        "--out",
        type=Path,
        help="folder for the figure (default: my_figures for unfinished or external runs, else none)",
    )
    add_style_options(p)
    options = p.parse_args()
    from experiments.cli.comparing import find_sources, show  # with matplotlib only now, so that --help is quick
    from figures import sheets, style

    if options.out is not None:
        style.check_out(options.out)
    with sheets.requested(options.figure_width, options.figure_style) as options.width:
        show(find_sources(options, partial(named, options.results)), options)


def named(folder: Path | None, text: str):
    """What a text selects in a folder, or, without one, in the committed runs or else in those of one's own."""
    if folder is None and not Path(OWN).is_dir():
        folder = Path("results")
    if folder is not None:
        return select(folder, text)
    try:
        found = select(Path("results"), text)
    except ConfigError:
        return select(Path(OWN), text)
    with contextlib.suppress(ConfigError):
        _, query, _, own = fitting(Path(OWN), text)
        if {run.key for run in own} - {run.key for run in found.runs.values()}:
            told = f"{query!r} fits runs in results, which are taken, and in {OWN}: for those write {OWN}:{query}"
            warnings.warn(told, stacklevel=2)
    return found


if __name__ == "__main__":
    command(main)
