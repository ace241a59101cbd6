"""What a method is called, how it looks, which options it has, and how it is built; described without torch.

A method's file ends in one ``Method``; ``baselines.discovery`` finds it, and with it the method is on the command line,
in tables and in figures.
"""

import contextlib
import warnings
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field, fields, make_dataclass
from functools import cached_property, wraps
from importlib import import_module
from inspect import Parameter, signature
from typing import Any, NamedTuple

from aldsgd.graphs import Rotation, Topology, parse_set
from aldsgd.method.overrides import preset_attributes
from aldsgd.method.ranges import Range, range_of
from aldsgd.method.schedule import KINDS, Schedule
from aldsgd.support.as_python import ours, scalar, takes_scalars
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
    """A method as comparisons name it: the fields of a run that make it, and its look (None: one of its own).

    standard: whether it is among those that every comparison of all methods trains.
    """

    changes: Mapping[str, Any]
    look: Look | None
    standard: bool = True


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
        return next((told for told in notes if isinstance(told, cls)), range_of(argument) and cls(argument.name))


def check_options(arguments: Iterable[Parameter], given: Mapping[str, Any]) -> None:
    """Raise ConfigError for an option that makes no sense; an argument's own default does."""
    for argument in arguments:
        told, value = Option.of(argument), given.get(argument.name, argument.default)
        if told is None or value is argument.default:
            continue
        choices = choices_of({"choices": told.choices})
        if choices:
            checked_choice(argument.name, value, choices)
        if told.check:
            told.check({argument.name: value})


def remembers(constructor: Callable) -> Callable:
    """Wrap the constructor of a method, so that it checks its options and keeps its arguments by name.

    ``made_with`` gets the arguments of the outermost constructor, which identify a run. A user's class also keeps
    those of all its constructors in ``own_arguments``, and those that reached ours in ``base_arguments``. Our
    constructors take single numbers of any library.
    """
    is_ours = (constructor.__module__ or "").partition(".")[0] == "aldsgd"
    taken, made = signature(constructor), takes_scalars(constructor) if is_ours else constructor

    @wraps(constructor)
    def called(self: Any, *values: Any, **named: Any) -> None:
        is_outermost, arguments = "made_with" not in vars(self), {}
        with contextlib.suppress(TypeError):  # which the constructor itself raises
            given = taken.bind(self, *map(scalar, values), **{k: scalar(value) for k, value in named.items()})
            check_options(taken.parameters.values(), given.arguments)
            given.apply_defaults()
            arguments = dict(list(given.arguments.items())[1:])
        if is_outermost:
            self.made_with = arguments
        preset = {}
        if not ours(type(self)):
            kept = "base_arguments" if is_ours else "own_arguments"
            if is_ours and kept not in vars(self):
                names = (one.name for one in taken.parameters.values() if Option.of(one) or one.name == "seed")
                preset = preset_attributes(self, {name: arguments[name] for name in names if name in arguments})
            vars(self)[kept] = arguments | vars(self).get(kept, {})
        made(self, *values, **named)
        for name, value in preset.items():
            if vars(self).get(name, value) != value:
                raise ConfigError(
                    f"{type(self).__name__}.{name} is overwritten by the argument {name} of its base class; pass "
                    f"{name}=... to super().__init__, or choose another name"
                )
        if is_outermost:
            self.finish_construction()

    return called


def arguments_of(make: Callable) -> tuple[Parameter, ...]:
    """What a class or a function takes; annotations that its file keeps as text are read, where that can be done."""
    try:
        return tuple(signature(make, eval_str=True).parameters.values())
    except Exception:  # names that are there for a type checker alone
        return tuple(signature(make).parameters.values())


@dataclass(frozen=True)
class Options:
    """Options of a method; derive from it, each field an ``option``."""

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
    makes step -> learning rate as a share of the one that is named."""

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

    @cached_property
    def topologies(self) -> tuple[Topology, ...]:
        """The graphs used in turn. Raises ConfigError where there is none of that name or size."""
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


@dataclass(frozen=True)
class Inside(Options):
    """Options of a method around any other, whose own join them."""

    inner: str = option("single", "the method that runs inside this one", "aldsgd.baselines.discovery:INNER")

    def first(self, name: str, setting: Setting) -> Any:
        return setting.core()


#: Arguments of a method that follow from its run -> where a setting has them.
GIVEN = {
    "n": "workers", "seed": "seed", "rotation": "rotation", "allow_disconnected": "disconnected",
    "steps_per_epoch": "steps_per_epoch",
}  # fmt: skip


def built(make: Callable, chosen: Options, setting: Setting, arguments: Sequence[Parameter] = ()) -> Any:
    """A method of a class whose arguments are options (``Method.of``)."""
    first, *others = arguments or arguments_of(make)
    known = {}
    for one in others:
        told = Option.of(one)
        if told and hasattr(chosen, told.name or one.name):
            known[one.name] = getattr(chosen, told.name or one.name)
        elif not told and one.name in GIVEN:
            known[one.name] = getattr(setting, GIVEN[one.name])
    found = make(chosen.first(first.name, setting), **known | chosen.further(setting))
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
    time only. place: methods are listed in ascending order of it. standard: as of ``Variant``.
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
    standard: bool = True
    #: The options that a fair comparison searches by default.
    ranges: Mapping[str, Range] = field(default_factory=dict)

    @classmethod
    def of(
        cls, name: str, label: str, make: Callable, base: type[Options] = Options, defaults: Mapping[str, Any] = {},
        without: Collection[str] = (), arguments: Sequence[Parameter] = (), **more: Any,
    ) -> "Method":  # fmt: skip
        """The entry of a class whose arguments are options, where they have an ``Option``, beside those of ``base``.

        defaults: other ones than the arguments have. without: arguments that are no options here. arguments: of
        ``make``, where they are not those that it shows. more: fields of the entry.
        """
        arguments = arguments or arguments_of(make)
        found, ranges = [], {}
        for one in arguments:
            if (told := Option.of(one)) and one.name not in without:
                made = option(defaults.get(one.name, one.default), told.help, told.choices, when=told.when)
                found.append((told.name or one.name, one.annotation.__origin__, made))
                ranges |= {told.name or one.name: searched} if (searched := range_of(one)) else {}
        options = make_dataclass("Options", found, bases=(base,), frozen=True)
        more = {"graph": arguments[0].name != "n", "asynchronous": getattr(make, "asynchronous", False)} | more
        return cls(name, label, lambda o, setting: built(make, o, setting, arguments), options, ranges=ranges, **more)

    @cached_property
    def defaults(self) -> dict[str, Any]:
        """Every option's default, by name."""
        return {f.name: f.default for f in fields(self.options)}

    def named(self) -> dict[str, Variant]:
        """Its variants, or the one that is the method itself."""
        return dict(self.variants) or {
            self.label: Variant({"method": self.name}, self.look, self.standard and self.look is not None)
        }
