"""The tables, files and lists of runs that a study's script prints and writes."""

import hashlib
import re
import sys
from collections.abc import Callable
from dataclasses import dataclass, field
from functools import partial
from importlib import import_module
from pathlib import Path

from aldsgd.plots.widths import PAGE_WIDTH
from aldsgd.support.errors import ConfigError
from aldsgd.support.forked import reporting, run_all
from aldsgd.support.outputs import write_beside
from aldsgd.tables.cells import Table
from aldsgd.tables.latex_tables import width_beside
from aldsgd.tables.setting import describe_setting
from experiments.report.layouts import print_table, to_latex
from experiments.running.wrapping import wrapped
from experiments.study.definition import Study
from experiments.study.results import Results

MAX_SUFFIX = 90


@dataclass(frozen=True, kw_only=True)
class Destination:
    """How tables are printed, and where they are written with their figures.

    Attributes:
        folder: The folder of the files. With None, nothing is written.
        strict: Whether the user asked for the files. Otherwise a side study writes none, and a failure to write them is
            only a warning.
        pending: What ``show`` has left for ``write_pending``.
    """

    folder: Path | None
    strict: bool = False
    wide: bool | None = None
    width: float = PAGE_WIDTH
    pending: list[Callable[[], list[Path]]] = field(default_factory=list)


def file_stem(name: str, results: Results) -> str:
    """Return the name of the output files. It holds the preset, changes and seeds, so that none replaces another."""
    seeds = ["--seeds", *map(str, results.chosen_seeds)] if results.chosen_seeds else []
    arguments = " ".join([results.changes, *seeds]).strip()
    changes = re.sub(r"[^A-Za-z0-9.-]+", "_", arguments.replace("--", "")).strip("_")
    if len(changes) > MAX_SUFFIX or ":" in arguments:
        changes = f"changed_{hashlib.sha256(arguments.encode()).hexdigest()[:8]}"
    return "_".join(filter(None, (name, results.preset, changes)))


def write_files(study: Study, results: Results, table: Table, folder: Path, width: float = PAGE_WIDTH) -> list[Path]:
    """Write the figures and the LaTeX table, and return their paths."""
    from figures.catalogue import save_figures  # only here, since it loads matplotlib

    stem = folder / (results.name if study.is_listed else file_stem(study.output, results))
    texts = {".tex": to_latex(table, study.output, width_beside(width))}
    return write_beside(stem, save_figures(study, results, stem, width), texts)


def print_with_notes_below(table: Table, results: Results, wide: bool | None) -> None:
    """Print the caption up to the setting, then the table, then the rest of the caption."""
    if "Setting:" not in table.caption:
        print_table(table, wide)
        return
    subject, described, notes = table.caption.partition(describe_setting(results.log))
    print_table(table._replace(caption=subject + described), wide)
    if notes:
        print(f"\n{wrapped(f'Notes: {notes.strip()}')}", flush=True)


@reporting()
def show(study: Study, results: Results, destination: Destination) -> None:
    """Print the table of results that have runs, and leave its files to ``write_pending``."""
    try:
        table = study.make_table(results)
    except ImportError as error:
        print(f"The runs are stored. Their table needs {error.name}, which is not installed here.")
        return
    print_with_notes_below(table, results, destination.wide)
    if destination.folder is not None and (destination.strict or not study.is_listed):
        destination.pending.append(partial(write_files, study, results, table, destination.folder, destination.width))


@reporting()
def write_pending(destination: Destination) -> None:
    """Write the files of the tables that were shown, in parallel, and name them."""
    if not destination.pending:
        return
    try:
        import_module("figures.catalogue")  # before forking, so that matplotlib is loaded only once
        paths = [path for paths in run_all(destination.pending) for path in paths]
    except (ConfigError, ImportError) as error:
        if destination.strict:
            raise ConfigError(str(error)) from None
        print(f"warning: some figures and tables were not written: {error}", file=sys.stderr)
    else:
        print("", *(f"wrote {path}" for path in paths), sep="\n", file=sys.stderr, flush=True)
