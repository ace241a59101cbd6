"""How every figure is made and saved: its panels, its legend, its caption, and files that are reproducible.

Figures are made without pyplot, so nothing here touches the backend of a notebook that imports it.
"""

import io
import re
import textwrap
from collections.abc import Callable, Sequence
from pathlib import Path
from string import ascii_lowercase
from weakref import WeakKeyDictionary

import numpy as np
import pandas as pd
from matplotlib import rcParams
from matplotlib.artist import Artist
from matplotlib.axes import Axes
from matplotlib.backends.backend_agg import FigureCanvasAgg
from matplotlib.figure import Figure
from matplotlib.ticker import MaxNLocator

from aldsgd.plots.sheets import (
    figure_size,
    magnification,
    magnify_marks,
    narrow,
    sheet,
    small,  # noqa: F401 - the figures take it from here, with ``narrow``
    warn_if_too_high,
)
from aldsgd.plots.widths import PAGE_WIDTH
from aldsgd.support.inline_figure import InlineFigure
from aldsgd.support.outputs import write_output
from aldsgd.tables.escaping import escape_formula, printable
from aldsgd.tables.latex_text import figure_caption

Plot = Callable[[pd.DataFrame], Figure]
MOST_PIECES = 5  # lines into which one word is broken
#: The formats of a figure, with the metadata that would make two files of the same figure differ.
_LEFT_OUT = {".pdf": ("CreationDate", "Creator", "Producer"), ".png": ("Software",), ".svg": ("Date", "Creator")}
# Colours of no method: of what is not one, and of what went wrong or was claimed.
INK, ALERT = "0.25", "#C00000"
#: What is beside the point of a figure: its curves.
ASIDE = "0.8"


def empty(height: float) -> Figure:
    """A figure (inches high) without panels that arranges itself."""
    fig = InlineFigure(figsize=figure_size(height), layout="constrained")
    FigureCanvasAgg(fig)
    return fig


def grid(
    rows: int, columns: int, height: float, each: float = 1.5, *, across: int = 1,
    sharex: str = "", sharey: str = "", width_ratios: Sequence[float] | None = None,
) -> tuple[Figure, np.ndarray]:  # fmt: skip
    """A figure and its panels, an array (rows, columns).

    On a page they stand like the array, in a figure ``height`` inches high with its title and legend. In a column they
    stand ``across`` beside one another in reading order, ``each`` inches high; title and legend add their own
    height. sharex, sharey: "all", "row" or "col" of the array.
    """
    shape = rows, columns
    if narrow():
        shape, width_ratios = (-(-rows * columns // across), across), None
    fig = empty(shape[0] * each if narrow() else height)
    spec, panels = fig.add_gridspec(*shape, width_ratios=width_ratios), np.full((rows, columns), None)
    for number, (row, column) in enumerate(np.ndindex(rows, columns)):
        first = {"": None, "all": panels[0, 0], "row": panels[row, 0], "col": panels[0, column]}
        panels[row, column] = fig.add_subplot(spec[number], sharex=first[sharex], sharey=first[sharey])
    return fig, panels


def tidy(fig: Figure) -> None:
    """Leave out names and numbers of an axis that the panel below or beside shares; break titles too long for a panel.

    Panels may all be labelled, wherever they stand.
    """
    magnify_marks(fig)
    placed = [(axes, axes.get_subplotspec()) for axes in fig.axes if axes.get_subplotspec() is not None]
    others = [*fig.legends, *fig.texts]
    height = fig.get_figheight() - sum(other.get_window_extent().height for other in others) / fig.dpi
    for axes, spec in placed:
        for other, its in placed:
            if spec.get_gridspec() is not its.get_gridspec():
                continue
            below = its.rowspan.start == spec.rowspan.stop and set(its.colspan) & set(spec.colspan)
            if below and axes.get_shared_x_axes().joined(axes, other):
                axes.set_xlabel("")
                axes.tick_params(labelbottom=False)
            beside = its.colspan.stop == spec.colspan.start and set(its.rowspan) & set(spec.rowspan)
            if beside and axes.get_shared_y_axes().joined(axes, other):
                axes.set_ylabel("")
                axes.tick_params(labelleft=False)
        rows, columns = spec.get_gridspec().get_geometry()
        wide = len(spec.colspan) / columns * fig.get_figwidth() - 0.4 * magnification()  # less the numbers of the axis
        high = len(spec.rowspan) / rows * height - 0.4 * magnification()
        axes.set_title(wrapped(axes.get_title(loc="left"), axes.title.get_fontsize(), wide))
        axes.set_ylabel(wrapped(axes.get_ylabel(), axes.yaxis.label.get_fontsize(), high))
        axes.set_xlabel(wrapped(axes.get_xlabel(), axes.xaxis.label.get_fontsize(), wide))


def wrapped(text: str, size: float, inches: float) -> str:
    """Text in lines of at most about so many inches at this size (points), as few and as equal as can be.

    Lines that it has already are kept where they are short enough. A word that is longer than a line is broken.
    """
    letters = max(12, int(inches * 72 / (0.57 * size)))
    shown = re.sub(r"[${}^_]", "", re.sub(r"\\[a-zA-Z]+", "x", text))
    if max(map(len, shown.split("\n"))) <= letters:
        return text
    formulas = re.compile(r"(?<!\\)\$[^$]*\$")
    whole = formulas.sub(lambda formula: formula[0].replace(" ", "\xa0"), text.replace("\n", " "))
    whole = " ".join(_broken(word, letters) for word in whole.split(" "))
    options = {"break_on_hyphens": False, "break_long_words": False}
    fewest = len(textwrap.wrap(whole, letters, **options))
    lines = next(found for width in range(letters // 2, letters + 1)
                 if len(found := textwrap.wrap(whole, width, **options)) <= fewest)  # fmt: skip
    return formulas.sub(lambda formula: formula[0].replace("\xa0", " "), "\n".join(lines))


def _broken(word: str, letters: int) -> str:
    """Put spaces into a word that is too long for a line, after punctuation if it has any. A formula stays whole."""
    if len(word) <= letters or re.search(r"(?<!\\)\$", word):
        return word
    character = r"(?:\\\$|.)"  # an escaped dollar sign is one character
    line, until_punctuation = rf"{character}{{1,{letters}}}", rf"{character}{{{letters // 3},{letters - 1}}}[-_/.,:=]"
    pieces = re.findall(f"{line}$|{until_punctuation}|{line}", word)
    if len(pieces) > MOST_PIECES:  # names that differ mostly do so at one of their ends
        pieces = [*pieces[: MOST_PIECES - 3], "\N{HORIZONTAL ELLIPSIS}", *pieces[-2:]]
    return " ".join(pieces)


def verbatim(name: str) -> str:
    """A name that a user may have chosen, of which matplotlib takes nothing for a formula."""
    return "\n".join(map(printable, name.split("\n"))).replace("$", r"\$")


#: The parts of each figure's caption. They are written to a text file and never drawn into the image.
CAPTIONS: WeakKeyDictionary[Figure, list[str]] = WeakKeyDictionary()
#: The frame that was handed to seaborn for each figure. It is written to NAME.source.csv.
SOURCES: WeakKeyDictionary[Figure, pd.DataFrame] = WeakKeyDictionary()


def caption(fig: Figure, text: str, first: bool = False) -> None:
    """Add text to the caption that ``save`` writes beside the figure: at its end, or ``first``."""
    parts = CAPTIONS.setdefault(fig, [])
    position = 0 if first else len(parts)
    parts[position:position] = [line.replace(r"\$", "$") for line in text.splitlines() if line]


def describe(fig: Figure, source: pd.DataFrame, *sentences: str) -> Figure:
    """Give a figure the frame that it shows and the sentences of its caption, and return it."""
    SOURCES[fig] = source
    caption(fig, " ".join(filter(None, sentences)))
    return fig


def panel_letter(axes: Axes) -> str:
    index = axes.figure.axes.index(axes)
    return ascii_lowercase[index % 26] * (1 + index // 26)


def letter_panels(fig: Figure) -> None:
    """Begin the title of each of several panels with the letter by which the caption and the source data name it."""
    for axes in fig.axes if len(fig.axes) > 1 else ():
        axes.set_title(f"({panel_letter(axes)}) {axes.get_title(loc='left')}".strip(), loc="left")


def caption_of(fig: Figure) -> str:
    """Return the caption of a figure as sentences, or "" if it has none."""
    sentences = (
        re.sub(r"^[a-z](?=[a-z]*\b(?!-))", lambda letter: letter[0].upper(), part) for part in CAPTIONS.get(fig, ())
    )
    return " ".join(f"{sentence.rstrip('.')}." for sentence in sentences)


def epoch_axis(axes: Axes) -> None:
    """A horizontal axis of whole epochs."""
    axes.set_xlabel("epoch")
    axes.tick_params(axis="x", labelsize=rcParams["xtick.labelsize"])  # the number of ticks follows from it
    axes.xaxis.set_major_locator(MaxNLocator("auto", integer=True, steps=[1, 2, 5, 10]))


def key(fig: Figure, handles: Sequence[Artist], columns: int = 4, **options) -> None:
    """Add a legend below all panels, in at most so many columns."""
    if narrow():
        options = {"handlelength": 1.6, "columnspacing": 0.8, "handletextpad": 0.5, "borderpad": 0.1} | options
    for count in range(min(columns, len(handles)), 0, -1):
        if count > -(-len(handles) // -(-len(handles) // count)):  # a column would stay empty, or nearly so
            continue
        made = fig.legend(handles=handles, loc="outside lower center", ncols=count, **{"columnspacing": 1.5} | options)
        box = made.get_window_extent()
        if box.width < fig.bbox.width or count == 1:
            break
        made.remove()
    if narrow():
        fig.set_figheight(fig.get_figheight() + box.height / fig.dpi)


def lay_out(fig: Figure) -> None:
    """Tidy a figure and fix the positions of its panels, which every format that is saved would otherwise compute."""
    tidy(fig)
    if (engine := fig.get_layout_engine()) is not None:
        if rcParams["savefig.dpi"] != "figure":  # text is hinted in a PNG file, and so is wider than in a PDF file
            fig.set_dpi(rcParams["savefig.dpi"])
        engine.execute(fig)
        fig.set_layout_engine(None)


def render(fig: Figure, suffix: str) -> bytes:
    """Return a figure as the content of a ".pdf", ".png" or ".svg" file."""
    made = io.BytesIO()  # matplotlib does not survive a full disk in the middle of a PDF
    fig.savefig(made, format=suffix[1:], metadata=dict.fromkeys(_LEFT_OUT[suffix]))
    return made.getvalue()


def save(fig: Figure, stem: Path) -> list[Path]:
    """Write ``<stem>.pdf``, ``<stem>.png``, the caption and the source data, and return the paths of the images.

    The same data give the same bytes: the files hold no dates or versions. Raises ConfigError if one cannot be written.
    """
    lay_out(fig)
    warn_if_too_high(fig, Path(stem).name)
    written = [write_output(Path(f"{stem}{suffix}"), render(fig, suffix)) for suffix in (".pdf", ".png")]
    if text := caption_of(fig):
        write_output(Path(f"{stem}.caption.txt"), f"{text}\n".encode())
        write_output(Path(f"{stem}.caption.tex"), figure_caption(text, Path(stem).name).encode())
    if len(values := SOURCES.get(fig, pd.DataFrame())):
        text_columns = {name: values[name].map(escape_formula) for name in values.select_dtypes(exclude="number")}
        table = values.assign(**text_columns).to_csv(index=False, float_format="%.10g", lineterminator="\n")
        write_output(Path(f"{stem}.source.csv"), table.encode())
    return written


def make(plot: Plot, log: pd.DataFrame, width: float = PAGE_WIDTH) -> Figure:
    """Return ``plot(log)`` in the project's style, for example to change it in a notebook."""
    with sheet(width):
        fig = plot(log)
        tidy(fig)
        fig.draw_without_rendering()  # creates the ticks while the style sheet applies
        return fig


def draw(plot: Plot, log: pd.DataFrame, stem: Path, width: float = PAGE_WIDTH) -> list[Path]:
    """Make ``plot(log)`` in the project's style, and ``save`` it."""
    with sheet(width):
        return save(plot(log), stem)
