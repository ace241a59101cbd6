"""The import hook for the modules that have a second name.

- An installation keeps ``experiments`` and ``figures`` inside the package, and provides them under these names.
- ``baselines.X`` is the same module as ``aldsgd.baselines.X``, so that no class exists twice.
- A pickle names the module in which each class was defined when it was stored.

The hook never hides a module of the user's.
"""

import sys
from collections.abc import Sequence
from importlib import import_module
from importlib.abc import Loader
from importlib.machinery import ModuleSpec, PathFinder
from importlib.util import spec_from_file_location
from pathlib import Path
from types import ModuleType

from aldsgd.support.installation import baselines_folder
from aldsgd.support.shared_names import SHARED_PACKAGES, holds_code, names_are_claimed, own_file

#: Top-level names that a checkout has beside ``aldsgd``. An installation provides them where they are free.
TOP_LEVEL = (*SHARED_PACKAGES, "paper_tables", "theory_report")
#: Module that stored pickles name -> the module that has its classes now. Add a line when a pickled class moves.
PICKLED = {
    "aldsgd.algorithm": "aldsgd.method.algorithm",
    "aldsgd.asynchronous.clocks": "aldsgd.network.clocks",
    "aldsgd.clocks": "aldsgd.network.clocks",
    "aldsgd.codecs": "aldsgd.method.codecs",
    "aldsgd.links": "aldsgd.graphs.links",
    "aldsgd.mixing": "aldsgd.graphs.weights",
    "aldsgd.step": "aldsgd.method.step",
    "aldsgd.topology": "aldsgd.graphs.topology",
}


class Alias(Loader):
    """Load a module under a second name, without executing it twice."""

    def __init__(self, real_name: str):
        self.real_name = real_name

    def exec_module(self, module: ModuleType) -> None:
        sys.modules[module.__name__] = import_module(self.real_name)


class Finder:
    """A finder for ``sys.meta_path``."""

    def find_spec(
        self, name: str, path: Sequence[str] | None = None, target: ModuleType | None = None
    ) -> ModuleSpec | None:
        if name in TOP_LEVEL:
            return self.find_top_level(name)
        if name in PICKLED:
            return ModuleSpec(name, Alias(PICKLED[name]))
        if name.startswith(("baselines.", "aldsgd.baselines.")):
            return find_baseline(name, path)
        return None

    def find_top_level(self, name: str) -> ModuleSpec | None:
        """Return our module if nothing else has this name, or if a command of ours needs it."""
        if not names_are_claimed():
            others = (finder for finder in sys.meta_path if finder is not self and hasattr(finder, "find_spec"))
            if any((spec := finder.find_spec(name, None)) and holds_code(spec) for finder in others):
                return None
        return spec_from_file_location(name, own_file(name))


def find_baseline(name: str, path: Sequence[str] | None) -> ModuleSpec | None:
    """Return an alias of ``aldsgd.baselines.X``. Pickles also name the methods of ``related`` without that folder."""
    short_name = name.partition("baselines.")[2]
    for candidate in (short_name, f"related.{short_name}"):
        if file := _baseline_file(candidate):
            real_name = f"aldsgd.baselines.{candidate}"
            # In a command, the user's folder follows ours in the path. Commands need only ``baselines.discovery``.
            on_disk = PathFinder.find_spec(name, [*(path or [])][:: 1 if short_name == "discovery" else -1])
            is_users = on_disk and holds_code(on_disk) and Path(on_disk.origin or "").resolve() != file.resolve()
            if is_users:
                return on_disk
            return None if name == real_name else ModuleSpec(name, Alias(real_name), origin=str(file))
    return None


def _baseline_file(name: str) -> Path | None:
    """Return the source file of the module or package ``aldsgd.baselines.NAME``, if there is one."""
    path = baselines_folder().joinpath(*name.split("."))
    return next((file for file in (path.with_name(f"{path.name}.py"), path / "__init__.py") if file.is_file()), None)


def install() -> None:
    """Add the finder to ``sys.meta_path``, once."""
    if not any(isinstance(finder, Finder) for finder in sys.meta_path):
        # First, because the standard finder would load a second copy of a module that has two names.
        sys.meta_path.insert(0, Finder())
