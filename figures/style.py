"""All that the figures of the experiments take from ``aldsgd.plots``, and the few helpers that only they need."""

from collections.abc import Sequence
from pathlib import Path

from matplotlib.axes import Axes
from matplotlib.figure import Figure
from matplotlib.ticker import LogLocator

from aldsgd.plots.looks import Look, look, looks  # noqa: F401
from aldsgd.plots.sheets import SMALLEST, figure_size, magnification, narrow, sheet, small  # noqa: F401
from aldsgd.plots.style import (  # noqa: F401
    ALERT,
    ASIDE,
    CAPTIONS,
    FEW,
    INK,
    brief,
    caption,
    caption_of,
    curve,
    empty,
    ends,
    epoch_axis,
    grid,
    heading,
    key,
    lay_out,
    legend,
    save,
    tidy,
    verbatim,
    wrapped,
)
from aldsgd.plots.widths import COLUMN_WIDTH, PAGE_WIDTH, WIDTHS  # noqa: F401
from aldsgd.records.store import check_folder
from aldsgd.support.errors import ConfigError

COLUMN_HEIGHT = 4.5  # inches: half a page, which a figure of the paper for one column does not exceed


def show_caption(fig: Figure) -> None:
    """Draw the caption above the panels. This is for a notebook, where a picture has no text around it."""
    size = 7 if narrow() else 7.5
    text = wrapped(verbatim("\n".join(CAPTIONS.get(fig, ()))), size, fig.get_figwidth())
    fig.suptitle(text, fontsize=size)
    if narrow():
        fig.set_figheight(fig.get_figheight() + (text.count("\n") + 1) * 1.2 * size / 72)


def within_percent(axes: Axes, which: str = "y") -> None:
    """Cut a linear axis of accuracies, "x" or "y", at 0 and 100 %, which an interval of few seeds may pass."""
    low, high = axes.get_ylim() if which == "y" else axes.get_xlim()
    axes.set(**{f"{which}lim": (max(low, -2), min(high, 102))})


def plain_log(axes: Axes, which: str = "x", subs: Sequence[int] = (1, 2, 5)) -> None:
    """A logarithmic axis, "x" or "y", with plain numbers, few and short enough to be read: 500, 1k, 20k."""
    axes.set(**{f"{which}scale": "log"})
    axis = axes.xaxis if which == "x" else axes.yaxis
    axis.set_major_locator(LogLocator(10, subs=subs, numticks=4))
    axis.set_minor_formatter("")
    axis.set_major_formatter(lambda x, _: f"{x / 1000:g}k" if x >= 1000 else f"{x:g}")


def check_out(folder: Path) -> None:
    """Raise ConfigError, before the work for figures, where they cannot be written into the folder, or where it is new
    and called like a file."""
    if folder.suffix.lower() in (".pdf", ".png", ".svg", ".tex", ".csv", ".md", ".txt") and not folder.exists():
        raise ConfigError(f"--out {folder} names the folder for figures, not a file: leave {folder.suffix} out")
    check_folder(folder, folder, "out")
