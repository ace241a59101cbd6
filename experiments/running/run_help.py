"""The help of ``experiments.run``: the options that people need, and on request all of them, or those of one method."""

import argparse
from collections.abc import Mapping, Sequence
from dataclasses import fields
from importlib import import_module
from typing import Any

from aldsgd.method.catalogue import Method
from baselines import discovery as registry
from experiments.running.options import Parser

#: What ``--help`` shows, by topic.
USUAL = {
    "method, model and data": ("method", "graph", "graphs", "workers", "dataset", "data", "model"),
    "training": ("epochs", "lr", "batch", "momentum", "schedule", "augment", "split", "dirichlet-alpha"),
    "execution": ("seeds", "results", "jobs", "gpus", "device", "save-models", "extend", "keep-state"),
}


class Help(argparse.Action):
    """``--help``, ``--help all`` or ``--help METHOD``."""

    def __init__(self, option_strings: Sequence[str], dest: str):
        super().__init__(option_strings, argparse.SUPPRESS, nargs="?", metavar="all | METHOD",
                         help="show the main options, all options, or those of one method")  # fmt: skip

    def __call__(self, parser: Any, namespace: Any, values: Any, option_string: str | None = None) -> None:
        print(parser.format_help() if values == "all" else shown(parser, values), end="")
        parser.exit()


def shown(parser: Parser, method: str | None) -> str:
    """The usual options, or those of one method. Raises ConfigError where there is none of that name."""
    if method is None:
        about, sections, more = parser.description, USUAL, (
            "Use --help all for every option, and --help METHOD (such as --help aldsgd) for those of one method."
        )  # fmt: skip
    else:
        entry = registry.method(method)
        about, sections = explained(entry), {f"options of {method}": tuple(entry.defaults)}
        wrapped = next((name for name in ("core", "inner") if name in entry.defaults), None)
        more = f"The options of the method chosen by --{wrapped} also apply; see --help dpsgd." if wrapped else ""
        more = more if entry.defaults else "This method has no options of its own."
        own = {f.name: f for f in fields(entry.options)}
        for action in parser._actions:
            if action.dest in own and hasattr(action, "field"):  # not what other methods mean by that name
                action.field = own[action.dest]
    parser.explain()
    return formatted(parser, about, sections, more)


def explained(entry: Method) -> str:
    """The first paragraph of the file that explains a method, or its label where it is the user's."""
    if entry.name not in registry.METHODS:
        return entry.label
    text = import_module(registry.module_of(entry.name)).__doc__ or ""
    return " ".join(text.partition("\n\n")[0].split())


def formatted(parser: Parser, about: str | None, sections: Mapping[str, Sequence[str]], more: str) -> str:
    """The help of some options under their headings."""
    text = parser.formatter_class(prog=parser.prog)
    text.add_usage("%(prog)s [OPTION ...]", [], [])
    text.add_text(about)
    known = {name: action for action in parser._actions for name in action.option_strings}
    for heading, names in sections.items():
        text.start_section(heading)
        text.add_arguments([known[f"--{name.replace('_', '-')}"] for name in names])
        text.end_section()
    text.add_text(more)
    return text.format_help()
