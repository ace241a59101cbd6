"""Read the file formats in which CIFAR and MNIST are distributed: pickled batches, binary records, archives, Parquet.

Every reader returns the samples in the order of the files. Nothing is unpacked onto the disk.
"""

import io
import json
import math
import os
import pickle
import tarfile
import zipfile
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from pathlib import Path, PurePosixPath
from typing import Any

import numpy as np

from aldsgd.data.catalogue import DatasetInfo
from aldsgd.files.encodings import reading
from aldsgd.files.idx import IDX_NAMES, parse_idx
from aldsgd.files.images import state_of
from aldsgd.files.pixels import Sent, decoded
from aldsgd.support.cache import cached_arrays
from aldsgd.support.errors import ConfigError, one_line, package

#: Training images, training labels, test images and test labels, and the class names if the files have them.
Samples = tuple[list[np.ndarray], tuple[str, ...] | None]
#: The training files and the test file of the Python version. The binary version appends ".bin".
BATCHES = {
    "cifar10": ([f"data_batch_{number}" for number in range(1, 6)], ["test_batch"]),
    "cifar100": (["train"], ["test"]),
}
#: The file with the class names, and their key in it.
META = {"cifar10": ("batches.meta", "label_names"), "cifar100": ("meta", "fine_label_names")}
#: No file of these data sets is larger; the largest has 155 MB.
MAX_FILE_BYTES = 400_000_000
ADVICE = "replace it, or download the data set with --download"


class ArrayUnpickler(pickle.Unpickler):
    """Unpickle NumPy arrays and plain values only, so that a data file cannot execute code."""

    def find_class(self, module: str, name: str) -> Any:
        if module.partition(".")[0] == "numpy":
            allowed = {
                "ndarray": np.ndarray,
                "dtype": np.dtype,
                "_reconstruct": np.empty(0).__reduce__()[0],
                "_frombuffer": np.empty(1).__reduce_ex__(5)[0],
                "scalar": np.int64(0).__reduce__()[0],
            }
            if name in allowed:
                return allowed[name]
        if (module, name) == ("_codecs", "encode"):  # how Python 3 writes bytes with protocol 2
            return lambda text, _encoding: text.encode("latin1")
        raise pickle.UnpicklingError(f"it refers to {module}.{name}, which is not part of an array")


def batch_files(name: str, suffix: str = "") -> list[str]:
    """Return the names of the files that hold the samples of CIFAR; none for another data set."""
    return [file + suffix for split in BATCHES.get(name, ()) for file in split]


def read_file(path: Path) -> bytes:
    """Read one file of a data set. Raises ConfigError."""
    with reading(path, ADVICE):
        if path.stat().st_size > MAX_FILE_BYTES:
            raise ConfigError(f"{path} is larger than any file of this data set: {ADVICE}")
        return path.read_bytes()


def read_batch_folder(name: str, source: DatasetInfo, folder: Path, suffix: str) -> Samples:
    """Read the Python version of CIFAR, or with ``suffix=".bin"`` the binary version."""
    paths = [folder / file for file in (*batch_files(name, suffix), META[name][0])]
    files = {path.name: read_file(path) for path in paths if os.path.lexists(path)}
    return _read_batches(name, source, folder, files, suffix)


def _read_batches(name: str, source: DatasetInfo, place: Path, files: Mapping[str, bytes], suffix: str) -> Samples:
    parse: Callable[[bytes, DatasetInfo], tuple[np.ndarray, np.ndarray]] = _parse_binary if suffix else _parse_pickled
    batches = {}
    for file in batch_files(name, suffix):
        try:
            if file in files:
                batches[file] = parse(files[file], source)
        except Exception as error:  # a damaged pickle can raise almost anything
            raise ConfigError(f"{place / file} is damaged ({one_line(error)}): {ADVICE}") from None
    splits = [[batches[file + suffix] for file in split if file + suffix in batches] for split in BATCHES[name]]
    if missing := [file for file in batch_files(name, suffix) if file not in batches]:
        counts = [sum(len(labels) for _, labels in split) for split in splits]
        raise ConfigError(f"{place / missing[0]} is missing, which leaves {source.counted(*counts)}: {ADVICE}")
    arrays = [np.concatenate(column) for split in splits for column in zip(*split, strict=True)]
    with suppress(Exception):  # the names are optional
        file, key = META[name]
        class_names = tuple(map(_text, _unpickle(files[file])[key]))
        if len(class_names) == source.classes:
            return arrays, class_names
    return arrays, None


def _text(value: str | bytes) -> str:
    return value.decode("latin1") if isinstance(value, bytes) else value


def _unpickle(content: bytes) -> dict[str, Any]:
    # The original files were written by Python 2.
    return {_text(key): value for key, value in ArrayUnpickler(io.BytesIO(content), encoding="latin1").load().items()}


def _parse_pickled(content: bytes, source: DatasetInfo) -> tuple[np.ndarray, np.ndarray]:
    batch = _unpickle(content)
    labels = np.asarray(batch["labels" if "labels" in batch else "fine_labels"], dtype=np.int64)
    images = np.asarray(batch["data"]).reshape(len(labels), *source.shape)
    if images.dtype != np.uint8:
        raise ValueError(f"its pixels are {images.dtype}, not bytes")
    return images, labels


def _parse_binary(content: bytes, source: DatasetInfo) -> tuple[np.ndarray, np.ndarray]:
    label_bytes = 2 if source.classes == 100 else 1  # CIFAR-100 has the coarse label first
    size = label_bytes + math.prod(source.shape)
    if len(content) % size:
        raise ValueError(f"it ends in the middle of an image, after {len(content) // size:,} whole images")
    records = np.frombuffer(content, np.uint8).reshape(-1, size)
    return records[:, label_bytes:].reshape(-1, *source.shape), records[:, label_bytes - 1].astype(np.int64)


def read_archive(name: str, source: DatasetInfo, path: Path) -> Samples:
    """Read a tar or zip archive of CIFAR's Python or binary version, or of MNIST's files."""
    wanted = {*batch_files(name), *batch_files(name, ".bin"), META[name][0]} if name in META else IDX_NAMES
    with reading(path, ADVICE):
        files = _members(path, wanted)
    for suffix in ("", ".bin"):
        if files.keys() & set(batch_files(name, suffix)):
            return _read_batches(name, source, path, files, suffix)
    if not files.keys() & IDX_NAMES:
        raise ConfigError(f"the archive {path} does not contain the original files of {name}: unpack it")
    return parse_idx(files, path, ADVICE), None


def _members(path: Path, wanted: set[str]) -> dict[str, bytes]:
    """Read the members of an archive that have one of these file names, in whatever folder."""
    files = {}

    def is_wanted(member: str, size: int) -> bool:
        name = PurePosixPath(member).name
        return name in wanted and name not in files and size <= MAX_FILE_BYTES

    if path.suffix.lower() == ".zip":
        with zipfile.ZipFile(path) as zipped:
            for info in zipped.infolist():
                if not info.is_dir() and is_wanted(info.filename, info.file_size):
                    files[PurePosixPath(info.filename).name] = zipped.read(info)
    else:
        with tarfile.open(path) as archive:
            for member in archive:
                if member.isfile() and is_wanted(member.name, member.size) and (file := archive.extractfile(member)):
                    files[PurePosixPath(member.name).name] = file.read()
    return files


def read_tables(name: str, source: DatasetInfo, folder: Path, splits: Sequence[Sequence[Path]]) -> Samples:
    """Read Hugging Face's Parquet or Arrow files. The decoded images are cached, because decoding takes seconds.

    Args:
        name: the name of the data set.
        source: what it must contain.
        folder: the folder that contains all files.
        splits: the files of the training set and those of the test set.
    """

    def decode() -> dict[str, Any]:
        tables = [[_read_table(path, source) for path in paths] for paths in splits]
        source.check_sizes(folder, *(sum(len(labels) for _, labels, _ in split) for split in tables))
        arrays = []
        for split in tables:
            images = decoded([Sent(file, folder) for files, _, _ in split for file in files], source.shape)
            arrays += [images, np.concatenate([labels for _, labels, _ in split])]
        return dict(zip("0123", arrays, strict=True), class_names=tables[0][0][2])

    # Without the folder's path, so that the entry stays valid when the folder is moved.
    state = state_of([path for paths in splits for path in paths], folder, source.shape)
    stored = cached_arrays(f"{name}-{state[:12]}", state, decode)
    return [stored[field] for field in "0123"], tuple(stored["class_names"].tolist()) or None


def _read_table(path: Path, source: DatasetInfo) -> tuple[list[bytes], np.ndarray, tuple[str, ...]]:
    """Return the encoded images, the labels and the class names (empty if unknown) of one Parquet or Arrow file."""
    arrow = package("pyarrow", "reading Parquet files")
    content = arrow.BufferReader(read_file(path))
    with reading(path, ADVICE):
        if path.suffix == ".arrow":
            table = arrow.ipc.open_stream(content).read_all()
        else:
            table = package("pyarrow.parquet", "reading Parquet files").ParquetFile(content).read(use_threads=False)
        image_column = next((column for column in ("img", "image") if column in table.column_names), None)
        label_column = next((column for column in ("fine_label", "label") if column in table.column_names), None)
        if image_column is None or label_column is None:
            raise ValueError("it needs a column img or image, and a column label or fine_label")
        files = [cell["bytes"] if isinstance(cell, dict) else cell for cell in table[image_column].to_pylist()]
        if not all(isinstance(file, bytes) for file in files):
            raise ValueError(f"its column {image_column} does not contain image files")
        labels = np.array(table[label_column].to_pylist(), dtype=np.int64)
    with suppress(LookupError, TypeError, ValueError):
        names = json.loads(table.schema.metadata[b"huggingface"])["info"]["features"][label_column]["names"]
        if len(names) == source.classes:
            return files, labels, tuple(map(str, names))
    return files, labels, ()
