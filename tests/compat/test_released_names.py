"""Names and arguments of the released versions are there, under the modules that had them.

``released/names.txt`` has a line for each method, graph, and function that the pages of 0a09309, 4e433972, c09ce9dd
and 3b9a5476 name: its module, its own name, and those of its arguments. What has gone since then is listed in
docs/upgrading.md. ``released/e85b3fcf/names.txt`` is the same list for that release. ``released/COMMIT/defined.txt``
lists the public names of every module, as ``released/defined.py`` prints them.
"""

import os
import runpy
import subprocess
import sys
import warnings
from importlib import import_module
from inspect import signature
from pathlib import Path

import pytest

from aldsgd.compat import places
from aldsgd.compat.names import pytables

NAMES = Path(__file__).parents[1] / "released" / "names.txt"
#: Old modules that need a package that requirements.txt does not install.
OPTIONAL = {
    "aldsgd.frameworks.accelerate": "accelerate",
    "aldsgd.frameworks.hugging_face": "transformers",
    "aldsgd.frameworks.lightning": "lightning",
}


def missing(module: str, name: str, arguments: list[str]) -> str:
    """Why a program that uses a function with all its arguments by name would fail; nothing where it would not."""
    try:
        found = import_module(module)
        for part in name.split("."):
            found = getattr(found, part)
        renamed = getattr(found.__init__ if isinstance(found, type) else found, "renamed", {})
        arguments = [renamed.get(argument, argument) for argument in arguments]
        first = ["self"] if "." in name and [*signature(found).parameters][:1] == ["self"] else []
        signature(found).bind(**dict.fromkeys([*first, *arguments]))
    except (ImportError, AttributeError, TypeError) as error:
        return f"{module}.{name}: {error}"
    except ValueError:  # written in C
        pass
    return ""


@pytest.mark.parametrize("names", [NAMES, NAMES.parent / "e85b3fcf" / "names.txt"], ids=["earlier", "e85b3fcf"])
def test_every_name_of_a_released_version_takes_its_arguments(names):
    with warnings.catch_warnings():
        warnings.simplefilter("ignore")
        lines = [line.split() for line in names.read_text(encoding="utf-8").splitlines()]
        assert len(lines) > 200
        assert [why for module, name, *arguments in lines if (why := missing(module, name, arguments))] == []


@pytest.mark.filterwarnings("ignore::DeprecationWarning")
@pytest.mark.parametrize("commit", ["e85b3fcf", "e499cb71", "fb9e31a8"])
def test_everything_that_a_release_defined_is_still_there(commit):
    problems = []
    for module, *entries in map(str.split, (NAMES.parent / commit / "defined.txt").read_text().splitlines()):
        for name, is_function, parameters in (entry.rstrip(")").partition("(") for entry in entries):
            if is_function:
                problems.append(missing(module, name, parameters.split(",") if parameters else []))
            elif not hasattr(import_module(module), name):
                problems.append(f"{module}.{name}")
    assert len(problems) > 1000 and list(filter(None, problems)) == []


def test_the_list_of_released_names_leaves_out_helpers_and_imports():
    source = "import os\nLIMIT, _SPARE = 1, 2\nsize: int = 3\ndef check(): ...\ndef _parse(): ...\nclass _Probe: ..."
    assert runpy.run_path(str(NAMES.parent / "defined.py"))["public_names"](source) == ["LIMIT", "size", "check"]


@pytest.mark.filterwarnings("ignore::DeprecationWarning")
def test_old_names_keep_their_meaning(tmp_path):
    from experiments import paper_grid, sparsity
    from experiments.running import study_command, study_output
    from figures.style import look, looks

    assert (paper_grid.CIFAR10.model, paper_grid.CIFAR10.eval_every) == ("resnet50_narrow", 1)
    assert look(label="D-PSGD") == look(variant="D-PSGD")
    assert looks(labels=["D-PSGD"]) == {"D-PSGD": look("D-PSGD")}
    study = sparsity.STUDY
    assert (study.details.name, study.details.configurations) == ("sparsity", sparsity.configurations)
    assert list(sparsity.TABLES) == ["paper_sparsity"]

    options = study_command.make_parser(study, "").parse_args(["--preset", "mid", "--results", str(tmp_path)])
    request = study_command.read_request(study, options)
    results, further = request.load(), study_command.detail_entries(request, request.details)
    assert study_command.should_train(request, results) and len(further) == 40
    assert len(study_command.trial_entries(results, str(tmp_path))) == 76
    assert "76 runs, 76 missing" in study_output.run_list(results, further, str(tmp_path))


@pytest.mark.parametrize("module", sorted({*places.MOVED, *places.GIVEN} - {"tables"}))
def test_a_name_that_no_release_had_is_not_there(module):
    """Pickle asks every loaded module for a name, as torch.compile does through it."""
    if module in OPTIONAL:
        pytest.importorskip(OPTIONAL[module])
    assert not hasattr(import_module(module), "no_such_name")


@pytest.mark.filterwarnings("ignore::DeprecationWarning")
@pytest.mark.parametrize(
    "module, names",
    [
        ("baselines.choco", "CHOCO"),
        ("aldsgd.asynchronous", "Asynchronous"),
        ("aldsgd.al_dsgd_variants", "JUDGES ORDERS"),
        ("aldsgd.step", "Step Stepper"),
    ],
)
def test_a_star_imports_what_a_module_holds_and_what_it_gave_away(module, names):
    found = {}
    exec(f"from {module} import *", found)
    assert {*names.split()} <= found.keys()


def test_tables_may_be_the_first_import_unless_that_is_pytables(tmp_path):
    def printed(code):
        env = os.environ | {"PYTHONPATH": f"{NAMES.parents[2]}{os.pathsep}{tmp_path}"}
        return subprocess.run([sys.executable, "-c", code], env=env, capture_output=True, text=True, check=True).stdout

    if not pytables():
        assert printed("from tables.prose import __name__ as name; print(name)") == "tables.prose\n"
    (tmp_path / "tables").mkdir()
    (tmp_path / "tables" / "__init__.py").write_text("from tables.base import OWN")
    (tmp_path / "tables" / "base.py").write_text("OWN = 7")
    assert printed("import tables; print(tables.OWN)") == printed("import aldsgd, tables; print(tables.OWN)") == "7\n"
