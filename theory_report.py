"""Print the verdicts of a script in experiments/theory, or update the tables and numbers of the theory's pages.

examples:
  python theory_report.py --only theory_floor --results my_results    the verdicts of one script
  python theory_report.py --results my_results                        both pages with your numbers, in that folder
  python theory_report.py                                             update THEORY.md and docs/theory/results.md

To check a graph of your own, use python -m experiments.check_assumptions.
"""

import sys
from pathlib import Path

import aldsgd as aldsgd  # isort: skip  (first, since Ctrl-C then ends in one line)

import paper_tables
from aldsgd.support.errors import ConfigError
from aldsgd.support.installation import folder
from aldsgd.support.outputs import write_named, write_output
from aldsgd.theory import records
from experiments.running.command import command
from experiments.running.options import Parser
from experiments.theory.pages import SCRIPTS

REFERENCE = Path("docs", "theory", "results.md")


def update_pages(results: Path, out: Path, *, check: bool, is_named: bool) -> int:
    """Write both pages with the numbers of ``results``, or only compare them. Return the exit code.

    ``is_named`` says whether the user has named ``out``.
    """
    if not any(records.described(results, script) for script in SCRIPTS):
        raise ConfigError(f"{results} has no tables of the theory: {records.again('theory_floor', results)}")
    for source, target in (("THEORY.md", out), (REFERENCE, out.parent / REFERENCE)):
        page = (folder() / source).read_text(encoding="utf-8")
        text = paper_tables.renew(page, results).encode()
        try:
            if check and target.read_bytes() != text:
                print(f"theory_report.py: {target} is out of date; run python theory_report.py", file=sys.stderr)
                return 1
            is_chosen = target.resolve() == (folder() / source).resolve() or (is_named and target == out)
        except (OSError, ValueError) as error:  # ValueError: no path at all
            raise ConfigError(f"{target} cannot be used ({getattr(error, 'strerror', error)})") from None
        if not check:
            (write_named if is_chosen else write_output)(target, text)
    return 0


def main(arguments: list[str] | None = None) -> int:
    parser = Parser(description=__doc__)
    parser.add_argument("--results", type=Path, help="results folder to read (default: results)")
    parser.add_argument(
        "--out",
        type=Path,
        help="main page; the other goes to docs/theory beside it (default: THEORY.md, in the folder of --results)",
    )
    parser.add_argument("--check", action="store_true", help="fail if a page is out of date, and write nothing")
    parser.add_argument(
        "--only",
        choices=list(SCRIPTS),
        metavar="SCRIPT",
        help="print the verdicts of one script, such as theory_floor, and write nothing",
    )
    try:
        options = parser.parse_args(arguments)
        results = options.results or Path("results")
        if options.only:
            records.read(results, options.only)
            print(paper_tables.render(f"verdicts:{options.only}", results))
            return 0
        out = options.out or Path(options.results or "", "THEORY.md")
        return update_pages(results, out, check=options.check, is_named=options.out is not None)
    except ConfigError as error:
        print(f"theory_report.py: {error}", file=sys.stderr)
        return 2


if __name__ == "__main__":
    command(lambda session: session.end(main()))
