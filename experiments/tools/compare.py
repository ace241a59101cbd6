"""Compare recorded runs: print paired differences with confidence intervals, and draw a figure. Nothing is trained.

    python -m experiments.tools.compare
    python -m experiments.tools.compare method=dpsgd,dataset=digits method=aldsgd,dataset=digits,graphs=1
    python -m experiments.tools.compare --metric consensus_distance --at bytes --out my_figures

Without arguments, this compares the newest run with the methods that have its settings, or else
with its own runs of another length or learning rate. Otherwise each argument selects runs, and the
first selection is the baseline. A selection is one of:
- a run's file, or the key at the end of its name, which also selects the run's other seeds;
- values of configuration fields, such as method=dpsgd,dataset=digits;
- a method's label in the tables, such as "AL-DSGD, three graphs", optionally followed by fields;
- a results folder, for all its runs, or with one of the above, such as FOLDER:method=dpsgd;
- the .csv.part file of an unfinished run, or a folder with logs of the authors' code or its forks.
  The output then shows every worker. Such a folder by itself is compared with our main result.

Put NAME@ before a selection to label it. Selections without a folder are all looked up in one:
--results, else the first folder that is named, else my_results if any of them fits there, else results.
"""

from pathlib import Path

from aldsgd.plots.options import add_style_options, output_folder
from aldsgd.records.store import check_folder
from aldsgd.support.choices import AXES, FORMATS
from experiments.running.command import Session, command
from experiments.running.options import Parser, add_wide


def main(session: Session) -> None:
    p = Parser(description=__doc__)
    p.add_argument("runs", nargs="*", metavar="RUNS", help="selections of runs, as described above")
    p.add_argument(
        "--at",
        choices=AXES,
        default="epochs",
        help="budget at which runs are compared, and x-axis of the figure (default: epochs)",
    )
    p.add_argument(
        "--until",
        type=float,
        help="size of that budget (default: the largest that every run reached; each run's end if only epochs differ)",
    )
    p.add_argument(
        "--metric",
        help="a metric of the task, or any column of the log, such as train_loss, test_loss or consensus_distance "
        "(default: the first metric)",
    )
    summary = p.add_mutually_exclusive_group()
    summary.add_argument("--last", type=int, metavar="N", help="report the mean of the last N evaluations")
    summary.add_argument("--best", action="store_true", help="report the best evaluation, which is optimistic")
    summary.add_argument(
        "--target",
        type=float,
        metavar="VALUE",
        help="report the epochs and bytes until the metric first reaches VALUE; an accuracy is in percent",
    )
    p.add_argument("--results", type=Path, help="folder of the selections that name none")
    p.add_argument("--format", choices=FORMATS, help="how to print the table (default: markdown)")
    add_wide(p)
    p.add_argument(
        "--out",
        type=Path,
        help="folder for the figure (default: my_figures for unfinished or external runs, else none)",
    )
    add_style_options(p)
    options = p.parse_args()
    from aldsgd.plots import sheets
    from experiments.cli.comparing import find_log, show  # with matplotlib only now, so that --help is quick

    if options.out is not None:
        check_folder(output_folder(options.out), options.out, "out")
    with sheets.requested(options.figure_width, options.figure_style) as options.width:
        show(find_log(options.runs, options.results, options.metric), options)


if __name__ == "__main__":
    command(main)
