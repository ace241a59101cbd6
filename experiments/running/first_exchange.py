"""Stored runs whose first outer step was charged for a model that nobody needed.

DiLoCo, SlowMo, Streaming DiLoCo and SparseLoCo average their starting models once, so that workers that start apart
have the same Z. Releases up to 0.5.0 did so also when all workers started from one model. That changed no model beyond
rounding, but it was counted in bytes, rounds and modelled time. These columns are not measurements: they follow from
the configuration. So they can be corrected without training again.
"""

import hashlib
from collections.abc import Sequence
from dataclasses import replace

from aldsgd.graphs.links import Link
from aldsgd.method.algorithm import set_same_start
from aldsgd.method.step import Meter
from aldsgd.records.runs import Run
from aldsgd.support.errors import ConfigError
from experiments.running.configuration import from_record

OUTER_METHODS = ("diloco", "slowmo", "streaming_diloco", "sparseloco")
#: The columns that hold the cost of communication.
COLUMNS = ("logical_bytes", "rounds", "modelled_communication_s")
NOTE = "the first outer step is no longer charged for averaging starting models that are equal"

#: The values of COLUMNS.
Cost = tuple[int, int, float]


def has_outer_step_from_one_model(run: Run) -> bool:
    """Return whether a run is of the kind that was charged too much."""
    return run.config["method"] in OUTER_METHODS and run.config.get("start", "different") != "different"


def costs_after(run: Run, steps: Sequence[int], *, same_start: bool) -> list[Cost]:
    """Count what a run's method has sent after each of these numbers of steps, which ascend."""
    from aldsgd.method.iteration import widths  # only now, since tables load no torch

    extra, config = run.meta["extra"], run.config
    method = from_record(config).algorithm(extra["steps_per_epoch"])
    set_same_start(method, same_start)
    itemsize = 8 if config["precision"] == "float64" else 4
    rows = {name: (width, itemsize) for name, width in widths(method, extra["parameters"]).items()}
    meter, costs = Meter(rows, method.n, Link(config["latency"], config["bandwidth"])), []
    for first, end in zip((0, *steps), steps, strict=False):
        for t in range(first, end):
            meter.count(method.step(t))
        costs.append((meter.bytes, meter.rounds, meter.modelled))
    return costs


def overcharged(run: Run) -> bool:
    """Return whether a run's recorded cost includes the needless exchange, and nothing else depends on it."""
    if not has_outer_step_from_one_model(run) or run.config.get("virtual") or run.config.get("fault"):
        return False
    try:
        [charged], [needed] = (costs_after(run, [int(run.final["step"])], same_start=same) for same in (False, True))
    except ConfigError:  # the file of its graph is gone
        return False
    # SparseLoCo's bytes depend on the shapes of the model, which a record lacks; its extra round tells instead.
    column = COLUMNS.index("rounds" if charged[1] != needed[1] else "logical_bytes")
    return bool(run.final[COLUMNS[column]] == charged[column] != needed[column])


def recounted(run: Run) -> Run:
    """Return an ``overcharged`` run without that charge. All other cells stay as they were written."""
    header, *rows = (line.split(",") for line in run.text.splitlines())
    network_rows = [row for row in rows if not row[header.index("worker")]]
    steps = [int(row[header.index("step")]) for row in network_rows]
    charged, needed = (costs_after(run, steps, same_start=same) for same in (False, True))
    for row, old_costs, new_costs in zip(network_rows, charged, needed, strict=True):
        for name, old, new in zip(COLUMNS, old_costs, new_costs, strict=True):
            place = header.index(name)
            recorded = type(old)(row[place])
            row[place] = repr(new if recorded == old else recorded - (old - new))
    text = "".join(",".join(row) + "\n" for row in (header, *rows))
    meta = run.meta | {
        "extra": run.meta["extra"] | {"recounted": NOTE},
        "csv_sha256": hashlib.sha256(text.encode()).hexdigest(),
    }
    return replace(run, meta=meta, text=text)
