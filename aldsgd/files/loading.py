"""Read text:PATH, folder:PATH and table:PATH into training and test arrays. docs/data.md describes the formats."""

from collections.abc import Sequence
from typing import TYPE_CHECKING

import numpy as np

from aldsgd.files.data_names import Asked, table_parts
from aldsgd.files.encodings import content_of, text_of
from aldsgd.files.holdout import first_copies, held_out
from aldsgd.files.idx import from_idx, idx_files
from aldsgd.files.images import own_folder
from aldsgd.support.errors import ConfigError, brief
from aldsgd.support.paths import user_path

if TYPE_CHECKING:
    from aldsgd.files.tables import Table

#: Characters in a window of a text.
CONTEXT = 64
#: Train inputs, train targets, test inputs, test targets, and fields of the ``Data`` that are known besides.
Read = tuple[list[np.ndarray], dict]


def read(name: str, task: str | None, side: int | None, asked: Asked, table: "Table | None", few: bool) -> Read:
    """What "kind:PATH" stands for. task: that of a table; asked: what the user says of it; table: of another file, as
    which it is read; few: whether others hold more classes. side: of the squares that images are scaled to. Raises
    ConfigError for what cannot be read."""
    kind, _, path = name.partition(":")
    if kind == "table":
        from aldsgd.files.tables import read_table  # which loads pandas

        return read_table(*table_parts(path), task, asked, table, few)
    return _text(path) if kind == "text" else _folder(path, side, few)


def numbered_as(classes: Sequence[str], found: Read, place: str) -> Read:
    """What ``read`` has found, with its classes, or letters, numbered as in ``classes``, which are all that there are.
    Raises ConfigError for others."""
    arrays, known = found
    names = known.get("class_names") or ()
    if not names or (new := [name for name in names if name not in classes]):
        told = f"{brief(new[0])}, which is none of them" if names else "no names of classes"
        raise ConfigError(f"classes are {brief(', '.join(classes), 100)}, and {place} has {told}: make them agree")
    number = np.array([*map(classes.index, names)])
    numbered = [number[part] if i % 2 or "vocabulary" in known else part for i, part in enumerate(arrays)]
    letters = {"vocabulary": len(classes)} if "vocabulary" in known else {}
    return numbered, known | {"class_names": classes} | letters


def _text(name: str) -> Read:
    """Windows of a text: inputs (N, CONTEXT) of character numbers, targets the characters that follow each; the last
    tenth of the text is the test set."""
    path = user_path(name)
    text, notes = text_of(content_of(path), path)
    if len(text) < 20 * (CONTEXT + 1):
        raise ConfigError(
            f"the text {path} has {len(text)} characters: at least {20 * (CONTEXT + 1)} make a training set"
        )
    if len(set(text)) < 2:
        raise ConfigError(f"the text {path} repeats one character: there is nothing to predict")
    arrays, known = windows(text)
    return arrays, known | {"notes": notes}


def windows(text: str) -> Read:
    """What ``_text`` gives of a text in memory."""
    letters = sorted(set(text))
    number = {letter: i for i, letter in enumerate(letters)}
    codes, cut = np.array([number[letter] for letter in text], dtype=np.int64), len(text) * 9 // 10
    parts = []
    for part in (codes[:cut], codes[cut:]):
        end = (len(part) - 1) // CONTEXT * CONTEXT
        parts += [part[:end].reshape(-1, CONTEXT), part[1 : end + 1].reshape(-1, CONTEXT)]
    return parts, {"class_names": tuple(letters), "vocabulary": len(letters)}


def _folder(name: str, side: int | None, few: bool) -> Read:
    """Images in a folder per class, with parts train and test or without, or in MNIST's files."""
    path = user_path(name)
    if not name or not path.is_dir():
        raise ConfigError(f"folder:{name} is not a folder; name one that holds train and test, or a folder per class")
    if idx_files(path):
        return from_idx(path), {"notes": ("MNIST's files, whose images are not scaled",) * (side is not None)}
    arrays, known = own_folder(path, side, few)
    if len(arrays) == 4:
        return arrays, known
    inputs, targets = arrays
    test = held_out(targets, name, first_copies(inputs))
    return [inputs[~test], targets[~test], inputs[test], targets[test]], known
