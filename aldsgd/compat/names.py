"""Modules and names of released versions, found where they are now, so that programs written against them go on.

``aldsgd/__init__.py`` puts an ``OldModule`` into ``sys.modules`` for each module that is gone. One that still stands,
and has given names away, asks ``lost`` for them (PEP 562). ``aldsgd.compat.places`` says what is where.
"""

import sys
import warnings
from collections.abc import Callable
from importlib import import_module
from importlib.abc import InspectLoader
from importlib.machinery import ModuleSpec, PathFinder
from importlib.util import find_spec
from pathlib import Path
from pkgutil import resolve_name
from types import CodeType, ModuleType
from typing import Any

from aldsgd.compat.places import FIGURES, GIVEN, KEPT, MOVED, RENAMED


class OldModule(ModuleType):
    """A module that is gone, and gives what it held; ``python -m`` runs the script that is in its place."""

    __path__: list[str] = []  # it may have held others

    def __init__(self, name: str):
        super().__init__(name)
        self.__spec__ = ModuleSpec(name, self)  # type: ignore[arg-type]

    def __repr__(self) -> str:
        return f"<module {self.__name__!r}, gone>"

    def __getattr__(self, name: str) -> Any:
        return found(self.__name__, name)

    def get_code(self, name: str) -> CodeType | None:
        """Of a script that ``python -m`` runs."""
        new, only = MOVED[name].split()[0], ["--only", name.partition(".")[2]] if name in FIGURES else []
        print(f"{name} is {' '.join([new, *only])} now", file=sys.stderr)
        sys.argv += only
        spec = find_spec(new)
        assert spec is not None and isinstance(spec.loader, InspectLoader)
        return spec.loader.get_code(new)


def install() -> None:
    """Let modules that are gone be imported."""
    taken = "tables" if pytables() else None
    for name in MOVED:
        if name.partition(".")[0] != taken:
            sys.modules.setdefault(name, OldModule(name))


def pytables() -> ModuleSpec | None:
    """PyTables, or a module of the user's, that is called as some which are gone; not ``tables.py`` of a checkout."""
    own = Path(__file__).resolve().parents[2] / "tables.py"
    found = PathFinder.find_spec("tables", [place for place in sys.path if Path(place).resolve() / own.name != own])
    return found if found and found.loader else None


def lost(module: str) -> Callable[[str], Any]:
    """The ``__getattr__`` of a module that stands where it stood, and has given names away."""
    return lambda name: found(module, name)


def found(module: str, name: str) -> Any:
    """What a module of a released version held by a name, with a warning that says where it is now."""
    old, homes = f"{module}.{name}", f"{MOVED.get(module, '')} {GIVEN.get(module, '')}".split()
    if old in sys.modules:
        return sys.modules[old]
    if old in RENAMED:
        return resolve_name(told(old, RENAMED[old]))
    if module in FIGURES and name == "draw":
        return import_module(told(module, "figures.all")).figure_of(module.partition(".")[2])
    kept_by = dict(f"{kept}:{kept}".split(":")[:2] for kept in KEPT.get(module, "").split())
    if name in kept_by:
        kept = getattr(import_module(f"{__package__}.functions"), kept_by[name])
        told(old, f"for old programs; write {kept.__doc__}")
        return kept
    if name == "__all__" and homes:
        return [public for home in (module, *homes) for public in vars(import_module(home)) if public[0] != "_"]
    if name[:2] != "__":
        for home in map(import_module, homes):
            if name in vars(home):  # hasattr would ask a home that gives names away in turn, which may ask this module
                told(old, f"{home.__name__}.{name}")
                return getattr(home, name)
    raise AttributeError(f"module '{module}' has no attribute '{name}'")


def told(old: str, new: str, level: int = 4) -> str:
    """The new name, with a warning at the line that uses the old one, so many calls above."""
    shown = "for old programs (docs/upgrading.md)" if ".compat" in new else new
    warnings.warn(f"{old} is {shown} now", DeprecationWarning, stacklevel=level)
    return new
