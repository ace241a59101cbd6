"""Imports between the project's own modules go one way, also those inside functions and by ``import_module``."""

import ast
import re
import subprocess
import sys
from functools import cache
from pathlib import Path

import networkx as nx
import pytest

from aldsgd.support.commands import registry
from experiments.study.catalogue import study_named

ROOT = Path(__file__).resolve().parents[1]
FOLDERS = ("aldsgd", "baselines", "experiments", "figures")
#: The layers, lowest first. A module belongs to the longest name that it begins with, and may import only from its own
#: layer and from those above it in this list. Five single files stay in lower folders.
LAYERS = [
    ["aldsgd.support"],
    ["aldsgd.tracking", "aldsgd.support.pool"],
    ["aldsgd.logs", "aldsgd.support.statistics"],
    ["aldsgd.records"],
    ["aldsgd.files"],
    ["aldsgd.plots.widths", "aldsgd.plots.sheets", "aldsgd.plots.style_files"],
    ["aldsgd.plots.leaders"],  # a Result draws who leads
    ["aldsgd.data"],
    ["aldsgd.graphs"],
    ["aldsgd.method", "aldsgd.graphs.schedules"],
    ["aldsgd.al_dsgd", "aldsgd.al_dsgd_variants", "aldsgd.al_dsgd_on_one_page"],
    ["aldsgd.network"],
    ["aldsgd.workers", "aldsgd.engines"],
    ["aldsgd.training"],
    ["aldsgd.asynchronous"],
    ["aldsgd.training.start_run"],
    ["aldsgd.own_loop"],
    ["baselines", "aldsgd.baselines"],
    ["aldsgd.theory", "aldsgd.__main__"],
    ["aldsgd.tables"],
    ["aldsgd.plots"],
    ["aldsgd.tuning"],
    ["experiments.running"],
    ["experiments.settings"],
    ["experiments.shared"],
    ["experiments.study"],
    ["experiments.report"],
    ["experiments.studies.common"],
    ["figures"],
    ["experiments.cli", "experiments.running.script"],
    ["experiments", "paper_tables", "theory_report"],
]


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
            name = ast.unparse(node.args[0]).replace("{__package__}", module.rpartition(".")[0])
            found = named(ast.parse(name, mode="eval").body, known)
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


def layer_of(module: str) -> int:
    places = {name: place for place, names in enumerate(LAYERS) for name in names}
    return places[max((name for name in places if f"{module}.".startswith(f"{name}.")), key=len)]


def test_imports_go_one_way():
    edges = [edge for edge in imports().edges if edge[1] != "aldsgd"]  # which imports nothing until it is asked
    assert len(edges) > 1000
    assert [(module, other) for module, other in edges if layer_of(module) < layer_of(other)] == []


def test_the_library_imports_neither_the_experiments_nor_the_figures():
    assert imports().has_edge("aldsgd.tuning.comparison", "aldsgd.plots.style"), "which is imported inside a function"
    of_library = [edge for edge in imports().edges if edge[0].startswith(("aldsgd.", "baselines."))]
    assert [edge for edge in of_library if not edge[1].startswith(("aldsgd", "baselines"))] == []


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
        declared = [study.output for study in [study_named(script.name)] if not study.full_log]
        assert list(script.tables) == declared, script.name
    drawing = {module for script in registry().values() for module in script.figures}
    texts = {path: path.read_text(encoding="utf-8") for path in ROOT.glob("figures/*/*.py")}
    with_draw = [path for path, text in texts.items() if re.search(r"(?m)^(def (draw|plot)\(|(draw|plot) = )", text)]
    assert drawing == {"figures.compare", *(f"figures.{path.parent.name}.{path.stem}" for path in with_draw)}


def test_no_script_is_imported_except_through_the_registry():
    """Neither by another script, nor by a figure, a report or shared code."""
    scripts = {script.module for script in registry().values()} - {"experiments.tools.bench"}
    assert {"experiments.sparsity", "experiments.theory.rate"} <= scripts
    found = [edge for edge in imports().edges if edge[1] in scripts]
    assert found == [("theory_report", "paper_tables")]  # the one writer of pages


def test_the_top_level_of_experiments_stays_short():
    own_studies = {f"{script.name}.py" for script in registry().values() if not script.registered}
    entries = {path.name for path in (ROOT / "experiments").iterdir() if not path.name.startswith(".")}
    assert len(entries - own_studies - {"__pycache__"}) <= 28


def test_the_subfolders_of_the_figures_are_imported_only_by_name():
    """They import the shared modules at the top of the folder, so the other direction would make a cycle."""
    at_top = [edge for edge in imports().edges if re.fullmatch(r"figures\.\w+", edge[0])]
    subfolders = tuple(f"figures.{name}." for name in ("extended", "report", "studies", "theory"))
    assert at_top and [edge for edge in at_top if edge[1].startswith(subfolders)] == []


def test_the_top_levels_of_the_baselines_and_the_figures_stay_short():
    assert len(list(ROOT.glob("baselines/*.py"))) <= 7 and len(list(ROOT.glob("figures/*.py"))) <= 14
    assert imports().has_edge("baselines.related.beer", "baselines.related.choco")
    assert imports().has_edge("baselines.related.choco", "baselines.dpsgd")
