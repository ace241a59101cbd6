"""Write index.html, and all tables in one Markdown file and one LaTeX file."""

import re
import tempfile
from collections.abc import Sequence
from functools import partial
from pathlib import Path

import jinja2
from markdown_it import MarkdownIt
from markupsafe import Markup

from aldsgd.records.listings import MissingRuns
from aldsgd.support.errors import amount
from aldsgd.support.forked import run_all
from aldsgd.support.outputs import write_output
from aldsgd.tables.cells import WORKER_COLUMNS, is_heading
from aldsgd.tables.escaping import printable
from aldsgd.tables.layouts import numbered_title
from experiments.report.claim_verdicts import finding
from experiments.report.layouts import join_tables
from experiments.report.paper.full_size import ANNOUNCED, FullSizeRuns
from experiments.report.paper.wording import signed
from experiments.study.changed import changed_experiments
from experiments.study.definition import Study
from figures.common import holds_committed_runs
from figures.page import explorer
from figures.page.folder import INDEX, replace_page
from figures.page.sections import Section, Writer
from figures.worker_curves import logs_outside_experiments

_README = Path(__file__).parents[2] / "README.md"


def _read_limitations() -> Markup:
    """Return the README's limitations as HTML. Links become text, because the page is sent without the docs."""
    section = _README.read_text(encoding="utf-8").partition("\n## Limitations\n")[2].partition("\n## ")[0]
    return Markup(re.sub(r"</?a\b[^>]*>|<!--.*?-->", "", MarkdownIt().render(section)))


def _render(results: Path, sections: Sequence[Section], *, is_ours: bool) -> str:
    environment = jinja2.Environment(
        loader=jinja2.FileSystemLoader(Path(__file__).parent),
        autoescape=True,
        undefined=jinja2.StrictUndefined,
        trim_blocks=True,
        lstrip_blocks=True,
    )
    environment.globals.update(is_heading=is_heading, numbered_title=numbered_title, announced=ANNOUNCED)
    environment.globals.update(worker_columns=WORKER_COLUMNS, signed=signed, amount=amount)
    runs = FullSizeRuns.load(results) if is_ours else None
    return environment.get_template("index.html.jinja").render(
        folder=printable(results.resolve().name),
        sections=sections,
        runs=runs,
        finding=finding(results) if runs else "",
        limitations=_read_limitations() if runs else "",
        controls=explorer.controls(),
        states=list(explorer.states(results)) if runs else [],
    )


def write_page(results: Path, out: Path, width: float, studies: Sequence[Study]) -> list[Path]:
    """Draw and tabulate some studies of a results folder. Return the figures, the tables and, last, the page.

    Only the project's own folder gets our finding and our answers. Any other folder also gets its single runs.

    Raises:
        MissingRuns: there is nothing to show.
    """
    with tempfile.TemporaryDirectory() as folder:
        written = _build(results, Path(folder), width, studies)
        copies = replace_page(Path(folder), out)
    return [copies[path.name] for path in written]


def _users_sections(writer: Writer, studies: Sequence[Study]) -> list[Section]:
    """Return the experiments that the user has started, and then those that only share runs with them.

    One of the latter is left out if it is incomplete and has no run to add.
    """
    loaded = [(study, study.load(writer.results)) for study in studies]
    started = run_all([partial(writer.study_section, study) for study, results in loaded if results.listed])
    sections = list(filter(None, [*started, *map(writer.changed_section, changed_experiments(writer.results))]))
    shown = _keys_of(sections)
    others = [
        partial(writer.study_section, study)
        for study, results in loaded
        if not results.listed and (not results.num_missing or any(run.key not in shown for *_, run in results))
    ]
    return [*sections, *filter(None, run_all(others))]


def _keys_of(sections: Sequence[Section]) -> set[str]:
    return {key for section in sections for part in section.parts for key in part.keys}


def _build(results: Path, out: Path, width: float, studies: Sequence[Study]) -> list[Path]:
    is_ours = holds_committed_runs(results)
    writer = Writer(results, out, width, with_answers=is_ours)
    if is_ours:
        sections = list(filter(None, run_all([partial(writer.study_section, study) for study in studies])))
    else:
        sections = _users_sections(writer, studies)
    logs = [] if is_ours else logs_outside_experiments(results, _keys_of(sections))
    if logs := sorted((log for log in logs if len(log.rows)), key=lambda log: log.name):
        sections.append(writer.runs_section(logs))
    if not sections:
        raise MissingRuns(f"{results} has no run to show: train one first, or name another folder with --results")
    tables = {part.name: part.table for section in sections for part in (*section.evidence, *section.parts)}
    texts = {
        "tables.md": join_tables(tables, "markdown"),
        "tables.tex": join_tables(tables, "latex"),
        INDEX: _render(results, sections, is_ours=is_ours),
    }
    figures = [path for section in sections for part in section.parts for path in part.figures]
    return [*figures, *(write_output(out / name, f"{text}\n".encode()) for name, text in texts.items())]
