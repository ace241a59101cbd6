"""Settings of the paper's scripts that can be changed on the command line."""

import argparse
import warnings
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace

from aldsgd.support import choices
from aldsgd.support.errors import ConfigError
from baselines import discovery
from experiments.running.configuration import RunConfig
from experiments.running.options import finite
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
#: The tables show accuracy, so the text dataset and its models are left out.
DATASETS = (*LARGE_IMAGE_SETS, "digits")
MODELS = tuple(name for name in choices.MODELS if name not in ("gru", "gpt"))
MAX_EPOCHS = 100_000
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

    def __bool__(self) -> bool:
        return bool(self.flags())

    def flags(self) -> list[str]:
        """Return the command-line arguments that give these overrides."""
        values = {"--dataset": self.dataset, "--model": self.model, "--epochs": self.epochs, "--lr": self.lr}
        values |= {COEFFICIENTS[name][0]: value for name, value in self.coefficients.items()}
        words = ["--methods", *self.methods] if self.methods else []
        for flag, value in values.items():
            if value is not None:
                words += [flag, str(value)]
        return words

    def describe(self) -> str:
        """Return the sentence that states the changes, such as "Changed: w_N = 0.5 (default 0.3)."."""
        defaults = discovery.METHODS["aldsgd"].defaults
        values = {"dataset": self.dataset, "model": self.model, "epochs": self.epochs, "learning rate": self.lr}
        changes = [f"{name} = {value}" for name, value in values.items() if value is not None]
        for name, value in self.coefficients.items():
            changes.append(f"{symbol(name)} = {value:g} (default {defaults[name]:g})")
        return f"Changed: {', '.join(changes)}." if changes else ""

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
        if self.dataset:
            selected = trials_for_dataset(selected, self.dataset)
        if self.methods:
            selected = select_methods(selected, self.methods)
        if self.coefficients and not any(trial.config.method == "aldsgd" for trial in selected):
            flag = COEFFICIENTS[next(iter(self.coefficients))][0]
            raise ConfigError(f"{flag} is a coefficient of AL-DSGD, which --methods leaves out; add aldsgd")
        changed = (replace(trial, config=self.change(trial.config)) for trial in selected)
        # Two groups become one if they differed only in the model.
        return list({(trial.group, trial.label): trial for trial in changed}.values())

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
        if config.method == "aldsgd":
            # A part that a row of the ablation switches off stays off.
            active = {name: value for name, value in self.coefficients.items() if config.options.get(name) != 0}
            config = config.but(**active)
        return config


def symbol(name: str) -> str:
    """Return the paper's symbol of a coefficient, such as "w_N" for c1."""
    return COEFFICIENTS[name][1].rpartition(", ")[2]


def method_name(config: RunConfig) -> str:
    """Return the name under which ``--methods`` selects a run. D-PSGD has one name for both of its schedules."""
    if config.method == "aldsgd":
        return "aldsgd_matcha" if config.core == "matcha" else "aldsgd"
    return "dpsgd" if config.method == "dpsgd_released" else config.method


def select_methods(trials: Sequence[Trial], names: Sequence[str]) -> list[Trial]:
    """Keep the trials of the named methods. A method that the study lacks is added beside each D-PSGD row."""
    declared = {method_name(trial.config) for trial in trials}
    references: dict[tuple[str, ...], Trial] = {}
    for trial in trials:
        if trial.config.method == "dpsgd":
            references.setdefault(trial.group, trial)

    added = [trial for name in names if name not in declared for trial in add_method(name, list(references.values()))]
    selected = [trial for trial in trials if method_name(trial.config) in names] + added
    groups = list(dict.fromkeys(trial.group for trial in trials))
    return sorted(selected, key=lambda trial: groups.index(trial.group))


def add_method(name: str, references: Sequence[Trial]) -> list[Trial]:
    """Return a trial of a method beside each reference that it can run with. Some methods cannot rotate graphs."""
    trials, reason = [], "this table has no D-PSGD that uses every edge"
    for reference in references:
        trial = beside(reference, name)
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
    config = config.but(dataset=dataset, augment=config.augment and dataset in CIFAR)
    if dataset in LARGE_IMAGE_SETS:
        return config
    return config.but(train_images=None, test_images=None, interim_images=None)


def with_epochs(config: RunConfig, epochs: int) -> RunConfig:
    """Return the run with another length. The learning rate drops at the same fractions of the training."""
    scale = epochs / config.epochs
    drops = {round(epoch * scale): factor for epoch, factor in config.lr_drops}
    return config.but(
        epochs=epochs,
        lr_drops=tuple((epoch, factor) for epoch, factor in drops.items() if 0 < epoch < epochs),
        eval_every=max(1, min(config.eval_every, round(config.eval_every * scale))),
    )


def number(text: str) -> float:
    """Parse a finite number. argparse shows this function's name in its error message."""
    return float(finite(text))


def add_override_options(parser: argparse.ArgumentParser) -> None:
    """Add the options that ``read_overrides`` reads."""
    group = parser.add_argument_group(
        "changed settings",
        "Changing a setting trains new runs. They are stored in my_results, the table and the figure\n"
        "name the change, and the recorded results stay as they are. Without --data or --preset\n"
        "they are trained on the bundled digits, with three seeds. AL-DSGD's\n"
        f"{USUAL_RANGE}.",
    )
    group.add_argument(
        "--methods",
        nargs="+",
        metavar="METHOD",
        help=f"show only these of {', '.join(PAPER_METHODS)}. Any other method of docs/methods.md, or your own as "
        "module:Class, is added beside D-PSGD on equal terms",
    )
    group.add_argument("--dataset", help=f"one of {', '.join(DATASETS)}, or your own (docs/data.md)")
    group.add_argument("--model", help=f"one of {', '.join(MODELS)}, or your own as module:function")
    group.add_argument("--epochs", type=int, help="number of epochs; the learning rate schedule is rescaled")
    group.add_argument("--lr", type=number, help="learning rate of every method")
    defaults = discovery.METHODS["aldsgd"].defaults
    for name, (paper_flag, meaning) in COEFFICIENTS.items():
        described = f"{meaning} (default: {defaults[name]})"
        group.add_argument(paper_flag, f"--{name}", dest=name, type=number, metavar="X", help=described)


def read_overrides(options: argparse.Namespace) -> Overrides:
    """Return what the command line changes. Raises ConfigError for a value that no run can have."""
    if options.epochs is not None and not 1 <= options.epochs <= MAX_EPOCHS:
        raise ConfigError(f"--epochs {options.epochs} must be between 1 and {MAX_EPOCHS}")
    if options.lr is not None and options.lr <= 0:
        raise ConfigError(f"--lr {options.lr:g} must be above zero")
    for flag, known in (("dataset", DATASETS), ("model", MODELS)):
        value = getattr(options, flag)
        if value is not None and value not in known and ":" not in value:
            raise ConfigError(f"--{flag} {value!r} is not available here; choose one of: {', '.join(known)}")
    methods = list(dict.fromkeys(map(read_method, options.methods))) if options.methods else None
    return Overrides(
        methods=methods,
        dataset=options.dataset,
        model=options.model,
        epochs=options.epochs,
        lr=options.lr,
        coefficients={name: getattr(options, name) for name in COEFFICIENTS if getattr(options, name) is not None},
    )


def read_method(text: str) -> str:
    """Return the name of a method, also for the paper's spellings such as "D-PSGD" and "AL-DSGD on MATCHA"."""
    spelling = text.lower().replace(" on d-psgd", "").replace(" on ", "").replace("-", "").replace("_", "")
    for name in PAPER_METHODS:
        if spelling == name.replace("_", ""):
            return name
    if text not in discovery.METHODS and ":" not in text:
        raise ConfigError(
            f"unknown method {text!r} in --methods; choose from {', '.join(PAPER_METHODS)} and docs/methods.md"
        )
    return text
