"""What ``experiments.running.study`` and ``experiments.report.discovery`` offered in version 0.6."""

from collections.abc import Sequence
from dataclasses import dataclass
from importlib import import_module

from aldsgd.support.commands import Script, find
from experiments.report.columns import Maker
from experiments.study import catalogue, definition

studies = catalogue.script_modules


@dataclass(frozen=True, kw_only=True)
class Details:
    """The further runs of a script, which are now its extended study."""

    name: str
    configurations: definition.Configurations
    table: Maker
    last: Sequence[str] = ()
    presets: Sequence[str] | None = None


@dataclass(frozen=True, kw_only=True)
class Study(definition.Study):
    """A study that holds its own further runs, and whose figure is named after its script."""

    figures: Sequence[str] = ()
    details: Details | None = None

    def __post_init__(self) -> None:
        super().__post_init__()
        object.__setattr__(self, "figures", self.figures or [f"figures.paper.{self.name}"])

    @property
    def list_names(self) -> set[str]:
        return super().list_names | ({self.details.name} if self.details else set())


def details_of(study: definition.Study) -> Details | None:
    script = find(study.name)
    if script is None or not script.extended or study.fixed:
        return None
    module, extended = import_module(script.extended), catalogue.listed_study(study.name)
    return Details(
        name=extended.output,
        configurations=module.configurations,
        table=module.table,
        last=tuple(extended.last),
        presets=None if extended.seeds == study.seeds else tuple(extended.seeds),
    )


def as_study(details: Details, parent: definition.Study) -> definition.Study:
    return definition.Study.from_configurations(
        details.configurations,
        name=parent.name,
        output=details.name,
        seeds={preset: seeds for preset, seeds in parent.seeds.items() if preset in (details.presets or parent.seeds)},
        table=details.table,
        last=details.last,
    )


def with_details(study: definition.Study) -> list[definition.Study]:
    return [study, as_study(study.details, study)] if study.details else [study]


def find_study(name: str) -> definition.Study | None:
    candidates = [study for study in catalogue.studies_of(name) if not study.fixed]
    return next((study for study in candidates if name in (study.name, study.output)), None)


def table_maker(script: Script) -> Maker | None:
    """Return the function that makes the table of a study's runs, or None if it has none of its own."""
    if not catalogue.is_study(script):
        return None
    return vars(import_module(script.report)).get("table") or vars(import_module(script.module)).get("table")
