"""What happens around the constructor of every method: its arguments are checked, and kept."""

import contextlib
from collections.abc import Callable, Collection, Iterable, Mapping
from functools import wraps
from inspect import Parameter, signature
from types import SimpleNamespace
from typing import Any

from aldsgd.method.catalogue import Option, choices_of
from aldsgd.method.overrides import preset_attributes
from aldsgd.support.as_python import ours, scalar, takes_scalars
from aldsgd.support.errors import ConfigError, checked_choice, checked_switches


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


def check_all_have_effect(parameters: Collection[Parameter], arguments: Mapping[str, Any]) -> None:
    """Raise ConfigError for an argument that the others make void, and for a switch that is neither on nor off."""
    checked_switches({one.name: arguments[one.name] for one in parameters if isinstance(one.default, bool)})
    for one in parameters:
        told = Option.of(one)
        if told and told.when and arguments[one.name] != one.default and not told.when(SimpleNamespace(**arguments)):
            raise ConfigError(f"{one.name} has no effect with the other arguments, so leave it out ({told.help})")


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
        if is_ours and arguments:
            check_all_have_effect(taken.parameters.values(), arguments)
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
