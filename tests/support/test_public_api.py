"""The public API is the same at run time, for type checkers, and in docs/api.md."""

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


def test_the_reference_page_is_up_to_date():
    page = api_page.PAGE.read_text(encoding="utf-8")
    assert page == api_page.render(), "run `make api`"
    assert [name for name in PUBLIC if f"### `aldsgd.{name}`" not in page] == []


def test_every_public_name_resolves():
    assert {*aldsgd.__all__} <= PUBLIC
    assert [name for name in PUBLIC if getattr(aldsgd, name).__name__ != name] == []


def test_the_table_of_methods_has_every_method_of_the_baselines():
    modules = [import_module(found.name) for found in pkgutil.walk_packages(baselines.__path__, "baselines.")]
    defined = {
        name: module.__name__
        for module in modules
        for name, cls in inspect.getmembers(module, inspect.isclass)
        if cls.__module__ == module.__name__ and issubclass(cls, aldsgd.Algorithm | Asynchronous)
    }
    del defined["AllReduce"]  # aldsgd.AllReduce is the communication pattern
    assert defined == {name: home for name, home in aldsgd._homes().items() if ".baselines." in home}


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
