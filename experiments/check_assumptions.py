"""Check a method or a mixing schedule, and the assumptions of the convergence theory.

The summary says whether the workers are connected, which edges are unused, whether the mean is preserved, and how
fast the workers reach consensus. It judges the code that trains, with your edits. A table of all assumptions may
follow. docs/theory_checks.md explains both.

The exit code is 1 if your method or schedule is not shown to connect the workers and to bring them to consensus.

Without options, this checks the paper's setting: the 100 % graphs A and B, the authors' D-PSGD schedule and the
coefficients from the authors' README. With --graph, the default is D-PSGD on one graph, and --method aldsgd checks
AL-DSGD there. An option of the leaders puts AL-DSGD on a graph or on --matrix.

Examples:
    python -m experiments.check_assumptions
    python -m experiments.check_assumptions --report review.html
    python -m experiments.check_assumptions --method aldsgd --selection soft
    python -m experiments.check_assumptions --graph paper:100:A --base authors
    python -m experiments.check_assumptions --matrix even.csv --matrix odd.csv --graph ring
    python -m experiments.check_assumptions --probe my_code:setup --workers 8
    python -m experiments.check_assumptions --graph one_peer --workers 8
    python -m experiments.check_assumptions --method my_module:MyMethod --graph ring --workers 12
    python -m experiments.check_assumptions --graph paper:100:A --model mlp --dataset digits --lr 0.1
    python -m experiments.check_assumptions --graph edges.txt --alpha 0.25 --w-n 0.2 --lr 0.01 --figure
    python -m experiments.check_assumptions --base matcha --graphs 3 --order printed --format csv
"""

import argparse
import shutil
import sys
from collections.abc import Mapping, Sequence
from dataclasses import fields, replace
from functools import partial
from pathlib import Path

if not __package__:  # started by its path instead of with python -m
    sys.path.insert(0, str(Path(__file__).resolve().parents[1]))

from aldsgd.graphs import KNOWN, SCHEDULES
from aldsgd.network.cluster import current_task
from aldsgd.support.errors import ConfigError
from aldsgd.support.garbage import importing_torch
from aldsgd.theory.assumptions import Check, check_assumptions
from aldsgd.theory.check_options import CONSTANTS, LEADER_FIELDS
from aldsgd.theory.setting import Setting
from aldsgd.theory.table import assumed
from experiments.cli.checker_inputs import (
    add_network_options,
    estimate_from_network,
    matrix_source,
    method_option,
    run_probe,
    with_method_options,
)
from experiments.cli.checker_origin import Origin
from experiments.cli.checker_output import FIGURE_FORMATS, as_csv, as_text, plot_rate_map, save_figure, spell_symbols
from experiments.running.command import Session, command
from experiments.running.options import Parser, add_fields
from experiments.running.run_options import add_method_options
from experiments.running.short_help import USAGE, Help, main_help

_OF_THE_BOUND = ("lr", *CONSTANTS, "steps")
#: The names that these options have in training.
_ALIASES = {"--base": "--core", "--w-n": "--c1", "--w-tau": "--c2", "--lambda-n": "--p1", "--lambda-tau": "--p2"}
#: The options that ``--help`` explains. A text here replaces the option's longer one.
_MAIN_OPTIONS = {
    "--method": "",
    "--matrix": "a file with a mixing matrix W, or with a sequence of them",
    "--probe": "read the matrices off your own communication code",
    "--graph": "a graph file, or a name such as ring or paper:100:A",
    "--workers": "",
    "--lr": "",
    "--model": "estimate the bound's constants from this network",
    "--report": "write a page and a LaTeX table for reviewers",
}


def _add_fields(group: argparse._ArgumentGroup, *names: str) -> None:
    add_fields(group, Setting, skip={field.name for field in fields(Setting)} - set(names))


def build_parser() -> Parser:
    # Options that are not given stay out of the result, so that Setting supplies every default.
    parser = Parser(description=__doc__, usage=USAGE, argument_default=argparse.SUPPRESS, add_help=False)
    parser.add_argument("-h", "--help", action=Help, short=partial(main_help, briefs=_MAIN_OPTIONS))
    group = parser.add_argument_group("your own schedule")
    add = group.add_argument
    add(
        "--matrix",
        action="extend",
        nargs="+",
        metavar="FILE",
        help="a file with a mixing matrix W or a sequence of them (text, CSV, JSON, .npy, .npz or .pt), where W[i, j] "
        "is the weight that worker i gives to worker j; several files are used in turn; FILE:NAME chooses one array "
        "of a file; module:name stands for a list or a function of the step in your code",
    )
    add(
        "--probe",
        metavar="MODULE:SETUP",
        help="read the matrices off your own code: setup(rank, workers) runs on each rank, and returns a function "
        "average(x, step) that uses torch.distributed, or mpi4py if you start this command with mpirun",
    )
    add("--timeout", type=float, metavar="S", help="seconds without progress after which a probe ends (default: 60)")
    add(
        "--method",
        metavar="NAME",
        help="a synchronous method by name, or your own as module:Class; it takes the options of experiments.run",
    )
    add(
        "--method-option",
        dest="method_options",
        action="append",
        type=method_option,
        metavar="NAME=VALUE",
        help="an option of that method whose own flag this command uses otherwise; may be repeated",
    )
    _add_fields(group, "period", "zero_below", "exact_weights")

    group = parser.add_argument_group("graph")
    group.add_argument(
        "--graph",
        action="append",
        metavar="NAME",
        help=f"the path of a graph file, one of {KNOWN}, or one of the schedules {SCHEDULES}; "
        "FILE:NAME chooses one array of a file; repeat the option to rotate several graphs",
    )
    _add_fields(group, "workers", "graphs", "rotation")
    _add_fields(parser.add_argument_group("base algorithm"), "base", "budget", "alpha")
    _add_fields(parser.add_argument_group("leaders"), *LEADER_FIELDS)
    group = parser.add_argument_group("convergence bound", "L, sigma, zeta and Delta depend on your problem.")
    _add_fields(group, *_OF_THE_BOUND)
    known = parser._option_string_actions
    for name, alias in _ALIASES.items():
        known[alias] = known[name]
        known[name].option_strings = [name, alias]
    add_network_options(parser)

    add = parser.add_argument_group("output").add_argument
    add(
        "--format",
        choices=("table", "csv"),
        default="table",
        help="csv has unrounded numbers and one column per option (default: table)",
    )
    add(
        "--full",
        action="store_true",
        help="for your own schedule, show the assumptions and the bound in a terminal too; leaders or a constant "
        "imply this, and a pipe gets them anyway, except with --probe",
    )
    add(
        "--figure",
        nargs="?",
        type=Path,
        const=True,
        default=None,
        metavar="FILE",
        help="for unedited AL-DSGD, draw the contraction rate over alpha and the leaders' weight (default file: "
        "contraction_rate.png); otherwise, draw the groups of workers (groups.png)",
    )
    add(
        "--report",
        nargs="?",
        type=Path,
        const=True,
        default=None,
        metavar="FILE",
        help="write a self-contained page with the table, the graph and a short training on the digits, and the table "
        "as LaTeX beside it (default files: theory_check.html and theory_check.tex)",
    )
    add(
        "--strict",
        action="store_true",
        help="apply the exit code 1 to the paper's setting too, and not only to a method or a schedule that you choose",
    )
    return parser


def _print_csv(
    setting: Setting, checks: Mapping[str, Check], notes: Sequence[str], files: Sequence[str], probe: str | None
) -> None:
    if setting.probed is not None and setting.probed.fault:
        print(setting.probed.fault, file=sys.stderr)
    for note in (*assumed(setting), *notes):
        print(spell_symbols(f"assumed: {note}"), file=sys.stderr)
    print(spell_symbols(as_csv(setting, checks, "; ".join(files), probe=probe)), end="", flush=True)


def _draw(setting: Setting, checks: Mapping[str, Check], path: Path | None) -> None:
    if not setting.has_matrices:
        print("No figure was drawn, because no mixing matrix describes the code.", file=sys.stderr)
        return
    if checks["weight_range"].method != "none":
        path = save_figure(plot_rate_map(setting, checks), path, default="contraction_rate.png")
    else:
        from figures.paper.graph import plot_groups  # which imports matplotlib

        path = save_figure(plot_groups(setting), path, default="groups.png")
    print(f"Wrote {path}", file=sys.stderr)


def main(_session: Session | None = None, arguments: list[str] | None = None) -> None:
    add_method_options(parser := build_parser(), arguments)
    options = with_method_options(parser.parse_args(arguments))
    output_format, figure = options.pop("format"), options.pop("figure")
    report = options.pop("report")
    full, strict = options.pop("full", False), options.pop("strict", False)
    probe, timeout = options.pop("probe", None), options.pop("timeout", None)
    if isinstance(figure, Path) and figure.suffix.lower() not in FIGURE_FORMATS:
        raise ConfigError(f"the file for --figure must end in one of {', '.join(FIGURE_FORMATS)}")
    if isinstance(report, Path) and report.suffix.lower() != ".html":
        raise ConfigError("the file for --report must end in .html")
    if timeout is not None and probe is None:
        raise ConfigError("--timeout only applies to --probe")
    network = {name: options.pop(name) for name in set(options) - {field.name for field in fields(Setting)}}
    files = options.get("matrix", [])
    if probe is not None:
        options = run_probe(probe, options, timeout=timeout)
        if (task := current_task()) and task.rank > 0:
            return
    elif files:
        options["matrix"] = matrix_source(files)

    setting, notes = Setting(**options), []
    if setting.matrix is None:
        with importing_torch():
            import torch  # noqa: F401
    if network:
        constants, note = estimate_from_network(network, workers=setting.worker_count, given=options)
        setting, notes = replace(setting, **constants), [note]
    constants_given = options.keys() & _OF_THE_BOUND
    needs_table = full or network or constants_given or report or setting.is_judged_by_c
    summary_only = output_format == "table" and not needs_table and (sys.stdout.isatty() or probe is not None)
    checks = check_assumptions(setting, leaders=not summary_only)

    is_paper = not (options or network)
    if output_format == "csv":
        _print_csv(setting, checks, notes, files, probe)
    else:
        width = min(max(shutil.get_terminal_size((120, 24)).columns, 70), 160)
        text = as_text(setting, checks, width, notes=notes, summary_only=summary_only, with_verdict=is_paper)
        print(text, end="", flush=True)
    if figure is not None:
        _draw(setting, checks, figure if isinstance(figure, Path) else None)
    if report is not None:
        from experiments.cli.checker_report import write_report  # which imports matplotlib

        origin = Origin(sys.argv[1:] if arguments is None else arguments, [probe] if probe else files)
        named = report if isinstance(report, Path) else None
        for path in write_report(named, setting, checks, origin, notes=notes, with_verdict=is_paper):
            print(f"Wrote {path}", file=sys.stderr)
    is_own_setting = bool(options.keys() - constants_given)
    if (strict or is_own_setting) and not (checks["connected"].holds and checks["consensus"].holds):
        sys.exit(1)


if __name__ == "__main__":
    command(main)
