"""A run on the command line: an option for each of its fields and of every method's, and what they say together."""

import argparse
import sys
import warnings
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import Field, fields
from pathlib import Path
from typing import Any, get_type_hints

from aldsgd.data.catalogue import DATASETS
from aldsgd.method.catalogue import Method
from aldsgd.support.choices import OF_BATCHNORM, UNNORMALISED
from aldsgd.support.errors import ConfigError
from aldsgd.training.options import OPTIMIZER_DEFAULTS
from baselines import discovery as registry
from experiments.running.configuration import DEFAULTS, RunConfig, option_names
from experiments.running.options import Parser, add_fields, add_option, parser, read_fields, shared
from experiments.running.run_help import TOPICS, usual_help

ALIASES = {
    # The paper's names of AL-DSGD's coefficients.
    "--c1": "--w-n",
    "--c2": "--w-tau",
    "--p1": "--lambda-n",
    "--p2": "--lambda-tau",
    # torchrun rejects these as ambiguous abbreviations of its own options, such as --start-method.
    "--start": "--initial-models",
    "--nu": "--outer-lr",
}
#: Options that are applied and recorded even where they change nothing. --extend may reach the rest of a schedule.
_ONLY_WARNED = ("lr_drops", "warmup", *OF_BATCHNORM)


def run_parser(doc: str, argv: Sequence[str] | None = None) -> Parser:
    """``parser`` with an option for each field of a run, and for each of every method's, a user's own included."""
    p = parser(doc, (0,), preset=None, jobs=True, extend=True, short=usual_help, metavar="all | METHOD", help=TOPICS)
    group = p.add_argument_group("configuration of the run")
    add_fields(group, RunConfig, skip=("seed",))
    group.add_argument(
        "--worker-lr", nargs="+", metavar="LR", help="one learning rate for each worker, in place of --lr"
    )
    own = [registry.method(name) for name in _named_methods(argv, ("--method", "--help", "-h")) if ":" in name]
    _add_options_of(p, [*own, *registry.METHODS.values()])
    known = p._option_string_actions
    for name, alias in ALIASES.items():
        if alias not in known:  # a custom method may use the name
            known[alias] = known[name]
            known[name].option_strings = [name, alias]
    return p


def _named_methods(argv: Sequence[str] | None, flags: Collection[str]) -> list[str]:
    """Return the words that follow these flags, before any parser knows the other options."""
    words = sys.argv[1:] if argv is None else argv
    pairs = zip(words, [*words, ""][1:], strict=True)
    return [word.partition("=")[2] or after for word, after in pairs if word.partition("=")[0] in flags]


def _add_options_of(p: argparse.ArgumentParser, entries: Iterable[Method], skip: Collection[str] = ()) -> None:
    group = p.add_argument_group("options of the methods")
    named: dict[str, list[tuple[Method, Field, Any]]] = {}
    for entry in entries:
        hints = get_type_hints(entry.options)
        for f in fields(entry.options):
            if "help" in f.metadata and f.name not in skip:
                named.setdefault(f.name, []).append((entry, f, hints[f.name]))
    for found in named.values():
        entry, _, hint = found[0]
        try:
            add_option(group, shared([f for _, f, kind in found if kind == hint]), hint)
        except argparse.ArgumentError as error:
            raise ConfigError(f"{entry.name} has an option whose name is already taken ({error}); rename it") from None


def add_method_options(p: argparse.ArgumentParser, argv: Sequence[str] | None = None) -> None:
    """Give another command the options of the method that its ``--method`` names, spelled as in ``experiments.run``.

    An option whose flag the command already has is left to the command. Raises ConfigError if such a flag is
    given, and a user's class means something else by it.
    """
    entries = [registry.method(name) for name in _named_methods(argv, ("--method",))[-1:] if name]
    if any({"core", "inner"} & entry.defaults.keys() for entry in entries):
        entries += [entry for entry in registry.METHODS.values() if entry.core or entry.inner]
    names = {name for entry in entries for name in entry.defaults}
    taken = {name for name in names if f"--{name.replace('_', '-')}" in p._option_string_actions}
    for name in taken - registry.options_of(registry.METHODS.of_paper):
        if _named_methods(argv, [flag := f"--{name.replace('_', '-')}"]) and ":" in entries[0].name:
            raise ConfigError(f"{flag} is an option of this command and of {entries[0].name}; rename the method's")
    _add_options_of(p, entries, skip=taken)
    p.set_defaults(options_of_methods=names - taken)


def read_method_options(options: argparse.Namespace, method: str, known: Mapping[str, Any]) -> dict[str, Any]:
    """Remove the options of ``add_method_options`` from the parsed ones, and return those that were given.

    ``known`` are options that the command has read itself, such as the base algorithm. Raises ConfigError for one that
    neither the method nor one inside it has.
    """
    typed = {name: vars(options).pop(name, None) for name in vars(options).pop("options_of_methods")}
    given: dict[str, Any] = {}
    depth = 0
    while typed and depth < len(parts := registry.nested_methods(registry.method(method), {**known, **given}, None)):
        given |= read_fields(argparse.Namespace(**typed), parts[depth][0].options)
        depth += 1
    if unknown := sorted(name for name, value in typed.items() if value is not None and name not in given):
        raise ConfigError(f"--{unknown[0].replace('_', '-')} is not an option of method {method}")
    return given


def named_data(options: argparse.Namespace) -> str | None:
    """The data set that ``--data`` names, which then names no folder; None where it is one. Raises ConfigError where
    ``--dataset`` names another."""
    own = options.data
    if not own or Path(own).exists() or not (":" in own or own in DATASETS):
        return None
    if options.dataset:
        raise ConfigError(f"--data {own} is a data set; leave out --dataset {options.dataset}")
    options.data = None
    return own


def configuration(options: argparse.Namespace) -> RunConfig:
    """Return the configuration that the options describe. Raises ConfigError for an option that has no effect on it."""
    given = read_fields(options, RunConfig)
    if isinstance(given.get("lr"), tuple):
        raise ConfigError("--lr takes one value here; give a learning rate for each worker as --worker-lr")
    if rates := getattr(options, "worker_lr", None):
        if "lr" in given:
            raise ConfigError("--worker-lr replaces --lr; give only one of them")
        given |= read_fields(argparse.Namespace(lr=rates), RunConfig)
    if own := named_data(options):
        given["dataset"] = own
    if options.data and "dataset" not in given and not Path(options.data).is_file():
        raise ConfigError(
            f"--data {options.data} names a folder, but no data set; add --dataset NAME, such as cifar10, or give "
            "--data folder:PATH for your own images"
        )
    if options.link and {"latency", "bandwidth"} & set(given):
        raise ConfigError(
            "--link stands for a latency and a bandwidth; give either --link, or --latency and --bandwidth"
        )
    config = RunConfig(**OPTIMIZER_DEFAULTS[given.get("optimizer", DEFAULTS["optimizer"])] | given)
    depth = 0
    while depth < len(config.parts):  # what a method wraps is known once its own options are
        config = config.but(**read_fields(options, config.parts[depth][0].options))
        depth += 1
    needs_other_graph = 1 < config.workers <= 4096 and config.workers != DEFAULTS["workers"]
    if "graph" not in given and config.uses_graph and needs_other_graph:
        config = config.but(graph="ring" if config.workers > 2 else "line")
        warnings.warn(f"--graph is {config.graph}, since the default graph has 8 workers", stacklevel=2)
    for name, why in _without_effect(config, options, given):
        message = f"--{name.replace('_', '-')} {why}"
        if name not in _ONLY_WARNED or name in config.unused:
            raise ConfigError(message)
        if name in OF_BATCHNORM or not (options.extend or options.keep_state):
            warnings.warn(message, stacklevel=2)
    return config


def _without_effect(config: RunConfig, options: argparse.Namespace, given: dict) -> Iterator[tuple[str, str]]:
    """Yield each option that was given and changes nothing in the run, with the reason."""
    used: dict[str, Any] = {}
    is_default: dict[str, bool] = {}
    for entry, chosen in config.real_parts:
        used |= chosen.used()
        is_default |= {name: getattr(chosen, name) == default for name, default in entry.defaults.items()}
    for name in sorted(option_names(config.method)):
        if getattr(options, name, None) is None or used.get(name) is not None or is_default.get(name):
            continue
        if name in is_default:
            yield name, "has no effect with the other options"
        else:
            yield name, f"is not an option of method {config.method}; it has: {', '.join(sorted(is_default)) or 'none'}"
    for name, needs in config.unused.items():
        if given.get(name, DEFAULTS[name]) != DEFAULTS[name]:
            yield name, f"has no effect without {needs}"
    for name in sorted(OF_BATCHNORM & set(given)) if config.model in UNNORMALISED else ():
        yield name, f"has no effect on model {config.model}, which has no BatchNorm"
    for name, epoch in config.unreached.items():
        yield name, f"names epoch {epoch:g}, which a run of {config.epochs} does not reach"
