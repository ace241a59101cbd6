"""Turn planned configurations into those of the code and files that a command would train with now. Loads no torch."""

import json
from collections import defaultdict
from collections.abc import Iterator, Sequence
from contextlib import suppress
from dataclasses import replace
from pathlib import Path

from aldsgd.records.runs import write
from aldsgd.records.store import RunStore
from aldsgd.support.certified import edits
from aldsgd.support.errors import ConfigError
from aldsgd.support.opened_files import INPUTS_FILE
from experiments.running.configuration import RunConfig, named_code
from experiments.running.users_code import HASHED_AS_BYTES, MODULES, Inputs, version_of


def present(configs: Sequence[RunConfig], folder: str | Path) -> list[RunConfig]:
    """Return the configurations under whose keys a results folder has, or will get, the runs of the present code.

    Call this before looking up any run. For the user's own modules, it also decides the keys of the configurations that
    this process makes later.
    """
    store = RunStore(folder)
    _match_users_code([config for config in configs if not config.is_held], store)
    edited = (config if config.edits == edits() else replace(config, edits=edits()) for config in configs)
    return [_with_stored_paths(config, store) for config in edited]


def _with_stored_paths(config: RunConfig, store: RunStore) -> RunConfig:
    """Keep using the run that a version up to 0.8 has stored under a key with absolute paths."""
    if config.full_paths or not config.paths_as_names():
        return config
    earlier = replace(config, full_paths=True)
    return earlier if _was_started(earlier.record(), store) else config


def _was_started(record: dict, store: RunStore) -> bool:
    return store.load(record) is not None or (store.root / "checkpoints" / store.stem(record)).is_dir()


def _match_users_code(configs: Sequence[RunConfig], store: RunStore) -> None:
    names = {name for config in configs for name in named_code(vars(config)).values()}
    if all(name.partition(":")[0] in HASHED_AS_BYTES for name in names):
        return
    stored: dict[str, dict[str, list[Inputs]]] = defaultdict(lambda: defaultdict(list))
    for record, inputs in (*_stored_inputs(store), *_interrupted_by_earlier_version(configs, store)):
        for kind, name in named_code(record).items():
            if isinstance(inputs, dict) and isinstance(files := inputs.get(kind, {}), dict):
                stored[name.partition(":")[0]][str(record.get(f"{kind}_source"))].append(files)
    for name in names:
        version_of(name).match_stored(stored[name.partition(":")[0]])


def _stored_inputs(store: RunStore) -> Iterator[tuple[dict, dict[str, Inputs]]]:
    """Yield the configuration and the inputs of each finished or interrupted run."""
    for run in store.runs():
        yield run.config, run.meta.get("extra", {}).get("inputs", {})
    for path in (store.root / "checkpoints").glob(f"*/{INPUTS_FILE}"):
        with suppress(OSError, ValueError, LookupError, TypeError):
            noted = json.loads(path.read_bytes())
            yield dict(noted["config"]), dict(noted["inputs"])


def _interrupted_by_earlier_version(configs: Sequence[RunConfig], store: RunStore) -> Iterator[tuple[dict, dict]]:
    for config in configs if (store.root / "checkpoints").is_dir() else ():
        hashes = {f"{kind}_source": version_of(name).bytes_hash for kind, name in named_code(vars(config)).items()}
        if hashes and _was_started(record := replace(config, full_paths=True).record() | hashes, store):
            yield record, {}


def inputs_of(config: RunConfig) -> dict[str, Inputs]:
    """Return what the user's code of a run has used so far, for its record."""
    return {kind: version_of(name).inputs() for kind, name in named_code(vars(config)).items()}


def check_inputs(config: RunConfig) -> None:
    """Raise ConfigError if the run would read other files than the runs that have the same hash in their keys."""
    for name in named_code(vars(config)).values():
        version = version_of(name)
        if changed := version.changed(version.expected):
            raise ConfigError(f"{changed[0]}, which {name} reads, was changed after the command began; start it again")


def note_inputs(config: RunConfig, checkpoints: Path) -> None:
    """Keep the inputs of an unfinished run, so that it is not resumed with other files."""
    inputs = inputs_of(config)
    if checkpoints.is_dir() and any(files.keys() - {MODULES} for files in inputs.values()):
        with suppress(ConfigError):  # the error that ended the run matters more
            write({checkpoints / INPUTS_FILE: json.dumps({"config": config.record(), "inputs": inputs})})
