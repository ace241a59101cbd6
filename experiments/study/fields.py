"""The fields of a run's recorded configuration: which exist, and which belong to the method or to its condition."""

from collections.abc import Collection, Mapping
from difflib import get_close_matches
from typing import Any

from aldsgd.support.errors import ConfigError
from baselines.discovery import METHODS, method_fields, options_of
from experiments.running.configuration import NAMES

Record = Mapping[str, Any]
#: What describes a row of a table, beside the fields of its runs.
ROW_FIELDS = ("label", "comparison", "variant", "family")
STANDARD_FIELDS = frozenset({*ROW_FIELDS, *NAMES, "method_source", "model_source", "data_source"})
STANDARD_FIELDS |= options_of(METHODS.of_paper)


def check_field(name: str, records: Collection[Record]) -> None:
    """Raise ConfigError if ``name`` is neither a standard field nor an option of the methods in these records."""
    if name in STANDARD_FIELDS or not records or any(name in record for record in records):
        return
    known = STANDARD_FIELDS.union(*records, options_of(METHODS), *map(method_fields, records))
    if name not in known:
        similar = get_close_matches(name, known, 1)
        raise ConfigError(f"runs have no field {name!r}" + (f"; did you mean {similar[0]!r}?" if similar else ""))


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
