"""The registry of commands: which scripts exist, where they are, and what one types to run them.

``experiments/registry.toml`` lists the scripts of this repository. Reading it imports none of them.
"""

import re
import shlex
import tomllib
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import cache
from pathlib import Path
from textwrap import shorten

from aldsgd.support.installation import INSTALLED, folder

#: The optional line in the docstring of a user's one-file study: "Topic:    Learning rates: is a larger one better?"
TOPIC_LINE = re.compile(r"^Topic: +(.+?): (.+)$", re.MULTILINE)
#: Ends the name of the study that --details adds to a script.
EXTENDED = "_extended"


@dataclass(frozen=True)
class Script:
    """An entry of the registry. ``experiments/registry.toml`` explains the fields."""

    name: str
    topic: str
    module: str
    about: str
    tables: Sequence[str] = ()
    figures: Sequence[str] = ()
    #: False for a user's one-file study, which has no entry in the file.
    registered: bool = True
    extended: str = ""
    readme_presets: Sequence[str] = ()

    @property
    def lists(self) -> list[str]:
        """The names under which it stores lists of runs: that of its table, and that of its extended study."""
        return [self.tables[0], self.name + EXTENDED] if self.extended else [self.name]


@cache
def registry() -> dict[str, Script]:
    """Return every script by name: the registered ones, then the user's one-file studies."""
    entries_by_topic = tomllib.loads((folder() / "experiments" / "registry.toml").read_text(encoding="utf-8"))
    scripts = {
        name: Script(name=name, topic=topic, **entry)
        for topic, entries in entries_by_topic.items()
        for name, entry in entries.items()
    }
    return scripts | {study.name: study for study in unregistered_studies(scripts)}


def unregistered_studies(registered: Mapping[str, Script]) -> Iterator[Script]:
    """Yield the scripts that a user has put directly into ``experiments/``."""
    for path in sorted((folder() / "experiments").glob("*.py")):
        name, module = path.stem, f"experiments.{path.stem}"
        if name in registered or name.startswith(".") or not path.is_file():  # editors and macOS leave hidden files
            continue
        source = path.read_text(encoding="utf-8", errors="replace")
        if 'if __name__ == "__main__":' not in source:
            continue
        line = TOPIC_LINE.search(source)
        topic, about = line.groups() if line else ("Others", shorten(source.partition("\n")[0].strip('"'), 60))
        figures = [f"figures.{name}"] if (folder() / "figures" / path.name).is_file() else []
        yield Script(name, topic, module, about, figures=figures, registered=False)


def find(name: str) -> Script | None:
    """Return the script that has this name, or that trains the table or the extended study of this name."""
    return registry().get(name) or next((script for script in registry().values() if name in script.lists), None)


def name_of_script(file: str | Path) -> str:
    """Return the name under which the script in ``file`` stores its results."""
    parts = Path(file).resolve().with_suffix("").parts
    for script in registry().values():
        module_parts = tuple(script.module.split("."))
        if parts[-len(module_parts) :] == module_parts:
            return script.name
    return Path(file).stem


def topics() -> dict[str, dict[str, str]]:
    """Return the description of every command, by topic and name."""
    descriptions: dict[str, dict[str, str]] = {}
    for script in registry().values():
        descriptions.setdefault(script.topic, {})[script.name] = script.about
    return descriptions


def call(name: str, *options: object, results: Path | str = "results") -> str:
    """Return the shell command that runs a script with these options on this folder of results.

    That is ``python -m MODULE`` in a checkout, and ``aldsgd NAME`` where the package is installed.
    """
    script = find(name)
    options += ("--details",) if script and name == script.name + EXTENDED else ()
    options += ("--results", results) if str(results) != "results" else ()
    module = script.module if script else f"experiments.{name}"
    if INSTALLED.is_dir():
        words = ["aldsgd", script.name if script else name]
    else:
        words = ["python", "-m", module] if "." in module else ["python", f"{module}.py"]
    return shlex.join([*words, *map(str, options)])


def call_for_list(name: str, preset: str = "", *, results: Path | str = "results") -> str:
    """Return the shell command that trains the runs of a stored list, and writes that list."""
    return call(name, *(["--preset", preset] if preset else []), results=results)
