"""Put the runs of a results folder into one zip archive, and read such an archive from someone else."""

import json
import re
import tempfile
import zipfile
import zlib
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import replace
from pathlib import Path

from aldsgd.records.inputs import recorded_inputs, without_folder
from aldsgd.records.keys import stem, without_folders
from aldsgd.records.listings import all_lists, lists_locked, read_experiment
from aldsgd.records.runs import Run
from aldsgd.records.store import RunStore
from aldsgd.support.atomic import replace_file
from aldsgd.support.errors import ConfigError, one_line, writing

#: The files of runs and lists, possibly inside other folders. Nothing else is ever extracted.
MEMBER = re.compile(r"(?:.*/)?(runs|experiments)/(\w[\w .+-]{0,250}\.(?:csv|jsonl?))")
#: Limits of an archive that is read. The runs of one seed of the main experiment need less than a megabyte.
MAX_BYTES, MAX_FILES = 500_000_000, 100_000


def write_archive(root: Path, path: Path) -> int:
    """Write the runs and lists of a results folder, without checkpoints, to a zip file. Returns the number of files."""
    with lists_locked(root):
        runs = RunStore(root).runs()
        if all(without_folders(run.config) == run.config and _shareable_meta(run) == run.meta for run in runs):
            members = {file.relative_to(root).as_posix(): file for file in sorted(root.glob("*/*"))}
            with writing(path, ": ask the owner of the runs to make them readable"):
                contents = {name: file.read_bytes() for name, file in members.items() if MEMBER.fullmatch(name)}
        else:
            contents = _contents_without_paths(root, runs)

    def write(temporary: Path) -> None:
        with zipfile.ZipFile(temporary, "w", zipfile.ZIP_DEFLATED) as archive:
            for name, content in contents.items():
                archive.writestr(name, content)

    with writing(path, ": name another file with --archive"):
        replace_file(path, write)
    return len(contents)


def _shareable_meta(run: Run) -> dict:
    """Return a run's record without the folders of the files that the user's code has read."""
    inputs = {
        kind: {without_folder(name): value for name, value in each.items()}
        for kind, each in recorded_inputs(run).items()
    }
    return run.meta | {"extra": run.meta["extra"] | {"inputs": inputs}} if inputs else run.meta


def _contents_without_paths(root: Path, runs: list[Run]) -> dict[str, bytes]:
    """Return the files of an archive in which records name a file without its folder, and have the keys for that."""
    texts: dict[str, str] = {}
    keys: dict[str, str] = {}
    for run in runs:
        config = without_folders(run.config)
        renamed = replace(run, config=config, meta=_shareable_meta(run), stem=stem(config))
        if renamed.key in keys.values():
            raise ConfigError(
                f"{run.file} holds the same run as another record, with its file in another folder: move one of the "
                "two away"
            )
        keys[run.key] = renamed.key
        texts |= {f"runs/{renamed.stem}.json": renamed.record_text, f"runs/{renamed.stem}.csv": run.text}
    for name, preset in all_lists(root):
        listing = read_experiment(root, f"{name}.{preset}")
        listing["runs"] = [entry | {"key": keys.get(entry["key"], entry["key"])} for entry in listing["runs"]]
        texts[f"experiments/{name}.{preset}.json"] = json.dumps(listing, indent=1) + "\n"
    return {name: text.encode() for name, text in texts.items()}


@contextmanager
def as_folder(path: Path) -> Iterator[Path]:
    """Yield a results folder: ``path`` itself, or a temporary one with the contents of a zip archive.

    Error messages that are raised inside name the archive instead of the temporary folder.
    """
    if not path.is_file():
        yield path
        return
    with tempfile.TemporaryDirectory() as temporary:
        _extract(path, Path(temporary))
        try:
            yield Path(temporary)
        except ConfigError as error:
            raise ConfigError(str(error).replace(temporary, str(path))) from None


def _extract(path: Path, folder: Path) -> None:
    try:
        with zipfile.ZipFile(path) as archive:
            members = [(info, match) for info in archive.infolist() if (match := MEMBER.fullmatch(info.filename))]
            if len(members) > MAX_FILES or sum(info.file_size for info, _ in members) > MAX_BYTES:
                raise ConfigError(f"{path} is too large for an archive of runs: unpack it, and name the folder")
            for info, match in members:
                target = folder / match[1] / match[2]
                if target.exists():
                    raise ConfigError(f"{path} contains {match[2]} twice: unpack it, and name one results folder")
                content = archive.read(info)
                with writing(f"a temporary copy of {path}", f": make room in {folder.parent}, or set TMPDIR"):
                    target.parent.mkdir(exist_ok=True)
                    target.write_bytes(content)
    except (OSError, EOFError, RuntimeError, zipfile.BadZipFile, zlib.error) as error:
        raise ConfigError(f"{path} is not a readable zip archive ({one_line(error)}): copy it again") from None
