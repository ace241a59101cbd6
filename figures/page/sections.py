"""The sections of the page. Making one writes its figures, and its tables as LaTeX and CSV."""

import re
import shlex
import sys
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import NamedTuple

import pandas as pd

from aldsgd.logs import describe_diverged, describe_missing
from aldsgd.plots import style
from aldsgd.plots.sheets import restyled
from aldsgd.plots.widths import COLUMN_WIDTH
from aldsgd.records.labels import describe_field
from aldsgd.support.commands import EXTENDED, call, find
from aldsgd.support.errors import ConfigError, plain
from aldsgd.support.outputs import write_output
from aldsgd.support.paths import PATH_PREFIXES
from aldsgd.tables.cells import Table
from aldsgd.tables.latex_tables import to_latex
from aldsgd.tables.layouts import to_csv
from aldsgd.tables.setting import DIGITS, SCALES
from aldsgd.tables.words import without_folder
from experiments.report.claim_verdicts import QUESTIONS
from experiments.report.comparison import worker_table
from experiments.report.effect import effect_name, effect_table
from experiments.report.missing import warn_of_missing_runs
from experiments.report.paper.full_size_curves import curves_table, describe_missing_curves
from experiments.study.catalogue import is_study, load_log, study_named
from experiments.study.changed import ChangedExperiment
from experiments.study.definition import Study
from figures import effect
from figures.catalogue import plot_function, save_figures
from figures.page.folder import ASSETS
from figures.worker_curves import draw_workers

#: Stands in a command for the folders that the page does not reveal.
PLACEHOLDER = "PATH/TO"
_PHONE_DPI = 250
#: With more workers, a printed page has no room for a column per worker. The table's CSV file still has them.
_MOST_WORKER_COLUMNS = 12
#: Of the runs outside the experiments, so many get a figure for each metric. Nobody reads hundreds of panels.
_MOST_DRAWN = 8


class _Image(NamedTuple):
    """A figure. Its paths, like all that the page links to, are relative to the page."""

    png: str
    caption: str
    files: dict[str, str]


@dataclass(frozen=True)
class _Part:
    """One table with its figures.

    Attributes:
        figures: The PDF and PNG files.
        files: The text of each link to the table -> its path.
        keys: The runs that it shows.
        warnings: What a reader must know before looking at its numbers.
        versions: The edits and the versions of the user's code that trained its runs, and that its command needs.
        phone_png: Its figure in the layout for a narrow screen, if it has one.
    """

    name: str
    table: Table
    command: str
    figures: Sequence[Path]
    files: dict[str, str]
    keys: frozenset[str] = frozenset()
    warnings: Sequence[str] = ()
    versions: Sequence[str] = ()
    phone_png: str = ""

    @property
    def images(self) -> list[_Image]:
        images = []
        for png in (path for path in self.figures if path.suffix == ".png"):
            files = {"PDF": png.with_suffix(".pdf"), "plotted values (CSV)": png.with_suffix(".source.csv")}
            caption = png.with_suffix(".caption.txt")
            text = caption.read_text(encoding="utf-8").strip() if caption.exists() else ""
            images.append(_Image(png.name, text, {link: path.name for link, path in files.items() if path.exists()}))
        return images


class Section(NamedTuple):
    """An experiment. The parts after the first, such as those with smaller networks, are folded.

    ``evidence`` has the table that decides the answer, if the first part lacks those numbers.
    """

    question: str
    parts: list[_Part]
    answer: str = ""
    note: str = ""
    evidence: Sequence[_Part] = ()


def _shareable(folder: Path) -> str:
    """Return a folder's name, after a placeholder unless it is in the working directory."""
    folder = folder.resolve()
    return folder.name if folder.parent == Path.cwd().resolve() else f"{PLACEHOLDER}/{folder.name}"


def _with_placeholders(arguments: Sequence[str]) -> list[str]:
    """Return the arguments of a command with a placeholder for the folder of each file that they name."""
    words, option = [], ""
    for word in arguments:
        option = word if word.startswith("--") else option
        if word.startswith(PATH_PREFIXES):
            word = without_folder(word).replace(":", f":{PLACEHOLDER}/", 1)
        elif option == "--init" and word not in (option, "none"):
            word = f"{PLACEHOLDER}/{Path(word).name}"
        words.append(word)
    return words


def _first_values(arguments: Sequence[str]) -> list[str]:
    """Return the arguments of a sweep with only the first value of each swept option."""
    options: list[list[str]] = []
    for word in arguments:
        if word.startswith("--") or not options:
            options.append([word])
        elif len(options[-1]) == 1 or options[-1][0] in ("--methods", "--seeds"):
            options[-1].append(word)
    return [word for option in options for word in option]


def _code_versions(log: pd.DataFrame) -> list[str]:
    """Return the names of the edits and of the versions of a user's code, such as "edited al_dsgd.py (f917d2)"."""
    versions = log.filter(regex="^edits$|_source$")
    return [
        describe_field({name: each}, name) for name in versions for each in versions[name].dropna().unique() if each
    ]


@dataclass(frozen=True)
class Writer:
    """Makes sections from a results folder, and writes their files into ``out``."""

    results: Path
    out: Path
    width: float
    with_answers: bool

    def _part(self, name: str, table: Table, command: str, figures: Sequence[Path] = ()) -> _Part:
        files, whole = {"LaTeX": f"{ASSETS}/{name}.tex", "CSV": f"{ASSETS}/{name}.csv"}, table
        if len(table.workers) > _MOST_WORKER_COLUMNS:
            table = table.without_workers()
        for path, text in zip(files.values(), (to_latex(table, name), to_csv(whole)), strict=True):
            write_output(self.out / path, f"{text}\n".encode())
        return _Part(name, table, command, figures, files)

    def _log_part(self, name: str, log: pd.DataFrame, table: Table, command: str, figures: Sequence[Path]) -> _Part:
        warnings = [SCALES["smoke"] * bool(log["preset"].eq("smoke").all()), describe_diverged(log)]
        part = self._part(name, table, command, figures)
        return replace(part, keys=frozenset(log["key"]), warnings=warnings, versions=_code_versions(log))

    def _draw_for_phones(self, study: Study, log: pd.DataFrame, name: str) -> str:
        """Draw a study's figure in the layout of one column, whose text can be read on a narrow screen."""
        path = f"{ASSETS}/{name}.phone.png"
        with restyled({"savefig.dpi": _PHONE_DPI}), style.sheet(COLUMN_WIDTH):
            style.lay_out(figure := plot_function(study)(log))
            write_output(self.out / path, style.render(figure, ".png"))
        return path

    def _study_part(self, study: Study, log: pd.DataFrame) -> _Part:
        warn_of_missing_runs(study, log, self.results)
        preset = log["preset"].iloc[0]
        name = f"{study.output}.{preset}"
        folder = "results" if self.with_answers else _shareable(self.results)  # commands find the bundled runs alone
        if preset not in study.seeds:
            command = call("tables", "--table", name, results=folder)
        else:
            command = call(study.name, "--preset", preset, "--show", results=folder)
        return self._log_part(
            name, log, study.table(log), command, save_figures(study, log, self.out / name, self.width)
        )

    def study_section(self, study: Study, logs: Sequence[pd.DataFrame]) -> Section:
        """Return the section of a study, with a part for each of its logs. Only our own runs get our answers."""
        parts = [self._study_part(study, log) for log in logs]
        if study.name not in QUESTIONS:
            script = find(study.name)
            about = re.sub(r" \(claims? .*\)$", "", script.about) if script else study.name
            return Section(about + " (extended study)" * study.name.endswith(EXTENDED), parts)
        question = QUESTIONS[study.name]
        parts[0] = replace(parts[0], phone_png=self._draw_for_phones(study, logs[0], parts[0].name))
        if not self.with_answers:
            return Section(question.text, parts)
        note, evidence = "", []
        if not parts[0].name.endswith(".paper") and len(full_size := load_log(study.name, self.results, "paper")):
            note = f"The full-size runs are too few for a table. {describe_missing(full_size)}"
        if wanted := question.evidence:
            curves = curves_table(self.results)
            rows = curves.rows[["method", "graphs", *wanted.columns]]
            caption = f"{wanted.caption} {describe_missing_curves(self.results)}".strip()
            table = curves._replace(rows=rows, title=wanted.title, caption=caption)
            evidence.append(self._part(wanted.name, table, call("tables", "--table", "full_size_curves")))
        return Section(question.text, parts, str(question.answer(self.results)), note, evidence)

    def changed_section(self, experiment: ChangedExperiment) -> Section | None:
        """Return the section of a sweep, an edit or a changed setting, or None if its runs are gone."""
        try:
            if not (script := find(experiment.script)):
                raise ConfigError(f"there is no script {plain(experiment.script)}")
            points, sweeps = experiment.load(self.results), experiment.compare(self.results)
            if all(log.empty for log in points):
                raise ConfigError("none of its runs is in the folder")
        except ConfigError as error:
            print(f"left out: {experiment.name}: {error}", file=sys.stderr)
            return None
        study = study_named(experiment.script) if is_study(script) else None
        folder = "results" if experiment.uses_recorded_runs else _shareable(self.results)
        arguments = _with_placeholders(experiment.arguments())
        command = call(experiment.script, *arguments, *["--show"] * bool(study), results=folder)
        parts = []
        for _, log in sweeps:
            name = effect_name(experiment.name, log)
            figures = style.draw(effect.plot, log, self.out / name, self.width)
            parts.append(self._log_part(name, log, effect_table(log), command, figures))
        # A sweep's table has only the rows that it affects, so its first value gets the study's table too.
        if study and len(log := points[0]):
            figures = save_figures(study, log, self.out / experiment.name, self.width) if len(points) == 1 else []
            command = call(experiment.script, *_first_values(arguments), "--show", results=folder)
            table, changes = study.table(log), shlex.join(_first_values(experiment.changes))
            table = table._replace(title=", ".join(filter(None, (table.title, changes))))
            parts.append(self._log_part(experiment.name, log, table, command, figures))
        return Section(experiment.title, parts) if parts else None

    def runs_section(self, logs: Mapping[str, pd.DataFrame]) -> Section:
        """Return the section of the runs that belong to no experiment, with one part for each metric."""
        parts, notes = [], [DIGITS] if any(log["dataset"].eq("digits").any() for log in logs.values()) else []
        for number, (quantity, log) in enumerate(logs.items(), start=1):
            name, alike = "other_runs" + f".{number}" * (number > 1), log["method"].unique()
            table = worker_table(log, title=f"Other runs: {quantity}")
            figures = draw_workers([log[log["method"].isin(alike[:_MOST_DRAWN])]], self.out / name, self.width)
            if len(alike) > _MOST_DRAWN:
                notes.append(
                    f"The figures show the {quantity} of the first {_MOST_DRAWN} of {len(alike)} configurations. The "
                    "table has all, and its command draws all."
                )
            parts.append(self._part(name, table, call("figures", results=_shareable(self.results)), figures))
        return Section("Runs outside the experiments, worker by worker", parts, note=" ".join(notes))
