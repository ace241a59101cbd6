"""Columns such as patient_id. Rows with the same value are related, so they must not be split for a test."""

import re
from dataclasses import dataclass

import numpy as np
import pandas as pd

from aldsgd.files.cells import GAPS
from aldsgd.files.columns import texts_of
from aldsgd.support.errors import ConfigError

IDENTIFIER = re.compile(
    r"(?i:(?:.*[\s_.\-])?(?:id|uuid|guid|identifier)|id[\s_.\-].+)|.*[a-z0-9](?:Id|ID|UUID)"
    r"|(?i:(?:patient|subject|participant|person|customer|user)[\s_.\-]?(?:id|no\.?|nr\.?|number))"
)


def identifiers_of(frame: pd.DataFrame) -> pd.DataFrame:
    """Return the texts of the columns that are named as identifiers and repeat a value."""
    found: dict[str, pd.Categorical] = {}
    for name in filter(IDENTIFIER.fullmatch, map(str, frame)):
        codes, texts = texts_of(frame[name])
        cells = pd.Categorical([None if text.lower() in GAPS else text for text in texts])[codes]
        found |= {name: cells} if cells.dropna().duplicated().any() else {}
    return pd.DataFrame(found, index=range(len(frame)))


def related_rows(identifiers: pd.DataFrame, copies: np.ndarray) -> tuple[np.ndarray, list[str]]:
    """Return the first row (N,) of the group of each row, and the identifiers that make these groups.

    An identifier is passed over if it would link nearly all rows, as a doctor's does beside the patient's. Rows without
    any identifier are linked to their ``copies``, as from ``first_copies``.
    """
    rows, names = np.arange(len(copies)), list[str]()
    related = rows
    for name in identifiers.nunique().sort_values(ascending=False, kind="stable").index:
        from scipy.sparse import coo_array  # only here, since most tables have no identifier
        from scipy.sparse.csgraph import connected_components

        codes = identifiers[name].cat.codes.to_numpy()
        ends = np.tile(rows, 2), np.concatenate([related, np.where(codes < 0, rows, _first_with_same(codes))])
        groups = connected_components(coo_array((np.ones(2 * len(rows)), ends), (len(rows),) * 2), directed=False)[1]
        if np.bincount(groups).max() <= 0.8 * len(rows):
            related, names = _first_with_same(groups), [*names, name]
    return np.where(identifiers[names].isna().all(axis=1), related[copies], related), names


def _first_with_same(codes: np.ndarray) -> np.ndarray:
    _, first, inverse = np.unique(codes, return_index=True, return_inverse=True)
    return first[inverse]


def describe_groups(names: list[str]) -> list[str]:
    return [f"rows with the same {' or '.join(names)} stay on one side of the test and validation splits"] * bool(names)


def _hashes(rows: np.ndarray) -> pd.MultiIndex:
    """Return a hash of each row, and its number among the identical ones."""
    hashes = pd.util.hash_pandas_object(pd.DataFrame(rows.reshape(len(rows), -1)), index=False)
    return pd.MultiIndex.from_arrays([hashes, hashes.groupby(hashes).cumcount()])


@dataclass(frozen=True, eq=False)
class Identified:
    """The identifiers of some rows, with hashes by which these are known after a user has moved them."""

    cells: pd.DataFrame

    @classmethod
    def of(cls, cells: pd.DataFrame, rows: np.ndarray) -> "Identified":
        return cls(cells.set_axis(_hashes(rows)))

    def at(self, rows: np.ndarray) -> pd.DataFrame:
        """Return the identifiers of rows that were either sorted and selected, or changed. Raises ConfigError."""
        if ((places := self.cells.index.get_indexer(_hashes(rows))) >= 0).all():
            return self.cells.iloc[places]
        if len(rows) != len(self.cells):
            raise ConfigError(f"the {self.cells.columns[0]} of these rows is not known; change the file instead")
        return self.cells
