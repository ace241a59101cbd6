"""Print or write tables from the recorded runs. Nothing is trained, and no data set is needed.

examples:
  python paper_tables.py --paper                               the tables of our six experiments, as Markdown
  python paper_tables.py --table sparsity                      one table
  python paper_tables.py --table main_result.mid               from preset mid instead of the default preset
  python paper_tables.py --table main_result --out main.tex    as LaTeX (needs booktabs), or as numbers with .csv
  python paper_tables.py --results my_results                  the table of every experiment that you have run
  python paper_tables.py --into README.md                      update the tables and numbers between a page's markers
  python paper_tables.py --claims                              write CLAIMS.md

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

from aldsgd.support.atomic import replace_file
from aldsgd.support.errors import ConfigError
from aldsgd.support.forked import reporting, run_all
from aldsgd.support.outputs import write_output
from aldsgd.support.paths import user_path
from aldsgd.tables.cells import Table
from aldsgd.tables.latex_tables import PAGE_WIDTH
from experiments.report import named
from experiments.report.layouts import FORMATS, join_tables, layout
from experiments.report.missing import warn_of_missing_runs
from experiments.running.command import plain_warnings
from experiments.running.options import Parser, add_wide
from experiments.study.catalogue import BUNDLED, folder_for, load_log, recorded_studies, refresh_logs, study_named
from experiments.study.lookup import loading_once

#: Option -> those that it leaves nothing to do.
WITHOUT = {
    "paper": ("table", "claims", "into"),
    "into": ("out", "claims", "table", "format", "wide", "page_width"),
    "claims": ("table", "format", "wide", "page_width"),
    "out": ("wide",), "format": ("wide",),
}  # fmt: skip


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
CLAIMS_PAGE = Path(__file__).with_name("CLAIMS.md")


def table(name: str, root: Path | str = "results") -> Table:
    """Return a table of the theory's pages, or one of ``experiments.report.named``."""
    if not name.startswith(("theory:", "verdicts:")):
        return named.table(name, root)
    from experiments.theory import pages

    return pages.named_table(name, user_path(root))


def number(name: str, numbers: named.Numbers) -> str:
    """Return a number of the theory's pages, or one of ``numbers``."""
    if not name.startswith("theory:"):
        return numbers.text(name)
    from experiments.theory import pages

    return pages.named_number(name, numbers.root)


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
    return [each for study in recorded_studies(root, paper_only=paper) for each in study.output_names(root)]


def render_tables(found: list[str], root: Path | str, layout: str, page_width: float) -> str:
    tables = run_all([partial(table, name, root) for name in found])
    return join_tables(dict(zip(found, tables, strict=True)), layout, page_width)


def renew(text: str, root: Path | str = "results") -> str:
    """``text`` with every table between ``<!-- table: NAME -->`` and ``<!-- end -->`` made anew, and every number
    between ``<!-- = NAME -->`` and ``<!-- / -->``.

    Raises ConfigError for an unknown table or number, as ``render`` does, where the text has no such mark, and where
    one has no end, since what follows it may be the user's own.
    """
    numbers = named.Numbers(root)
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
    text, more = NUMBER.subn(lambda mark: f"<!-- = {mark[1]} -->{number(mark[1], numbers)}<!-- / -->", text)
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
        "--claims",
        action="store_true",
        default=None,
        help="update CLAIMS.md, or write a copy into the --results folder",
    )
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
        if options.claims and out is None:  # the project's page never gets a user's results
            out = Path("CLAIMS.md") if options.results.resolve() == BUNDLED.resolve() else options.results / "CLAIMS.md"
        if out is not None:
            check_out(out)
        if options.into:
            if (kind := options.into.suffix) in (".tex", ".html", ".htm"):
                instead = "take in a file of --table NAME --out NAME.tex" if kind == ".tex" else "renew a .md file"
                raise ConfigError(f"--into writes Markdown, not {kind}: {instead}")
            old = options.into.read_bytes().decode()
            text = renew(old.replace("\r\n", "\n"), options.results)
            text = text.replace("\n", "\r\n") if "\r\n" in old else text
        elif options.claims:
            text = renew(CLAIMS_PAGE.read_text(encoding="utf-8"), options.results)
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
            for each in found:
                own, _, preset = each.partition(".")
                if (study := study_named(own)).seeds and own in (study.name, study.output) and not study.is_listed:
                    warn_of_missing_runs(study, load_log(own, options.results, preset or None), options.results)
            if chosen == "csv" and len(found) > 1:
                print("several tables follow one another: --table NAME gives one to read with pandas", file=sys.stderr)
        if out is None:
            sys.stdout.write(text)
            sys.stdout.flush()
        elif options.into or options.out or out.resolve() == CLAIMS_PAGE.resolve():
            replace_file(out.resolve(), partial(write_like, out, text))
        else:
            write_output(out, text.encode())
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
