"""Write docs/api.md from the signatures and docstrings of the public API: ``make api``.

Annotations are taken from the source text, so that the page is the same for every version of Python and torch.
"""

import ast
import dataclasses
import inspect
import re
import textwrap
from collections.abc import Iterator
from importlib import import_module
from pathlib import Path

import aldsgd
import paper_tables
from aldsgd.method import leader_variants

ROOT = Path(__file__).resolve().parents[2]
PAGE = ROOT / "docs" / "api.md"

INTRODUCTION = """\
# API reference

This page lists the [commands](#commands), the [methods](#methods) and the public Python names. Anything that the manual
does not show is internal. `make api` generates this page from the source code.

## Commands

`python -m aldsgd NAME` runs a command by its short name, such as `momentum`, and `--help` explains its options.

<!-- table: commands -->
<!-- end -->

## Methods

Each source file starts with the method's equation and reference. Each method is tested against a literal implementation
of its equations or, for some asynchronous methods, against mathematical identities.

<!-- table: methods -->
<!-- end -->

A method that uses D-PSGD's weights can run on a [schedule](../aldsgd/graphs/schedules.py) instead of a fixed graph: set
`--graph` to `hypercube`, `one_peer`, `base:2`, `equidyn` or `matching`. CHOCO-SGD, BEER and MoTEF need fixed edges,
and D2 needs undirected edges.

MuLoCo is `--method diloco --optimizer muon`, and SNOO is `--method diloco --workers 1`.
Our GASLoC follows a public summary, because we had no access to the paper or its code. Factored Gossip DiLoCo is not
included, because we could not find its complete update rule.
"""

#: Heading -> the names under it. A name without a module is imported from ``aldsgd``.
SECTIONS = {
    "Training": "train extend Settings Result Trainer read_results plot_leaders load_model "
    "workers.saved_models.Saved ConfigError",
    "Comparing methods": "compare Comparison Range",
    "Data": "load Data",
    "Graphs": "Topology Rotation graphs.ring graphs.line graphs.star graphs.complete graphs.exponential graphs.torus "
    "graphs.erdos_renyi graphs.geometric graphs.paper_graph graphs.paper_set graphs.matcha_graph graphs.dynamic_set "
    "graphs.parse graphs.parse_set",
    "The paper's methods": "ALDSGD DPSGD MATCHA",
    "Your own training loop": "DecentralizedOptimizer DiLoCo LocalSGD",
    "Custom methods": "Algorithm method.algorithm.Wrapper Step Exchange Gossip Metropolis Uniform Given Pairs Arcs "
    "Broadcast Reduce AllReduce",
}
#: Class -> its public methods and properties. Those of other classes are internal.
MEMBERS = {
    "ALDSGD": "loss_leader degree_leader coefficients_at",
    "Neighbours": "one_hot",
    "Algorithm": "step begin update",
    "Comparison": "chosen frame trials plot plot_leaders to_latex save",
    "Data": "from_arrays from_dataset shape to subset held_out",
    "DecentralizedOptimizer": "step observe averaged evaluate state_dict load_state_dict",
    "Result": "final frame plot averaged_model save save_run",
    "Rotation": "at period",
    "Saved": "predict",
    "Topology": "from_edges from_networkx from_file to_networkx edges degrees is_connected",
    "Trainer": "run train_epoch record save resume",
}
#: These import optional packages, so they are read and not imported.
FRAMEWORKS = "aldsgd.own_loop.frameworks."


def parse_source(thing) -> ast.FunctionDef | ast.ClassDef:
    return ast.parse("if True:\n" + textwrap.indent(inspect.getsource(thing), " ")).body[0].body[0]


def format_annotation(source: ast.expr, value) -> str:
    """Return an annotation as it is written, or the type inside if it describes a command-line option."""
    if hasattr(value, "__metadata__"):
        return re.sub(r"\b(\w+\.)+", "", inspect.formatannotation(value.__origin__))
    return source.value if isinstance(source, ast.Constant) and source.value else ast.unparse(source)


def format_parameter(parameter: inspect.Parameter, annotation: ast.expr | None) -> str:
    stars = {parameter.VAR_POSITIONAL: "*", parameter.VAR_KEYWORD: "**"}.get(parameter.kind, "")
    text = stars + parameter.name
    if annotation:
        text += f": {format_annotation(annotation, parameter.annotation)}"
    if parameter.default is not parameter.empty:
        is_literal = isinstance(parameter.default, str | int | float | tuple | None)
        text += (" = " if annotation else "=") + (repr(parameter.default) if is_literal else "...")
    return text


def annotations_of(thing) -> dict[str, ast.expr | None]:
    """Return the source of each parameter's annotation. For a dataclass, these are the annotations of its fields."""
    if not inspect.isclass(thing):
        return {node.arg: node.annotation for node in ast.walk(parse_source(thing).args) if isinstance(node, ast.arg)}
    if not dataclasses.is_dataclass(thing) and not issubclass(thing, tuple):
        return {} if thing.__init__ is object.__init__ else annotations_of(thing.__init__)
    bodies = [parse_source(base).body for base in reversed(thing.__mro__) if base.__module__.startswith("aldsgd")]
    return {node.target.id: node.annotation for body in bodies for node in body if isinstance(node, ast.AnnAssign)}


def format_signature(name: str, thing) -> str:
    """Return ``name(parameters) -> result``, with one parameter per line if it is long."""
    if inspect.isclass(thing) and issubclass(thing, Exception):
        return f"{name}({thing.__base__.__name__})"
    annotations, parameters = annotations_of(thing), []
    for parameter in inspect.signature(thing).parameters.values():
        if parameter.kind is parameter.KEYWORD_ONLY and not any(text.startswith("*") for text in parameters):
            parameters.append("*")
        if parameter.name not in ("self", "cls"):
            parameters.append(format_parameter(parameter, annotations.get(parameter.name)))
    returns = None if inspect.isclass(thing) else parse_source(thing).returns
    result = f" -> {format_annotation(returns, None)}" if returns else ""
    one_line = f"{name}({', '.join(parameters)}){result}"
    return (
        one_line if len(one_line) <= 110 else f"{name}(\n{''.join(f'    {p},{chr(10)}' for p in parameters)}){result}"
    )


def format_entry(signature: str, docstring: str | None, whole: bool = True) -> str:
    text = inspect.cleandoc(docstring or "")
    return f"{signature}\n{textwrap.indent(text if whole else text.partition(chr(10) * 2)[0], '    ')}".rstrip()


def describe_members(name: str, cls: type) -> Iterator[str]:
    for member in MEMBERS.get(name, "").split():
        thing = inspect.getattr_static(cls, member)
        if function := getattr(thing, "fget", None) or getattr(thing, "func", None):
            returns = parse_source(function).returns
            yield format_entry(f"{name}.{member}: {format_annotation(returns, None)}", function.__doc__)
        else:
            function = getattr(cls, member)
            yield format_entry(format_signature(f"{name}.{member}", function), function.__doc__)


def describe_framework_class(module: str, name: str) -> str:
    source = ROOT.joinpath(*module.split(".")).with_suffix(".py").read_text(encoding="utf-8")
    cls = next(node for node in ast.parse(source).body if getattr(node, "name", "") == name)
    constructor = next(node for node in cls.body if getattr(node, "name", "") == "__init__")
    parameters = ast.unparse(constructor.args).removeprefix("self, ")
    return format_entry(f"{name}({parameters})", ast.get_docstring(cls))


def describe(qualified_name: str, whole: bool = True) -> str:
    """Return the heading and the description of one public name."""
    module, _, name = qualified_name.rpartition(".")
    if module.startswith(FRAMEWORKS):
        entries = [describe_framework_class(module, name)]
    elif inspect.isclass(thing := getattr(import_module(module), name)) or inspect.isroutine(thing):
        entries = [format_entry(format_signature(name, thing), thing.__doc__, whole), *describe_members(name, thing)]
    else:
        entries = [f"{name}: {type(thing).__name__}"]
    return f"### `{qualified_name}`\n\n```text\n" + "\n\n".join(entries) + "\n```\n"


def imported_in_the_manual() -> set[str]:
    """Return what the examples of the README and of docs/ import from submodules. That is public too."""
    pages = [ROOT / "README.md", *(ROOT / "docs").glob("*.md"), *(ROOT / "docs" / "examples").glob("*.py")]
    text = "\n".join(page.read_text(encoding="utf-8") for page in pages if page.name not in ("api.md", "upgrading.md"))
    imports = re.findall(r"^from (aldsgd\.[\w.]+) import ([\w, ]+)$", text, re.MULTILINE)
    return {f"{module}.{name.split()[0]}" for module, names in imports for name in names.split(",")}


def render() -> str:
    """Return the text of the page."""
    parts, listed = [paper_tables.renew(INTRODUCTION, ROOT / "results")], set()
    for heading, names in SECTIONS.items():
        qualified_names = [f"aldsgd.{name}" for name in names.split()]
        parts += [f"## {heading}\n", *map(describe, qualified_names)]
        listed.update(qualified_names)
    parts.append(f"## Variants of AL-DSGD\n\n```text\n{inspect.getdoc(leader_variants)}\n```\n")
    parts.append(describe("aldsgd.method.neighbourhood.Neighbours"))
    parts.append("## Other methods\n\n[The table of methods](#methods) links to the equation and source of each.\n")
    methods = sorted((name for name, home in aldsgd._homes().items() if ".baselines." in home), key=str.lower)
    parts += [describe(f"aldsgd.{name}", whole=False) for name in methods if f"aldsgd.{name}" not in listed]
    parts.append("## Other names that the examples use\n")
    parts += map(describe, sorted(imported_in_the_manual() - listed))
    return "\n".join(parts)


if __name__ == "__main__":
    PAGE.write_text(render(), encoding="utf-8")
    print(f"wrote {PAGE.relative_to(ROOT)}")
