"""Write a table as LaTeX that fits a page at 8 pt. It needs only the booktabs package.

A table is never scaled. Long text is wrapped, columns that do not fit go into further panels below the first, and
rows that do not fit continue in another float. Widths are estimated from Computer Modern, which is wider than Times.
"""

import hashlib
import math
import re
import unicodedata
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, field, replace
from itertools import accumulate, groupby, takewhile

from experiments.report.captions import for_print
from experiments.report.cells import Table
from experiments.report.escaping import latex_character, printable
from experiments.report.terminal import is_heading

#: Text width of a two-column page in inches. Most conference styles have a little more.
PAGE_WIDTH = 6.5
# All other lengths are in TeX points.
POINTS_PER_INCH = 72.27
PAGE_HEIGHT = 540.0
FONT_SIZE, LINE_HEIGHT = 8, 9.5
COLUMN_GAP = 8.0
#: The gap is narrowed down to this if that keeps a table in one panel.
NARROWEST_GAP = 4.5
#: Indentation of the later lines of a wrapped cell.
INDENT = 8
#: Height of a panel's three rules and the space after it.
RULES_HEIGHT = 22.0
#: Text that is narrower is never wrapped.
WRAP_ABOVE = 130.0
#: A column may be widened to this, so that its title takes fewer lines.
TITLE_WIDTH = 48.0
#: LaTeX first sets a caption in one line, which must be shorter than 16,384 pt at up to 12 pt.
LONGEST_CAPTION = 10_000.0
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

#: What LaTeX does not print as it stands -> what does.
LATEX = {
    "||X - JX||²/n": r"$\|X-JX\|^2/n$", "10⁶": "$10^6$", "±": r"$\pm$", "²": "$^2$", "⁶": "$^6$",
    "×": r"$\times$", "≤": r"$\leq$", "≥": r"$\geq$", "−": "$-$", "α": r"$\alpha$", "λ": r"$\lambda$", "ρ": r"$\rho$",
    "ζ": r"$\zeta$", "η": r"$\eta$",
    **{character: rf"\{character}" for character in "%&_#${}"},
    "\\": r"\textbackslash{}", "^": r"\textasciicircum{}", "~": r"\textasciitilde{}", "|": r"\textbar{}",
    "<": r"\textless{}", ">": r"\textgreater{}", '"': r"\texttt{\char34}", "[": "{[}",  # an option of the \\ before it
    "*": "{*}", "`": r"\`{}",
}  # fmt: skip
#: The same, the sign of a number, a hyphen or quote before another, which would join, and any character outside ASCII.
_IN_TEXT = re.compile("|".join([*map(re.escape, LATEX), r"(?P<sign>(?<!\w)-(?=\d))", "-(?=-)|'(?=')", r"[^\x00-\x7f]"]))
#: What cells have of Markdown, and the same.
IN_LATEX = re.compile(rf"`(?P<code>[^`]+)`|\[(?P<link>[^]]+)\]\([^)\s]+\)|\*\*(?P<bold>[^*]+)\*\*|{_IN_TEXT.pattern}")


def _replace_special(found: re.Match) -> str:
    if found[0] in LATEX:
        return LATEX[found[0]]
    if found["sign"]:
        return "$-$"
    return f"{found[0]}{{}}" if found[0].isascii() else latex_character(found[0])


def _escape_latex(text: str) -> str:
    """Return LaTeX that prints plain text."""
    return _IN_TEXT.sub(_replace_special, unicodedata.normalize("NFC", printable(text)))


def latex(text: str) -> str:
    """Return LaTeX that prints text with the links, code and bold type of Markdown."""

    def printed(found: re.Match) -> str:
        for name, form in (("code", r"\texttt{%s}"), ("bold", r"\textbf{%s}"), ("link", "%s")):
            if found[name]:
                return form % latex(found[name])
        return _replace_special(found)

    return IN_LATEX.sub(printed, text)


def text_width(text: str) -> float:
    """Estimate the printed width of a cell, erring on the wide side."""
    text = re.sub(r"\[([^]]+)\]\([^)\s]+\)", r"\1", text)
    width = 0.0
    for index, part in enumerate(text.replace("**", "").split("`")):
        if index % 2:  # typewriter font
            width += 4.3 * len(part)
            continue
        part = re.sub(r"(?<=\w)-|-(?!\d)", " ", part)  # a hyphen is as wide as a space, a minus sign is wider
        width += sum(CHARACTER_WIDTHS.get(one, 4.3 if one.islower() or one.isdigit() else 7.0) for one in part)
    return width * (1.15 if "**" in text else 1.0)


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


@dataclass
class Column:
    """A column of the printed table. Its cells are wrapped if ``width`` is less than ``natural_width``."""

    index: int
    title: str
    width: float
    natural_width: float
    least_width: float
    left_aligned: bool
    escape: Callable[[str], str] = field(default=latex)

    @classmethod
    def measure(cls, index: int, title: str, cells: Sequence[str]) -> "Column":
        natural = max(map(text_width, cells), default=0.0)
        for_title = max(longest_word([title]), min(text_width(title), TITLE_WIDTH))
        least = max(min(natural, max(WRAP_ABOVE, longest_word(cells) + INDENT + 1)), for_title)
        has_words = any(re.match(r"[`\[*]*[A-Za-z]{2}", cell) for cell in cells)
        has_numbers = any(re.match(r"[+-]?\d[\d.,e+-]*( ±|$)", cell) for cell in cells)
        left_aligned = index == 0 or natural > WRAP_ABOVE or (has_words and not has_numbers)
        return cls(index, title, max(natural, for_title), natural, least, left_aligned)

    @property
    def side(self) -> str:
        return "l" if self.left_aligned else "r"

    def head(self) -> str:
        """Return the title, in as many lines as the width needs."""
        lines = [self.escape(line) for line in wrap_lines(self.title, self.width)]
        if len(lines) == 1:
            return lines[0]
        return rf"\begin{{tabular}}[b]{{@{{}}{self.side}@{{}}}}" + r"\\".join(lines) + r"\end{tabular}"

    def cell(self, text: str) -> str:
        return paragraph(text, self.width, self.escape) if text_width(text) > self.width else self.escape(text)


def paragraph(text: str, width: float, escape: Callable[[str], str] = latex) -> str:
    """Return a cell that LaTeX wraps. Later lines are indented, so that it is clear where a row begins."""
    return rf"\parbox[t]{{{math.floor(width)}pt}}{{\raggedright\hangindent={INDENT}pt {escape(text)}\strut}}"


def total_width(widths: Sequence[float]) -> float:
    return sum(widths) + COLUMN_GAP * (len(widths) - 1)


def split_columns(columns: list[Column], rows: Sequence[Sequence[str]], page_width: float) -> list[list[Column]]:
    """Divide the columns into panels that fit the page. Each repeats the columns that identify a row."""

    def fits(panel: list[Column]) -> bool:
        return total_width([column.least_width for column in panel]) <= page_width

    def identify_rows(count: int) -> bool:
        blocks = [list(block) for _, block in groupby(rows, is_heading)]
        return all(len({tuple(row[:count]) for row in block}) == len(block) for block in blocks)

    key_count = 1
    while key_count < min(3, len(columns) - 1) and not identify_rows(key_count):
        key_count += 1
    keys, others = columns[:key_count], columns[key_count:]
    panels: list[list[Column]] = [[]]
    for column in others:
        if panels[-1] and not fits([*keys, *panels[-1], column]):
            panels.append([])
        panels[-1].append(column)
    # Even out the panels, so that the last one does not hold a single column.
    for earlier, later in reversed(list(zip(panels, panels[1:], strict=False))):
        while len(earlier) > len(later) + 1 and fits([*keys, earlier[-1], *later]):
            later.insert(0, earlier.pop())
    return [[*keys, *panel] for panel in panels]


def column_gap(columns: Sequence[Column], page_width: float) -> float:
    """Return the usual gap between columns, or a narrower one if all columns then fit into one panel."""
    available = (page_width - sum(column.least_width for column in columns)) / max(1, len(columns) - 1)
    return min(COLUMN_GAP, math.floor(2 * available) / 2) if available >= NARROWEST_GAP else COLUMN_GAP


def _wrap_names(columns: list[Column], names: Sequence[str], page_width: float) -> list[Column]:
    """Let the names in the first column take two lines, if that alone keeps the table in one panel."""
    first, *others = columns
    room = page_width - sum(column.least_width + NARROWEST_GAP for column in others)
    narrowest = max(first.natural_width / 2, longest_word([first.title, *names])) + 2 * INDENT
    return [replace(first, least_width=room - 1), *others] if narrowest < room < first.least_width else columns


def narrow_to_page(panel: Sequence[Column], page_width: float) -> None:
    """Narrow the text columns of a panel until it fits, each in proportion to what it can give."""
    excess = total_width([column.width for column in panel]) - page_width
    slack = sum(column.width - column.least_width for column in panel)
    if excess > 0 and slack > 0:
        for column in panel:
            column.width -= min(1.0, excess / slack) * (column.width - column.least_width)


def row_height(panel: Sequence[Column], row: Sequence[str]) -> float:
    """Estimate the height of a row."""
    if is_heading(row):
        return LINE_HEIGHT * len(wrap_lines(row[0], total_width([column.width for column in panel]))) + 5
    cells = ((row[column.index], column.width) for column in panel)
    return LINE_HEIGHT * max(
        len(wrap_lines(text, width - INDENT)) if text_width(text) > width else 1 for text, width in cells
    )


def tabular(panel: Sequence[Column], rows: Sequence[Sequence[str]]) -> list[str]:
    """Return the lines of one panel."""
    lines = [rf"\begin{{tabular}}{{@{{}}{''.join(column.side for column in panel)}@{{}}}}", r"\toprule"]
    lines += [" & ".join(column.head() for column in panel) + r" \\", r"\midrule"]
    for position, row in enumerate(rows):
        if is_heading(row):
            width = max(WRAP_ABOVE, total_width([column.width for column in panel]))
            text = rf"\textbf{{{panel[0].escape(row[0][2:-2])}}}"
            text = paragraph(text, width, escape=str) if text_width(row[0]) > width else text
            lines += [r"\addlinespace"] * bool(position) + [
                rf"\multicolumn{{{len(panel)}}}{{@{{}}l@{{}}}}{{{text}}} \\"
            ]
        else:
            lines.append(" & ".join(column.cell(row[column.index]) for column in panel) + r" \\")
    return [*lines, r"\bottomrule", r"\end{tabular}\par"]


def split_pages(
    panels: Sequence[Sequence[Column]], rows: Sequence[Sequence[str]], caption_height: float
) -> Iterator[list[str]]:
    """Yield the contents of each float. A panel is broken only if it is higher than a page."""
    page: list[str] = []
    room = PAGE_HEIGHT - caption_height
    for panel in panels:
        head = RULES_HEIGHT + LINE_HEIGHT * max(len(wrap_lines(column.title, column.width)) for column in panel)
        heights, start = [row_height(panel, row) for row in rows], 0
        while start < len(rows):
            if page and head + sum(heights[start:]) > room:
                yield page
                page, room = [], PAGE_HEIGHT - 2 * LINE_HEIGHT
            end, room = start + 1, room - head - heights[start]
            while end < len(rows) and heights[end] <= room:
                end, room = end + 1, room - heights[end]
            if start + 1 < end < len(rows) and is_heading(rows[end - 1]):
                end -= 1
            page += [r"\medskip"] * bool(page) + tabular(panel, rows[start:end])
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


def to_latex(table: Table, label: str = "", page_width: float = PAGE_WIDTH) -> str:
    r"""Return a table as one or more ``table*`` floats.

    Args:
        table: The table.
        label: Its name, for ``\label{tab:NAME}``. By default it is taken from the caption.
        page_width: The text width in inches.
    """
    named = re.match(r"([a-z][\w.]*): ", table.caption)
    label = label or (named[1] if named else hashlib.sha256(table.caption.encode()).hexdigest()[:8])
    titles, *rows = table.text
    if titles[0] in (label, label.partition(".")[0], named and named[1]):  # an internal name
        titles[0] = "configuration"
    cells = [row for row in rows if not is_heading(row)]
    columns = [Column.measure(index, title, [row[index] for row in cells]) for index, title in enumerate(titles)]
    escape = latex if table.is_markdown else _escape_latex
    columns = [replace(column, escape=escape) for column in columns]
    width = page_width * POINTS_PER_INCH
    columns = _wrap_names(columns, [row[0] for row in cells], width)
    gap = column_gap(columns, width)
    room = width + (COLUMN_GAP - gap) * (len(columns) - 1)  # the layout counts with the usual gap
    panels = split_columns(columns, rows, room)
    for panel in panels:
        narrow_to_page(panel, room)
    caption, notes = split_caption(for_print(table.caption), escape)
    caption_height = 12.0 * math.ceil(1.25 * text_width(f"Table 1: {table.title} {caption}") / width) + 24
    reference = "tab:" + re.sub(r"[^A-Za-z0-9_.-]", "-", label)
    font = rf"\fontsize{{{FONT_SIZE}}}{{{LINE_HEIGHT}}}\selectfont\setlength{{\tabcolsep}}{{{gap / 2:g}pt}}"
    title = rf"\textbf{{{escape(table.title)}.}} " if table.title else ""
    floats = []
    for number, page in enumerate(split_pages(panels, rows, caption_height)):
        first = [rf"\caption{{{title}{escape(caption)}}}", rf"\label{{{reference}}}"]
        top = [rf"Table~\ref{{{reference}}}, continued\par"] if number else first
        floats.append(
            "\n".join([r"\begin{table*}[tp]", r"\centering", *top, r"\smallskip", font, *page, r"\end{table*}"])
        )
    if notes:  # outside the float, where they can run over several pages
        floats.append(rf"{{\footnotesize\noindent Notes on Table~\ref{{{reference}}}: {escape(notes)}\par}}")
    return "\n\n".join(floats)
