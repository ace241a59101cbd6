"""What sites that keep their data agree on before they train one model."""

import json
from dataclasses import asdict, replace
from typing import Any

from aldsgd.files.cells import same
from aldsgd.network.world import World


def one_table(world: World, table: Any) -> Any:
    """Return the first site's ``table``, extended by the categories of all sites.

    Each site passes its own ``data.table`` from ``load``. The other sites send only their categories and column names.
    """
    own = {column.name: column.values for column in table.columns if column.kind == "text"}
    told = world.everyone(own)
    first = type(table).restored(json.loads(world.first(lambda: json.dumps(asdict(table)))))
    columns = []
    for column in first.columns:
        known = {*map(same, column.values)}
        new = {same(value): value for each in told for value in each.get(column.name, ()) if same(value) not in known}
        if column.kind == "text" and not column.rest:  # where the rarest share an input, these are among them
            values, rows = (*column.values, *new.values()), len(new)
            column = replace(column, values=values, mean=column.mean + (0.0,) * rows, std=column.std + (1.0,) * rows)
        columns.append(column)
    return replace(first, columns=tuple(columns))
