"""The command line of ``experiments.run --methods``, which compares several methods after an equal search."""

import argparse
from argparse import Namespace
from collections.abc import Sequence
from pathlib import Path
from typing import Any, NamedTuple

from aldsgd.method.catalogue import Method
from aldsgd.method.ranges import Range
from aldsgd.plots.options import OWN_FIGURES, add_style_options
from aldsgd.records.labels import numbered
from aldsgd.support.errors import ConfigError, plain
from aldsgd.support.paths import expand_arguments
from aldsgd.tables.headings import MODELS
from aldsgd.training.options import OPTIMIZER_DEFAULTS
from aldsgd.tuning import planning
from aldsgd.tuning.planning import DEFAULT_TRIALS, FINAL_SEEDS, ON_MATCHA, TUNABLE, TUNING_SEEDS, Problems
from aldsgd.tuning.search import Search
from experiments.cli.graph_option import complete_graph_options
from experiments.cli.sweep_options import take_axes
from experiments.running.configuration import DEFAULTS, RunConfig, linked, option_names
from experiments.running.options import Execution, Parser, launched, read_fields
from experiments.running.run_options import ALIASES, configuration
from experiments.study.changing import options_of
from experiments.study.overrides import flag_of

#: Fields that a comparison gives only to the methods that can use them.
_WHERE_USED = ("graph", "graphs", "graph_order", "disconnected", "virtual")
#: The options that need ``--methods``, by the names under which they are parsed.
_OWN_OPTIONS = {
    "num_trials": "--trials",
    "tuning_seeds": "--tuning-seeds",
    "rank_by": "--rank-by",
    "lists_only": "--list",
    "with_bytes": "--with-bytes",
    "out": "--out",
    "figure_width": "--width",
    "figure_style": "--style",
}
#: The name of an option -> what was typed as its values.
Typed = dict[str, list[str]]


class NamedMethod(NamedTuple):
    """One of ``--methods``, with what its runs share, and with its values and ranges as ``plan_search`` takes them."""

    entry: Method
    config: RunConfig
    given: dict[str, Any]


def _split_methods(words: Sequence[str]) -> list[tuple[str, Typed]]:
    """Return each method with the options OPTION=VALUE,VALUE that follow it."""
    methods: list[tuple[str, Typed]] = []
    for word in words:
        name, equals, values = word.partition("=")
        if not equals:
            methods.append((word, {}))
            continue
        flag = f"--{name.replace('_', '-')}"
        flag = next((known for known, alias in ALIASES.items() if alias == flag), flag)
        name = flag[2:].replace("-", "_")
        if not methods or name in methods[-1][1] or "" in values.split(","):
            raise ConfigError(f"{plain(word)} must follow its method, once and without spaces: aldsgd p1=0,0.1,0.2")
        methods[-1][1][name] = values.split(",")
    return methods


def named_methods(arguments: list[str]) -> list[str]:
    """Return the methods after ``--methods``. The parser needs them first, since they add their options to it."""
    scanner = Parser(add_help=False)
    scanner.add_argument("--methods", nargs="*", default=[])
    words = scanner.parse_known_args(expand_arguments(arguments))[0].methods
    return [name.removesuffix(ON_MATCHA) for name, _ in _split_methods(words)]


def add_tuning_options(parser: argparse.ArgumentParser) -> None:
    """Add ``--methods``, and the options that belong to it."""
    group = parser.add_argument_group("fair comparison of several methods")
    group.add_argument(
        "--methods",
        nargs="+",
        metavar="METHOD",
        help="tune each of these methods over the values of --lr on --validation samples (default: six rates, and a "
        f"tenth of the samples), retrain it with --seeds (default: {len(FINAL_SEEDS)} seeds), and compare it with the "
        f"first; after AL-DSGD or a variant, {ON_MATCHA} selects MATCHA as its base algorithm; OPTION=VALUE after a "
        "method applies to it alone, and OPTION=A,B,C or OPTION=LOW..HIGH[:log] is searched; label=TEXT names it; "
        "several values of --graph, --workers, --dirichlet-alpha or another setting are several problems",
    )
    described = (
        "number of trials of each method, over the learning rate and every option that has a range (default: "
        f"{DEFAULT_TRIALS} if you search more than a list of learning rates; otherwise only these are searched)"
    )
    parser.set_defaults(num_trials=None)
    if "--trials" not in parser._option_string_actions:  # a custom method may use the name
        group.add_argument("--trials", dest="num_trials", type=int, metavar="N", help=described)
    seeds = " ".join(map(str, TUNING_SEEDS))
    group.add_argument("--tuning-seeds", type=int, nargs="+", metavar="SEED", help=f"of the search (default: {seeds})")
    described = "whose final metric ranks the trials: a worker's, or the averaged model's (default: mean)"
    group.add_argument("--rank-by", choices=tuple(MODELS), help=described)
    described = "print the number of runs and the time that the missing ones take; train nothing"
    group.add_argument("--list", dest="lists_only", action="store_const", const=True, help=described)
    group.add_argument("--with-bytes", action="store_const", const=True, help="show the bytes sent in the main table")
    if "--out" not in parser._option_string_actions:
        described = f"folder for its figure and table (default: that of --results, else {OWN_FIGURES})"
        group.add_argument("--out", type=Path, metavar="DIR", help=described)
    add_style_options(parser)


def check_without_methods(options: Namespace) -> None:
    """Raise ConfigError for an option that only a comparison of several methods reads."""
    of_method = option_names(options.method or RunConfig.method)
    for name, flag in _OWN_OPTIONS.items():
        if getattr(options, name) is not None and name not in of_method:
            raise ConfigError(f"{flag} has no effect without --methods; leave it out")


def _is_range(text: str) -> bool:
    return ".." in text and "/" not in text  # a path may have two dots as well


def _read_range(name: str, text: str) -> Range:
    limits = text.removesuffix(":log")
    try:
        low, high = map(float, limits.split(".."))
    except ValueError:
        raise ConfigError(f"{name}: {plain(text)} is no range; write LOW..HIGH or LOW..HIGH:log") from None
    return Range(low, high, log=limits != text)


def _read_values(config: RunConfig, name: str, texts: Sequence[str]) -> Any:
    """Return what was typed for an option: its values as a list, or a ``Range``."""
    owner = next((entry.options for entry, _ in config.parts if name in entry.defaults), RunConfig)
    default = (DEFAULTS | options_of(config)).get(name)
    if len(texts) == 1 and _is_range(texts[0]) and not isinstance(default, str):
        return _read_range(name, texts[0])
    if isinstance(default, bool):
        if not {text.lower() for text in texts} <= {"true", "false"}:
            raise ConfigError(f"{name} must be true or false, not {plain(','.join(texts))}")
        return [text.lower() == "true" for text in texts]
    if isinstance(default, tuple):
        return read_fields(Namespace(**{name: texts}), owner)[name]
    return [read_fields(Namespace(**{name: [text] if name == "lr" else text}), owner)[name] for text in texts]


def _take_searched(options: Namespace, method_options: set[str]) -> tuple[Typed, Typed]:
    """Return the searched and tunable options that were given, and the settings with several values. Unset both."""
    typed = take_axes(options)
    for name in options.sweepable:
        if isinstance(text := getattr(options, name), str) and (name in TUNABLE or _is_range(text)):
            typed[name] = [text]
    typed |= {"lr": options.lr} if options.lr else {}
    typed |= {"nesterov": ["true"]} if options.nesterov else {}
    vars(options).update(dict.fromkeys(typed))
    of_problems = {name: typed.pop(name) for name in sorted(typed.keys() - method_options - {*TUNABLE})}
    for name, texts in of_problems.items():
        if name == "validation" or any(map(_is_range, texts)):
            remedy = "one value" if name == "validation" else "one value for each problem"
            raise ConfigError(f"{flag_of(name)} is not tuned; give it {remedy}")
    if "workers" in of_problems and not (options.graph or "graph" in of_problems):
        raise ConfigError("the default graph has 8 workers, so several --workers need a --graph, such as ring")
    return typed, of_problems


def _name_values(name: str, texts: Sequence[str]) -> dict[str, str]:
    """Return the typed values of a setting, by what the heading of a problem calls them."""
    values = {read_fields(Namespace(**{name: text}), RunConfig)[name]: text for text in texts}
    return dict(zip(numbered([planning.value_name(name, value) for value in values]), values.values(), strict=True))


def _configure(options: Namespace, name: str, own: Typed, searched: Typed) -> tuple[NamedMethod, set[str]]:
    """Return one method, and the names of the options of other methods that do not apply to it."""
    entry, implied = planning.parse_method(name)
    method = name.removesuffix(ON_MATCHA)
    inside = {field: value for field in ("core", "inner") if (value := getattr(options, field)) is not None}
    inside |= implied | {field: values[0] for field in ("core", "inner") if (values := own.get(field))}
    bare = RunConfig(method=method, graphs=2, virtual=True, options=inside)
    names = {*TUNABLE, *options_of(bare)}
    # These have one value, and no option of the command stands for them.
    single = {field: ",".join(own[field]) for field in ("label", "optimizer") if field in own and field not in names}
    foreign = (options.method_options - names) | (bare.unused.keys() & _WHERE_USED)

    shared = Namespace(**vars(options) | inside | {"method": method} | dict.fromkeys(foreign) | single)
    # An option may have an effect only together with a searched one, so ``plan_search`` checks those of the method.
    typed = {name: value for name in names if (value := getattr(shared, name, None)) is not None}
    vars(shared).update(dict.fromkeys(typed.keys() - inside.keys()))
    config = linked(configuration(shared), options.link)
    if shared.data is None:  # it named a dataset, and no folder
        options.dataset, options.data = config.dataset, None
    given: dict[str, Any] = {}
    for part, _ in bare.parts:
        given |= read_fields(Namespace(**typed), part.options)
    for option, texts in ({option: searched[option] for option in searched if option in names} | own).items():
        given[option] = _read_values(bare, option, texts) if option in names else texts
    return NamedMethod(entry, config, given | single), foreign


def read_problems(options: Namespace) -> tuple[Problems, list[list[NamedMethod]]]:
    """Return the problems, and the methods of each. An option goes to the methods that have it. Raises ConfigError."""
    if options.method or options.extend:
        raise ConfigError(f"--methods cannot be combined with {'--method' if options.method else '--extend'}")
    if options.worker_lr:
        raise ConfigError("--methods tunes one learning rate for all workers; leave out those of single workers")
    if launched() > 1:
        raise ConfigError("the final runs depend on the search: start this command without a launcher, and use --jobs")
    named = _split_methods(options.methods)
    method_options = set[str]().union(*(option_names(name.removesuffix(ON_MATCHA)) for name, _ in named))
    searched, axes = _take_searched(options, method_options)
    problems = planning.combine_problems({name: _name_values(name, texts) for name, texts in axes.items()})
    typed = vars(options) | {"validation": None, "method_options": method_options, "sweepable": ()}
    found = []
    for values in problems.values():
        shared = Namespace(**typed | values)
        if "dirichlet_alpha" in values and read_fields(shared, RunConfig)["dirichlet_alpha"] is None:
            shared.split = None
        if shared.graph:
            complete_graph_options(shared)
        found.append(_read_methods(shared, named, searched))
        options.data = shared.data
    return problems, found


def _read_methods(options: Namespace, named: Sequence[tuple[str, Typed]], searched: Typed) -> list[NamedMethod]:
    methods, foreign = zip(*(_configure(options, name, own, searched) for name, own in named), strict=True)
    for name in sorted(set.intersection(*foreign)):
        if getattr(options, name, None) is not None or name in searched:
            raise ConfigError(f"{flag_of(name)} has no effect on any of these methods; leave it out")
    if len({method.config.in_virtual_time for method in methods}) > 1:
        raise ConfigError("an asynchronous method can be compared with the others only in virtual time; add --virtual")
    return list(methods)


def read_search(options: Namespace, problems: Problems, by_problem: list[list[NamedMethod]], how: Execution) -> Search:
    """Return the search that a command line asks for. Raises ConfigError."""
    from experiments.running.samples import samples_of  # only here, since it loads torch

    methods = by_problem[0]
    by_size = {own[0].config.train_images: own[0].config for own in by_problem}
    optimizer = options.optimizer or RunConfig.optimizer  # the first method may have its own
    search = planning.plan_search(
        [(method.entry, method.given) for method in methods],
        methods[0].config.but(optimizer=optimizer, **OPTIMIZER_DEFAULTS[optimizer]),
        samples=min(len(samples_of(config, how).train_targets) for config in by_size.values()),
        trials=options.num_trials,
        validation=read_fields(Namespace(validation=options.validation), RunConfig).get("validation"),
        tuning_seeds=options.tuning_seeds or TUNING_SEEDS,
        seeds=options.seeds,
        rank_by=options.rank_by or "mean",
        problems=problems,
    )
    for method, contender in zip(methods, search.methods, strict=True):
        for chosen in contender.options:  # an invalid value is rejected before any other is trained
            config = method.config.but(**chosen)
            config.settings()
            for name in sorted(config.unused.keys() & TUNABLE):
                if getattr(config, name) != DEFAULTS[name]:
                    raise ConfigError(f"{flag_of(name)} has no effect without {config.unused[name]}")
    return search
