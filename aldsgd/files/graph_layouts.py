"""The layouts in which the rows of a file hold a graph: neighbours, a matrix, or edges.

If the rows fit several layouts, the error asks for a heading.
"""

import math
import re
from collections import Counter
from collections.abc import Collection, Mapping, Sequence
from dataclasses import replace
from itertools import chain

import numpy as np

from aldsgd.files import graph_reading as said
from aldsgd.files.cells import GAPS, is_date, number, same
from aldsgd.files.graph_lines import ambiguity, may_be_directed, read_by_line
from aldsgd.files.graph_matrix import MARKS, labelled
from aldsgd.files.graph_reading import FLAGS, LINK, NONE, ZERO, Edge, Reading, ends_of, graph_of, is_name, worker_number
from aldsgd.files.graph_table import BY_LINE, NEAR, PAIR, NoLinkError, Table
from aldsgd.files.headings import counts_up
from aldsgd.files.rows import ERROR_CELL, parse_number
from aldsgd.support.errors import ConfigError, amount, brief
from aldsgd.support.graph_limits import MOST_WORKERS, edge_count, is_number

ARROWS = frozenset("-- -> --> <-> => → ↔".split())
WRITE_ENDS = "write 'source' and 'target' above the two that hold the ends of a link"
#: Headings of columns that hold weights; other columns, such as a loss rate, may well hold tiny numbers.
WEIGHT_COLUMNS = frozenset("weight weights w wij w_ij value val data x".split())
NEIGHBOUR = re.compile(r"neighbou?rs?[ _]?\d*", re.I)
#: Entries of a matrix with the workers' names above and beside it.
LETTERS = {"x": 1.0, "y": 1.0, "t": 1.0, "n": 0.0, "f": 0.0}


def read_table(table: Table) -> Reading:
    """Return the graph of a table.

    Raises NoLinkError for a line that does not fit the others, and ConfigError if the table can be read in two ways.
    """
    table = _below_titles(table)
    if not table.cells:
        return Reading(table.n, {})
    if table.by_line:
        reading = read_by_line(table)
        if reading is None:
            raise ConfigError(
                f"below '{BY_LINE}' in {table.place}, every edge must be listed on the lines of both its workers: "
                "correct the lines, or remove the heading and begin each line with its worker, as in '0: 1 2 4'"
            )
    elif table.lists or table.n is not None and max(map(len, table.cells)) == 2:
        reading = neighbours(table) or links(table)
    else:
        reading = _unless_by_line(table)
    skipped = f"{amount(table.skipped, 'line')} of text left out" * (table.skipped > 0)
    return reading._replace(notes=(*table.notes, skipped, *reading.notes))


def _unless_by_line(table: Table) -> Reading:
    """Read rows that name their workers. Raises ConfigError if line i may instead list the neighbours of worker i."""
    by_line = read_by_line(table)
    try:
        reading = neighbours(table) or matrix(table) or links(table)
    except (NoLinkError, ConfigError):
        if by_line is None and not may_be_directed(table):
            raise
        raise ambiguity(table, symmetric=by_line is not None) from None
    if by_line.links() != reading.links() if by_line else not reading.sure and may_be_directed(table):
        raise ambiguity(table, symmetric=by_line is not None)
    return reading


def _below_titles(table: Table) -> Table:
    """Remove what stands above a heading with 'source' and 'target', and its repetitions in files that were joined."""
    for i, heading in enumerate(table.cells[:10]):
        if {"source", "target"} <= (names := {*map(str.lower, heading)}) or {"from", "to"} <= names:
            full = [words for words in table.cells[:i] if len(words) == len(heading) and all(words)]
            above = {words[end] for words in full for end in ends_of(heading)[0]}
            if above and any(not above.isdisjoint(words) for words in table.cells[i:]):  # they are edges
                raise NoLinkError(table.lines[i])
            kept = [i, *(k for k in range(i, len(table.cells)) if table.cells[k] != heading)]
            lines, cells = [table.lines[k] for k in kept], [table.cells[k] for k in kept]
            return replace(table, lines=lines, cells=cells, skipped=table.skipped + i)
    return table


def neighbours(table: Table) -> Reading | None:
    """Read a worker and its neighbours from each row. Return None if the rows have another layout."""
    if len(table.cells) > MOST_WORKERS + 1 and not table.lists:
        return None
    headed = len(table.cells[0]) > 1 and all(NEIGHBOUR.fullmatch(name) for name in table.cells[0][1:])
    table, told = table.below(headed), table.lists or headed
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
    for word in dict.fromkeys(chain(*rows)):
        key = worker_number(word) if are_numbers else same(word) if is_name(word) else None
        name_of[word] = names.setdefault(key, str(key) if are_numbers else word)
    place: dict[str | None, int] = {}
    pairs: list[tuple] = []
    for line, words in zip(table.lines, rows, strict=True):
        worker, *others = map(name_of.get, words)
        repeats = worker in place or worker in others or len(widths) == 1 and len({*others}) < len(others)
        if worker is None or None in others or repeats and not told:
            if told:
                raise NoLinkError(line, NEAR if len(place) > 1 else PAIR)
            return None
        place.setdefault(worker, line)
        pairs += [(worker, other) for other in others]
    said.check_size(pairs)
    del names[None]
    if not are_numbers and table.n not in (None, len(names)):  # some have no name
        raise NoLinkError(table.lines[0])
    known, distinct = place.keys() >= {*names.values()}, {*pairs}
    # Most edges are there from both sides, or each from the worker that comes first, as networkx writes them.
    back = sum(pair[::-1] in distinct for pair in distinct)
    if not told and not (known and (2 * back > len(distinct) or all(place[a] < place[b] for a, b in distinct))):
        if known or len(widths) > 1 or len(rows) == 1 and not are_numbers:
            raise ConfigError(
                f"{table.place} may hold links with weights, or a worker and its neighbours in each row: write "
                "'source,target,weight' or 'worker,neighbour1,neighbour2' above"
            )
        return None
    return graph_of(names.values(), [(a, b, {}) for a, b in pairs], back > 0, table.n)._replace(sure=True)


def matrix(table: Table) -> Reading | None:
    """Read a row and a column for each worker, with or without their names. Return None for another layout."""
    top, shown = table.cells[0], table.place
    is_square = abs(len(table.cells[-1]) - len(table.cells)) < 2 and len(table.cells) <= MOST_WORKERS + 1
    if table.n is not None or not is_square or any(_entry(word, table, True) is None for word in table.cells[-1][1:]):
        return None
    side = [same(row[0]) for row in table.cells[1:]]
    has_labels = len({*side}) == len(side) and {*side} <= {*map(same, top[len(top) > len(side) :])}
    # A heading such as "source,target,weight" stands above a few edges, and their first ends are no labels.
    has_ends = ends_of(top)[1] and not said.are_alike({*top} - {""})
    has_ends = has_ends or is_name(top[0]) and len(top) == len(table.cells) and not any(map(is_name, side))
    if has_ends and not has_labels:
        return None
    names, cells = labelled(table)
    if names and len(cells) == len(table.cells) and (len(cells) < 3 or not is_name(names[0])):
        return None
    named = has_labels and len(cells[0]) < len(table.cells[-1])
    if not 1 < len(cells) or any(len(row) != len(cells) for row in cells):
        return None
    if damaged := [line for line, words in table.rows if ERROR_CELL.search(",".join(words))]:
        raise NoLinkError(damaged[0])
    says = {word: _entry(word, table, named) for word in {*chain(*cells)}}
    if unclear := [word for word, value in says.items() if value is None]:
        if named:
            raise ConfigError(f"{brief(min(unclear))} in the matrix in {shown} may or may not be an edge: write 1 or 0")
        return None
    entries = np.nan_to_num(np.array([[*map(says.get, row)] for row in cells], dtype=float), posinf=0, neginf=0)
    edge_count(np.triu((entries != 0) | (entries.T != 0), 1).sum())
    if not named and not _is_matrix(entries, cells, shown):
        return None
    if named and entries[-1].any() and (entries[-1] == entries[:-1].sum(axis=0)).all():
        raise ConfigError(
            f"the last row of the matrix in {shown}, {brief(names[-1])}, is the sum of the others: remove it"
        )
    np.fill_diagonal(entries, 0)
    values = np.unique(entries)
    said.check_weights(values, f"the matrix in {shown}")
    if re.fullmatch("9{3,}|10{8,}", largest := f"{values[-1]:.0f}") and values[-1] > 10 * values[-2]:
        raise ConfigError(f"{largest} in the matrix in {shown} may be an edge weight, or mean no edge: write 1 or 0")
    if np.count_nonzero(entries) == len(cells) * (len(cells) - 1) and values[0] < 0 < values[-1]:
        raise ConfigError(f"numbers below 0 in the matrix in {shown} may or may not be edges: write 0 for no edge")
    names = names or tuple(map(str, range(len(cells))))
    ends = [(names[i], names[j], {"weight": entries[i, j]}) for i, j in np.argwhere(entries)]
    directed = bool(np.tril(entries).any() and np.triu(entries).any())  # some write one half alone
    return graph_of(names, ends, directed)._replace(sure=True)


def _entry(word: str, table: Table, named: bool) -> float | None:
    """Return the value of a cell of an adjacency matrix. Its unit is ignored, since weights are."""
    for mark in table.decimal or ".,":
        if found := number(word, mark):
            return found[0]
        if (fraction := parse_number(word, mark)) is not None:
            return fraction
    return (MARKS | LETTERS if named else MARKS).get(word.lower())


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
    heading, ((one, other), known) = table.heading, table.ends
    table = table.below(bool(heading))
    if not table.cells:
        return Reading(table.n, {})
    width = len(heading) or Counter(map(len, table.cells)).most_common(1)[0][0]
    if odd := [line for line, words in table.rows if len(words) != width or width < 2]:
        raise NoLinkError(odd[0])
    columns = {j: [words[j] for words in table.cells] for j in range(width)}
    if not known and (one, other) == (0, 1):
        one, other = _unnamed_ends(columns, table, heading)
    # Where a heading says that these are the ends, some may have numbers as names.
    named = table.n is None and (any if known else all)(is_name(table.cells[0][end]) for end in (one, other))
    called: dict[str, tuple[int, str]] = {}  # numbered, as first written; "Gate" and "gate" are one

    def place(word: str) -> int | None:
        is_worker = is_name(word) or known and worker_number(word) is not None
        return called.setdefault(same(word), (len(called), word))[0] if is_worker else None

    in_order = dict.fromkeys(chain.from_iterable(zip(columns[one], columns[other], strict=True)))
    number_of = {word: (place if named else worker_number)(word) for word in in_order}
    if None in number_of.values() or not ARROWS.isdisjoint(table.words):
        for line, words in table.rows:  # "a b -> c" is no edge between a and b
            if None in (number_of[words[one]], number_of[words[other]]) or not ARROWS.isdisjoint(words[2:-1]):
                raise NoLinkError(line)
    ends: list = [*zip(map(number_of.get, columns[one]), map(number_of.get, columns[other]), strict=True)]
    beside = _beside(columns, (one, other), heading)
    pairs: dict[int, Edge] = dict(zip(table.lines, ends, strict=True))
    missing, notes = _missing(beside, pairs, table.place)
    said.check_size(pair for line, pair in pairs.items() if line not in missing)
    for word in number_of if named else ():
        if len(parts := re.split(r"[\s,;|]+", word)) > 1 and all(part in number_of for part in parts):
            raise ConfigError(f"{brief(word)} in {table.place} may be one worker or several: give each its own cell")
    if not known:
        _check_others(columns, (one, other), heading, table.place)
    for column, cells in columns.items():
        if column > max(one, other) and (not heading or heading[column].lower() in WEIGHT_COLUMNS):
            said.check_weights({*cells}, table.place)
    n, workers, names = len(called) or table.n, {*chain(*pairs.values())}, tuple(name for _, name in called.values())
    alone = missing or any(i == j for i, j in pairs.values())
    if alone and n is None and len(workers) > 1 and (base := min(workers)) < 2 and max(workers) < len(workers) + base:
        n = len(workers)  # those that have no link are there, too
        pairs = {line: (i - base, j - base) for line, (i, j) in pairs.items()}
    there = {line: pair for line, pair in pairs.items() if line not in missing}
    edges, more = said.once(there)
    one_way = not {pairs[line][::-1] for line in missing}.isdisjoint(there.values())
    return Reading(n, edges, names, (said.in_order(names), *notes, said.ONE_WAY * one_way, *more))


def _unnamed_ends(columns: Mapping[int, Sequence[str]], table: Table, heading: list[str]) -> Edge:
    """Return the columns of the ends if no heading names them. Raises ConfigError if other cells may be the ends."""
    first, second, third = ({*columns.get(j, ())} for j in range(3))
    top, below = table.cells[0], table.cells[1:]
    may_count = len(below) > 1 and table.n is None and not heading and top[1:] == [str(len(below))]
    if may_count and is_number(top[0]) and int(top[0]) >= len({*chain(*below)}):
        raise ConfigError(
            f"line {table.lines[0]} of {table.place} is an edge, or the numbers of workers and edges below: remove it, "
            "or write 'source,target' above it"
        )
    if not third or len(table.cells) < 2:
        return 0, 1
    if all(map(is_date, first)):
        return 1, 2
    # The number of an edge may stand before its ends, its kind between them, and all first ends may fill one row.
    are_numbers = len(third) > 1 < len(first) and all(map(is_number, second | third))
    is_counter = are_numbers and counts_up(columns[0]) and _are_edges(columns[1], columns[2])
    is_kind = len(second) == 1 and is_name(columns[1][0]) and is_name(columns[0][0]) == is_name(columns[2][0])
    in_two_rows = len(table.cells) == 2 and not heading and _are_edges(*table.cells)
    if is_counter or is_kind or in_two_rows or are_numbers and len(second & third) > max(1, 2 * len(first & second)):
        raise ConfigError(f"the first two columns of {table.place} may or may not be the ends: {WRITE_ENDS}")
    return 0, 1


def _are_edges(ones: Sequence[str], others: Sequence[str]) -> bool:
    """Whether these can be the ends of all edges between workers that are numbered from 0 or 1."""
    workers = {*ones, *others}
    are_numbered = any(workers == {*map(str, range(base, base + len(workers)))} for base in (0, 1))
    return are_numbered and all(one != other for one, other in zip(ones, others, strict=True))


def _check_others(columns: Mapping[int, Sequence[str]], ends: Edge, heading: list[str], shown: str) -> None:
    """Raise ConfigError where no heading says which columns hold the ends of links, and others name workers, too, as
    weights do not."""
    workers = {same(word) for end in ends for word in columns[end]}
    for place in sorted(columns.keys() - ends):
        values = {*map(same, {*columns[place]})} - {""}
        both = values & workers
        if any(map(is_name, both)) or heading and heading[place] and values == both and 2 * len(both) > len(workers):
            told = f"columns {min(ends) + 1}, {max(ends) + 1} and {place + 1} of {shown} name workers"
            raise ConfigError(f"{told}: {WRITE_ENDS}")
        values -= LINK | NONE | GAPS
        words = [] if heading else [word for word in values if not re.search(r"\d", word) and is_name(word)]
        if words and not all(map(is_name, values)):  # "broken" beside weights
            raise ConfigError(f"{brief(min(words))} beside numbers in {shown} may or may not be an edge: write 1 or 0")


def _beside(columns: Mapping[int, Sequence[str]], ends: Edge, heading: list[str]) -> list[Sequence[str]]:
    """The columns that may say of a link whether it is there, or what it weighs: those after its ends, and before them
    those of yes and no, or of numbers other than those of rows. What is said of an end is nothing of the link."""
    found = []
    for place, column in columns.items():
        if place not in ends and not (heading and said.is_of_end(heading[place])):
            words = {cell.lower() for cell in {*column} if is_name(cell)}
            rows = counts_up(column) or heading and not heading[place] or {*column} <= FLAGS  # or layers 0 and 1
            found += [column] if place > max(ends) or (words <= LINK | NONE if words else not rows) else []
    return found


def _missing(beside: list[Sequence[str]], pairs: Mapping[int, Edge], shown: str) -> tuple[set[int], list[str]]:
    """The lines that say of a pair that it has no link: as "down", 0 beside 1, or 0 in a list of all pairs; and what is
    told of that. Raises ConfigError where it is "up" or "down" in some and another word in others."""
    missing, notes = set(), []
    for column in beside:
        # "0.000000e+00" and "-0.0" are 0, too.
        numbers = {cell: said.as_number(cell) for cell in {*column}}
        spelled = {cell: str(int(value or 0)) if value in (0, 1) else cell.lower() for cell, value in numbers.items()}
        cells = [*map(spelled.__getitem__, column)]
        values, none = {*cells}, {*cells} & NONE
        notes.append(said.ONE_WAY * ("directed" in values))
        clear = values & (LINK | NONE - ZERO)
        if any(map(ERROR_CELL.search, spelled)) and all(cell in FLAGS or cell[0] in "#e" for cell in values):
            raise NoLinkError(next(line for line, cell in zip(pairs, column, strict=True) if ERROR_CELL.search(cell)))
        if clear and (odd := values - clear - FLAGS):
            told = f"{brief(min(odd))} beside {brief(min(clear))} in {shown}"
            raise ConfigError(f"{told} may or may not be an edge: write 1 or 0")
        if len(values) > 1 and none and (not none <= ZERO or values <= FLAGS or _lists_every_pair(pairs.values())):
            if not counts_up(cells):
                missing |= {line for line, cell in zip(pairs, cells, strict=True) if cell in none}
                notes.append(f"rows with {' or '.join(sorted(word or 'a blank' for word in none))} are no links")
        notes.append(said.WEIGHTS * (len(values - none if missing else values) > 1))
    return missing, [*dict.fromkeys(notes)]


def _lists_every_pair(pairs: Collection[Edge]) -> bool:
    count = math.comb(len({*chain.from_iterable(pairs)}), 2)
    return len(pairs) >= count and len({(i, j) if i < j else (j, i) for i, j in pairs if i != j}) == count
