"""The sections of the page. Making one writes its figures, and its tables as LaTeX and CSV."""

import io
import re
import sys
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from importlib import import_module
from pathlib import Path
from typing import NamedTuple

from aldsgd.plots import source_data
from aldsgd.plots.sheets import restyled
from aldsgd.records.listings import MissingRuns
from aldsgd.support.commands import call, find
from aldsgd.support.errors import ConfigError, plain
from aldsgd.support.outputs import write_output
from aldsgd.support.paths import PATH_PREFIXES
from aldsgd.tables.cells import Table
from aldsgd.tables.layouts import to_csv
from aldsgd.tables.words import without_folder
from experiments.report.claim_verdicts import QUESTIONS, Question
from experiments.report.layouts import to_latex
from experiments.report.paper import wording
from experiments.report.paper.effect import effect_name, effect_table, values_text
from experiments.report.paper.full_size_curves import curves_table, describe_missing_curves
from experiments.report.worker_logs import WorkerLog, final_table
from experiments.study.catalogue import is_extended, is_study, load_study
from experiments.study.changed import ChangedExperiment
from experiments.study.definition import Study
from experiments.study.results import Results, describe_missing
from experiments.study.sweep import Sweep
from figures import style
from figures.catalogue import draw_functions, save_figures
from figures.page.folder import ASSETS
from figures.paper.common import paper_sheet
from figures.paper.effect import save_effect
from figures.worker_curves import draw_logs

_PHONE_DPI = 250
#: Stands in a command for the folders that the page does not reveal.
_PLACEHOLDER = "PATH/TO"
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
        phone_png: Its figure in the layout for a narrow screen, if it has one.
    """

    name: str
    table: Table
    command: str
    figures: Sequence[Path]
    files: dict[str, str]
    keys: set[str]
    phone_png: str = ""

    @property
    def images(self) -> list[_Image]:
        images = []
        for png in (path for path in self.figures if path.suffix == ".png"):
            files = {"PDF": png.with_suffix(".pdf"), "plotted values (CSV)": png.with_suffix(source_data.SUFFIX)}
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
    return folder.name if folder.parent == Path.cwd().resolve() else f"{_PLACEHOLDER}/{folder.name}"


def _without_folders(experiment: ChangedExperiment) -> ChangedExperiment:
    """Return an experiment that names its files alone, unless only their folders distinguish the values of a sweep."""
    names, note = {word: without_folder(word) for word in experiment.changes}, experiment.change_note
    if len(set(names.values())) < len(names):
        return experiment
    for word, name in names.items():
        note = note.replace(word, name)

    def shown(values: Mapping[str, object]) -> dict[str, object]:
        return {key: without_folder(value) if isinstance(value, str) else value for key, value in values.items()}

    comparisons = [each._replace(values=[*map(shown, each.values)]) for each in experiment.comparisons]
    changes = [names[word] for word in experiment.changes]
    return replace(experiment, changes=changes, change_note=note, comparisons=comparisons)


def _with_placeholders(arguments: Sequence[str]) -> list[str]:
    """Return the arguments of a command with a placeholder for the folder of each file that they name."""
    words, option = [], ""
    for word in arguments:
        option = word if word.startswith("--") else option
        if word.startswith(PATH_PREFIXES):
            word = without_folder(word).replace(":", f":{_PLACEHOLDER}/", 1)
        elif option == "--init" and word not in (option, "none"):
            word = f"{_PLACEHOLDER}/{Path(word).name}"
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


@dataclass(frozen=True)
class Writer:
    """Makes sections from a results folder, and writes their files into ``out``."""

    results: Path
    out: Path
    width: float
    with_answers: bool

    def _part(self, name: str, table: Table, command: str, figures: Sequence[Path], *shown: Results) -> _Part:
        files, whole = {"LaTeX": f"{ASSETS}/{name}.tex", "CSV": f"{ASSETS}/{name}.csv"}, table
        if len(table.workers) > _MOST_WORKER_COLUMNS:
            table = table.without_workers()
        for path, text in zip(files.values(), (to_latex(table, name), to_csv(whole)), strict=True):
            write_output(self.out / path, f"{text}\n".encode())
        return _Part(name, table, command, figures, files, {run.key for results in shown for *_, run in results})

    def _table_part(self, name: str, study: Study, results: Results, command: str, figures: Sequence[Path]) -> _Part:
        return self._part(name, study.make_table(results), command, figures, results.without_missing_rows())

    def _draw_for_phones(self, study: Study, results: Results) -> str:
        """Draw a ``FIGURE`` in the layout of one column, whose text can be read on a narrow screen."""
        modules = [module for module in map(import_module, study.figures) if hasattr(module, "FIGURE")]
        if not modules:
            return ""
        with restyled({}), paper_sheet(results, style.COLUMN_WIDTH):
            figure = modules[0].FIGURE.plot(results)
            style.lay_out(figure, _PHONE_DPI)
            figure.savefig(png := io.BytesIO(), format="png", dpi=_PHONE_DPI, metadata={"Software": None})
        path = f"{ASSETS}/{results.name}.phone.png"
        write_output(self.out / path, png.getvalue())
        return path

    def _study_part(self, study: Study, name: str, *, is_first: bool) -> _Part:
        preset = name.partition(".")[2]
        results = study.load(self.results, preset or None)
        paths = [path for draw in draw_functions(study, preset) for path in draw(self.results, self.out, self.width)]
        folder = "results" if self.with_answers else _shareable(self.results)  # commands find the bundled runs alone
        if results.preset in study.seeds and not is_extended(study):
            command = call(study.name, "--preset", results.preset, "--show", results=folder)
        else:
            command = call("tables", "--table", name, results=folder)
        part = self._table_part(name, study, results, command, paths)
        return replace(part, phone_png=self._draw_for_phones(study, results)) if is_first else part

    def _effect_part(self, sweep: Sweep, name: str, command: str) -> _Part:
        compared = (results for _, results in (sweep.default, *sweep.points))
        figures = save_effect(sweep, self.out / name, self.width)
        return self._part(name, effect_table(sweep), command, figures, *compared)

    def changed_section(self, experiment: ChangedExperiment) -> Section | None:
        """Return the section of a sweep, an edit or a changed setting, or None if its runs are gone."""
        experiment = _without_folders(experiment)
        try:
            if not (script := find(experiment.script)):
                raise ConfigError(f"there is no script {plain(experiment.script)}")
            points, sweeps = experiment.load(self.results), experiment.sweeps(self.results)
            if not any(results.has_runs for results in points):
                raise ConfigError("none of its runs is in the folder")
        except ConfigError as error:
            print(f"left out: {experiment.name}: {error}", file=sys.stderr)
            return None
        study = load_study(script.name) if is_study(script) else None
        folder = "results" if experiment.uses_recorded_runs else _shareable(self.results)
        arguments = _with_placeholders(experiment.arguments())
        command = call(script.name, *arguments, *["--show"] * bool(study), results=folder)
        parts = [self._effect_part(sweep, effect_name(experiment.name, sweep), command) for sweep in sweeps]
        if study and not study.is_listed and len(points) == 1:
            figures = save_figures(study, points[0], self.out / experiment.name, self.width)
            parts.append(self._table_part(experiment.name, study, points[0], command, figures))
        elif study and not study.is_listed and sweeps:
            # A sweep's own table has only the rows that it affects, so it lacks the baselines and the control.
            first = sweeps[0].points[0]
            note = f"{first.results.change_note} These rows have {values_text(first.values)}.".strip()
            command = call(script.name, *_first_values(arguments), "--show", results=folder)
            parts.append(
                self._table_part(experiment.name, study, replace(first.results, change_note=note), command, [])
            )
        return Section(experiment.title, parts) if parts else None

    def _answered_section(self, question: Question, parts: list[_Part]) -> Section:
        """Return the section of one of the paper's experiments. Our answers apply only to the project's own runs."""
        if not self.with_answers:
            return Section(question.text, parts)
        evidence = []
        if wanted := question.evidence:
            curves = curves_table(self.results)
            rows = curves.rows[["method", "graphs", *wanted.columns]]
            caption = f"{wanted.caption} {describe_missing_curves(self.results)}".strip()
            table = curves._replace(rows=rows, title=wanted.title, caption=caption)
            evidence.append(self._part(wanted.name, table, call("tables", "--table", "full_size_curves"), []))
        return Section(question.text, parts, str(question.answer(self.results)), evidence=evidence)

    def _note_on_full_size(self, study: Study) -> str:
        """Count the missing full-size runs of a study that has too few of them for a table, which would say so."""
        full_size = study.load(self.results, "paper")
        if not full_size.has_runs or "paper" in study.presets_shown_with(self.results, study.load(self.results).preset):
            return ""
        return f"The full-size runs are too few for a table. {describe_missing(full_size.rows)}"

    def study_section(self, study: Study) -> Section | None:
        """Return the section of a study, or None if too many of its runs are missing."""
        try:
            names = study.output_names(self.results)
            parts = [self._study_part(study, name, is_first=name == names[0]) for name in names]
        except MissingRuns as error:
            print(f"left out: {error}", file=sys.stderr)
            return None
        if study.name in QUESTIONS and not is_extended(study):
            section = self._answered_section(QUESTIONS[study.name], parts)
            return section._replace(note=self._note_on_full_size(study))
        script = find(study.name)
        about = re.sub(r" \(claims? .*\)$", "", script.about) if script else study.name
        return Section(about + " (extended study)" * is_extended(study), parts)

    def runs_section(self, logs: Sequence[WorkerLog]) -> Section:
        """Return the section of the runs that belong to no experiment, with one part for each metric."""
        parts, notes = [], [wording.DIGITS] if any(log.dataset == "digits" for log in logs) else []
        for number, quantity in enumerate(dict.fromkeys(log.quantity for log in logs), start=1):
            name, alike = "other_runs" + f".{number}" * (number > 1), [log for log in logs if log.quantity == quantity]
            table = final_table(alike, title=f"Other runs: {quantity}")
            figures = draw_logs(alike[:_MOST_DRAWN], self.out / name, self.width)
            if len(alike) > _MOST_DRAWN:
                notes.append(
                    f"The figures show the {quantity} of the first {_MOST_DRAWN} of {len(alike)} configurations. The "
                    "table has all, and its command draws all."
                )
            parts.append(self._part(name, table, call("figures", results=_shareable(self.results)), figures))
        return Section("Runs outside the experiments, worker by worker", parts, note=" ".join(notes))
