"""A base class for frozen dataclasses that need to know which of their fields the caller passed."""

from dataclasses import fields
from typing import TYPE_CHECKING, Any

#: One object for each default that depends on another field, so that it is recognised when it is handed on.
_DERIVED: dict[float, float] = {}


def derived_default(value: float) -> float:
    """Return the object that stands for this value as a default. No number that a caller writes is that object."""
    return _DERIVED.setdefault(value, value + 0.0)


def _is_derived(value: Any) -> bool:
    return type(value) is float and _DERIVED.get(value) is value


class RecordsGiven:
    """Record the names of the fields that were passed to the constructor, and keep them through copies and pickles."""

    # A slot, so that ``vars(instance)`` holds the fields and nothing else.
    __slots__ = ("_given",)
    _given: tuple[str, ...]

    if not TYPE_CHECKING:  # type checkers should take the signature from the fields

        def __new__(cls, *positional, **named):
            self = super().__new__(cls)
            defaults = field_defaults(cls)
            passed = dict(zip(defaults, positional, strict=False)) | named
            # ``dataclasses.replace`` passes every field, so a default that is only handed on must not count as given.
            # Such a value is the default's own object, which a float that the caller wrote never is.
            handed_on = {name for name, value in passed.items() if value is defaults.get(name) or _is_derived(value)}
            if passed.keys() != defaults.keys():
                handed_on.clear()
            object.__setattr__(self, "_given", tuple(passed.keys() - handed_on))
            return self

    @property
    def given(self) -> frozenset[str]:
        """Names of the fields that the caller passed."""
        return frozenset(self._given)

    def __getstate__(self) -> dict[str, Any]:
        derived = [name for name, value in vars(self).items() if _is_derived(value)]
        return vars(self) | {"_given": sorted(self._given), "_derived": derived}

    def __setstate__(self, state: dict[str, Any]) -> None:
        values, defaults = dict(state), field_defaults(type(self))
        at_default = [name for name, default in defaults.items() if is_default(values.get(name, default), default)]
        # Pickles of releases up to e85b3fcf have no record: take the fields that differ from their default.
        given = values.pop("_given", defaults.keys() - at_default)
        # A field that was not given gets the class's own default object back, so that it can be handed on.
        restored = {name: defaults[name] for name in at_default if name not in given}
        restored |= {name: derived_default(values[name]) for name in values.pop("_derived", ())}
        vars(self).update(values | restored)
        object.__setattr__(self, "_given", tuple(given))


def field_defaults(dataclass_type: Any) -> dict[str, Any]:
    """Return the default of each constructor argument by name, in order."""
    return {field.name: field.default for field in fields(dataclass_type) if field.init}


def is_default(value: Any, default: Any) -> bool:
    """Return whether a value equals a default. Comparing the types first keeps arrays out of ``==``."""
    return type(value) is type(default) and bool(value == default)
