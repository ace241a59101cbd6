"""Arrays as a user has them, checked: samples, targets and classes, each refused by name where it makes no data."""

import warnings
from collections.abc import Iterator, Sequence
from itertools import islice, zip_longest
from numbers import Number
from typing import Any

import numpy as np
import torch
from torch import Tensor

from aldsgd.support.errors import ConfigError, brief, one_line, whole

#: Classes and different tokens: more are a mistake of numbering, and a layer for them would fill the memory.
LARGEST = 10**6


def checked_arrays(
    train_inputs: Any, train_targets: Any, test_inputs: Any, test_targets: Any, classes: int | None, mean: Any, std: Any
) -> tuple:
    """The fields of a ``Data`` from its inputs to its vocabulary, of what ``Data.from_arrays`` is given."""
    same_columns(train_inputs, test_inputs)
    check_disjoint(train_inputs, test_inputs)
    train_targets = aligned("train", train_inputs, train_targets)
    test_targets = aligned("test", test_inputs, test_targets)
    inputs = [samples_of("train inputs", train_inputs), samples_of("test inputs", test_inputs)]
    same_kind("inputs", *inputs)
    same_scale("test inputs", inputs[1], white_of(inputs[0]))
    targets = [
        targets_of("train targets", train_targets, inputs[0]),
        targets_of("test targets", test_targets, inputs[1]),
    ]
    same_kind("targets", *targets)
    for said in unlike(inputs[0], targets[0]):
        warnings.warn(said, stacklevel=4)
    task, outputs = "classification", targets[0].shape[-1]
    if targets[0].is_floating_point():
        task = "regression"
        if classes is not None:
            raise ConfigError(f"{classes} classes, but the targets are floating-point numbers: give integers")
    else:
        task, outputs = ("tokens" if targets[0].ndim == 2 else task), count_classes(targets, classes)
    tokens = inputs[0].dtype == torch.int64
    vocabulary = int(max(x.max() for x in inputs)) + 1 if tokens else None
    if tokens and vocabulary > LARGEST:
        raise ConfigError(
            f"tokens up to {vocabulary - 1:,} would need an embedding with that many rows: number them from 0"
        )
    if (mean is None) != (std is None):
        raise ConfigError("mean and std belong together: give both or neither")
    if mean is None and inputs[0].dtype == torch.uint8:
        mean, std = channel_statistics(inputs[0])
    if mean is not None:
        mean, std = (tensor_of(what, v).float().flatten() for what, v in (("mean", mean), ("std", std)))
        if inputs[0].ndim != 4 or not (len(mean) == len(std) == inputs[0].shape[1]):
            raise ConfigError("mean and std are per channel: give C numbers each with (N, C, H, W)")
        if not bool(torch.isfinite(mean).all() and (std > 0).all() and torch.isfinite(std).all()):
            raise ConfigError("mean and std must be finite, and std above zero: check the numbers")
    return inputs[0], targets[0], inputs[1], targets[1], outputs, mean, std, task, vocabulary


def described(x: Tensor) -> str:
    """Type and shape, as "float32 (N, 3, 32, 32)"."""
    return f"{str(x.dtype).removeprefix('torch.')} ({', '.join(('N', *map(str, x.shape[1:])))})"


def tensor_of(what: str, x: Any) -> Tensor:
    """A tensor of bytes, floats or int64 from whatever holds numbers."""
    if np.ma.is_masked(x):
        raise ConfigError(f"{what} have masked values: fill them first")
    if hasattr(x, "toarray"):
        raise ConfigError(f"{what} are a sparse {type(x).__name__}: give their toarray()")
    if not isinstance(x, Tensor):
        try:
            x = _numeric(x)
        except (TypeError, ValueError) as error:
            raise ConfigError(
                f"{what} cannot be converted to an array ({one_line(error)}): give samples of one shape"
            ) from None
        if x.dtype.kind not in "buif":
            words = (each for each in x.flat if not isinstance(each, Number)) if x.dtype.kind == "O" else ()
            held = "".join(f", with {brief(each)} among them" for each in islice(words, 1))
            raise ConfigError(f"{what} are of type {x.dtype}{held}: give real numbers, classes numbered from 0")
        if x.dtype.kind in "ui" and x.dtype.itemsize > 1:
            x = x.astype(np.int64)
        elif x.dtype.kind == "f":
            x = x.astype(x.dtype.newbyteorder("=") if x.dtype.itemsize <= 8 else np.float64)
        x = torch.from_numpy(np.require(x, requirements=["C", "W"]))
    x = x.detach()
    if x.layout != torch.strided or x.is_complex() or x.is_quantized:
        raise ConfigError(f"{what} are sparse, complex or quantised: give dense real numbers")
    return x if x.dtype == torch.uint8 or x.is_floating_point() or x.dtype == torch.bool else x.long()


def _numeric(x: Any) -> np.ndarray:
    """An array; also of a frame whose columns are numbers and truths of several types, which numpy calls objects."""
    if hasattr(x, "iloc") and x.ndim == 2 and np.asarray(x.iloc[:0]).dtype.kind == "O":
        kinds = {each.kind for each in x.dtypes}
        if kinds <= {*"iu"} and not x.isna().to_numpy().any():
            return x.to_numpy(dtype=np.int64)
        if kinds <= {*"buif"}:
            return x.to_numpy(dtype=float, na_value=np.nan)
    return np.asarray(x)


def samples_of(what: str, x: Any) -> Tensor:
    """Inputs (N, ...) as training takes them. Raises ConfigError for what is none."""
    x = tensor_of(what, x)
    if x.ndim < 2 or x.numel() == 0:
        raise ConfigError(
            f"{what} of shape {tuple(x.shape)} are not a batch of samples: give (N, C, H, W), (N, F) or tokens (N, T)"
        )
    if x.dtype == torch.uint8:
        if x.ndim != 4:
            raise ConfigError(
                f"{what} are uint8 of shape {tuple(x.shape)}: images need (N, C, H, W), and other features floats"
            )
        if x.shape[1] > 4 and x.shape[3] <= 4:
            raise ConfigError(f"{what} of shape {tuple(x.shape)} have channels last: permute to (N, C, H, W)")
    elif x.dtype == torch.int64:
        if x.ndim != 2 or int(x.min()) < 0:
            raise ConfigError(
                f"{what} are integers of shape {tuple(x.shape)}: give tokens (N, T) numbered from 0, or floats"
            )
    elif not x.is_floating_point():
        raise ConfigError(f"{what} have type {x.dtype}: give uint8 pixels, floating-point features or tokens")
    elif not bool(torch.isfinite(x).all()):
        raise ConfigError(f"{what} contain values that are not finite: clean the data first")
    return x


def columns_of(x: Any) -> tuple[str, ...] | None:
    """The names of a frame's columns; None for what has none."""
    found = getattr(x, "column_names", getattr(x, "columns", None))  # pyarrow's columns are the data
    return None if found is None else tuple(map(str, found))


def in_order(rows: Any, names: Sequence[str] | None) -> Any:
    """A tensor of the columns of a frame that have these names, in their order; anything else as it is. Raises
    ConfigError where there is no telling which they are."""
    own = columns_of(rows)
    if own is None:
        return rows
    if not names:
        raise ConfigError(
            "the columns have names, but the training data had none: pass to_numpy(float), with the columns in the "
            "training order"
        )
    if own != tuple(names):
        if unclear := [name for name in names if not own.count(name) == names.count(name) == 1]:
            raise ConfigError(
                f"column {brief(unclear[0])} is missing or duplicated: give each training column exactly once"
            )
        rows = rows.to_pandas() if hasattr(rows, "to_pandas") else rows
        rows = rows.iloc[:, [own.index(name) for name in names]]
    return tensor_of("the inputs", rows)


def same_columns(train: Any, test: Any) -> None:
    """Raise ConfigError for two frames whose columns are not the same, in one order: arrays have no names."""
    names = [own for own in map(columns_of, (train, test)) if own is not None]
    if len(names) == 2 and names[0] != names[1]:
        one, other = next(pair for pair in zip_longest(*names, fillvalue="none") if pair[0] != pair[1])
        raise ConfigError(
            f"the train inputs have column {one} where the test inputs have {other}: give both the same, in one order"
        )


def same_kind(what: str, train: Tensor, test: Tensor) -> None:
    """Raise ConfigError where the two parts differ in the shape of a sample, or in their type."""
    one, other = described(train), described(test)
    if one != other:
        raise ConfigError(f"train {what} are {one} but test {what} {other}: give both the same shape and type")


def aligned(what: str, inputs: Any, targets: Any) -> Any:
    """Return the targets in the order of a frame's rows if both have the same index, as after sorting one of them."""
    if not (hasattr(inputs, "iloc") and hasattr(targets, "iloc")) or inputs.index.equals(targets.index):
        return targets
    if len(inputs) != len(targets) or {*inputs.index} != {*targets.index}:
        return targets
    if not inputs.index.is_unique:
        raise ConfigError(
            f"{what} inputs and targets have one index in two orders, and it repeats labels: give both one order"
        )
    return targets.reindex(inputs.index)


def check_disjoint(train: Any, test: Any) -> None:
    """Raise ConfigError if two frames share rows, by index and value, as when each was drawn from the whole.

    Giving one frame twice is a request to evaluate on the training set.
    """
    if train is not test and all(hasattr(part, "iloc") and part.index.is_unique for part in (train, test)):
        both = train.index.intersection(test.index)
        # Rows of two files are numbered alike, and differ in the first one: all of them need not be copied.
        if len(both) and all(train.loc[some].equals(test.loc[some]) for some in (both[:1], both)):
            raise ConfigError(
                f"{len(both)} of {len(test)} rows of the test inputs are also in the train inputs: remove them from "
                "one of the two sets"
            )


def white_of(x: Tensor) -> int | None:
    """What white would be if floats are pixels: 1, or 255 for whole numbers; None where they are none."""
    if not x.is_floating_point() or not x.numel() or x.min() < 0 or (high := float(x.max())) > 255:
        return None
    return 1 if high <= 1 else 255 if high > 127 and not bool((x % 1).any()) else None


def same_scale(what: str, x: Tensor, white: int | None) -> None:
    """Raise ConfigError for numbers that end at 1 where those of training ended at 255, or the other way round."""
    own = white_of(x) if white else None
    # Zeros and ones alone are black, or masks.
    if own and own != white and (own == 255 or bool((x % 1).any())):
        raise ConfigError(
            f"{what} are floats from 0 to {own}, but the training inputs are from 0 to {white}: use the same scale for "
            "both"
        )


def unlike(inputs: Tensor, targets: Tensor) -> Iterator[str]:
    """What to say of numbers that are taken as they are, but look like something else."""
    if inputs.ndim == 4 and inputs.shape[3] in (1, 3, 4) and min(inputs.shape[1:3]) > 4:
        yield f"inputs {described(inputs)} look like images with channels last, and models of images take (N, C, H, W)"
    if targets.is_floating_point() and targets.shape[1] > 1:
        if bool(((targets == 0) | (targets == 1)).all() and (targets.sum(dim=1) == 1).all()):
            yield "the targets are regressed on, but look like classes: for these give integers, as argmax(1) does"


def classes_in(numbers: Tensor) -> int:
    """How many classes floats (N, outputs) may stand for: 0, 1 and so on, each twice on average, below 100; else 0."""
    most = float(numbers.max())
    if numbers.shape[1] > 1 or not 1 <= most < 100 or bool((numbers % 1).any()):
        return 0
    found = numbers.unique().tolist()
    return len(found) if found == [*range(int(most) + 1)] and 2 * len(found) <= len(numbers) else 0


def targets_of(what: str, y: Any, inputs: Tensor) -> Tensor:
    """Targets of ``inputs``: classes (N,), numbers (N, outputs) or tokens (N, T). Raises ConfigError."""
    y = tensor_of(what, y)
    y = y.long() if y.dtype in (torch.uint8, torch.bool) else y
    tokens = inputs.dtype == torch.int64 and y.shape == inputs.shape
    if y.ndim == 2 and y.shape[1] == 1 and not (tokens or y.is_floating_point()):
        y = y[:, 0]  # as a frame of one column has them
    fits = y.ndim == 1 or tokens or y.ndim == 2 and y.is_floating_point() and y.shape[1] > 0
    if not fits or len(y) != len(inputs):
        way = ""
        if y.ndim == 2 and len(y) == len(inputs) and y.shape[1]:
            way = ", as argmax(1) of one-hot rows does, or floats for several labels each"
        raise ConfigError(f"{what} have shape {tuple(y.shape)} for {len(inputs)} samples: give one per sample{way}")
    if y.is_floating_point():
        if not bool(torch.isfinite(y).all()):
            raise ConfigError(f"{what} contain values that are not finite: clean the data first")
        return y[:, None] if y.ndim == 1 else y
    if y.min() < 0:
        raise ConfigError(
            f"{what} must be non-negative integers: number the classes from 0, and give padding its own number, which "
            "the loss can skip with ignore_index"
        )
    return y


def count_classes(labels: list[Tensor], classes: int | None) -> int:
    """How many classes there are. Raises ConfigError for labels that training cannot know, or above ``classes``."""
    train, test = (int(y.max()) for y in labels)
    if classes is None and labels[0].ndim == 1 and (least := int(labels[0].min())) > 1:
        raise ConfigError(
            f"the training labels are integers from {least} to {train}: number classes from 0 or give "
            f"classes={train + 1}, or give floats if they are numbers to regress on"
        )
    if classes is None and test > train:
        raise ConfigError(
            f"label {test} is seen in the test set only, training has 0..{train}: correct it, or give classes"
        )
    classes = train + 1 if classes is None else whole(classes, "classes")
    if max(train, test) >= classes:
        raise ConfigError(f"label {max(train, test)} is not one of {classes} classes: number them from 0")
    if classes > LARGEST:
        raise ConfigError(f"labels up to {train} would be {classes:,} classes: number the classes from 0")
    return classes


def channel_statistics(images: Tensor) -> tuple[Tensor, Tensor]:
    """Mean and standard deviation (C,) of uint8 images (N, C, H, W), in 0..1 units."""
    # Counting the 256 values is exact and needs no floating-point copy of the whole set.
    channels = images.cpu().transpose(0, 1).flatten(1)
    counts = torch.stack([torch.bincount(c, minlength=256) for c in channels]).double()
    weights, values = counts / counts.sum(1, keepdim=True), torch.arange(256, dtype=torch.float64) / 255
    mean = weights @ values
    std = ((weights * (values - mean[:, None]) ** 2).sum(1)).sqrt()
    # A constant channel carries nothing; any scale will do.
    return mean, torch.where(std > 0, std, torch.ones_like(std))
