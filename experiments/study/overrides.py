"""The settings that a command line changes in a study, and their names in commands and captions."""

from collections.abc import Mapping
from typing import Any

from aldsgd.tables.words import COEFFICIENTS, shareable, symbol
from baselines import discovery
from experiments.running.configuration import NAMES, RunConfig

#: Changed settings by name: fields of a run, options of methods, and ``methods``, which selects or adds rows.
Overrides = Mapping[str, Any]
#: The names that ``--methods`` has for the paper's four methods.
PAPER_METHODS = ("dpsgd", "matcha", "aldsgd", "aldsgd_matcha")


def method_options(overrides: Overrides) -> dict[str, Any]:
    """Return the changed options of methods, including the coefficients of AL-DSGD."""
    return {name: value for name, value in overrides.items() if name != "methods" and name not in NAMES}


def describe(overrides: Overrides) -> str:
    """Return the sentence that states the changes, such as "Changed: w_N = 0.5 (default 0.3)."."""
    defaults, changes, coefficients = discovery.METHODS["aldsgd"].defaults, [], []
    for name, value in shareable(overrides).items():
        if name in COEFFICIENTS:
            coefficients.append(f"{symbol(name)} = {value:g} (default {defaults[name]:g})")
        elif name != "methods" and value is not None:
            changes.append(f"{'learning rate' if name == 'lr' else name} = {value}")
    return f"Changed: {', '.join(changes + coefficients)}." if changes or coefficients else ""


def flag_of(name: str) -> str:
    return COEFFICIENTS[name][0] if name in COEFFICIENTS else f"--{name.replace('_', '-')}"


def as_flags(values: Mapping[str, Any]) -> list[str]:
    """Return the command-line arguments that give options these values."""
    words = []
    for name, value in values.items():
        if isinstance(value, bool):
            words.append(flag_of(name if value else f"no_{name}"))
        elif isinstance(value, tuple | list):
            words += [flag_of(name), *map(str, value)]
        else:
            words += [flag_of(name), "none" if value is None else str(value)]
    return words


def method_name(config: RunConfig) -> str:
    """Return the name under which ``--methods`` selects a run. D-PSGD has one name for both of its schedules."""
    if config.method == "aldsgd":
        return "aldsgd_matcha" if config.core == "matcha" else "aldsgd"
    return "dpsgd" if config.method == "dpsgd_released" else config.method
