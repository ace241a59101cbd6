"""Find the copies of a public data set in a folder, in any of the usual layouts and at any usual depth."""

import os
import re
from collections import deque
from collections.abc import Callable, Iterator
from contextlib import suppress
from dataclasses import dataclass, replace
from functools import partial
from itertools import islice
from pathlib import Path

from aldsgd.data import formats
from aldsgd.data.catalogue import DATASETS, IMAGE_SETS, DatasetInfo
from aldsgd.data.formats import Samples
from aldsgd.data.torchvision_sets import from_torchvision
from aldsgd.files.data_names import IMAGES
from aldsgd.files.idx import from_idx, idx_files
from aldsgd.files.images import cached, list_images, part_of
from aldsgd.support.errors import ConfigError

#: Limits of the search, so that a folder that also holds ImageNet is searched in seconds. Hugging Face's cache keeps
#: the files six levels below ~/.cache.
MAX_DEPTH, MAX_FOLDERS, MAX_ENTRIES = 7, 10_000, 5_000
ARCHIVES = (".tar.gz", ".tgz", ".tar", ".tar.bz2", ".tar.xz", ".zip")


@dataclass(frozen=True)
class Copy:
    """Files that may be a copy of a data set.

    Attributes:
        path: the folder or the archive.
        read: reads the samples; raises ConfigError.
        named: whether the path names the data set. Otherwise only the content can show that it is a copy.
        usual: whether it lies in a default place, such as ROOT/cifar-10-batches-py or ROOT/cifar10/train.
    """

    path: Path
    read: Callable[[], Samples]
    named: bool = True
    usual: bool = False


def find_copies(name: str, source: DatasetInfo, root: Path, unreadable: list[Path]) -> Iterator[Copy]:
    """Yield possible copies of a data set: the default places first, then the others, nearest first.

    Folders that may not be listed are appended to ``unreadable``.
    """
    usual = list(_usual_copies(name, source, root, unreadable))
    yield from usual
    taken = {copy.path for copy in usual}
    if os.path.isfile(root) and root.name.lower().endswith(ARCHIVES):
        yield Copy(root, partial(formats.read_archive, name, source, root), named_set(root.name) == name)
    root_is_named = name in (named_set(root.name), named_set(root.parent.name))
    for folder, folders, files in _walk(root, unreadable):
        for copy in _copies_in(name, source, folder, folders, files):
            names = [named_set(part) for part in copy.path.relative_to(root).parts]
            innermost = next(filter(None, reversed(names)), None)
            if copy.path not in taken and (innermost in (name, None) or copy.named):
                yield replace(copy, named=copy.named or innermost == name or root_is_named)


def named_set(file_name: str) -> str | None:
    """Return the data set that the name of a file or folder refers to, if any. The longest match counts."""
    matches = {name: re.search(DATASETS[name].pattern or re.escape(name), file_name, re.I) for name in IMAGE_SETS}
    lengths = {name: len(match[0]) for name, match in matches.items() if match}
    return max(lengths, key=lengths.__getitem__, default=None)


def _usual_copies(name: str, source: DatasetInfo, root: Path, unreadable: list[Path]) -> Iterator[Copy]:
    # Compare the names as they are written: on a system that ignores case, svhn/ must not count as SVHN/.
    folders, _ = _entries(root, unreadable)
    torchvision = root / source.torchvision_folder
    if source.torchvision_folder.split("/")[0] in folders and os.path.isdir(torchvision):
        if name in formats.BATCHES:
            yield Copy(torchvision, partial(formats.read_batch_folder, name, source, torchvision, ""), usual=True)
        else:
            yield Copy(torchvision, partial(from_torchvision, source, root), usual=True)
    folder = root / name
    if os.path.isdir(folder / "train") or os.path.isdir(folder / "test"):
        if not _table_files(folder, *_entries(folder, unreadable))[0]:
            yield Copy(folder, partial(_read_image_folders, name, source, folder, ("train", "test")), usual=True)
    elif os.path.isdir(folder) and idx_files(folder):
        yield Copy(folder, partial(_read_idx, folder), usual=True)


def _copies_in(name: str, source: DatasetInfo, folder: Path, folders: list[str], files: list[str]) -> Iterator[Copy]:
    """Yield the copies that lie directly in a folder. ``named`` says whether their file names identify the set."""
    for suffix in ("", ".bin"):
        if set(formats.batch_files(name, suffix)) & set(files):
            # CIFAR-100's files are called train and test, which says nothing.
            yield Copy(folder, partial(formats.read_batch_folder, name, source, folder, suffix), name == "cifar10")
    if source.shape[0] == 1 and any(re.fullmatch(r"(train|t10k)-images.idx3-ubyte(\.gz)?", file) for file in files):
        yield Copy(folder, partial(_read_idx, folder), named=False)
    tables = _table_files(folder, folders, files)
    if any(tables) and not part_of(folder.name) or all(tables):
        yield Copy(folder, partial(formats.read_tables, name, source, folder, tables), named=False)
    splits = {
        part: child
        for child in sorted(folders, key=len, reverse=True)  # so that "train" wins over "train_small"
        if (part := part_of(child)) and _has_class_folders(folder / child)
    }
    if "train" in splits:
        parts = splits["train"], splits.get("test", splits.get("validation", "test"))
        yield Copy(folder, partial(_read_image_folders, name, source, folder, parts), named=False)
    for file in files:
        if (
            file.lower().endswith(ARCHIVES) and named_set(file) == name or file.lower().endswith(".zip")
        ):  # Kaggle's is archive.zip
            yield Copy(folder / file, partial(formats.read_archive, name, source, folder / file), named=False)


def _read_idx(folder: Path) -> Samples:
    return from_idx(folder, formats.ADVICE), None


def _read_image_folders(name: str, source: DatasetInfo, folder: Path, parts: tuple[str, str]) -> Samples:
    listed = {}
    for part in parts:
        with suppress(OSError):  # counted first, because listing a much larger data set would take minutes
            if (count := sum(entry.is_dir() for entry in os.scandir(folder / part))) > 2 * source.classes:
                raise ConfigError(f"{folder / part} has {count:,} class folders instead of {source.classes}")
        listed[part] = list_images(folder / part) if os.path.lexists(folder / part) else {}
    counts = [sum(map(len, found.values())) for found in listed.values()]
    for part, found in listed.items():
        if len(found) != source.classes:
            raise ConfigError(
                f"{folder / part} has {len(found)} class folders with images instead of {source.classes}, and there "
                f"are {source.counted(*counts)}: complete it, with one folder of images per class"
            )
    source.check_sizes(folder, *counts)
    arrays, fields = cached(name, folder, listed, source.shape)
    return arrays, fields["class_names"]


def _table_files(folder: Path, folders: list[str], files: list[str]) -> list[list[Path]]:
    """Return the Parquet or Arrow files of the training set and of the test set, named by file or by subfolder."""
    paths = [(part_of(file), folder / file) for file in files]
    for child in folders:
        if child in ("train", "test"):
            paths += [(child, folder / child / file) for file in _entries(folder / child, [])[1]]
    for suffix in (".parquet", ".arrow"):
        tables = [
            [path for part, path in paths if part == split and path.suffix == suffix] for split in ("train", "test")
        ]
        if any(tables):
            return tables
    return [[], []]


def _has_class_folders(folder: Path) -> bool:
    children = _entries(folder, [])[0][:3]
    return any(file.lower().endswith(IMAGES) for child in children for file in _entries(folder / child, [])[1])


def _walk(root: Path, unreadable: list[Path]) -> Iterator[tuple[Path, list[str], list[str]]]:
    """Yield each folder with its subfolders and files, breadth first. Links are followed, but not in circles."""
    queue, visited = deque([(root, 0)]), set[str]()
    while queue and len(visited) < MAX_FOLDERS:
        folder, depth = queue.popleft()
        if (real := os.path.realpath(folder)) in visited:
            continue
        visited.add(real)
        folders, files = _entries(folder, unreadable)
        yield folder, folders, files
        if depth < MAX_DEPTH:
            # A folder that is named after a data set is searched before the others.
            queue.extendleft((folder / child, depth + 1) for child in reversed(folders) if named_set(child))
            queue.extend((folder / child, depth + 1) for child in folders if not named_set(child))


def _entries(folder: Path, unreadable: list[Path]) -> tuple[list[str], list[str]]:
    """List the subfolders and the files of a folder, sorted. A folder full of images is only sampled."""
    folders: list[str] = []
    files: list[str] = []
    images = 0
    try:
        with os.scandir(folder) as entries:
            for entry in islice(entries, MAX_ENTRIES):
                if entry.name.startswith((".", "__MACOSX")) and entry.name != ".cache":
                    continue
                with suppress(OSError):  # such as a link to itself
                    if entry.is_dir():
                        folders.append(entry.name)
                    elif entry.is_file():
                        files.append(entry.name)
                        images += entry.name.lower().endswith(IMAGES)
                if images > 200:
                    break
    except PermissionError:
        unreadable.append(folder)
    except OSError:  # it does not exist, or is a file
        pass
    return sorted(folders), sorted(files)
