"""``script()``: the command line of a study that is declared by ``configurations(preset, seed)``.

This is the only module of this package that imports from ``experiments.cli``.
"""

from collections.abc import Callable, Mapping, Sequence
from functools import partial
from pathlib import Path
from typing import Any

from aldsgd.support.commands import find
from experiments.cli.study_command import run_study
from experiments.running.command import command
from experiments.settings import SEEDS
from experiments.study.catalogue import Configurations, from_configurations


def script(
    file: str,
    doc: str,
    configurations: Configurations,
    seeds: Mapping[str, Sequence[int]] = SEEDS,
    table: Callable[..., Any] | None = None,
    **defaults: Any,
) -> None:
    """Run the study in ``file``: train the missing runs, and print its table.

    Args:
        file: The script, whose name becomes that of the study.
        doc: Its help text.
        configurations: Returns the labelled runs for a preset and a seed.
        seeds: The seeds of each preset.
        table: Builds the table from the log. The default compares methods.
        **defaults: Defaults of the script's options, such as ``threads=1``.
    """
    name = Path(file).stem
    study = from_configurations(
        configurations,
        name=name,
        seeds=seeds,
        table=table,
        figures=entry.figures if (entry := find(name)) else (),
    )
    command(partial(run_study, study, doc, **defaults))
