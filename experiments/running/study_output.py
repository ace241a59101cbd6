"""What the paper's scripts print and write."""

import hashlib
import re
import shutil
import sys
from collections.abc import Iterable, Sequence
from importlib import import_module
from pathlib import Path
from textwrap import fill

from aldsgd.records.runs import write
from aldsgd.support.errors import ConfigError, amount
from experiments.report.cells import Table
from experiments.report.layouts import layout, to_latex, to_markdown
from experiments.report.paper.results import Results, find_runs
from experiments.report.paper.sparsity import degree_name
from experiments.report.paper.terminal import to_terminal
from experiments.report.paper.wording import group_name, setting
from experiments.running.configuration import RunConfig
from experiments.running.study import Study

FOLDER = "my_figures"
MAX_SUFFIX = 90
WITHOUT_DATA = "To try it without any download, use --preset cpu --dataset digits"


def wrapped(paragraph: str) -> str:
    """Wrap the lines of a paragraph, but only on a terminal."""
    return fill(paragraph, min(shutil.get_terminal_size().columns, 120)) if sys.stdout.isatty() else paragraph


def print_paragraphs(paragraphs: Iterable[str]) -> None:
    """Print each paragraph and a blank line."""
    for paragraph in paragraphs:
        print(f"{wrapped(paragraph)}\n")


def file_stem(study: Study, results: Results) -> str:
    """Return the name of the output files. It holds the preset, changes and seeds, so that none replaces another."""
    seeds = ["--seeds", *map(str, results.chosen_seeds)] if results.chosen_seeds else []
    arguments = " ".join([results.changes, *seeds]).strip()
    changes = re.sub(r"[^A-Za-z0-9.-]+", "_", arguments.replace("--", "")).strip("_")
    if len(changes) > MAX_SUFFIX or ":" in arguments:
        changes = f"changed_{hashlib.sha256(arguments.encode()).hexdigest()[:8]}"
    return "_".join(filter(None, (study.output, results.preset, changes)))


def write_files(study: Study, results: Results, table: Table, folder: Path) -> list[Path]:
    """Write the figure and the LaTeX table, and return their paths."""
    figure = import_module(f"figures.paper.{study.name}")  # loads matplotlib
    stem = folder / file_stem(study, results)
    paths: list[Path] = figure.FIGURE.save(results, stem)
    latex_path = stem.with_name(f"{stem.name}.tex")
    write({latex_path: to_latex(table, label=study.output) + "\n"})
    caption_path = stem.with_name(f"{stem.name}.caption.txt")
    return [*paths, *([caption_path] if caption_path.exists() else []), latex_path]


def print_table(table: Table, wide: bool | None) -> None:
    print(to_terminal(table) if layout(wide) == "terminal" else to_markdown(table), flush=True)


def print_with_notes_below(table: Table, results: Results, wide: bool | None) -> None:
    """Print the caption up to the setting, then the table, then the rest of the caption."""
    subject, described, notes = table.caption.partition(setting(results))
    print_table(table._replace(caption=subject + described), wide)
    if notes:
        print(f"\n{wrapped(f'Notes: {notes.strip()}')}", flush=True)


def show(study: Study, results: Results, *, wide: bool | None, out: str | None, strict: bool) -> None:
    """Print the table and write the files. Unless ``strict`` is set, a failure to write is only a warning."""
    try:
        table = study.table(results)
    except ImportError as error:
        print(f"The runs are stored. Their table needs {error.name}, which is not installed here.")
        return
    print_with_notes_below(table, results, wide)
    if not results.recorded_share:
        return
    try:
        paths = write_files(study, results, table, Path(out or FOLDER))
    except (ConfigError, ImportError) as error:
        if strict:
            raise ConfigError(str(error)) from None
        print(f"warning: no figure was written: {error}", file=sys.stderr)
    else:
        print("", *(f"wrote {path}" for path in paths), sep="\n", file=sys.stderr, flush=True)


def missing_runs(results: Results, training_command: str) -> str:
    """Say which runs are not recorded yet, and how to get them."""
    total = amount(len(results.missing()), "run")
    lines = [f"Not recorded yet at preset {results.preset}: {total} (in brackets, the runs that each row lacks)"]
    for rows in results.groups:
        if incomplete := [f"{row.label} ({len(row.missing_seeds)})" for row in rows if row.missing_seeds]:
            lines.append(f"  {group_name(results, rows[0], degree_name)}: {'; '.join(incomplete)}")
    lines += [
        f"To train them (add --download if DIR does not have the data): {training_command}",
        WITHOUT_DATA,
    ]
    return "\n".join(lines)


def run_list(results: Results, further: Sequence[tuple[str, int, RunConfig]], folder: str) -> str:
    """Return one line per run: whether it is recorded, its key, its seed and its label."""

    def line(recorded: bool, config: RunConfig, label: str) -> str:
        return f"  {'recorded' if recorded else 'missing ':8}  {config.key}  seed {config.seed:<2}  {label}"

    lines = []
    for rows in results.groups:
        lines.append(f"{group_name(results, rows[0], degree_name)}:")
        lines += [line(seed in row.runs, row.config.but(seed=seed), row.label) for row in rows for seed in row.seeds]
    keys = {row.config.but(seed=seed).key for row in results.rows for seed in row.seeds}
    changes = f" with {results.changes}" if results.changes else ""
    summary = f"Preset {results.preset}{changes}: {amount(len(keys), 'run')}, {len(results.missing())} missing."
    if further := [entry for entry in further if entry[2].key not in keys]:
        runs = find_runs([config for _, _, config in further], [folder])
        lines.append("Further runs, for --details:")
        lines += [line(run is not None, config, label) for (label, _, config), run in zip(further, runs, strict=True)]
        summary += f" Further runs: {len(further)}, {runs.count(None)} missing."
    return "\n".join([*lines, summary])
