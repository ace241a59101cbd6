"""Show the progress of a loop that may turn out to be long."""

import sys
from collections.abc import Iterable

from tqdm import tqdm

#: A loop shows its bar after so many seconds.
DELAY = 0.5


def with_progress[T](items: Iterable[T], activity: str) -> Iterable[T]:
    """In a terminal, show a bar while a long loop goes through the items."""
    return tqdm(items, activity, delay=DELAY, leave=False, unit="") if sys.stderr.isatty() else items
