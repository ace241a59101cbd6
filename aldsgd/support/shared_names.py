"""Who gets the top-level names ``baselines``, ``experiments`` and ``figures``: the user or this project.

In a user's program, a name belongs to the user if they have a module, a package or a folder of Python files with that
name. In a command of this project the name is ours, and modules that we do not have are taken from the user's folder.
"""

import sys
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from importlib.machinery import ModuleSpec, PathFinder
from importlib.util import find_spec, module_from_spec
from pathlib import Path
from types import ModuleType

from aldsgd.support import installation

SHARED_PACKAGES = ("baselines", "experiments", "figures")
_claimed = False
#: Our modules whose names belong to the user outside ``own_packages``.
_set_aside: dict[str, ModuleType] = {}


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


def _is_taken(name: str) -> bool:
    """Return whether importing a shared name gives a module that is not ours."""
    if name in sys.modules:
        return not is_ours(name)
    origin = getattr(find_spec(name), "origin", None) or ""
    return Path(origin).resolve() != own_file(name).resolve() or find_users_module(name, sys.path) is not None


@contextmanager
def own_packages() -> Iterator[None]:
    """Let library code use our shared packages within the block. The user's get their names back after it."""
    global _claimed
    was_claimed = _claimed
    taken = [] if names_are_claimed() else [*filter(_is_taken, SHARED_PACKAGES)]

    def remove(modules: dict[str, ModuleType]) -> dict[str, ModuleType]:
        return {name: modules.pop(name) for name in [*modules] if name.partition(".")[0] in taken}

    users = remove(sys.modules)
    sys.modules.update(remove(_set_aside))
    _claimed = was_claimed or bool(taken)
    try:
        yield
    finally:
        _claimed = was_claimed
        _set_aside.update(remove(sys.modules))
        sys.modules.update(users)
