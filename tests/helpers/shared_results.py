"""Record a finished run in a results folder that several jobs share."""

import json

from aldsgd.records.store import RunStore
from tests.helpers.stored_runs import record


def finish(root, config, data="a" * 16, **extra):
    """Record a run whose data has this hash."""
    store = RunStore(root)
    if store.load(config) is None:
        record(store, config)
        path = store.folder / f"{store.stem(config)}.json"
        stored = json.loads(path.read_text())
        path.write_text(json.dumps(stored | {"extra": {"content": {"data": data}, **extra}}))
    return store.load(config)
