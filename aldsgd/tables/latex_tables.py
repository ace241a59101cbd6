"""Write a table as LaTeX that fits a page at 8 pt. It needs only the booktabs package.

A table is never scaled. Long text is wrapped, columns that do not fit go into further panels below the first, and
rows that do not fit continue in another float. Widths are estimated from Computer Modern, which is wider than Times.

A table for one column of a two-column page has only its main columns. In any table, each interval goes below its value
if the table then needs fewer panels.
"""

import hashlib
import math
import re
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass
from itertools import accumulate, groupby, takewhile

from aldsgd.tables.cells import Table, holds_text, is_heading
from aldsgd.tables.latex_text import IN_TEXT, escape_latex, for_print, latex_label, replace_special
from aldsgd.tables.panels import Extent, split_columns

#: Text width of a two-column page in inches. Most conference styles have a little more.
PAGE_WIDTH = 6.5
#: A narrower table stands in one column of such a page.
ONE_COLUMN_BELOW = 4.75
# All other lengths are in TeX points.
POINTS_PER_INCH = 72.27
PAGE_HEIGHT = 540.0
#: A column of a two-column paper is 9 inches high.
COLUMN_HEIGHT = 640.0
FONT_SIZE, LINE_HEIGHT = 8, 9.5
#: The gap between columns is narrowed to the second if that keeps a table in one panel.
USUAL_GAP, NARROWEST_GAP = 8, 4
#: Indentation of the later lines of a wrapped cell.
INDENT = 8
#: Height of a panel's three rules and the space after it.
RULES_HEIGHT = 22.0
#: Text that is narrower is never wrapped.
WRAP_ABOVE = 100
#: The same in one column, where a title is also wrapped at every word.
WRAP_ABOVE_IN_COLUMN = 64
#: The same once the intervals are stacked.
WRAP_ABOVE_IF_STACKED = 36
#: A column may be widened to this, so that its title takes fewer lines.
TITLE_WIDTH = 40
#: LaTeX first sets a caption in one line, which must be shorter than 16,384 pt at up to 12 pt.
LONGEST_CAPTION = 10_000.0
#: Bold type is so many times as wide.
BOLD = 1.15
#: Begins the best cell of a column, which is set in bold type. No printable text has this character.
BEST = "\a"
#: Widths of characters at 8 pt, rounded up. Other lower-case letters and digits are 4.3 wide, and the rest is 7.
CHARACTER_WIDTHS = {
    **dict.fromkeys(".,:;!'il[]|", 2.4),
    **dict.fromkeys(" fj", 2.9),
    **dict.fromkeys("()rstI", 3.4),
    **dict.fromkeys("cez", 3.8),
    **dict.fromkeys("bdhknpquvxy", 4.8),
    **dict.fromkeys("mw", 7.1),
    **dict.fromkeys("MW", 8.8),
}

#: What cells have of Markdown, and the same.
IN_LATEX = re.compile(rf"`(?P<code>[^`]+)`|\[(?P<link>[^]]+)\]\([^)\s]+\)|\*\*(?P<bold>[^*]+)\*\*|{IN_TEXT.pattern}")


def latex(text: str) -> str:
    """Return LaTeX that prints text with the links, code and bold type of Markdown."""

    def printed(found: re.Match) -> str:
        for name, form in (("code", r"\texttt{%s}"), ("bold", r"\textbf{%s}"), ("link", "%s")):
            if found[name]:
                return form % latex(found[name])
        return replace_special(found)

    return IN_LATEX.sub(printed, text)


def text_width(text: str) -> float:
    """Estimate the printed width of a cell, erring on the wide side."""
    if "\n" in text:
        return max(map(text_width, text.split("\n")))
    text = re.sub(r"\[([^]]+)\]\([^)\s]+\)", r"\1", text)
    width = 0.0
    for index, part in enumerate(text.replace("**", "").split("`")):
        if index % 2:  # typewriter font
            width += 4.3 * len(part)
            continue
        part = re.sub(r"(?<=\w)-|-(?!\d)", " ", part)  # a hyphen is as wide as a space, a minus sign is wider
        width += sum(CHARACTER_WIDTHS.get(one, 4.3 if one.islower() or one.isdigit() else 7.0) for one in part)
    return width * (BOLD if "**" in text else 1.0)


def wrap_lines(text: str, width: float) -> list[str]:
    """Break text at spaces into lines of at most ``width``. A longer word gets a line of its own."""
    lines: list[str] = []
    for word in text.split():
        if lines and text_width(f"{lines[-1]} {word}") <= width:
            lines[-1] += f" {word}"
        else:
            lines.append(word)
    return lines or [""]


def longest_word(texts: Sequence[str]) -> float:
    """Return the width below which these texts cannot be wrapped."""
    words = (f"`{word}`" if "`" in text else word for text in texts for word in text.replace("`", "").split())
    return max(map(text_width, words), default=0.0)


def measure(position: int, title: str, cells: Sequence[str], wrap_above: int) -> Extent:
    natural = max(map(text_width, cells), default=0.0)
    for_title = max(longest_word([title]), min(text_width(title), TITLE_WIDTH) if wrap_above == WRAP_ABOVE else 0)
    least = min(natural, max(wrap_above, longest_word(cells) + INDENT + 1))
    return Extent(position, math.ceil(max(natural, for_title)), math.ceil(max(least, for_title)))


def stack_intervals(row: Sequence[str]) -> list[str]:
    """Return a row in which each interval, and any word after it, is on a line below its value."""
    return [row[0], *(re.sub(r"^(\S+) (± \S+) ?", r"\1\n\2\n", cell).rstrip("\n") for cell in row[1:])]


def count_keys(rows: Sequence[Sequence[str]]) -> int:
    """Return how many of the first columns identify a row within its block. Every panel repeats them."""
    blocks = [list(block) for _, block in groupby(rows, is_heading)]
    for count in (1, 2):
        if all(len({tuple(row[:count]) for row in block}) == len(block) for block in blocks):
            return count
    return 3


@dataclass
class Panel:
    """Some columns of a table. ``widths`` maps their positions to widths, and ``sides`` has "l" or "r" for all."""

    titles: Sequence[str]
    sides: Sequence[str]
    widths: dict[int, int]
    page_width: int
    escape: Callable[[str], str]

    def height(self, row: Sequence[str]) -> float:
        """Estimate the height of a row."""
        if is_heading(row):
            return LINE_HEIGHT * len(wrap_lines(row[0], self.page_width - INDENT)) + 5
        cells = ((row[position], width) for position, width in self.widths.items())
        return LINE_HEIGHT * max(
            len(wrap_lines(text, width - INDENT) if text_width(text) > width else text.split("\n"))
            for text, width in cells
        )

    def tabular(self, rows: Sequence[Sequence[str]], rule_above: int) -> list[str]:
        gap = min(USUAL_GAP, (self.page_width - sum(self.widths.values())) // max(1, len(self.widths) - 1))
        sides = "".join(self.sides[position] for position in self.widths)
        lines = [
            rf"\setlength{{\tabcolsep}}{{{max(gap, NARROWEST_GAP) / 2:g}pt}}",
            rf"\begin{{tabular}}{{@{{}}{sides}@{{}}}}",
            r"\toprule",
            " & ".join(map(self._head, self.widths)) + r" \\",
            r"\midrule",
        ]
        for number, row in enumerate(rows):
            lines += [r"\midrule"] * (0 < number == rule_above)
            if is_heading(row):
                text = rf"\textbf{{{self._cell(row[0][2:-2], int(self.page_width / BOLD))}}}"
                lines += [r"\addlinespace"] * bool(number)
                lines.append(rf"\multicolumn{{{len(self.widths)}}}{{@{{}}l@{{}}}}{{{text}}} \\")
            else:
                lines.append(" & ".join(self._cell(row[at], width) for at, width in self.widths.items()) + r" \\")
        return [*lines, r"\bottomrule", r"\end{tabular}\par"]

    def _head(self, position: int) -> str:
        """Return a title, in as many lines as its column needs."""
        lines = [self.escape(line) for line in wrap_lines(self.titles[position], self.widths[position])]
        if len(lines) == 1:
            return lines[0]
        return rf"\begin{{tabular}}[b]{{@{{}}{self.sides[position]}@{{}}}}" + r"\\".join(lines) + r"\end{tabular}"

    def _cell(self, text: str, width: int) -> str:
        """Let LaTeX wrap a wide cell. Later lines are indented, so that it is clear where a row begins."""
        if text.startswith(BEST):
            return rf"\textbf{{{self._cell(text[1:], width)}}}"
        if text_width(text) <= width:
            first, *below = map(self.escape, text.split("\n"))
            lines = r"\\".join([first, *below])
            return rf"\begin{{tabular}}[t]{{@{{}}r@{{}}}}{lines}\end{{tabular}}" if below else first
        text = text.replace("\n", " ")
        return rf"\parbox[t]{{{width}pt}}{{\raggedright\hangindent={INDENT}pt {self.escape(text)}\strut}}"


def make_panels(
    titles: Sequence[str], rows: Sequence[Sequence[str]], width: int, escape: Callable[[str], str], wrap_above: int
) -> list[Panel]:
    columns = [[row[position] for row in rows if not is_heading(row)] for position in range(len(titles))]
    extents = [measure(position, titles[position], cells, wrap_above) for position, cells in enumerate(columns)]
    sides = ["l" if position == 0 or holds_text(cells) else "r" for position, cells in enumerate(columns)]
    keys = count_keys(rows)
    return [
        Panel(titles, sides, widths, width, escape)
        for widths in split_columns(extents[:keys], extents[keys:], width, NARROWEST_GAP)
    ]


def split_pages(
    panels: Sequence[Panel], rows: Sequence[Sequence[str]], caption_height: float, page_height: float, rule_above: int
) -> Iterator[list[str]]:
    """Yield the contents of each float. A panel is broken only if it is higher than a page."""
    page: list[str] = []
    room = page_height - caption_height
    for panel in panels:
        head, heights, start = RULES_HEIGHT + panel.height(panel.titles), [*map(panel.height, rows)], 0
        while start < len(rows):
            if page and head + sum(heights[start:]) > room:
                yield page
                page, room = [], page_height - 2 * LINE_HEIGHT
            end, room = start + 1, room - head - heights[start]
            while end < len(rows) and heights[end] <= room:
                end, room = end + 1, room - heights[end]
            if start + 1 < end < len(rows) and is_heading(rows[end - 1]):
                end -= 1
            page += [r"\medskip"] * bool(page) + panel.tabular(rows[start:end], rule_above - start)
            start = end
    yield page


def split_caption(text: str, escape: Callable[[str], str]) -> tuple[str, str]:
    """Return the sentences that fit into a caption, or else the words that do, and the rest of the text."""
    words = text.split(" ")
    widths = accumulate(text_width(f"{escape(word)} ") for word in words)
    count = sum(1 for _ in takewhile(lambda width: width <= LONGEST_CAPTION, widths))
    if count < len(words):
        count = max((index + 1 for index in range(count) if words[index].endswith(".")), default=count)
    return " ".join(words[:count]), " ".join(words[count:])


def width_beside(figure_width: float) -> float:
    """Return the width in inches of the table that goes with a figure of this width."""
    return min(max(figure_width, 3.0), PAGE_WIDTH)


def to_latex(table: Table, label: str = "", page_width: float = PAGE_WIDTH) -> str:
    r"""Return a table as one or more ``table*`` floats, or as ``table`` floats at the width of one column.

    Args:
        table: The table.
        label: Its name, for ``\label{tab:NAME}``. By default it is taken from the caption.
        page_width: The text width in inches.
    """
    named = re.match(r"([a-z][\w.]*): ", table.caption)
    label = label or (named[1] if named else hashlib.sha256(table.caption.encode()).hexdigest()[:8])
    in_column = page_width < ONE_COLUMN_BELOW
    table, environment = (table.for_one_column(), "table") if in_column else (table, "table*")
    titles, *rows = table.text
    rows = [[name, *(re.sub(r"^(-?\d.*) \(best\)$", rf"{BEST}\1", cell) for cell in cells)] for name, *cells in rows]
    escape = latex if table.is_markdown else escape_latex
    width = int(page_width * POINTS_PER_INCH)
    panels = make_panels(titles, rows, width, escape, WRAP_ABOVE_IN_COLUMN if in_column else WRAP_ABOVE)
    if len(panels) > 1:
        stacked_rows = [*map(stack_intervals, rows)]
        if len(stacked := make_panels(titles, stacked_rows, width, escape, WRAP_ABOVE_IF_STACKED)) < len(panels):
            panels, rows = stacked, stacked_rows
    caption, notes = split_caption(for_print(table.caption), escape)
    caption_height = 12.0 * math.ceil(1.25 * text_width(f"Table 1: {table.title} {caption}") / width) + 24
    reference = latex_label("tab", label)
    font = rf"\fontsize{{{FONT_SIZE}}}{{{LINE_HEIGHT}}}\selectfont"
    title = rf"\textbf{{{escape(table.title)}.}} " if table.title else ""
    notes_height = LINE_HEIGHT * math.ceil(1.1 * text_width(table.notes) / width)
    height = (COLUMN_HEIGHT if in_column else PAGE_HEIGHT) - notes_height
    pages = [*split_pages(panels, rows, caption_height, height, table.rule_above)]
    pages[-1] += [r"\smallskip", rf"\raggedright {escape(table.notes)}\par"] if table.notes else []
    floats = []
    for number, page in enumerate(pages):
        first = [rf"\caption{{{title}{escape(caption)}}}", rf"\label{{{reference}}}"]
        top = [rf"Table~\ref{{{reference}}}, continued\par"] if number else first
        lines = [rf"\begin{{{environment}}}[tp]", r"\centering", *top, r"\smallskip", font, *page]
        floats.append("\n".join([*lines, rf"\end{{{environment}}}"]))
    if notes:  # outside the float, where they can run over several pages
        floats.append(rf"{{\footnotesize\noindent Notes on Table~\ref{{{reference}}}: {escape(notes)}\par}}")
    return "\n\n".join(floats)
