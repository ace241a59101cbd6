"""Pack the runs of finished experiments into one log each, and merge runs from other machines.

For each experiment and preset, experiments/NAME.PRESET.csv gets the rows of all its runs, and NAME.PRESET.jsonl their
configurations. The runs' own files under runs/ are removed only after the log has been read back, so the command can be
interrupted and repeated. Incomplete experiments, and runs that no experiment lists, stay as they are.

    python -m experiments.tools.pack --results my_results
    python -m experiments.tools.pack --results my_results --archive my_seeds.zip
    python -m experiments.tools.pack --results results --add their_seeds.zip

--add first checks the other runs: their checksums must be right, and their settings and data must match those of the
existing runs that they are merged with. If a check fails, nothing is changed.
"""

from collections.abc import Mapping, Sequence
from pathlib import Path

from aldsgd.records import packed
from aldsgd.records.archive import as_folder, write_archive
from aldsgd.records.keys import key as config_key
from aldsgd.records.listings import add_to_list, joined, lists, names, read_experiment
from aldsgd.records.packed import instead
from aldsgd.records.runs import Run, write
from aldsgd.records.same_data import check_same_data
from aldsgd.records.store import RunStore
from aldsgd.support.cache import flush
from aldsgd.support.errors import ConfigError
from aldsgd.support.paths import user_path
from experiments.running.command import Session, command
from experiments.running.options import Parser
from experiments.running.outdated import check_current


def main(session: Session) -> None:
    p = Parser(description=__doc__)
    p.add_argument("--results", type=Path, help="results folder (default: results; required with --add)")
    p.add_argument(
        "--add",
        type=Path,
        metavar="PATH",
        help="first merge the runs of this folder or zip archive, which is not changed",
    )
    p.add_argument("--archive", type=Path, metavar="FILE", help="also write all runs to this zip file, for --add")
    options = p.parse_args()
    if options.add and options.results is None:  # else they would come among the committed runs
        p.error("--add needs --results, the folder that takes the runs in")
    if options.archive and options.archive.suffix.lower() != ".zip":
        p.error(f"--archive {options.archive} must end in .zip")
    root = options.results or Path("results")
    if options.add:
        print(add(root, options.add))
    print("\n".join(pack(root)))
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
            advice = instead(folder, "--add needs a folder or a zip archive that contains runs/ or experiments/")
            raise ConfigError(f"{other} holds no complete run: {advice}")
        has_lists = any((folder / "experiments").glob("*.json*"))
        listed = joined(store.root, folder) if has_lists else {}
        known = store.found([run.key for run in theirs])
        ours = store.runs()
        check_other_seeds(ours, theirs)
        store.check_writable()
        check_current([*theirs, *ours])
        new = [run for run in theirs if run.key not in known]
        for run in new:
            run.lay_out(store.folder)
        for (name, preset), runs in listed.items():
            add_to_list(store.root, name, preset, runs)
    return f"{len(new)} of the {len(theirs)} runs in {other} are new in {root}"


def check_other_seeds(ours: Sequence[Run], theirs: Sequence[Run]) -> None:
    """Raise ConfigError if two runs that differ in the seed alone, listed or not, were trained on different data."""
    by_settings: dict[str, list[Run]] = {config_key(run.config | {"seed": None}): [] for run in theirs}
    for run in (*ours, *theirs):
        by_settings.get(config_key(run.config | {"seed": None}), []).append(run)
    for runs in by_settings.values():
        check_same_data(runs, "keep the folders apart")


def pack(root: Path) -> list[str]:
    """Pack every experiment of which all runs are complete; returns what was done, a line each."""
    store, said = RunStore(root), []
    listed: dict[Path, list[dict]] = {}
    runs: dict[str, Run] = {}
    replaced = []
    for name in names(root):
        for preset, path in lists(root, name).items():
            entries = read_experiment(root, f"{name}.{preset}")["runs"]
            keys = {entry["key"] for entry in entries}
            found = store.found(keys)
            if lacking := keys - found.keys():
                said.append(f"{name}.{preset} stays as it is: {len(lacking)} of its runs are missing")
                continue
            runs |= found
            listed[path.with_name(f"{name}.{preset}.jsonl")] = entries
            replaced += [path] * (path.suffix == ".json")
    homes = homes_of(listed, runs)
    for path, entries in listed.items():
        files = packed.texts(path, entries, runs, homes)
        if all(file.exists() and file.read_bytes() == text.encode() for file, text in files.items()):
            continue
        replace(files, path, runs, store.folder)
        said.append(f"{path.with_suffix('.csv')}: {len(entries)} runs")
    check(homes, runs)
    for path in replaced:
        path.unlink()
    left = 0
    for path in sorted(store.folder.glob("*-????????????.*")):
        if path.suffix in (".csv", ".json"):
            if path.stem[-12:] in homes:
                path.unlink()
            else:
                left += path.suffix == ".json"
    if left:
        said.append(f"{left} runs stay in {store.folder}: no experiment lists them, or one that lacks others")
    return said or ["all runs are packed"]


def replace(files: Mapping[Path, str], path: Path, runs: Mapping[str, Run], folder: Path) -> None:
    """Write the files of the log ``path``; the runs of the one that is there get files of their own first.

    They keep these until all logs are written, and for good where none lists them any more.
    """
    before = packed.Log(path) if path.exists() else None
    for run in filter(None, map(before.run, before.keys)) if before else ():
        if runs.get(run.key, run).packed:
            kept = run.lay_out(folder)
            flush(kept.with_suffix(".json"))
            flush(kept)
    if folder.exists():
        flush(folder)
    write(files)
    for file in (*files, path.parent):
        flush(file)


def homes_of(listed: Mapping[Path, list[dict]], runs: Mapping[str, Run]) -> dict[str, Path]:
    """Key -> the log that has the run's full line: where it is, else the first that lists it."""
    keys = {path: {entry["key"] for entry in entries} for path, entries in listed.items()}
    found: dict[str, Path] = {}
    for path in listed:
        for key in keys[path]:
            run = runs[key]
            stays = run.packed and key in keys.get(run.file, {key})
            found.setdefault(key, run.file if stays else path)
    return found


def check(homes: Mapping[str, Path], runs: Mapping[str, Run]) -> None:
    """Raise ConfigError unless every run reads back from its log as it was."""
    logs = {path: packed.Log(path) for path in set(homes.values())}
    for key, path in homes.items():
        back, run = logs[path].run(key), runs[key]
        if back is None or (back.text, back.config, back.meta) != (run.text, run.config, run.meta):
            raise ConfigError(f"{path} does not read back as it was written: nothing was removed; run this again")


if __name__ == "__main__":
    command(main)
