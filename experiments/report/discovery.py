"""Load what the registry (``experiments/registry.toml``) names. This is the only way from reports to scripts.

Importing a script loads neither torch nor pandas.
"""

from collections.abc import Callable
from functools import cache, partial
from importlib import import_module
from pathlib import Path
from types import ModuleType

from aldsgd.support.commands import Script, registry
from experiments.report.cells import Table
from experiments.report.columns import Maker

#: Commands that work on the studies, and so are none themselves.
ENTRY_POINTS = ("experiments.all", "experiments.run", "figures.all", "paper_tables")


def is_study(script: Script) -> bool:
    """Return whether a script is an experiment, a search or a theory check, and not a tool."""
    return script.module not in ENTRY_POINTS and not script.module.startswith("experiments.tools.")


@cache
def studies() -> dict[str, ModuleType]:
    """Import every study, and return it by the name under which its results are stored."""
    return {script.listed_as: import_module(script.module) for script in registry().values() if is_study(script)}


def report_modules() -> list[ModuleType]:
    """Import the modules that define the tables and claims of the studies."""
    names = dict.fromkeys(script.report for script in registry().values() if is_study(script))
    return [import_module(name) for name in names]


def table_maker(script: Script) -> Maker | None:
    """Return the function that makes the table of a study's runs, or None if it has none of its own."""
    if not is_study(script):
        return None
    return vars(import_module(script.report)).get("table") or vars(import_module(script.module)).get("table")


def additional_tables() -> dict[str, Callable[[Path], Table]]:
    """Return the scripts' additional tables by name. A registered script is imported only when its table is made."""
    makers: dict[str, Callable[[Path], Table]] = {}
    for script in registry().values():
        names = script.tables if script.registered else vars(import_module(script.report)).get("TABLES", ())
        makers |= {name: partial(make_additional_table, script, name) for name in names}
    return makers


def make_additional_table(script: Script, name: str, root: Path) -> Table:
    """Make one of the ``TABLES`` of a script from the results in ``root``."""
    return import_module(script.report).TABLES[name](root)
