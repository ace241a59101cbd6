"""Imports between the project's own modules go one way, also those inside functions and by ``import_module``."""

import ast
import re
import subprocess
import sys
from functools import cache
from importlib import import_module
from pathlib import Path

import networkx as nx
import pytest

from aldsgd.support.commands import registry
from experiments.study.catalogue import studies_of

ROOT = Path(__file__).resolve().parents[1]
FOLDERS = ("aldsgd", "baselines", "experiments", "figures")
#: Rooms of the library, each of which may import from those before it.
ROOMS = ("records", "data", "network", "workers", "training")


@cache
def imports() -> nx.DiGraph:
    """Module -> module that it imports, also for type checking alone."""
    files = [*(path for folder in FOLDERS for path in (ROOT / folder).rglob("*.py")), *ROOT.glob("*.py")]
    known = {".".join(path.relative_to(ROOT).with_suffix("").parts).removesuffix(".__init__"): path for path in files}
    graph = nx.DiGraph()

    def visit(module: str, node: ast.AST) -> None:
        found = []
        if isinstance(node, ast.ImportFrom) and node.level:  # one baseline imports another
            package = module.rsplit(".", node.level)[0]
            found = [f"{package}.{node.module or alias.name}" for alias in node.names]
            assert known.keys() >= set(found), module
        elif isinstance(node, ast.ImportFrom) and node.module:
            names = [f"{node.module}.{alias.name}" for alias in node.names]
            found = [name if name in known else node.module for name in names]
        elif isinstance(node, ast.Import):
            found = [alias.name for alias in node.names]
        elif isinstance(node, ast.Call) and ast.unparse(node.func).rpartition(".")[2] == "import_module":
            found = named(node.args[0], known)
        graph.add_edges_from((module, name) for name in found if name in known and name != module)
        for child in ast.iter_child_nodes(node):
            visit(module, child)

    for module, path in known.items():
        if module in ("aldsgd", "aldsgd.baselines", "baselines"):  # they list the public names for type checkers
            continue
        visit(module, ast.parse(path.read_text(encoding="utf-8")))
    return graph


def named(text: ast.expr, known: dict[str, Path]) -> list[str]:
    """The modules that a text can name, whatever stands in the places of an f-string."""
    if isinstance(text, ast.Constant):
        return [text.value]
    parts = text.values if isinstance(text, ast.JoinedStr) else []
    pattern = "".join(re.escape(part.value) if isinstance(part, ast.Constant) else r"\w+" for part in parts)
    return [module for module in known if re.fullmatch(pattern, module)]


@pytest.mark.long
def test_no_circle_of_imports():
    graph = imports()
    assert graph.has_edge("aldsgd.training.trainer", "aldsgd.training.stepper")  # it sees something at all
    assert [sorted(found) for found in nx.strongly_connected_components(graph) if len(found) > 1] == []


def test_rooms_import_from_those_before_them():
    def room(module: str) -> int | None:
        name = module.removeprefix("aldsgd.").partition(".")[0]
        return ROOMS.index(name) if module.startswith("aldsgd.") and name in ROOMS else None

    back = [
        (module, other)
        for module, other in imports().edges
        if room(module) is not None and room(other) is not None and room(module) < room(other)
    ]
    assert back == []


def test_the_library_imports_no_experiment():
    assert [
        edge for edge in imports().edges if edge[0].startswith("aldsgd.") and not edge[1].startswith("aldsgd")
    ] == []


def test_the_layers_of_the_experiments_import_in_one_direction():
    def edges(source, target):
        return [edge for edge in imports().edges if edge[0].startswith(source) and edge[1].startswith(target)]

    study, running, report, cli = (f"experiments.{name}." for name in ("study", "running", "report", "cli"))
    assert edges(running, report) == edges(study, (report, cli)) == edges(running, f"{running}script") == []
    assert {source for source, _ in edges(running, (study, cli))} == {f"{running}script"}
    assert {target for _, target in edges(study, running)} == {f"{running}configuration"}


@pytest.mark.long
def test_any_room_can_be_the_first_that_is_imported():
    for room in ("files.graph_file", "graphs.topology", "method.step", "support.console"):
        subprocess.run([sys.executable, "-c", f"import aldsgd.{room}"], check=True, cwd=ROOT)


def runnable_modules(folder: str) -> set[str]:
    """The modules under a folder that ``python -m`` can run."""
    return {
        ".".join(path.relative_to(ROOT).with_suffix("").parts).removesuffix(".__main__")
        for path in (ROOT / folder).rglob("*.py")
        if re.search(r'(?m)^if __name__ == "__main__":', path.read_text(encoding="utf-8"))
    }


def test_the_registry_lists_every_script_with_its_tables_and_figures():
    scripts = [script for script in registry().values() if script.registered]
    parts_of_bench = {module for module in runnable_modules("experiments") if ".bench." in module}
    one_file_studies = {script.module for script in registry().values() if not script.registered}
    runnable = runnable_modules("experiments") - parts_of_bench - one_file_studies
    assert {script.module for script in scripts} == runnable | {"paper_tables", "figures.all"}
    for script in scripts:
        declared = [study.output for study in studies_of(script.name) if not study.by_label]
        assert list(script.tables) == [*declared, *vars(import_module(script.report)).get("TABLES", ())], script.name
    drawing = {module for script in registry().values() for module in script.figures}
    assert drawing == runnable_modules("figures") - {"figures.all"}


def test_no_script_is_imported_except_through_the_registry():
    """Neither by another script, nor by a figure, a report or shared code."""
    scripts = {script.module for script in registry().values()} - {"experiments.tools.bench"}
    assert {"experiments.sparsity", "experiments.theory.rate"} <= scripts
    found = [edge for edge in imports().edges if edge[1] in scripts]
    assert found == []


def test_the_top_level_of_experiments_stays_short():
    own_studies = {f"{script.name}.py" for script in registry().values() if not script.registered}
    entries = {path.name for path in (ROOT / "experiments").iterdir() if not path.name.startswith(".")}
    assert len(entries - own_studies - {"__pycache__"}) <= 27


def test_the_subfolders_of_the_figures_are_imported_only_by_name():
    """They import the shared modules at the top of the folder, so the other direction would make a cycle."""
    at_top = [edge for edge in imports().edges if re.fullmatch(r"figures\.\w+", edge[0])]
    subfolders = tuple(f"figures.{name}." for name in ("extended", "report", "studies", "theory"))
    assert at_top and [edge for edge in at_top if edge[1].startswith(subfolders)] == []


def test_the_top_levels_of_the_baselines_and_the_figures_stay_short():
    assert len(list(ROOT.glob("baselines/*.py"))) <= 7 and len(list(ROOT.glob("figures/*.py"))) <= 13
    assert imports().has_edge("baselines.related.beer", "baselines.related.choco")
    assert imports().has_edge("baselines.related.choco", "baselines.dpsgd")
