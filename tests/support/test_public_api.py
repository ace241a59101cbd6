"""The public API is the same at run time, for type checkers, and in docs/api.md."""

import ast
import inspect
import pkgutil
import subprocess
import sys
from importlib import import_module
from pathlib import Path

import pytest

import aldsgd
import baselines
from aldsgd.asynchronous import Asynchronous
from tests.helpers import api_page

ROOT = Path(__file__).resolve().parents[2]
PUBLIC = set(dir(aldsgd)) - {"__version__"}


def imports_for_type_checkers(package: str) -> dict[str, str]:
    """Return the module from which a package imports each name under ``if TYPE_CHECKING``."""
    tree = ast.parse((ROOT / package / "__init__.py").read_text(encoding="utf-8"))
    block = next(node for node in tree.body if isinstance(node, ast.If) and ast.unparse(node.test) == "TYPE_CHECKING")
    return {alias.name: node.module for node in block.body for alias in node.names}


def test_the_reference_page_is_up_to_date():
    page = api_page.PAGE.read_text(encoding="utf-8")
    assert page == api_page.render(), "run `make api`"
    assert [name for name in PUBLIC if f"### `aldsgd.{name}`" not in page] == []


def test_type_checkers_see_the_objects_that_programs_get():
    imports = imports_for_type_checkers("aldsgd")
    assert imports.keys() == PUBLIC
    assert {name: module for name, module in imports.items() if name not in aldsgd._METHODS} == aldsgd._HOME
    assert {imports[name] for name in aldsgd._METHODS} == {"aldsgd.baselines"}
    assert imports_for_type_checkers("baselines") == aldsgd._METHODS


def test_the_table_of_methods_has_every_method_of_the_baselines():
    modules = [import_module(found.name) for found in pkgutil.walk_packages(baselines.__path__, "baselines.")]
    defined = {
        name: module.__name__.removeprefix("aldsgd.baselines.")
        for module in modules
        for name, cls in inspect.getmembers(module, inspect.isclass)
        if cls.__module__ == module.__name__ and issubclass(cls, aldsgd.Algorithm | Asynchronous)
    }
    del defined["AllReduce"]  # aldsgd.AllReduce is the communication pattern
    assert defined == aldsgd._METHODS


@pytest.mark.long
def test_mypy_sees_real_types_and_rejects_a_misspelled_name(tmp_path):
    program = "from aldsgd import ALDSGD, CHOCO, DPSGD, train, trian\n"
    program += "".join(f"reveal_type({name})\n" for name in ("train", "ALDSGD", "DPSGD", "CHOCO"))
    flags = ["--no-site-packages", "--ignore-missing-imports", "--follow-imports=silent", f"--cache-dir={tmp_path}"]
    done = subprocess.run(
        [sys.executable, "-m", "mypy", *flags, "-c", program], cwd=ROOT, capture_output=True, text=True
    )
    assert done.stdout.count('Revealed type is "def (') == 4, done.stdout
    assert 'has no attribute "trian"' in done.stdout
