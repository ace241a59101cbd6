"""A module that was moved as a whole answers to its old name, in imports and as a command."""

import runpy
import sys
from importlib import import_module

import pytest

import experiments
from aldsgd.compat import places


@pytest.fixture
def moved(tmp_path, monkeypatch):
    """``experiments.before`` has become the package ``experiments.after``."""
    (tmp_path / "after").mkdir()
    (tmp_path / "after" / "__init__.py").write_text("")
    (tmp_path / "after" / "__main__.py").write_text("print('package', __name__)")
    (tmp_path / "after" / "script.py").write_text("class Thing: ...\nprint(__name__, __file__[-9:])")
    monkeypatch.setattr(experiments, "__path__", [*experiments.__path__, str(tmp_path)])
    monkeypatch.setitem(places.RELOCATED, "experiments.before", "experiments.after")
    monkeypatch.setitem(places.RELOCATED, "experiments.old_script", "experiments.after.script")
    yield
    for name in ("before", "after", "old_script"):
        vars(experiments).pop(name, None)
        for module in (f"experiments.{name}", f"experiments.{name}.script"):
            sys.modules.pop(module, None)


def test_old_and_new_names_give_one_module(moved):
    old = [experiments.old_script, import_module("experiments.before.script")]
    new = import_module("experiments.after.script")
    assert old == [new, new] and new.__spec__.name == new.Thing.__module__ == "experiments.after.script"
    with pytest.raises(ModuleNotFoundError):
        import_module("experiments.before.nothing")


def test_an_old_command_runs_the_moved_script(moved, capsys):
    runpy.run_module("experiments.old_script", run_name="__main__", alter_sys=True)
    runpy.run_module("experiments.before", run_name="__main__", alter_sys=True)
    assert capsys.readouterr().out == "__main__ script.py\npackage __main__\n"


@pytest.mark.filterwarnings("ignore:.*found in sys.modules:RuntimeWarning")
def test_an_old_command_also_runs_after_its_module_was_imported(moved, capsys):
    import_module("experiments.old_script")
    runpy.run_module("experiments.old_script", run_name="__main__")
    assert capsys.readouterr().out.endswith("__main__ script.py\n")


def test_every_relocated_module_exists_and_its_old_name_is_free():
    for old, new in places.RELOCATED.items():
        assert import_module(old) is import_module(new), old
