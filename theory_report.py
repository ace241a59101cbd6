"""Generate THEORY.md and the pages in docs/theory from the recorded tables.

    python theory_report.py            write the pages from results/theory
    python theory_report.py --check    fail if a page is out of date (CI runs this)
    python theory_report.py --only theory_floor --results my_results    print the verdicts of one script

The verdicts come from the ``statements`` function of each script in experiments/theory, and the text from the templates
in experiments/report/pages. This script does not import torch.
"""

import difflib
import re
import sys
from argparse import HelpFormatter
from collections.abc import Mapping
from pathlib import Path

import aldsgd as aldsgd  # isort: skip  (first, since Ctrl-C then ends in one line)

import pandas as pd

from aldsgd.support.cache import replace_file
from aldsgd.support.commands import call, topics
from aldsgd.support.errors import ConfigError
from aldsgd.support.statistics import Interval
from aldsgd.theory import records
from experiments.report import theory_page
from experiments.report.cells import markdown
from experiments.report.pages import FOLDER, filled, template
from experiments.report.statements import Statement
from experiments.running.command import command
from experiments.running.options import Parser
from experiments.study.catalogue import script_modules

#: Scripts of the theory, whose ``statements`` say what their tables do.
SCRIPTS = {name: study for name, study in script_modules().items() if "statements" in vars(study)}


def pages() -> dict[str, str]:
    """Page of docs/theory -> its template, in the order in which THEORY.md lists them; a script that none of them
    shows has a page of its own."""
    texts = {path.stem: path.read_text(encoding="utf-8") for path in sorted((FOLDER / "theory").glob("*.md"))}
    order = re.findall(r"(?m)^- \[.*\]\(docs/theory/(\w+)\.md\)$", template("THEORY.md"))
    found = {name: texts[name] for name in [*order, *(name for name in texts if name not in order)]}
    for script in SCRIPTS.keys() - {script for text in texts.values() for script in shown(text)}:
        title = topics()["Theory"].get(script, script).rstrip("?").capitalize()
        places = f'{{{{ head }}}}\n\n{{{{ made("{script}") }}}}\n\n{{{{ says("{script}") }}}}'
        found[script.removeprefix("theory_")] = f"# {title}\n\n{places}\n"
    return found


def shown(text: str) -> list[str]:
    """The scripts whose statements a template shows."""
    return re.findall(r'says\("(\w+)"\)', text)


#: Beside THEORY.md.
PLACE = Path("docs", "theory")
SMOKE = " Preset smoke only shows that the code runs; no conclusion may be drawn from it."
HEAD = (
    "[THEORY.md](../../THEORY.md) defines the symbols, and [this page](../theory_checks.md) explains the verdicts and "
    "terms. Each statement is tested on several cases, such as different graphs. The Measurement column gives the "
    "smallest and largest value among them, and [cases.csv](cases.csv) lists every case."
)


def made_by(script: str, record: dict) -> str:
    """How the tables of a script were made."""
    configuration = record["configuration"]
    seeds = configuration.get("seeds")
    made = [f"preset {record['preset']}"] + ([f"{len(seeds)} seeds"] if seeds else [])
    made.append(f"{configuration['cpu_seconds']:.0f} s on one core")
    return f"Computed by `{call(script)}` ({', '.join(made)})." + SMOKE * (record["preset"] == "smoke")


def listed(statements: list[Statement]) -> str:
    """A table for each problem."""
    found: dict[str, list[list[str]]] = {}
    for one in statements:
        rows = found.setdefault(one.on, [["Statement", "Verdict", "Measurement"]])
        rows.append([one.text, one.verdict + " (proved)" * one.proved, one.number])
    return "\n\n".join(f"**{problem}**\n\n" + "\n".join(markdown(rows)) for problem, rows in found.items())


def cases(statements: Mapping[str, list[Statement]]) -> str:
    """Every case of every statement as CSV, by page."""
    rows = []
    for name, own in statements.items():
        for one in own:
            for case in one.cases:
                value = case.value
                numbers = (value.mean, value.low, value.high) if isinstance(value, Interval) else (value, None, None)
                rows.append((name, one.text, case.name, case.word, one.measured, *numbers))
    columns = ["page", "statement", "case", "verdict", "measured", "value", "low", "high"]
    return pd.DataFrame(rows, columns=columns).to_csv(index=False, float_format="%.4g", lineterminator="\n")


def report(results: Path) -> dict[str, str]:
    """Name -> text: of THEORY.md, "", and of the files beside it. What no script has made is called not measured.

    Raises ConfigError, naming the command, where a table is altered, or there is none at all.
    """
    made = [script for script in SCRIPTS if records.described(results, script)]
    read = {script: records.read(results, script) for script in made or SCRIPTS}
    frames = {script: own for script, (_, own) in read.items()}
    statements = {script: SCRIPTS[script].statements(own) for script, own in frames.items()}
    found = pages()
    listed_there = template("THEORY.md")
    more = [
        (name, text.partition("\n")[0][2:])
        for name, text in found.items()
        if f"({PLACE}/{name}.md)" not in listed_there
    ]
    texts = {"": theory_page.render(frames, more)}
    for name, text in found.items():
        page = filled(
            text,
            head=HEAD,
            made=lambda script: made_by(script, read[script][0]) if script in read else theory_page.lacking(script),
            says=lambda script: listed(statements.get(script, [])),
        )
        texts[f"{name}.md"] = re.sub(r"\n{3,}", "\n\n", page).rstrip("\n") + "\n"
    by_page = {
        name: [one for script in shown(text) for one in statements.get(script, ())] for name, text in found.items()
    }
    return texts | {"cases.csv": cases(by_page)}


def verdicts(results: Path, script: str) -> str:
    """What the tables of one script say. Raises ConfigError as ``report`` does."""
    record, frames = records.read(results, script)
    return f"{made_by(script, record)}\n\n{listed(SCRIPTS[script].statements(frames))}"


def main(arguments: list[str] | None = None) -> int:
    parser = Parser(
        formatter_class=HelpFormatter,
        description="Generate THEORY.md and docs/theory from the tables that the scripts in experiments/theory have "
        "recorded. To check a graph of your own, use python -m experiments.check_assumptions.",
    )
    parser.add_argument(
        "--results", type=Path, default=Path("results"), help="results folder to read (default: results)"
    )
    parser.add_argument("--out", type=Path, default=Path("THEORY.md"),
                        help="main page (default: THEORY.md); the others go to docs/theory next to it")  # fmt: skip
    parser.add_argument("--check", action="store_true", help="fail if a page is out of date, and write nothing")
    parser.add_argument("--only", choices=list(SCRIPTS), metavar="SCRIPT",
                        help="print the verdicts of one script, such as theory_floor, and write nothing")  # fmt: skip
    try:
        options = parser.parse_args(arguments)
        if options.only:
            print(verdicts(options.results, options.only))
            return 0
        texts = report(options.results)
    except ConfigError as error:
        print(f"theory_report.py: {error}", file=sys.stderr)
        return 2
    for name, text in texts.items():
        out = options.out.parent / PLACE / name if name else options.out
        try:
            if not options.check:
                replace_file(out, lambda path, text=text: path.write_bytes(text.encode()))
                continue
            found = out.read_bytes()
        except (OSError, ValueError) as error:  # ValueError: no path at all
            print(f"theory_report.py: {out} cannot be used ({getattr(error, 'strerror', error)})", file=sys.stderr)
            return 2
        if found != text.encode():
            lines = found.decode(errors="replace").splitlines()
            lines = list(difflib.unified_diff(lines, text.splitlines(), str(out), "from the tables", n=0))
            print("\n".join(lines[:20]), file=sys.stderr)
            print(f"theory_report.py: {out} is out of date; run python theory_report.py", file=sys.stderr)
            return 1
    return 0


if __name__ == "__main__":
    command(lambda session: session.end(main()))
