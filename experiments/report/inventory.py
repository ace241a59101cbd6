"""What the repository has: its methods, its commands and what they took."""

import re
from contextlib import suppress
from importlib import import_module
from inspect import Parameter, signature
from pathlib import Path
from typing import Any

import aldsgd
from aldsgd.method.catalogue import GIVEN
from aldsgd.records.listings import listed_runs, lists
from aldsgd.support.commands import call, registry, topics
from aldsgd.support.errors import ConfigError
from aldsgd.tables.cells import Table
from aldsgd.theory import records
from aldsgd.training.watching import duration
from baselines.discovery import METHODS, module_of
from experiments.running.configuration import RunConfig


def unlike_defaults(method: Any) -> list[str]:
    """Return the options with which a method was made that are not its class's defaults, as ``mu=0.5``."""
    defaults = {name: each.default for name, each in signature(type(method)).parameters.items() if name not in GIVEN}
    return [
        f"{name}={value!r}" if isinstance(value, str | float | int) else f"{name}=..."
        for name, value in method.made_with.items()
        if defaults.get(name, Parameter.empty) not in (Parameter.empty, value)
    ]


def in_python(name: str) -> str:
    """The class of a method: the one called like it, else the one that it is made of, with the arguments that make it
    this method."""
    called = re.sub(r"\W", "", METHODS[name].label)
    for graph in ("ring", "complete"):
        with suppress(ConfigError):  # D2 does not take a ring's weights
            own = type(method := RunConfig(method=name, graph=graph).algorithm(10))
            module = import_module(own.__module__)
            if called in vars(module) and vars(module)[called] is not own:
                return called
            place = own.__name__ if getattr(aldsgd, own.__name__, own) is own else f"{own.__module__}.{own.__name__}"
            shown = unlike_defaults(method)
            return f"{place}(..., {', '.join(shown)})" if shown else place
    raise ConfigError(f"{name} takes neither a ring nor a complete graph")


def summary_of(name: str) -> str:
    """Return the first paragraph of the docstring that describes a method.

    That is its module's, unless the module is named after another method and this one has its own class.
    """
    module = import_module(module_of(name))
    namesake = module.__name__.rpartition(".")[2]
    described = module
    if namesake != name and namesake in METHODS:
        own, other = (in_python(each).partition("(")[0] for each in (name, namesake))
        described = getattr(module, own, module) if own != other else module
    return " ".join((described.__doc__ or "").split("\n\n")[0].split())


def catalogue(root: Path) -> Table:
    """One row a method, in the order of the registry."""
    rows = []
    for name, entry in METHODS.items():
        path = module_of(name).replace(".", "/") + ".py"
        rows.append(
            {
                "method, with equation and source": f"[{entry.label}](../{path})",
                "--method": f"`{name}`",
                "in Python": f"`{in_python(name)}`",
                "what it is": summary_of(name),
            }
        )
    caption = (
        f"{len(rows)} methods, including variants with other graphs or base algorithms. `{call('run')} --method "
        "NAME` trains one, and `--help NAME` prints its options. In Python, import the class, as in `from aldsgd "
        "import KGT`, and call `help(KGT)` for its arguments."
    )
    return Table.of(caption, rows, is_markdown=True)


#: What the command of a script needs to do something in a fresh clone.
WORDS = {
    "run": " --graph ring --workers 12", "all": " --list", "pack": " --results my_results", "paper_grid": " --list",
    "half_hour": " --data DIR", "recount": " --results my_results", "download": " --data DIR",
}  # fmt: skip


def commands(root: Path) -> Table:
    """One row a script, under its topic; what its recorded runs took, preset by preset."""
    rows = []
    for topic, scripts in topics().items():
        rows.append({"question": f"**{topic}**", "command": "", "time": ""})
        for name, about in scripts.items():
            command = f"`{call(name)}{WORDS.get(name, '')}`"
            entry = registry()[name]
            # The lists under these names hold only the extended studies.
            time = "" if entry.extended or name == "paper_grid" else taken(root, name)
            rows.append({"question": about, "command": command, "time": time})
    caption = (
        "The time is that of the recorded runs on one core, mostly with plain PyTorch, at preset cpu unless it says "
        "mid. experiments/README.md has the times of the paper's experiments."
    )
    return Table.of(caption, rows, is_markdown=True)


def taken(root: Path, name: str) -> str:
    """How long the recorded runs of a script took together: "33 min; mid: 7 h 43 min"."""
    if record := records.described(root, name):
        return duration(record["configuration"]["cpu_seconds"])
    found = []
    for preset, shown in {"cpu": "", "mid": "mid: "}.items():
        if preset in lists(root, name):
            runs = {run.key: run for _, run in listed_runs(root, name, preset)}.values()
            found.append(shown + duration(sum(run.meta["extra"]["seconds_total"] for run in runs)))
    return "; ".join(found)
