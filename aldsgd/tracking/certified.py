"""Find out which of the files that decide the numbers of a run have been edited. Loads no torch.

``certified.txt`` has a line for each such file: its name, the hash of its syntax, and the hash of its bytes, which only
saves parsing it. The table of datasets has a line for each row. The certificate describes the code whose runs have no
``edits`` in their configuration, and ``python -m experiments.tools.check --certify`` updates it.
"""

import hashlib
import os
from functools import cache
from pathlib import Path

from aldsgd.tracking import source

CERTIFICATE = Path(__file__).with_name("certified.txt")
#: Names a file to use instead. The test suite writes one for the working tree, so that it also runs before certifying.
VARIABLE = "ALDSGD_CERTIFICATE"

#: The beginnings of the names of the files that decide the numbers. A new file in one of these folders counts too.
_DECIDING = (
    "aldsgd/",
    "baselines/",
    "experiments/running/configuration.py",
    "experiments/running/samples.py",
)
#: The exceptions among them, which store, show, check or connect. The fused engine is checked against plain PyTorch.
_NOT_DECIDING = (
    "aldsgd/__",
    "aldsgd/al_dsgd_on_one_page.py",
    "aldsgd/baselines/",
    "aldsgd/data/summary.py",
    "aldsgd/files/graph_",  # a key has the hash of the edges that they read
    "aldsgd/network/cluster.py",
    "aldsgd/network/interfaces.py",
    "aldsgd/network/launcher.py",
    "aldsgd/network/patience.py",
    "aldsgd/network/world.py",
    "aldsgd/own_loop/",
    "aldsgd/plots/",
    "aldsgd/records/",
    "aldsgd/support/",
    "aldsgd/tables/",
    "aldsgd/theory/",
    "aldsgd/tracking/",
    "aldsgd/training/resuming/checkpoint",
    "aldsgd/training/fingerprint.py",
    "aldsgd/training/resuming/identity.py",
    "aldsgd/training/resuming/migrations.py",
    "aldsgd/training/recording.py",
    "aldsgd/training/rehearsal.py",
    "aldsgd/training/result.py",
    "aldsgd/training/signals.py",
    "aldsgd/training/unused_settings.py",
    "aldsgd/training/watching.py",
    "aldsgd/logs.py",
    "aldsgd/tuning/",
    "aldsgd/engines/fused/",
    "aldsgd/engines/gpu/",
    "baselines/__init__.py",
    "baselines/discovery.py",
)
#: The files that matter only for the methods that they define.
METHOD_FILES = ("baselines/", "aldsgd/al_dsgd")
_CATALOGUE = "aldsgd/data/catalogue.py"
_RANDOM_STREAMS = "aldsgd/support/streams.py"


def _decides_numbers(name: str) -> bool:
    is_listed = name.startswith(_DECIDING) and not name.startswith(_NOT_DECIDING)
    return name == _RANDOM_STREAMS or is_listed and name.endswith(".py")


def _read(path: Path | None = None) -> dict[str, list[str]]:
    path = path or Path(os.environ.get(VARIABLE) or CERTIFICATE)
    lines = map(str.split, path.read_text(encoding="utf-8").splitlines())
    return {words[0]: words[1:] for words in lines if len(words) == 3}


def _hashes_of(name: str, content: bytes, certified: dict[str, list[str]]) -> dict[str, list[str]]:
    """Return both hashes of a file by its name, or those of each row of the datasets' table by "FILE:DATASET"."""
    of_bytes = hashlib.sha256(content.replace(b"\r\n", b"\n")).hexdigest()[:16]
    if unchanged := {part: pair for part, pair in certified.items() if pair[1] == of_bytes and file_of(part) == name}:
        return unchanged
    from aldsgd.tracking.syntax import row_hashes, syntax_hash

    if name == _CATALOGUE:
        return {f"{name}:{row}": [of_syntax, of_bytes] for row, of_syntax in row_hashes(content, name).items()}
    return {name: [syntax_hash(content), of_bytes]}


def _present_hashes(certified: dict[str, list[str]]) -> dict[str, list[str]]:
    """Return the hashes of all deciding files, as this process has loaded them."""
    files = [(name, path) for name, path in sorted(source.project_files().items()) if _decides_numbers(name)]
    return {part: pair for name, path in files for part, pair in _hashes_of(name, source.kept(path), certified).items()}


def _differing(hashes: dict[str, list[str]], certified: dict[str, list[str]]) -> tuple[str, ...]:
    """A new file is an edit, but a new dataset is none: no run has used it."""
    known = {part: pair[0] for part, pair in hashes.items() if part in certified or file_of(part) != _CATALOGUE}
    return tuple(f"{part}:{now}" for part, now in known.items() if [now] != certified.get(part, [])[:1])


@cache
def edits(certificate: Path | None = None) -> tuple[str, ...]:
    """Return "FILE:HASH" for each edited file that decides numbers, and "FILE:DATASET:HASH" for each edited dataset."""
    certified = _read(certificate)
    return _differing(_present_hashes(certified), certified)


def file_of(edit: str) -> str:
    return edit.partition(":")[0]


def concerns_dataset(edit: str, dataset: str) -> bool:
    return file_of(edit) != _CATALOGUE or edit.startswith(f"{_CATALOGUE}:{dataset}:")


def edited_paths(without: tuple[str, ...] = ()) -> list[str]:
    return [source.project_files()[file_of(edit)] for edit in edits() if not edit.startswith(without)]


def is_edited(*names: str) -> bool:
    """Return whether one of these deciding files differs from the certified one."""
    return any(edit.startswith(names) for edit in edits())


def watch_edits() -> None:
    """Note what the edited files read. This must precede their import, which may read files itself."""
    if edits():
        from aldsgd.tracking import opened_files

        opened_files.in_commands.listen()


def is_certified(name: str, content: bytes) -> bool:
    """Return whether this is the unedited code of a deciding file."""
    certified = _read()
    return not _differing(_hashes_of(name, content, certified), certified)


def write_certificate(path: Path) -> None:
    """Declare the present code to be the unedited code."""
    present = _present_hashes(_read(CERTIFICATE)).items()
    path.write_text("".join(f"{name} {' '.join(hashes)}\n" for name, hashes in present), encoding="utf-8")
    edits.cache_clear()
