"""Pack the runs of finished experiments into one log each, and merge runs from other machines.

For each experiment and preset, experiments/NAME.PRESET.csv gets the rows of all its runs, and NAME.PRESET.jsonl their
configurations. The runs' own files under runs/ are removed only after the log has been read back, so the command can be
interrupted and repeated. Incomplete experiments, damaged logs, and runs that no experiment lists stay as they are.

    python -m experiments.tools.pack --results my_results
    python -m experiments.tools.pack --results my_results --archive my_seeds.zip
    python -m experiments.tools.pack --results results --add their_seeds.zip

--add first checks the other runs: their checksums must be right, and their settings, data and code must match those
of the existing runs that they are merged with. If a check fails, nothing is changed.
"""

from collections.abc import Mapping
from pathlib import Path

from aldsgd.records import packed
from aldsgd.records.archive import as_folder, write_archive
from aldsgd.records.listings import (
    all_lists,
    listed_names,
    lists_locked,
    names,
    packed_path,
    read_experiment,
    write_list,
)
from aldsgd.records.merging import check_other_seeds, check_same_code, joined
from aldsgd.records.runs import Run, as_written, keep_copy, visible_files, write
from aldsgd.records.store import RunStore, check_folder, open_log, read_run
from aldsgd.support.atomic import flush
from aldsgd.support.errors import ConfigError, amount
from aldsgd.support.paths import user_path
from experiments.running.command import Session, command
from experiments.running.options import OWN, Parser
from experiments.running.outdated import check_current
from experiments.study.catalogue import refresh_logs


def main(session: Session) -> None:
    p = Parser(description=__doc__)
    p.add_argument("--results", type=Path, help=f"results folder (default: {OWN}; required with --add)")
    p.add_argument(
        "--add",
        type=Path,
        metavar="PATH",
        help="first merge the runs of this folder or zip archive, which is not changed",
    )
    p.add_argument("--archive", type=Path, metavar="FILE", help="also write all runs to this zip file, for --add")
    options = p.parse_args()
    if options.add and options.results is None:
        p.error("--add needs --results, the folder that takes the runs in")
    if options.archive and options.archive.suffix.lower() != ".zip":
        p.error(f"--archive {options.archive} must end in .zip")
    root = options.results or Path(OWN)
    if options.add:
        print(add(root, options.add))
    print("\n".join(pack(root)))
    refresh_logs(root)
    if options.archive:
        count = write_archive(root, options.archive)
        print(f"{options.archive}: {count} files, {options.archive.stat().st_size / 1000:,.0f} kB")


def add(root: Path, other: Path) -> str:
    """Copy the new runs of another folder or of a zip archive, and join its lists to those here. Returns a summary.

    Raises ConfigError, before anything is written, where the two do not fit together.
    """
    store = RunStore(root)
    with as_folder(user_path(other)) as folder:
        theirs = RunStore(folder).runs()
        if not theirs:
            advice = packed.instead(folder, "--add needs a folder or a zip archive that contains runs/ or experiments/")
            raise ConfigError(f"{other} holds no complete run: {advice}")
        check_folder(store.lists, store.root)
        with lists_locked(store.root):
            listed, ours = joined(store.root, folder), store.runs()
            check_other_seeds(ours, theirs)
            check_same_code(ours, theirs)
            store.check_writable()
            check_current([*theirs, *ours])
            known = {run.key for run in ours}
            new = [run for run in theirs if run.key not in known]
            for run in new:
                store.add(run)
            for (name, preset), entries in listed.items():
                write_list(store.root, name, preset, entries)
    return f"{len(new)} of the {len(theirs)} runs in {other} are new in {root}"


def pack(root: Path) -> list[str]:
    """Pack every experiment whose runs can all be read, and return what was done, a line each."""
    store = RunStore(root)
    if not listed_names(store.root) and not store.stored_keys():
        names(root)  # raises the error that says what the folder lacks
    with lists_locked(store.root):
        return _pack(store) or ["all runs are packed"]


def _pack(store: RunStore) -> list[str]:
    report: list[str] = []
    listed: dict[Path, list[dict]] = {}
    runs: dict[str, Run] = {}
    packed_lists: dict[Path, bytes] = {}
    for (name, preset), path in all_lists(store.root).items():
        log_path = packed_path(store.root, name, preset)
        content = path.read_bytes()
        entries, log = read_experiment(store.root, f"{name}.{preset}")["runs"], open_log(log_path)
        # The present log may be the only trace of a run that is not listed any more.
        keys = {entry["key"] for entry in (*entries, *(log.entries if log else ()))}
        found = store.found(keys)
        if lacking := keys - found.keys():
            report.append(f"{name}.{preset} stays as it is: {len(lacking)} of its runs are missing")
        elif log and not log.entries:
            report.append(f"{name}.{preset} stays as it is: {log_path} cannot be read")
        else:
            runs |= found
            listed[log_path] = entries
            if path != log_path:
                packed_lists[path] = content

    homes = _homes(listed, runs)
    for path, entries in listed.items():
        files = packed.texts(path, entries, runs, homes)
        if not all(file.exists() and file.read_bytes() == text.encode() for file, text in files.items()):
            report += _replace_log(store, path, files, runs)
            report.append(f"{path.with_suffix('.csv')}: {len(entries)} runs")
    _check_read_back(homes, runs)
    for path, content in packed_lists.items():
        if path.read_bytes() == content:  # a job that was suspended may have lost the lock
            path.unlink()
    _remove_own_files(store, {key: runs[key] for key in homes})
    if left := len(visible_files(store.folder, "*.json")):
        report.append(f"not packed, because no complete experiment lists them: {amount(left, 'run')} in {store.folder}")
    return report


def _homes(listed: Mapping[Path, list[dict]], runs: Mapping[str, Run]) -> dict[str, Path]:
    """Return key -> the log that gets the run's record: the one that has it now, or else the first that lists it."""
    keys = {path: {entry["key"] for entry in entries} for path, entries in listed.items()}
    found: dict[str, Path] = {}
    for path in listed:
        for key in keys[path]:
            run = runs[key]
            stays = run.packed and key in keys.get(run.file, {key})
            found.setdefault(key, run.file if stays else path)
    return found


def _replace_log(store: RunStore, path: Path, files: Mapping[Path, str], runs: Mapping[str, Run]) -> list[str]:
    """Write the two files of a log, without losing anything of the present ones. Returns lines for the report.

    The runs of the present log first get files of their own. They keep these until all logs are written, and for good
    if no experiment lists them any more.
    """
    report = []
    if log := open_log(path):
        if any(not file.exists() or as_written(file) != text for file, text in log.rewritten(runs).items()):
            report.append(f"{path.stem} had other contents than its runs; a copy is in {keep_copy([*files])}")
        for run in (runs[entry["key"]] for entry in log.entries):
            if run.file == path:
                kept = store.add(run)
                flush(kept.with_suffix(".json"))
                flush(kept)
    if store.folder.exists():
        flush(store.folder)
    write(files)
    for file in (*files, path.parent):
        flush(file)
    return report


def _check_read_back(homes: Mapping[str, Path], runs: Mapping[str, Run]) -> None:
    """Raise ConfigError unless every run reads back from its log as it was."""
    logs = {path: packed.Log(path) for path in set(homes.values())}
    for key, path in homes.items():
        if not runs[key].is_same(logs[path].run(key)):
            raise ConfigError(f"{path} does not read back as it was written: nothing was removed; run this again")


def _remove_own_files(store: RunStore, runs: Mapping[str, Run]) -> None:
    """Remove the own files of packed runs. A copy is kept of those that hold anything else than the packed run."""
    paths = [
        path for path in visible_files(store.folder) if path.suffix in (".csv", ".json") and path.stem[-12:] in runs
    ]
    for record in dict.fromkeys(path.with_suffix(".json") for path in paths):
        files = [record.with_suffix(".csv"), record]
        if not all(map(Path.exists, files)) or not runs[record.stem[-12:]].is_same(read_run(record)):
            keep_copy(files)
        for file in files:
            file.unlink(missing_ok=True)


if __name__ == "__main__":
    command(main)
