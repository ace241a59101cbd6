"""The rows of a graph's file, and what their heading and their signs say."""

import re
from collections import Counter
from dataclasses import dataclass, replace
from functools import cached_property

import pandas as pd

from aldsgd.files.cells import same, when
from aldsgd.files.graph_reading import ENDS, ERROR_CELL, WEIGHTS, Edge, are_alike, check_weights, ends_of, is_name
from aldsgd.files.headings import counts_up
from aldsgd.files.text_rows import DRAWN, SEPARATORS, cut, joined, split
from aldsgd.support.errors import ConfigError
from aldsgd.support.graph_limits import edge_count

#: Number of a line from 1, and its cells.
Row = tuple[int, list[str]]
#: What a line may be.
PAIR = "'i j', two worker numbers with a space between them (or first 'n COUNT')"
NEAR = "'i j k', a worker and its neighbours, as those above it are"
#: A comment: what follows such a mark at the start of a line or after a blank, unless it numbers something ("Pump #2");
#: and a link that is commented out.
COMMENT = re.compile(r"^\s*%.*|^\s*(?:#|//)[\d\s,;|.]+$|(?:^|\s)(?:#|//)(?!\d).*|^([\d\s,;|.]+)(?:#|//).*")
#: The heading that says that line i lists the neighbours of worker i.
BY_LINE = "neighbours by line"
BY_LINE_HEADING = re.compile(r"^[ \t\"]*+neighbou?rs by line[ \t\",;]*+$", re.I | re.M)
#: Names of columns with commas, as messages ask for them, whatever separates the cells below.
HEADING = re.compile(r"[^\W\d]\w*(?:,[^\W\d]\w*)+")
#: What stands behind a neighbour for its weight, as in "b:2" and "b (2)".
WEIGHT = r"(?<!\s)\s*[:=(]\s*[-+]?(?:\d+(?:\.\d*)?|\.\d+)(?:e[-+]?\d+)?\)?(?=[\s,;|]|$)"
#: Lines that by their signs hold a worker and what it is linked to: neighbours that each have a weight, neighbours
#: behind a colon or in brackets, and another worker behind an arrow or a dash.
WEIGHED = re.compile(rf"([^\s:=,;|()]+)(?:\s*:(?=\s|$)|[\s,;|]|$)((?:[\s,;|]*[^\s:=,;|()]+{WEIGHT})*)[\s,;|]*", re.I)
LIST = re.compile(
    r"(?!\d+:\d\d(?::\d\d)?\s+\S)([^\s:,;|]+|[^:,;|\t]*[^:,;|\s](?=\s*:(?:\s|$)))"
    r"(?:\s*:|(?=\s+[\[({][^\[\](){}]*[\])}][,;]?$))([^:]*)"
)
ARROW = re.compile(r"([^\s,;|]+?)(?:\s*(?:<?[-=]{1,9}>|--|[→↔])\s*|\s+[-–—]\s+|(?<=\d)-(?=\d+$))((?:(?!--|->|[→↔]).)+)")


class NoLinkError(Exception):
    """The line of this number, from 1, does not fit a layout, which has other lines."""

    def __init__(self, line: int, wanted: str = PAIR):
        super().__init__(line)
        self.line, self.wanted = line, wanted


@dataclass(frozen=True)
class Table:
    """Rows as they stand in a file. n: the worker count that it states. lists: whether its signs say that each row
    holds a worker and its neighbours. notes: what is said of it before training. by_line: whether it has the heading
    ``BY_LINE``."""

    shown: str
    rows: list[Row]
    n: int | None = None
    lists: bool = False
    notes: tuple[str, ...] = ()
    by_line: bool = False

    @cached_property
    def cells(self) -> list[list[str]]:
        return [words for _, words in self.rows]

    @cached_property
    def names_neighbours(self) -> bool:
        """Whether the first row is the heading of a worker and its neighbours, as "worker", "neighbour1", "neighbour2";
        neither that of a matrix, whose columns are called as its rows or all alike, nor of links, as "cable", "node1",
        "node2"."""
        first, *others = self.cells[0] if self.rows else [""]
        own, *kinds = (re.sub(r"(?<!\d)\d+$", "", word) for word in (first, *others))
        if not len({*kinds}) == 1 < len(others) or kinds[0] in ("", own, others[0]):
            return False
        if kinds[0].lower() in ("neighbour", "neighbor"):
            return True
        workers = {same(words[0]) for words in self.cells[1:]}
        near = {same(word) for words in self.cells[1:] for word in words[1:]}
        links = len(others) == 2 and (ends_of(others)[1] or workers.isdisjoint(near))
        return not links and workers.isdisjoint(map(same, others))

    @cached_property
    def heading(self) -> list[str]:
        """The first row, where it names columns and not two workers, whose names would stand below as well. Raises
        ConfigError where it may be either."""
        words = self.cells[0] if self.rows and self.n is None else []
        if len(words) < 2 or any(re.fullmatch(r"[-+]?\d[\d.,]*(e[-+]?\d+)?|.*(--|->).*", word, re.I) for word in words):
            return []
        ends, known = ends_of(words)
        below = {same(row[end]) for row in self.cells[1:] for end in ends if end < len(row)}
        if below.intersection(same(words[end]) for end in ends):
            return []
        clear = known and not are_alike(below.union(same(words[end]) for end in ends))
        if len(self.rows) == 1 and not clear:  # the only link of two workers
            return []
        if below and not clear and all(is_name(word) for row in self.cells[1:] for word in row if word):
            raise ConfigError(
                f"line {self.rows[0][0]} of {self.shown}, {', '.join(words)}, is a heading, or an edge between workers "
                f"that no other row names: write 'source,target{',other' * (len(words) - 2)}' in its place, or above "
                "it"
            )
        return words

    @cached_property
    def links(self) -> tuple[list[str], list[Row], Edge, bool]:
        """Names of the columns, or none; the rows below, all as long; the columns that hold the ends of a link; and
        whether their names say so. Raises NoLinkError, and ConfigError as ``heading`` does."""
        if self.names_neighbours:
            raise NoLinkError(self.rows[0][0])
        heading, rows = self.heading, self.rows[bool(self.heading) :]
        width = Counter(len(words) for _, words in rows).most_common(1)[0][0] if rows else len(heading)
        if len(heading) == width - 1 > 1 and counts_up([words[0] for _, words in rows]) and is_name(rows[0][1][1]):
            heading = ["", *heading]  # R writes no name above those of its rows
        if odd := next((line for line, words in rows if len(words) != (len(heading) or width) or width < 2), None):
            raise NoLinkError(odd)
        plain = {*ENDS[0], *ENDS[1]} - {"start", "end"}
        dated = [name.lower() not in plain and all(when(words[i]) for _, words in rows if words[i])
                 for i, name in enumerate(heading)]  # "valid from" names no end  # fmt: skip
        return heading, rows, *ends_of(["" if dates else name for name, dates in zip(heading, dated, strict=True)])


def table_of_items(items: list, shown: str, heading: str = "") -> Table:
    """Return a table with one row for each item of a list. ``heading`` is a line that stood above the list."""
    # The neighbours of worker 0, of 1, and so on; where each list may be a link, if all say so of each other.
    ends = [(i, j) for i, own in enumerate(items) for j in (own if isinstance(own, list) else [None])]
    near = bool(ends) and not heading and all(type(j) is int and j != i and 0 <= j < len(items) for i, j in ends)
    if near and (min(map(len, items)) < 2 or {*ends} == {(j, i) for i, j in ends}):
        note = "item i is read as the neighbours of worker i; if the items are edges, write 'source,target' above them"
        rows = [(i + 1, [*map(str, (i, *own))]) for i, own in enumerate(items)]
        return Table(shown, rows, lists=True, notes=(note * all(len(own) == 2 for own in items),))
    records = bool(items) and isinstance(items[0], dict)
    text = pd.DataFrame(items, dtype=object).to_csv(sep="\t", index=False, header=records, lineterminator="\n")
    table = table_of(f"{heading}\n{text}", shown)
    return replace(table, rows=[(line - 1 - records, words) for line, words in table.rows])


def without_comment(line: str) -> str:
    """Remove a comment from a line. A spreadsheet's error value also begins with #, but is a cell."""
    if "#" in line and ERROR_CELL.match(line, line.index("#")) and not line.lstrip().startswith(("%", "//")):
        return line
    return COMMENT.sub(r"\1", line)


def table_of(text: str, shown: str) -> Table:
    """The rows of a text."""
    edge_count(text.count("\n") // 2)  # a link has a row, or one for each direction
    text, by_line = BY_LINE_HEADING.subn("", text, count=1)
    # What networkx writes of an edge's data is one cell.
    text = re.sub(r"\{(?:[^{}\n]*:[^{}\n]*)?\}", lambda data: re.sub(r"[\s:,;|\"]", "", data[0]), text)
    text = re.sub(r"^\s*\((.*)\)\s*$", r"\1", text, flags=re.M)  # printed pairs
    signless, lists, weighed = _by_signs([without_comment(line) for line in text.split("\n")])
    spaced, separator, *_ = cut("\n".join(signless), words=True)
    for mark in ",;":  # rows of very different lengths have no common width from which to tell their separator
        if mark in text and all(re.fullmatch(rf"\s*+(?:\d++ *+(?:{mark} *+|$))*+", line) for line in signless):
            spaced, separator = "\n".join(signless), mark
    lines = joined(spaced, separator, shown).split("\n")
    if separator == "\t":  # some lines of numbers may have been typed with blanks, or cut where they have none
        typed = re.compile(r"\s*\d+( +\d+)+\s*" if "\t" in text else r"[\d.\s]+").fullmatch
        lines = [re.sub(" +", "\t", line.strip(" ")) if typed(line) else line for line in lines]
    rows = ((number, split([line], separator)[0]) for number, line in enumerate(lines, 1) if line.strip(DRAWN))
    filled = [(number, row) for number, row in rows if any(row)]
    return Table(shown, filled, lists=lists, notes=(WEIGHTS * weighed,), by_line=bool(by_line))


def _by_signs(lines: list[str]) -> tuple[list[str], bool, bool]:
    """The same lines, or, where signs tell in each what a worker is linked to, without these signs and weights; whether
    that is a list of its neighbours; and whether the weights differed."""
    rows = {i: line.strip() for i, line in enumerate(lines) if line.strip()}
    first, above = next(iter(rows.items()), (0, ""))
    named = HEADING.fullmatch(above) is not None
    text = "".join(line for i, line in rows.items() if i > first or not named)
    mark = next((mark for mark in SEPARATORS if mark in text), " ")
    if named and "," not in text:
        lines[first] = above.replace(",", mark)
    headed = named and ends_of(above.split(","))[1]
    if headed or re.fullmatch(r"n\s+\d+", above):
        del rows[first]
    for form in (WEIGHED, LIST, ARROW):
        if not all(map(form.fullmatch, rows.values())):
            continue
        workers, near = ([form.fullmatch(line)[part].strip() for line in rows.values()] for part in (1, 2))
        workers, weights = [worker.strip(" \"'") for worker in workers], set()
        fits = any(near)
        if fits and form is WEIGHED:
            weights = {*re.findall(WEIGHT, " ".join(near), re.I)}
            near = [re.sub(WEIGHT, "", others, flags=re.I) for others in near]
            each = [re.split(r"[\s,;|]+", others) for others in near]
            # "gate host:80" has a name with a colon, and "hub Pump(1) Pump(2)" has two with brackets.
            clear = any(re.match(r"[^\s,;|(]+:", line) for line in rows.values()) or "(" not in "".join(weights)
            fits = clear and max(map(len, each)) > 1 or any(map({*workers}.intersection, each))
        if form is LIST:  # as Python has them, too: in brackets and quotes
            near = [re.sub(r"^[\[({]|[\])}][,;]?$", "", others) for others in near]
            near = [re.sub(r"(?<!\w)'([^']*)'(?!\w)", r'"\1"', others) for others in near]
        if fits:
            check_weights(weight.strip(" :=()") for weight in weights)
            for i, worker, others in zip(rows, workers, near, strict=True):
                lines[i] = (f'"{worker}"' if " " in worker else worker) + mark + others
            return lines, form is not ARROW and not headed, len(weights) > 1
    return lines, False, False
