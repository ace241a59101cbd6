"""Turn the methods and options that a user names into a search, and reject a comparison that makes no sense."""

import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import fields, replace
from itertools import product
from typing import Any, get_args

import aldsgd.baselines.discovery as discovery
from aldsgd.method.catalogue import Method, Options
from aldsgd.method.ranges import Range
from aldsgd.records.keys import file_name_only
from aldsgd.records.labels import numbered
from aldsgd.support.errors import ConfigError, brief, checked_choice, plain, whole
from aldsgd.tables.headings import MODELS
from aldsgd.tables.words import shareable
from aldsgd.training.options import OPTIMIZER_DEFAULTS, TrainingOptions
from aldsgd.tuning.declared_ranges import arguments_received, declared_ranges, is_built_in
from aldsgd.tuning.search import Contender, Search, format_value
from aldsgd.tuning.spaces import Axis, Point, draw_points

#: The training settings that may be tuned.
TUNABLE = ("lr", "weight_decay", "momentum", "nesterov", "batch", "warmup")
#: The settings that may differ between the methods. All others define the problem.
OF_ONE_METHOD = (*TUNABLE, "optimizer")
#: The default grid has the default learning rate times these factors. A range, whose ends are never drawn, goes higher.
LR_FACTORS = (1 / 16, 1 / 8, 1 / 4, 1 / 2, 1, 2)
LR_RANGE_FACTORS = (1 / 16, 4)
DEFAULT_TRIALS, MAX_TRIALS = 16, 1000
TUNING_SEEDS = (100, 101, 102)
FINAL_SEEDS = (0, 1, 2, 3, 4)
#: The share of the training samples that is held out by default.
VALIDATION_SHARE = 0.1
#: After the name of AL-DSGD or of a variant, this selects MATCHA as its base algorithm.
ON_MATCHA = "_matcha"
#: The settings that a caption names in its own words, or that do not change a result.
_NOT_CHANGES = {
    *("method", "edits", "stored_edits", "full_paths", "seed", "dataset", "model", "train_images", "epochs"),
    *("precision", "workers", "graph", "graphs", "split", "dirichlet_alpha", "device", "engine", "options", "link"),
}

#: Name of an option or a tunable setting -> one value, a list of values to try, or a ``Range``.
Given = Mapping[str, Any]
#: The name of each problem -> the settings in which it differs from the others.
Problems = dict[str, dict[str, Any]]


def parse_method(name: str) -> tuple[Method, dict[str, Any]]:
    """Return the method that a name such as "aldsgd_matcha" stands for, and the options that the name sets."""
    entry = discovery.method(name.removesuffix(ON_MATCHA))
    if not name.endswith(ON_MATCHA):
        return entry, {}
    if "core" not in entry.defaults:
        raise ConfigError(f"{entry.label} has no base algorithm to choose; write it without {ON_MATCHA}")
    return entry, {"core": "matcha"}


def _parts(entry: Method, given: Given) -> list[tuple[Method, Options]]:
    """Return a method and those that it wraps."""
    if searched := [name for name in ("core", "inner", "optimizer") if isinstance(given.get(name), list | Range)]:
        raise ConfigError(f"{searched[0]} cannot be searched; name the method once for each of its values")
    wrapped = {name: given[name] for name in ("core", "inner") if name in given}
    return discovery.nested_methods(entry, wrapped, None)


def option_names(entry: Method, given: Given) -> set[str]:
    """Return the names that may have a value for this method alone."""
    return {*OF_ONE_METHOD, "label", *(name for part, _ in _parts(entry, given) for name in part.defaults)}


def _open_ranges(entry: Method, given: Given) -> dict[str, Range]:
    """Return the ranges of a method and of those that it wraps, for the options that the user has not given."""
    ranges = [item for part, _ in reversed(_parts(entry, given)) for item in declared_ranges(part).items()]
    return {name: axis for name, axis in ranges if name not in given}


def _asks_for_more(entry: Method, given: Given) -> bool:
    """Return whether the user's options or class ask to search more than a list of learning rates."""
    has_axis = any(isinstance(value, Range if name == "lr" else list | Range) for name, value in given.items())
    return has_axis or any(name not in given and not is_built_in(name, axis) for name, axis in entry.ranges.items())


def _split(entry: Method, given: Given, lr: float, *, widely: bool) -> tuple[dict[str, Any], dict[str, Axis]]:
    """Return the fixed options of a method, and its search space."""
    default: dict[str, Axis] = {"lr": [lr * factor for factor in LR_FACTORS]}
    if widely:
        default = {"lr": Range(*(lr * factor for factor in LR_RANGE_FACTORS), log=True), **_open_ranges(entry, given)}
    fixed, space = dict[str, Any](), dict[str, Axis]()
    # The options that variants share with AL-DSGD come first, so that both try the same values of them.
    shared = discovery.METHODS["aldsgd"].ranges
    wanted = {**default, **given}
    for name in sorted(wanted, key=lambda name: (name != "lr", name not in shared, name)):
        if isinstance(value := wanted[name], list | Range):
            space[name] = value
        else:
            fixed[name] = value
    return fixed, space


def _with_distinct_values(given: Given) -> dict[str, Any]:
    """Sort each list of numbers, without repetitions. A list of one value becomes that value."""
    cleaned = dict(given)
    for name, values in given.items():
        if hasattr(values, "rvs"):
            raise ConfigError(f"{name} is a distribution of scipy; give Range(low, high) or Range(low, high, log=True)")
        if isinstance(values, list):
            values = [value for i, value in enumerate(values) if value not in values[:i]]
            if not values:
                raise ConfigError(f"{name} has no value to try; give it one or more")
            values = sorted(values) if all(isinstance(value, int | float) for value in values) else values
            cleaned[name] = values if len(values) > 1 else values[0]
    return cleaned


def _labels(methods: Sequence[tuple[Method, Given]]) -> Iterator[str]:
    """Yield the label of each method. One that is named twice is followed by the options that distinguish it."""
    labels = []
    for entry, given in methods:
        core = given.get("core", entry.defaults.get("core", "dpsgd"))
        label = entry.label if core == "dpsgd" else f"{entry.label} on {discovery.method(core).label}"
        labels.append(label if "label" in entry.defaults else str(given.get("label") or label))
    labelled = [(label, given) for label, (_, given) in zip(labels, methods, strict=True)]
    for label, given in labelled:
        namesakes = [other for each, other in labelled if each == label and other is not given]
        own = [name for name, value in given.items() if any(other.get(name) != value for other in namesakes)]
        fixed = [
            f"{name}={plain(format_value(given[name]))}" for name in own if not isinstance(given[name], list | Range)
        ]
        yield f"{label} ({', '.join(fixed or [f'{name} tuned' for name in own])})" if own else label


def _with_effect(entry: Method, options: Given) -> dict[str, Any]:
    """Return the options that have an effect in one trial, where a sharpness has none without a soft selection."""
    (_, own), *wrapped = discovery.nested_methods(entry, options, None)
    conditional = {each.name for each in fields(own) if each.metadata.get("when")} & entry.inherited.keys() & {*options}
    if conditional:  # a class may preset what gives an inherited option its effect
        received = arguments_received(entry, {name: options[name] for name in options.keys() - conditional})
        own = replace(own, **{name: received[known] for name, known in entry.inherited.items() if known in received})
    used = {*OF_ONE_METHOD, *own.used()}.union(*(chosen.used() for _, chosen in wrapped))
    used -= {"nesterov"} if options.get("momentum") == 0 else set()
    return {name: value for name, value in options.items() if name in used}


def _contender(label: str, entry: Method, given: Given, settings: TrainingOptions, budget: int | None) -> Contender:
    """Return a method with its trials. Without a budget, these are a list of learning rates."""
    given = {name: value for name, value in given.items() if name != "label" or name in entry.defaults}
    if "optimizer" in given:
        settings = replace(settings, optimizer=given["optimizer"], **OPTIMIZER_DEFAULTS.get(given["optimizer"], {}))
    assert isinstance(settings.lr, int | float)
    fixed, space = _split(entry, given, settings.lr, widely=budget is not None)
    holders: list[Any] = [settings, *(chosen for _, chosen in reversed(_parts(entry, given)))]
    known = {field.name: (getattr(holder, field.name), field.type) for holder in holders for field in fields(holder)}
    integers = [
        name
        for name, axis in space.items()
        if isinstance(axis, Range) and _is_integer(known[name][1]) and axis.low % 1 == axis.high % 1 == 0
    ]

    def effective(point: Point) -> Point:
        return {name: value for name, value in _with_effect(entry, fixed | point).items() if name in point}

    defaults = {name: known[name][0] for name in space}
    points = draw_points(space, budget or MAX_TRIALS, defaults=defaults, integers=integers, effective=effective)
    options = [_with_effect(entry, fixed | point) for point in points]
    for name in sorted({*fixed, *space}.difference(*options)):
        if name in space or fixed[name] != known[name][0]:
            raise ConfigError(f"{name} has no effect on {label} with its other options; leave it out")
    core = fixed.get("core", entry.defaults.get("core"))
    return Contender(
        label=label, method=entry.name, core=core, fixed=fixed, space=space, points=points, options=options
    )


def _is_integer(hint: Any) -> bool:
    return {*(get_args(hint) or [hint])} - {type(None)} == {int}


def _with_original(contender: Contender, contenders: Sequence[Contender]) -> Contender:
    """Pair a variant with the first AL-DSGD that has the same base algorithm."""
    if contender.method != "aldsgd" and contender.method in discovery.METHODS:
        return contender
    originals = (other for other in contenders if other.method == "aldsgd" and other.core == contender.core)
    original = next(originals, contender)
    return contender if original is contender else replace(contender, original=original.label)


def _checked_seeds(seeds: Sequence[int], what: str) -> list[int]:
    if not isinstance(seeds, Iterable):
        raise ConfigError(f"the {what} must be a list, such as [0, 1, 2], not {brief(seeds)}")
    distinct = list(dict.fromkeys(whole(seed, f"each of the {what}") for seed in seeds))
    if not distinct or not all(0 <= seed < 2**32 for seed in distinct):
        raise ConfigError(f"the {what} must be one or more numbers from 0 to 2^32 - 1, not {brief(seeds)}")
    return distinct


def value_name(setting: str, value: Any) -> str:
    """Return what the heading of a problem calls one value of a setting."""
    if setting == "dirichlet_alpha":
        return "IID" if value is None else f"Dir({format_value(value)})"
    if setting in ("graph", "split"):
        return re.sub(r"^paper:([\d.]+)$", r"\1 % graph", file_name_only(str(value)))
    return f"{value} {setting}" if setting in ("workers", "epochs") else f"{setting}={format_value(value)}"


def combine_problems(axes: Mapping[str, Mapping[str, Any]]) -> Problems:
    """Return the name and the settings of each combination of values, given setting -> name of a value -> value."""
    settings = sorted(axes, key=lambda name: (name != "graph", name != "workers", name))
    if empty := [name for name in settings if not axes[name]]:
        raise ConfigError(f"{empty[0]} has no value; give it one or more")
    combinations = list(product(*(axes[each] for each in settings)))
    return {
        heading: {each: axes[each][name] for each, name in zip(settings, names, strict=True)}
        for heading, names in zip(numbered([", ".join(names) for names in combinations]), combinations, strict=True)
    }


def plan_search(
    methods: Sequence[tuple[Method, Given]],
    settings: TrainingOptions,
    *,
    samples: int,
    trials: int | None,
    validation: int | None,
    tuning_seeds: Sequence[int],
    seeds: Sequence[int],
    rank_by: str = "mean",
    problems: Problems | None = None,
) -> Search:
    """Return the search of a comparison. Raises ConfigError.

    Only the learning rate is searched, unless there is a number of ``trials``, or the user asks for more for some
    method. Every method is then searched in all of its ranges, since otherwise the comparison would favour that one.

    Args:
        methods: Each method with the options that the user gave for it. The first is the baseline.
        settings: What all runs share.
        samples: The number of training samples.
        trials, validation, tuning_seeds, seeds, rank_by: As in ``aldsgd.compare``.
        problems: What ``combine_problems`` returns.
    """
    methods = [(entry, _with_distinct_values(given)) for entry, given in methods]
    for entry, given in methods:
        if twice := entry.defaults.keys() & OF_ONE_METHOD:
            raise ConfigError(f"{entry.label} has an option with the name of the setting {min(twice)}; rename it")
        if unknown := given.keys() - (known := option_names(entry, given)):
            raise ConfigError(f"{entry.label} has no option {plain(min(unknown))}; it has: {', '.join(sorted(known))}")
    labels = list(_labels(methods))
    if len(labels) < 2 or len({*labels}) < len(labels):
        raise ConfigError("a comparison needs two or more methods that differ in their names or options")
    if trials is not None and not 2 <= whole(trials, "the number of trials") <= MAX_TRIALS:
        raise ConfigError(f"the number of trials must be from 2 to {MAX_TRIALS:,}, not {brief(trials)}")
    budget = trials or (DEFAULT_TRIALS if any(_asks_for_more(*method) for method in methods) else None)
    contenders = [_contender(label, *method, settings, budget) for label, method in zip(labels, methods, strict=True)]
    counts = {len(contender.points) for contender in contenders}
    if counts == {1}:
        raise ConfigError("there is nothing to tune; give the learning rate two or more values, or leave it out")
    if budget is None and len(counts) > 1:
        raise ConfigError("every method needs equally many learning rates to try, unless you set the number of trials")
    tuning_seeds, seeds = _checked_seeds(tuning_seeds, "tuning seeds"), _checked_seeds(seeds, "seeds")
    if shared := sorted({*tuning_seeds} & {*seeds}):
        raise ConfigError(f"seed {shared[0]} is also a seed of the search; give other seeds or other tuning seeds")
    checked_choice("rank_by", rank_by, tuple(MODELS))
    problems = problems or {"": {}}
    varying = {name for each in contenders for name in (*each.space, *each.fixed)}.union(*problems.values())
    defaults = {each.name: each.default for each in fields(settings) if each.name not in varying | _NOT_CHANGES}
    changed = {name: value for name, default in defaults.items() if (value := getattr(settings, name)) != default}
    return Search(
        contenders=[
            replace(_with_original(each, contenders), problem=name) for name in problems for each in contenders
        ],
        rank_by=rank_by,
        changed=[f"{name} = {format_value(value)}" for name, value in shareable(changed).items()],
        validation=max(1, round(VALIDATION_SHARE * samples)) if validation is None else validation,
        tuning_seeds=tuning_seeds,
        seeds=seeds,
    )
