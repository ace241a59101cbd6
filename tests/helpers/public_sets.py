"""Tiny stand-ins for the public data sets, and writers for every layout in which they are distributed."""

import gzip
import io
import pickle
import shutil
import struct
import tarfile
import zipfile
from dataclasses import replace

import numpy as np
import pyarrow as pa
import pyarrow.parquet as pq
from PIL import Image

from aldsgd.data import formats, sample_order
from aldsgd.data.catalogue import DATASETS, DatasetInfo
from aldsgd.data.sample_order import Split
from aldsgd.files.idx import IDX_FILES


def write_reference(path, splits, class_names):
    """Write the file that makes the present order of ``splits`` the standard order of a data set."""
    train, test = (np.argsort(split.content_order()).astype(np.min_scalar_type(len(split.labels))) for split in splits)
    checksums = [split.class_checksums(len(class_names)) for split in splits]
    np.savez_compressed(
        path,
        class_names=np.array(class_names),
        images_checksums=np.array([split.images_checksum() for split in splits]),
        class_checksums=np.array(checksums),
        train=train,
        test=test,
    )


def accept_any_images(monkeypatch, folder):
    """Let images of any number and content pass for the public data sets."""
    monkeypatch.setattr(sample_order, "ORDERS", folder / "orders")
    monkeypatch.setattr(DatasetInfo, "check_sizes", lambda *_: None)


def class_names(name):
    return [f"class_{label:02d}" for label in range(DATASETS[name].classes)]


def stand_in(name, monkeypatch, folder):
    """Make random images the data set ``name``, and return them in the standard order.

    As in CIFAR-100, one image occurs twice in a class, and another occurs in two classes.
    """
    source, generator = DATASETS[name], np.random.default_rng(0)
    sizes = (5 * source.classes, source.classes) if source.classes == 10 else (200, 100)
    arrays = []
    for size in sizes:
        arrays += [generator.integers(0, 256, (size, *source.shape), np.uint8), np.arange(size) % source.classes]
    arrays[0][source.classes], arrays[0][2] = arrays[0][0], arrays[0][1]
    (folder / "orders").mkdir(exist_ok=True)
    write_reference(
        folder / "orders" / f"{name}.npz", [Split.of(*arrays[:2]), Split.of(*arrays[2:])], class_names(name)
    )
    monkeypatch.setattr(sample_order, "ORDERS", folder / "orders")
    monkeypatch.setitem(DATASETS, name, replace(source, sizes=sizes))
    return arrays


def shuffled(arrays, seed=1):
    generator = np.random.default_rng(seed)
    train, test = generator.permutation(len(arrays[1])), generator.permutation(len(arrays[3]))
    return [arrays[0][train], arrays[1][train], arrays[2][test], arrays[3][test]]


def png(image):
    buffer = io.BytesIO()
    Image.fromarray(image.transpose(1, 2, 0).squeeze()).save(buffer, "PNG")
    return buffer.getvalue()


def _batches(name, arrays):
    for files, images, labels in zip(formats.BATCHES[name], arrays[::2], arrays[1::2], strict=True):
        for file, index in zip(files, np.array_split(np.arange(len(labels)), len(files)), strict=True):
            yield file, images[index].reshape(len(index), -1), labels[index]


def write_python(name, arrays, root):
    """Write torchvision's layout, and return its folder. So do the other writers."""
    folder = root / DATASETS[name].torchvision_folder
    folder.mkdir(parents=True)
    if name not in formats.BATCHES:
        for file, array in zip(IDX_FILES, arrays, strict=True):
            array = (array[:, 0] if array.ndim == 4 else array).astype(np.uint8)
            header = struct.pack(f">BBBB{array.ndim}I", 0, 0, 8, array.ndim, *array.shape)
            (folder / file).write_bytes(header + array.tobytes())
        return folder
    for protocol, (file, pixels, labels) in zip((2, 3, 4, 5, 2, 5), _batches(name, arrays), strict=False):
        batch = {"data": pixels, "labels" if name == "cifar10" else "fine_labels": labels.tolist()}
        (folder / file).write_bytes(pickle.dumps(batch, protocol))
    return folder


def write_binary(name, arrays, root):
    if name not in formats.BATCHES:  # the files as they are downloaded
        folder = write_python(name, arrays, root)
        for file in [*folder.iterdir()]:
            file.with_suffix(".gz").write_bytes(gzip.compress(file.read_bytes()))
            file.unlink()
        return folder
    folder = root / ("cifar-10-batches-bin" if name == "cifar10" else "cifar-100-binary")
    folder.mkdir(parents=True)
    for file, pixels, labels in _batches(name, arrays):
        columns = [labels, pixels] if name == "cifar10" else [labels // 5, labels, pixels]
        (folder / f"{file}.bin").write_bytes(np.column_stack(columns).astype(np.uint8).tobytes())
    return folder


def write_tar(name, arrays, root):
    folder = write_python(name, arrays, root / "unpacked")
    path = root / f"{name.replace('cifar', 'cifar-')}-python.tar.gz"
    with tarfile.open(path, "w:gz") as archive:
        archive.add(folder, folder.name)
    shutil.rmtree(root / "unpacked")
    return path


def write_zip(name, arrays, root):
    folder = write_binary(name, arrays, root / "unpacked")
    with zipfile.ZipFile(root / "archive.zip", "w") as archive:
        for file in folder.iterdir():
            archive.write(file, f"inside/{file.name}")
    shutil.rmtree(root / "unpacked")
    return root / "archive.zip"


def write_parquet(name, arrays, root):
    folder = root / "plain_text"
    folder.mkdir(parents=True)
    for split, images, labels in zip(("train", "test"), arrays[::2], arrays[1::2], strict=True):
        columns = {"img" if "cifar" in name else "image": [{"bytes": png(image), "path": None} for image in images]}
        columns |= {"fine_label": labels, "coarse_label": labels // 5} if name == "cifar100" else {"label": labels}
        pq.write_table(pa.table(columns), folder / f"{split}-00000-of-00001.parquet")
    return folder


def write_folders(name, arrays, root, names=None, splits=("train", "test")):
    names = names or class_names(name)
    for split, images, labels in zip(splits, arrays[::2], arrays[1::2], strict=True):
        for i, (image, label) in enumerate(zip(images, labels, strict=True)):
            (root / name / split / names[label]).mkdir(parents=True, exist_ok=True)
            (root / name / split / names[label] / f"{i}.png").write_bytes(png(image))
    return root / name


WRITERS = (write_python, write_binary, write_tar, write_zip, write_parquet, write_folders)
