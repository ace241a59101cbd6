"""The layouts in which the rows of a file hold a graph: neighbours, a matrix, or edges.

If the rows fit several layouts, the error asks for a heading.
"""

import math
import re
from collections import Counter
from collections.abc import Collection, Sequence
from dataclasses import replace
from itertools import chain
from operator import ne

import numpy as np

from aldsgd.files import graph_reading as said
from aldsgd.files.cells import is_date, same
from aldsgd.files.graph_lines import ambiguity, read_by_line
from aldsgd.files.graph_matrix import MARKS, labelled, labels_first
from aldsgd.files.graph_reading import DOWN, UP, Edge, Reading, ends_of, graph_of, is_name, worker_number
from aldsgd.files.graph_table import BY_LINE, Table
from aldsgd.files.headings import counts_up
from aldsgd.files.rows import ERROR_CELL, parse_number
from aldsgd.support.errors import ConfigError, amount, brief
from aldsgd.support.graph_limits import MOST_WORKERS, edge_count, is_number

#: Headings of columns that hold weights; other columns, such as a loss rate, may well hold tiny numbers.
WEIGHT_COLUMNS = frozenset("weight weights w wij w_ij value val data x".split())
NEIGHBOUR = re.compile(r"neighbou?rs?[ _]?\d*", re.I)


def read_table(table: Table) -> Reading:
    """Return the graph of a table. Raises ConfigError for a row that does not fit, and for two possible readings."""
    if not table.cells:
        return Reading(table.n, {})
    is_stated = table.lists or table.n is not None and max(map(len, table.cells)) == 2
    by_line = None if is_stated and not table.by_line else read_by_line(table)
    if table.by_line and by_line is None:
        raise ConfigError(
            f"below '{BY_LINE}' in {table.place}, every edge must be listed on the lines of both its workers: "
            "correct the lines, or remove the heading and begin each line with its worker, as in '0: 1 2 4'"
        )
    # Printed lists that are no pairs can hardly be anything else.
    is_by_line = table.by_line or table.counted == "item" and {*map(len, table.cells)} != {2}
    try:
        reading = is_by_line and by_line or neighbours(table) or matrix(table) or links(table)
    except ConfigError as error:
        raise ambiguity(table) if by_line else error from None
    if by_line and by_line.links() != reading.links():
        raise ambiguity(table)
    skipped = f"{amount(table.skipped, 'line')} of text left out" * (table.skipped > 0)
    return reading._replace(notes=(*table.notes, skipped, *reading.notes))


def neighbours(table: Table) -> Reading | None:
    """Read a worker and its neighbours from each row. Return None if the rows have another layout."""
    if len(table.cells) > MOST_WORKERS + 1 and not table.lists:
        return None
    headed = len(table.cells[0]) > 1 and all(NEIGHBOUR.fullmatch(name) for name in table.cells[0][1:])
    table, told = table.without(table.cells[0]) if headed else table, table.lists or headed
    if headed and {*map(len, table.cells)} == {2}:  # one cell holds all neighbours
        table = replace(table, cells=[[worker, *re.split(r" ?[,;|] ?", others)] for worker, others in table.cells])
    padding = said.MISSING - {words[0] for words in table.cells} | {""}  # pandas and R fill short rows
    rows = [[words[0], *(word for word in words[1:] if word not in padding)] for words in table.cells]
    widths = {*map(len, rows)}
    if not rows or not told and max(widths) < 3:
        return None
    are_numbers = worker_number(rows[0][0]) is not None
    names: dict[str | int | None, str | None] = {None: None}  # as first written; "Gate" and "gate" are one
    name_of = {}
    keys = [row[0] for row in rows if table.lists and table.counted == "item"]  # a dictionary orders its workers
    for word in dict.fromkeys(chain(keys, *rows)):
        key = worker_number(word) if are_numbers else same(word) if is_name(word) else None
        name_of[word] = names.setdefault(key, str(key) if are_numbers else word)
    place: dict[str | None, int] = {}
    pairs: list[tuple] = []
    for line, words in zip(table.lines, rows, strict=True):
        worker, *others = map(name_of.get, words)
        repeats = worker in place or worker in others or len(widths) == 1 and len({*others}) < len(others)
        if worker is None or None in others or repeats and not told:
            if told:
                raise table.misfit(line)
            return None
        place.setdefault(worker, line)
        pairs += [(worker, other) for other in others]
    said.check_size(pairs)
    del names[None]
    if not are_numbers and table.n not in (None, len(names)):  # some have no name
        raise table.misfit(table.lines[0])
    known, distinct = place.keys() >= {*names.values()}, {*pairs}
    # Most edges are there from both sides, or each from the worker that comes first, as networkx writes them.
    back = sum(pair[::-1] in distinct for pair in distinct)
    if not told and not (known and (2 * back > len(distinct) or all(place[a] < place[b] for a, b in distinct))):
        if known or len(widths) > 1 or len(rows) == 1 and not are_numbers:
            raise ambiguity(table)
        return None
    return graph_of(names.values(), [(a, b, {}) for a, b in pairs], back > 0, table.n)


def matrix(table: Table) -> Reading | None:
    """Read a row and a column for each worker, with or without their names. Return None for another layout."""
    if table.n is not None or len(table.cells) > MOST_WORKERS + 1:
        return None
    table = replace(table, cells=labels_first(table.cells))
    top, side = table.cells[0], [same(row[0]) for row in table.cells[1:]]
    has_labels = len({*side}) == len(side) > 1 and {*side} <= {*map(same, top[len(top) > len(side) :])}
    # A heading such as "source,target,weight" stands above a few edges, and their first ends are no labels.
    has_ends = ends_of(top) and not said.are_alike({*top} - {""})
    has_ends = has_ends or is_name(top[0]) and len(top) == len(table.cells) and not any(map(is_name, side))
    is_square = abs(len(table.cells[-1]) - len(table.cells)) < 2
    if not is_square or not has_labels and (has_ends or None in map(_entry, table.cells[-1][1:])):
        return None
    names, cells = labelled(table)
    if names and len(cells) == len(table.cells) and (len(cells) < 3 or not is_name(names[0])):
        return None
    named = has_labels and len(cells[0]) < len(table.cells[-1])
    if not 1 < len(cells) or any(len(row) != len(cells) for row in cells):
        return None
    value_of = {word: _entry(word) for word in {*chain(*cells)}}
    if unclear := [word for word, value in value_of.items() if value is None or not np.isfinite(value)]:
        if named or len(cells) > 3 or ERROR_CELL.search(unclear[0]):
            raise table.misfit(next(line for line, words in table.rows if unclear[0] in words))
        return None
    entries = np.array([[*map(value_of.get, row)] for row in cells], dtype=float)
    edge_count(np.triu((entries != 0) | (entries.T != 0), 1).sum())
    if not named and not _is_matrix(entries, cells, table.place):
        return None
    if named and entries[-1].any() and (entries[-1] == entries[:-1].sum(axis=0)).all():
        raise ConfigError(f"the last row of {table.place}, {brief(names[-1])}, is the sum of the others: remove it")
    np.fill_diagonal(entries, 0)
    if np.count_nonzero(entries) == entries.size - len(cells):  # no zero says which edges are missing
        for code in (word for word in value_of if re.fullmatch("9{3,}|10{8,}|-1", word) and entries.max() > 0):
            raise ConfigError(f"{code} in the matrix in {table.place} may be a weight, or mean no edge: write 1 or 0")
    names = names or tuple(map(str, range(len(cells))))
    ends = [(names[i], names[j], {"weight": entries[i, j]}) for i, j in np.argwhere(entries)]
    directed = bool(np.tril(entries).any() and np.triu(entries).any())  # some write one half alone
    return graph_of(names, ends, directed)


def _entry(word: str) -> float | None:
    """Return the value of a cell of an adjacency matrix. Either decimal sign gives the same edges."""
    return MARKS.get(word.lower(), parse_number(word, "," if word.rfind(",") > word.rfind(".") else "."))


def _is_matrix(entries: np.ndarray, cells: list[list[str]], shown: str) -> bool:
    """Tell a square of numbers from a list of edges with weights. Raises ConfigError if it may be either."""
    is_symmetric, is_even = (entries == entries.T).all(), not np.ptp(entries.diagonal())
    has_blanks = any("" in row for row in cells)
    if len(cells) == 2:  # "0 6" above "6 0" is a matrix, and "1 2" above "2 1" an edge in both directions
        is_whole = entries[0, 0] and entries[0, 0].is_integer()
        return bool(is_symmetric and is_even and entries[0, 1] and not is_whole and not has_blanks)
    if has_blanks and not is_symmetric:  # an empty row or column may have been lost
        raise ConfigError(f"{shown} may hold a matrix with empty cells, or rows of different lengths: write 0 in them")
    if any(worker_number(word) is None for row in cells for word in row[:2]):
        return True
    if len(cells) == 3 and all(row[0] != row[1] for row in cells) and not (is_symmetric and is_even):
        return False
    if is_symmetric or is_even and len(cells) > 3:
        return True
    raise ConfigError(
        f"{shown} may hold a matrix, or links with weights: write the workers' names above and beside the one, "
        "'source', 'target' and so on above the other"
    )


def links(table: Table) -> Reading:
    """Read an edge from each row. Its ends are in the columns that the heading names, or else in the first two."""
    heading, known = table.heading, ends_of(table.heading)
    table = table.without(heading) if heading else table
    if not table.cells:
        return Reading(table.n, {})
    width = len(heading) or Counter(map(len, table.cells)).most_common(1)[0][0]
    if odd := [line for line, words in table.rows if len(words) != width or width < 2]:
        raise table.misfit(odd[0])
    columns = [[words[j] for words in table.cells] for j in range(width)]
    one, other = known or ((1, 2) if heading[:1] == [""] and width > 2 else (0, 1))  # behind pandas' row numbers
    if not known:
        _check_ends(table, columns[one:], is_headed=bool(heading))
    # Where a heading says that these are the ends, some may have numbers as names.
    named = table.n is None and (any if known else all)(is_name(table.cells[0][end]) for end in (one, other))
    called: dict[str, tuple[int, str]] = {}  # numbered, as first written; "Gate" and "gate" are one

    def place(word: str) -> int | None:
        is_worker = is_name(word) or known and worker_number(word) is not None
        return called.setdefault(same(word), (len(called), word))[0] if is_worker else None

    in_order = dict.fromkeys(chain.from_iterable(zip(columns[one], columns[other], strict=True)))
    number_of = {word: (place if named else worker_number)(word) for word in in_order}
    ends: list = [*zip(map(number_of.get, columns[one]), map(number_of.get, columns[other]), strict=True)]
    pairs: dict[int, Edge] = dict(zip(table.lines, ends, strict=True))
    if None in number_of.values():
        raise table.misfit(next(line for line, pair in pairs.items() if None in pair))
    if {"source", "target"} <= called.keys():  # a heading between the rows
        raise table.misfit(table.lines[[*map(same, columns[one] + columns[other])].index("source") % len(pairs)])
    for word in number_of if named else ():
        if len(parts := re.split(r"[\s,;|]+", word)) > 1 and all(part in number_of for part in parts):
            raise ConfigError(f"{brief(word)} in {table.place} may be one worker or several: give each its own cell")
    down, notes = set[int](), []
    for j in sorted({*range(width)} - {one, other}):
        if not heading or heading[j].lower() in WEIGHT_COLUMNS:
            said.check_weights({*columns[j]}, table.place)
        off = _off(table, columns[j], ends, is_headed=bool(heading), is_behind=j > max(one, other))
        down |= {line for line, cell in zip(pairs, columns[j], strict=True) if cell in off}
        notes.append(f"rows with {' or '.join(sorted(cell or 'a blank' for cell in off))} are no links" * bool(off))
        notes.append(said.WEIGHTS * (len({*map(said.as_number, {*columns[j]} - off)}) > 1 and heading[j:][:1] != [""]))
    there = {line: pair for line, pair in pairs.items() if line not in down} if down else pairs
    said.check_size(there.values())
    is_directed = "Directed" in table.words or not {pairs[line][::-1] for line in down}.isdisjoint(there.values())
    edges, more = said.once(there, is_directed)
    n, workers, names = len(called) or table.n, {*chain(*ends)}, tuple(name for _, name in called.values())
    if n is None and edges and workers != {*chain(*edges.values())} and _are_numbered({*map(str, workers)}):
        n, base = len(workers), min(workers)  # those that have no edge are there, too
        edges = {line: (i - base, j - base) for line, (i, j) in edges.items()}
    return Reading(n, edges, names, (said.in_order(names), *dict.fromkeys(notes), *more))


def _check_ends(table: Table, columns: Sequence[Sequence[str]], *, is_headed: bool) -> None:
    """Raise ConfigError if no heading names the ends of the edges, and other cells than the first two may be ends."""
    top, below = table.cells[0], table.cells[1:]
    may_count = len(below) > 1 and table.n is None and not is_headed and top[1:] == [str(len(below))]
    if may_count and is_number(top[0]) and int(top[0]) >= len({*chain(*below)}):
        raise ConfigError(
            f"line {table.lines[0]} of {table.place} is an edge, or the numbers of workers and edges below: remove it, "
            "or write 'source,target' above it"
        )
    if len(columns) < 3 or not below:
        return
    first, second, third, *more = ({*map(same, {*column})} for column in columns)
    only_workers = not is_headed and _are_numbered(table.words)
    may_be_lines = only_workers and len(table.words) == len(table.cells) and len(third) > 2
    if may_be_lines and all(str(i) not in row for i, row in enumerate(table.cells, start="0" not in table.words)):
        raise ambiguity(table)
    # The number or date of an edge may stand before its ends, its kind between them, and all first ends in one row.
    are_numbers = len(third) > 1 < len(first) and all(map(is_number, second | third))
    is_counter = counts_up(columns[0]) and _are_numbered(second | third) and all(map(ne, columns[1], columns[2]))
    is_later = are_numbers and (is_counter or len(second & third) > max(1, 2 * len(first & second)))
    is_kind = len(second) == 1 and is_name(columns[1][0]) and is_name(columns[0][0]) == is_name(columns[2][0])
    has_workers = any(map(is_name, (first | second) & third.union(*more)))
    if is_later or is_kind or only_workers and len(below) == 1 or has_workers or is_date(columns[0][0]):
        raise ConfigError(
            f"the first two columns of {table.place} may or may not be the ends of edges: write 'source' and 'target' "
            "above the two that are"
        )


def _are_numbered(workers: Collection[str]) -> bool:
    return any({*workers} == {*map(str, range(base, base + len(workers)))} for base in (0, 1))


def _off(table: Table, column: Sequence[str], ends: list[Edge], *, is_headed: bool, is_behind: bool) -> set[str]:
    """Return the cells of a column that mean no edge: "down" and the like, and 0 beside 1 or in a list of all pairs."""
    numbers = {cell: said.as_number(cell) for cell in {*column}}
    values = {*numbers.values()} - {None}
    states = {cell for cell in numbers if cell.lower() in UP | DOWN}
    words = {cell for cell in numbers.keys() - states if cell and numbers[cell] is None}
    # Beside "up" or 0 and 1, another word may mean anything. So may an arrow, or a name among weights.
    names = {word for word in words if word.isalpha() and is_name(word)} if values and not is_headed else set()
    if odd := words if states or values == {0, 1} else names | {word for word in words if re.search("--|->", word)}:
        raise table.misfit(table.lines[column.index(min(odd))])
    off = {cell for cell in states if cell.lower() in DOWN}
    zeros = {cell for cell in numbers if numbers[cell] == 0 or not cell}
    if zeros and values and is_behind and not counts_up(column):
        lists_all = len({frozenset(pair) for pair in ends if pair[0] != pair[1]}) == math.comb(len({*chain(*ends)}), 2)
        off |= zeros if lists_all or values <= {0, 1} else set()
    return off if len(off) < len(numbers) else set()
