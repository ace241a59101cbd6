"""A run on the command line: an option for each of its fields and of every method's, and what they say together."""

import argparse
import sys
import warnings
from collections.abc import Sequence
from dataclasses import Field, fields
from pathlib import Path
from typing import Any, get_type_hints

from aldsgd.method.catalogue import Method
from aldsgd.support.choices import OF_BATCHNORM, UNNORMALISED
from aldsgd.support.errors import ConfigError
from baselines import discovery as registry
from experiments.running.configuration import DEFAULTS, RunConfig, option_names
from experiments.running.options import OWN, Parser, add_fields, add_option, parser, read_fields, shared
from experiments.running.run_help import Help

#: Second names for the options that torchrun rejects as ambiguous abbreviations of its own, such as --start-method.
ALIASES = {"--start": "--initial-models", "--nu": "--outer-lr"}


def run_parser(doc: str, argv: Sequence[str] | None = None) -> Parser:
    """``parser`` with an option for each field of a run, and for each of every method's, a user's own included."""
    p = parser(doc, (0,), preset=None, jobs=True, folder=OWN, add_help=False)
    p.add_argument("-h", "--help", action=Help)
    group = p.add_argument_group("configuration of the run")
    add_fields(group, RunConfig, skip=("seed",))
    given = sys.argv[1:] if argv is None else argv
    own = [word.partition("=")[2] or after for word, after in zip(given, [*given, ""][1:], strict=True)
           if word.partition("=")[0] in ("--method", "--help", "-h")]  # fmt: skip
    entries = [*(registry.method(name) for name in own if ":" in name), *registry.METHODS.values()]
    methods = p.add_argument_group("options of the methods")
    named: dict[str, list[tuple[Method, Field, Any]]] = {}
    for entry in entries:
        hints = get_type_hints(entry.options)
        for f in fields(entry.options):
            if "help" in f.metadata:
                named.setdefault(f.name, []).append((entry, f, hints[f.name]))
    for found in named.values():
        entry, _, hint = found[0]
        try:
            add_option(methods, shared([f for _, f, kind in found if kind == hint]), hint)
        except argparse.ArgumentError as error:
            raise ConfigError(f"{entry.name} has an option whose name is already taken ({error}); rename it") from None
    known = p._option_string_actions
    for name, alias in ALIASES.items():
        if alias not in known:  # a custom method may use the name
            known[alias] = known[name]
            known[name].option_strings = [name, alias]
    if "preset" not in named:
        p.add_argument("--preset", help=argparse.SUPPRESS)  # understood once, and without effect then too
    return p


def named_data(options: argparse.Namespace) -> str | None:
    """The data set that ``--data`` names, which then names no folder; None where it is one. Raises ConfigError where
    ``--dataset`` names another."""
    own = options.data
    if not own or ":" not in own or Path(own).exists():
        return None
    if options.dataset:
        raise ConfigError(f"--data {own} is a data set; leave out --dataset {options.dataset}")
    options.data = None
    return own


def configuration(options: argparse.Namespace) -> RunConfig:
    """The configuration that the options describe. An option that has no effect on it, as in a loop over methods, is
    left out with a warning."""
    found = read_fields(options, RunConfig)
    if own := named_data(options):
        found["dataset"] = own
    if options.link and {"latency", "bandwidth"} & set(found):
        raise ConfigError(
            "--link stands for a latency and a bandwidth; give either --link, or --latency and --bandwidth"
        )
    config = RunConfig(**found)
    depth = 0
    while depth < len(config.parts):  # what a method wraps is known once its own options are
        config = config.but(**read_fields(options, config.parts[depth][0].options))
        depth += 1
    if (
        "graph" not in found
        and config.uses_graph
        and 1 < config.workers <= 4096
        and config.workers != DEFAULTS["workers"]
    ):
        config = config.but(graph="ring" if config.workers > 2 else "line")
        warnings.warn(f"--graph is {config.graph}, since the default graph has 8 workers", stacklevel=2)
    used: dict[str, Any] = {}
    having: dict[str, bool] = {}
    idle: dict[str, str] = {}
    if getattr(options, "preset", None) and "preset" not in option_names(config.method):
        idle["preset"] = "has no effect: this script has no presets"
    for entry, chosen in config.parts:
        used = used | chosen.used()
        having |= {name: getattr(chosen, name) == default for name, default in entry.defaults.items()}
    for name in option_names(config.method):
        if getattr(options, name, None) is not None and used.get(name) is None and not having.get(name):
            idle[name] = (
                "has no effect with the other options"
                if name in having
                else f"is not an option of method {config.method}; it has: {', '.join(sorted(having)) or 'none'}"
            )
    for name, needs in config.unused.items():
        if found.get(name, DEFAULTS[name]) != DEFAULTS[name]:
            idle[name], config = f"has no effect without {needs}", config.but(**{name: DEFAULTS[name]})
    if config.model in UNNORMALISED:
        without = OF_BATCHNORM & set(found)
        idle |= dict.fromkeys(sorted(without), f"has no effect on model {config.model}, which has no BatchNorm")
    if config.optimizer != "sgd" and "lr" not in found:
        idle["lr"] = f"is {config.lr:g}, which suits sgd; for {config.optimizer} it is usually 0.001 to 0.01"
    for name, epoch in config.unreached.items():
        idle.setdefault(name, f"names epoch {epoch:g}, which a run of {config.epochs} does not reach")
    for name, why in idle.items():
        warnings.warn(f"--{name.replace('_', '-')} {why}", stacklevel=2)
    return config
