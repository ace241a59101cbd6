"""Find out which of the files that decide the numbers of a run have been edited. Loads no torch.

``certified.txt`` has a line for each such file: its name, the hash of its syntax, and the hash of its bytes, which only
saves parsing it. It describes the code whose runs have no ``edits`` in their configuration. The command
``python -m experiments.tools.check --certify`` updates it.
"""

import hashlib
import os
from functools import cache
from pathlib import Path

from aldsgd.tracking import source
from aldsgd.tracking.syntax import syntax_hash

CERTIFICATE = Path(__file__).with_name("certified.txt")
#: Names a file to use instead. The test suite writes one for the working tree, so that it also runs before certifying.
VARIABLE = "ALDSGD_CERTIFICATE"

#: The beginnings of the names of the files that decide the numbers. A new file in one of these folders counts too.
_DECIDING = (
    "aldsgd/",
    "baselines/",
    "experiments/running/configuration.py",
    "experiments/running/model_builders.py",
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
    "aldsgd/records/",
    "aldsgd/support/",
    "aldsgd/theory/",
    "aldsgd/tracking/",
    "aldsgd/training/resuming/checkpoint",
    "aldsgd/training/fingerprint.py",
    "aldsgd/training/resuming/identity.py",
    "aldsgd/training/resuming/migrations.py",
    "aldsgd/training/recording.py",
    "aldsgd/training/result.py",
    "aldsgd/training/signals.py",
    "aldsgd/training/unused_settings.py",
    "aldsgd/training/watching.py",
    "aldsgd/engines/fused/",
    "aldsgd/engines/gpu/",
    "baselines/__init__.py",
    "baselines/discovery.py",
)
_RANDOM_STREAMS = "aldsgd/support/streams.py"


def _decides_numbers(name: str) -> bool:
    is_listed = name.startswith(_DECIDING) and not name.startswith(_NOT_DECIDING)
    return name == _RANDOM_STREAMS or is_listed and name.endswith(".py")


def _read(path: Path) -> dict[str, list[str]]:
    lines = map(str.split, path.read_text(encoding="utf-8").splitlines())
    return {words[0]: words[1:] for words in lines if len(words) == 3}


def _present_hashes(certified: dict[str, list[str]]) -> dict[str, list[str]]:
    """Return both hashes of each deciding file, as this process has loaded it."""
    hashes = {}
    for name, path in sorted(source.project_files().items()):
        if _decides_numbers(name):
            content = source.kept(path).replace(b"\r\n", b"\n")
            of_syntax, of_bytes = certified.get(name, ["", ""])
            now = hashlib.sha256(content).hexdigest()[:16]
            hashes[name] = [of_syntax if now == of_bytes else syntax_hash(content), now]
    return hashes


@cache
def edits(certificate: Path | None = None) -> tuple[str, ...]:
    """Return "FILE:HASH" for each deciding file that is new or differs from the certified one."""
    certified = _read(certificate or Path(os.environ.get(VARIABLE) or CERTIFICATE))
    present = _present_hashes(certified).items()
    return tuple(
        f"{name}:{of_syntax}" for name, (of_syntax, _) in present if [of_syntax] != certified.get(name, [])[:1]
    )


def watch_edits() -> None:
    """Note what the edited files read. This must precede their import, which may read files itself."""
    if files := [source.project_files()[edit.partition(":")[0]] for edit in edits()]:
        from aldsgd.tracking import opened_files

        opened_files.watch_files(edited=files)


def is_certified(name: str, content: bytes) -> bool:
    """Return whether this is the unedited code of a deciding file."""
    return [syntax_hash(content)] == _read(Path(os.environ.get(VARIABLE) or CERTIFICATE)).get(name, [])[:1]


def write_certificate(path: Path) -> None:
    """Declare the present code to be the unedited code."""
    present = _present_hashes(_read(CERTIFICATE)).items()
    path.write_text("".join(f"{name} {' '.join(hashes)}\n" for name, hashes in present), encoding="utf-8")
    edits.cache_clear()
