"""The fields of a run, and the settings, the method and the model that are built from them. Loads no torch."""

from collections.abc import Callable, Iterable, Mapping
from dataclasses import asdict, dataclass, field, fields, replace
from functools import partial, wraps
from itertools import chain
from typing import TYPE_CHECKING, Any

from aldsgd.data.catalogue import DATASETS
from aldsgd.files.data_names import Asked
from aldsgd.graphs.links import LINKS, Link
from aldsgd.method.algorithm import Algorithm, set_same_start
from aldsgd.method.catalogue import Method, Options, Setting, option
from aldsgd.support import choices
from aldsgd.support.as_python import tuples
from aldsgd.support.errors import ConfigError
from aldsgd.training.options import TrainingOptions
from baselines import discovery as registry
from experiments.running.record import COMMON_OPTIONS, Recordable, edges_of, field_defaults

if TYPE_CHECKING:
    from torch import nn

    from aldsgd.data.datasets import Data
    from aldsgd.training.settings import Settings

ROTATIONS = ("uniform", "released")
PAPER_MODELS = ("resnet50_narrow", "wrn28_10_authors")


@dataclass(frozen=True)
class RunConfig(TrainingOptions, Recordable):
    """Everything that determines the numbers of one run. ``record.py`` turns it into a key.

    Attributes:
        options: The options of the method and of those that it wraps. The others have their defaults.
        edits: The edits of this project's code, as "FILE:HASH". Without any, this is a run of the unedited code,
            whatever the checkout holds. ``versions/present.py`` gives the run of the code as it is now.
        stored_edits: The entries of the stored runs of the same edit, whose files an upgrade may have moved.
        full_paths: Whether the record holds absolute paths, as it did up to version 0.8, instead of the files' names.
    """

    dataset: str = option(
        "digits",
        "data set: a built-in one, your files as text:PATH, folder:PATH or table:PATH[,TARGET], or your function "
        "as module:function",
        tuple(DATASETS),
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
        None, "hold out this many training samples, and evaluate on them instead of the test set"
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
    stored_edits: tuple[str, ...] = ()
    full_paths: bool = False
    #: Whether it was read back from a results folder, and so cannot open the files that it names.
    is_recorded = False

    def __getattr__(self, name: str) -> Any:
        """Return one of ``COMMON_OPTIONS``: that of the method or of one that it wraps, or else its default."""
        if name not in COMMON_OPTIONS:
            raise AttributeError(f"a run has no {name!r}")
        inside = (getattr(chosen, name) for _, chosen in self.real_parts if hasattr(chosen, name))
        defaults = (entry.defaults[name] for entry in registry.METHODS.of_paper.values() if name in entry.defaults)
        return next(chain(inside, defaults))

    def but(self, **changes: Any) -> "RunConfig":
        """Return a copy with other fields or options of its method. Raises ConfigError for a name that is neither."""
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
        """The method and those that it wraps, from the outermost on, each with its options.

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
        """The user's choices for a table that can be read in two ways."""
        return Asked(self.decimal, self.day_first, self.sheet, self.no_header)

    @property
    def uses_graph(self) -> bool:
        """Whether the communication graph has an effect."""
        return self.parts[-1][0].graph

    @property
    def names(self) -> tuple[str, ...]:
        """The workers' names in the graph's file, if a table is split by the column that holds these names."""
        named = self.split.startswith(choices.BY_COLUMN) and self.uses_graph and self.graph.startswith("file:")
        return edges_of(self.graph, self.workers)[1] if named else ()

    @property
    def unused(self) -> dict[str, str]:
        """Each field that has no effect, with the option that it needs."""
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
        """Each option that names an epoch which the run does not reach, with that epoch."""
        from aldsgd.network.clocks import Clock

        own = [(name, getattr(chosen, name, 0)) for _, chosen in self.parts for name in ("start_epoch", "post_epoch")]
        away = [("faults", outage.start) for outage in Clock(faults=self.faults).parsed]
        return super().unreached | {k: epoch for k, epoch in sorted(own + away) if epoch >= max(self.epochs, 1)}

    @property
    def further_policies(self) -> tuple[str, ...]:
        """The BatchNorm policies that are logged in extra columns.

        The paper's networks always log "fresh", because a worker's own statistics lag behind its parameters and distort
        its curve. That changes no other column, and so is no part of the key.
        """
        adds_fresh = self.model in PAPER_MODELS and "fresh" not in (self.batchnorm, *self.also)
        return (*self.also, "fresh") if adds_fresh else self.also

    @property
    def in_virtual_time(self) -> bool:
        """Whether the run trains in virtual time."""
        return self.virtual or self.parts[0][0].asynchronous and not self.real

    def build(self, data: "Data") -> "Callable[[], nn.Module]":
        """Return the function that creates one worker's initial model for ``data``."""
        from aldsgd.data.heterogeneity import scaled
        from aldsgd.tracking.users_modules import imported
        from aldsgd.workers import models
        from aldsgd.workers import saved_models as saving
        from aldsgd.workers.model_builders import bind_builder

        if ":" in self.model:
            build = bind_builder(imported(self.model), data, name=self.model)
        else:
            build = models.for_data(self.model, data)
        if self.init is not None:
            build = saving.initialised(build, self.init)
        if self.freeze:
            build = saving.frozen(build, self.freeze)
        return scaled(build) if self.start_scaled else build

    def with_label_noise(self, data: "Data") -> "Data":
        """Return ``data`` with the wrong labels of the noisy workers.

        Raises ConfigError for a fraction outside 0..1, more noisy workers than workers, or a split by labels.
        """
        if not (self.label_noise and self.noisy_workers):
            return data
        from aldsgd.data.heterogeneity import label_noise
        from aldsgd.data.shards import shards_of

        if self.split not in ("iid", "unequal"):
            raise ConfigError(f"label noise would change the {self.split} split itself: use iid or unequal shards")
        return label_noise(data, shards_of(data, self.workers, self), self.noisy_workers, self.label_noise, self.seed)

    def settings(self, device: str = "cpu", engine: str = "auto") -> "Settings":
        """Return the settings of the trainer. Raises ConfigError for an invalid value."""
        from aldsgd.network.clocks import Clock
        from aldsgd.training.settings import Settings

        own = {f.name for f in fields(Settings)} & set(NAMES) - set(self.unused)
        values = {name: getattr(self, name) for name in own}
        clock: Any = None
        if self.in_virtual_time:
            used = set(choices.OF_CLOCK) - set(self.unused)
            clock = Clock(**{name: getattr(self, name) for name in used})
        return Settings(**values, link=Link(self.latency, self.bandwidth), clock=clock, device=device, engine=engine)

    def algorithm(self, steps_per_epoch: int) -> Algorithm:
        """Build the method on its graphs. Raises ConfigError for an invalid graph or option."""
        graph: Any = self.graph if self.uses_graph else None
        setting = Setting(
            self.workers,
            self.seed,
            steps_per_epoch,
            graph,
            self.graphs,
            self.graph_order,
            self.disconnected,
            self.epochs,
            rate=lambda: self.rate(steps_per_epoch),
        )
        made = registry.build_nested(self.parts, setting)
        set_same_start(made, self.start != "different")
        return made

    def rate(self, steps_per_epoch: int) -> Callable[[int], float]:
        """Return the function that gives a step's learning rate as a fraction of ``lr``."""
        from aldsgd.workers.optimizer import factor

        return partial(factor, self.settings(), steps_per_epoch)


def _accept_options(constructor: Callable[..., None]) -> Callable[..., None]:
    """Let the constructor take a method's options as keywords, as in ``RunConfig(core="matcha")``."""

    @wraps(constructor)
    def construct(self: RunConfig, *values: Any, options: Mapping[str, Any] | None = None, **named: Any) -> None:
        own = {name: named.pop(name) for name in list(named) if name not in DEFAULTS}
        constructor(self, *values, **named, options={**(options or {}), **own})
        if own and (unknown := _unknown_options(own, self.method)):
            raise TypeError(f"{sorted(unknown)[0]!r} is neither a field of a run nor an option of method {self.method}")

    return construct


RunConfig.__init__ = _accept_options(RunConfig.__init__)  # type: ignore[method-assign]
#: One run of a command: the label of its curve or table row, its seed, and its configuration.
Planned = tuple[str, int, RunConfig]


def linked(config: RunConfig, link: str | None) -> RunConfig:
    """Return the configuration with the latency and the bandwidth of a named link, if one is given."""
    return config.but(**asdict(LINKS[link])) if link else config


NAMES = tuple(field_defaults(RunConfig))
DEFAULTS: dict[str, Any] = {f.name: f.default for f in fields(RunConfig) if f.name != "options"}
_PAPER_OPTIONS = registry.options_of(registry.METHODS.of_paper)


def option_names(method: str) -> set[str]:
    """Return the names of the options of all built-in methods, and of this one."""
    return registry.options_of(registry.METHODS).union(registry.method(method).defaults)


def _unknown_options(names: Iterable[str], method: str) -> set[str]:
    """Return the names that are no option of any method. The related methods are imported only if that is unclear."""
    others = set(names) - _PAPER_OPTIONS - registry.method(method).defaults.keys()
    return others and others - option_names(method)


def from_record(record: Mapping) -> RunConfig:
    """Return the configuration that a record describes. Fields that had no effect have their defaults.

    This imports nothing. Using the result, even for its key, imports the modules in ``named_code(record)``.
    """
    given = {name: value for name, value in record.items() if value is not None}
    known = {name: tuples(value) for name, value in given.items() if name in NAMES}
    options = {name: given[name] for name in given if name not in NAMES and not name.endswith(("_content", "_source"))}
    config = RunConfig(**known, options=options)
    return replace(config, full_paths=True) if config.paths_as_names() else config
