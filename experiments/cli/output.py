"""Print the table of a study's log, and write it with its figure."""

import hashlib
import re
import sys
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from functools import partial
from importlib import import_module
from pathlib import Path

import pandas as pd

from aldsgd.plots.widths import PAGE_WIDTH
from aldsgd.support.errors import ConfigError
from aldsgd.support.forked import reporting, run_all
from aldsgd.support.outputs import write_beside, write_output
from aldsgd.tables.cells import Table
from aldsgd.tables.latex_tables import width_beside
from aldsgd.tables.run_log import to_csv
from aldsgd.tables.setting import describe_setting
from experiments.report.layouts import print_table, to_latex
from experiments.running.wrapping import wrapped
from experiments.study.definition import Study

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


def file_stem(name: str, preset: str, changes: str = "", seeds: Sequence[int] = ()) -> str:
    """Return NAME.PRESET, followed by the changed settings and chosen seeds, so that no output replaces another."""
    arguments = " ".join([changes, *(["--seeds", *map(str, seeds)] if seeds else [])]).strip()
    suffix = re.sub(r"[^A-Za-z0-9.-]+", "_", arguments.replace("--", "")).strip("_")
    if len(suffix) > MAX_SUFFIX or ":" in arguments:
        suffix = f"changed_{hashlib.sha256(arguments.encode()).hexdigest()[:8]}"
    return ".".join(filter(None, (name, preset, suffix)))


@reporting()
def show(study: Study, log: pd.DataFrame, destination: Destination, name: str) -> None:
    """Print the table of a log that has runs, and leave its files to ``write_pending``. ``name`` is their stem."""
    if study.full_log and (count := log.loc[log["borrowed"], "key"].nunique()):  # other tables mark these rows
        log = log.assign(change_note=f"{log['change_note'].iloc[0]} It uses {count} of the project's runs.".strip())
    table = study.table(log)
    subject, setting, notes = (
        table.caption.partition(describe_setting(log)) if table.concise else (table.caption, "", "")
    )
    print_table(table._replace(caption=subject + setting), destination.wide)
    if notes:
        print(f"\n{wrapped(f'Notes: {notes.strip()}')}", flush=True)
    if destination.folder is not None and (destination.strict or not study.full_log):
        stem = destination.folder / name
        destination.pending.append(partial(write_files, study, log, table, stem, destination.width))


def write_files(study: Study, log: pd.DataFrame, table: Table, stem: Path, width: float) -> list[Path]:
    """Write the figure and the LaTeX table. Changed settings have no log in the results folder, and get one here."""
    from figures.catalogue import save_figures  # only here, since it loads matplotlib

    latex = to_latex(table, study.output, width_beside(width))
    paths = write_beside(stem, save_figures(study, log, stem, width), {".tex": latex})
    if log["changes"].iloc[0] or log["change_note"].iloc[0]:
        name = f"{study.name}{stem.name.removeprefix(study.output)}.csv"
        paths.append(write_output(stem.with_name(name), to_csv(log).encode()))
    return paths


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
