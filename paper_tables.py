"""Print or write tables from the recorded runs. Nothing is trained, and no data set is needed.

examples:
  python paper_tables.py --paper                               the tables of our six experiments, as Markdown
  python paper_tables.py --table sparsity                      one table
  python paper_tables.py --table main_result.mid               from preset mid instead of the default preset
  python paper_tables.py --table main_result --out main.tex    as LaTeX (needs booktabs), or as numbers with .csv
  python paper_tables.py --results my_results                  the table of every experiment that you have run
  python paper_tables.py --into README.md                      update the tables and numbers between a page's markers

A table has the name of its script; `python -m aldsgd` lists the scripts. main_result, final_accuracy, convergence,
sparsity, communication and ablation are our reconstruction of the paper's experiments. NAME_extended is the study that
one of these six trains with --details.
"""

import os
import re
import shutil
import sys
from functools import partial
from pathlib import Path
from pkgutil import resolve_name

from aldsgd.records.listings import NoExperiments, names
from aldsgd.records.log_files import is_bundled
from aldsgd.support.atomic import replace_file
from aldsgd.support.commands import find
from aldsgd.support.errors import ConfigError
from aldsgd.support.forked import reporting, run_all
from aldsgd.support.paths import user_path
from aldsgd.tables.cells import Table
from aldsgd.tables.latex_tables import PAGE_WIDTH
from experiments.report.layouts import FORMATS, join_tables, layout
from experiments.report.missing import require_log, warn_of_missing_runs
from experiments.running.command import plain_warnings
from experiments.running.options import Parser, add_wide
from experiments.study.catalogue import folder_for, folder_logs, load_log, paper_studies, refresh_logs, study_named
from experiments.study.lookup import loading_once, remembered

#: The name of a table that is not a study's -> the function in ``experiments`` that makes it from a results folder.
TABLES = {
    "claim_verdicts": "report.claim_verdicts:verdict_table",
    "claim_evidence": "report.claims:evidence_table",
    "gain": "report.claims:gain_table",
    "primary": "report.primary_comparisons:primary",
    "then_and_now": "report.primary_comparisons:then_and_now",
    "methods": "report.inventory:catalogue",
    "commands": "report.inventory:commands",
    "main_headline": "report.paper.summary:main_headline_table",
    "verdicts_by_seed": "report.paper.answers:verdicts_by_seed_table",
    "main_gains": "report.paper.summary:main_gains_table",
    "main_averaged": "report.paper.summary:main_averaged_table",
    "corrected_baseline": "report.paper.summary:corrected_baseline_table",
    "group_size": "report.paper.summary:group_size_table",
    "sparsity_gains": "report.paper.summary:sparsity_gains_table",
    "full_size_curves": "report.paper.full_size_curves:curves_table",
    "equal_rates": "report.paper.equal_rates:equal_rates_table",
    "found_rates": "report.paper.equal_rates:tuning_table",
    "repetition": "report.paper.batchnorm:repetition_table",
    "engine_accuracy": "report.paper.engine_accuracy:engine_accuracy_table",
    "speed": "report.tables.speed:speed_table",
    "gpu_speed": "report.tables.gpu_speed:gpu_speed_table",
    "rerun_cost": "report.tables.rerun_cost:rerun_cost_table",
    "lagging_statistics": "report.paper.batchnorm:statistics_table",
    "batchnorm": "studies.extended.final_accuracy:batchnorm",
    "same_graphs": "studies.extended.final_accuracy:same_graphs",
    "found_rare_class": "theory.selection:found_rare_class",
    "lost_workers": "tools.lost_workers:table",
}
#: Option -> those that it leaves nothing to do.
WITHOUT = {
    "paper": ("table", "into"),
    "into": ("out", "table", "format", "wide", "page_width"),
    "out": ("wide",),
    "format": ("wide",),
}
#: What the name of --out ends with -> the format, where none is asked for.
KINDS = {".tex": "latex", ".csv": "csv"}
#: Ends of files that no format makes.
FOREIGN = {".xlsx", ".xls", ".ods", ".docx", ".odt", ".pdf", ".html", ".htm", ".json", ".png"}
#: A table of a text between its marks; ``margin``: what makes its lines part of a list or a quotation.
TABLE = re.compile(
    r"(?P<margin>^[ \t>]*)?(?P<mark><!--\s*table:\s*(?P<name>\S+?)\s*-->)[ \t]*\n"
    r"(?:(?!<!--\s*table:).)*?(?P<end>[ \t>]*<!--\s*end\s*-->)",
    re.DOTALL | re.MULTILINE,
)
#: A number in a text: its name, and what stands there. Its marker must not begin a line, which would end a paragraph.
NUMBER = re.compile(r"<!-- = ((?:(?!-->).)+?) -->((?:(?!<!--).)*)<!-- / -->", re.DOTALL)
#: What is left of a mark without its end.
BROKEN = re.compile(r"^[ \t>]*(<!--\s*table:.*)|(<!--\s*= .*)", re.MULTILINE)


def table(name: str, root: Path | str = "results") -> Table:
    """Return a table, a study's also as NAME.PRESET. Raises ConfigError for an unknown one, or without its runs."""
    folder = user_path(root)
    if name.startswith(("theory:", "verdicts:")):
        return resolve_name("experiments.theory.pages:named_table")(name, folder)
    try:
        listed = names(root)
    except NoExperiments:  # the paper's tables need no list, so this is an error only if they have no runs either
        listed = list(folder_logs(root))
    if name in TABLES:
        return resolve_name(f"experiments.{TABLES[name]}")(folder)
    study, _, preset = name.partition(".")
    if not (find(study) or study_named(study).seeds or study in listed):
        six = paper_studies()
        known = dict.fromkeys((*(each.name for each in six), *TABLES, *listed, *(each.output for each in six)))
        raise ConfigError(f"unknown table '{name}'; choose one of: {', '.join(known)}")
    return study_named(study).table(require_log(study, folder, preset or None))


def number(name: str, root: Path | str = "results") -> str:
    """Return a named number, or the cell TABLE | ROW | COLUMN. Raises ConfigError if there is none."""
    if name.startswith("theory:"):
        return resolve_name("experiments.theory.pages:named_number")(name, user_path(root))
    if name.count(" | ") == 2:
        title, row, column = name.split(" | ")
        source = remembered(("table", title, root), lambda: table(title, root))
        if (cell := source.cell(row, column)) is None:
            count = (source.rows.iloc[:, 0].astype(str) == row).sum()
            raise ConfigError(f"the table {title} has {count} rows {row!r}, and columns: {', '.join(source.rows)}")
        return str(cell)
    if name not in (known := resolve_name("experiments.report.paper.summary:NUMBERS")):
        raise ConfigError(f"unknown number '{name}'; choose TABLE | ROW | COLUMN or one of: {', '.join(known)}")
    return known[name](user_path(root))


def render(name: str, root: Path | str = "results", layout: str = "markdown", page_width: float = PAGE_WIDTH) -> str:
    """The named table, or "all" whose experiment has been run, as text in one of ``layouts.LAYOUTS``.

    ``page_width`` is the text width in inches that LaTeX tables must fit.

    Raises ConfigError, naming the command to run, when runs are missing.
    """
    return render_tables(table_names(name, root), root, layout, page_width)


def table_names(name: str, root: Path | str, *, paper: bool = False) -> list[str]:
    """Return the name itself or, for "all", the tables of which the folder has runs, with the paper's first."""
    if name != "all":
        return [name]
    return list(folder_logs(root, paper_only=paper))


def render_tables(found: list[str], root: Path | str, layout: str, page_width: float) -> str:
    tables = run_all([partial(table, name, root) for name in found])
    return join_tables(dict(zip(found, tables, strict=True)), layout, page_width)


@loading_once()
def renew(text: str, root: Path | str = "results") -> str:
    """``text`` with every table between ``<!-- table: NAME -->`` and ``<!-- end -->`` made anew, and every number
    between ``<!-- = NAME -->`` and ``<!-- / -->``.

    Raises ConfigError for an unknown table or number, as ``render`` does, where the text has no such mark, and where
    one has no end, since what follows it may be the user's own.
    """
    if broken := BROKEN.search(NUMBER.sub("", TABLE.sub("", text))):
        raise ConfigError(
            f"{(broken[1] or broken[2])[:50]!r} has no end: a table stands in lines of its own between "
            "<!-- table: NAME --> and <!-- end -->, a number between <!-- = NAME --> and <!-- / -->"
        )

    def made(mark: re.Match) -> str:
        margin = mark["margin"] or ""
        lines = [f"{margin}{line}".rstrip() for line in render(mark["name"], root).split("\n")]
        return "\n".join([margin + mark["mark"], *lines, mark["end"]])

    text, count = TABLE.subn(made, text)
    text, more = NUMBER.subn(lambda mark: f"<!-- = {mark[1]} -->{number(mark[1], root)}<!-- / -->", text)
    if not count + more:
        raise ConfigError("the text has no table to renew; mark one with <!-- table: NAME --> and <!-- end -->")
    return text


def check_out(out: Path) -> None:
    """Raise OSError or ConfigError unless ``out`` can be written, before the work for it."""
    if out.exists() and not out.is_file():
        kind = "a folder" if out.is_dir() else "not a regular file"
        raise ConfigError(f"{out} is {kind}: give the name of a file, such as tables.md")
    replace_file(out.with_name(f".{out.name}.probe"), lambda path: path.touch())
    out.with_name(f".{out.name}.probe").unlink()


@reporting()
@loading_once()
def main(arguments: list[str] | None = None) -> int:
    parser = Parser(description=__doc__)
    parser.add_argument("--results", type=Path, help="folder of the runs (default: results)")
    parser.add_argument(
        "--paper", action="store_true", default=None, help="only the tables of our six reconstructed experiments"
    )
    parser.add_argument(
        "--table",
        help="name of an experiment, or of another table such as primary; an unknown name prints the list of tables "
        "(default: all experiments that have runs, those six first)",
    )
    parser.add_argument(
        "--format",
        choices=list(FORMATS),
        help="output format (default: latex or csv if --out ends in .tex or .csv, else markdown)",
    )
    parser.add_argument(
        "--page-width",
        type=float,
        metavar="INCHES",
        help=f"text width that a LaTeX table must fit (default: {PAGE_WIDTH})",
    )
    add_wide(parser)
    parser.add_argument("--out", type=Path, help="write to this file instead of standard output")
    parser.add_argument(
        "--into", type=Path, metavar="FILE", help="update the marked tables and numbers in a Markdown file"
    )
    out = options = None
    plain_warnings()
    try:
        options = parser.parse_args(arguments)
        for name, others in WITHOUT.items():
            for other in others:
                if None not in (getattr(options, name), getattr(options, other)):
                    raise ConfigError(f"--{other.replace('_', '-')} has no effect with --{name}; leave one of them out")
        if options.results:
            refresh_logs(options.results)
        options.results = options.results or folder_for([options.table] if options.table else [], paper=options.paper)
        out = options.into or options.out
        if out is not None:
            check_out(out)
        if options.into:
            if (kind := options.into.suffix) in (".tex", ".html", ".htm"):
                instead = "take in a file of --table NAME --out NAME.tex" if kind == ".tex" else "renew a .md file"
                raise ConfigError(f"--into writes Markdown, not {kind}: {instead}")
            old = options.into.read_bytes().decode()
            text = renew(old.replace("\r\n", "\n"), options.results)
            text = text.replace("\n", "\r\n") if "\r\n" in old else text
        else:
            name = "all" if options.table is None else options.table
            if out and not options.format and (kind := out.suffix.lower()) in FOREIGN:
                raise ConfigError(
                    f"no table is written as {kind}: name --out .csv, which a spreadsheet opens, .tex or .md"
                )
            chosen = options.format or (KINDS.get(out.suffix.lower(), "markdown") if out else layout(options.wide))
            if options.page_width is not None and (chosen != "latex" or not 3 <= options.page_width <= 30):
                raise ConfigError("--page-width is for LaTeX tables, and must be between 3 and 30 inches")
            found = table_names(name, options.results, paper=options.paper)
            text = render_tables(found, options.results, chosen, options.page_width or PAGE_WIDTH) + "\n"
            for each in () if is_bundled(options.results) else found:
                own, _, preset = each.partition(".")
                if (study := study_named(own)).seeds and own in (study.name, study.output):
                    warn_of_missing_runs(study, load_log(own, options.results, preset or None), options.results)
            if chosen == "csv" and len(found) > 1:
                print("several tables follow one another: --table NAME gives one to read with pandas", file=sys.stderr)
        if out is None:
            sys.stdout.write(text)
            sys.stdout.flush()
        else:
            replace_file(out.resolve(), partial(write_like, out, text))
    except ConfigError as error:
        print(f"paper_tables.py: {error}", file=sys.stderr)
        return 2
    except (UnicodeDecodeError, UnicodeEncodeError) as error:
        text = f"{out} is not UTF-8 text: convert it" if options.into else f"{error.encoding} has no ±: use --out FILE"
        print(f"paper_tables.py: {text}", file=sys.stderr)
        return 2
    except OSError as error:
        done = "read or written" if options.into else "written"
        print(f"paper_tables.py: {out or 'output'} cannot be {done} ({error.strerror})", file=sys.stderr)
        if out is None:  # what is left in the buffer would be reported again at the end
            os.dup2(os.open(os.devnull, os.O_WRONLY), sys.stdout.fileno())
        return 2
    return 0


def write_like(old: Path, text: str, path: Path) -> None:
    """Write a file that is to replace another, with its permissions."""
    path.write_bytes(text.encode())
    if old.exists():
        shutil.copymode(old, path)


if __name__ == "__main__":
    sys.exit(main())
