"""The words of a caption for how the data is split, and for what else a difference between runs includes."""

from collections.abc import Iterable, Mapping
from typing import Any

from aldsgd.records.runs import Run
from aldsgd.tables.words import describe_split, graph_name, listed
from experiments.running.arithmetic import differences

#: Where the size of that rounding is measured: the table ``engine_accuracy``.
KNOWN_ROUNDING = (
    "Rounding alone can move a worker's accuracy in one run by more than a point; docs/running.md has the measurement."
)


def describe_conditions(records: Iterable[Mapping[str, Any]]) -> str:
    """Return the split, and the graph and the learning rate if the runs share them. Labels name those that differ."""
    records = list(records)
    graphs = {graph_name(str(record["graph"])) for record in records if record.get("graph")}
    rates = {f"learning rate {rate}" if isinstance(rate := each.get("lr"), int | float) else "" for each in records}
    return ", ".join(filter(None, [describe_split(records), *(one.pop() for one in (graphs, rates) if len(one) == 1)]))


def rounding_note(pairs: Iterable[tuple[Run, Run]], subject: str = "differences") -> str:
    """Return the sentences for paired differences that are not due to their cause alone, or nothing if they are."""
    if not (causes := differences(pairs)):
        return ""
    return f"The {subject} include rounding, since the paired runs differ in the {listed(causes)}. {KNOWN_ROUNDING}"
