"""The rows of a graph's file, and what their heading and their signs say."""

import re
from dataclasses import dataclass, replace
from functools import cached_property

from aldsgd.files import graph_reading as said
from aldsgd.files.cells import same
from aldsgd.files.graph_reading import MISSING, WEIGHTS, are_alike, as_number, check_weights, ends_of, is_name, is_off
from aldsgd.files.rows import ERROR_CELL, SEPARATORS, Rows, split_rows, without_comments
from aldsgd.support.errors import ConfigError, brief
from aldsgd.support.graph_limits import MOST_EDGES

#: An edge has one row, or one for each direction.
MOST_LINES = 2 * MOST_EDGES + 1000
#: The heading that says that line i lists the neighbours of worker i.
BY_LINE = "neighbours by line"
BY_LINE_HEADING = re.compile(r"^[ \t\"]*+neighbou?rs by line[ \t\",;]*+$", re.I | re.M)
#: Names of columns with commas, as messages ask for them, whatever separates the cells below.
HEADING = re.compile(r"[^\W\d]\w*(?:,[^\W\d]\w*)+")
#: A worker and an arrow, or a dash between two workers.
ARROW = re.compile(r"^[ \t]*([^\s,;|]{1,200}?)(?: *+(?:<?[-=]{1,2}>|--|[→↔]) *| [-–] (?=\S+$)|(?<=\d)-(?=\d+$))", re.M)
#: The weight of a neighbour, as in "b:2", and a line whose neighbours all have one.
WEIGHT = re.compile(r"(?<=\w):([-+]?[\d.]++(?:e[-+]?\d+)?)(?=[\s,;|]|$)", re.I)
WEIGHTED = re.compile(rf"([^\s:,;|]++):?((?>[\s,;|]++[^\s:,;|]++{WEIGHT.pattern})*+)[\s,;|]*+", re.I)
#: A worker with its neighbours behind a colon or in brackets.
LIST = re.compile(
    r"""([^\s:,;|\[']++|[^:,;|\t\[']{1,200}?(?=: |:$| \[))(?::(?!\d\d\b) *+\[?| \[)([^:\[\](){}']*)\]?,?"""
)


@dataclass(frozen=True)
class Table(Rows):
    """The rows of a graph's file.

    Attributes:
        n: The number of workers that it states.
        lists: Whether its signs say that each row holds a worker and its neighbours.
        notes: What is reported about it before training.
        by_line: Whether it has the heading ``BY_LINE``.
        counted: What its ``lines`` count.
    """

    n: int | None = None
    lists: bool = False
    notes: tuple[str, ...] = ()
    by_line: bool = False
    counted: str = "line"

    def without(self, heading: list[str]) -> "Table":
        """Return the table without its heading, which files that were joined repeat."""
        kept = [i for i, row in enumerate(self.cells) if row != heading]
        return replace(self, lines=[self.lines[i] for i in kept], cells=[self.cells[i] for i in kept])

    def misfit(self, line: int) -> ConfigError:
        """Return the error for a row that does not fit the layout of the others."""
        row = self.cells[self.lines.index(line)]
        problem = "is not 'i j', an edge between two workers, or a row like the others (or first 'n COUNT')"
        if any(cell in MISSING or ERROR_CELL.search(cell) for cell in row):
            problem = "holds a spreadsheet error or a missing value; correct it, or rename the worker"
        shown = brief(self.separator.replace("\t", " ").join(row))
        return ConfigError(f"{self.counted} {line} of {self.place} {problem}: {shown}")

    @cached_property
    def heading(self) -> list[str]:
        """The first row, where it names columns and not two workers, whose names would stand below as well. Raises
        ConfigError where it may be either."""
        words = self.cells[0] if self.cells and self.n is None else []
        if len(words) < 2 or not all(is_name(word) or word in ("", "#") for word in words):
            return []
        known = ends_of(words)
        ends = known or (0, 1)
        below = {*map(same, {row[end] for row in self.cells[1:] for end in ends if end < len(row)})}
        if below.intersection(same(words[end]) for end in ends) and not (known and words in self.cells[1:]):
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


def table_of_items(items: list, shown: str, heading: str = "") -> Table:
    """Return a table with one row for each item of a list. ``heading`` is a line that stood above the list."""
    if items and all(isinstance(item, dict) for item in items):  # records
        names = [*dict.fromkeys(name for item in items for name in item)]
        heading, items = ",".join(map(str, names)), [[item.get(name) for name in names] for item in items]
    rows = [[*map(_as_cell, item if isinstance(item, list | tuple) else [item])] for item in items]
    by_line = BY_LINE_HEADING.fullmatch(heading) is not None
    header = [heading.split(",")] if heading and not by_line else []
    return Table(shown, [*range(1 - len(header), len(rows) + 1)], header + rows, by_line=by_line, counted="item")


def table_of_neighbours(neighbours: dict, shown: str) -> Table:
    """Return a table with a row for each worker of a dictionary. Its neighbours may have weights, with 0 for none."""
    rows, weights = [], set()
    for worker, others in neighbours.items():
        if isinstance(others, dict):
            weights |= {*map(as_number, others.values())} - {0}
            data = {other: own if isinstance(own, dict) else {"on": own or 0} for other, own in others.items()}
            others = [other for other in data if not is_off(data[other])]
        rows.append([str(worker), *map(_as_cell, others if isinstance(others, list | tuple) else [others])])
    if len(rows) > 1 and {same(row[0]) for row in rows}.isdisjoint(same(cell) for row in rows for cell in row[1:]):
        raise ConfigError(f"{shown} has neither nodes and links nor the neighbours of each worker: give 'i j' lines")
    check_weights(weights)
    notes = (WEIGHTS * (len(weights) > 1),)
    return Table(shown, [*range(1, len(rows) + 1)], rows, lists=True, notes=notes, counted="item")


def _as_cell(value: object) -> str:
    return "" if value is None else str(value.get("weight", "") if isinstance(value, dict) else value)


def table_of(text: str, shown: str) -> Table:
    """Split the text of a graph into rows."""
    if text.count("\n") > MOST_LINES and len(re.findall(r"\n[^\n]", text)) > MOST_LINES:
        raise ConfigError(f"{shown} has too many lines: the limit is {MOST_EDGES} edges, each on one or two lines")
    if text.count(">") > MOST_EDGES:  # before the arrows are replaced, which takes seconds
        said.check_size(re.findall(r"^(\w++) *+[-=]++> *+(\w++)$", text.lower(), re.M))
    is_adjlist = "\n# GMT " in f"\n{text[:1000]}"  # networkx.write_adjlist says so
    text, by_line = BY_LINE_HEADING.subn("", without_comments(text), count=1)
    if count := re.match(r"(\s*)n[ \t,;]+([0-9]{1,30})[ \t,;]*$", text, re.M):
        text = count[1] + text[count.end() :]
    # Of what networkx writes about an edge, only the weight is kept.
    text = re.sub(r"\{(?:(?:[^{}\n]*'weight': ([^,{}\n]+)|'\w+':)[^{}\n]*)?\}", lambda data: data[1] or "1", text)
    text = re.sub(r"^[ \t]*\((.*)\)[ \t]*$", r"\1", text, flags=re.M) if "(" in text else text  # printed pairs
    top, _, below = text.lstrip().partition("\n")
    mark = _first_separator(below.strip() or top)
    if HEADING.fullmatch(top) and "," not in below:
        text = text.replace(top, top.replace(",", mark), 1)
    lists, weights = _lists_of_neighbours(text) if ":" in text or "[" in text else ("", set())
    check_weights(weights)
    text = lists or (ARROW.sub(lambda found: found[1] + mark, text) if re.search("[-–=→↔]", text) else text)
    rows = split_rows(text, shown, titles=not lists)
    n, notes = int(count[2]) if count else None, (WEIGHTS * (len(weights) > 1),)
    return Table(**vars(rows), n=n, lists=bool(lists) or is_adjlist, notes=notes, by_line=bool(by_line))


def _lists_of_neighbours(text: str) -> tuple[str, set[str]]:
    """If colons or brackets show that each line lists neighbours, return the text without them, and the weights."""
    lines = [line.strip() for line in text.split("\n")]
    first = next(i for i, line in enumerate(lines) if line)
    if re.fullmatch(r"[^\W\d][\w,. ]+", lines[first]) and lines[first].split()[0] not in re.split(r"\W+", text)[2:]:
        lines[first] = ""  # a title
    mark = _first_separator("".join(lines))
    for form in (WEIGHTED, LIST):
        if all(map(form.fullmatch, filter(None, lines))):
            parts = [found and (found[1].strip(' "'), found[2].strip(" ,;|\t")) for found in map(form.fullmatch, lines)]
            workers = {part[0] for part in parts if part}
            # In "gate host:80", the colon may belong to a name.
            if form is LIST or any(re.split("[: ]", part[1])[0] in workers for part in parts if part):
                rows = (f'"{part[0]}"{mark}{WEIGHT.sub("", part[1])}' if part else "" for part in parts)
                return "\n".join(rows), {*WEIGHT.findall(text)} if form is WEIGHTED else set()
    return "", set()


def _first_separator(text: str) -> str:
    return next((mark for mark in SEPARATORS if mark in text), " ")
