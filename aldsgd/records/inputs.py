"""The *inputs* in a record: what the user's code of that run has read, and how it began."""

from collections.abc import Iterable, Mapping
from pathlib import PurePosixPath
from typing import Any

from aldsgd.records.keys import key
from aldsgd.records.runs import Run
from aldsgd.support.as_python import digest

#: The name of a file -> its hash. A name in parentheses is no file, and has hashes or rounded numbers.
Inputs = Mapping[str, Any]
#: Stands for the syntax of all modules of the code.
MODULES = "(modules)"
#: Stands for the environment variables that the code reads, and the constants that a program has changed.
VALUES = "(values)"
#: In place of the hash of a file that the code has written itself.
OUTPUT = "output"
#: Processors and versions of torch differ by less than this in the numbers of a beginning.
TOLERANCE = 1e-4


def is_file(name: str) -> bool:
    return not (name.startswith("(") and name.endswith(")"))


def is_same(one: Any, other: Any) -> bool:
    if isinstance(one, list) and isinstance(other, list):
        return len(one) == len(other) and all(map(is_same, one, other))
    if isinstance(one, float) and isinstance(other, float):
        return abs(one - other) <= TOLERANCE
    return bool(one == other)


def recorded_inputs(run: Run) -> dict[str, Inputs]:
    """Return the inputs of a run's "method", "model", "data" and "edits", as far as it has any."""
    inputs = run.meta.get("extra", {}).get("inputs")
    return {kind: each for kind, each in inputs.items() if isinstance(each, dict)} if isinstance(inputs, dict) else {}


def version_field(kind: str) -> str:
    """Return the field of a configuration that has the hash of this kind of code."""
    return kind if kind == "edits" else f"{kind}_source"


def without_folder(name: str) -> str:
    """Return the name of an input for an archive. A hash in place of its folders still distinguishes it."""
    path = PurePosixPath(name)
    return name if len(path.parts) == 1 else f"{digest(str(path.parent))[:8]}:{path.name}"


def first_conflict(ours: Iterable[Run], theirs: Iterable[Run]) -> tuple[Run, Run, str] | None:
    """Return two runs with the same hash of their code in their keys, and an input in which they differ."""

    def entries(runs: Iterable[Run]) -> dict[tuple[str, str, str], tuple[Any, Run]]:
        return {
            (kind, str(run.config.get(version_field(kind))), without_folder(name)): (value, run)
            for run in runs
            for kind, inputs in recorded_inputs(run).items()
            for name, value in inputs.items()
            if value != OUTPUT and name != MODULES  # an edit keeps its hash when an upgrade changes the rest of a file
        }

    here, there = entries(ours), entries(theirs)
    differing = (place for place in sorted(here.keys() & there.keys()) if not is_same(here[place][0], there[place][0]))
    return next(((here[place][1], there[place][1], place[2]) for place in differing), None)


def first_split(ours: Iterable[Run], theirs: Iterable[Run]) -> tuple[Run, Run] | None:
    """Return two runs with the same settings and the same inputs, whose keys have different hashes of their code."""

    def by_settings(runs: Iterable[Run]) -> dict[str, dict[str, Run]]:
        found: dict[str, dict[str, Run]] = {}
        for run in runs:
            if hashes := {version_field(kind): None for kind in recorded_inputs(run)}:
                config = run.config | {"seed": None}
                found.setdefault(key(config | hashes), {})[key(config)] = run
        return found

    def listed(run: Run) -> list[Any]:
        inputs = recorded_inputs(run).items()
        named = {f"{kind} {without_folder(name)}": value for kind, each in inputs for name, value in each.items()}
        return [[name, named[name]] for name in sorted(named) if named[name] != OUTPUT]

    here, there = by_settings(ours), by_settings(theirs)
    for settings in sorted(here.keys() & there.keys()):
        for new in sorted(there[settings].keys() - here[settings].keys()):
            for run in here[settings].values():
                if is_same(listed(run), listed(there[settings][new])):
                    return run, there[settings][new]
    return None
