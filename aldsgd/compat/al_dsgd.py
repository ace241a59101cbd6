"""``aldsgd.al_dsgd.ALDSGD`` as programs and pickles of 3b9a5476 know it.

In that release the class also took the variants (``judge``, ``selection`` and so on), which are in the subclass
``aldsgd.al_dsgd_variants.ALDSGD`` today, and it kept its coefficients in the dictionary ``given``.
"""

from collections.abc import Callable, Mapping
from functools import wraps
from inspect import signature
from pkgutil import resolve_name
from typing import Any, Self

COEFFICIENTS = ("c1", "c2", "p1", "p2")
VARIANT_ARGUMENTS = frozenset({"judge", "seed", "selection", "sharpness", "shift", "share", "shared"})
#: How many arguments the paper's method takes.
PAPER_ARGUMENTS = 10


class Coefficients(dict[str, float]):
    """The coefficients of a method by name. Writing to the dictionary changes the method."""

    def __init__(self, method: Any):
        super().__init__({name: getattr(method, name) for name in COEFFICIENTS})
        self.method = method

    def __setitem__(self, name: str, value: float) -> None:
        if name not in COEFFICIENTS:
            raise KeyError(f"{name!r} is not a coefficient of AL-DSGD; these are {', '.join(COEFFICIENTS)}")
        super().__setitem__(name, value)
        setattr(self.method, name, value)

    def update(self, *others: Any, **named: float) -> None:
        for name, value in dict(*others, **named).items():
            self[name] = value

    def __ior__(self, other: Any) -> Self:  # type: ignore[override, misc]
        self.update(other)
        return self

    def __reduce__(self) -> tuple[Any, ...]:
        return dict, (dict(self),)


class EarlierALDSGD:
    """What ``aldsgd.al_dsgd.ALDSGD`` had in 3b9a5476."""

    judge = "batch"

    @property
    def given(self) -> dict[str, float]:
        """The coefficients by name. They may be changed during a run."""
        return Coefficients(self)

    @given.setter
    def given(self, coefficients: Mapping[str, float]) -> None:
        vars(self).update(dict.fromkeys(COEFFICIENTS, 0.0) | vars(self))  # a constructor may assign it first
        Coefficients(self).update(coefficients)

    def __init_subclass__(cls, **options: Any) -> None:
        super().__init_subclass__(**options)
        around = vars(cls).get("around")
        if cls.__module__ != "aldsgd.al_dsgd_variants" and around and "share" in signature(around).parameters:
            derive_from_variants(cls)

    def __setstate__(self, state: dict[str, Any]) -> None:
        state = dict(state)
        if "given" in state:  # pickled by 3b9a5476
            state |= state.pop("given")
            become_variant(self)
            if getattr(state.get("move"), "__name__", None) == "measured":
                del state["move"]
            if state["judge"] in ("average", "gradient"):
                state["update"] = self.remembering  # type: ignore[attr-defined]
        elif "parts" in state and "judge" in state:  # of a subclass that had been given variants
            become_variant(self)
        super().__setstate__(state)  # type: ignore[misc]

    def measured(self: Any, step: Any, state: Any, gradients: Any, local: Any) -> None:
        """The ``move`` of judge "gradient"."""
        self._note_gradients(state, gradients)
        self.core.move(step, state, gradients, local)


def variants_class() -> Any:
    """Return the class with the variants. Its module imports this one, so it is looked up by name."""
    return resolve_name("aldsgd.al_dsgd_variants:ALDSGD")


def derive_from_variants(kind: type) -> None:
    """Put the class with the variants in the place of the paper's among the ancestors of a user's class."""
    variants = variants_class()
    (paper,) = variants.__bases__
    for ancestor in () if issubclass(kind, variants) else kind.__mro__:
        if paper in ancestor.__bases__:
            ancestor.__bases__ = tuple(variants if base is paper else base for base in ancestor.__bases__)


def become_variant(method: Any) -> None:
    """Make a method an instance of the class with the variants."""
    variants = variants_class()
    if type(method) in variants.__bases__:
        method.__class__ = variants
    else:
        derive_from_variants(type(method))


def accept_variants(paper: Any) -> None:
    """Let the constructor of the paper's method hand over to the subclass if it is given a variant."""
    constructor: Callable[..., None] = paper.__init__

    @wraps(constructor)
    def construct(self: Any, *positional: Any, **named: Any) -> None:
        if len(positional) > PAPER_ARGUMENTS or VARIANT_ARGUMENTS & named.keys():
            become_variant(self)
            variants_class().__init__(self, *positional, **named)
        else:
            constructor(self, *positional, **named)

    paper.__init__ = construct
