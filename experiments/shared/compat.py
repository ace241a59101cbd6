"""What programs took from ``experiments.common`` in the first released version, where ``experiments.running.script`` is
today, from ``experiments.shared.scales`` and from ``aldsgd.theory_observed``."""

from argparse import Namespace
from collections.abc import Callable
from typing import Any

from aldsgd.records.runs import Run
from aldsgd.records.store import RunStore
from baselines.discovery import VARIANTS
from experiments.running import command as frame
from experiments.running import configuration
from experiments.running.configuration import RunConfig
from experiments.running.options import Execution, execution, read_fields
from experiments.running.options import parser as parser
from experiments.shared.scales import Entry, conditions_of, entries_of

#: Label -> what makes a run one of that method, of those that there were.
METHODS = {
    label: dict(VARIANTS[label].changes)
    for label in (
        "no exchange", "D-PSGD (released schedule)", "D-PSGD", "MATCHA", "all-reduce", "AL-DSGD on released schedule",
        "AL-DSGD on D-PSGD", "AL-DSGD on MATCHA", "AL-DSGD, three graphs", "AL-DSGD on MATCHA, three graphs",
    )
}  # fmt: skip
#: The call of the script that runs.
sessions: list[frame.Session] = []


def command(main: Callable[[], None]) -> None:
    """Run a script's ``main``."""

    def called(session: frame.Session) -> None:
        sessions.append(session)
        main()

    frame.command(called)


def asked(options: Namespace) -> tuple[frame.Session, Execution]:
    """The call of the script, and how it runs, with the folder that the script reads next."""
    how = execution(options)
    options.results = how.results
    return (sessions or [frame.Session()])[-1], how


def run_experiment(name: str, configurations: Callable[[str, int], list[Entry]], options: Namespace) -> None:
    """Train what the store lacks of ``configurations(preset, seed)`` for every seed, and list the runs for tables."""
    from experiments.running import runner

    session, how = asked(options)
    entries = entries_of(configurations, options.preset, options.seeds, options.link)
    runner.run_experiment(session, name, entries, how, options.preset, conditions_of(configurations, options.preset))


def train_missing(name: str, entries: list[tuple[str, int, RunConfig]], options: Namespace) -> RunStore:
    """Train every (label, seed, configuration) that the store lacks; returns the store, which then has all."""
    from experiments.running import runner

    session, how = asked(options)
    return runner.train_missing(session, name, entries, how)


def prepare(config: RunConfig, options: Namespace, world: Any = None) -> Any:
    """The run of ``config``, ready to train; of the options those of how to run, as far as they are there."""
    from experiments.running import one_run

    return one_run.prepare(config, Execution(**read_fields(options, Execution)), world)


def train_into(store: RunStore, config: RunConfig, options: Namespace, world: Any = None) -> Run | None:
    """Train one configuration and keep its records; a complete run is returned as it is."""
    from experiments.running import one_run

    return one_run.train_run(store, config, Execution(**read_fields(options, Execution)), world)


def linked(config: RunConfig, options: Namespace) -> RunConfig:
    """The configuration with the modelled link of the command line, where one is given."""
    return configuration.linked(config, options.link)


def observe_leaders(*values: Any, **named: Any) -> dict:
    """The first part of what ``experiments.shared.theory.observed.observe`` gives."""
    from experiments.shared.theory.observed import observe

    return observe(*values, **named)[0]
