"""The rows of a graph's file, and what their heading and their signs say."""

import re
from dataclasses import dataclass, replace
from functools import cached_property
from itertools import islice, takewhile

from aldsgd.files.cells import same, when
from aldsgd.files.graph_reading import ENDS, MISSING, WEIGHTS, Edge, are_alike, check_weights, ends_of, is_name
from aldsgd.files.rows import ERROR_CELL, HEAD, SEPARATORS, Rows, split_rows, without_comments
from aldsgd.support.errors import ConfigError
from aldsgd.support.graph_limits import MOST_EDGES, MOST_WORKERS

#: What a line may be.
PAIR = "'i j', two worker numbers with a space between them (or first 'n COUNT')"
NEAR = "'i j k', a worker and its neighbours, as those above it are"
#: An edge has one row, or one for each direction.
MOST_LINES = 2 * MOST_EDGES + 1000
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
class Table(Rows):
    """The rows of a graph's file.

    Attributes:
        n: The number of workers that it states.
        lists: Whether its signs say that each row holds a worker and its neighbours.
        notes: What is reported about it before training.
        by_line: Whether it has the heading ``BY_LINE``.
    """

    n: int | None = None
    lists: bool = False
    notes: tuple[str, ...] = ()
    by_line: bool = False

    def below(self, count: int) -> "Table":
        """Return the table without its first rows."""
        return replace(self, lines=self.lines[count:], cells=self.cells[count:])

    @cached_property
    def heading(self) -> list[str]:
        """The first row, where it names columns and not two workers, whose names would stand below as well. Raises
        ConfigError where it may be either."""
        words = self.cells[0] if self.cells and self.n is None else []
        if len(words) < 2 or any(re.fullmatch(r"[-+]?\d[\d.,]*(e[-+]?\d+)?|.*(--|->).*", word, re.I) for word in words):
            return []
        if any(word in MISSING or ERROR_CELL.search(word) for word in words):
            return []
        ends, known = ends_of(words)
        below = {*map(same, {row[end] for row in self.cells[1:] for end in ends if end < len(row)})}
        if below.intersection(same(words[end]) for end in ends):
            return []
        clear = known and not are_alike(below.union(same(words[end]) for end in ends))
        if len(self.cells) == 1 and not clear:  # the only link of two workers
            return []
        if below and not clear and all(is_name(word) for row in self.cells[1:] for word in row if word):
            raise ConfigError(
                f"line {self.lines[0]} of {self.place}, {', '.join(words)}, is a heading, or an edge between workers "
                f"that no other row names: write 'source,target{',other' * (len(words) - 2)}' in its place, or above "
                "it"
            )
        return words

    @cached_property
    def ends(self) -> tuple[Edge, bool]:
        """The columns that hold the ends of an edge, and whether the heading says so."""
        plain, below = {*ENDS[0], *ENDS[1]} - {"start", "end"}, self.cells[1:HEAD]
        # "valid from" names no end.
        names = [*self.heading]
        for j, name in enumerate(names):
            if name.lower() not in plain and all(when(cell) for row in below for cell in row[j : j + 1] if cell):
                names[j] = ""
        return ends_of(names)


def table_of_items(items: list, shown: str, heading: str = "") -> Table:
    """Return a table with one row for each item of a list. ``heading`` is a line that stood above the list."""
    if items and all(isinstance(item, dict) for item in items):  # records
        names = [*dict.fromkeys(name for item in items for name in item)]
        heading, items = ",".join(map(str, names)), [[item.get(name) for name in names] for item in items]
    rows = [[*map(_as_cell, item if isinstance(item, list | tuple) else [item])] for item in items]
    by_line = BY_LINE_HEADING.fullmatch(heading) is not None
    header = [heading.split(",")] if heading and not by_line else []
    table = Table(shown, [*range(1 - len(header), len(rows) + 1)], header + rows, by_line=by_line)
    # Lists of other workers that cannot be edges hold the neighbours of worker 0, of worker 1, and so on.
    if not heading and {*map(len, rows)} - {2} and table.words <= {*map(str, range(min(len(rows), MOST_WORKERS)))}:
        pairs = {(str(i), j) for i, row in enumerate(rows) for j in row}
        if all(i != j for i, j in pairs) and (min(map(len, rows)) < 2 or pairs == {(j, i) for i, j in pairs}):
            return replace(table, cells=[[str(i), *row] for i, row in enumerate(rows)], lists=True)
    return table


def _as_cell(value: object) -> str:
    return "" if value is None else str(value.get("weight", "") if isinstance(value, dict) else value)


def table_of(text: str, shown: str) -> Table:
    """Split the text of a graph into rows."""
    if text.count("\n") > MOST_LINES and len(re.findall(r"\n[^\n]", text)) > MOST_LINES:
        raise ConfigError(f"{shown} has too many lines: the limit is {MOST_EDGES} edges, each on one or two lines")
    text, by_line = BY_LINE_HEADING.subn("", without_comments(text), count=1)
    if count := re.match(r"(\s*)n[ \t,;]+([0-9]{1,30})[ \t,;]*$", text, re.M):
        text = count[1] + text[count.end() :]
    # What networkx writes of an edge's data is one cell.
    text = re.sub(r"\{(?:[^{}\n]*:[^{}\n]*)?\}", lambda data: re.sub(r"[\s:,;|\"]", "", data[0]), text)
    text = re.sub(r"^[ \t]*\((.*)\)[ \t]*$", r"\1", text, flags=re.M) if "(" in text else text  # printed pairs
    lines, lists, weighed = _by_signs(text.split("\n"))
    rows = split_rows("\n".join(lines), shown, titles=not lists)
    n = int(count[2]) if count else None
    return Table(**vars(rows), n=n, lists=lists, notes=(WEIGHTS * weighed,), by_line=bool(by_line))


def _by_signs(lines: list[str]) -> tuple[list[str], bool, bool]:
    """The same lines, or, where signs tell in each what a worker is linked to, without these signs and weights; whether
    that is a list of its neighbours; and whether the weights differed."""
    head = dict(islice(((i, line.strip()) for i, line in enumerate(lines) if line.strip()), HEAD))
    first, above = next(iter(head.items()), (0, ""))
    named = HEADING.fullmatch(above) is not None
    below = " ".join(line for i, line in head.items() if i > first)
    titled = below and re.fullmatch(r"[^\W\d][\w,.]*(?: [\w,.]+)+", above) and above.split()[0] not in below.split()
    text = below if below and (named or titled) else above + below
    mark = next((mark for mark in SEPARATORS if mark in text), " ")
    if named and "," not in text:
        lines[first] = above.replace(",", mark)
    if not re.search(r"[-:=(\[{–—→↔]", text):
        return lines, False, False
    rows = {i: line.strip() for i, line in enumerate(lines) if line.strip()}
    headed = named and ends_of(above.split(","))[1]
    if headed or titled:
        del rows[first]
    for form in (WEIGHED, LIST, ARROW):
        matches = [*takewhile(bool, map(form.fullmatch, rows.values()))]
        if len(matches) < len(rows):
            continue
        workers, near = ([found[part].strip() for found in matches] for part in (1, 2))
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
            lines[first] = "" if titled else lines[first]
            for i, worker, others in zip(rows, workers, near, strict=True):
                lines[i] = (f'"{worker}"' if " " in worker else worker) + mark + others
            return lines, form is not ARROW and not headed, len(weights) > 1
    return lines, False, False
