"""The options of the commands that draw figures. Importing them loads no matplotlib, so that ``--help`` is quick."""

import argparse
from pathlib import Path

from aldsgd.plots.widths import WIDTH_RANGE
from aldsgd.support.errors import ConfigError, brief

OWN_FIGURES = Path("my_figures")
OUT_HELP = "output folder (default: my_figures)"


def _width(text: str) -> float:
    least, most = WIDTH_RANGE
    try:
        if least <= (inches := float(text)) <= most:
            return inches
    except ValueError:
        pass
    raise argparse.ArgumentTypeError(f"{brief(text)} is not a number of inches from {least:g} to {most:g}")


def add_style_options(parser: argparse.ArgumentParser) -> None:
    """Add --width and --style for ``sheets.requested``. A user's method keeps an option that has one of these names."""
    parser.set_defaults(figure_width=None, figure_style=None)
    group = parser.add_argument_group("style of the figures")
    if "--width" not in parser._option_string_actions:
        described = "figure width in inches, such as 3.15 for one of two columns (default: that of --style, else 7)"
        group.add_argument("--width", dest="figure_width", type=_width, metavar="INCHES", help=described)
    if "--style" not in parser._option_string_actions:
        described = "matplotlib style file with your fonts, sizes and colours, or the name of a built-in style"
        group.add_argument("--style", dest="figure_style", type=Path, metavar="FILE", help=described)


def script_parser() -> argparse.ArgumentParser:
    """Return the options of a plotting script. The parser raises ArgumentError instead of printing its usage."""
    description = "Draw a log as PDF and PNG. The caption and the plotted values are written beside them."
    parser = argparse.ArgumentParser(description=description, allow_abbrev=False, exit_on_error=False)
    source = parser.add_mutually_exclusive_group()
    source.add_argument("log", nargs="?", type=Path, help="CSV log, such as results/sparsity.mid.csv")
    source.add_argument("--results", type=Path, help="without a log: folder of the runs (default: results)")
    parser.add_argument("--out", type=Path, help=OUT_HELP)
    parser.add_argument("--methods", nargs="+", metavar="NAME", help="draw only these of the legend, in this order")
    parser.add_argument("--comparison", nargs="+", metavar="NAME", help='draw only these, such as "on equal terms"')
    add_style_options(parser)
    return parser


def output_folder(out: Path | None) -> Path:
    """Return the folder for figures. Raises ConfigError if --out is new and named like a file."""
    if out and out.suffix.lower() in (".pdf", ".png", ".svg", ".tex", ".csv", ".md", ".txt") and not out.exists():
        raise ConfigError(f"--out {out} names the folder for figures, not a file: leave {out.suffix} out")
    return out or OWN_FIGURES
