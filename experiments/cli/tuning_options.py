"""The command line of ``experiments.run --methods``, which compares several methods at their best learning rates."""

import argparse
from argparse import Namespace
from pathlib import Path
from typing import Any

from aldsgd.support.errors import ConfigError
from aldsgd.support.paths import expand_arguments
from baselines import discovery
from experiments.cli.sweep_options import take_axes
from experiments.report.paper import wording
from experiments.running.configuration import RunConfig, linked, option_names
from experiments.running.options import Execution, Parser, launched, read_fields
from experiments.running.run_options import configuration
from experiments.study.changing import options_of
from experiments.study.overrides import flag_of
from experiments.study.tuning import FINAL_SEEDS, GRID_FACTORS, TUNING_SEEDS, VALIDATION_SHARE, Tuning
from figures.options import OWN_FIGURES, add_style_options

#: After the name of AL-DSGD or of a variant, this selects MATCHA as its base algorithm.
_ON_MATCHA = "_matcha"
#: Fields that a comparison gives only to the methods that can use them.
_WHERE_USED = ("graph", "graphs", "graph_order", "disconnected", "virtual")
#: The options that need ``--methods``, by the names under which they are parsed.
_OWN_OPTIONS = {"tuning_seeds": "--tuning-seeds", "out": "--out", "figure_width": "--width", "figure_style": "--style"}


def _method_and_core(name: str) -> tuple[str, str | None]:
    return (name.removesuffix(_ON_MATCHA), "matcha") if name.endswith(_ON_MATCHA) else (name, None)


def named_methods(arguments: list[str]) -> list[str]:
    """Return the methods after ``--methods``. The parser needs them first, since they add their options to it."""
    scanner = Parser(add_help=False)
    scanner.add_argument("--methods", nargs="*", default=[])
    return [_method_and_core(name)[0] for name in scanner.parse_known_args(expand_arguments(arguments))[0].methods]


def add_tuning_options(parser: argparse.ArgumentParser) -> None:
    """Add ``--methods``, and the options that belong to it."""
    group = parser.add_argument_group("fair comparison of several methods")
    group.add_argument(
        "--methods",
        nargs="+",
        metavar="METHOD",
        help="tune each of these methods over the values of --lr on --validation samples (default: six rates, and a "
        f"tenth of the samples), retrain it with --seeds (default: {len(FINAL_SEEDS)} seeds), and compare it with the "
        f"first; after AL-DSGD or a variant, {_ON_MATCHA} selects MATCHA as its base algorithm",
    )
    seeds = " ".join(map(str, TUNING_SEEDS))
    group.add_argument("--tuning-seeds", type=int, nargs="+", metavar="SEED", help=f"of the search (default: {seeds})")
    if "--out" not in parser._option_string_actions:  # a custom method may use the name
        described = f"folder for its figure and table (default: that of --results, else {OWN_FIGURES})"
        group.add_argument("--out", type=Path, metavar="DIR", help=described)
    add_style_options(parser)


def check_without_methods(options: Namespace) -> None:
    """Raise ConfigError for an option that only a comparison of several methods reads."""
    of_method = option_names(options.method or RunConfig.method)
    for name, flag in _OWN_OPTIONS.items():
        if getattr(options, name) is not None and name not in of_method:
            raise ConfigError(f"{flag} has no effect without --methods; leave it out")


def _configure(options: Namespace, name: str, all_options: set[str]) -> tuple[RunConfig, set[str]]:
    """Return the run of one method, and the names of the given options that do not apply to it."""
    method, core = _method_and_core(name)
    if core and "core" not in discovery.method(method).defaults:
        raise ConfigError(f"{method} has no base algorithm to choose; write it without {_ON_MATCHA}")
    given = vars(options) | {"method": method, "core": core or options.core}
    inside = {field: given[field] for field in ("core", "inner") if given[field] is not None}
    plain = RunConfig(method=method, graphs=2, virtual=True, options=inside)
    foreign = (all_options - options_of(plain).keys()) | (plain.unused.keys() & _WHERE_USED)
    config = configuration(own := Namespace(**given | dict.fromkeys(foreign)))
    if own.data is None:  # it named a dataset, and no folder
        options.dataset, options.data = config.dataset, None
    return linked(config, options.link), foreign


def _label(config: RunConfig) -> str:
    label, core = discovery.method(config.method).label, config.record().get("core")
    return label if core in (None, "dpsgd") else f"{label} on {wording.BASE_NAMES.get(core, core)}"


def read_methods(options: Namespace) -> dict[str, RunConfig]:
    """Return label -> run for each method. An option goes to the methods that have it. Raises ConfigError."""
    if options.method or options.extend:
        raise ConfigError(f"--methods cannot be combined with {'--method' if options.method else '--extend'}")
    if launched() > 1:
        raise ConfigError("the final runs depend on the search: start this command without a launcher, and use --jobs")
    if swept := take_axes(options):
        raise ConfigError(f"--methods tunes only --lr; give {flag_of(next(iter(swept)))} one value")
    shared = Namespace(**vars(options) | {"lr": None, "validation": None})
    all_options = set().union(*(option_names(_method_and_core(name)[0]) for name in options.methods))
    configs, foreign = zip(*(_configure(shared, name, all_options) for name in options.methods), strict=True)
    options.data = shared.data
    for name in sorted(set.intersection(*foreign)):
        if getattr(options, name, None) is not None:
            raise ConfigError(f"{flag_of(name)} has no effect on any of these methods; leave it out")
    methods = {_label(config): config for config in configs}
    if len(methods) < max(2, len(configs)):
        raise ConfigError("--methods needs two or more methods with different names; for one, use --method")
    if len({config.in_virtual_time for config in configs}) > 1:
        raise ConfigError("an asynchronous method can be compared with the others only in virtual time; add --virtual")
    return methods


def _read_field(name: str, typed: object) -> Any:
    return read_fields(Namespace(**{name: typed}), RunConfig).get(name)


def read_tuning(options: Namespace, methods: dict[str, RunConfig], execution: Execution) -> Tuning:
    """Return the search and the final runs that a command line asks for. Raises ConfigError."""
    first = next(iter(methods.values()))
    if not isinstance(first.lr, float):
        raise ConfigError("--methods tunes one learning rate for all workers; leave out those of single workers")
    given = {_read_field("lr", [rate]) for rate in options.lr or ()}
    rates = sorted(given or (first.lr * factor for factor in GRID_FACTORS))
    if len(rates) < 2:
        raise ConfigError("--methods tunes the learning rate; give --lr two or more values, or leave it out")
    for rate in rates:
        first.but(lr=rate).settings()  # an invalid value is rejected before any other is trained
    tuning_seeds = list(dict.fromkeys(options.tuning_seeds or TUNING_SEEDS))
    if not all(0 <= seed < 2**32 for seed in tuning_seeds):
        raise ConfigError("--tuning-seeds must not be negative, and must be below 2^32")
    if shared := sorted({*tuning_seeds} & {*options.seeds}):
        raise ConfigError(f"seed {shared[0]} is also a seed of the search; give other --seeds or --tuning-seeds")
    validation = _held_out(options, first, execution)
    return Tuning(methods=methods, rates=rates, validation=validation, tuning_seeds=tuning_seeds, seeds=options.seeds)


def _held_out(options: Namespace, config: RunConfig, execution: Execution) -> int:
    from experiments.running.samples import samples_of  # only here, since it loads torch

    if (given := _read_field("validation", options.validation)) is not None:
        return given
    return max(1, round(VALIDATION_SHARE * len(samples_of(config, execution).train_targets)))
