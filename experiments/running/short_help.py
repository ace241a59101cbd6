"""``--help`` with the options that most users need, and ``--help all`` with the others too."""

import argparse
from collections.abc import Callable, Mapping, Sequence
from copy import copy
from textwrap import fill
from typing import Any

USAGE = "%(prog)s [OPTION ...]"
#: The options that the short help explains, if a script has them. A text here replaces the option's longer one.
MAIN_OPTIONS = {
    "--show": "",
    "--list": "",
    "--preset": "size of the runs: smoke takes seconds, paper is the full size, and the others lie between",
    "--data": "folder that holds the data sets (default: $ALDSGD_DATA, else ./data)",
    "--download": "",
    "--results": "",
    "--out": "",
    "--gpus": "train on this many GPUs of this machine, or on all",
    "--seeds": "train each configuration once with each of these seeds",
    "--methods": "some of dpsgd, matcha, aldsgd and aldsgd_matcha, or another method to add, also as module:Class",
    "--lambda-n": "pull toward the lowest-loss neighbour; several values give a sweep",
    "--details": "",
}


def format_sections(
    parser: argparse.ArgumentParser, about: str | None, sections: Mapping[str, Sequence[argparse.Action]], more: str
) -> str:
    """Return a help text with some options under their headings."""
    text = parser.formatter_class(prog=parser.prog)
    text.add_usage(parser.usage, [], [])
    text.add_text(about)
    for heading, actions in sections.items():
        text.start_section(heading)
        text.add_arguments(actions)
        text.end_section()
    text.add_text(more)
    return text.format_help()


def main_help(parser: Any, _topic: str | None, briefs: Mapping[str, str] = MAIN_OPTIONS) -> str:
    """Explain the main options and a script's own, which are those outside every group. Only name the others."""
    parser.explain()
    known = parser._option_string_actions
    own = [action for action in parser._optionals._group_actions if not isinstance(action, Help)]
    main = {known[name]: brief for name, brief in briefs.items() if name in known and known[name] not in own}
    shown = [copy(action) for action in main]
    for action, brief in zip(shown, main.values(), strict=True):
        action.help = brief or action.help
    others = [action for action in parser._actions if action not in (*main, *own) and action.help != argparse.SUPPRESS]
    names = ", ".join(name for action in others if not isinstance(action, Help) for name in action.option_strings)
    width = parser.formatter_class(prog=parser.prog)._width
    listed = fill(names, width, initial_indent="  ", subsequent_indent="  ", break_on_hyphens=False)
    more = f"other options, which --help all explains:\n{listed}"
    return format_sections(parser, parser.description, {"main options": [*shown, *own]}, more)


class Help(argparse.Action):
    """``--help all`` prints every option. Otherwise ``short`` gets the parser and the next word, if any."""

    def __init__(
        self,
        option_strings: Sequence[str],
        dest: str,
        short: Callable[[Any, str | None], str] = main_help,
        default: Any = None,
        metavar: str = "all",
        help: str = "show the main options, or all of them",
    ):
        super().__init__(option_strings, argparse.SUPPRESS, nargs="?", default=default, metavar=metavar, help=help)
        self.short = short

    def __call__(self, parser: Any, namespace: Any, values: Any, option_string: str | None = None) -> None:
        print(parser.format_help() if values == "all" else self.short(parser, values), end="")
        parser.exit()
