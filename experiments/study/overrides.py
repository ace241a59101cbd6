"""Settings of the paper's scripts that can be changed on the command line."""

import os
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Any

from aldsgd.records.keys import without_folders
from baselines import discovery
from experiments.running.configuration import RunConfig

#: Option of AL-DSGD -> (its flag under the paper's name, what it is).
COEFFICIENTS = {
    "c1": ("--w-n", "averaging weight of the best worker, w_N"),
    "c2": ("--w-tau", "averaging weight of the maximum-degree worker, w_tau"),
    "p1": ("--lambda-n", "force toward the best worker, lambda_N"),
    "p2": ("--lambda-tau", "force toward the maximum-degree worker, lambda_tau"),
}
#: The names that ``--methods`` has for the paper's four methods.
PAPER_METHODS = ("dpsgd", "matcha", "aldsgd", "aldsgd_matcha")
#: The presets take subsets of a fixed size from these datasets.
LARGE_IMAGE_SETS = ("cifar10", "cifar100", "fashionmnist", "mnist", "svhn")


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


def symbol(name: str) -> str:
    """Return the paper's symbol of a coefficient, such as "w_N" for c1. Any other setting keeps its name."""
    return COEFFICIENTS[name][1].rpartition(", ")[2] if name in COEFFICIENTS else name


def method_name(config: RunConfig) -> str:
    """Return the name under which ``--methods`` selects a run. D-PSGD has one name for both of its schedules."""
    if config.method == "aldsgd":
        return "aldsgd_matcha" if config.core == "matcha" else "aldsgd"
    return "dpsgd" if config.method == "dpsgd_released" else config.method
