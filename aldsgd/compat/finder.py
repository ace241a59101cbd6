"""The import hook that keeps the import paths of released versions working.

It creates a module only when a program imports it by name, and it never hides a module of the user's.
"""

import sys
import traceback
import warnings
from collections.abc import Sequence
from importlib.machinery import ModuleSpec
from importlib.util import find_spec, spec_from_file_location
from pathlib import Path
from types import ModuleType

from aldsgd.compat.names import AliasLoader, OldModule, find_file, relocated_name
from aldsgd.compat.places import MOVED, RELOCATED, TABLES
from aldsgd.support.installation import baselines_folder
from aldsgd.support.shared_names import SHARED_PACKAGES, holds_code, is_ours, names_are_claimed, own_file

#: Top-level names that a checkout has beside ``aldsgd``. An installation provides them where they are free.
TOP_LEVEL = (*SHARED_PACKAGES, "tables", "paper_tables", "theory_report")


class OldNameFinder:
    """A finder for ``sys.meta_path``."""

    def find_spec(
        self, name: str, path: Sequence[str] | None = None, target: ModuleType | None = None
    ) -> ModuleSpec | None:
        package = name.partition(".")[0]
        if name in TOP_LEVEL:
            return self.find_top_level(name)
        if package == "baselines" and (spec := find_baseline(name)):
            return spec
        if package == "aldsgd" or package in TOP_LEVEL and is_ours(package):
            return find_moved(name)
        return None

    def find_top_level(self, name: str) -> ModuleSpec | None:
        """Return our module if nothing else has this name, or if a command of ours needs it."""
        if name == "tables" or not names_are_claimed():
            others = (finder for finder in sys.meta_path if finder is not self and hasattr(finder, "find_spec"))
            if any((spec := finder.find_spec(name, None)) and holds_code(spec) for finder in others):
                return None
        if name == "tables" and not asks_for_old_tables():
            return None
        return spec_from_file_location(name, own_file(name))


def find_baseline(name: str) -> ModuleSpec | None:
    """Return ``baselines.X`` as a second name of ``aldsgd.baselines.X``, so that no class exists twice.

    The methods that have moved into ``baselines.related`` are also found under their old names.
    """
    new_name = f"aldsgd.{name}"
    if not _baseline_file(new_name):
        new_name = RELOCATED.get(new_name, new_name)
    if not (file := _baseline_file(new_name)):
        return None
    on_disk = find_file(name)
    if on_disk and Path(on_disk.origin or "").resolve() != file.resolve():  # the user's module
        return None
    if not on_disk and not is_ours("baselines"):
        # Pickles of earlier versions name their classes like this, and must load inside any project.
        warnings.warn(f"your package 'baselines' has no module {name}; using {new_name}", stacklevel=2)
    return alias_spec(name, new_name, str(file))


def _baseline_file(name: str) -> Path | None:
    """Return the source file of the module or package ``aldsgd.baselines.X``, if there is one."""
    path = baselines_folder().joinpath(*name.split(".")[2:])
    return next((file for file in (path.with_name(f"{path.name}.py"), path / "__init__.py") if file.is_file()), None)


def find_moved(name: str) -> ModuleSpec | None:
    """Return the replacement of a module that was moved or split up, unless a file has that name today."""
    new_name = relocated_name(name)
    # The standard finder would find a submodule of a relocated package as well, and load a second copy of it.
    moved_with_package = new_name is not None and name not in RELOCATED
    if not (new_name or name in MOVED) or not moved_with_package and find_file(name):
        return None
    if new_name and (new_spec := find_spec(new_name)):
        return alias_spec(name, new_name, new_spec.origin)
    return OldModule(name).__spec__ if name in MOVED else None


def alias_spec(name: str, new_name: str, origin: str | None) -> ModuleSpec:
    return ModuleSpec(name, AliasLoader(new_name), origin=origin)  # type: ignore[arg-type]


def asks_for_old_tables() -> bool:
    """Return whether the import of ``tables`` that is under way is for a module of our former package ``tables``.

    A bare ``import tables`` asks for PyTables and must fail if that is not installed: pandas and others test for it
    this way. Python does not tell a finder what else the statement imports, so this looks at the importing code.
    """
    old_names = {*TABLES, *(f"tables.{name}" for name in TABLES)}
    ours = (Path(__file__).resolve(), own_file("tables").resolve())
    for frame, _ in traceback.walk_stack(sys._getframe()):
        if frame.f_globals.get("__name__", "").startswith(("importlib", "_frozen_importlib")):
            if frame.f_locals.get("name") in old_names:
                return True
        elif Path(frame.f_code.co_filename).resolve() not in ours:
            return "tables" in frame.f_code.co_names and not old_names.isdisjoint(frame.f_code.co_names)
    return False


def install() -> None:
    """Add the finder to ``sys.meta_path``, once."""
    if not any(isinstance(finder, OldNameFinder) for finder in sys.meta_path):
        # First, because the standard finder would load a second copy of a module that has two names.
        sys.meta_path.insert(0, OldNameFinder())
