"""What a method is called, how it looks, which options it has, and how it is built; described without torch.

A method's file ends in one ``Method``; ``baselines.discovery`` finds it, and with it the method is on the command line,
in tables and in figures.
"""

import warnings
from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import dataclass, field, fields, make_dataclass
from functools import cached_property, partial, reduce
from importlib import import_module
from inspect import Parameter, signature
from operator import or_
from typing import Annotated, Any, NamedTuple, get_args

from aldsgd.graphs import Rotation, Topology, parse_set
from aldsgd.method.ranges import Range, range_of
from aldsgd.method.schedule import KINDS, Schedule
from aldsgd.support.as_python import ours
from aldsgd.support.errors import ConfigError, brief, checked_choice


class Look(NamedTuple):
    """Colour, marker, line style and marker size (points) of a method in every figure.

    marker: matplotlib's letter, or (corners, 0 for a polygon or 1 for a star, angle).
    """

    color: str
    marker: str | tuple[int, int, int]
    linestyle: str
    markersize: float = 4.5


class Variant(NamedTuple):
    """A method as comparisons name it: the fields of a run that make it, and its look (None: one of its own)."""

    changes: Mapping[str, Any]
    look: Look | None


def option(
    default, help: str, choices: tuple[str, ...] | str | None = None, more=False,
    when: Callable[[Any], bool] | None = None,
):  # fmt: skip
    """A field with the sentence that ``--help`` prints for it.

    choices: its values, or "module:NAME" where they stand. more: they are not all that it can have.
    when: whether it has an effect, of all options of the method; it is left out of the record where it has none.
    """
    known = {"help": help, "choices": choices, "more": more, "when": when}
    return field(default=default, metadata=known)


def choices_of(metadata: Mapping) -> tuple[str, ...] | None:
    """The values that an option can have, None for any."""
    choices = metadata.get("choices")
    if not isinstance(choices, str):
        return choices
    module, name = choices.split(":")
    return tuple(getattr(import_module(module), name))


@dataclass(frozen=True)
class Option:
    """Makes an argument of a method an option: ``tau: Annotated[int, Option("steps between exchanges")] = 8``.

    help, choices, when: as of ``option``. check: raises ConfigError for {argument: value} that makes no
    sense. name: of the option, where runs were recorded under another than the argument's.
    """

    help: str
    check: Callable[[dict[str, Any]], None] | None = None
    choices: tuple[str, ...] | str | None = None
    name: str = ""
    when: Callable[[Any], bool] | None = None

    def __repr__(self) -> str:  # in ``help(METHOD)``
        return repr(self.help)

    @classmethod
    def of(cls, argument: Parameter) -> "Option | None":
        """Return what makes an argument an option, if anything does. A ``Range`` alone is enough."""
        notes = getattr(argument.annotation, "__metadata__", ())
        implied = cls(argument.name) if range_of(argument) else None
        return next((told for told in notes if isinstance(told, cls)), implied)


def arguments_of(make: Callable) -> tuple[Parameter, ...]:
    """What a class or a function takes; annotations that its file keeps as text are read, where that can be done."""
    try:
        return tuple(signature(make, eval_str=True).parameters.values())
    except Exception:  # names that are there for a type checker alone
        return tuple(signature(make).parameters.values())


def entries_of(module: str) -> list["Method"]:
    """The entries that stand in a module."""
    return [entry for entry in vars(import_module(module)).values() if isinstance(entry, Method)]


def arguments_with_inherited(own: Any) -> list[Parameter]:
    """Return what a constructor takes, followed by the options that it passes on in ``**others``."""
    found = [*arguments_of(own)]
    for base in own.__mro__[1:-1]:
        if not found or found[-1].kind is not Parameter.VAR_KEYWORD:
            break
        if "__init__" in vars(base):
            _, _, *more = arguments_of(vars(base)["__init__"])
            if entries := ours(base) and entries_of(base.__module__):
                offered = {"seed", "rotation"}.union(*(entry.defaults for entry in entries))
                more = [one for one in more if one.name in offered or Option.of(one)]
            found.pop()
            names = {one.name for one in found}
            found += [one for one in more if one.name not in names]
    return found


def _type_of(argument: Parameter) -> Any:
    """Return the type of an option: its annotation, else that of its default, and any number or text for None."""
    value, hint = argument.default, argument.annotation
    parts = get_args(hint) or (hint,)
    if {*parts} <= {int, float, str, bool, type(None)}:
        return reduce(or_, parts)  # of an Optional, too
    if value is None:
        return int | float | str | None
    alike = {type(entry) for entry in value} if isinstance(value, tuple) else set()
    return tuple[alike.pop(), ...] if len(alike) == 1 else type(value)  # type: ignore[misc]


def as_options(name: str, own: type, arguments: Sequence[Parameter], from_run: Collection[str]) -> list[Parameter]:
    """Annotate the arguments of a user's class as options, except the first and those that come ``from_run``.

    Raises ConfigError for an argument whose default cannot be that of an option.
    """
    annotated = [arguments[0]]
    for argument in arguments[1:]:
        if argument.default is argument.empty:
            raise ConfigError(
                f"{name}: its argument {argument.name} has no default; give it one, so that it is an option"
            )
        if isinstance(argument.default, list | dict | set):
            raise ConfigError(
                f"{name}: its argument {argument.name} has a {type(argument.default).__name__} as its "
                "default, which cannot be an option; give a tuple"
            )
        if Option.of(argument) is None and argument.name not in from_run:
            told = Annotated[_type_of(argument), Option(f"{argument.name} of {own.__name__}")]  # type: ignore[valid-type]
            argument = argument.replace(annotation=told)
        annotated.append(argument)
    return annotated


@dataclass(frozen=True)
class Options:
    """Options of a method; derive from it, each field an ``option``."""

    def given_names(self) -> Collection[str]:
        """The options that the user gave to ``Method.choose``, or else those that differ from their defaults."""
        return vars(self).get("_given", [f.name for f in fields(self) if getattr(self, f.name) != f.default])

    def used(self) -> dict[str, Any]:
        """The options that have an effect, by name."""
        found = {}
        for f in fields(self):
            value, when = getattr(self, f.name), f.metadata.get("when")
            if when is None or when(self):
                found[f.name] = value
        return found

    def inside(self) -> dict[str, Any]:
        """Options of the method that this one wraps, by name, where they have other defaults there."""
        return {}

    def first(self, name: str, setting: "Setting") -> Any:
        """What a method's first argument gets: the number of workers where it is called n, else the graphs."""
        return setting.workers if name == "n" else setting.topologies

    def further(self, setting: "Setting") -> dict[str, Any]:
        """Arguments of a method that follow from options of other names."""
        return {}


@dataclass(frozen=True)
class Setting:
    """What a method is built on: the workers, their graphs, the seed, the steps, and the method that it may wrap; rate:
    makes step -> learning rate as a share of the one that is named; loaded: the graphs, unless ``graph`` names some."""

    workers: int
    seed: int
    steps_per_epoch: int
    graph: str | None = None
    graphs: int = 1
    graph_order: str = "uniform"
    disconnected: bool = False
    epochs: int = 1
    core: Callable[[], Any] | None = None
    rate: Callable[[], Callable[[int], float]] | None = None
    loaded: tuple[Topology, ...] = ()

    @cached_property
    def topologies(self) -> tuple[Topology, ...]:
        """The graphs used in turn. Raises ConfigError where there is none of that name or size."""
        if self.loaded and self.graph is None:
            return self.loaded
        if self.schedule is not None:
            raise ConfigError(
                f"graph {brief(self.graph)} is a schedule with its own weights, which this method does not support; "
                "use dpsgd, or a method based on it"
            )
        if self.graphs > 1 and str(self.graph).startswith("file:"):
            warnings.warn(
                "--graphs: the further graphs are copies of yours with the workers permuted, so they use edges that "
                "are not in the file",
                stacklevel=2,
            )
        return parse_set(self.graph, self.graphs, self.workers)

    @cached_property
    def schedule(self) -> Schedule | None:
        """The schedule that the graph's name stands for, if it does. Raises ConfigError where it makes no sense."""
        if str(self.graph).partition(":")[0] not in KINDS:
            return None
        from aldsgd.graphs import schedules  # which the paper's runs do not need

        found = schedules.parse(self.graph, self.workers, self.seed)
        if found is not None and self.graphs > 1:
            raise ConfigError(f"graph {brief(self.graph)} is a schedule already; leave out --graphs")
        return found

    @property
    def rotation(self) -> Rotation:
        """Which of the graphs is used at which step."""
        return Rotation(len(self.topologies), self.graph_order, self.steps_per_epoch)


@dataclass(frozen=True)
class OnCore(Options):
    """Options of a method around a gossip method, whose own join them."""

    core: str = option("dpsgd", "base algorithm", "aldsgd.baselines.discovery:CORES")

    def first(self, name: str, setting: Setting) -> Any:
        return setting.core()


TIMINGS = ("constant", "rate", "late")


@dataclass(frozen=True)
class Timed(OnCore):
    """Options of AL-DSGD beside its arguments."""

    timing: str = option(
        "constant",
        "when leaders act: constant (at full strength throughout), rate (in proportion to the learning rate) or "
        "late (only in the second half of training)",
        TIMINGS,
    )

    def further(self, setting: Setting) -> dict[str, Any]:
        checked_choice("timing", self.timing, TIMINGS)
        half = setting.epochs * setting.steps_per_epoch // 2
        late = {"late": lambda t: float(t >= half)}.get(self.timing)
        return {"share": setting.rate() if self.timing == "rate" else late}


@dataclass(frozen=True)
class Inside(Options):
    """Options of a method around any other, whose own join them."""

    inner: str = option("single", "the method that runs inside this one", "aldsgd.baselines.discovery:INNER")

    def first(self, name: str, setting: Setting) -> Any:
        return setting.core()


#: The field of a record that names what a class has set itself, where the options' values do not show that.
CLASS_SETS = "class_sets"
#: Arguments of a method that follow from its run -> where a setting has them.
GIVEN = {
    "n": "workers", "seed": "seed", "rotation": "rotation", "allow_disconnected": "disconnected",
    "steps_per_epoch": "steps_per_epoch",
}  # fmt: skip


def _inherited(make: Callable, arguments: Sequence[Parameter]) -> list[Parameter]:
    """Return the arguments that a user's class takes only as ``**others``."""
    is_users_class = isinstance(make, type) and not ours(make)
    return [one for one in arguments[1:] if one.name not in signature(make).parameters] if is_users_class else []


def _is_variant_on_core(make: Any) -> bool:
    """Return whether this is a subclass of ``ALDSGD`` that does not build its base algorithm itself."""
    return hasattr(make, "loss_leader") and not arguments_of(make)[0].name.startswith(("n", "g", "topolog"))


def built(
    make: Any, chosen: Options, setting: Setting, arguments: Sequence[Parameter] = (), always: Collection[str] = ()
) -> Any:
    """A method of a class whose arguments are options (``Method.of``). always: arguments that count as given."""
    first, *others = arguments = arguments or arguments_of(make)
    inherited = {one.name for one in _inherited(make, arguments)}
    known, given = {}, set(always)
    for one in others:
        told = Option.of(one)
        if told and hasattr(chosen, name := told.name or one.name):
            is_void = one.name not in inherited and told.when and not told.when(chosen)
            known[one.name] = one.default if is_void else getattr(chosen, name)
            given |= {one.name} if name in chosen.given_names() else set()
        elif not told and one.name in GIVEN:
            known[one.name] = getattr(setting, GIVEN[one.name])
    defaults = {one.name: one.default for one in others if one.default is not one.empty}
    for name, value in chosen.further(setting).items():
        known[name] = defaults.get(name) if value is None else value
        given |= set() if value is None else {name}
    if inherited:
        from aldsgd.method.inheritance import build_subclass

        found = build_subclass(make, chosen.first(first.name, setting), known, inherited, given)
    else:
        found = make(chosen.first(first.name, setting), **known)
    if getattr(found, "n", None) is None:
        found.n = setting.workers
    return found


@dataclass(frozen=True)
class Method:
    """A method's entry.

    name: on the command line and in records. label: in tables and figures. build: (options, setting) -> Algorithm.
    options: an ``Options`` class. look: None for a colour of its own. variants: label -> Variant, where comparisons
    name more than one. graph: whether it uses the communication graph. core: whether AL-DSGD can wrap it.
    inner: whether local steps and the like can (whatever is a core, too). asynchronous: whether it runs in virtual
    time only. place: methods are listed in ascending order of it.
    """

    name: str
    label: str
    build: Callable[[Any, Setting], Any]
    options: type[Options] = Options
    look: Look | None = None
    variants: Mapping[str, Variant] = field(default_factory=dict)
    graph: bool = True
    core: bool = False
    inner: bool = False
    asynchronous: bool = False
    place: int = 100
    #: The options that a fair comparison searches by default.
    ranges: Mapping[str, Range] = field(default_factory=dict)
    #: The options that a user's class passes on in ``**others``, each with the name of its argument.
    inherited: Mapping[str, str] = field(default_factory=dict)

    @classmethod
    def of(
        cls, name: str, label: str, make: Callable, base: type[Options] = Options, defaults: Mapping[str, Any] = {},
        without: Collection[str] = (), arguments: Sequence[Parameter] = (), **more: Any,
    ) -> "Method":  # fmt: skip
        """The entry of a class whose arguments are options, where they have an ``Option``, beside those of ``base``.

        defaults: other ones than the arguments have. without: arguments that are no options here. arguments: of
        ``make``, where they are not those that it shows. more: fields of the entry.
        """
        if base is Options and _is_variant_on_core(make):
            return cls.of_variant(name, label, make, defaults=defaults, without=without, **more)
        arguments = arguments or arguments_of(make)
        found, ranges, inherited = [], dict[str, Range](), dict[str, str]()
        for one in arguments:
            if (told := Option.of(one)) and one.name not in without:
                made = option(defaults.get(one.name, one.default), told.help, told.choices, when=told.when)
                found.append((told.name or one.name, one.annotation.__origin__, made))
                inherited |= {told.name or one.name: one.name} if one in _inherited(make, arguments) else {}
                ranges |= {told.name or one.name: searched} if (searched := range_of(one)) else {}
        options = make_dataclass("Options", found, bases=(base,), frozen=True)
        more = {"graph": arguments[0].name != "n", "asynchronous": getattr(make, "asynchronous", False)} | more
        build = partial(built, make, arguments=arguments, always=tuple(defaults))
        return cls(name, label, build, options, ranges=ranges, inherited=inherited, **more)

    @classmethod
    def of_variant(cls, name: str, label: str, make: Any, **more: Any) -> "Method":
        """The entry of a subclass of ``ALDSGD``, whose first argument gets the base algorithm that ``--core`` names."""
        from_run = ("seed", "rotation", "steps_per_epoch", "share")
        arguments = as_options(name, make, arguments_with_inherited(make), from_run)
        base = Timed if any(one.name == "share" for one in arguments) else OnCore
        return cls.of(name, label, make, base, arguments=arguments, **more)

    def choose(self, values: Mapping[str, Any]) -> Options:
        """Return its options, with these values where there are any. It takes none that a record marks as its own."""
        names = [name for name in self.defaults if name in values and name not in values.get(CLASS_SETS, "").split()]
        chosen = self.options(**{name: values[name] for name in names})
        vars(chosen)["_given"] = names
        return chosen

    def real_options(self, method: Any) -> dict[str, Any]:
        """Return the ``inherited`` options of a built method, with None for one that is a function."""
        from aldsgd.method.inheritance import real_arguments

        real = real_arguments(method)
        values = {name: real[argument] for name, argument in self.inherited.items() if argument in real}
        return {name: value if isinstance(value, int | float | str | tuple) else None for name, value in values.items()}

    @cached_property
    def defaults(self) -> dict[str, Any]:
        """Every option's default, by name."""
        return {f.name: f.default for f in fields(self.options)}

    def named(self) -> dict[str, Variant]:
        """Its variants, or the one that is the method itself."""
        return dict(self.variants) or {self.label: Variant({"method": self.name}, self.look)}
