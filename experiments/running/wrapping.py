"""Fit messages to the terminal."""

import shutil
import sys
from textwrap import fill

MAX_WIDTH = 120


def wrapped(paragraph: str) -> str:
    """Wrap each line and keep its indentation, but only on a terminal."""
    if not sys.stdout.isatty():
        return paragraph
    width = min(shutil.get_terminal_size().columns, MAX_WIDTH)
    return "\n".join(
        fill(line, width, subsequent_indent=line.removesuffix(line.lstrip()), break_on_hyphens=False)
        for line in paragraph.splitlines()
    )
