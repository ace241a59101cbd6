"""Pack the runs of finished experiments: for each preset one log to open, and a line that says what each run was.

What:     experiments/NAME.PRESET.csv has the rows of all runs that the experiment lists, with the label of each;
          experiments/NAME.PRESET.jsonl has their configurations. The two files that every run had under runs/ are
          removed once the new ones have been read back: whenever this is stopped, each run is whole in one place or the
          other, and the same command goes on. Experiments that lack a run stay as they are, and so do unlisted runs.
          --add takes in the runs of another folder first, such as those of other seeds from another machine.
Command:  python -m experiments.tools.pack --results my_results
          python -m experiments.tools.pack --results my_results --add their_results
Time:     seconds.
"""

from collections.abc import Mapping
from pathlib import Path

from aldsgd.records import packed
from aldsgd.records.listings import joined, lists, names, read_experiment, write_list
from aldsgd.records.runs import Run, write
from aldsgd.records.store import RunStore
from aldsgd.support.cache import flush
from aldsgd.support.errors import ConfigError
from experiments.running.command import Session, command
from experiments.running.options import Parser
from experiments.running.outdated import check_current


def main(session: Session) -> None:
    p = Parser(description=__doc__)
    p.add_argument("--results", type=Path, help="folder of the runs (default: results; with --add it must be given)")
    p.add_argument(
        "--add", type=Path, metavar="FOLDER", help="take in the runs of this folder, too, which stays as it is"
    )
    options = p.parse_args()
    if options.add and options.results is None:  # else they would come among the committed runs
        p.error("--add needs --results, the folder that takes the runs in")
    root = options.results or Path("results")
    if options.add:
        print(add(root, options.add))
    print("\n".join(pack(root)))


def add(root: Path, other: Path) -> str:
    """Copy the runs that another folder has and this one lacks, and join its lists to those here; says what was done.

    Raises ConfigError, before anything is written, where the two do not fit together.
    """
    store, theirs = RunStore(root), RunStore(other).runs()
    if not theirs:
        raise ConfigError(f"{other} holds no complete run: --add wants a folder with runs/ or experiments/ in it")
    listed = joined(root, other) if any((other / "experiments").glob("*.json*")) else {}
    store.check_writable()
    known = store.found([run.key for run in theirs])
    new = [run for run in theirs if run.key not in known]
    check_current([*theirs, *store.runs()])
    for run in new:
        run.lay_out(store.folder)
    for (name, preset), runs in listed.items():
        write_list(root, name, preset, runs)
    return f"{len(new)} of the {len(theirs)} runs in {other} are new in {root}"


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
