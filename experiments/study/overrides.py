"""Settings of the paper's scripts that can be changed on the command line."""

import os
import warnings
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Any

from aldsgd.graphs import parse
from aldsgd.graphs.schedules import KINDS as SCHEDULES
from aldsgd.records.keys import without_folders
from aldsgd.support.errors import ConfigError
from baselines import discovery
from experiments.running.configuration import RunConfig
from experiments.shared.comparisons import on_graphs
from experiments.shared.trials import Trial

#: Option of AL-DSGD -> (its flag under the paper's name, what it is).
COEFFICIENTS = {
    "c1": ("--w-n", "averaging weight of the best worker, w_N"),
    "c2": ("--w-tau", "averaging weight of the maximum-degree worker, w_tau"),
    "p1": ("--lambda-n", "force toward the best worker, lambda_N"),
    "p2": ("--lambda-tau", "force toward the maximum-degree worker, lambda_tau"),
}
#: The names that ``--methods`` has for the paper's four methods.
PAPER_METHODS = ("dpsgd", "matcha", "aldsgd", "aldsgd_matcha")
#: The presets crop and flip these datasets, and take subsets of a fixed size from them.
CIFAR = ("cifar10", "cifar100")
LARGE_IMAGE_SETS = (*CIFAR, "fashionmnist", "mnist", "svhn")
USUAL_RANGE = "coefficients are usually between 0 and 0.5, and each pair should add up to at most 1"


@dataclass(frozen=True, kw_only=True)
class Overrides:
    """What the user changed. None means the study's own value."""

    methods: Sequence[str] | None = None
    dataset: str | None = None
    model: str | None = None
    epochs: int | None = None
    lr: float | None = None
    coefficients: Mapping[str, float] = field(default_factory=dict)
    #: Other fields of every run, such as ``graph`` and ``batch``.
    settings: Mapping[str, Any] = field(default_factory=dict)
    #: Other options of methods. One that an added method has goes to that method alone.
    method_options: Mapping[str, Any] = field(default_factory=dict)

    def __bool__(self) -> bool:
        return bool(self.flags())

    def values(self) -> dict[str, Any]:
        """Return each changed setting by its name."""
        values = {"dataset": self.dataset, "model": self.model, "epochs": self.epochs, "lr": self.lr}
        given = {name: value for name, value in values.items() if value is not None}
        return {**given, **self.coefficients, **self.settings, **self.method_options}

    def flags(self, **replaced: Any) -> list[str]:
        """Return the command-line arguments that give these overrides, with some values replaced."""
        words = ["--methods", *self.methods] if self.methods else []
        for name, value in (self.values() | replaced).items():
            words += as_arguments(name, value)
        return words

    def describe(self) -> str:
        """Return the sentence that states the changes, such as "Changed: w_N = 0.5 (default 0.3)."."""
        defaults = discovery.METHODS["aldsgd"].defaults
        values = {"dataset": self.dataset, "model": self.model, "epochs": self.epochs, "learning rate": self.lr}
        values |= {**self.settings, **self.method_options}
        changes = [f"{name} = {value}" for name, value in shareable(values).items() if value is not None]
        for name, value in self.coefficients.items():
            changes.append(f"{symbol(name)} = {value:g} (default {defaults[name]:g})")
        return f"Changed: {', '.join(changes)}." if changes else ""

    def defaults(self) -> list["Overrides"]:
        """Return what these changes can be compared with, the closest first.

        Each entry resets one more kind of change. The dataset defines the task, so it stays.
        """
        resets: list[dict[str, Any]] = [
            {"coefficients": {}, "method_options": {}},
            {"settings": {}},
            {"lr": None},
            {"epochs": None},
            {"model": None},
        ]
        defaults = [self]
        for reset in resets:
            if (default := replace(defaults[-1], **reset)) != defaults[-1]:
                defaults.append(default)
        return defaults[1:]

    def warn_if_unusual(self) -> None:
        """Warn about coefficients with which the update is no longer a weighted average."""
        values = {**discovery.METHODS["aldsgd"].defaults, **self.coefficients}
        for pair in (("c1", "c2"), ("p1", "p2")):
            if min(values[name] for name in pair) < 0 or sum(values[name] for name in pair) > 1:
                given = " and ".join(f"{symbol(name)} = {values[name]:g}" for name in pair)
                warnings.warn(f"{given} do not give a weighted average; {USUAL_RANGE}", stacklevel=2)

    def apply(self, trials: Iterable[Trial]) -> list[Trial]:
        """Return the trials with the changed settings. Raises ConfigError for a change that affects none of them."""
        selected = list(trials)
        if not self:
            return selected
        if "graph" in self.settings and len({trial.config.graph for trial in selected}) > 1:
            raise ConfigError("this experiment compares graphs, so it takes no --graph; use final_accuracy instead")
        if self.dataset:
            selected = trials_for_dataset(selected, self.dataset)
        added = [name for name in self.methods or () if name not in PAPER_METHODS]
        of_added = {option for name in added for option in option_defaults(name)}
        options = {name: value for name, value in self.method_options.items() if name not in of_added}
        selected = [replace(trial, config=with_options(self.change(trial.config), options)) for trial in selected]
        if self.methods:
            selected = select_methods(selected, self.methods, {**self.coefficients, **self.method_options})
        if self.coefficients and not any(
            self.coefficients.keys() & option_defaults(trial.config.method) for trial in selected
        ):
            flag = flag_of(next(iter(self.coefficients)))
            raise ConfigError(f"{flag} is a coefficient of AL-DSGD, which --methods leaves out; add aldsgd")
        for name, value in self.method_options.items():
            if not any(uses_option(trial.config, name, value) for trial in selected):
                raise ConfigError(f"{flag_of(name)} has no effect with the other options; leave it out")
        if "graph_order" in self.settings and all("graph_order" in trial.config.unused for trial in selected):
            raise ConfigError("--graph-order has no effect, because none of these runs rotates graphs; leave it out")
        # Two groups become one if they differed only in the model.
        return list({(trial.group, trial.label): trial for trial in selected}.values())

    def change(self, config: RunConfig) -> RunConfig:
        """Return one run with the changed settings."""
        if self.dataset:
            config = with_dataset(config, self.dataset)
        if self.model:
            config = config.but(model=self.model)
        if self.epochs:
            config = with_epochs(config, self.epochs)
        if self.lr:
            config = config.but(lr=self.lr)
        if self.settings:
            config = with_settings(config, self.settings)
        if config.method == "aldsgd":
            # A part that a row of the ablation switches off stays off.
            active = {name: value for name, value in self.coefficients.items() if config.options.get(name) != 0}
            config = config.but(**active)
        return config


def shareable(values: Mapping[str, Any]) -> dict[str, Any]:
    """Return settings with only a file's name in place of each absolute path, for captions and stored commands."""
    paths = {name: value for name, value in values.items() if isinstance(value, str) and os.path.isabs(value)}
    return without_folders(values) | {name: os.path.basename(path) for name, path in paths.items()}


def flag_of(name: str) -> str:
    return COEFFICIENTS[name][0] if name in COEFFICIENTS else f"--{name.replace('_', '-')}"


def as_arguments(name: str, value: Any) -> list[str]:
    """Return the command-line arguments that give an option this value."""
    if isinstance(value, bool):
        return [flag_of(name if value else f"no_{name}")]
    values = value if isinstance(value, tuple) else ["none" if value is None else value]
    return [flag_of(name), *map(str, values)]


def option_defaults(method: str) -> Mapping[str, Any]:
    return discovery.method(method).defaults


def options_of(config: RunConfig) -> dict[str, Any]:
    """Return the default of each option of a run's method, and of the methods that it wraps."""
    return {name: value for entry, _ in config.parts for name, value in entry.defaults.items()}


def with_options(config: RunConfig, options: Mapping[str, Any]) -> RunConfig:
    """Return the run with those of the options that its method has."""
    known = options_of(config) if options else {}
    return config.but(**{name: value for name, value in options.items() if name in known})


def uses_option(config: RunConfig, name: str, value: Any) -> bool:
    """Return whether a run has this value of an option. Its record omits unused options, and may omit defaults."""
    if name not in config.options or name not in (defaults := options_of(config)):
        return False
    return value in (None, defaults[name]) or config.record().get(name) is not None


def symbol(name: str) -> str:
    """Return the paper's symbol of a coefficient, such as "w_N" for c1. Any other setting keeps its name."""
    return COEFFICIENTS[name][1].rpartition(", ")[2] if name in COEFFICIENTS else name


def method_name(config: RunConfig) -> str:
    """Return the name under which ``--methods`` selects a run. D-PSGD has one name for both of its schedules."""
    if config.method == "aldsgd":
        return "aldsgd_matcha" if config.core == "matcha" else "aldsgd"
    return "dpsgd" if config.method == "dpsgd_released" else config.method


def select_methods(
    trials: Sequence[Trial], names: Sequence[str], options: Mapping[str, Any] | None = None
) -> list[Trial]:
    """Keep the trials of the named methods. A method that the study lacks is added, with its ``options``.

    It is compared with each D-PSGD that uses every edge, so those trials are kept too.
    """
    declared = {method_name(trial.config) for trial in trials}
    references: dict[tuple[str, ...], Trial] = {}
    for trial in trials:
        if trial.config.method == "dpsgd":
            references.setdefault(trial.group, trial)

    added = [
        trial
        for name in names
        if name not in declared
        for trial in add_method(name, list(references.values()), options)
    ]
    baselines = [references[trial.group] for trial in added]
    selected = [trial for trial in trials if method_name(trial.config) in names or trial in baselines] + added
    groups = list(dict.fromkeys(trial.group for trial in trials))
    return sorted(selected, key=lambda trial: groups.index(trial.group))


def add_method(name: str, references: Sequence[Trial], options: Mapping[str, Any] | None = None) -> list[Trial]:
    """Return a trial of a method beside each reference that it can run with. Some methods cannot rotate graphs."""
    trials, reason = [], "this table has no D-PSGD that uses every edge"
    for reference in references:
        trial = beside(reference, name)
        known = option_defaults(trial.config.method)
        own_options = {option: value for option, value in (options or {}).items() if option in known}
        trial = replace(trial, config=trial.config.but(**own_options))
        try:
            with discovery.of_the_user(f"{name} cannot be made"):
                algorithm = trial.config.algorithm(steps_per_epoch=1)
                if trial.config.graphs > 1 and hasattr(algorithm, "step"):
                    for step in range(trial.config.graphs):
                        algorithm.step(step)
        except ConfigError as error:
            reason = str(error)
        else:
            trials.append(trial)
    if not trials:
        all_rotate = all(reference.config.graphs > 1 for reference in references)
        hint = ". For a comparison without rotation, use convergence or final_accuracy" if all_rotate else ""
        raise ConfigError(f"--methods {name} cannot be added to this table: {reason}{hint}")
    return trials


def beside(reference: Trial, name: str) -> Trial:
    """Return a trial of another method under the conditions of a D-PSGD trial."""
    if name == "aldsgd_matcha":
        label, config = "AL-DSGD on MATCHA", reference.config.but(method="aldsgd", core="matcha")
    else:
        label, config = discovery.method(name).label, reference.config.but(method=name)
    return replace(reference, label=label, config=config, baseline=reference.label)


def trials_for_dataset(trials: Sequence[Trial], dataset: str) -> list[Trial]:
    """Keep the trials of one dataset: this one if the study has it, otherwise the study's first."""
    datasets = [trial.config.dataset for trial in trials]
    kept = dataset if dataset in datasets else datasets[0]
    return [trial for trial in trials if trial.config.dataset == kept]


def with_dataset(config: RunConfig, dataset: str) -> RunConfig:
    """Return the run on another dataset, without the preset's settings that do not fit it."""
    if dataset == config.dataset:
        return config
    config = config.but(dataset=dataset, augment=config.augment and dataset in CIFAR)
    if dataset in LARGE_IMAGE_SETS:
        return config
    return config.but(train_images=None, test_images=None, interim_images=None)


def with_settings(config: RunConfig, settings: Mapping[str, Any]) -> RunConfig:
    """Return the run with other fields. Raises ConfigError for one that is invalid or has no effect."""
    config = config.but(**settings)
    config.settings()  # rejects invalid values before anything is listed or estimated
    for name, needed in config.unused.items():
        if name in settings and name not in ("graph", "graph_order"):  # these apply to the rows that can use them
            raise ConfigError(f"{flag_of(name)} has no effect without {needed}")
    if (config.split == "dirichlet") != (config.dirichlet_alpha is not None):
        raise ConfigError("--split dirichlet needs --dirichlet-alpha, and no other split takes it")
    if "graph" not in settings:
        return config
    if config.graph.partition(":")[0] in SCHEDULES:
        raise ConfigError(f"--graph {config.graph} is a schedule, and this table needs a graph; use experiments.run")
    try:
        parse(config.graph, config.workers)
    except ConfigError as error:
        raise ConfigError(f"--graph must be a graph of {config.workers} workers in this experiment: {error}") from None
    return on_graphs(config, config.graphs)


def with_epochs(config: RunConfig, epochs: int) -> RunConfig:
    """Return the run with another length. The learning rate drops at the same fractions of the training."""
    scale = epochs / config.epochs
    drops: dict[int, float] = {}
    for original_epoch, factor in reversed(config.lr_drops):
        epoch = round(original_epoch * scale)
        if 0 < epoch < epochs:
            # Rounding can give two drops the same epoch. The first then comes an epoch earlier, if there is one.
            epoch = max(1, min(epoch, min(drops, default=epochs) - 1))
            drops[epoch] = factor * drops.get(epoch, 1)
    return config.but(
        epochs=epochs,
        lr_drops=tuple(sorted(drops.items())),
        eval_every=max(1, min(config.eval_every, round(config.eval_every * scale))),
    )
