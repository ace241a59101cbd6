"""The fields of a run's recorded configuration: which belong to the method or to its condition."""

from collections.abc import Mapping
from typing import Any

from baselines.discovery import method_fields
from experiments.running.configuration import NAMES

Record = Mapping[str, Any]


def own_fields(record: Record) -> set[str]:
    """Return the fields that belong to a run's method. Of a custom method, that is every field that is not standard."""
    fields = method_fields(record)
    if ":" in str(record.get("method")):
        fields |= {name for name in record if name not in NAMES and not name.endswith(("_content", "_source"))}
    return fields


def agree(one: Record, other: Record) -> bool:
    """Return whether two runs differ only in their seeds and methods. A method without a graph agrees with any."""
    differing = {name for name in {*one, *other} if one.get(name) != other.get(name)} - {"seed"}
    if not (one.get("graph") and other.get("graph")):
        differing = {name for name in differing if not name.startswith("graph")}
    return differing <= own_fields(one) | own_fields(other)


def condition_of(record: Record, representatives: list[Record]) -> int:
    """Return the index of the first representative that agrees with a record, which is appended if there is none."""
    for index, other in enumerate(representatives):
        if agree(record, other):
            if not other.get("graph"):
                representatives[index] = record
            return index
    representatives.append(record)
    return len(representatives) - 1
