"""Which source a process compares with others, and which commit its records name."""

import subprocess
import sys
from importlib import import_module
from pathlib import Path

import pytest

from aldsgd.records import provenance
from aldsgd.records.store import RunStore
from aldsgd.tracking import source, source_digests
from aldsgd.training import trainer
from aldsgd.training.signals import TimeUp
from experiments.running import one_run
from experiments.running.configuration import RunConfig
from experiments.running.options import Execution


def test_importing_the_library_freezes_nothing():
    assert not source.is_frozen()


def test_the_import_hook_imports_nothing_itself():
    # Such an import would enter the hook again. It needs a new process, in which hardly anything is loaded yet.
    code = (
        "import sys; from aldsgd.tracking import source; loaded = set(sys.modules); "
        "source._CopyFinder.find_spec('colorsys'); print(sorted(set(sys.modules) - loaded))"
    )
    root = Path(__file__).resolve().parents[2]
    assert subprocess.check_output([sys.executable, "-c", code], cwd=root, text=True).strip() == "[]"


def test_the_users_modules_are_those_that_an_object_uses(tmp_path, monkeypatch):
    (tmp_path / "own_layers.py").write_text("import json\nclass Layer: pass\n")
    (tmp_path / "own_net.py").write_text("from own_layers import Layer\nclass Net: pass\n")
    (tmp_path / "own_paths.py").write_text("DATA = '/data'\n")
    monkeypatch.syspath_prepend(tmp_path)
    import_module("own_paths")
    found = source_digests.source_digests([import_module("own_net").Net()])
    assert found.keys() - source_digests.source_digests().keys() == {"own_net.py", "own_layers.py"}
    assert {"aldsgd/engines/fused/csrc/trunk.cpp", "baselines/dpsgd.py"} <= found.keys()


def test_of_the_main_script_only_the_definitions_in_use_count(tmp_path, monkeypatch):
    def digest(name, helper, rest):
        (tmp_path / name).write_text(f"def helper(): return {helper}\ndef build(): return helper()\n{rest}\n")
        namespace = {"__name__": "__main__"}
        exec(compile((tmp_path / name).read_text(), tmp_path / name, "exec"), namespace)
        monkeypatch.setattr(sys.modules["__main__"], "__file__", str(tmp_path / name), raising=False)
        monkeypatch.setattr(sys.modules["__main__"], "helper", namespace["helper"], raising=False)
        return source_digests.source_digests([namespace["build"]])

    assert digest("a.py", 1, "DATA = 'a'") == digest("b.py", 1, "def load(): pass") != digest("c.py", 2, "")


def test_a_commit_is_not_clean_for_code_that_was_loaded_before_it(monkeypatch):
    monkeypatch.setattr(provenance, "_git_state", lambda root: ("abc", True))
    monkeypatch.setattr(source.installation, "IMPORTED_AT", 0.0)  # so that every file has changed since
    assert provenance.environment()["clean"] is False


@pytest.mark.parametrize("first_source, clean", [("same", True), ("other", False)])
def test_a_commit_is_not_clean_for_a_run_that_other_code_began(tmp_path, monkeypatch, first_source, clean):
    store, config = RunStore(tmp_path), RunConfig(model="logistic", epochs=2, train_images=64, test_images=16, batch=4)
    monkeypatch.setattr(provenance, "_state_of_loaded_code", lambda: ("abc", True))
    monkeypatch.setattr(one_run, "project_digest", lambda: "same")
    monkeypatch.setattr(trainer, "project_digest", lambda: first_source)

    def interrupt(*_):
        raise TimeUp

    with monkeypatch.context() as first_part, pytest.raises(TimeUp):
        first_part.setattr(trainer.Trainer, "_finish", interrupt)
        one_run.train_run(store, config, Execution(checkpoint_every=1, quiet=True))
    assert one_run.train_run(store, config, Execution(quiet=True)).meta["environment"]["clean"] is clean
