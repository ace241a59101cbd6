"""Data sets as tensors in memory: real images by name, a text file, or a user's arrays.

``aldsgd.data.public_sets`` finds, checks and downloads the public image data sets.
Whole sets are held as uint8; ``aldsgd.data.shards`` normalises and augments a batch at a time.
"""

import hashlib
import os
from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from functools import cache
from itertools import product
from pathlib import Path
from typing import TYPE_CHECKING, Any

import numpy as np
import torch
from torch import Tensor

from aldsgd.data import shakespeare
from aldsgd.data.arrays import checked_arrays, columns_of
from aldsgd.data.catalogue import DATASETS
from aldsgd.data.origin import Order, Origin, after
from aldsgd.data.shards import Standardised
from aldsgd.files.data_names import FILES, Asked, own_data
from aldsgd.files.holdout import first_copies, groups_held_out, held_out, turns
from aldsgd.support.cache import cached_arrays
from aldsgd.support.choices import BY_COLUMN, OF_TABLES
from aldsgd.support.errors import ConfigError, brief, checked_choice, checked_switches, whole
from aldsgd.support.paths import user_path
from aldsgd.support.streams import FIXED_SEED, rng

if TYPE_CHECKING:
    import pandas as pd

    from aldsgd.files.identifiers import Identified
    from aldsgd.files.tables import Table

PARTS = ("train", "test")


@dataclass(repr=False)
class Data:
    """A training set and a test set in memory. Printing it shows what was read and the score of a trivial guess.

    Attributes:
        train_inputs, test_inputs: uint8 images (N, C, H, W), floating-point features (N, ...), or integer tokens
            (N, T). They are used as they are.
        train_targets, test_targets: int64 class labels (N,) in 0..outputs-1, regression targets (N, outputs), or int64
            labels (N, T) with one label per token.
        outputs: The number of values that a model returns per target.
        mean, std: Per-channel statistics (C,) on a scale of 0 to 1. They are None for features, unless you give them
            for inputs of shape (N, C, H, W).
        task: The name of a task in ``aldsgd.data.tasks``.
        vocabulary: The number of distinct tokens.
        class_names: The names of the classes, if they have any.
        table: How the columns of a table were interpreted.
        notes: Further remarks on how the data was read.
        bits: The number of bits that the pixels of 16-bit images actually use.
        columns: The names of the features, if they came from a DataFrame.
        origin: For a public data set, where it was loaded from and how these samples were selected.
        identified: For a table, the repeating identifiers of the "train" and the "test" rows.
        worker_key: The identifier that says which worker has a row, and so makes no groups.
    """

    name: str
    train_inputs: Tensor
    train_targets: Tensor
    test_inputs: Tensor
    test_targets: Tensor
    outputs: int
    mean: Tensor | None = None
    std: Tensor | None = None
    task: str = "classification"
    vocabulary: int | None = None
    class_names: tuple[str, ...] | None = None
    table: "Table | None" = None
    notes: tuple[str, ...] = ()
    bits: int = 16
    columns: tuple[str, ...] | None = None
    origin: Origin | None = field(default=None, compare=False)
    identified: "Mapping[str, Identified] | None" = field(default=None, compare=False)
    worker_key: str | None = None

    def __setstate__(self, state: dict[str, Any]) -> None:
        vars(self).update(state)
        if stored := getattr(self.origin, "orders", None):  # version 0.12 kept only the indices
            sizes = len(self.train_targets), len(self.test_targets)
            orders = (old if len(old) == size else np.arange(size) for old, size in zip(stored, sizes, strict=True))
            self.origin = _in_order(self, *orders).origin

    def __repr__(self) -> str:
        from aldsgd.data.summary import summary

        return summary(self)

    @property
    def scale(self) -> tuple[float, float] | None:
        """Mean and standard deviation by which targets are standardised for training, None where they are not."""
        return self.table.scale if self.table else None

    @classmethod
    def from_arrays(
        cls,
        train_inputs,
        train_targets,
        test_inputs,
        test_targets,
        classes: int | None = None,
        mean=None,
        std=None,
        name: str = "custom",
    ) -> "Data":
        """Build a data set from tensors or arrays.

        Inputs are uint8 images (N, C, H, W), floats of any shape (N, ...), or integer tokens (N, T). Integer targets
        (N,) are class labels, integer targets (N, T) are one label per token, and floating-point targets (N,) or (N, k)
        make the task a regression. If inputs and targets are pandas objects with the same index, it pairs them.

        ``classes`` defaults to the largest label plus one. For uint8 images, ``mean`` and ``std`` default to those of
        the training images. Raises ConfigError if shapes, types or values do not fit together.
        """
        parts = checked_arrays(train_inputs, train_targets, test_inputs, test_targets, classes, mean, std)
        return cls(name, *parts, columns=columns_of(train_inputs))

    @classmethod
    def from_dataset(cls, train, test, **options) -> "Data":
        """Read two map-style torch ``Dataset``s of (input, target) pairs into memory.

        The options are those of ``from_arrays``. Each sample is read once, so leave random transforms out.

        Raises ConfigError if the samples are random, are not pairs of one shape or are in both sets, or if a class name
        has different numbers in the two sets, as happens when one of two image folders lacks a class.
        """
        from aldsgd.data.torch_datasets import check_disjoint, numbers_of, read

        numbers = [numbers_of(dataset) for dataset in (train, test)]
        for name in sorted(numbers[0].keys() & numbers[1]):
            if numbers[0][name] != numbers[1][name]:
                raise ConfigError(
                    f"class {brief(name)} is number {numbers[0][name]} of the train Dataset, and {numbers[1][name]} of "
                    "the test Dataset: give both all classes"
                )
        arrays = [*read("train", train), *read("test", test)]
        check_disjoint(train, test)
        return cls.from_arrays(*arrays, **options)

    @property
    def shape(self) -> tuple[int, ...]:
        """Shape of one sample, such as (3, 32, 32)."""
        return tuple(self.train_inputs.shape[1:])

    def to(self, device) -> "Data":
        """The same data with every tensor on ``device``."""
        tensors = {key: value.to(device) for key, value in vars(self).items() if isinstance(value, Tensor)}
        return _in_order(replace(self, **tensors), *map(self.recorded_order, PARTS))

    def recorded_order(self, part: str = "train") -> np.ndarray:
        """Return the indices of the "train" or the "test" samples in the order that the recorded runs had.

        Every distribution of CIFAR and Fashion-MNIST stores the samples in another order. Our splits, subsets and
        evaluations follow this one, so that they are the same for all. For other data, and for samples that you have
        sorted or replaced, it is 0, 1, 2, ...
        """
        checked_choice("part", part, PARTS)
        samples, order = _samples(self, part), self.origin and (self.origin.recorded or {}).get(part)
        return order.indices if order and order.describes(*samples) else np.arange(len(samples[1]))

    def subset(self, train_limit: int | None = None, test_limit: int | None = None, seed: int | None = None) -> "Data":
        """Return at most this many training and test samples, spread evenly over the classes. None keeps all.

        The choice is fixed, or determined by ``seed``. The samples keep their order, and a smaller subset is contained
        in a larger one. Raises ConfigError for a limit below one.
        """
        chosen, identified, orders = (
            {},
            dict(self.identified or {}),
            {part: self.recorded_order(part) for part in PARTS},
        )
        for part, limit in (("train", train_limit), ("test", test_limit)):
            labels = getattr(self, f"{part}_targets")
            if limit is not None and whole(limit, f"the limit of {part} samples") < 1:
                raise ConfigError(f"a limit of {limit} {part} images leaves nothing: use 1 or more, or none")
            if limit is None or limit >= len(labels):
                continue
            keep = self._choose(part, limit, seed)
            chosen[f"{part}_inputs"] = getattr(self, f"{part}_inputs")[keep]
            chosen[f"{part}_targets"] = labels[keep]
            orders[part] = _order_among(orders[part], keep)
            with suppress(ConfigError):  # a user's own rows, whose identifiers may never be needed
                identified |= self._identify(part, **{part: keep})
        origin = after(self.origin, Data.subset, train_limit, test_limit, seed)
        return _in_order(replace(self, **chosen, origin=origin, identified=identified or None), *orders.values())

    def held_out(self, count: int) -> "Data":
        """Return data whose test set is a validation set of ``count`` samples, taken out of the training set.

        Use it to tune hyperparameters without looking at the test set. The choice is fixed. In your own data, it keeps
        the proportions of the classes, and copies of its samples leave the training set too. In a built-in data set, it
        is spread evenly over the classes. Rows with the same identifier stay together. Raises ConfigError if
        either part would be empty.
        """
        held, unused = self.held_out_masks(count)
        rest = replace(
            self,
            train_inputs=self.train_inputs[~unused],
            train_targets=self.train_targets[~unused],
            test_inputs=self.train_inputs[held],
            test_targets=self.train_targets[held],
            origin=after(self.origin, Data.held_out, count),
            identified=self._identify("train", train=~unused, test=held) or None,
        )
        return _in_order(rest, *(_order_among(self.recorded_order(), mask) for mask in (~unused, held)))

    def held_out_masks(self, count: int) -> tuple[Tensor, Tensor]:
        """Return the masks (N,) of the samples that ``held_out`` evaluates on, and of all that it takes out."""
        labels = self.train_targets
        if not 1 <= whole(count, "the number of samples held out") < len(labels):
            raise ConfigError(
                f"{count} of {len(labels)} training samples cannot be held out; hold out fewer, but at least 1"
            )
        is_built_in = self.origin is not None or self.name == "digits"
        held = unused = self._choose("train", count, proportional=not is_built_in)
        related, names = self._related(self.identifiers(), self.train_inputs) if self.identified else (None, [])
        if related is not None and names:
            held, unused = (torch.from_numpy(mask).to(labels.device) for mask in groups_held_out(related, count))
        elif self.origin is None and self.task != "tokens":  # the splits of public data sets are in the recorded runs
            inputs = self.train_inputs.cpu()
            inputs = inputs.float() if inputs.dtype == torch.bfloat16 else inputs  # which NumPy lacks
            original = torch.from_numpy(first_copies(inputs.numpy())).to(held.device)
            unused = torch.isin(original, original[held])
        if unused.all():
            raise ConfigError(f"all training samples belong with the {count} that are held out; hold out fewer")
        return held, unused

    def identifiers(self, part: str = "train") -> "pd.DataFrame":
        """Return the repeating identifiers of the "train" or the "test" rows of a table that has any."""
        return (self.identified or {})[part].at(_rows(getattr(self, f"{part}_inputs")))

    def _identify(self, source: str, **masks: Tensor) -> "dict[str, Identified]":
        """Return ``identified`` for the parts that these masks select from the rows of one part."""
        if not self.identified:
            return {}
        cells, rows, known = self.identifiers(source), getattr(self, f"{source}_inputs"), self.identified[source]
        return {part: known.of(cells[mask.cpu().numpy()], _rows(rows[mask])) for part, mask in masks.items()}

    def _related(self, cells: "pd.DataFrame", rows: Tensor) -> tuple[np.ndarray, list[str]]:
        from aldsgd.files.identifiers import related_rows

        return related_rows(cells.drop(columns=[self.worker_key], errors="ignore"), first_copies(_rows(rows)))

    def for_split(self, split: object) -> "Data":
        """Return the data of a run with this split. It differs only for "column:NAME" with an identifier.

        All values of that column are workers, so its rows are divided anew: the test set is a fifth of each value.
        """
        name = split.removeprefix(BY_COLUMN) if isinstance(split, str) and split.startswith(BY_COLUMN) else None
        if not self.identified or name == self.worker_key or name not in (known := self.identified["train"]).cells:
            return self
        import pandas as pd

        from aldsgd.files.identifiers import describe_groups

        cells = pd.concat(map(self.identifiers, PARTS))
        inputs, targets = map(torch.cat, zip(*(_samples(self, part) for part in PARTS), strict=True))
        related, names = replace(self, worker_key=name)._related(cells, inputs)
        test = held_out(cells[name].cat.codes.to_numpy(), self.name, related)
        former = describe_groups(self._related(cells, inputs)[1])
        return replace(
            self,
            train_inputs=inputs[~test],
            train_targets=targets[~test],
            test_inputs=inputs[test],
            test_targets=targets[test],
            notes=(*(note for note in self.notes if note not in former), *describe_groups(names)),
            identified={
                part: known.of(cells[mask], _rows(inputs[mask]))
                for part, mask in zip(PARTS, (~test, test), strict=True)
            },
            worker_key=name,
        )

    def _choose(self, part: str, count: int, seed: int | None = None, *, proportional: bool = False) -> Tensor:
        """Return a mask (N,) of ``count`` samples: equally many of each class, or the same share of each."""
        targets, order = getattr(self, f"{part}_targets"), self.recorded_order(part)
        classes = targets.cpu().numpy()[order] if self.task == "classification" else np.zeros_like(order)
        turn = turns(classes, rng("fixed choice", FIXED_SEED) if seed is None else rng("subset", seed))
        if proportional:
            turn = (turn + 0.5) / np.bincount(classes)[classes]
        chosen = np.zeros(len(classes), dtype=bool)
        chosen[order[np.lexsort((classes, turn))[:count]]] = True
        return torch.from_numpy(chosen).to(targets.device)


def _rows(inputs: Tensor) -> np.ndarray:
    return inputs.detach().cpu().float().numpy()


def _samples(data: Data, part: str) -> tuple[Tensor, Tensor]:
    return getattr(data, f"{part}_inputs"), getattr(data, f"{part}_targets")


def _in_order(data: Data, *orders: np.ndarray) -> Data:
    """Return a public data set with the recorded orders of its training and test samples. Other data has none."""
    if data.origin is None:
        return data
    recorded = {part: Order(order, *_samples(data, part)) for part, order in zip(PARTS, orders, strict=False)}
    return replace(data, origin=replace(data.origin, recorded=recorded))


def _order_among(order: np.ndarray, keep: Tensor) -> np.ndarray:
    """Return what an order of all samples becomes when only those of the mask ``keep`` remain."""
    mask = keep.cpu().numpy()
    return (np.cumsum(mask) - 1)[order[mask[order]]]


def with_tests_in_recorded_order(data: Data) -> Data:
    """Return the data with its test samples moved into their recorded order."""
    order = data.recorded_order("test")
    if data.origin is None or np.array_equal(order, np.arange(len(order))):
        return data
    moved = replace(data, test_inputs=data.test_inputs[order], test_targets=data.test_targets[order])
    return _in_order(moved, data.recorded_order())


def load(
    name: str,
    root: str | Path | None = None,
    download: bool = False,
    task: str | None = None,
    image_size: int | None = None,
    decimal: str | None = None,
    day_first: bool | None = None,
    sheet: str | None = None,
    no_header: bool | None = None,
    classes: Sequence[str] | None = None,
    table: "Table | None" = None,
    *,
    file_order: bool = False,
) -> Data:
    """Load a data set into memory.

    The samples have the order of their files. CIFAR-10, CIFAR-100 and Fashion-MNIST are recognised by their content,
    and give the same runs from every layout: torchvision's, the original archives, the binary version, Hugging Face's
    Parquet files, and image folders.

    Args:
        name: a dataset of ``aldsgd.data.catalogue``, such as digits, mnist or cifar10; or your own files, as
            text:PATH, folder:PATH, table:PATH or table:PATH,TARGET.
        root: the folder that contains a public data set, directly or in a subfolder. Defaults to $ALDSGD_DATA, else
            ``data``. The digits need no files; tinyshakespeare is ROOT/tinyshakespeare.txt.
        download: download a public data set if ``root`` has no complete copy.
        task: "classification" or "regression", to override the task that is inferred for a table.
        image_size: scale and crop the images of folder:PATH to squares of this size.
        decimal: the decimal separator of a table, "." or ",", if it is ambiguous.
        day_first: whether a date such as 01/02/2024 in a table means 1 February.
        sheet: the sheet of a workbook to read.
        no_header: whether the first row of a table is data.
        classes: all class names, in order; use it if your own files may not contain every class. For a text, give its
            characters.
        table: the ``table`` of another site's data, so that both sites encode their columns in the same way.
        file_order: let splits and subsets of a public data set follow the order of its files, as up to version 0.5.

    Raises:
        ConfigError: the name is unknown, or the data is missing, incomplete or damaged.
    """
    checked_switches({"download": download, "day_first": day_first, "no_header": no_header, "file_order": file_order})
    asked = Asked(decimal, day_first, sheet, no_header)
    for option, value in dict(vars(asked), task=task, table=table, image_size=image_size, classes=classes).items():
        kinds = {"image_size": ["folder"], "classes": FILES}.get(option, ["table"])
        if value is not None and not (own_data(name) and name.partition(":")[0] in kinds):
            raise ConfigError(f"{option} applies only to {':PATH or '.join(kinds)}:PATH, not to {name}: leave it out")
    if task not in (None, *OF_TABLES):
        raise ConfigError(f"the task of a table must be classification or regression, not {brief(task)}")
    if decimal not in (None, ".", ","):
        raise ConfigError(f"the decimal separator must be '.' or ',', not {brief(decimal)}")
    if image_size is not None and not 1 <= whole(image_size, "image_size") <= 4096:
        raise ConfigError(f"the image size must be from 1 to 4096, not {image_size}")
    if isinstance(classes, set | frozenset):
        raise ConfigError("classes are a set, whose order changes from process to process: give a list")
    if classes is not None:
        classes = tuple(map(str, classes))
        if len({*classes}) < max(len(classes), 2) or task == "regression":
            raise ConfigError(f"classes {brief(classes, 100)} must be two or more different names, for classification")
    if table is not None and (table.scale is None) != (classes is not None):
        said = "classes: name all of them by classes=..." if table.scale is None else "numbers: leave classes=... out"
        raise ConfigError(f"the values of {brief(table.target)} are {said}")
    if name == "digits":
        return Data.from_arrays(*map(np.copy, _digits()), 10, name="digits")
    root = user_path(root or os.environ.get("ALDSGD_DATA") or "data").absolute()
    if own_data(name) or name == shakespeare.NAME:
        from aldsgd.files import loading as own_files

        place = name if own_data(name) else f"text:{shakespeare.text(root, download)}"
        task = "classification" if classes and name.startswith("table:") else task
        found = own_files.read(place, task, image_size, asked, table, few=bool(table or classes))
        arrays, known = own_files.numbered_as(classes, found, name) if classes else found
        names = known.get("class_names")
        data = replace(Data.from_arrays(*arrays, classes=names and len(names), name=name), **known)
        if data.table:
            inputs = {part: getattr(data, part).as_subclass(Standardised) for part in ("train_inputs", "test_inputs")}
            data = replace(data, **inputs)
        return data
    if name not in DATASETS:
        known = ", ".join((*DATASETS, *(f"{kind}:PATH" for kind in FILES)))
        raise ConfigError(f"unknown data set {name!r}: choose one of {known}")
    from aldsgd.data import public_sets
    from aldsgd.data.sample_order import fingerprint

    source = DATASETS[name]
    files = public_sets.obtain(name, source, root, download)
    copy = files if file_order else files.as_recorded(name)
    arrays = [array for split in copy.splits for array in (split.images, split.labels)]
    data = Data.from_arrays(*arrays, source.classes, source.mean, source.std, name)
    content = fingerprint(copy.splits, copy.orders)
    origin = Origin(name, str(root), content, reordered=content != fingerprint(files.splits))
    return _in_order(replace(data, class_names=copy.class_names, origin=origin), *(copy.orders or ()))


def in_file_order(data: Data) -> Data | None:
    """Return what earlier versions, which kept the order of the files, made instead of ``data``.

    Returns None if they made the same, or if ``data`` was changed in a way that its origin does not record.
    """
    origin = data.origin
    if origin is None or not origin.reordered:
        return None

    def rebuild(file_order: bool) -> Data:
        rebuilt = load(origin.name, origin.root, file_order=file_order)
        for function, arguments in origin.steps:
            rebuilt = function(rebuilt, *arguments)
        return rebuilt

    if content_hash(rebuild(file_order=False)) != content_hash(data):
        return None
    earlier = rebuild(file_order=True)
    changed = ("train_inputs", "train_targets", "test_inputs", "test_targets", "class_names", "origin")
    return replace(data, **{name: getattr(earlier, name) for name in changed})


@cache
def _digits() -> tuple[np.ndarray, ...]:
    """1,797 handwritten digits 8x8 (scikit-learn), split 80/20 within each class, always the same way. Once a process:
    many short runs follow each other."""
    stored = cached_arrays("digits", "", _read_digits, warn=False)  # scikit-learn takes a second to load
    pixels, labels = stored["pixels"], stored["labels"]
    images = np.rint(pixels.reshape(-1, 1, 8, 8) * (255 / 16)).astype(np.uint8)
    test = held_out(labels)
    return images[~test], labels[~test], images[test], labels[test]


def _read_digits() -> dict[str, np.ndarray]:
    try:
        from sklearn.datasets import load_digits
    except ImportError:
        raise ConfigError("the digits come with scikit-learn: pip install scikit-learn") from None
    pixels, labels = load_digits(return_X_y=True)
    return {"pixels": pixels, "labels": labels}


def content_hash(data: Data) -> str:
    """SHA-256, shortened, of all samples and targets, in their recorded order."""
    digest = hashlib.sha256()
    for part, kind in product(PARTS, ("inputs", "targets")):
        tensor = getattr(data, f"{part}_{kind}").cpu()
        digest.update(f"{tensor.dtype} {tuple(tensor.shape)}".encode())
        for index in torch.from_numpy(data.recorded_order(part)).split(1024):
            digest.update(tensor.index_select(0, index).contiguous().view(torch.uint8).numpy())
    return digest.hexdigest()[:16]
