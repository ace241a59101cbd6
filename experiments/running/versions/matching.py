"""Decide which stored runs are runs of the user's code as it is now, be that an edit or a ``module:NAME``.

A key has one hash for each piece of the user's code. It is made of the code's syntax, its environment variables,
its beginning in a fixed setting (``beginnings.py``) and the files that it reads for that: the same in every folder.

A record also lists its *inputs*: the beginning in the run's own setting, and all files that the run has read. A stored
run is reused only while those are unchanged. If they alone have changed, the new runs get a further hash.

A command that only shows results runs none of the code, and so compares only its syntax, variables and files.
"""

from collections.abc import Iterable, Mapping, Sequence
from contextlib import closing, suppress
from dataclasses import dataclass, field
from typing import Any, NamedTuple

from aldsgd.records.inputs import MODULES, OUTPUT, VALUES, Inputs, is_file, is_same, without_folder
from aldsgd.records.keys import file_name_only
from aldsgd.records.runs import Run
from aldsgd.support.as_python import digest
from aldsgd.support.garbage import importing_torch
from aldsgd.tracking import opened_files
from experiments.running.configuration import RunConfig
from experiments.running.options import Execution
from experiments.running.record import named_code
from experiments.running.versions.edits import methods_in, parts_decided_by
from experiments.running.versions.users_code import DATA_FIELDS, Code, code_of, code_of_edits, file_options, use_of

#: The fields of a configuration on which each part of a beginning depends.
_FIELDS = {"data": DATA_FIELDS, "model": (*DATA_FIELDS, "model")} | dict.fromkeys(
    ("method", "later_steps", "training"),
    ("method", "options", "workers", "graph", "graphs", "graph_order", "disconnected", "start"),
)


class Probe(NamedTuple):
    """One part of a beginning, such as "model" for ``of_model``, in a configuration that has only the fields for it."""

    part: str
    config: RunConfig

    @classmethod
    def of(cls, part: str, config: RunConfig) -> "Probe":
        return cls(part, RunConfig(**{name: getattr(config, name) for name in _FIELDS[part]}))

    @property
    def name(self) -> str:
        """Its name among the inputs of a record."""
        config = self.config
        fields = {name: file_name_only(str(getattr(config, name))) for name in _FIELDS[self.part]}
        if "options" in fields:
            fields["options"] = repr([sorted(options.items()) for options in config.options_by_part()])
        return f"({self.part} {digest(repr(fields))[:8]})"

    def run(self, execution: Execution) -> list[Any] | None:
        """Return what the code produces, or None if the data for it is not here."""
        with importing_torch():
            from experiments.running.versions import beginnings
        reads_data = self.part == "model" or self.part == "data" and not named_code(vars(self.config))
        if reads_data and not beginnings.has_samples(self.config, execution):
            return None
        with suppress(Exception):
            return list(getattr(beginnings, f"of_{self.part}")(self.config, execution))
        return ["fails"]  # no stored run began like this, and the run that is then trained reports the cause


class Stored(NamedTuple):
    """What a finished or an interrupted run says about its code. Its edit may have the same patch as the present."""

    inputs: Inputs
    run: Run | None = None
    has_same_patch: bool = False


@dataclass
class Version:
    """One piece of the user's code during one command.

    Attributes:
        use: Its ``use_of``, which begins with its kind: "method", "model", "data" or "edits".
        fixed: The parts of its beginning that go into the key.
        expected: The files of the runs that already have ``key_hash``.
        probes: The parts of the beginnings of the command's runs, by their names.
        produced: The results of those that were run.
        early_paths: The files that they have read.
    """

    use: tuple
    code: Code
    fixed: Sequence[Probe]
    expected: dict[str, Any] = field(default_factory=dict)
    probes: dict[str, Probe] = field(default_factory=dict)
    produced: dict[str, list[Any] | None] = field(default_factory=dict)
    early_paths: set[str] = field(default_factory=set)
    _first_files: dict[str, str] = field(default_factory=dict)
    _first_hash: str | None = None

    def __post_init__(self) -> None:
        # The hash of its samples shows all that a data function has read, wherever the files lie on this machine.
        self.source = {MODULES: self.code.modules_hash, VALUES: "" if self.kind == "data" else self.code.values.hash()}

    @property
    def kind(self) -> str:
        return str(self.use[0])

    @property
    def key_hash(self) -> str:
        """The hash that this process puts into keys."""
        return self.code.key_hash(self.use)

    @key_hash.setter
    def key_hash(self, value: str) -> None:
        self.code.key_hashes[self.use] = value

    def probes_of(self, config: RunConfig) -> dict[str, Probe]:
        """Return the parts of a run's beginning that this code decides, and note them for ``match``."""
        parts = parts_decided_by(config.edited_files) if self.kind == "edits" else [self.kind]
        own = (Probe.of(part, config) for part in parts)
        probes = {probe.name: probe for probe in (*self.fixed, *own)} if self.code.modules else {}
        self.probes |= probes
        return probes

    def present_value(self, name: str, execution: Execution | None) -> Any:
        """Return an input as it is now, or None if this command cannot know. Without an execution, no code runs."""
        if name in self.source:
            return self.source[name]
        if is_file(name):
            return self.code.present_hash(name)
        if self.produced.get(name) is None and name in self.probes and execution is not None:
            with closing(opened_files.OpenedFiles().listen()) as opened:
                self.produced[name] = self.probes[name].run(execution)
            self.early_paths |= {each.path for each in opened.first.values()}
        return self.produced.get(name)

    def changed(self, inputs: Inputs, execution: Execution | None) -> list[str]:
        """Return the names of the inputs that are different now."""
        now = {name: self.present_value(name, execution) for name in inputs if inputs[name] != OUTPUT}
        return [name for name, value in now.items() if value is not None and not is_same(value, inputs[name])]

    def first_hash(self, execution: Execution | None) -> str:
        """Return the hash that the code gets in an empty folder."""
        if self._first_hash is None and execution is not None and self.code.modules:
            beginning = [self.present_value(probe.name, execution) for probe in self.fixed]
            if None not in beginning:
                early = self.code.early_files(self.early_paths)
                self._first_files = {name: each for name, each in early.items() if each != OUTPUT}
                files = sorted(filter(None, [*self._first_files.values(), self.source[VALUES]]))
                self._first_hash = digest(repr([self.code.modules_hash, _rounded(beginning), files]))
        return self._first_hash or self.code.modules_hash

    def candidates(self, stored: Mapping[str, Sequence[Stored]], execution: Execution | None) -> list[str]:
        """Return the hashes of the stored runs that the code may have made as it is now."""
        names = {name for runs in stored.values() for each in runs for name in each.inputs} | self.code.files().keys()
        # A record from an archive names no folders.
        known_names = {without_folder(name): name for name in names if without_folder(name) != name}

        def fits(key_hash: str, each: Stored) -> bool:
            inputs = {VALUES: ""} | {known_names.get(name, name): value for name, value in each.inputs.items()}
            has_same_syntax = inputs.pop(MODULES, None) == self.code.modules_hash
            has_same_source = has_same_syntax or each.has_same_patch or key_hash in self.code.earlier_hashes
            # The code may now choose another file. Records of version 0.9 have no beginning, and list fewer files.
            has_new_file = inputs.keys() & self.probes.keys() and self._first_files.keys() - inputs.keys()
            return has_same_source and not has_new_file and not self.changed(inputs, execution)

        return [
            key_hash
            for key_hash, runs in stored.items()
            if all(fits(key_hash, each) for each in runs) and self._fits_earlier_records(runs, execution)
        ]

    def _fits_earlier_records(self, runs: Sequence[Stored], execution: Execution | None) -> bool:
        earlier = [each.run for each in runs if each.run and not any(name in self.probes for name in each.inputs)]
        if self.kind == "edits":  # a record may come from anybody, so the module that it names must not be imported
            earlier = [run for run in earlier if "method" not in named_code(run.config)]
        if execution is None or not earlier or self.kind == "data":  # the runner compares the hash of the samples
            return True
        if (run := earlier[0]).key not in self.produced:
            from experiments.running.versions.beginnings import fits_earlier_record

            self.produced[run.key] = [fits_earlier_record(run, self.kind, execution)]
        return self.produced[run.key] == [True]

    def match(self, stored: Mapping[str, Sequence[Stored]], execution: Execution | None, preferred: str = "") -> None:
        """Choose ``key_hash``, given the stored runs with each hash."""
        self.key_hash, self.expected = self.first_hash(execution), {}
        if fitting := self.candidates(stored, execution):
            self.key_hash = next((each for each in (self.key_hash, preferred) if each in fitting), min(fitting))
            recorded = {name: value for each in stored[self.key_hash] for name, value in each.inputs.items()}
            hidden = self.changed(recorded, None)  # the names from an archive, which lead to no file
            self.expected = {name: value for name, value in recorded.items() if is_file(name) and name not in hidden}
            return
        while self.key_hash in stored:
            names = sorted({name for each in stored[self.key_hash] for name in self.changed(each.inputs, execution)})
            values = [_rounded(self.present_value(name, execution), 6) for name in names]
            self.key_hash = digest(repr([self.key_hash, *values]))

    def inputs(self, config: RunConfig, execution: Execution) -> dict[str, Any]:
        """Return the inputs of a run so far."""
        beginning = {name: self.present_value(name, execution) for name in self.probes_of(config)}
        # One module may hold a model and a method. What the model reads for its beginning is in the model's hash.
        of_others = {path for kind in kinds_of(config) for path in version_of(kind, config).early_paths}
        files = self.code.files(without=of_others - self.early_paths)
        self.expected |= files
        files |= {name: each for name, each in self.code.early_files(self.early_paths).items() if each == OUTPUT}
        return {name: each for name, each in (self.source | files | beginning).items() if each}


def _rounded(value: Any, digits: int = 3) -> Any:
    if isinstance(value, list):
        return [_rounded(each, digits) for each in value]
    return round(value, digits) + 0.0 if isinstance(value, float) else value


#: The code, its use and the number of the command -> the version.
_VERSIONS: dict[tuple[Code, tuple, int], Version] = {}


def version_of(kind: str, config: RunConfig) -> Version:
    """Return the version of a run's custom "method", "model" or "data", or of its "edits".

    Raises:
        ConfigError: The code cannot be loaded.
    """
    code = code_of_edits(config.edited_files) if kind == "edits" else code_of(named_code(vars(config))[kind])
    use = use_of(kind, vars(config))
    if (subject := (code, use, opened_files.command_number())) not in _VERSIONS:
        _VERSIONS[subject] = Version(use, code, _fixed_probes(kind, config))
    return _VERSIONS[subject]


def _fixed_probes(kind: str, config: RunConfig) -> list[Probe]:
    """Return what goes into the key. Only options that name files count, so that a sweep of others has one hash."""
    if kind == "edits":
        methods = [RunConfig(method=name) for name in methods_in(config.edited_files) or ["dpsgd"]]
        of_methods = (Probe.of(part, each) for each in methods for part in ("method", "later_steps"))
        on_digits = (Probe.of(part, RunConfig()) for part in parts_decided_by(config.edited_files) if part != "method")
        return [*on_digits, Probe.of("training", methods[0]), *of_methods]
    if kind == "method":
        plain = RunConfig(method=config.method, options=dict(file_options(config.options)))
        return [Probe.of(part, plain) for part in ("method", "later_steps")]
    return [Probe.of(kind, config)]


def kinds_of(config: RunConfig) -> Iterable[str]:
    """Return the kinds of the user's code in a run."""
    return [*named_code(vars(config)), *(["edits"] if config.edited_files else [])]
