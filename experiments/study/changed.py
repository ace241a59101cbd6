"""The experiments that were trained with changed settings or added methods, as a results folder remembers them.

Their runs are in no list, since they are found by their configurations. A file in ``changed_settings/`` holds the
changes, from which the same configurations follow again.
"""

import json
import warnings
from collections.abc import Mapping, Sequence
from dataclasses import asdict, dataclass, replace
from pathlib import Path
from typing import Any

from aldsgd.records.runs import write
from aldsgd.support.errors import ConfigError, one_line
from experiments.study.catalogue import default_folder, load_study
from experiments.study.overrides import Overrides
from experiments.study.results import Results

_FOLDER = "changed_settings"


@dataclass(frozen=True, kw_only=True)
class ChangedExperiment:
    """One command of a script that changed a setting.

    Attributes:
        name: The stem of its output files.
        script: The name of the script.
        defaults: What the changes can be compared with, the closest first.
        uses_recorded_runs: Whether runs that the folder lacks are taken from the project's results.
    """

    name: str
    script: str
    preset: str
    overrides: Overrides
    defaults: Sequence[Overrides]
    change_note: str
    seeds: Sequence[int] | None
    link: str | None
    uses_recorded_runs: bool

    def arguments(self) -> list[str]:
        """Return the command-line arguments that select its runs."""
        words = ["--preset", self.preset, *self.overrides.flags()]
        words += ["--seeds", *map(str, self.seeds)] if self.seeds else []
        return words + (["--link", self.link] if self.link else [])

    def load(self, folder: Path, overrides: Overrides) -> Results:
        """Return its rows with its own ``overrides``, or with one of its ``defaults``."""
        study = load_study(self.script)
        also = [default_folder([study], self.preset)] if self.uses_recorded_runs else []
        results = study.load(folder, self.preset, also=also, overrides=overrides, seeds=self.seeds, link=self.link)
        return replace(results, name=self.name, changes=" ".join(overrides.flags()), change_note=self.change_note)

    def store(self, folder: Path | str) -> None:
        """Write its file. The runs are complete without it, so a failure is only a warning."""
        fields = {key: value for key, value in asdict(self).items() if key != "name"}
        try:
            write({Path(folder, _FOLDER, f"{self.name}.json"): json.dumps(fields, indent=1) + "\n"})
        except (ConfigError, TypeError) as error:  # TypeError: an option of a user's method that JSON cannot hold
            warnings.warn(f"the folder's page will lack this experiment: {one_line(error)}", stacklevel=2)


def _read_overrides(fields: Mapping[str, Any]) -> Overrides:
    options = fields["method_options"].items()  # JSON has no tuples
    with_tuples = {name: tuple(value) if isinstance(value, list) else value for name, value in options}
    return Overrides(**{**fields, "method_options": with_tuples})


def changed_experiments(folder: Path) -> list[ChangedExperiment]:
    """Return what a results folder remembers. A file that cannot be read is left out with a warning."""
    experiments = []
    for path in sorted((folder / _FOLDER).glob("*.json")):
        try:
            fields = json.loads(path.read_bytes())
            fields["overrides"] = _read_overrides(fields["overrides"])
            fields["defaults"] = [*map(_read_overrides, fields["defaults"])]
            experiments.append(ChangedExperiment(name=path.stem, **fields))
        except (OSError, ValueError, TypeError, KeyError, AttributeError) as error:
            warnings.warn(f"{path} is left out, because it is damaged ({one_line(error)})", stacklevel=2)
    return experiments
