"""Print the verdicts of a script in experiments/theory, or update the tables and numbers of the theory's pages.

examples:
  python theory_report.py --only theory_floor --results my_results    the verdicts of one script
  python theory_report.py --results my_results                        both pages with your numbers, in that folder
  python theory_report.py                                             update THEORY.md and docs/theory/results.md

To check a graph of your own, use python -m experiments.check_assumptions.
"""

from pathlib import Path

import aldsgd as aldsgd  # isort: skip  (first, since Ctrl-C then ends in one line)

import paper_tables
from aldsgd.support.errors import ConfigError
from aldsgd.support.installation import folder
from aldsgd.support.outputs import write_named, write_output
from aldsgd.theory import records
from experiments.running.command import Session, command
from experiments.running.options import Parser
from experiments.theory.pages import SCRIPTS

PAGES = (Path("THEORY.md"), Path("docs", "theory", "results.md"))


def update_pages(results: Path, out: Path) -> None:
    """Write both pages with the numbers of ``results`` into the folder ``out``. Only our own pages are replaced."""
    if not any(records.described(results, script) for script in SCRIPTS):
        raise ConfigError(f"{results} has no tables of the theory: {records.again('theory_floor', results)}")
    for page in PAGES:
        source, target = folder() / page, out / page
        text = paper_tables.renew(source.read_text(encoding="utf-8"), results).encode()
        (write_named if target.resolve() == source.resolve() else write_output)(target, text)


def main(_session: Session | None = None, arguments: list[str] | None = None) -> None:
    parser = Parser(description=__doc__)
    parser.add_argument("--results", type=Path, help="results folder to read (default: results)")
    parser.add_argument(
        "--only",
        choices=list(SCRIPTS),
        metavar="SCRIPT",
        help="print the verdicts of one script, such as theory_floor, and write nothing",
    )
    options = parser.parse_args(arguments)
    results = options.results or Path("results")
    if options.only:
        records.read(results, options.only)
        print(paper_tables.render(f"verdicts:{options.only}", results))
    else:
        update_pages(results, options.results or Path())


if __name__ == "__main__":
    command(main)
