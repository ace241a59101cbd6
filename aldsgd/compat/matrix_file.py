"""Forwarders for the released module ``aldsgd.files.matrix_file``."""

from pathlib import Path

import numpy as np

from aldsgd.files.graph_file import MOST_BYTES as MOST_BYTES
from aldsgd.files.graph_file import read_weights
from aldsgd.graphs.weights import _real


def read_matrix(path: str | Path) -> np.ndarray:
    return _real(read_weights(path).values, str(path))
