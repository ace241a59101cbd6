"""The tables, files and lists of runs that a study's script prints and writes."""

import hashlib
import re
import sys
from collections.abc import Callable, Iterable, Mapping, Sequence
from functools import partial
from pathlib import Path

from aldsgd.records.runs import write
from aldsgd.support.commands import call
from aldsgd.support.errors import ConfigError, amount
from experiments.cli.arguments import FIGURE_FOLDER
from experiments.report.cells import Table
from experiments.report.layouts import LAYOUTS, layout, to_csv, to_latex
from experiments.report.paper.effect import effect_table
from experiments.report.paper.sparsity import degree_name
from experiments.report.paper.wording import group_name, omitted_note, setting
from experiments.running.wrapping import wrapped
from experiments.study.definition import Study
from experiments.study.lookup import Planned, find_runs
from experiments.study.results import Recorded, Results
from figures.options import PAGE_WIDTH

MAX_SUFFIX = 90
WITHOUT_DATA = "To try it without any download, use --preset cpu --dataset digits"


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


def write_files(study: Study, results: Recorded, table: Table, folder: Path, width: float = PAGE_WIDTH) -> list[Path]:
    """Write the figures and the LaTeX table, and return their paths."""
    from figures.catalogue import save_figures  # only here, since it loads matplotlib

    stem = folder / (file_stem(study, results) if isinstance(results, Results) else results.name)
    return _write_beside(stem, save_figures(study, results, stem, width), {".tex": to_latex(table, label=study.output)})


def _write_effect(changed: Results, defaults: Results, table: Table, stem: Path, width: float) -> list[Path]:
    from figures.paper.effect import save_effect  # only here, since it loads matplotlib

    texts = {".tex": to_latex(table, label=stem.name), ".csv": to_csv(table)}
    return _write_beside(stem, save_effect(changed, defaults, stem, width), texts)


def _write_beside(stem: Path, figures: Sequence[Path], texts: Mapping[str, str]) -> list[Path]:
    """Write a table, given as suffix -> text, beside a figure. Return the files of both."""
    tables = {Path(f"{stem}{suffix}"): f"{text}\n" for suffix, text in texts.items()}
    write(tables)
    beside = [Path(f"{stem}{suffix}") for suffix in (".caption.txt", ".source.csv")]
    return [*figures, *filter(Path.exists, beside), *tables]


def _report_files(write_them: Callable[[], list[Path]], *, strict: bool) -> None:
    """Write files and name them. Unless ``strict``, a failure is only a warning."""
    try:
        paths = write_them()
    except (ConfigError, ImportError) as error:
        if strict:
            raise ConfigError(str(error)) from None
        print(f"warning: no figure was written: {error}", file=sys.stderr)
    else:
        print("", *(f"wrote {path}" for path in paths), sep="\n", file=sys.stderr, flush=True)


def show_effect(
    study: Study, changed: Results, defaults: Results, *, wide: bool | None, out: str | None, strict: bool, width: float
) -> bool:
    """Print the table of a changed setting, and write it with its figure. Return whether any run was compared."""
    if (table := effect_table(changed, defaults)) is None:
        return False
    print()
    print_table(table, wide)
    stem = Path(out or FIGURE_FOLDER, f"{file_stem(study, changed)}_effect")
    _report_files(partial(_write_effect, changed, defaults, table, stem, width), strict=strict)
    return True


def print_table(table: Table, wide: bool | None) -> None:
    print(LAYOUTS[layout(wide)](table), flush=True)


def print_with_notes_below(table: Table, results: Results, wide: bool | None) -> None:
    """Print the caption up to the setting, then the table, then the rest of the caption."""
    shown = results.without_missing_rows()
    subject, described, notes = table.caption.partition(setting(shown))
    notes = notes.replace(f" {omitted_note(shown)}", "")  # the script says this below, with the command
    print_table(table._replace(caption=subject + described), wide)
    if notes:
        print(f"\n{wrapped(f'Notes: {notes.strip()}')}", flush=True)


def show(
    study: Study, results: Recorded, *, wide: bool | None, out: str | None, strict: bool, width: float = PAGE_WIDTH
) -> None:
    """Print the table and write the files.

    ``strict`` says that the user asked for the files. Otherwise a failure to write them is only a warning, and a fixed
    study writes none.
    """
    try:
        table = study.table(results)
    except ImportError as error:
        print(f"The runs are stored. Their table needs {error.name}, which is not installed here.")
        return
    if not isinstance(results, Results):
        print_table(table, wide)
    elif results.has_runs:
        print_with_notes_below(table, results, wide)
    if not results.has_runs or (study.fixed and not strict):
        return
    _report_files(partial(write_files, study, results, table, Path(out or FIGURE_FOLDER), width), strict=strict)


def missing_runs(results: Results, training_command: str) -> str:
    """Say how many runs are not recorded yet, and how to get them."""
    total = amount(len(results.missing()), "run")
    summary = f"Not recorded yet at preset {results.preset}: {total}. To train (or to list, with --list), run:"
    lines = [wrapped(summary), f"  {training_command}"]
    if not results.has_runs:
        lines += ["Add --download if DIR does not have the data.", WITHOUT_DATA]
    return "\n".join(lines)


def missing_long_runs(name: str, missing: Sequence[Planned]) -> str:
    """Name the missing runs of preset long one by one, since each takes hours."""
    return (
        f"not recorded yet: {'; '.join(f'{label}, seed {seed}' for label, seed, _ in missing)}\n"
        f"{call(name, '--preset', 'long', '--data', 'DIR')} trains them in this order; each run takes hours"
    )


def sections_of(results: Results) -> dict[str, list[Planned]]:
    """Return the runs of a table under the heading of each of its blocks."""
    return {
        group_name(results, rows[0], degree_name): [
            (row.label, seed, row.config.but(seed=seed)) for row in rows for seed in row.seeds
        ]
        for rows in results.groups
    }


def format_plan(
    title: str, sections: Mapping[str, Sequence[Planned]], extended: Sequence[Planned], folders: Sequence[str]
) -> str:
    """Return one line per run, with its status, key, seed and label, and a last line that counts them."""
    keys = {config.key for runs in sections.values() for _, _, config in runs}
    if extended := [run for run in extended if run[2].key not in keys]:
        sections = {**sections, "Extended study, for --details": extended}
    lines, missing = [], set()
    for heading, runs in sections.items():
        lines.append(f"{heading}:")
        for (label, seed, config), found in zip(runs, find_runs([run[2] for run in runs], folders), strict=True):
            lines.append(f"  {'recorded' if found else 'missing':8}  {config.key}  seed {seed:<2}  {label}")
            if not found:
                missing.add(config.key)
    summary = f"{title}: {amount(len(keys), 'run')}, {len(missing & keys)} missing."
    if extended:
        summary += f" Extended study: {len({run[2].key for run in extended})} more, {len(missing - keys)} missing."
    return "\n".join([*lines, summary])
