"""Turn planned configurations into those of the code and files that a command would train with now.

Only the user's own code, or an edit, makes this load torch.
"""

from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from pathlib import Path

from aldsgd.records.inputs import Inputs, recorded_inputs
from aldsgd.records.keys import file_name_only
from aldsgd.records.labels import edit_hash
from aldsgd.records.runs import Run
from aldsgd.records.store import RunStore
from aldsgd.support.as_python import digest
from aldsgd.support.cache import cache_dir
from aldsgd.support.errors import ConfigError
from aldsgd.tracking.certified import edits, file_of
from baselines import discovery
from experiments.running.configuration import NAMES, RunConfig
from experiments.running.options import Execution
from experiments.running.record import named_code
from experiments.running.versions.edits import relevant_edits
from experiments.running.versions.matching import Stored, Version, kinds_of, version_of
from experiments.running.versions.run_inputs import noted_inputs
from experiments.running.versions.unedited import earlier_patches
from experiments.running.versions.users_code import code_of_edits, code_on_disk, file_options

#: The configuration of a finished or an interrupted run, the inputs of each kind of its code, and the run if finished.
Started = tuple[Mapping, Mapping[str, Inputs], Run | None]


def present(
    configs: Sequence[RunConfig],
    folder: str | Path,
    execution: Execution | None = None,
    *,
    only_shows: bool = False,
    with_edits: bool = True,
) -> list[RunConfig]:
    """Return the configurations under whose keys a results folder has, or will get, the runs of the present code.

    Call this before looking up any run. For the user's own modules, it also decides the keys of the configurations that
    this process makes later.

    Args:
        execution: Says where the data is.
        only_shows: Whether to run none of the user's code, and so to trust the beginnings of the stored runs.
        with_edits: False asks for the runs of the unedited code.
    """
    store, wanted = RunStore(folder), edits() if with_edits else ()
    configs = [
        config if _has_edits(config, wanted) else replace(config, edits=wanted, stored_edits=()) for config in configs
    ]
    open_configs = [config for config in configs if not config.is_held]
    started = _match_users_code(open_configs, store, None if only_shows else execution or Execution())
    entries = {_hash_in("edits", record): tuple(record["edits"]) for record, *_ in started if record.get("edits")}
    return [each if each.is_held else _with_stored_paths(_with_version(each, entries), store) for each in configs]


def _has_edits(config: RunConfig, wanted: Sequence[str]) -> bool:
    return [*map(file_of, config.edits)] == [*map(file_of, wanted)] if config.is_held else config.edits == wanted


def _with_version(config: RunConfig, stored_entries: Mapping[str, tuple[str, ...]]) -> RunConfig:
    """Give the edited files of a run the one hash of their version, and the entries of the runs with that hash."""
    if not (files := config.edited_files):
        return config
    key_hash = version_of("edits", config).key_hash
    renamed = (f"{edit.rpartition(':')[0]}:{key_hash}" if file_of(edit) in files else edit for edit in config.edits)
    return replace(config, edits=tuple(renamed), stored_edits=stored_entries.get(key_hash, ()))


def _with_stored_paths(config: RunConfig, store: RunStore) -> RunConfig:
    """Keep using the run that a version up to 0.8 has stored under a key with absolute paths."""
    if config.full_paths or not config.paths_as_names():
        return config
    earlier = replace(config, full_paths=True)
    was_started = store.load(record := earlier.record()) is not None or store.checkpoint_folder(record).is_dir()
    return earlier if was_started else config


def _match_users_code(configs: Sequence[RunConfig], store: RunStore, execution: Execution | None) -> list[Started]:
    """Choose the hash of each piece of the user's code, and return the runs among which it was chosen."""
    versions: dict[int, tuple[Version, RunConfig]] = {}
    for config in configs:
        for kind in kinds_of(config):
            version = version_of(kind, config)
            if version.probes_of(config):
                versions[id(version)] = version, config
    started = [*_started_runs(store), *_interrupted_by_earlier_version(configs, store)] if versions else []
    # A data function comes first, since it may set variables that the rest of its module needs.
    for version, config in sorted(versions.values(), key=lambda pair: pair[0].kind != "data"):
        _match(version, config.record(), started, store, execution)
    return started


def _match(
    version: Version, record: Mapping, started: Sequence[Started], store: RunStore, execution: Execution | None
) -> None:
    """Choose the hash of a version among the started runs that use the same piece of code as the record."""
    kind, subject, stored = version.kind, _subject(version.kind, record), defaultdict(list)
    patches = earlier_patches(store, version.code) if kind == "edits" else ()
    for other, inputs, run in started:
        has_same_patch = edit_hash(other.get("edits") or ()) in patches
        if has_same_patch or _subject(kind, other) == subject:
            stored[_hash_in(kind, other)].append(Stored(inputs.get(kind, {}), run, has_same_patch))
    # The note names the version that was checked last, for when syntax and files fit several.
    note, last_checked = cache_dir() / "versions" / digest(repr([str(store.root.resolve()), subject])), ""
    with suppress(OSError, ValueError):
        last_checked = note.read_text(encoding="utf-8")
    version.match(stored, execution, last_checked)
    if execution is not None and stored.keys() - {version.key_hash}:
        with suppress(OSError):
            note.parent.mkdir(parents=True, exist_ok=True)
            note.write_text(version.key_hash, encoding="utf-8")


def _subject(kind: str, record: Mapping) -> tuple:
    """Return what the runs have in common that use the same piece of the user's code, in any version."""
    if kind == "edits":
        return kind, *(file_of(str(edit)) for edit in record.get("edits") or ())
    if kind == "method":
        options = {name: value for name, value in record.items() if name not in NAMES}
        return kind, named_code(record).get(kind), *file_options(options)
    return kind, named_code(record).get(kind), file_name_only(str(record.get("dataset"))) if kind == "model" else None


def _hash_in(kind: str, record: Mapping) -> str:
    if kind != "edits":
        return str(record.get(f"{kind}_source"))
    return "".join(dict.fromkeys(str(edit).rpartition(":")[2] for edit in record["edits"]))


def _started_runs(store: RunStore) -> Iterator[Started]:
    yield from ((run.config, recorded_inputs(run), run) for run in store.runs())
    yield from ((*noted, None) for noted in map(noted_inputs, (store.root / "checkpoints").glob("*")) if noted[0])


def _interrupted_by_earlier_version(configs: Sequence[RunConfig], store: RunStore) -> Iterator[Started]:
    """Yield the runs that have a checkpoint without a list of inputs, under one of the hashes of earlier versions."""
    for config in configs if (store.root / "checkpoints").is_dir() else ():
        codes = {kind: version_of(kind, config).code for kind in named_code(vars(config))}
        for which, full_paths in (("bytes_hash", True), ("modules_hash", config.full_paths)):
            hashes = {f"{kind}_source": getattr(code, which) for kind, code in codes.items()}
            record = replace(config, full_paths=full_paths).record() | hashes
            if store.checkpoint_folder(record).is_dir():
                yield record, {}, None


def is_of_code_on_disk(run: Run, store: RunStore) -> bool:
    """Return whether ``--show`` would take a run for one of the present code. This imports none of that code."""
    record, method = run.config, str(run.config.get("method"))
    wrapped = [name for name in (str(record.get("core")), str(record.get("inner"))) if name in discovery.METHODS]
    edited = relevant_edits(
        edits(),
        (method, *wrapped),
        dataset=str(record.get("dataset")),
        is_asynchronous="virtual_s" in run.final or bool(record.get("real")),
    )
    if _subject("edits", {"edits": edited}) != _subject("edits", record):
        return False
    try:
        codes = {kind: code_on_disk(name) for kind, name in named_code(record).items()}
    except ConfigError:
        return False
    codes |= {"edits": code_of_edits([*map(file_of, edited)])} if edited else {}
    started = [*_started_runs(store)] if codes else []
    for kind, code in codes.items():
        version = Version((kind, "on disk"), code, ())
        _match(version, record, started, store, None)
        if version.key_hash != _hash_in(kind, record):
            return False
    return True
