"""The command line of a plotting script: read a log, select its rows, and draw them."""

import sys
import warnings
from argparse import ArgumentError
from collections.abc import Sequence
from pathlib import Path
from pkgutil import resolve_name

import pandas as pd

from aldsgd.logs import COLUMNS, ESSENTIAL, read_log
from aldsgd.plots import sheets, style, values
from aldsgd.plots.options import output_folder, script_parser
from aldsgd.support.errors import ConfigError, join_first, plain


def keep_named(log: pd.DataFrame, column: str, names: Sequence[str] | None) -> pd.DataFrame:
    """Return the rows that have one of these names in a column. Raises ConfigError for a name that no row has."""
    if not names:
        return log
    known = {name.casefold(): name for name in log[column].unique()}
    for name in names:
        if name.casefold() not in known:
            choices = ", ".join(f'"{plain(each)}"' for each in known.values())
            raise ConfigError(f'there is no {column} "{plain(name)}" to draw; choose from: {choices}')
    places = log[column].map({known[name.casefold()]: place for place, name in enumerate(names)})
    chosen = values.select(log, places.notna())
    return chosen.assign(legend_place=places) if column == "method" else chosen


def _draw(plot: style.Plot, log: pd.DataFrame, stem: Path, width: float) -> list[Path]:
    """Draw a log. Raises ConfigError if the figure asks for a column that the user has deleted."""
    try:
        return style.draw(plot, log, stem, width)
    except (KeyError, AttributeError, NameError) as error:
        if not (deleted := [name for name in COLUMNS if name not in log]):
            raise
        named = [name for name in deleted if f"'{name}'" in str(error)] or deleted
        raise ConfigError(f"the log lacks {join_first(named, 8)}, without which this figure cannot be drawn") from None


def main(plot: style.Plot, name: str, arguments: Sequence[str] | None = None, *, find_log: str = "") -> int:
    """Run a plotting script, whose files are called NAME.PRESET. An error is one line and exit code 2.

    If no log is given, the function "module:name" of ``find_log`` returns one, and its file name, from ``--results``.
    """
    warnings.formatwarning = lambda message, *_args, **_kwargs: f"warning: {message}\n"
    try:
        options = script_parser().parse_args(arguments)
        if options.log:
            log = read_log(options.log, ESSENTIAL)
            stem = f"{name}.{options.log.stem.removeprefix(f'{log.study.iloc[0]}.')}"
        elif find_log:
            log, stem = resolve_name(find_log)(name, options.results)
        else:
            raise ConfigError("name the CSV log to draw")
        log = keep_named(keep_named(log, "comparison", options.comparison), "method", options.methods)
        with sheets.requested(options.figure_width, options.figure_style) as width:
            written = _draw(plot, log, output_folder(options.out) / stem, width)
    except (ConfigError, ArgumentError) as error:
        print(f"{Path(sys.argv[0]).stem}: {error}", file=sys.stderr)
        return 2
    print(*written, sep="\n")
    print("The caption is in the .caption.txt and .caption.tex files beside the figure.", file=sys.stderr)
    return 0
