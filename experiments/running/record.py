"""The record of a run's configuration, whose hash is the run's key. Loads no torch.

One rule decides what a record holds: a field or an option is recorded if it has an effect and differs from its default.
A new field or option therefore leaves all existing keys as they are. The exceptions are the names in the tables below,
which describe the keys of stored runs. Never add a name to these tables, or remove one.
"""

import hashlib
import os
from collections.abc import Mapping
from dataclasses import Field, fields, replace
from functools import cache, lru_cache
from pathlib import Path
from typing import Any

from aldsgd.data.catalogue import DATASETS
from aldsgd.files.data_names import files_hash, own_data, table_parts
from aldsgd.graphs import Topology, parse
from aldsgd.method.catalogue import Method, Options
from aldsgd.records.keys import key
from aldsgd.records.runs import Run
from aldsgd.support.as_python import digest
from aldsgd.support.errors import ConfigError
from aldsgd.support.paths import PATH_PREFIXES, user_path
from baselines.discovery import METHODS

#: The fields that every record holds.
FIXED_FIELDS = frozenset(
    "epochs batch lr weight_decay lr_drops seed start split dirichlet_alpha min_shard augment batchnorm bn_images "
    "eval_every precision compute_seconds dataset model train_images test_images workers graph graphs graph_order "
    "disconnected method latency bandwidth".split()
)
#: The options that every record holds, as None if its method lacks them.
COMMON_OPTIONS = ("core", "budget", "weights", "c1", "c2", "p1", "p2", "order", "force_scale", "period", "candidates")
#: The datasets whose names alone stand in a record. That of a later one also has the hash of its statistics.
FIXED_DATASETS = ("digits", "mnist", "svhn", "fashionmnist", "cifar10", "cifar100", "tinyshakespeare")
#: A built-in method -> the options that its records hold whenever they have an effect.
FIXED_OPTIONS = {
    "acid": "eta_h alpha_tilde",
    "adpsgd": "",
    "adsgd": "core",
    "aldsgd": "core c1 c2 p1 p2 order force_scale period candidates sharpness shared",
    "allreduce": "",
    "async_aldsgd": "core c1 c2 p1 p2 age age_limit",
    "async_eamsgd": "beta tau delta",
    "async_easgd": "beta tau",
    "async_lsgd": "tau pull prox",
    "async_server": "",
    "beer": "weights core compressor share bits gamma",
    "choco": "weights core compressor share bits gamma",
    "d2": "weights",
    "decentlam": "weights beta",
    "demo": "top_k beta",
    "demuon": "weights beta",
    "dfedsam": "weights rho tau gossips",
    "diloco": "inner tau nu mu",
    "downpour": "tau",
    "dppf": "pull push tau",
    "dpsgd": "weights",
    "dpsgd_cwa": "weights",
    "dpsgd_released": "",
    "dsgd_ac": "weights start_epoch power",
    "eamsgd": "beta tau delta",
    "easgd": "beta tau",
    "edm": "weights beta",
    "epidemic": "peers form",
    "fading_leaders": "core timing c1 c2 p1 p2 order force_scale period candidates judge sharpness shared",
    "gasloc": "weights tau nu mu",
    "gt": "weights form",
    "kgt": "weights tau nu",
    "lgd": "strength tau",
    "lgrawa": "tau pull prox norms",
    "local_sgd": "inner post_epoch late merge tau",
    "lsgd": "slow_workers groups tau tau_local pull_local pull prox_local prox",
    "lsgd_plus": "tau pull lead prox score",
    "lsgd_released": "slow_workers groups tau tau_local pull_local pull prox_local prox",
    "matcha": "budget",
    "mgrawa": "tau pull prox norms",
    "motef": "weights core compressor share bits gamma beta",
    "mt": "weights beta",
    "noloco": "tau nu mu",
    "qg": "weights beta form",
    "relaysgd": "",
    "sgp": "",
    "single": "",
    "slowmo": "inner tau nu mu",
    "sparseloco": "inner share bits tau nu beta",
    "streaming_diloco": "inner nu mu tau fragments delay keep",
    "swift": "core",
    "teleportation": "weights active active_graph",
    "wasgd": "beta tau",
    "wasgd_plus": "beta tau sharpness",
}


def recorded_options(entry: Method, chosen: Options) -> dict[str, Any]:
    """Return those of a method's options that its record holds."""
    omitted = _omitted_defaults(entry.name, entry.options)  # type: ignore[arg-type]
    return {name: value for name, value in chosen.used().items() if name not in omitted or value != omitted[name]}


@cache
def _omitted_defaults(method: str, options: type[Options]) -> dict[str, Any]:
    """Return the options that a method's record leaves out at their defaults, with these defaults.

    A user's method records its own options always, and those that it inherits as the built-in methods do.
    """
    if method in FIXED_OPTIONS and METHODS[method].options is options:
        return {each.name: each.default for each in fields(options) if each.name not in FIXED_OPTIONS[method].split()}

    def is_omitted(option: Field) -> bool:
        owners = [
            name
            for name in FIXED_OPTIONS.keys() & METHODS.keys()
            if _declaration(option) in map(_declaration, fields(METHODS[name].options))
        ]
        return bool(owners) and not any(option.name in FIXED_OPTIONS[name].split() for name in owners)

    return {each.name: each.default for each in fields(options) if is_omitted(each)}


def _declaration(option: Field) -> tuple[str, str, str]:
    """Return what an inherited option has in common with the original."""
    return option.name, option.metadata.get("help", ""), repr(option.default)


@cache
def field_defaults(kind: type) -> dict[str, Any]:
    """Return the default of each field of a configuration that can be part of its record."""
    return {
        each.name: each.default for each in fields(kind) if each.name not in ("options", "stored_edits", "full_paths")
    }


class Recordable:
    """The base class that gives ``RunConfig`` its record and its key."""

    dataset: str
    workers: int
    graph: str
    method: str
    init: str | None
    times: str
    virtual: bool
    options: Mapping[str, Any]
    edits: tuple[str, ...]
    stored_edits: tuple[str, ...]
    full_paths: bool
    # Properties of RunConfig.
    parts: Any
    unused: Any
    names: Any
    uses_graph: Any
    in_virtual_time: Any

    @property
    def key(self) -> str:
        """The name under which a results folder stores the run."""
        return key(self.record())

    def record(self) -> dict[str, Any]:
        """Return the configuration as a flat dictionary that JSON can hold. Equal runs have equal records.

        Raises:
            ConfigError: A file or a module that the configuration names cannot be read.
        """
        if "held_record" in vars(self):
            return dict(vars(self)["held_record"])
        defaults, unused = field_defaults(type(self)), self.unused  # type: ignore[arg-type]
        values = {name: default if name in unused else getattr(self, name) for name, default in defaults.items()}
        record = {name: value for name, value in values.items() if name in FIXED_FIELDS or value != defaults[name]}
        record |= dict.fromkeys(COMMON_OPTIONS)
        for options in self.options_by_part():
            record |= options
        if not self.uses_graph:
            record["graph"] = None
        if record.pop("edits", None) and (edits := self._relevant_edits()):
            record["edits"] = self.stored_edits or edits
        if not self.full_paths:
            record |= {name: short for name, short in self.paths_as_names().items() if record.get(name)}
        record |= self.contents()
        if self.is_held:  # it cannot change any more, and planning thousands of runs asks for it again and again
            vars(self)["held_record"] = dict(record)
        return record

    def options_by_part(self) -> list[dict[str, Any]]:
        """Return the recorded options of the method and of each one that it wraps, with the values that they have."""
        recorded = [recorded_options(entry, chosen) for entry, chosen in self.real_parts]
        if self.parts[0][0].inherited:
            from experiments.running.inherited_options import further_record

            recorded[0] |= further_record(self)
        return recorded

    @property
    def real_parts(self) -> list[tuple[Method, Options]]:
        """``parts``, with the values that a user's class gives to the options that it inherits."""
        (entry, chosen), *wrapped = self.parts
        if entry.inherited:
            from experiments.running.inherited_options import inherited_values

            chosen = replace(chosen, **inherited_values(self))
        return [(entry, chosen), *wrapped]

    def contents(self) -> dict[str, str]:
        """Return the hashes of the files and of the user's code that the configuration names."""
        if self.is_held:
            return vars(self)["held"]
        hashes = {}
        if self.uses_graph and self.graph.startswith("file:"):
            hashes["graph_content"], _ = edges_of(self.graph, self.workers)
            # Runs recorded before sites found their workers by name had them in sorted order.
            if [*self.names] != sorted(self.names):
                hashes["names_content"] = digest(repr(self.names))
        if content := self.data_content:
            hashes["data_content"] = content
        if self.dataset not in FIXED_DATASETS and (info := DATASETS.get(self.dataset)):
            hashes["statistics_content"] = digest(repr([info.shape, info.classes, info.sizes, info.mean, info.std]))
        if self.in_virtual_time and self.times.startswith("trace:"):
            hashes["times_content"] = file_hash(self.times.removeprefix("trace:"))
        if self.init is not None:
            hashes["init_content"] = file_hash(self.init)
        for kind, name in named_code(vars(self)).items():
            from experiments.running.versions.users_code import code_of, use_of

            hashes[f"{kind}_source"] = code_of(name).key_hash(use_of(kind, vars(self)))
        return hashes

    @property
    def data_content(self) -> str | None:
        """The hash of the user's data files, or None for a dataset that its name determines."""
        if self.is_held:
            return vars(self)["held"].get("data_content")
        if self.dataset.startswith("text:"):
            return file_hash(self.dataset.removeprefix("text:"))
        return files_hash(self.dataset) if own_data(self.dataset) else None

    def hold(self) -> None:
        """Keep the key from now on, even if the files change. A copy made with ``but`` is not held."""
        vars(self)["held"] = self.contents()

    @property
    def is_held(self) -> bool:
        return "held" in vars(self)

    @property
    def edited_files(self) -> list[str]:
        """The edited files of this project that matter for the run."""
        return [edit.partition(":")[0] for edit in self._relevant_edits()] if self.edits else []

    def _relevant_edits(self) -> tuple[str, ...]:
        from experiments.running.versions.edits import relevant_edits

        return relevant_edits(
            self.edits,
            tuple(entry.name for entry, _ in self.parts) if self.method in METHODS else (self.method,),
            dataset=self.dataset,
            is_asynchronous=self.virtual or self.parts[0][0].asynchronous,
        )

    def paths_as_names(self) -> dict[str, str]:
        """Return the fields and options that hold an absolute path, each with only the file's name in its place."""
        names = {}
        for name in ("dataset", "graph", "times", "init"):  # the record has the hash of what these files hold
            if isinstance(value := getattr(self, name), str) and (short := _without_folder(value)) != value:
                names[name] = short
        for name, value in self.options.items():
            if isinstance(value, str) and os.path.isabs(value):
                names[name] = f"{Path(value).name} ({digest(value)[:8]})"
        return names


def named_code(record: Mapping) -> dict[str, str]:
    """Return those of a configuration's "method", "model" and "data" that are given as "module:NAME"."""
    names = {"method": record.get("method"), "model": record.get("model"), "data": record.get("dataset")}
    return {kind: name for kind, name in names.items() if isinstance(name, str) and ":" in name and not own_data(name)}


def _without_folder(value: str) -> str:
    """Turn "table:/home/me/sales.csv,sold" into "table:sales.csv,sold". A relative path stays as it is."""
    prefix = next(filter(value.startswith, PATH_PREFIXES), "")
    if not os.path.isabs(rest := value.removeprefix(prefix)):
        return value
    path = table_parts(rest)[0] if prefix == "table:" else rest
    return prefix + Path(path).name + rest.removeprefix(path)


def file_hash(path: str) -> str:
    """Return the shortened SHA-256 of a file. Raises ConfigError if it cannot be read."""
    try:
        with open(user_path(path), "rb") as file:
            return hashlib.file_digest(file, "sha256").hexdigest()[:16]
    except OSError as error:
        raise ConfigError(f"{path} cannot be read ({error.strerror}); name another file") from None


def edges_of(graph: str, workers: int) -> tuple[str, tuple[str, ...]]:
    """Return the hash of the matchings in a graph's file, and the names of its workers."""
    path = user_path(graph.removeprefix("file:"))
    status = path.stat() if path.is_file() else None
    return _read_edges(graph, workers, (status.st_mtime_ns, status.st_size) if status else None)


@lru_cache(maxsize=256)
def _read_edges(graph: str, workers: int, _stamp: object) -> tuple[str, tuple[str, ...]]:
    topology = parse(graph, workers)
    return digest(repr(topology.matchings)), topology.workers


def graph_of(run: Run) -> Topology:
    """Return the first graph of a recorded run.

    Raises:
        ConfigError: The run used a schedule, or neither its record nor a file holds the graph.
    """
    graph, workers, content = run.config["graph"], run.config["workers"], run.config.get("graph_content")
    if matchings := run.meta.get("extra", {}).get("matchings"):
        return Topology(workers, tuple(matchings), name=graph)
    if content is not None and edges_of(graph, workers)[0] != content:
        raise ConfigError(f"{graph} has different edges than when the run was made: restore the original file")
    return parse(graph, workers)
