"""What runs need on a machine that only small loads reach: a data set, MATCHA's weights and packages.

They travel as numbered folders, which may arrive one after another (``half_hour``).
"""

import os
import re
import shutil
import subprocess
import sys
import tempfile
import zipfile
import zlib
from pathlib import Path

from aldsgd.support.cache import cache_dir
from aldsgd.support.errors import ConfigError, one_line
from experiments.cli.paper_plan import grid, prepare_weights

LOADS = Path("loads")
#: Bytes of one load, beside the checkout itself.
MOST = 45 * 10**6
PIP = (sys.executable, "-m", "pip")


def pack(files: dict[str, Path], folder: Path, most: int) -> int:
    """Write name -> file as one archive in pieces of up to ``most`` bytes, folder/1/1-of-N and so on; returns N."""
    with tempfile.TemporaryFile() as whole:
        with zipfile.ZipFile(whole, "w", zipfile.ZIP_DEFLATED) as archive:
            for name, path in files.items():
                archive.write(path, name)
        count = -(-whole.tell() // most)
        whole.seek(0)
        for number in range(1, count + 1):
            (folder / str(number)).mkdir(parents=True, exist_ok=True)
            (folder / str(number) / f"{number}-of-{count}").write_bytes(whole.read(most))
    return count


def unpack(folder: Path) -> Path | None:
    """Where what was packed lies, once every piece has arrived; None before. Packages are installed at once.

    Raises ConfigError for pieces that do not belong together, or are damaged.
    """
    wheels = [str(path) for path in folder.glob("*/*.whl")]
    if wheels and not (folder / "packages").is_dir():
        pip = [*PIP, "install", "-q", "--no-index", "--no-deps", "--target"]
        subprocess.run([*pip, str(folder / "packages"), *wheels], check=True)
    names = {path: re.fullmatch(r"(\d+)-of-(\d+)", path.name) for path in folder.glob("*/*-of-*")}
    pieces = {(int(name[2]), int(name[1])): path for path, name in names.items() if name}
    counts = {count for count, _ in pieces}
    if len(counts) > 1:
        raise ConfigError(f"{folder} holds pieces of several preparations: delete it, and bring the last one's again")
    if not pieces or len(pieces) < max(counts):
        return None
    there = folder / "unpacked"
    if not there.is_dir() or there.stat().st_mtime < max(path.stat().st_mtime for path in pieces.values()):
        partial = folder / "unpacked.part"
        shutil.rmtree(partial, ignore_errors=True)  # of an attempt that was stopped
        with tempfile.TemporaryFile() as whole:
            for _, piece in sorted(pieces.items()):
                whole.write(piece.read_bytes())
            try:
                with zipfile.ZipFile(whole) as archive:
                    archive.extractall(partial)
            except (zipfile.BadZipFile, zlib.error, EOFError, OSError, ValueError) as error:
                raise ConfigError(
                    f"the pieces in {folder} cannot be unpacked ({one_line(error)}): unless the disk is full, one did "
                    "not arrive as it was sent; bring them again"
                ) from None
        shutil.rmtree(there, ignore_errors=True)
        os.replace(partial, there)
    return there


def files_of(dataset: str, root: Path) -> dict[str, Path]:
    """Return the files of a data set, by their paths in a load. Raises ConfigError where there are none."""
    from aldsgd.data.catalogue import DATASETS
    from aldsgd.data.copies import find_copies

    if copy := next((copy for copy in find_copies(dataset, DATASETS[dataset], root, []) if copy.named), None):
        paths = [copy.path] if copy.path.is_file() else sorted(path for path in copy.path.rglob("*") if path.is_file())
        above = root.parent if copy.path == root else root
        return {f"data/{path.relative_to(above).as_posix()}": path for path in paths}
    raise ConfigError(f"no {dataset} data in {root}: name another folder with --data or $ALDSGD_DATA")


def fetch(packages: list[str], python: str, folder: Path) -> None:
    """Wheels of these packages alone, for Linux on x86-64. Raises ConfigError where there is none of one."""
    platforms = [f"--platform=manylinux{kind}_x86_64" for kind in ("2014", "_2_17", "_2_27", "_2_28")]
    pip = [*PIP, "download", "-q", "--no-deps", "--only-binary=:all:", "--python-version", python]
    if subprocess.run([*pip, *platforms, "-d", str(folder), *packages]).returncode:
        raise ConfigError(f"pip finds no wheel of one of {', '.join(packages)} for Python {python}")


def prepare(root: Path, packages: list[str], python: str) -> str:
    """Make the loads anew: CIFAR-10 from ``root``, MATCHA's weights of the grid, and wheels for that Python."""
    files = files_of("cifar10", root)
    prepare_weights(grid("paper"))
    files |= {f"cache/matcha/{path.name}": path for path in (cache_dir() / "matcha").iterdir() if path.is_file()}
    shutil.rmtree(LOADS, ignore_errors=True)
    count = pack(files, LOADS, MOST)
    if packages:
        fetch(packages, python, LOADS / "1")
    return f"{len(files)} files in {count} loads, {LOADS}/1 to {LOADS}/{count}; each goes to the same place over there"
