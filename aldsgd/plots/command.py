"""The command line of a plotting script: read a log, select its rows, and draw them."""

import sys
import warnings
from collections.abc import Sequence
from importlib import import_module
from pathlib import Path

import pandas as pd

from aldsgd.logs import read_log
from aldsgd.plots import sheets, style
from aldsgd.plots.options import output_folder, script_parser
from aldsgd.support.errors import ConfigError, plain


def select(log: pd.DataFrame, **wanted: Sequence[str] | None) -> pd.DataFrame:
    """Return the rows that have these values in these columns. Raises ConfigError for a value that no row has."""
    chosen = log
    for column, names in wanted.items():
        if names:
            known = {name.casefold(): name for name in chosen[column].unique()}
            for name in names:
                if name.casefold() not in known:
                    choices = ", ".join(f'"{plain(each)}"' for each in known.values())
                    raise ConfigError(f'there is no {column} "{plain(name)}" to draw; choose from: {choices}')
            chosen = chosen[chosen[column].isin([known[name.casefold()] for name in names])]
    chosen = chosen.copy(deep=False)
    chosen.attrs["whole"] = lambda: log  # a function, because pandas copies the attributes with every operation
    return chosen


def whole(log: pd.DataFrame) -> pd.DataFrame:
    """Return the log from which ``select`` took these rows. A gain needs its baseline, even if that is not drawn."""
    return log.attrs.get("whole", lambda: log)()


def main(plot: style.Plot, name: str, arguments: Sequence[str] | None = None) -> int:
    """Run a plotting script, whose files are called NAME.PRESET. An error is one line and exit code 2."""
    warnings.formatwarning = lambda message, *_args, **_kwargs: f"warning: {message}\n"
    try:
        options = script_parser().parse_args(arguments)
        if options.log:
            log = read_log(options.log)
            stem = f"{name}.{options.log.stem.removeprefix(f'{log.study.iloc[0]}.')}"
        else:
            log, stem = import_module("figures.catalogue").recorded_log(name, options.results)
        log = select(log, comparison=options.comparison, method=options.methods)
        with sheets.requested(options.figure_width, options.figure_style) as width:
            written = style.draw(plot, log, output_folder(options.out, width) / stem, width)
    except ConfigError as error:
        print(f"{Path(sys.argv[0]).stem}: {error}", file=sys.stderr)
        return 2
    print(*written, sep="\n")
    print("The caption is in the .caption.txt and .caption.tex files beside the figure.", file=sys.stderr)
    return 0
