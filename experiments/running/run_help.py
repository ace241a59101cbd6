"""The help of ``experiments.run``: the options that people need, and on request all of them, or those of one method."""

from dataclasses import fields
from importlib import import_module

from aldsgd.method.catalogue import Method
from baselines import discovery as registry
from experiments.running.options import Parser
from experiments.running.short_help import format_sections

#: What ``--help`` shows, by topic.
USUAL = {
    "method, model and data": ("method", "graph", "workers", "dataset", "data", "model"),
    "training": ("epochs", "lr", "batch", "dirichlet-alpha"),
    "fair comparison of several methods": ("methods", "trials", "tuning-seeds", "rank-by"),
    "execution": ("seeds", "results", "gpus"),
}
TOPICS = "show the main options, all options, or those of one method"


def usual_help(parser: Parser, method: str | None) -> str:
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
    known = parser._option_string_actions
    actions = {title: [known[f"--{name.replace('_', '-')}"] for name in names] for title, names in sections.items()}
    return format_sections(parser, about, actions, more)


def explained(entry: Method) -> str:
    """The first paragraph of the file that explains a method, or its label where it is the user's."""
    if entry.name not in registry.METHODS:
        return entry.label
    text = import_module(registry.module_of(entry.name)).__doc__ or ""
    return " ".join(text.partition("\n\n")[0].split())
