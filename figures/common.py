"""What the figures of the experiments share: their runs and the command line."""

import os
import sys
from collections.abc import Callable, Sequence
from functools import partial, wraps
from pathlib import Path
from typing import Any

from matplotlib.axes import Axes
from matplotlib.figure import Figure

from aldsgd.plots.sheets import requested
from aldsgd.support.errors import ConfigError
from aldsgd.support.forked import reporting
from experiments.report.captions import brief
from experiments.report.runs import Experiment
from experiments.running.command import plain_warnings
from experiments.study.catalogue import BUNDLED, folder_for
from experiments.study.lookup import loading_once
from experiments.study.results import Results, describe_missing
from figures import style
from figures.options import OWN_FIGURES, parser


def figure(name: str, read: Callable[[Path, str], Any] = Experiment) -> Callable:
    """Makes ``draw`` of a function of what ``read`` finds under a name, such as the runs of an experiment.

    ``draw`` takes the folder of results, that of figures, and the width. It returns the files written, and raises
    ConfigError where nothing is recorded. With ``preset`` it draws the runs of that preset, into NAME.PRESET.pdf.
    """

    def decorate(make: Callable[..., Figure]) -> Callable[..., list[Path]]:
        @wraps(make)
        def draw(results: Path, out: Path, width: float = style.PAGE_WIDTH, preset: str = "") -> list[Path]:
            stem = f"{name}.{preset}" if preset else name
            found = read(results, stem)
            with style.sheet(width):
                return style.save(make(found), out / stem)

        return draw

    return decorate


def title(runs: Results) -> str:
    """What was run, what is drawn of several seeds, and how much is complete."""
    said = brief([runs])
    seeds = "one run, no interval" if len({entry.seed for entry in runs}) == 1 else "mean and 95\xa0% interval"
    smoke = " (a smoke test, from which nothing can be concluded)" * (runs.preset == "smoke")
    return f"{style.verbatim(said)}{smoke}: {seeds}\n{describe_missing(runs.rows)}".rstrip()


def beyond(axes: Axes, place: float, text: str, color: str) -> None:
    """A number at the left edge of a panel, of what lies further to the left."""
    axes.annotate(f"\N{BLACK LEFT-POINTING SMALL TRIANGLE} {text}", (0, place), (3, 0), va="center", color=color,
                  xycoords=("axes fraction", "data"), textcoords="offset points", fontsize=style.small())  # fmt: skip


def finish(fig: Figure, runs: Results, labels: Sequence[str] = (), *, note: str = "") -> Figure:
    """Give the figure its caption, which ends with ``note``, and a legend of the methods in ``labels``."""
    style.heading(fig, f"{title(runs)}\n{note}")
    if labels:
        style.legend(fig, list(labels), 3 if len(labels) > 4 else 4)
    return fig


def holds_committed_runs(results: Path) -> bool:
    """Return whether this is the results folder that comes with the project."""
    return results.resolve() == Path(BUNDLED).resolve()


def _name_of_page(results: Path) -> str:
    """Return the subfolder for the page of a results folder. The name "paper" is reserved for the project's page."""
    if holds_committed_runs(results):
        return "paper"
    name = results.resolve().name
    return f"my_{name}" if name.lower() == "paper" else name


@reporting()
@loading_once()
def script(name: str, draw: Callable[[Path, Path, float], list[Path]], arguments: list[str] | None = None) -> int:
    """The command line of a figure; an error is one line and exit code 2."""
    plain_warnings()
    try:
        command_line = parser(name)
        command_line.set_defaults(results=None)
        options = command_line.parse_args(arguments)
        if name == "all":
            draw = partial(draw, only=options.only, paper=options.paper, page=options.page)
            options.results = options.results or folder_for(options.only or [], paper=options.paper or options.page)
            if options.page and not options.out:
                options.out = OWN_FIGURES / _name_of_page(options.results)
        options.results = options.results or folder_for([name.removeprefix("paper.")])
        with requested(options.figure_width, options.figure_style) as width:
            out = options.out or (OWN_FIGURES / "column" if width == style.COLUMN_WIDTH else OWN_FIGURES)
            style.check_out(out)
            written = draw(options.results, out, width)
        is_page = name == "all" and options.page
        for path in written[-1:] if is_page else written:
            print(f"Open {path} in a browser." if is_page else path, flush=True)
        if not is_page and any(path.with_suffix(".caption.txt").exists() for path in written):
            print("Each caption is in the .caption.txt and .caption.tex files beside its figure.", file=sys.stderr)
    except ConfigError as error:
        print(f"figures.{name}: {error}", file=sys.stderr)
        return 2
    except BrokenPipeError:  # the reader, such as head, has seen enough
        os.dup2(os.open(os.devnull, os.O_WRONLY), sys.stdout.fileno())
        return 141
    return 0
