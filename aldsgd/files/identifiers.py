"""Columns such as patient_id. Rows with the same value are related, so they must not be split for a test."""

import re

import numpy as np
import pandas as pd

from aldsgd.files.cells import GAPS
from aldsgd.files.columns import texts_of
from aldsgd.support.errors import ConfigError

IDENTIFIER = re.compile(
    r"(?i:(?:.*[\s_.\-])?(?:id|uuid|guid|identifier)|id[\s_.\-].+)|.*[a-z0-9](?:Id|ID|UUID)"
    r"|(?i:(?:patient|subject|participant|person|customer|user)[\s_.\-]?(?:id|no\.?|nr\.?|number))"
)


def identifiers_of(frame: pd.DataFrame) -> dict[str, np.ndarray]:
    """Return the codes (N,) of each column that is named as an identifier and repeats a value. A gap has -1."""
    found = {}
    for name in filter(IDENTIFIER.fullmatch, map(str, frame)):
        codes, texts = texts_of(frame[name])
        codes = pd.factorize(pd.Series([None if text.lower() in GAPS else text for text in texts]))[0][codes]
        if np.bincount(codes[codes >= 0], minlength=1).max() > 1:
            found[name] = codes
    return found


def related_rows(identifiers: dict[str, np.ndarray], copies: np.ndarray, place: str) -> np.ndarray | None:
    """Return the first row (N,) to which any identifiers link each row, or None if none has two different values.

    Rows without an identifier are linked to their ``copies``. Raises ConfigError if nearly all rows are linked.
    """
    if not (links := [codes for codes in identifiers.values() if codes.max() > 0]):
        return None
    from scipy.sparse import coo_array
    from scipy.sparse.csgraph import connected_components

    links.append(np.where(np.max(links, axis=0) < 0, copies, -1))
    rows = np.arange(len(copies))
    firsts = [np.where(codes < 0, rows, _first_with_same(codes)) for codes in links]
    graph = coo_array(
        (np.ones(len(rows) * len(links)), (np.tile(rows, len(links)), np.concatenate(firsts))), (len(rows),) * 2
    )
    groups = connected_components(graph, directed=False)[1]
    if np.bincount(groups).max() > 0.8 * len(rows):
        raise ConfigError(
            f"{' and '.join(identifiers)} of {place} would keep most rows on one side of the test split: rename an "
            "identifier that is a category, such as shop_id to shop"
        )
    return _first_with_same(groups)


def _first_with_same(codes: np.ndarray) -> np.ndarray:
    _, first, inverse = np.unique(codes, return_index=True, return_inverse=True)
    return first[inverse]
