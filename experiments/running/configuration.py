"""A run by name: the configuration that keys the store of runs, and what is built from it. Loads no torch."""

import hashlib
import os
from collections.abc import Callable, Iterable, Mapping
from dataclasses import asdict, dataclass, field, fields, replace
from functools import lru_cache, partial, wraps
from itertools import chain
from pathlib import Path
from typing import Any

from aldsgd.files.data_names import Asked, files_hash, own_data, table_parts
from aldsgd.graphs import Topology, parse
from aldsgd.graphs.links import LINKS, Link
from aldsgd.method.algorithm import set_same_start
from aldsgd.method.catalogue import Method, Options, Setting, option
from aldsgd.records.keys import key
from aldsgd.records.runs import Run
from aldsgd.support import choices
from aldsgd.support.as_python import digest, tuples
from aldsgd.support.errors import ConfigError
from aldsgd.support.paths import PATH_PREFIXES, user_path
from aldsgd.training.options import TrainingOptions
from baselines import discovery as registry

ROTATIONS = ("uniform", "released")
#: What every record holds, since the keys of the first runs need it; whatever is not here is recorded where it differs
#: from its default.
HELD = frozenset(
    "epochs batch lr weight_decay lr_drops seed start split dirichlet_alpha min_shard augment batchnorm bn_images "
    "eval_every precision compute_seconds dataset model train_images test_images workers graph graphs graph_order "
    "disconnected method latency bandwidth".split()
)
#: Method options that every record holds, None where they have no effect; others only stand where they do.
ALWAYS = ("core", "budget", "weights", "c1", "c2", "p1", "p2", "order", "force_scale", "period", "candidates")


@dataclass(frozen=True)
class RunConfig(TrainingOptions):
    """Everything that fixes the numbers of one run; clocks, threads and hosting are not among it.

    options: of the method and of the core that it wraps, by name; those left out have their defaults.
    edits: of the built-in code, as from ``aldsgd.tracking.certified``. Without any, this is a run of the unedited code,
    whatever the checkout holds; ``experiments.running.versions.present`` gives the run of the code as it is now.
    full_paths: whether the record holds absolute paths, as it did up to version 0.8, instead of the files' names.
    """

    dataset: str = option(
        "digits",
        "data set: a built-in one, your files as text:PATH, folder:PATH or table:PATH[,TARGET], or your function "
        "as module:function",
        choices.DATASETS,
        more=True,
    )
    model: str = option(
        "mlp",
        "each worker's network: a built-in one, or your function as module:function",
        choices.MODELS,
        more=True,
    )
    task: str | None = option(
        None,
        "type of task for tabular data; overrides the type inferred from the target column",
        choices.OF_TABLES,
    )
    image_size: int | None = option(
        None, "resize the images of folder:PATH to squares with this side length; none keeps their size"
    )
    decimal: str | None = option(
        None, "decimal separator (point or comma), for tables with ambiguous numbers such as 1,234", (".", ",")
    )
    day_first: bool | None = option(
        None, "read 01/02/2024 in a table as 1 February; --no-day-first reads it as 2 January"
    )
    sheet: str | None = option(None, "the sheet to read from a workbook that has several")
    no_header: bool | None = option(
        None, "the first row of a table holds data; --header says that it holds the column names"
    )
    train_images: int | None = option(None, "use only this many training samples, class-balanced; none uses all")
    test_images: int | None = option(None, "use only this many test samples, class-balanced; none uses all")
    resample: bool = option(False, "draw the subsets of --train-images and --test-images anew for each seed")
    validation: int | None = option(
        None, "hold out this many training samples, class-balanced, and evaluate on them instead of the test set"
    )
    workers: int = option(8, "number of workers")
    graph: str = option(
        "paper:53.8",
        "communication graph: ring, complete, torus:3x4, ..., or file:PATH with one edge per line; give an "
        "unknown name to list all built-in graphs",
    )
    graphs: int = option(1, "number of rotating graphs, which are derived from the first")
    graph_order: str = option(
        "uniform",
        "order in which the graphs rotate; released follows the authors' code, which chooses by the batch index "
        "within the epoch",
        ROTATIONS,
    )
    disconnected: bool = option(False, "allow disconnected graphs, on which the workers cannot reach consensus")
    method: str = option(
        "aldsgd",
        "training method: a built-in one, or your class as module:Class",
        "aldsgd.baselines.discovery:METHODS",
        more=True,
    )
    init: str | None = option(None, "file of a saved model from which all workers start")
    freeze: tuple[str, ...] = option((), "do not train the parameters whose names start with these prefixes")
    start_scaled: bool = option(
        False, "multiply each tensor of each initial model by its own factor, drawn uniformly from 0 to 2"
    )
    label_noise: float = option(0.0, "fraction of a noisy worker's labels that are wrong")
    noisy_workers: int = option(0, "number of workers with noisy labels; the seed chooses which")
    latency: float = option(50e-6, "latency of a message in the modelled time, in seconds")
    bandwidth: float = option(1.25e9, "bandwidth of a link in the modelled time, in bytes per second")
    virtual: bool = option(
        False,
        "train a synchronous method in virtual (simulated) time, like the asynchronous methods; an epoch is then"
        " the time that a worker needs for one pass over its data with no delays",
    )
    times: str = option(
        "constant",
        "distribution of the time for one gradient in virtual time, with mean --compute-seconds, or trace:FILE "
        "for measured times",
        choices.TIMES,
        more=True,
    )
    time_shape: float | None = option(None, "sigma of lognormal times, or exponent of Pareto times")
    stragglers: int = option(0, "number of workers that are slower by the factor --slowdown; the seed chooses which")
    slowdown: float = option(2.0, "factor by which stragglers are slower")
    message_loss: float = option(0.0, "probability that a message is lost in virtual time")
    faults: tuple[str, ...] = option(
        (),
        "outages in virtual time, with FROM and TO in epochs: pause:WORKER:FROM:TO pauses a worker, "
        "leave:WORKER:FROM removes it for good, return:WORKER:FROM:TO removes it and brings it back without its "
        "model; ? as WORKER picks one at random",
    )
    options: Mapping[str, Any] = field(default_factory=dict)
    edits: tuple[str, ...] = ()
    full_paths: bool = False
    #: Whether it was read back from a results folder, and so cannot open the files that it names.
    is_recorded = False

    def __getattr__(self, name: str) -> Any:
        """An option of the method, or of one inside it; of some that it lacks, the default."""
        if name not in ALWAYS:
            raise AttributeError(f"a run has no {name!r}")
        inside = (getattr(chosen, name) for _, chosen in self.parts if hasattr(chosen, name))
        defaults = (entry.defaults[name] for entry in registry.METHODS.of_paper.values() if name in entry.defaults)
        return next(chain(inside, defaults))

    def but(self, **changes) -> "RunConfig":
        """The same run with other fields or options of its method. Raises ConfigError for a name that is neither."""
        own = {name: changes.pop(name) for name in list(changes) if name in DEFAULTS}
        if unknown := _unknown_options(changes, own.get("method", self.method)):
            name, method = sorted(unknown)[0], own.get("method", self.method)
            known = ", ".join(registry.method(method).defaults) or "none"
            raise ConfigError(
                f"{name!r} is neither a field of a run nor an option of method {method}, which has: {known}"
            )
        return replace(self, **own, options={**self.options, **changes})

    @property
    def parts(self) -> list[tuple[Method, Options]]:
        """The method, and those that it wraps if it does, from the outermost on, each with its options.

        Raises ConfigError for an unknown method or core.
        """
        entry = registry.method(self.method)
        if twice := sorted(DEFAULTS.keys() & entry.defaults.keys()):
            raise ConfigError(
                f"{self.method} has an option with the same name as a field of the run, {twice[0]}; rename it"
            )
        return registry.nested_methods(entry, self.options, self.graph)

    @property
    def asked(self) -> Asked:
        """What is said of a table that can be read in two ways."""
        return Asked(self.decimal, self.day_first, self.sheet, self.no_header)

    @property
    def uses_graph(self) -> bool:
        """Whether the communication graph has an effect."""
        return self.parts[-1][0].graph

    @property
    def names(self) -> tuple[str, ...]:
        """Names of the workers, where these say who has which value of a column."""
        named = self.split.startswith(choices.BY_COLUMN) and self.uses_graph and self.graph.startswith("file:")
        return edges_of(self.graph, self.workers)[1] if named else ()

    @property
    def unused(self) -> dict[str, str]:
        """Fields that have no effect -> what they would need."""
        found = {} if self.noisy_workers else {"label_noise": "--noisy-workers"}
        found |= {} if self.label_noise else {"noisy_workers": "--label-noise"}
        of_tables = ("task", *vars(self.asked))
        found |= {} if self.dataset.startswith("table:") else dict.fromkeys(of_tables, "--data table:PATH")
        found |= {} if self.dataset.startswith("folder:") else {"image_size": "--data folder:PATH"}
        found |= super().unused
        found |= {} if self.train_images or self.test_images else {"resample": "--train-images or --test-images"}
        found |= {} if self.stragglers else {"slowdown": "--stragglers"}
        found |= {} if self.times in ("lognormal", "pareto") else {"time_shape": "--times lognormal or pareto"}
        if not self.uses_graph:
            found |= dict.fromkeys(("graph", "graphs", "graph_order", "disconnected"), "a method that uses a graph")
        elif self.graphs == 1:
            found["graph_order"] = "--graphs above 1"
        if not self.in_virtual_time:
            found |= dict.fromkeys(choices.OF_CLOCK, "--virtual or an asynchronous method")
        return found | (
            {"virtual": "a synchronous method"} if self.parts[0][0].asynchronous else {"real": "an asynchronous method"}
        )

    @property
    def unreached(self) -> dict[str, float]:
        """Options of what happens in the course of a run -> the last epoch that they name, where it ends before."""
        from aldsgd.network.clocks import Clock

        own = [(name, getattr(chosen, name, 0)) for _, chosen in self.parts for name in ("start_epoch", "post_epoch")]
        away = [("faults", outage.start) for outage in Clock(faults=self.faults).parsed]
        return super().unreached | {k: epoch for k, epoch in sorted(own + away) if epoch >= max(self.epochs, 1)}

    @property
    def in_virtual_time(self) -> bool:
        """Whether it trains in virtual time."""
        return self.virtual or self.parts[0][0].asynchronous and not self.real

    def record(self) -> dict:
        """The configuration as a flat dictionary that JSON can hold; equal runs have equal records.

        A field that has no effect is None or has its default; what a name stands for (a file of edges, a text, a source
        file) is in it as a hash. Raises ConfigError where a name stands for nothing.
        """
        if "held_record" in vars(self):
            return dict(vars(self)["held_record"])
        found = {name: getattr(self, name) for name in NAMES} | {name: DEFAULTS[name] for name in self.unused}
        found = {name: value for name, value in found.items() if name in HELD or value != DEFAULTS[name]}
        found |= dict.fromkeys(ALWAYS)
        for _, chosen in self.parts:
            found |= chosen.used()
        if not self.uses_graph:
            found["graph"] = None
        if found.pop("edits", None) and (edits := self._relevant_edits()):
            found["edits"] = edits
        if not self.full_paths:
            found |= {name: short for name, short in self.paths_as_names().items() if found.get(name)}
        found |= self.contents()
        if self.is_held:  # then it cannot change, and planning thousands of runs asks for it again and again
            vars(self)["held_record"] = dict(found)
        return found

    @property
    def edited_files(self) -> list[str]:
        """The edited files of this project that matter for the run."""
        return [edit.partition(":")[0] for edit in self._relevant_edits()] if self.edits else []

    def _relevant_edits(self) -> tuple[str, ...]:
        from experiments.running.versions.edits import relevant_edits

        return relevant_edits(
            self.edits,
            tuple(entry.name for entry, _ in self.parts) if self.method in registry.METHODS else (self.method,),
            reads_files=self.dataset != "digits",
            is_asynchronous=self.virtual or self.parts[0][0].asynchronous,
        )

    def paths_as_names(self) -> dict[str, str]:
        """Return the fields and options that hold an absolute path, each with only the file's name in its place."""
        found = {}
        for name in ("dataset", "graph", "times", "init"):  # the record has the hash of what these files hold
            if isinstance(value := getattr(self, name), str) and (short := _without_folder(value)) != value:
                found[name] = short
        for name, value in self.options.items():
            if isinstance(value, str) and os.path.isabs(value):
                found[name] = f"{Path(value).name} ({digest(value)[:8]})"
        return found

    @property
    def is_held(self) -> bool:
        return "held" in vars(self)

    def hold(self) -> None:
        """Keep its key from now on, whatever becomes of the files that names stand for; a copy (``but()``) does not."""
        vars(self)["held"] = self.contents()

    @property
    def data_content(self) -> str | None:
        """Hash of the files that its data are read from, None where their name fixes them."""
        if self.is_held:
            return vars(self)["held"].get("data_content")
        if self.dataset.startswith("text:"):
            return file_hash(self.dataset.removeprefix("text:"))
        return files_hash(self.dataset) if own_data(self.dataset) else None

    def contents(self) -> dict[str, str]:
        """Hashes of what names stand for, where a name alone does not fix it."""
        if self.is_held:
            return vars(self)["held"]
        found = {}
        if self.uses_graph and self.graph.startswith("file:"):
            found["graph_content"], _ = edges_of(self.graph, self.workers)
            # Runs recorded before sites found their workers by name had them in this order.
            if [*self.names] != sorted(self.names):
                found["names_content"] = digest(repr(self.names))
        if content := self.data_content:
            found["data_content"] = content
        if self.in_virtual_time and self.times.startswith("trace:"):
            found["times_content"] = file_hash(self.times.removeprefix("trace:"))
        if self.init is not None:
            found["init_content"] = file_hash(self.init)
        for kind, name in named_code(vars(self)).items():
            from experiments.running.versions.users_code import code_of, use_of

            found[f"{kind}_source"] = code_of(name).key_hash(use_of(kind, vars(self)))
        return found

    @property
    def key(self) -> str:
        """Under which the store keeps it."""
        return key(self.record())

    def build(self, data) -> Callable:
        """What makes one worker's initial model for ``data``."""
        from aldsgd.data.heterogeneity import scaled
        from aldsgd.tracking.users_modules import imported
        from aldsgd.workers import models
        from aldsgd.workers import saved_models as saving
        from experiments.running.model_builders import bind_builder

        if ":" in self.model:
            build = bind_builder(imported(self.model), data, name=self.model)
        else:
            build = models.for_data(self.model, data)
        if self.init is not None:
            build = saving.initialised(build, self.init)
        if self.freeze:
            build = saving.frozen(build, self.freeze)
        return scaled(build) if self.start_scaled else build

    def taught(self, data):
        """``data`` with the wrong labels of noisy workers; those of faulty ones are made where they train
        (``aldsgd.network.faults.taught``).

        Raises ConfigError for a share outside 0..1, more noisy workers than workers, or shards made from labels.
        """
        if not (self.label_noise and self.noisy_workers):
            return data
        from aldsgd.data.heterogeneity import label_noise
        from aldsgd.data.shards import shards_of

        if self.split not in ("iid", "unequal"):
            raise ConfigError(f"label noise would change the {self.split} split itself: use iid or unequal shards")
        return label_noise(data, shards_of(data, self.workers, self), self.noisy_workers, self.label_noise, self.seed)

    def settings(self, device: str = "cpu", engine: str = "auto"):
        """What the trainer needs of it. Raises ConfigError for a value that makes no sense."""
        from aldsgd.network.clocks import Clock
        from aldsgd.training.settings import Settings

        own = {f.name for f in fields(Settings)} & set(NAMES) - set(self.unused)
        values = {name: getattr(self, name) for name in own}
        clock = None
        if self.in_virtual_time:
            used = set(choices.OF_CLOCK) - set(self.unused)
            clock = Clock(**{name: getattr(self, name) for name in used})
        return Settings(**values, link=Link(self.latency, self.bandwidth), clock=clock, device=device, engine=engine)

    def algorithm(self, steps_per_epoch: int):
        """The method, on its graphs. Raises ConfigError as graphs, weights and methods do."""
        made = None
        for entry, chosen in reversed(self.parts):
            setting = Setting(
                self.workers,
                self.seed,
                steps_per_epoch,
                self.graph if self.uses_graph else None,
                self.graphs,
                self.graph_order,
                self.disconnected,
                self.epochs,
                core=lambda core=made: core,
                rate=lambda: self.rate(steps_per_epoch),
            )
            made = entry.build(chosen, setting)
        set_same_start(made, self.start != "different")
        return made

    def rate(self, steps_per_epoch: int) -> Callable[[int], float]:
        """Step -> learning rate as a share of ``lr``."""
        from aldsgd.workers.optimizer import factor

        return partial(factor, self.settings(), steps_per_epoch)


def _by_option(made: Callable) -> Callable:
    """The constructor with options of methods among its keywords: ``RunConfig(core="matcha")``."""

    @wraps(made)
    def called(self, *values, options: Mapping[str, Any] | None = None, **named) -> None:
        own = {name: named.pop(name) for name in list(named) if name not in DEFAULTS}
        made(self, *values, **named, options={**(options or {}), **own})
        if own and (unknown := _unknown_options(own, self.method)):
            raise TypeError(f"{sorted(unknown)[0]!r} is neither a field of a run nor an option of method {self.method}")

    return called


RunConfig.__init__ = _by_option(RunConfig.__init__)
#: One run of a command: the label of its curve or table row, its seed, and its configuration.
Planned = tuple[str, int, RunConfig]


def linked(config: RunConfig, link: str | None) -> RunConfig:
    """The configuration with a modelled link by name, where one is given."""
    return config.but(**asdict(LINKS[link])) if link else config


NAMES = tuple(f.name for f in fields(RunConfig) if f.name not in ("options", "full_paths"))
DEFAULTS = {f.name: f.default for f in fields(RunConfig) if f.name != "options"}
_PAPER_OPTIONS = registry.options_of(registry.METHODS.of_paper)


def option_names(method: str) -> set[str]:
    """Options of every known method, and of a user's own."""
    return registry.options_of(registry.METHODS).union(registry.method(method).defaults)


def _unknown_options(names: Iterable[str], method: str) -> set[str]:
    """Return the names that are no option of any method. The related methods are imported only if that is unclear."""
    others = set(names) - _PAPER_OPTIONS - registry.method(method).defaults.keys()
    return others and others - option_names(method)


def named_code(record: Mapping) -> dict[str, str]:
    """Return those of a configuration's "method", "model" and "data" that are given as "module:NAME"."""
    names = {"method": record.get("method"), "model": record.get("model"), "data": record.get("dataset")}
    return {kind: name for kind, name in names.items() if isinstance(name, str) and ":" in name and not own_data(name)}


def from_record(record: Mapping) -> RunConfig:
    """The configuration that a record describes; fields that had no effect have their defaults.

    This imports nothing. Using the result, even for its key, imports the modules in ``named_code(record)``.
    """
    given = {name: value for name, value in record.items() if value is not None}
    known = {name: tuples(value) for name, value in given.items() if name in NAMES}
    options = {name: given[name] for name in given if name not in NAMES and not name.endswith(("_content", "_source"))}
    config = RunConfig(**known, options=options)
    return replace(config, full_paths=True) if config.paths_as_names() else config


def _without_folder(value: str) -> str:
    """Turn "table:/home/me/sales.csv,sold" into "table:sales.csv,sold". A relative path stays as it is."""
    prefix = next(filter(value.startswith, PATH_PREFIXES), "")
    if not os.path.isabs(rest := value.removeprefix(prefix)):
        return value
    path = table_parts(rest)[0] if prefix == "table:" else rest
    return prefix + Path(path).name + rest.removeprefix(path)


def file_hash(path: str) -> str:
    """SHA-256, shortened, of a file's bytes. Raises ConfigError where it cannot be read."""
    try:
        with open(user_path(path), "rb") as file:
            return hashlib.file_digest(file, "sha256").hexdigest()[:16]
    except OSError as error:
        raise ConfigError(f"{path} cannot be read ({error.strerror}); name another file") from None


def graph_of(run: Run) -> Topology:
    """The graph that a recorded run began with. Raises ConfigError for a schedule, which has none, and where neither
    the record nor a file holds it."""
    graph, workers, content = run.config["graph"], run.config["workers"], run.config.get("graph_content")
    if matchings := run.meta.get("extra", {}).get("matchings"):
        return Topology(workers, tuples(matchings), name=graph)
    if content is not None and edges_of(graph, workers)[0] != content:
        raise ConfigError(f"{graph} has different edges than when the run was made: restore the original file")
    return parse(graph, workers)


def edges_of(graph: str, workers: int) -> tuple[str, tuple[str, ...]]:
    """SHA-256, shortened, of the matchings that a file of edges gives, and the names of its workers."""
    path = user_path(graph.removeprefix("file:"))
    state = path.stat() if path.is_file() else None
    return _edges_of(graph, workers, (state.st_mtime_ns, state.st_size) if state else None)


@lru_cache(maxsize=256)
def _edges_of(graph: str, workers: int, _state) -> tuple[str, tuple[str, ...]]:
    found = parse(graph, workers)
    return digest(repr(found.matchings)), found.workers
