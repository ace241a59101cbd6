"""A paper table on a terminal. Columns that do not fit the width continue in a second block, so none is lost."""

import shutil
from textwrap import fill

from experiments.report.cells import Table

GAP = "  "


def is_heading(line: list[str]) -> bool:
    return line[0].startswith("**")


def column_blocks(widths: list[int], line_width: int) -> list[list[int]]:
    """Split the column indices into blocks that fit a line. Each block starts with the first column."""
    blocks = [[0]]
    for column in range(1, len(widths)):
        used = sum(widths[index] + len(GAP) for index in blocks[-1])
        if used + widths[column] > line_width and len(blocks[-1]) > 1:
            blocks.append([0])
        blocks[-1].append(column)
    return blocks


def to_terminal(table: Table, width: int | None = None) -> str:
    width = width or shutil.get_terminal_size().columns
    lines = table.text
    widths = [max(map(len, column)) for column in zip(*(line for line in lines if not is_heading(line)), strict=True)]
    printed = [fill(table.caption, min(width, 120))]
    for block in column_blocks(widths, width):
        printed.append("")
        for number, line in enumerate(lines):
            if is_heading(line):
                printed.append(fill(f"[{line[0].strip('*')}]", width))
            elif any(line[index] for index in block[1:]):
                cells = [line[0].ljust(widths[0]), *(line[index].rjust(widths[index]) for index in block[1:])]
                printed.append(GAP.join(cells).rstrip())
            if number == 0:
                printed.append(GAP.join("-" * widths[index] for index in block))
    return "\n".join(printed)
