"""What the figures of the experiments share: their runs, panels of categories with intervals, and the command line."""

import os
import sys
from collections.abc import Callable, Iterable, Mapping, Sequence
from functools import partial, wraps
from pathlib import Path
from typing import Any

import numpy as np
import pandas as pd
from matplotlib.axes import Axes
from matplotlib.figure import Figure

from aldsgd.records.runs import Run
from aldsgd.support.errors import ConfigError
from aldsgd.support.statistics import Interval, mean_interval
from experiments.report.captions import brief, spoken
from experiments.report.cells import Unit
from experiments.report.runs import Experiment
from experiments.running.command import plain_warnings
from experiments.shared.forked import reporting
from experiments.study.catalogue import BUNDLED, folder_for
from experiments.study.definition import loading_once
from experiments.study.results import Results
from figures import style
from figures.options import GENERATED, OWN_FIGURES, parser
from figures.sheets import requested

#: The colour of workers that are not marked.
REST = "0.6"


def figure(name: str = "", read: Callable[[Path, str], Any] = Experiment) -> Callable:
    """Makes ``draw`` of a function of what ``read`` finds under a name, such as the runs of an experiment.

    ``draw`` takes the folder of results, that of figures, and the width. It returns the files written, and raises
    ConfigError where nothing is recorded. With ``name`` it draws another experiment, and with ``preset``
    the runs of that preset, into NAME.PRESET.pdf.
    """

    def decorate(make: Callable[..., Figure]) -> Callable[..., list[Path]]:
        @wraps(make)
        def draw(
            results: Path, out: Path, width: float = style.PAGE_WIDTH, name: str = name, preset: str = "", **other: Any
        ) -> list[Path]:
            name = f"{name}.{preset}" if preset else name
            found = read(results, name)
            with style.sheet(width):
                return style.save(make(found, **other), out / name)

        return draw

    return decorate


def title(runs: Results) -> str:
    """What was run, what is drawn of several seeds, and how much is complete."""
    said = brief([runs])
    seeds = "one run, no interval" if len({entry.seed for entry in runs}) == 1 else "mean and 95\xa0% interval"
    smoke = " (a smoke test, from which nothing can be concluded)" * (runs.preset == "smoke")
    missing = f"; {len(runs)} of {len(runs) + runs.num_missing} runs measured" if runs.num_missing else ""
    return f"{style.verbatim(said)}{smoke}: {seeds}{missing}"


def measured(unit: Unit) -> str:
    """What an axis of test results is called."""
    return style.verbatim(f"{unit.on} {unit.metric}") + " (%)" * (unit.scale == 100)


def curves(runs: Iterable[Run], column: str) -> pd.DataFrame:
    """One column of several runs: a row for each epoch that every run has tested on the samples of its curve, a column
    for each run."""
    frames = [run.curve.set_index("epoch")[column] for run in runs]
    return pd.concat(frames, axis=1, join="inner", keys=range(len(frames)))


def told_apart(axes: Axes, methods: Mapping[str, Sequence[Run]]) -> list[tuple[str, float, str]]:
    """Draw each method's mean worker over the epochs, with its interval. Return what ``style.name_ends`` takes."""
    named, looks = [], style.looks(methods, {name: runs[0].config for name, runs in methods.items()})
    for place, (name, runs) in enumerate(methods.items()):
        unit, look = Unit(runs[0].metrics[0]), looks[name]
        values = unit.scale * curves(runs, f"mean_{unit.metric}")
        (mean, low, high), step = band(values), max(1, len(values) // 4)
        drawn = look._replace(markersize=0.8 * look.markersize)._asdict()
        axes.plot(values.index, mean, **drawn, linewidth=1.3, markevery=(place % step, step))
        axes.fill_between(values.index, low, high, color=look.color, alpha=0.15, linewidth=0)
        if len(mean):
            named.append((name, mean[-1], look.color))
    return named


def tested_on(runs: Iterable[Run]) -> str:
    """What the tests of the curves took, where the end was tested on more; nothing where all took the same."""
    told = dict.fromkeys(f"{run.config['interim_images']:,}" for run in runs if len(run.curve) < len(run.network))
    counts = " and ".join(told)
    return (
        f"curves are evaluated on {counts} test images; the final evaluation on all images is not drawn"
        if counts
        else ""
    )


def diverged(ends: Iterable[tuple[str, float]]) -> str:
    """Which curves no axis shows to their end, since that is no number; nothing where there is none."""
    names = dict.fromkeys(style.verbatim(name) for name, end in ends if not np.isfinite(end))
    return f"diverged, and not drawn from there: {', '.join(names)}" if names else ""


def band(values: pd.DataFrame) -> tuple[np.ndarray, np.ndarray, np.ndarray]:
    """Mean, lower and upper end of the interval of every row; a single run has an interval of no width."""
    mean, half = style.ends([mean_interval(row) for row in values.to_numpy()], scale=1)
    return mean, mean - half, mean + half


def categories(axes: Axes, names: Sequence[str], series: Mapping[str, Sequence[Interval | None]], value: str) -> None:
    """Draw the methods side by side at each category, in percent. ``value`` is the label of the vertical axis."""
    shifts = np.linspace(-0.3, 0.3, len(series)) if len(series) > 1 else np.zeros(len(series))
    for shift, (label, intervals) in zip(shifts, series.items(), strict=True):
        look = style.look(label)._replace(linestyle="none")
        axes.errorbar(np.arange(len(names)) + shift, *style.ends(intervals), **look._asdict(), elinewidth=1)
    axes.set_xticks(range(len(names)), list(map(style.verbatim, names)))
    axes.set(ylabel=value, xlim=(-0.5, len(names) - 0.5))


def dots(axes: Axes, names: Sequence[str], intervals: Sequence[Interval | None], scale: float = 100) -> None:
    """One row per name from the top, marker and horizontal interval."""
    mean, half = style.ends(intervals, scale)
    axes.errorbar(mean, np.arange(len(names)), xerr=half, color=style.INK, marker="o", markersize=4.5, linestyle="none",
                  elinewidth=1.2)  # fmt: skip
    axes.set_yticks(range(len(names)), list(map(style.verbatim, names)))
    axes.set_ylim(len(names) - 0.5, -0.5)


def row_names(labels: Iterable[str], inches: float = 0) -> list[str]:
    """Return the names that stand beside rows, in lines that leave room for the panels."""
    room = inches or (2.6 if style.narrow() else 3.9)
    return [style.wrapped(spoken(label), style.SMALLEST, room) for label in labels]


def strips(axes: Axes, rows: Mapping[str, Sequence[float]], looks: Mapping[str, style.Look] | None = None) -> None:
    """Draw one row per name, from the top: a small mark for each seed, and the mean with its interval.

    Without ``looks`` the names are those of methods.
    """
    for place, (name, values) in enumerate(rows.items()):
        color, marker, _, size = looks[name] if looks else style.look(name)
        (mean,), (half,) = style.ends([mean_interval(values)] if len(values) else [None], scale=1)
        if len(values) and not np.isfinite(mean):
            beyond(axes, place, f"{mean:.0f}", color)
        if len(values) > 1:
            axes.plot(values, [place] * len(values), "|", color="0.75", markeredgecolor="0.75", markersize=4)
        axes.errorbar(mean, place, xerr=half, color=color, marker=marker, markersize=size, elinewidth=1.1)
    axes.set_yticks(range(len(rows)), row_names(rows), parse_math=False)
    axes.set_ylim(len(rows) - 0.4, -0.6)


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


def ends_of(own: Results, column: str, unit: Unit) -> list[float]:
    """Where every seed ends, as it is written."""
    return [unit.scale * value for value in own.values(column).values()]


def holds_committed_runs(results: Path) -> bool:
    """Return whether this is the results folder that comes with the project."""
    return results.resolve() == Path(BUNDLED).resolve()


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
                name_of_page = "paper" if holds_committed_runs(options.results) else options.results.resolve().name
                options.out = OWN_FIGURES / name_of_page
        options.results = options.results or folder_for([name.removeprefix("paper.")])
        with requested(options.figure_width, options.figure_style) as width:
            # Only the runs of results/, in the usual style, may replace the committed figures.
            is_usual = width in style.WIDTHS and options.figure_style is None
            folder = GENERATED if is_usual and options.results.resolve() == Path("results").resolve() else OWN_FIGURES
            out = options.out or (folder / "column" if width == style.COLUMN_WIDTH else folder)
            style.check_out(out)
            written = draw(options.results, out, width)
        is_page = name == "all" and options.page
        for path in written[-1:] if is_page else written:
            print(f"Open {path} in a browser." if is_page else path, flush=True)
        if not is_page and any(path.with_suffix(".caption.txt").exists() for path in written):
            print("The caption of each figure is in the .caption.txt file beside it.", file=sys.stderr)
    except ConfigError as error:
        print(f"figures.{name}: {error}", file=sys.stderr)
        return 2
    except BrokenPipeError:  # the reader, such as head, has seen enough
        os.dup2(os.open(os.devnull, os.O_WRONLY), sys.stdout.fileno())
        return 141
    return 0
