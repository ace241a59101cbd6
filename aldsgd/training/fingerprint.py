"""Know a run from Python by all that its method, model, loss and settings can reach, which no field can name."""

import uuid
from collections.abc import Mapping
from typing import Any

from aldsgd.method.algorithm import Algorithm
from aldsgd.support.as_python import digest
from aldsgd.tracking import source
from aldsgd.tracking.certified import METHOD_FILES, concerns_dataset, edited_paths, edits
from aldsgd.tracking.environment import conceal
from aldsgd.tracking.opened_files import OpenedFiles, hash_of_file, stamp
from aldsgd.tracking.values import DEVICE, Values, describe_code
from aldsgd.training.settings import Settings

#: The hashes of some functions -> the paths of their logs. A later run may leave one as it is, such as a full cache.
_logs: dict[frozenset[str], set[str]] = {}


class Reach:
    """What one part of a run can reach, and the files that its code reads until ``finish``.

    It is described at once, since a program may change it for the next run before it saves this one.

    Attributes:
        given: The description of its code, constants and inputs, by their paths.
        derived: What follows from these and from a seed among them: a method's attributes, and what it is seen to do.
        files: The hash of each file that it names or has read.
        unknown: What cannot be described. Such a part equals no other.
    """

    def __init__(self, *objects: object) -> None:
        self.objects, self._token = objects, uuid.uuid4().hex
        self._first = self._started = Values(objects)
        self._opened = OpenedFiles().listen() if self._first.codes else OpenedFiles()
        self._describe(set())

    @property
    def is_built_in(self) -> bool:
        return self._first.is_built_in and self._started.is_built_in

    def start(self) -> None:
        """Describe it again when training starts. The program may have changed it since the model was built."""
        self._started = Values(self.objects)
        if self._started.codes:
            self._opened.listen()

    def finish(self, *, changes_are_logs: bool = False, behaviour: object = None) -> "Reach":
        """Leave out the logs, which are the containers that have grown.

        Args:
            changes_are_logs: Whether it is known that nothing which the run has changed affects the next run.
            behaviour: Numbers that show what the part does, and so what it has read unnoticed.
        """
        self._opened.close()
        first, last = self._first, Values(self.objects)
        before, after = (each.given | each.derived for each in (self._started, last))
        logs = _logs.setdefault(frozenset(map(describe_code, first.codes)), set())
        logs |= {path for path, size in last.sizes.items() if size > first.sizes.get(path, size)}
        changes_are_logs &= all(size <= last.sizes.get(path, 0) for path, size in first.sizes.items())  # no queue
        logs |= {path for path in after if path not in before or changes_are_logs and after[path] != before[path]}
        self._describe(logs)
        if repr(DEVICE) not in self.given.values():  # otherwise the rehearsal, which is on the CPU, may have failed
            self.derived["/behaviour"] = repr(behaviour)
        return self

    def _describe(self, logs: set[str]) -> None:
        def is_log(path: str) -> bool:
            return path in logs or bool(path) and is_log(path.rpartition("/")[0])

        def joined(first: dict[str, str], started: dict[str, str]) -> dict[str, str]:
            changed = {f"{path}/then": text for path, text in started.items() if text != first.get(path)}
            return {path: text for path, text in (first | changed).items() if not (logs and is_log(path))}

        first, started = self._first, self._started
        named = dict(filter(lambda file: not is_log(file[0]), started.files.items())).values()
        opened, written = self._opened.by({*first.codes, *started.codes}.__contains__)
        # Only the first run of a program reads the modules that it imports.
        modules = {module.__file__ for module in source.loaded_modules({each.path for each in opened}).values()}
        self.files = {file: hashed for file, hashed in named if file not in written}
        for read in (each for each in sorted(opened) if not each.is_write and each.path not in modules):
            self.files[read.path] = hash_of_file(read.path) if read.stamp == stamp(read.path) else repr(read.stamp)
        self.unknown = [*joined(first.unknown, started.unknown).values()]
        self.given, self.derived = joined(first.given, started.given), joined(first.derived, started.derived)
        self.given |= {"/files": repr([*self.files.values()]), "/unknown": self._token if self.unknown else ""}

    def exact(self) -> str:
        """Return the hash of all of it."""
        return _conceal(self.given, self.derived)

    def _places_of(self, seed: int) -> dict[str, str]:
        """Return the paths of the variables, arguments and attributes that equal a seed, by their hashes."""
        return {digest(path)[:8]: path for path, text in self.given.items() if text == str(seed) and path[-1] == "'"}

    def without_seed(self, seed: int) -> str:
        """Return a hash in which each constant that equals the run's seed stands for any seed."""
        places = self._places_of(seed).values()
        return _conceal(self.given | dict.fromkeys(places, "the seed")) if places else self.exact()

    def describe(self, seed: int) -> dict[str, Any]:
        """Return what a record keeps, so that ``is_other_seed`` can compare a later run with it."""
        places = [*self._places_of(seed)]
        return {"exact": self.exact()} | ({"places": places, "given": _conceal(self.given)} if places else {})

    def is_other_seed(self, stored: Mapping[str, Any], seed: int, stored_seed: int) -> bool:
        """Return whether it differs from a stored part at most in constants that equal the seed of each run.

        One run alone cannot tell its seed from a constant that has the same value by chance, but two runs can.
        """
        places = [path for place, path in self._places_of(seed).items() if place in stored.get("places", ())]
        if places and seed != stored_seed:
            return bool(_conceal(self.given | dict.fromkeys(places, str(stored_seed))) == stored["given"])
        return bool(self.exact() == stored.get("exact"))


def _conceal(*descriptions: Mapping[str, str]) -> str:
    return conceal(digest(repr(descriptions)))


def method_reach(method: Algorithm) -> Reach:
    """Return the reach of a method, with the edited modules that every run uses."""
    return Reach(method, *source.loaded_modules(edited_paths(without=METHOD_FILES)).values())


def reaches_of(method: Algorithm, build: object, loss: object, settings: Settings) -> dict[str, Reach]:
    """Return the parts of a run by name: its method and model, and the loss and settings that are functions."""
    others = {"loss": loss, "optimizer": settings.optimizer, "schedule": settings.schedule}
    own = {name: Reach(value) for name, value in others.items() if callable(value)}
    return {"model": Reach(build), "method": method_reach(method)} | own


def edits_of(dataset: str) -> list[str]:
    """Return the edits of this project that matter for every method. That of a method's file is in its reach."""
    return [edit for edit in edits() if concerns_dataset(edit, dataset) and not edit.startswith(METHOD_FILES)]
