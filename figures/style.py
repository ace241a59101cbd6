"""The check of ``--out`` that two commands still take from here."""

from pathlib import Path

from aldsgd.plots.options import output_folder
from aldsgd.records.store import check_folder


def check_out(folder: Path) -> None:
    check_folder(output_folder(folder, 0), folder, "out")
