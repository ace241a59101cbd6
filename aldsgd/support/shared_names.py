"""Who gets the top-level names ``baselines``, ``experiments`` and ``figures``: the user or this project.

In a user's program, a name belongs to the user if they have a module, a package or a folder of Python files with that
name. In a command of this project the name is ours, and modules that we do not have are taken from the user's folder.
"""

import sys
from collections.abc import Iterable
from importlib.machinery import ModuleSpec, PathFinder
from importlib.util import module_from_spec
from pathlib import Path

from aldsgd.support import installation

SHARED_PACKAGES = ("baselines", "experiments", "figures")
_claimed = False


def claim_names() -> None:
    """Take the shared names for a command that the console is about to run, and for its worker processes."""
    global _claimed
    _claimed = True
    if sys.path[:1] != [str(installation.folder())]:
        sys.path.insert(0, str(installation.folder()))


def names_are_claimed() -> bool:
    """Return whether this process runs a command of this project."""
    return _claimed or installation.runs_script()


def own_file(name: str) -> Path:
    """Return this project's source file for a top-level name."""
    if name == "baselines":
        return installation.baselines_folder() / "__init__.py"
    return installation.folder() / (f"{name}/__init__.py" if name in SHARED_PACKAGES else f"{name}.py")


def is_ours(name: str) -> bool:
    """Return whether an imported top-level module is this project's, and not a user's with the same name."""
    module = sys.modules.get(name)
    file = vars(module).get("__file__") if module else None
    return file is not None and Path(file).resolve() == own_file(name).resolve()


def holds_code(spec: ModuleSpec) -> bool:
    """Return whether an import would find Python code, and not only a folder of images or results."""
    if spec.loader is not None:
        return True
    folders = map(Path, spec.submodule_search_locations or ())
    return any(next(folder.glob(pattern), None) for folder in folders for pattern in ("*.py", "*/*.py"))


def find_users_module(name: str, search_path: Iterable[str]) -> ModuleSpec | None:
    """Return the user's top-level module with this name. Copies of this project and installed packages do not count."""
    places = [Path(entry).resolve() for entry in search_path]
    candidates = [
        str(place)
        for place in places
        if place not in (installation.folder(), installation.folder() / "tests")
        and place.name not in ("site-packages", "dist-packages")
        and not (place / "aldsgd" / "al_dsgd.py").is_file()
    ]
    spec = PathFinder.find_spec(name, candidates)
    return spec if spec and holds_code(spec) else None


def share_name(name: str) -> None:
    """Make room for the user's package with the same name. The ``__init__.py`` of each shared package calls this.

    Python finds our package first if the checkout comes earlier on ``PYTHONPATH``, and always if the user's folder has
    no ``__init__.py``.
    """
    if names_are_claimed():
        if spec := find_users_module(name, [*sys.path, "."]):
            sys.modules[name].__path__ = [*sys.modules[name].__path__, *(spec.submodule_search_locations or ())]
    elif spec := find_users_module(name, sys.path):
        sys.modules[name] = module = module_from_spec(spec)  # the import that is under way returns this module
        if spec.loader:
            spec.loader.exec_module(module)
