"""Divide the columns of a wide table into panels that fit a page or a terminal. Widths are in any one unit."""

from collections.abc import Sequence
from typing import NamedTuple


class Extent(NamedTuple):
    """A column's position in its table, its width without wrapping, and the least width to which it may be wrapped."""

    position: int
    natural: int
    least: int


def split_columns(keys: Sequence[Extent], others: Sequence[Extent], room: int, gap: int) -> list[dict[int, int]]:
    """Return position -> width for the columns of each panel. Every panel begins with the ``keys``."""

    def fits(columns: Sequence[Extent]) -> bool:
        return sum(column.least + gap for column in (*keys, *columns)) - gap <= room

    panels: list[list[Extent]] = [[]]
    for column in others:
        if panels[-1] and not fits([*panels[-1], column]):
            panels.append([])
        panels[-1].append(column)
    # Even out the panels, because a last column alone, often the gain, has nothing to compare with.
    for earlier, later in reversed(list(zip(panels, panels[1:], strict=False))):
        while len(earlier) > len(later) + 1 and fits([earlier[-1], *later]):
            later.insert(0, earlier.pop())
    return [_narrowed([*keys, *panel], room - gap * (len(keys) + len(panel) - 1)) for panel in panels]


def _narrowed(columns: Sequence[Extent], room: int) -> dict[int, int]:
    """Narrow the widest columns until all fit, or until each has its least width."""
    for limit in range(max(room, 0), -1, -1):
        widths = {column.position: max(column.least, min(column.natural, limit)) for column in columns}
        if sum(widths.values()) <= room:
            break
    return widths
