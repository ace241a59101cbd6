"""The options that change a study's settings, and what a command line changes with them."""

import argparse
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import Field, dataclass, field, fields
from typing import Any, get_type_hints

from aldsgd.data.catalogue import CLASSIFICATION_SETS
from aldsgd.support import choices
from aldsgd.support.errors import ConfigError
from aldsgd.tables.words import COEFFICIENTS, shareable, symbol
from baselines import discovery
from experiments.cli.sweep_options import accept_several, at_default, at_each_point, take_axes
from experiments.running.configuration import NAMES, RunConfig
from experiments.running.options import Parser, add_fields, add_option, finite, is_numeric, positive, read_fields
from experiments.study.definition import Study
from experiments.study.overrides import PAPER_METHODS, Overrides, as_flags, flag_of, method_options

#: The tables show accuracy, so the language models are left out.
MODELS = tuple(name for name in choices.MODELS if name not in ("gru", "gpt"))
MAX_EPOCHS = 100_000
#: The learning rate of the MLP on the digits, as in quickstart.
DIGITS_LR = 0.1
#: The options that say what is trained, in the order in which commands and file names have them.
TASK = ("methods", "dataset", "model", "workers", "epochs", "lr")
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
    "precision",
)


@dataclass(frozen=True)
class Changes:
    """The changed settings of one command.

    Attributes:
        typed: The changes that have one value. A sweep is compared with these.
        swept: The names of the settings that have several values.
        typed_points: The changes at each combination of these values.
        on_digits: Whether the runs are moved to the bundled digits, because the command names no data.
    """

    typed: Overrides = field(default_factory=dict)
    swept: Sequence[str] = ()
    typed_points: Sequence[Overrides] = ()
    on_digits: bool = False

    def _complete(self, typed: Overrides) -> Overrides:
        if not self.on_digits:
            return typed
        overrides = {"dataset": "digits", "model": "mlp", "lr": DIGITS_LR, **typed}
        return {name: overrides[name] for name in (*TASK, *typed) if name in overrides}

    @property
    def points(self) -> list[Overrides]:
        """The overrides at each value of a sweep, or the only ones of any other command."""
        return [self._complete(typed) for typed in self.typed_points or [self.typed]]

    def __bool__(self) -> bool:
        return bool(self.points[0])

    def defaults(self, study: Study, preset: str) -> list[Overrides]:
        """Return what the points can be compared with, the closest first.

        Each entry resets one more kind of change. The dataset defines the task, so it stays.
        """
        candidates = [self.typed]
        settings = [name for name in SETTINGS if name != "precision"]
        for reset in (method_options(self.typed), settings, ["precision"], ["lr"], ["epochs"], ["model"]):
            if candidates[-1].keys() & reset:
                candidates.append({name: value for name, value in candidates[-1].items() if name not in reset})
        valid = []
        for default in map(self._complete, candidates[:1] if self.swept else candidates[1:]):
            with suppress(ConfigError):  # an added method may need the change, such as another graph
                study.plan(preset, overrides=default)
                valid.append(default)
        return valid

    @property
    def asks_question(self) -> bool:
        """Whether the changes call for a comparison with the default.

        Fewer epochs are usually meant to save time, and a dataset needs its own model and learning rate.
        """
        return bool(self.swept or self.typed.keys() - TASK) or ("lr" in self.typed and "dataset" not in self.typed)

    @property
    def trains_default(self) -> bool:
        """Whether the default is trained too. A sweep needs it, and on the digits it takes seconds."""
        return bool(self.swept) or (self.asks_question and self.points[0].get("dataset") == "digits")

    def flags(self, *, without_folders: bool = False) -> list[str]:
        """Return the command-line arguments that give these changes."""
        axes = {name: [*dict.fromkeys(point[name] for point in self.points)] for name in self.swept}
        values = {**self.points[0], **axes}
        return as_flags(shareable(values) if without_folders else values)

    def point_name(self, overrides: Overrides) -> str:
        """Return what follows a label in a sweep, such as ", lambda_N = 0.1"."""
        return "".join(f", {symbol(name)} = {overrides.get(name, 'default')}" for name in self.swept)

    def adds_runs(self, study: Study, preset: str) -> bool:
        """Return whether they ask for runs that the study does not declare, and do not just select rows."""
        if not self:
            return False
        declared = {trial.config.key for trial, _ in study.plan(preset)}
        planned = (trial for point in self.points for trial, _ in study.plan(preset, overrides=point))
        return any(trial.config.key not in declared for trial in planned)


def number(text: str) -> float:
    """Parse a finite number. argparse shows this function's name in its error message."""
    return float(finite(text))


def add_override_options(parser: argparse.ArgumentParser) -> None:
    """Add the options that ``read_changes`` reads."""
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
        "module:Class, is added beside D-PSGD on equal terms, and takes its options as in experiments.run. A subclass "
        "of ALDSGD is added beside each row of AL-DSGD",
    )
    group.add_argument("--dataset", help=f"one of {', '.join(CLASSIFICATION_SETS)}, or your own (docs/data.md)")
    group.add_argument("--model", help=f"one of {', '.join(MODELS)}, or your own as module:function")
    group.add_argument("--workers", type=positive, help="number of workers; a ring replaces the paper's graphs")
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


def _method_fields(methods: Sequence[str] | None) -> dict[str, tuple[str, Field[Any], Any]]:
    """Return name -> (method, option, type) of every option of the added methods, and the numeric ones of the paper's.

    The coefficients of AL-DSGD are left out, because they have options of their own.
    """
    found: dict[str, tuple[str, Field[Any], Any]] = {}
    added = [name for name in methods or () if name not in PAPER_METHODS]
    for method in (*added, "aldsgd", "matcha"):
        described = discovery.method(method).options
        hints = get_type_hints(described)
        for option in fields(described):
            is_offered = "help" in option.metadata and (method in added or is_numeric(hints[option.name]))
            if is_offered and option.name not in COEFFICIENTS:
                found.setdefault(option.name, (method, option, hints[option.name]))
    return found


def add_method_options(parser: argparse.ArgumentParser, arguments: Sequence[str]) -> None:
    """Add the options of the methods, including those that ``--methods`` adds in these command-line arguments.

    Then let every numeric setting take several values.
    """
    scanner = Parser(add_help=False)
    scanner.add_argument("--methods", nargs="*")
    method_fields = _method_fields(scanner.parse_known_args(arguments)[0].methods)
    group = parser.add_argument_group("other options of the methods")
    for method, option, hint in method_fields.values():
        try:
            add_option(group, option, hint)
        except argparse.ArgumentError:
            raise ConfigError(f"{method} has an option {flag_of(option.name)}, as this script has; rename it") from None
    accept_several(parser, also=["epochs", "lr", *COEFFICIENTS])


def _read_overrides(options: argparse.Namespace) -> Overrides:
    if options.epochs is not None and not 1 <= options.epochs <= MAX_EPOCHS:
        raise ConfigError(f"--epochs {options.epochs} must be between 1 and {MAX_EPOCHS}")
    if options.lr is not None and options.lr <= 0:
        raise ConfigError(f"--lr {options.lr:g} must be above zero")
    for flag, known in (("dataset", CLASSIFICATION_SETS), ("model", MODELS)):
        value = getattr(options, flag)
        if value is not None and value not in known and ":" not in value:
            raise ConfigError(f"--{flag} {value!r} is not available here; choose one of: {', '.join(known)}")
    given = {name: value for name, value in vars(options).items() if value is not None}
    overrides = {name: given[name] for name in (*TASK, *COEFFICIENTS) if name in given}
    if options.methods:
        overrides["methods"] = list(dict.fromkeys(options.methods))
    overrides |= read_fields(argparse.Namespace(**{name: given.get(name) for name in SETTINGS}), RunConfig)
    if overrides.get("precision") == RunConfig.precision:  # every preset has the default, so this changes nothing
        del overrides["precision"]
    for name, (method, _, _) in _method_fields(options.methods).items():
        overrides |= read_fields(argparse.Namespace(**{name: given.get(name)}), discovery.method(method).options)
    return overrides


def read_changes(options: argparse.Namespace) -> Changes:
    """Return what a command line changes. Raises ConfigError for a value that no run can have."""
    if options.data:
        from experiments.running.run_options import named_data

        options.dataset = named_data(options) or options.dataset  # --data table:sales.csv, as in experiments.run
    if options.graph:
        from experiments.cli.graph_option import complete_graph_options  # which recorded tables do not need

        complete_graph_options(options)
    axes = take_axes(options)
    points = {repr(point): point for point in map(_read_overrides, at_each_point(options, axes))}  # 0.1 is 0.10
    return Changes(_read_overrides(at_default(options, axes)), list(axes), list(points.values()))
