"""Find recorded runs by the keys of their configurations, so that it does not matter which command trained them."""

from collections.abc import Callable, Hashable, Iterable, Iterator, Sequence
from contextlib import contextmanager
from contextvars import ContextVar
from pathlib import Path
from typing import Any

from aldsgd.records.listings import lists, read_experiment
from aldsgd.records.runs import Run
from aldsgd.records.store import RunStore
from experiments.running.configuration import Planned, RunConfig
from experiments.shared.trials import Plan, equivalent_configs, runs_of

_REMEMBERED: ContextVar[dict[Hashable, Any] | None] = ContextVar("remembered", default=None)


@contextmanager
def loading_once() -> Iterator[None]:
    """Let a command, which asks for the same plans, keys and results several times, compute each only once."""
    token = _REMEMBERED.set({})
    try:
        yield
    finally:
        _REMEMBERED.reset(token)


def remembered[T](key: Hashable, compute: Callable[[], T]) -> T:
    """Return ``compute()``. Within ``loading_once``, it is called only once for each key."""
    if (values := _REMEMBERED.get()) is None:
        return compute()
    if key not in values:
        values[key] = compute()
    return values[key]


def forget() -> None:
    """Drop what ``loading_once`` has remembered, because runs were stored since."""
    (_REMEMBERED.get() or {}).clear()


def keys_of(config: RunConfig) -> list[str]:
    """Return the key of a run, followed by those under which earlier versions stored the same training."""

    def compute() -> list[str]:
        return [equivalent.key for equivalent in equivalent_configs(config)]

    depends_on_files = config.is_recorded or config.contents()  # then its fields alone do not decide its keys
    return compute() if depends_on_files else remembered(repr(config), compute)


def find_runs(configs: Sequence[RunConfig], folders: Sequence[Path | str]) -> list[Run | None]:
    """Return the recorded run of each configuration from the first folder that has it, or None."""
    keys = [keys_of(config) if folders else [] for config in configs]
    recorded: dict[str, Run] = {}
    for folder in reversed(folders):
        recorded |= RunStore(folder).found({key for candidates in keys for key in candidates})
    return [next((recorded[key] for key in candidates if key in recorded), None) for candidates in keys]


def missing_configs(plans: Iterable[Plan], folders: Sequence[Path | str]) -> list[RunConfig]:
    """Return each planned run that none of the folders has."""
    configs = list({keys_of(run.config)[0]: run.config for plan in plans for run in runs_of(plan)}.values())
    return [config for config, run in zip(configs, find_runs(configs, folders), strict=True) if run is None]


def as_stored(entries: Sequence[Planned], folder: str) -> list[Planned]:
    """Replace each configuration by an equivalent one, if that is what the folder has a run of."""
    resolved = []
    for (label, seed, config), run in zip(entries, find_runs([entry[2] for entry in entries], [folder]), strict=True):
        if run is not None:
            config = equivalent_configs(config)[keys_of(config).index(run.key)]
        resolved.append((label, seed, config))
    return resolved


def list_entries(folder: Path | str, names: Iterable[str], preset: str) -> list[dict]:
    """Return the entries of those of the named lists of runs that a folder has for a preset."""
    present = [name for name in names if preset in lists(folder, name)]
    return [entry for name in present for entry in read_experiment(folder, f"{name}.{preset}")["runs"]]
