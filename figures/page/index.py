"""Write index.html, and all tables in one Markdown file and one LaTeX file."""

import re
import tempfile
from collections.abc import Sequence
from functools import partial
from itertools import groupby
from operator import itemgetter
from pathlib import Path

import jinja2
from markdown_it import MarkdownIt
from markupsafe import Markup

from aldsgd.records.listings import MissingRuns, NoExperiments, lists
from aldsgd.records.log_files import is_bundled, log_files
from aldsgd.support.errors import amount
from aldsgd.support.forked import run_all
from aldsgd.support.outputs import write_output
from aldsgd.tables.cells import WORKER_COLUMNS, is_heading
from aldsgd.tables.escaping import printable
from aldsgd.tables.layouts import numbered_title
from experiments.report.claim_verdicts import finding
from experiments.report.layouts import join_tables
from experiments.report.paper.full_size import ANNOUNCED
from experiments.report.selections import logs_outside_experiments
from experiments.study.catalogue import folder_logs
from experiments.study.changed import changed_experiments
from figures.page import explorer
from figures.page.folder import INDEX, replace_page
from figures.page.sections import PLACEHOLDER, Section, Writer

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
    environment.globals.update(worker_columns=WORKER_COLUMNS, placeholder=PLACEHOLDER, amount=amount)
    return environment.get_template("index.html.jinja").render(
        folder=printable(results.resolve().name),
        sections=sections,
        has_versions=any(part.versions for section in sections for part in section.parts),
        is_ours=is_ours,
        finding=finding(results) if is_ours else "",
        limitations=_read_limitations() if is_ours else "",
        controls=explorer.controls(),
        states=list(explorer.states(results)) if is_ours else [],
    )


def write_page(results: Path, out: Path, width: float) -> list[Path]:
    """Draw and tabulate the logs of a results folder. Return the figures, the tables and, last, the page.

    Only the project's own folder gets our finding and our answers. Any other folder also gets its single runs.

    Raises:
        MissingRuns: there is nothing to show.
    """
    with tempfile.TemporaryDirectory() as folder:
        written = _build(results, Path(folder), width)
        copies = replace_page(Path(folder), out)
    return [copies[path.name] for path in written]


def _study_sections(writer: Writer, shown: set[str]) -> list[Section]:
    """Return a section for each study that was run in a folder. Of our own, only the six experiments get one.

    A script without a log of its own was not run as declared, if other sections have already ``shown`` all its runs.
    """
    try:
        presets = folder_logs(writer.results, paper_only=writer.with_answers).values()
    except NoExperiments:
        return []
    logs = [
        (study, log)
        for study, preset in presets
        if len(log := study.load(writer.results, preset))
        and (lists(writer.results, study.output) or log_files(writer.results, study.name) or set(log["key"]) - shown)
    ]
    by_study = [(study, [log for _, log in own]) for study, own in groupby(logs, itemgetter(0))]
    # The six experiments show all runs of the grid.
    return run_all([partial(writer.study_section, *each) for each in by_study if each[0].name != "paper_grid"])


def _keys_of(sections: Sequence[Section]) -> set[str]:
    return {key for section in sections for part in section.parts for key in part.keys}


def _build(results: Path, out: Path, width: float) -> list[Path]:
    is_ours = is_bundled(results)
    writer = Writer(results, out, width, with_answers=is_ours)
    changed = [] if is_ours else [*filter(None, map(writer.changed_section, changed_experiments(results)))]
    sections = [*_study_sections(writer, _keys_of(changed)), *changed]
    if not is_ours and (logs := logs_outside_experiments(results, _keys_of(sections))):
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
