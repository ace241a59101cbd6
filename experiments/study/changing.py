"""Apply the settings that the user changed to the trials of a study."""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import replace
from typing import Any

from aldsgd.data.catalogue import DATASETS, IMAGE_SETS
from aldsgd.graphs import parse
from aldsgd.method.schedule import KINDS as SCHEDULES
from aldsgd.support.errors import ConfigError
from aldsgd.tables.words import COEFFICIENTS
from aldsgd.tracking.users_modules import of_the_user
from baselines import discovery
from experiments.running.configuration import RunConfig
from experiments.shared.comparisons import on_graphs
from experiments.shared.trials import Trial, is_variant, is_whole_al_dsgd
from experiments.study.overrides import PAPER_METHODS, Overrides, flag_of, method_name, method_options


def apply_overrides(overrides: Overrides, trials: Iterable[Trial]) -> list[Trial]:
    """Return the trials with the changed settings. Raises ConfigError for a change that affects none of them."""
    selected, methods, options = list(trials), overrides.get("methods", ()), method_options(overrides)
    for name in overrides.keys() - {"methods", "dataset", "model"}:
        _check_is_shared(name, [trial.config for trial in selected])
    if "dataset" in overrides:
        selected = trials_for_dataset(selected, overrides["dataset"])
    # An option of an added method goes to that method alone, unless it is a coefficient of AL-DSGD.
    of_added = {option for name in methods if name not in PAPER_METHODS for option in option_defaults(name)}
    shared = {name: value for name, value in options.items() if name in COEFFICIENTS or name not in of_added}
    fields = {name: value for name, value in overrides.items() if name != "methods" and name not in options}
    selected = [replace(trial, config=with_options(with_fields(trial.config, **fields), shared)) for trial in selected]
    if methods:
        selected = select_methods(selected, methods, options)
    for name, value in options.items():
        if not any(uses_option(trial.config, name, value) for trial in selected):
            raise ConfigError(f"{flag_of(name)} has no effect with the other options; leave it out")
    if "graph_order" in overrides and all("graph_order" in trial.config.unused for trial in selected):
        raise ConfigError("--graph-order has no effect, because none of these runs rotates graphs; leave it out")
    # Two groups become one if they differed only in the model.
    return list({(trial.group, trial.label): trial for trial in selected}.values())


def _check_is_shared(name: str, configs: Sequence[RunConfig]) -> None:
    """Raise ConfigError if the rows differ in a setting, because one value for all would make their labels false."""
    for compared in ("graph", "workers") if name in ("graph", "workers") else (name,):
        values = {(options_of(config) | vars(config) | dict(config.options)).get(compared) for config in configs}
        if len(values - {None, 0 if name in COEFFICIENTS else None}) > 1:
            raise ConfigError(
                f"this experiment compares values of {flag_of(compared)}, so it takes no {flag_of(name)}; "
                "use final_accuracy instead"
            )


def option_defaults(method: str) -> Mapping[str, Any]:
    return discovery.method(method).defaults


def options_of(config: RunConfig) -> dict[str, Any]:
    """Return the default of each option of a run's method, and of the methods that it wraps."""
    return {name: value for entry, _ in config.parts for name, value in entry.defaults.items()}


def with_options(config: RunConfig, options: Mapping[str, Any]) -> RunConfig:
    """Return the run with those of the options that its method has. A coefficient that a row sets to 0 stays 0."""
    known = options_of(config) if options else {}
    off = [name for name in COEFFICIENTS if config.options.get(name) == 0]
    return config.but(**{name: value for name, value in options.items() if name in known and name not in off})


def uses_option(config: RunConfig, name: str, value: Any) -> bool:
    """Return whether a run has this value of an option. Its record omits unused options, and may omit defaults."""
    if name not in config.options or name not in (defaults := options_of(config)):
        return False
    return value in (None, defaults[name]) or config.record().get(name) is not None


def select_methods(trials: Sequence[Trial], names: Sequence[str], options: Mapping[str, Any]) -> list[Trial]:
    """Keep the trials of the named methods, and those that they are compared with.

    A method that the study lacks is added, with its ``options``. A variant of AL-DSGD goes beside each trial of
    AL-DSGD, and any other method beside each D-PSGD that uses every edge.
    """
    declared = {method_name(trial.config) for trial in trials}
    references: dict[tuple[str, ...], Trial] = {}
    for trial in trials:
        if trial.config.method == "dpsgd":
            references.setdefault(trial.group, trial)

    added, kept = [], [trial for trial in trials if method_name(trial.config) in names]
    for name in (name for name in names if name not in declared):
        if name not in PAPER_METHODS and is_variant(RunConfig(method=name)):
            originals = originals_for(trials, options.get("core"))
            added += [as_variant(original, name, options) for original in originals]
            kept += originals
        elif len(references) > 1 and not any(trial.baseline for trial in trials):  # its rows would share one label
            raise ConfigError(f"this table has no blocks to add {name} to; use experiments.run --methods")
        else:
            added += add_method(name, list(references.values()), options)
    baselines = {(trial.group, trial.baseline) for trial in (*kept, *added)}
    selected = [trial for trial in trials if trial in kept or (trial.group, trial.label) in baselines] + added
    groups = list(dict.fromkeys(trial.group for trial in trials))
    return sorted(selected, key=lambda trial: groups.index(trial.group))


def originals_for(trials: Sequence[Trial], core: str | None) -> list[Trial]:
    """Return the trials of AL-DSGD, or only those on the base algorithm ``core``."""
    originals = [trial for trial in trials if is_whole_al_dsgd(trial.label, trial.config)]
    if not (selected := [trial for trial in originals if core in (None, trial.config.core)]):
        where = f" on {core}" if core else ""
        raise ConfigError(f"this table has no AL-DSGD{where} to compare a variant with; use experiments.run --methods")
    return selected


def as_variant(original: Trial, name: str, options: Mapping[str, Any]) -> Trial:
    """Return a trial of AL-DSGD with a user's variant in its place. It keeps the graphs and the baseline."""
    own_options = {option: value for option, value in options.items() if option in option_defaults(name)}
    config = original.config.but(method=name, **own_options)
    with of_the_user(f"{name} cannot be made"):
        config.algorithm(steps_per_epoch=1)
    return replace(original, label=original.label.replace("AL-DSGD", discovery.method(name).label, 1), config=config)


def add_method(name: str, references: Sequence[Trial], options: Mapping[str, Any]) -> list[Trial]:
    """Return a trial of a method beside each reference that it can run with. Some methods cannot rotate graphs."""
    trials, reason = [], "this table has no D-PSGD that uses every edge"
    for reference in references:
        trial = beside(reference, name)
        known = option_defaults(trial.config.method)
        own_options = {option: value for option, value in options.items() if option in known}
        trial = replace(trial, config=trial.config.but(**own_options))
        try:
            with of_the_user(f"{name} cannot be made"):
                algorithm = trial.config.algorithm(steps_per_epoch=1)
                if trial.config.graphs > 1 and hasattr(algorithm, "step"):
                    for step in range(trial.config.graphs):
                        algorithm.step(step)
        except ConfigError as error:
            reason = str(error)
        else:
            trials.append(trial)
    if not trials:
        raise ConfigError(f"--methods {name} cannot be added to this table: {reason}")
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
    config = config.but(dataset=dataset, augment=config.augment and dataset in DATASETS and DATASETS[dataset].augment)
    if dataset in IMAGE_SETS:  # the presets take subsets of a fixed size from these
        return config
    return config.but(train_images=None, test_images=None, interim_images=None)


def with_fields(config: RunConfig, dataset: str = "", epochs: int = 0, **settings: Any) -> RunConfig:
    """Return the run with other fields. Raises ConfigError for one that is invalid or has no effect."""
    config = with_dataset(config, dataset) if dataset else config
    config = with_epochs(config, epochs) if epochs else config
    if settings.get("workers", config.workers) != config.workers and config.graph.startswith("paper:"):
        settings.setdefault("graph", "ring" if settings["workers"] > 2 else "line")
    config = config.but(**settings)
    if settings.keys() <= {"model", "lr", "precision"}:  # the parser has checked these, so torch need not be loaded
        return config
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
    parse(config.graph, config.workers)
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
