"""The options that change a study's settings."""

import argparse
from collections.abc import Sequence
from dataclasses import Field, fields
from typing import Any, get_type_hints

from aldsgd.support import choices
from aldsgd.support.errors import ConfigError
from baselines import discovery
from experiments.cli.sweep_options import accept_several
from experiments.running.configuration import NAMES, RunConfig
from experiments.running.options import Parser, add_fields, add_option, finite, is_numeric, read_fields
from experiments.study.overrides import COEFFICIENTS, LARGE_IMAGE_SETS, PAPER_METHODS, Overrides, flag_of

#: The tables show accuracy, so the text dataset and its models are left out.
DATASETS = (*LARGE_IMAGE_SETS, "digits")
MODELS = tuple(name for name in choices.MODELS if name not in ("gru", "gpt"))
MAX_EPOCHS = 100_000
#: The fields of a run that are set as in ``experiments.run``.
SETTINGS = (
    "graph",
    "graph_order",
    "split",
    "dirichlet_alpha",
    "min_shard",
    "momentum",
    "nesterov",
    "batch",
    "start_scaled",
)


def number(text: str) -> float:
    """Parse a finite number. argparse shows this function's name in its error message."""
    return float(finite(text))


def add_override_options(parser: argparse.ArgumentParser) -> None:
    """Add the options that ``read_overrides`` reads."""
    group = parser.add_argument_group(
        "changed settings",
        "Changing a setting trains new runs, which are stored in my_results, and compares them with the\n"
        "default. A number can be given several values, as in --lambda-n 0 0.1 0.4; two such settings\n"
        "give a heat map. Without --preset, --data or --dataset, the bundled digits are used, with\n"
        "three seeds.\n"
        "AL-DSGD's coefficients are usually between 0 and 0.5, and each pair should add up to at most 1.",
    )
    group.add_argument(
        "--methods",
        nargs="+",
        metavar="METHOD",
        help=f"show only these of {', '.join(PAPER_METHODS)}. Any other method of docs/api.md, or your own as "
        "module:Class, is added beside D-PSGD on equal terms, and takes its options as in experiments.run",
    )
    group.add_argument("--dataset", help=f"one of {', '.join(DATASETS)}, or your own (docs/data.md)")
    group.add_argument("--model", help=f"one of {', '.join(MODELS)}, or your own as module:function")
    group.add_argument("--epochs", type=int, help="number of epochs; the learning rate schedule is rescaled")
    group.add_argument("--lr", type=number, help="learning rate of every method")
    add_fields(group, RunConfig, skip=[name for name in NAMES if name not in SETTINGS])
    graph = parser._option_string_actions["--graph"]
    # The default of a single run does not apply here.
    graph.help = vars(graph).pop("field").metadata["help"] + " (default: the experiment's own)"
    parser._option_string_actions["--batch-size"] = parser._option_string_actions["--batch"]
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
    methods = list(dict.fromkeys(options.methods)) if options.methods else None
    settings = argparse.Namespace(**{name: getattr(options, name, None) for name in SETTINGS})
    if settings.dirichlet_alpha is not None:
        settings.split = settings.split or "dirichlet"
    return Overrides(
        methods=methods,
        dataset=options.dataset,
        model=options.model,
        epochs=options.epochs,
        lr=options.lr,
        coefficients={name: getattr(options, name) for name in COEFFICIENTS if getattr(options, name) is not None},
        settings=read_fields(settings, RunConfig),
        method_options=read_method_options(options),
    )


def _method_fields(methods: Sequence[str] | None) -> dict[str, tuple[str, Field[Any], Any]]:
    """Return name -> (method, field, type) of every option of the added methods, and the numeric ones of the paper's.

    The coefficients of AL-DSGD are left out, because they have options of their own.
    """
    found: dict[str, tuple[str, Field[Any], Any]] = {}
    added = [name for name in methods or () if name not in PAPER_METHODS]
    for method in (*added, "aldsgd", "matcha"):
        described = discovery.method(method).options
        hints = get_type_hints(described)
        for field in fields(described):
            is_offered = "help" in field.metadata and (method in added or is_numeric(hints[field.name]))
            if is_offered and field.name not in COEFFICIENTS:
                found.setdefault(field.name, (method, field, hints[field.name]))
    return found


def add_method_options(parser: argparse.ArgumentParser, arguments: Sequence[str]) -> None:
    """Add the options of the methods, including those that ``--methods`` adds in these command-line arguments.

    Then let every numeric setting take several values.
    """
    scanner = Parser(add_help=False)
    scanner.add_argument("--methods", nargs="*")
    method_fields = _method_fields(scanner.parse_known_args(arguments)[0].methods)
    group = parser.add_argument_group("other options of the methods")
    for method, field, hint in method_fields.values():
        try:
            add_option(group, field, hint)
        except argparse.ArgumentError:
            raise ConfigError(f"{method} has an option {flag_of(field.name)}, as this script has; rename it") from None
    accept_several(parser, also=["epochs", "lr", *COEFFICIENTS])


def read_method_options(options: argparse.Namespace) -> dict[str, Any]:
    values: dict[str, Any] = {}
    for name, (method, _, _) in _method_fields(options.methods).items():
        given = argparse.Namespace(**{name: getattr(options, name, None)})
        values |= read_fields(given, discovery.method(method).options)
    return values
