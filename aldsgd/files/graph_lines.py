"""Read the layout in which line i lists the neighbours of worker i without naming i, as decentralizepy writes graphs.

Such a file usually also parses as a list of edges, or as rows that begin with their worker, and then gives another
graph. So it is read only below a heading that asks for it; otherwise the user has to choose.
"""

from collections.abc import Iterator
from itertools import product

from aldsgd.files.graph_reading import MISSING, Reading, graph_of, worker_number
from aldsgd.files.graph_table import BY_LINE, Table
from aldsgd.support.errors import ConfigError
from aldsgd.support.graph_limits import MOST_WORKERS, edge_count

#: The neighbours of each worker that has a line, with workers numbered from 0.
Neighbours = dict[int, list[int]]


def read_by_line(table: Table) -> Reading | None:
    """Return the graph if the lines list every edge from both of its ends, which hardly happens by chance."""
    for neighbours, count in _interpretations(table):
        pairs = {(i, j) for i, others in neighbours.items() for j in others if i != j}
        includes_itself = {i in others for i, others in neighbours.items()}
        if pairs and len(includes_itself) == 1 and all((j, i) in pairs for i, j in pairs):
            workers = range(count or max(neighbours) + 1)
            edge_count(len(pairs) // 2)
            return graph_of(workers, [(i, j, {}) for i, j in sorted(pairs) if i < j])
    return None


def ambiguity(table: Table) -> ConfigError:
    """Return the error for rows that fit several layouts."""
    return ConfigError(
        f"line i of {table.place} may list the neighbours of worker i, or each line may hold an edge, perhaps with "
        f"weights, or a worker and its neighbours: write '{BY_LINE}', 'source,target', 'source,target,weight' or "
        "'worker,neighbour1,neighbour2' above the rows" + ", and remove 'n COUNT'" * (table.n is not None)
    )


def _interpretations(table: Table) -> Iterator[tuple[Neighbours, int | None]]:
    """Yield each way to assign lines to workers: (neighbours, stated count)."""
    if len(table.cells) > MOST_WORKERS + 1:
        return
    rows: list[tuple[int, list[int]]] = []
    for line, words in table.rows:
        cells = [worker_number(word) for word in words if word and word not in MISSING]
        numbers = [number for number in cells if number is not None]
        if len(set(numbers)) < len(cells):  # something else than a worker, or one of them twice
            return
        rows.append((line, numbers))
    options = [(rows, table.n, 0)]
    if len(rows) > 2 and len(rows[0][1]) == 1 and table.n is None:  # the first line may be the number of workers
        options.insert(0, (rows[1:], rows[0][1][0], rows[0][0]))
    for body, count, header_line in options:
        # An empty line is either ignored, or stands for a worker without neighbours.
        placements = [list(range(len(body)))] * (count in (None, len(body)))
        starts = (header_line + 1, body[0][0]) if header_line else (body[0][0], 1)
        placements += [[line - start for line, _ in body] for start in starts]
        for workers, base in product(placements, (0, 1)):
            if count is None or workers[-1] < count <= 2 * len(body):
                yield {i: [j - base for j in row] for i, (_, row) in zip(workers, body, strict=True)}, count
