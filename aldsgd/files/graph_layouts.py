"""The layouts in which the rows of a file hold a graph. Each is tried on all rows: a single graph is read, and of
several the user is asked."""

import re
from collections.abc import Mapping, Sequence
from dataclasses import replace
from itertools import chain

import numpy as np

from aldsgd.files import graph_reading as said
from aldsgd.files.cells import GAPS, is_date, same
from aldsgd.files.graph_lines import ambiguity, may_be_directed, read_by_line
from aldsgd.files.graph_matrix import LETTERS, MARKS, parse_entry, split_labels
from aldsgd.files.graph_reading import FLAGS, LINK, NONE, ZERO, Edge, Reading, ends_of, graph_of, is_name, worker_number
from aldsgd.files.graph_table import BY_LINE, NEAR, PAIR, NoLinkError, Row, Table
from aldsgd.files.headings import counts_up
from aldsgd.support.errors import ConfigError, amount, brief
from aldsgd.support.graph_limits import MOST_WORKERS, is_number

ARROWS = frozenset("-- -> --> <-> => → ↔".split())
WRITE_ENDS = "write 'source' and 'target' above the two that hold the ends of a link"
#: Headings of columns that hold weights; other columns, such as a loss rate, may well hold tiny numbers.
WEIGHT_COLUMNS = frozenset("weight weights w wij w_ij value val data x".split())


def read_table(table: Table) -> Reading:
    """The graph of a table, in whichever layout. Raises NoLinkError for the line at which the one that fits most lines
    ends to fit, and ConfigError for what can be read in two ways."""
    table = _below_titles(table)
    if not table.rows:
        return Reading(table.n, {}, notes=table.notes)
    # 'n COUNT' above pairs is this package's own way to write an edge list.
    explicit = table.lists or table.n is not None and not table.by_line and max(map(len, table.cells)) == 2
    by_line = None if explicit else read_by_line(table)
    if by_line is not None:
        by_line = by_line._replace(notes=table.notes + by_line.notes)
    if table.by_line:
        if by_line is None:
            raise ConfigError(
                f"below '{BY_LINE}' in {table.shown}, every edge must be listed on the lines of both its workers: "
                "correct the lines, or remove the heading and begin each line with its worker, as in '0: 1 2 4'"
            )
        return by_line
    try:
        reading = _best_reading(table)
    except NoLinkError:
        if by_line is None:
            raise
        return by_line
    except ConfigError:
        if by_line is None and (explicit or not may_be_directed(table)):
            raise
        raise ambiguity(table, symmetric=by_line is not None) from None
    if by_line is not None and by_line.links() != reading.links():
        raise ambiguity(table, symmetric=True)
    if by_line is None and not explicit and not reading.sure and may_be_directed(table):
        raise ambiguity(table, symmetric=False)
    return reading


def _best_reading(table: Table) -> Reading:
    """Try every layout in which the rows name their workers, and return the one graph that they agree on."""
    found: list[Reading] = []
    asked: list[ConfigError] = []
    odd = [NoLinkError(table.rows[0][0])]
    # Those that say more of the same rows stand first, and ask in their words.
    counting = [matrix, counted, ends_in_rows] if table.n is None else []  # which say themselves how many there are
    for layout in [neighbours] if table.lists else [neighbours, *counting, numbered, kinds, links]:
        try:
            found += filter(None, [layout(table)])
        except NoLinkError as error:
            odd.append(error)
        except ConfigError as error:
            asked.append(error)
    surest = max((reading.sure for reading in found), default=0)
    if not found or asked and not surest:
        raise asked[0] if asked else max(odd, key=lambda error: (error.line, error.wanted == PAIR))
    found = [reading for reading in found if reading.sure == surest]
    if len(found) > 1 and len({reading.links() for reading in found}) > 1:
        raise ConfigError(next(reading.question for reading in found if reading.question))
    return found[0]._replace(notes=table.notes + found[0].notes)


def _below_titles(table: Table) -> Table:
    """The table without the count of workers, and without the titles above it, which are said."""
    n, rows = table.n, table.rows
    if rows and rows[0][1][0] == "n" and len(rows[0][1]) == 2 and is_number(rows[0][1][1]):
        n, rows = int(rows[0][1][1]), rows[1:]
    titles = next((i for i, (_, words) in enumerate(rows) if len([*filter(None, words)]) > 1 or is_number(words[0])), 0)
    for i, (_, words) in enumerate(rows[:10]):  # names of groups of columns may stand above these
        if {"source", "target"} <= {*map(str.lower, words)} or {"from", "to"} <= {*map(str.lower, words)}:
            ends = ends_of(words)[0]
            above = {own[end] for _, own in rows[:i] if len(own) == len(words) and all(own) for end in ends}
            if above and any(not above.isdisjoint(own) for _, own in rows[i:]):  # links that were sorted with it
                raise NoLinkError(rows[i][0])
            titles = i  # which stands above each part where files were joined
            rows = rows[: i + 1] + [row for row in rows[i + 1 :] if row[1] != words]
            break
    titles = 0 if table.lists else titles  # where a worker without neighbours stands alone
    notes = *table.notes, f"{amount(titles, 'line')} above the links left out" * (titles > 0)
    return replace(table, n=n, rows=rows[titles:], notes=notes)


def neighbours(table: Table) -> Reading | None:
    """A worker and its neighbours in each row, all names or all numbers."""
    headed, (rows, told) = table.names_neighbours, _spread(table.rows)
    rows, told = rows[headed:], told or table.lists or headed
    # pandas and R fill short rows with a missing value.
    padding = said.MISSING - {words[0] for _, words in rows}
    rows = [(line, ["" if word in padding else word for word in words]) for line, words in rows]
    widths = {len([*filter(None, words)]) for _, words in rows}
    if not rows or not told and max(widths) < 3:
        return None
    names: dict[str | int | None, str] = {}  # as first written; "Gate" and "gate" are one
    ends: list[said.Link] = []
    numbers, twice = worker_number(rows[0][1][0]) is not None, 0
    place: dict[str, int] = {}
    for line, words in rows:
        words = [*filter(None, words)] if words[0] else []
        keys = [worker_number(word) if numbers else same(word) if is_name(word) else None for word in words]
        if not keys or None in keys or not told and (keys[0] in keys[1:] or names.get(keys[0]) in place):
            raise NoLinkError(line, NEAR if len(place) > 1 else PAIR)
        worker, *others = (
            names.setdefault(key, str(key) if numbers else word) for key, word in zip(keys, words, strict=True)
        )
        place.setdefault(worker, line)
        twice = twice or line * (len({*others}) < len(others))
        ends += [(worker, other, {}) for other in others]

    if not numbers and table.n not in (None, len(names)):  # some have no name
        raise NoLinkError(rows[0][0])
    pairs = {link[:2] for link in ends}
    known = place.keys() >= {other for _, other in pairs}
    if not told and not known and len(widths) == 1 and (numbers or len(rows) > 1):  # which are links with weights
        return None
    # Most links are there from both sides, or each from the one that comes first, as networkx writes them.
    back = len([pair for pair in pairs if pair[::-1] in pairs])
    sure = known and (2 * back > len(pairs) or all(place[one] < place[other] for one, other in pairs))
    if twice and not table.lists and (len(widths) == 1 or not sure):
        raise NoLinkError(twice, NEAR)
    question = (
        f"{table.shown} may hold links with weights, or a worker and its neighbours in each row: write "
        "'source,target,weight' or 'worker,neighbour1,neighbour2' above"
    )
    if not sure and not told and len(widths) > 1:  # or some weights are missing
        raise ConfigError(question)
    reading = graph_of(names.values(), ends, back > 0, table.n)
    return reading._replace(sure=2 if told and (known or not headed) else int(sure), question=question)


def _spread(rows: list[Row]) -> tuple[list[Row], bool]:
    """The same rows, or, where one cell holds all neighbours of a worker, rows with a cell for each; and whether it
    does."""
    if all(len(words) == 2 for _, words in rows) and any(re.search(r"[,;|\s]", words[1]) for _, words in rows):
        workers = {same(words[0]) for _, words in rows}
        for mark, are_workers in ((r"\s*[,;|]\s*", workers.intersection), (r"\s+", workers.issuperset)):
            spread = [(line, [words[0], *re.split(mark, words[1])]) for line, words in rows]
            several = [words[1:] for _, words in spread if len(words) > 2]
            clear = "," in mark or len(workers) == len(rows)  # else "gate,roof yard" is a link to a worker of two words
            if clear and several and all(are_workers(map(same, words)) for words in several):
                return spread[not workers.issuperset(map(same, spread[0][1])) :], True
    return rows, False


def matrix(table: Table) -> Reading | None:
    """A row and a column for each worker, with their names or without. Raises ConfigError for one that does not say of
    each pair whether it has a link."""
    names, cells, named = split_labels(table)
    corner, shown = table.cells[0][0], table.shown
    if not 1 < len(cells) <= MOST_WORKERS or any(len(row) != len(cells) for row in cells):
        return None

    says: dict[str, float | None] = {}
    for word in {word for row in cells for word in row}:
        value = parse_entry(word)
        says[word] = (MARKS | LETTERS if named else MARKS).get(word.lower()) if value is None else value
    if unclear := [word for word, value in says.items() if value is None]:
        if named and not corner:
            raise ConfigError(f"{brief(min(unclear))} in the matrix in {shown} may or may not be an edge: write 1 or 0")
        return None
    entries = np.array([[says[word] for word in row] for row in cells], dtype=float)
    entries[~np.isfinite(entries)] = 0
    if len(cells) == 2 and not named:  # "0 6" above "6 0" is one, and "1 2" above "2 1" a link in both directions
        (one, link), (back, other) = entries
        if not link or link != back or one != other or one and one.is_integer() or "" in says or ends_of(names)[1]:
            return None
    question = ""
    alike, even = (entries == entries.T).all(), not np.ptp(entries.diagonal())
    if not named and "" in says and not even and not (alike and entries.max() <= 1):  # rows of different lengths
        return None
    if not named and ends_of(names)[1] and not said.are_alike({*names}):  # "source,target,weight" above three links
        return None
    if not named and all(worker_number(word) is not None for row in cells for word in row[:2]):
        own = any(row[0] == row[1] for row in cells)  # no worker has a link to itself
        if len(cells) == 3 and not own and not (alike and even) or ends_of(names)[1] and not (alike or even):
            return None
        if not (alike or even and len(cells) > 3):
            question = (
                f"{shown} may hold a matrix, or links with weights: write the workers' names above and beside the one, "
                "'source', 'target' and so on above the other"
            )
    if named and entries[-1].any() and (entries[-1] == entries[:-1].sum(axis=0)).all():
        raise ConfigError(
            f"the last row of the matrix in {shown}, {brief(names[-1])}, is the sum of the others: remove it"
        )
    off_diagonal = entries[~np.eye(len(entries), dtype=bool)]
    if not question:
        said.check_weights(np.unique(off_diagonal), f"the matrix in {shown}")
    np.fill_diagonal(entries, 0)
    largest, *smaller = sorted({*entries.flat}, reverse=True)
    if re.fullmatch("9{3,}|10{8,}", f"{largest:.0f}") and smaller and largest > 10 * smaller[0]:
        raise ConfigError(
            f"{largest:.0f} in the matrix in {shown} may be an edge weight, or mean no edge: write 1 or 0"
        )
    if np.count_nonzero(entries) == len(cells) * (len(cells) - 1) and entries.min() < 0 < entries.max():
        raise ConfigError(f"numbers below 0 in the matrix in {shown} may or may not be edges: write 0 for no edge")
    ends = [(names[i], names[j], {"weight": entries[i, j]}) for i, j in np.argwhere(entries)]
    directed = bool(np.tril(entries).any() and np.triu(entries).any())  # some write one half alone
    reading = graph_of(names, ends, directed)
    return None if question and table.names_neighbours else reading._replace(sure=not question, question=question)


def counted(table: Table) -> Reading | None:
    """How many workers there are, or workers and links, then the graph."""
    line, first = table.rows[0][0], [*filter(None, table.cells[0])]
    below = replace(table, rows=table.rows[1:], notes=())
    width = min((len([*filter(None, words)]) for words in below.cells), default=0)
    counts = all(map(is_number, first)) and int(first[0]) > 1 and first[1:] in ([], [str(len(below.rows))])
    if not counts or len(below.rows) < 2 or width < 2:
        return None
    reading = links(below) if first[1:] else read_table(below)
    workers = {end for edge in reading.edges.values() for end in edge}
    if int(first[0]) not in (reading.n, len(workers), max(workers, default=0) + 1):
        return None
    question = (
        f"line {line} of {table.shown} is a link, or the numbers of workers and links below: remove it, or "
        f"write 'n {first[0]}'"
    )
    return reading._replace(sure=len(first) < width, question=question)


def ends_in_rows(table: Table) -> Reading | None:
    """The one ends of all links in a row, and the others in another, as PyTorch Geometric has them."""
    if len(table.rows) != 2 or not 2 < len(table.cells[0]) == len(table.cells[1]) or not _are_links(*table.cells):
        return None
    question = (
        f"{table.shown} may hold two links with weights, or the ends of all links in two rows: write a link in each "
        "row, or 'source,target,weight' above"
    )
    pairs = enumerate(map(list, zip(*table.cells, strict=True)), start=1)
    return links(Table(table.shown, [*pairs]))._replace(question=question)


def numbered(table: Table) -> Reading | None:
    """The number of a link, or its time, before its ends."""
    _, rows, (one, _), known = table.links
    if known or one > 0 or len(rows) < 3 or len(rows[0][1]) < 3:
        return None
    numbers, ones, others, *_ = ([*column] for column in zip(*(words for _, words in rows), strict=True))
    sure = all(map(is_date, numbers))
    if not sure:
        if not all(map(is_number, numbers)) or 1 in (len({*others}), len({*numbers})):  # a weight, or the hub of a star
            return None
        ends, both, counting = {*ones, *others}, {*ones}.intersection(others), counts_up(numbers)
        apart = ends.isdisjoint(numbers) if counting else 4 * len(ends.intersection(numbers)) < len({*numbers})
        times = apart and 2 * len(both) >= len(ends) > 2 and numbers == sorted(numbers, key=int)
        if not times and not (counting and _are_links(ones, others)):
            return None
        sure = not counting and not _count_workers({*numbers, *ones})
    question = f"the first column of {table.shown} may number links, or hold one end of each: {WRITE_ENDS}"
    reading = links(table, (1, 2))
    if sure and not reading.names:  # numbers of devices rather than of workers
        plain = graph_of({*chain(*reading.edges.values())}, [(i, j, {}) for i, j in reading.edges.values()])
        reading = plain._replace(notes=plain.notes + reading.notes)
    return reading._replace(sure=sure, question=question)


def kinds(table: Table) -> Reading | None:
    """The kind of a link between its ends, as Cytoscape writes it."""
    heading, rows, *_ = table.links
    first = rows[0][1] if rows else []
    if heading or len(first) != 3 or len(rows) < 2 or not is_name(first[1]) or is_name(first[0]) != is_name(first[2]):
        return None
    ones, middle, others = ({words[place] for _, words in rows} for place in range(3))
    if len(middle) > 1 or middle <= ones | others:
        return None
    star = is_name(first[0]) and len(others) > 1 and len(ones) == len(rows) and ones.isdisjoint(others)
    question = f"{table.shown} may have {brief(first[1])} at the end of each link, or as its kind: {WRITE_ENDS}"
    return links(table, (0, 2))._replace(sure=not star, question=question)


def links(table: Table, ends: Edge | None = None) -> Reading:
    """A link in each row, below a heading or none. ends: the columns that hold its ends, where these are not the first
    or those that the heading names."""
    heading, rows, usual, known = table.links
    if not rows:
        return Reading(table.n, {})
    one, other = ends or usual
    # Where a heading says that these are the ends, some may have numbers as names.
    named = table.n is None and (any if known else all)(is_name(rows[0][1][end]) for end in (one, other))
    called: dict[str, tuple[int, str]] = {}  # numbered, as first written; "Gate" and "gate" are one

    def place(word: str) -> int | None:
        return called.setdefault(same(word), (len(called), word))[0] if is_name(word) or known and word else None

    pairs, number_of = {}, place if named else worker_number
    for line, words in rows:
        i, j = number_of(words[one]), number_of(words[other])
        if i is None or j is None or not ARROWS.isdisjoint(words[2:-1]):  # "a b -> c" is no link between a and b
            raise NoLinkError(line)
        pairs[line] = i, j
    columns = dict(enumerate(zip(*(words for _, words in rows), strict=True)))
    if ends is None and not known:
        _check_others(columns, (one, other), heading, table.shown)
    for column, cells in columns.items():
        if column > max(one, other) and (not heading or heading[column].lower() in WEIGHT_COLUMNS):
            said.check_weights({*cells}, table.shown)
    missing, notes = _missing(_beside(columns, (one, other), heading), pairs, table.shown)
    n, workers, names = len(called) or table.n, {*chain(*pairs.values())}, tuple(name for _, name in called.values())
    alone = missing or any(i == j for i, j in pairs.values())
    if alone and n is None and len(workers) > 1 and (base := min(workers)) < 2 and max(workers) < len(workers) + base:
        n = len(workers)  # those that have no link are there, too
        pairs = {line: (i - base, j - base) for line, (i, j) in pairs.items()}
    there = {line: pair for line, pair in pairs.items() if line not in missing}
    edges, more = said.once(there)
    one_way = not {pairs[line][::-1] for line in missing}.isdisjoint(there.values())
    return Reading(n, edges, names, (said.in_order(names), *notes, said.ONE_WAY * one_way, *more))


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


def _are_links(ones: Sequence[str], others: Sequence[str]) -> bool:
    """Whether these can be the ends of all links between workers that are numbered from 0 or 1."""
    pairs, workers = {*zip(ones, others, strict=True)}, {*ones, *others}
    return len(pairs) == len(ones) and all(one != other for one, other in pairs) and _count_workers(workers)


def _count_workers(words: set[str]) -> bool:
    """Whether these are the numbers of all workers, from 0 or 1."""
    numbers = sorted(int(word) for word in words if is_number(word))
    return len(numbers) == len(words) and numbers in ([*range(len(words))], [*range(1, len(words) + 1)])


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
    workers = len({*chain(*pairs.values())})
    every = len({frozenset((i, j)) for i, j in pairs.values() if i != j}) == workers * (workers - 1) / 2
    missing, notes = set(), []
    for column in beside:
        # "0.000000e+00" and "-0.0" are 0, too.
        spelled = {cell: "0" if said.as_number(cell) == 0 and cell not in ZERO else cell.lower() for cell in {*column}}
        cells = ["1" if re.fullmatch(r"1\.0+(e[-+]?0+)?", spelled[cell]) else spelled[cell] for cell in column]
        values, none = {*cells}, {*cells} & NONE
        notes.append(said.ONE_WAY * ("directed" in values))
        clear = values & (LINK | NONE - ZERO)
        if clear and (odd := values - clear - FLAGS):
            told = f"{brief(min(odd))} beside {brief(min(clear))} in {shown}"
            raise ConfigError(f"{told} may or may not be an edge: write 1 or 0")
        if len(values) > 1 and none and not counts_up(cells) and (not none <= ZERO or values <= FLAGS or every):
            missing |= {line for line, cell in zip(pairs, cells, strict=True) if cell in none}
            notes.append(f"rows with {' or '.join(sorted(word or 'a blank' for word in none))} are no links")
    weights = {tuple(words) for line, *words in zip(pairs, *beside, strict=True) if line not in missing}
    return missing, [*notes, said.WEIGHTS * (len(weights) > 1)]
