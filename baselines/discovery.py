"""Every method by name: those of this folder, AL-DSGD, and a user's own as "module:Class". torch is never imported."""

import hashlib
import inspect
import pkgutil
import sys
from collections import UserDict
from collections.abc import Callable, Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from functools import cache, cached_property, reduce
from operator import attrgetter, or_
from pathlib import Path
from typing import Any

from aldsgd.al_dsgd import ALDSGD
from aldsgd.method.algorithm import Wrapper
from aldsgd.method.catalogue import (
    Look,
    Method,
    Options,
    Setting,
    Variant,
    arguments_with_inherited,
    as_options,
    entries_of,
)
from aldsgd.method.schedule import KINDS
from aldsgd.records.runs import Run
from aldsgd.support.as_python import tuples
from aldsgd.support.errors import ConfigError, checked_choice
from aldsgd.support.installation import baselines_folder

from .dpsgd import DPSGD, Weights
from .matcha import MATCHA


def _modules_in(subfolder: str) -> list[str]:
    # Not walk_packages, which would import every helper script of a package that a user has put here.
    package = f"aldsgd.baselines.{subfolder}".rstrip(".")
    found = pkgutil.iter_modules([str(baselines_folder() / subfolder)], f"{package}.")
    return [module.name for module in found if module.name != __name__]


def _methods_of(modules: Iterable[str]) -> dict[str, Method]:
    entries = (entry for module in modules for entry in entries_of(module))
    return {entry.name: entry for entry in sorted(entries, key=attrgetter("place", "name"))}


def _variants_of(methods: Mapping[str, Method]) -> dict[str, Variant]:
    return reduce(or_, (entry.named() for entry in methods.values()))


class Catalogue[T](UserDict[str, T]):
    """A dictionary that has the entries of the paper's methods at once, and imports the others when they are needed."""

    def __init__(self, of_paper: dict[str, T], load_all: Callable[[], dict[str, T]]) -> None:
        self.of_paper, self._load_all = of_paper, load_all

    @cached_property
    def data(self) -> dict[str, T]:  # type: ignore[override]
        return self._load_all()

    def __getitem__(self, name: str) -> T:
        return self.of_paper[name] if name in self.of_paper else self.data[name]

    def __contains__(self, name: object) -> bool:
        return name in self.of_paper or name in self.data


_OF_PAPER = ["aldsgd.al_dsgd_variants", "aldsgd.baselines.dpsgd", "aldsgd.baselines.matcha"]
_MODULES = list(dict.fromkeys([*_OF_PAPER, *_modules_in(""), *_modules_in("related")]))
#: Name -> entry of every built-in method.
METHODS = Catalogue(_methods_of(_OF_PAPER), lambda: _methods_of(_MODULES))
#: Label -> variant of every method, in the order in which tables and legends show them.
VARIANTS = Catalogue(_variants_of(METHODS.of_paper), lambda: _variants_of(METHODS))
# Colours for methods without one of their own. Each is far from the others and from those of the paper's methods.
SPARE = ("#C4B000", "#7570B3", "#E7298A", "#66A61E", "#A50F15", "#A020F0", "#54278F", "#00441B")
MARKERS = "o^sDvP*X<>hp"


def __getattr__(name: str) -> tuple[str, ...]:
    """``CORES`` names the methods that AL-DSGD can wrap, and ``INNER`` those that local steps and the like can."""
    if name not in ("CORES", "INNER"):
        raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
    return tuple(_wrappable(METHODS, "core" if name == "CORES" else "inner"))


def _wrappable(methods: Mapping[str, Method], option: str) -> list[str]:
    return [name for name, entry in methods.items() if entry.core or option == "inner" and entry.inner]


def options_of(methods: Mapping[str, Method]) -> set[str]:
    """Return the names of all options of these methods."""
    return {name for entry in methods.values() for name in entry.defaults}


def method(name: str) -> Method:
    """The method of this name. Raises ConfigError where there is none, or "module:Class" cannot be loaded."""
    if name in METHODS:
        return METHODS[name]
    if ":" in str(name):
        return _own(name)
    raise ConfigError(f"unknown method '{name}'; choose one of: {', '.join(METHODS)}, or your own as module:Class")


#: "module:NAME" -> what that stood for when it was last asked for, and its entry.
_OWN: dict[str, tuple[Any, Method]] = {}


def _own(name: str) -> Method:
    from aldsgd.tracking.users_modules import imported  # which built-in methods do not need

    found = imported(name)
    if name not in _OWN or _OWN[name][0] is not found:  # which a module that is loaded again defines anew
        entry = found if isinstance(found, Method) else from_class(name, found)
        entry = replace(entry, label=_distinct_label(entry.label, name))
        for label, variant in entry.named().items():
            VARIANTS.setdefault(label, variant)
        _OWN[name] = found, entry
    return _OWN[name][1]


def nested_methods(entry: Method, options: Mapping[str, Any], graph: str | None) -> list[tuple[Method, Options]]:
    """Return a method and those that it wraps, from the outermost on, each with its options."""
    found, given = [], options
    while entry is not None:
        chosen = entry.choose(given)
        # A schedule has weights of its own, and takes no others.
        given = {**({} if str(graph).partition(":")[0] in KINDS else chosen.inside()), **options}
        found.append((entry, chosen))
        entry = None
        for name in ("inner", "core"):
            if (wrapped := getattr(chosen, name, None)) is not None:
                if wrapped not in _wrappable(METHODS.of_paper, name):
                    checked_choice(name, wrapped, _wrappable(METHODS, name))
                entry = method(wrapped)
    return found


def build_nested(parts: Sequence[tuple[Method, Options]], setting: Setting) -> Any:
    """Build the methods of ``nested_methods``, each around the next one, and return the outermost."""
    (entry, chosen), *wrapped = parts
    core = build_nested(wrapped, setting) if wrapped else None
    return entry.build(chosen, replace(setting, core=lambda: core))


def entry_of_class(own: type) -> Method:
    """Return the entry of a class of the calling program, or of one of the paper's three methods."""
    if name := {ALDSGD: "aldsgd", DPSGD: "dpsgd", MATCHA: "matcha"}.get(own):
        return METHODS[name]
    return from_class(f"python:{own.__name__}", own)


def _module_with(name: str) -> str:
    return next(module for module in _MODULES if METHODS[name] in entries_of(module))


def module_of(name: str) -> str:
    """The module that explains a method: that of its entry, or ``aldsgd.al_dsgd`` for the paper's method."""
    return "aldsgd.al_dsgd" if name == "aldsgd" else _module_with(name).removeprefix("aldsgd.")


def file_of(name: str) -> Path:
    """Return the file that holds the entry of a built-in method."""
    return Path(inspect.getfile(sys.modules[_module_with(name)])).resolve()


def _recorded(record: Mapping) -> Method | None:
    """The method of a recorded configuration; None for a user's own, unless the command has named and loaded it. A
    results folder may come from anybody, so nothing that a record names is imported."""
    name = str(record.get("method"))
    return _OWN[name][1] if name in _OWN else METHODS.get(name)


def appearance(name: str) -> dict[str, Any]:
    """Return the label and the look of a user's method, which its runs keep for ``label_of``."""
    entry = method(name)
    return {} if name in METHODS else {"label": entry.label, "look": entry.look}


def label_of(run: Run) -> str:
    """Return the label of a run's method. From then on, ``variant_of`` and ``look`` know what its record says."""
    name, extra = str(run.config.get("method")), run.meta.get("extra", {})
    if name not in METHODS and name not in _OWN and isinstance(label := extra.get("label"), str):
        label = _distinct_label(label, name)
        VARIANTS.setdefault(label, Variant({"method": name}, _stored_look(extra.get("look"))))
        _STORED_LABELS[name] = label
    return variant_of(run.config)


#: "module:NAME" -> the label in its records.
_STORED_LABELS: dict[str, str] = {}


def _distinct_label(label: str, name: str) -> str:
    """Add its name to a user's method that has the label of a built-in one, which it may be compared with."""
    is_taken = any(label in (known.label, *known.variants) for known in METHODS.values())
    return f"{label} ({name})" if is_taken else label


def _stored_look(stored: object) -> Look | None:
    """Return the look in a record, or None unless matplotlib can draw it."""
    if stored is None:
        return None
    from matplotlib.lines import Line2D

    with suppress(TypeError, ValueError, IndexError):
        look = Look(*tuples(stored))
        Line2D([], [], **look._asdict())
        return look
    return None


def _label_from_name(name: str) -> str:
    """The label of a user's method that is not loaded. That of a class is its name."""
    attribute = name.rpartition(":")[2]
    return _STORED_LABELS.get(name) or (name if attribute == "METHOD" else _distinct_label(attribute, name))


def variant_of(record: Mapping) -> str:
    """The label of the most specific variant whose fields all hold in a recorded configuration, else the method's own;
    behind it what makes other variants and holds as well, on whichever core: "AL-DSGD, three graphs, second draw"."""
    name = record.get("method")
    if name not in METHODS:  # a user's own, which may change
        return _variant_of(record)
    told = repr([*map(record.get, _telling(name))])  # as text, since a list has no hash
    if told not in _LABELS:
        _LABELS[told] = _variant_of(record)
    return _LABELS[told]


#: What tells a variant -> its label: tables ask for the same few thousands of times.
_LABELS: dict[str, str] = {}


@cache
def _telling(name: str) -> tuple[str, ...]:
    """The fields that the label of a run of this method follows from."""
    return ("method", "core", *{field for variant in METHODS[name].named().values() for field in variant.changes})


def _variant_of(record: Mapping) -> str:
    own, core = _recorded(record), record.get("core") and METHODS.get(record["core"])
    variants = own.named() if own else {}

    def holding(*apart: str) -> list[str]:
        """Labels of the variants whose fields, but for those ``apart``, all hold; the most specific first."""
        held = [
            (len(variant.changes), label)
            for label, variant in variants.items()
            if all(record.get(name) == value for name, value in variant.changes.items() if name not in apart)
        ]
        return [label for _, label in sorted(held, reverse=True)]

    if fitting := holding():
        found, told = fitting[0], dict(variants[fitting[0]].changes)
    else:
        found, told = own.label if own else _label_from_name(str(record.get("method"))), {}
        found += f" on {core.label}" if own and core else ""
    if ":" in str(record.get("method")) and core and core.name != "dpsgd" and not (own and own.variants):
        found += f" on {core.label}"
    for label in holding("core"):
        made = {name: value for name, value in variants[label].changes.items() if name not in ("method", "core")}
        if not made.items() <= told.items():
            found, told = f"{found}, {label.partition(', ')[2] or label}", told | made
    return found


def method_fields(record: Mapping) -> set[str]:
    """Fields of a record that belong to its method: runs that agree on all others were made under one condition."""
    known = {"method", "method_source", "edits", "graphs", "graph_order", "disconnected", "virtual"}
    # A record has the options of the paper's methods in any case, and those of the methods that it names.
    methods = METHODS.of_paper
    if any(record.get(field) not in (None, *methods) for field in ("method", "core", "inner")):
        methods = dict(METHODS)
    return known.union(options_of(methods), own.defaults if (own := _recorded(record)) else ())


def look(label: str) -> Look:
    """The fixed look of a method, or for a label without one a colour and marker that follow from its text."""
    if label in VARIANTS and VARIANTS[label].look is not None:
        return VARIANTS[label].look
    place = int(hashlib.sha256(label.encode()).hexdigest(), 16)
    return Look(SPARE[place % len(SPARE)], MARKERS[place // 8 % len(MARKERS)], "-.", 5)


def from_class(name: str, own: type) -> Method:
    """The entry of a user's class: its own ``METHOD``, or one made from what its constructor takes.

    A constructor's first argument is the number of workers where it is called n, else the graphs, or for a ``Wrapper``
    D-PSGD on them; the others are options and need defaults. A subclass of ``ALDSGD`` gets the base algorithm that
    ``--core`` names. Raises ConfigError where an argument has no default, and for what is no class.
    """
    if isinstance(entry := getattr(own, "METHOD", None), Method):
        return entry
    try:
        arguments = arguments_with_inherited(own if isinstance(own, type) else None)
        first = arguments[0]
    except (TypeError, ValueError, IndexError):
        raise ConfigError(f"{name} is not a method class, whose first argument must be n or the graphs") from None
    if issubclass(own, ALDSGD) and first.name != "n":
        return Method.of_variant(name, own.__name__, own)
    base = Weights if issubclass(own, Wrapper) and first.name != "n" else Options
    return Method.of(name, own.__name__, own, base, arguments=as_options(name, own, arguments, ("seed", "rotation")))
