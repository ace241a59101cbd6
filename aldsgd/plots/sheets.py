"""The matplotlib settings of the figures, for any width and with a user's style file on top.

The layouts were designed for text of 7 to 8 points. Larger text magnifies the design, so a slide of 14 inches with text
of 14 points gets the layout of a page of 7 inches.
"""

import warnings
from collections.abc import Iterator, Mapping
from contextlib import AbstractContextManager, contextmanager
from contextvars import ContextVar
from importlib import import_module
from pathlib import Path
from types import MappingProxyType
from typing import Any

import matplotlib.style
from matplotlib import font_manager
from matplotlib.collections import LineCollection
from matplotlib.figure import Figure
from matplotlib.lines import Line2D
from matplotlib.text import Annotation

from aldsgd.plots.widths import PAGE_WIDTH

SMALLEST = 6.5  # points: no text is smaller, unless the user asks for it
RC = {
    "font.family": "DejaVu Sans",  # comes with matplotlib, so it is the same everywhere
    "font.size": 8,
    "axes.labelsize": 8,
    "axes.titlesize": 8,
    "axes.titlelocation": "left",
    "axes.linewidth": 0.6,
    "axes.spines.top": False,
    "axes.spines.right": False,
    "axes.grid": True,
    "axes.axisbelow": True,
    "grid.color": "0.9",
    "grid.linewidth": 0.5,
    "xtick.labelsize": 7,
    "ytick.labelsize": 7,
    "xtick.major.width": 0.6,
    "ytick.major.width": 0.6,
    "legend.fontsize": 7,
    "legend.frameon": False,
    "lines.linewidth": 1.2,
    "lines.markeredgecolor": "white",
    "lines.markeredgewidth": 0.4,
    "pdf.fonttype": 42,  # TrueType: text in the PDF stays text
    "figure.dpi": 100,
    "savefig.dpi": 150,  # PNG files are for the screen, PDF files for print
}


COLUMN_RC = {
    "font.size": 7,
    "axes.labelsize": 7,
    "axes.titlesize": 7,
    "xtick.labelsize": SMALLEST,
    "ytick.labelsize": SMALLEST,
    "legend.fontsize": SMALLEST,
    "lines.linewidth": 1.0,
}


#: Widths of the design in inches. Below the first, panels are stacked. Below the second, text has too little room.
_STACKED_BELOW, _CROWDED_BELOW = 4.75, 3.0
_TEXT_SIZES = ("font.size", "axes.labelsize", "axes.titlesize", "xtick.labelsize", "ytick.labelsize", "legend.fontsize")
_LENGTHS = (
    "axes.linewidth",
    "axes.labelpad",
    "axes.titlepad",
    "grid.linewidth",
    "figure.constrained_layout.h_pad",
    "figure.constrained_layout.w_pad",
    *(f"{axis}tick.major.{length}" for axis in "xy" for length in ("width", "size", "pad")),
)
_DESIGN_POINTS = 7
#: The settings of the user's style, with all of its text sizes in points.
USER_STYLE: ContextVar[Mapping[str, Any]] = ContextVar("user_style", default=MappingProxyType({}))


@contextmanager
def restyled(settings: Mapping[str, Any]) -> Iterator[None]:
    """Apply matplotlib settings, such as those of a style file, to the figures that are made within the block."""
    token = USER_STYLE.set({**settings, **_text_sizes(settings)})
    try:
        yield
    finally:
        USER_STYLE.reset(token)


@contextmanager
def requested(width: float | None, style: Path | None) -> Iterator[float]:
    """Apply the options --width and --style within the block, and give it the width in inches."""
    settings = {} if style is None else import_module("aldsgd.plots.style_files").read_style(style)
    width = width or settings.get("figure.figsize", [PAGE_WIDTH])[0]
    with restyled(settings):
        if width < (enough := _CROWDED_BELOW * _magnification(width)) - 0.01:
            warnings.warn(f"labels of this size may overlap below --width {enough:.1f}", stacklevel=3)
        yield width


def _text_sizes(settings: Mapping[str, Any]) -> dict[str, float]:
    """Return every text size in points, or nothing if the settings have none. A missing one is the font size."""
    given = {key: settings[key] for key in _TEXT_SIZES if key in settings}
    points = [size for size in given.values() if not isinstance(size, str)]
    base = given.get("font.size", min(points, default=matplotlib.rcParamsDefault["font.size"]))
    sizes = {key: given.get(key, "medium") for key in _TEXT_SIZES} if given else {}
    return {
        key: base * font_manager.font_scalings[size] if isinstance(size, str) else size for key, size in sizes.items()
    }


def _magnification(width: float) -> float:
    """Titles do not count, because they are wrapped to fit."""
    sizes = [size for key, size in USER_STYLE.get().items() if key in _TEXT_SIZES and key != "axes.titlesize"]
    return max(sizes) / _DESIGN_POINTS if sizes else min(1.0, width / _CROWDED_BELOW)


def magnification() -> float:
    """Return how much larger than designed the text of the current sheet is."""
    return _magnification(matplotlib.rcParams["figure.figsize"][0])


def narrow() -> bool:
    """Return whether the current sheet has room only for the layout of one column."""
    return matplotlib.rcParams["figure.figsize"][0] / magnification() < _STACKED_BELOW


def figure_size(height: float) -> tuple[float, float]:
    """Return the size in inches of a figure that was designed with this height. A wider one keeps its shape."""
    width = matplotlib.rcParams["figure.figsize"][0]
    return width, height * max(magnification(), width / PAGE_WIDTH)


def small(points: float = SMALLEST) -> float:
    """Return the size of a note that was designed with so many points. A user's size of tick labels replaces it."""
    return USER_STYLE.get().get("xtick.labelsize", points * magnification())


def sheet(width: float = PAGE_WIDTH) -> AbstractContextManager:
    """Return the style sheet of figures this wide (inches). Make and save them inside it.

    The user's matplotlibrc does not count; ``restyled`` does.
    """
    settings: dict[str, Any] = RC | (COLUMN_RC if width < PAGE_WIDTH else {})
    factor = _magnification(width)
    designed = {**matplotlib.rcParamsDefault, **settings}
    settings |= {key: factor * designed[key] for key in (*_TEXT_SIZES, *_LENGTHS)}
    settings |= {**USER_STYLE.get(), "figure.figsize": (width, width)}
    return matplotlib.style.context(["default", settings])


def lower_to_style(figure: Figure, least: float) -> None:
    """Lower a figure to the height in the user's style, unless less than the share ``least`` of it would remain."""
    width, height = USER_STYLE.get().get("figure.figsize", (None, None))
    if width == figure.get_figwidth() and not narrow() and least <= height / figure.get_figheight() < 1:
        figure.set_figheight(height)


def warn_if_too_high(figure: Figure, name: str) -> None:
    """Warn if the panels of a figure need more height than the user's style gives for its width."""
    width, height = USER_STYLE.get().get("figure.figsize", (None, None))
    if width == figure.get_figwidth() and figure.get_figheight() > height:
        warnings.warn(
            f"{name} is {figure.get_figheight():.1f} inches high instead of {height:g}; smaller text makes it lower",
            stacklevel=3,
        )


def magnify_marks(figure: Figure) -> None:
    """Scale the lines, the markers and the offsets of notes with the text. A line width of the user's is kept."""
    if (factor := magnification()) == 1 or vars(figure).get("is_magnified"):
        return
    vars(figure)["is_magnified"] = True
    panels = [each for axes in figure.axes for each in (axes, *axes.child_axes)]
    artists = [artist for axes in panels for artist in (*axes.lines, *axes.collections, *axes.texts)]
    for artist in [*artists, *(line for legend in figure.legends for line in legend.get_lines())]:
        if isinstance(artist, Line2D):
            artist.set_markersize(factor * artist.get_markersize())
            artist.set_markeredgewidth(factor * artist.get_markeredgewidth())
            if artist.get_linewidth() != USER_STYLE.get().get("lines.linewidth"):
                artist.set_linewidth(factor * artist.get_linewidth())
        elif isinstance(artist, LineCollection):
            artist.set_linewidth([factor * width for width in artist.get_linewidth()])
        elif isinstance(artist, Annotation) and artist.anncoords == "offset points":
            artist.xyann = tuple(factor * offset for offset in artist.xyann)
